//! Threads that wait for others in a loop, without a system call.
//!
//! For example, PostgreSQL starts a parallel worker and reads a word of shared memory until the worker has changed it.
//! Only one thread runs at a time here, so the word would never change. To find out, the supervisor lets such a thread
//! take single steps. If its registers and everything that it writes are the same again after some steps, it would
//! continue like that forever, and other threads may run.
//!
//! When the supervisor looks at the thread depends on how fast the machine is, and so does the thread's place in its
//! loop at that moment. So the thread is left at the smallest state of the loop, which is the same in each run.

use std::collections::BTreeMap;
use std::io;

use iced_x86::{
    Code, Decoder, DecoderOptions, Instruction, InstructionInfoFactory, OpAccess, Register,
};
use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace::{self, regset::NT_PRFPREG};
use nix::unistd::Pid;

use super::process::Spin;
use super::system::{self, Status};
use super::{Awaited, Supervisor, Wait, memory};
use crate::kernel::Time;

/// The most steps of a loop that waits.
const MOST_STEPS: usize = 10_000;

/// The length of the longest instruction.
const INSTRUCTION: usize = 15;

/// How long a waiting thread pauses before it looks again. The later pauses are longer and longer.
const FIRST_PAUSE: Time = 10_000;

/// What a thread that makes no system call is doing.
#[derive(Clone, Copy, Debug)]
pub(super) enum Found {
    /// It repeats itself after this many steps.
    Waits(usize),
    Works,
    /// It has stopped for another reason.
    Stopped(Status),
}

/// The registers that describe a thread's state, and the flags that programs see.
type State = [u64; 18];

fn state(registers: &user_regs_struct) -> State {
    // Carry, parity, adjust, zero, sign, direction and overflow. The trap flag is left out, because we use it for
    // single steps.
    const FLAGS: u64 = 0xcd5;
    let it = registers;
    [
        it.rip,
        it.rsp,
        it.rax,
        it.rbx,
        it.rcx,
        it.rdx,
        it.rsi,
        it.rdi,
        it.rbp,
        it.r8,
        it.r9,
        it.r10,
        it.r11,
        it.r12,
        it.r13,
        it.r14,
        it.r15,
        it.eflags & FLAGS,
    ]
}

/// Returns the vector registers, because a loop may count in them.
fn vectors(id: i32) -> io::Result<Vec<u32>> {
    let registers = ptrace::getregset::<NT_PRFPREG>(Pid::from_raw(id))?;
    Ok(registers.xmm_space.to_vec())
}

/// Returns the next instruction of a thread, if a single step over it reveals nothing to the program and changes
/// nothing.
fn next_instruction(id: i32, registers: &user_regs_struct) -> Option<Instruction> {
    let code = memory::read_some(id, registers.rip, INSTRUCTION).ok()?;
    let instruction = Decoder::with_ip(64, &code, registers.rip, DecoderOptions::NONE).decode();
    // An instruction that pushes the flags would reveal the single steps.
    let is_special = matches!(
        instruction.code(),
        Code::Syscall
            | Code::Int3
            | Code::Cpuid
            | Code::Rdtsc
            | Code::Rdtscp
            | Code::Pushfq
            | Code::Pushfw
            | Code::INVALID
    );
    (!is_special).then_some(instruction)
}

fn value(registers: &user_regs_struct, register: Register) -> Option<u64> {
    let it = registers;
    Some(match register {
        Register::RAX => it.rax,
        Register::RBX => it.rbx,
        Register::RCX => it.rcx,
        Register::RDX => it.rdx,
        Register::RSI => it.rsi,
        Register::RDI => it.rdi,
        Register::RBP => it.rbp,
        Register::RSP => it.rsp,
        Register::R8 => it.r8,
        Register::R9 => it.r9,
        Register::R10 => it.r10,
        Register::R11 => it.r11,
        Register::R12 => it.r12,
        Register::R13 => it.r13,
        Register::R14 => it.r14,
        Register::R15 => it.r15,
        Register::FS => it.fs_base,
        Register::GS => it.gs_base,
        Register::CS | Register::DS | Register::ES | Register::SS => 0,
        _ => return None,
    })
}

/// Returns the address and length that an instruction writes to. Returns `None` if these are unknown.
fn written(instruction: &Instruction, registers: &user_regs_struct) -> Option<Vec<(u64, usize)>> {
    let mut factory = InstructionInfoFactory::new();
    let writes = |access| {
        use OpAccess::{CondWrite, ReadCondWrite, ReadWrite, Write};
        matches!(access, CondWrite | ReadCondWrite | ReadWrite | Write)
    };
    let used = factory.info(instruction).used_memory().iter();
    let places = used.filter(|place| writes(place.access())).map(|place| {
        let address = place.virtual_address(0, |register, _, _| value(registers, register))?;
        Some((address, place.memory_size().size().max(1)))
    });
    places.collect()
}

/// Lets a thread take steps until its registers are the same again, and checks whether anything else has changed.
fn look(id: i32, most: usize) -> io::Result<Found> {
    // If SIGTRAP is blocked at a step, Linux unblocks it and removes the program's handler.
    let mask = system::signal_mask(id)?;
    system::set_signal_mask(id, mask & !crate::calls::bit(libc::SIGTRAP))?;
    let found = follow_loop(id, most);
    // This fails if the thread was killed in the meantime.
    let _ = system::set_signal_mask(id, mask);
    found
}

fn follow_loop(id: i32, most: usize) -> io::Result<Found> {
    let pid = Pid::from_raw(id);
    let mut registers = ptrace::getregs(pid)?;
    let (start, vectors_then) = (state(&registers), vectors(id)?);
    let (mut smallest, mut overwritten) = (start, BTreeMap::new());
    for step in 1..=most {
        let places = next_instruction(id, &registers)
            .and_then(|instruction| written(&instruction, &registers));
        // It is unknown what the next instruction does. It may be a system call.
        let Some(places) = places else {
            return Ok(Found::Works);
        };
        for (address, length) in places {
            if let Ok(bytes) = memory::read(id, address, length) {
                overwritten.entry((address, length)).or_insert(bytes);
            }
        }
        if let Some(status) = take_step(id)? {
            return Ok(Found::Stopped(status));
        }

        registers = ptrace::getregs(pid)?;
        let now = state(&registers);
        smallest = smallest.min(now);
        if now != start {
            continue;
        }
        let is_same = |((address, length), bytes): (&(u64, usize), &Vec<u8>)| {
            memory::read(id, *address, *length).is_ok_and(|now| now == *bytes)
        };
        // Equal registers are not enough: `while (a[0] != b) a[1]++` has the same registers after each round, but
        // counts in memory.
        if vectors(id)? != vectors_then || !overwritten.iter().all(is_same) {
            return Ok(Found::Works);
        }
        return go_to(id, smallest, step);
    }
    Ok(Found::Works)
}

/// Lets a thread take steps until it reaches a certain state of its loop.
fn go_to(id: i32, wanted: State, steps: usize) -> io::Result<Found> {
    while state(&ptrace::getregs(Pid::from_raw(id))?) != wanted {
        if let Some(status) = take_step(id)? {
            return Ok(Found::Stopped(status));
        }
    }
    Ok(Found::Waits(steps))
}

/// Lets a thread take one step. Returns why it stopped, if the reason was not the step.
fn take_step(id: i32) -> io::Result<Option<Status>> {
    ptrace::step(Pid::from_raw(id), None)?;
    let status = system::wait_for(id)?;
    let is_step = status == Status::Signal(libc::SIGTRAP) && !system::is_at_breakpoint(id);
    Ok((!is_step).then_some(status))
}

impl Supervisor {
    /// Finds out what a thread does that has computed for a long time. The thread is running, and is stopped for this.
    pub(super) fn examine(&mut self, id: i32) -> io::Result<Found> {
        let Some(thread) = self.threads.get(&id) else {
            return Ok(Found::Works);
        };
        system::send(thread.process, id, libc::SIGSTOP)?;
        let status = system::wait_for(id)?;
        if status != Status::Signal(libc::SIGSTOP) {
            // The thread stopped for its own reason in the meantime, and will still receive the signal.
            self.stops_for_nothing.insert(id);
            return Ok(Found::Stopped(status));
        }
        look(id, MOST_STEPS)
    }

    /// Makes a thread wait that does nothing but wait in its loop.
    pub(super) fn wait_in_loop(&mut self, id: i32, steps: usize, since: Time) {
        let until = self.kernel.now + FIRST_PAUSE.max((self.kernel.now - since) / 4);
        if let Some(thread) = self.threads.get_mut(&id) {
            thread.spin = Some(Spin { steps, since });
        }
        self.begin_wait(
            id,
            Wait {
                what: Awaited::Memory,
                until,
            },
        );
        self.digest.add(steps as u64);
    }

    /// Lets a thread that waits in a loop go through it once more. Returns whether that was its turn.
    pub(super) fn continue_loop(&mut self, id: i32) -> bool {
        let thread = self.threads.get_mut(&id);
        let Some(spin) = thread.and_then(|thread| thread.spin.take()) else {
            return false;
        };
        match look(id, spin.steps) {
            Ok(Found::Waits(steps)) => self.wait_in_loop(id, steps, spin.since),
            Ok(Found::Stopped(status)) => self.stopped(id, status),
            Ok(Found::Works) | Err(_) => return false,
        }
        true
    }
}
