//! The general registers of a stopped thread, and the calling convention of system calls.

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace::{self, regset::NT_PRFPREG};
use nix::unistd::Pid;

use super::SYSCALL;
use crate::arch::NO_CALL;

/// The registers and flags that are compared to detect a spin loop.
pub(crate) type LoopState = [u64; 18];

#[derive(Clone, Copy, Debug)]
pub(crate) struct Registers(pub(super) user_regs_struct);

impl Registers {
    pub(crate) fn read(thread: i32) -> Result<Self, Errno> {
        ptrace::getregs(Pid::from_raw(thread)).map(Self)
    }

    pub(crate) fn write(&self, thread: i32) -> Result<(), Errno> {
        ptrace::setregs(Pid::from_raw(thread), self.0)
    }

    pub(crate) fn program_counter(&self) -> u64 {
        self.0.rip
    }

    pub(crate) fn set_program_counter(&mut self, address: u64) {
        self.0.rip = address;
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.0.rsp
    }

    pub(crate) fn frame_pointer(&self) -> u64 {
        self.0.rbp
    }

    /// Returns the return address of a function that has not saved it, if a register has that.
    pub(crate) fn link(&self) -> Option<u64> {
        None
    }

    /// Tells the code for batches where its table is.
    pub(crate) fn set_batch_table(&mut self, address: u64) {
        self.0.r12 = address;
    }

    /// Adds the registers that Linux hides at the end of a call, after the thread has run a batch. There are none.
    pub(crate) fn complete(&mut self, _thread: i32) -> Result<(), Errno> {
        Ok(())
    }

    /// Returns the number of the call that the thread is in, or [`NO_CALL`].
    pub(crate) fn call_number(&self) -> u64 {
        self.0.orig_rax
    }

    pub(crate) fn arguments(&self) -> [u64; 6] {
        let it = &self.0;
        [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9]
    }

    /// Returns the `flags` and `child_tid` of a `clone`, whose order differs between architectures.
    pub(crate) fn clone_arguments(&self) -> Option<(u64, u64)> {
        (self.call_number() == libc::SYS_clone as u64).then_some((self.0.rdi, self.0.r10))
    }

    pub(crate) fn result(&self) -> i64 {
        self.0.rax as i64
    }

    /// Replaces the call at which the thread has stopped.
    pub(crate) fn set_call(&mut self, number: u64, arguments: [u64; 6]) {
        let it = &mut self.0;
        (it.orig_rax, it.rax) = (number, number);
        [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9] = arguments;
    }

    /// Ends the call with a result. If Linux has not made it yet, it is skipped.
    pub(crate) fn set_result(&mut self, result: i64) {
        (self.0.orig_rax, self.0.rax) = (NO_CALL, result as u64);
    }

    /// Takes the result of a call from the registers at its end, along with those that `syscall` clobbers.
    pub(crate) fn copy_result(&mut self, end: &Self) {
        (self.0.rcx, self.0.r11) = (end.0.rcx, end.0.r11);
        self.set_result(end.result());
    }

    /// Ends a call with one of Linux's `ERESTART…` codes, as if a signal had interrupted it.
    pub(crate) fn set_interrupted(&mut self, number: u64, code: i64) {
        (self.0.orig_rax, self.0.rax) = (number, code as u64);
    }

    /// Makes the thread execute its call again when it continues.
    pub(crate) fn restart_call(&mut self, number: u64) {
        self.0.rip -= SYSCALL.len() as u64;
        self.0.rax = number;
    }

    /// Makes the thread leave its call, if any, and continue at an address.
    pub(crate) fn jump(&mut self, address: u64) {
        (self.0.rip, self.0.orig_rax) = (address, NO_CALL);
    }

    /// Returns the general registers, in the order of their numbers in instructions.
    pub(in crate::arch) fn general(&mut self) -> [&mut u64; 16] {
        let user_regs_struct {
            rax,
            rcx,
            rdx,
            rbx,
            rsp,
            rbp,
            rsi,
            rdi,
            r8,
            r9,
            r10,
            r11,
            r12,
            r13,
            r14,
            r15,
            ..
        } = &mut self.0;
        [
            rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15,
        ]
    }

    pub(crate) fn loop_state(&self) -> LoopState {
        // Carry, parity, adjust, zero, sign, direction and overflow. The trap flag belongs to our single steps.
        let (it, flags) = (&self.0, self.0.eflags & 0xcd5);
        [
            it.rip, it.rsp, it.rax, it.rbx, it.rcx, it.rdx, it.rsi, it.rdi, it.rbp, it.r8, it.r9,
            it.r10, it.r11, it.r12, it.r13, it.r14, it.r15, flags,
        ]
    }
}

pub(crate) fn vector_registers(thread: i32) -> Result<[u32; 64], Errno> {
    Ok(ptrace::getregset::<NT_PRFPREG>(Pid::from_raw(thread))?.xmm_space)
}
