//! The general registers of a stopped thread, and the calling convention of system calls.
//!
//! For example, a program puts 63 into `x8` and a descriptor into `x0`, and executes `svc 0`. Linux copies the number to a
//! register set of its own, by which a tracer can replace the call. The result overwrites `x0`.

use nix::errno::Errno;
use nix::libc;
use zerocopy::{FromBytes, IntoBytes};

use super::{GENERAL_REGISTERS, SYSCALL};
use crate::arch::NO_CALL;
use crate::arch::register_sets::{read_register_set, write_register_set};

pub(super) const NT_PRSTATUS: usize = 1;
pub(super) const NT_PRFPREG: usize = 2;
pub(super) const NT_ARM_TLS: usize = 0x401;
const NT_ARM_SYSTEM_CALL: usize = 0x404;

/// The register that reads 1 at the end of a call, and cannot be written there.
const HIDDEN: usize = 7;
const CALL_NUMBER: usize = 8;
const BATCH_TABLE: usize = 19;
const FRAME_POINTER: usize = 29;
const LINK: usize = 30;
/// Most instructions mean a register that is always zero by this number.
const STACK_POINTER: usize = 31;
const PROGRAM_COUNTER: usize = 32;
const STATE: usize = 33;

/// The flags N, Z, C and V. Other bits of the state belong to our single steps.
const FLAGS: u64 = 0xf << 28;

/// The registers and flags that are compared to detect a spin loop.
pub(crate) type LoopState = [u64; GENERAL_REGISTERS];

#[derive(Clone, Copy, Debug)]
pub(crate) struct Registers {
    words: [u64; GENERAL_REGISTERS],
    call: u64,
    /// The value of `x0` when they were read.
    first_argument: u64,
}

/// Reads the beginning of a register set.
pub(super) fn read_set<T: FromBytes + IntoBytes>(thread: i32, set: usize) -> Result<T, Errno> {
    let mut value = T::new_zeroed();
    read_register_set(thread, set, value.as_mut_bytes())?;
    Ok(value)
}

impl Registers {
    pub(super) fn new(words: [u64; GENERAL_REGISTERS], call: i32) -> Self {
        Self {
            words,
            call: i64::from(call).cast_unsigned(),
            first_argument: words[0],
        }
    }

    pub(crate) fn read(thread: i32) -> Result<Self, Errno> {
        Ok(Self::new(
            read_set(thread, NT_PRSTATUS)?,
            read_set(thread, NT_ARM_SYSTEM_CALL)?,
        ))
    }

    pub(crate) fn write(&self, thread: i32) -> Result<(), Errno> {
        write_register_set(thread, NT_ARM_SYSTEM_CALL, (self.call as i32).as_bytes())?;
        write_register_set(thread, NT_PRSTATUS, self.words.as_bytes())
    }

    pub(crate) fn program_counter(&self) -> u64 {
        self.words[PROGRAM_COUNTER]
    }

    pub(crate) fn set_program_counter(&mut self, address: u64) {
        self.words[PROGRAM_COUNTER] = address;
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.words[STACK_POINTER]
    }

    pub(crate) fn frame_pointer(&self) -> u64 {
        self.words[FRAME_POINTER]
    }

    /// Returns the return address of a function that has not saved it.
    pub(crate) fn link(&self) -> Option<u64> {
        Some(self.words[LINK])
    }

    /// Tells the code for batches where its table is.
    pub(crate) fn set_batch_table(&mut self, address: u64) {
        self.words[BATCH_TABLE] = address;
    }

    /// Adds the register that Linux hides at the end of a call, after the thread has run a batch, which preserves it.
    pub(crate) fn complete(&mut self, thread: i32) -> Result<(), Errno> {
        self.words[HIDDEN] = Self::read(thread)?.words[HIDDEN];
        Ok(())
    }

    /// Returns the number of the call that the thread is in, or [`NO_CALL`].
    pub(crate) fn call_number(&self) -> u64 {
        self.call
    }

    pub(crate) fn arguments(&self) -> [u64; 6] {
        std::array::from_fn(|index| self.words[index])
    }

    /// Returns the `flags` and `child_tid` of a `clone`, whose order differs between architectures.
    pub(crate) fn clone_arguments(&self) -> Option<(u64, u64)> {
        (self.call == libc::SYS_clone as u64).then_some((self.words[0], self.words[4]))
    }

    pub(crate) fn result(&self) -> i64 {
        self.words[0].cast_signed()
    }

    /// Replaces the call at which the thread has stopped.
    pub(crate) fn set_call(&mut self, number: u64, arguments: [u64; 6]) {
        self.call = number;
        self.words[CALL_NUMBER] = number;
        self.words[..6].copy_from_slice(&arguments);
    }

    /// Ends the call with a result. If Linux has not made it yet, it is skipped.
    pub(crate) fn set_result(&mut self, result: i64) {
        self.set_interrupted(NO_CALL, result);
    }

    /// Takes the result of a call from the registers at its end.
    pub(crate) fn copy_result(&mut self, end: &Self) {
        self.set_result(end.result());
    }

    /// Ends a call with one of Linux's `ERESTART…` codes, as if a signal had interrupted it.
    pub(crate) fn set_interrupted(&mut self, number: u64, code: i64) {
        self.call = number;
        self.words[0] = code.cast_unsigned();
    }

    /// Makes the thread execute its call again when it continues. The registers must be from the start of the call.
    pub(crate) fn restart_call(&mut self, number: u64) {
        self.words[PROGRAM_COUNTER] -= SYSCALL.len() as u64;
        self.words[CALL_NUMBER] = number;
        self.words[0] = self.first_argument;
    }

    /// Makes the thread leave its call, if any, and continue at an address.
    pub(crate) fn jump(&mut self, address: u64) {
        self.set_program_counter(address);
        self.call = NO_CALL;
    }

    /// Returns the general registers, in the order of their numbers in instructions.
    pub(in crate::arch) fn general(&mut self) -> [&mut u64; 32] {
        let [general @ .., _, _] = self.words.each_mut();
        general
    }

    /// Returns the register with a number, where 31 is the stack pointer.
    pub(super) fn base(&self, number: u32) -> u64 {
        self.words[number as usize]
    }

    /// Returns the register with a number, where 31 is zero.
    pub(super) fn operand(&self, number: u32) -> u64 {
        if number as usize == STACK_POINTER {
            0
        } else {
            self.base(number)
        }
    }

    /// Skips the next instruction, as if it had written a value to the register with a number.
    pub(super) fn finish_instruction(&mut self, number: u32, value: u64) {
        if number as usize != STACK_POINTER {
            self.words[number as usize] = value;
        }
        self.words[PROGRAM_COUNTER] += 4;
    }

    pub(crate) fn loop_state(&self) -> LoopState {
        let mut state = self.words;
        state[STATE] &= FLAGS;
        state
    }
}

pub(crate) fn vector_registers(thread: i32) -> Result<[u128; 32], Errno> {
    read_set(thread, NT_PRFPREG)
}
