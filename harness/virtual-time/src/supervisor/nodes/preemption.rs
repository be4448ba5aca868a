//! Pre-empts threads between two instructions.
//!
//! "The next time that this thread reaches this address" is the same moment in every run. The stack of a thread is full
//! of return addresses, also beyond its top, and these lead to code that it has just run and will probably run again.
//! So now and then the seed picks some of them, walks a few instructions on, and sets a breakpoint there. A thread that
//! reaches one is held for a while.
//!
//! The breakpoints are in the processor's debug registers. So the program's code does not change, and a number that only
//! looks like a return address does no harm.

use std::ffi::{c_long, c_void};
use std::mem::offset_of;

use iced_x86::{Decoder, DecoderOptions, FlowControl};
use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::MICROSECOND;
use crate::World;
use crate::calls::{Call, bit};
use crate::hosts::Host;
use crate::nodes::Timing;
use crate::supervisor::{Supervisor, memory, system};

/// The number of debug registers for addresses, and the register that enables them.
const REGISTERS: usize = 4;
const CONTROL: usize = 7;

/// The number of words on each side of the stack pointer in which return addresses are looked for.
const STACK_WORDS: usize = 128;
const TRIES: u64 = 48;

/// The highest address of a program.
const ADDRESS_MAX: u64 = 1 << 47;

/// Breakpoints are removed after this many calls, because they make each switch of threads slower.
const CALLS_ARMED: u64 = 8;

/// The threads that have breakpoints.
#[derive(Debug, Default)]
pub(super) struct Preemption(Vec<Armed>);

#[derive(Debug)]
struct Armed {
    thread: i32,
    /// The number of the call at which they were set.
    since: u64,
    /// For each register, its address, or 0.
    addresses: [u64; REGISTERS],
}

/// Returns the timing before any is ordered. If no program watches, every fourth seed pre-empts all threads.
pub(super) fn timing_without_nodes(world: &World) -> Timing {
    let preempts = !world.first_watches && world.seed % 4 == 2;
    Timing {
        preemption_every: if preempts { 16 } else { 0 },
        preemption_us: 1000,
        ..Timing::default()
    }
}

impl Armed {
    /// Writes the breakpoints to the thread's registers. If the machine has none, the thread is not pre-empted.
    fn set(&self) {
        let write = |register: usize, value: u64| {
            let offset = offset_of!(libc::user, u_debugreg) + 8 * register;
            let _ = ptrace::write_user(
                Pid::from_raw(self.thread),
                offset as *mut c_void,
                value as c_long,
            );
        };

        let mut enabled = 0;
        for (register, address) in self
            .addresses
            .into_iter()
            .enumerate()
            .filter(|it| it.1 != 0)
        {
            write(register, address);
            enabled |= 1 << (2 * register);
        }
        write(CONTROL, enabled);
    }
}

impl Supervisor {
    /// Removes a thread's old breakpoints, and sets new ones if the seed says so.
    pub(super) fn set_breakpoints(&mut self, call: &Call, number: u64, host: Host) {
        let (id, armed) = (call.thread, &mut self.nodes.preemption.0);
        if let Some(index) = armed.iter().position(|it| it.thread == id) {
            if number < armed[index].since + CALLS_ARMED {
                return;
            }
            let mut old = armed.swap_remove(index);
            old.addresses = [0; REGISTERS];
            old.set();
        }

        let (every, draws) = (self.nodes.timing.preemption_every, self.nodes.draws);
        let key = draws.of(!(id as u64), number);
        if every == 0 || !key.is_multiple_of(every) {
            return;
        }

        // A trap unblocks SIGTRAP and removes its handler. A thread that is alone races with nobody.
        let is_blocked = system::signal_mask(id).is_ok_and(|mask| mask & bit(libc::SIGTRAP) != 0);
        let is_here = |process| {
            self.processes
                .get(process)
                .is_some_and(|it| it.host == host)
        };
        let has_rival = self
            .threads
            .iter()
            .any(|(other, thread)| *other != id && is_here(&thread.process));
        if is_blocked || !has_rival {
            return;
        }

        let addresses = self.draw_addresses(id, key).unwrap_or_default();
        let armed = Armed {
            thread: id,
            since: number,
            addresses,
        };
        armed.set();
        self.nodes
            .preemption
            .0
            .retain(|it| self.threads.contains_key(&it.thread));
        self.nodes.preemption.0.push(armed);
    }

    /// Returns addresses of instructions soon after return addresses on a thread's stack.
    fn draw_addresses(&mut self, id: i32, key: u64) -> Option<[u64; REGISTERS]> {
        let top = ptrace::getregs(Pid::from_raw(id)).ok()?.rsp;
        let start = top.checked_sub(8 * STACK_WORDS as u64)?;
        let stack = memory::read_some(id, start, 16 * STACK_WORDS).ok()?;
        let (words, draws) = (stack.as_chunks::<8>().0, self.nodes.draws);

        let (mut addresses, mut count) = ([0; REGISTERS], 0);
        for attempt in 0..TRIES {
            let word = words.get(draws.below(words.len() as u64, key, attempt) as usize)?;
            let address = u64::from_ne_bytes(*word);
            // Few steps are as likely as many.
            let most = 2 << draws.below(6, key, TRIES + attempt);
            if count < REGISTERS
                && self.follows_call(id, address)
                && let Some(address) = self.walk(id, address, draws.below(most, !key, attempt))
            {
                addresses[count] = address;
                count += 1;
            }
        }
        Some(addresses)
    }

    /// Returns whether the bytes before an address look like a `call`.
    fn follows_call(&mut self, id: i32, address: u64) -> bool {
        let is_plausible = (1 << 20..ADDRESS_MAX).contains(&address);
        let code = is_plausible.then(|| memory::read_some(id, address - 6, 6).unwrap_or_default());
        let is_indirect = |byte: u8| byte >> 3 & 7 == 2;
        match code.as_deref() {
            Some([_, 0xe8, _, _, _, _]) => true,
            Some(code @ [_, _, _, _, _, _]) => [0, 3, 4]
                .iter()
                .any(|at| code[*at] == 0xff && is_indirect(code[at + 1])),
            _ => false,
        }
    }

    /// Returns the address of the instruction so many steps after another, through jumps and into calls.
    fn walk(&mut self, id: i32, mut address: u64, steps: u64) -> Option<u64> {
        for _ in 0..steps {
            let code = memory::read_some(id, address, 15).unwrap_or_default();
            let instruction = Decoder::with_ip(64, &code, address, DecoderOptions::NONE).decode();
            address = match instruction.flow_control() {
                FlowControl::UnconditionalBranch => instruction.near_branch_target(),
                FlowControl::Call if instruction.is_call_near() => instruction.near_branch_target(),
                FlowControl::Next
                | FlowControl::ConditionalBranch
                | FlowControl::Call
                | FlowControl::IndirectCall => instruction.next_ip(),
                _ => break,
            };
        }
        (1 << 20..ADDRESS_MAX).contains(&address).then_some(address)
    }

    /// Holds a thread that has stopped at one of its breakpoints. Returns whether that is why it stopped.
    pub(in crate::supervisor) fn is_preempted(&mut self, id: i32) -> bool {
        let armed = self
            .nodes
            .preemption
            .0
            .iter_mut()
            .find(|it| it.thread == id);
        let Some(armed) = armed.filter(|_| system::is_at_breakpoint(id)) else {
            return false;
        };

        let at = ptrace::getregs(Pid::from_raw(id)).map_or(0, |registers| registers.rip);
        armed.addresses = armed
            .addresses
            .map(|address| if address == at { 0 } else { address });
        armed.set();

        // Short delays are as likely as long ones.
        let (draws, longest) = (
            self.nodes.draws,
            self.nodes.timing.preemption_us * MICROSECOND,
        );
        let delay = longest >> draws.below(6, at, armed.since);
        self.digest.add(at);
        self.hold_thread(id, self.kernel.now + delay);
        true
    }
}
