//! Pre-empts threads between two instructions.
//!
//! "The next time that this thread reaches this address" is the same moment in every run. The stack of a thread is full
//! of return addresses, also beyond its top, and these lead to code that it has just run and will probably run again.
//! So now and then the seed picks some of them, walks a few instructions on, and sets a breakpoint there. A thread that
//! reaches one is held for a while.
//!
//! The breakpoints are in the processor's debug registers. So the program's code does not change, and a number that only
//! looks like a return address does no harm.

use nix::libc;

use super::MICROSECOND;
use crate::abi::signal_bit;
use crate::arch::debug_registers::{self, SLOTS};
use crate::arch::{Registers, decode};
use crate::calls::Call;
use crate::choices::preempts_all_threads;
use crate::hosts::Host;
use crate::memory;
use crate::nodes::Timing;
use crate::supervisor::log::log;
use crate::supervisor::{Supervisor, system};
use crate::{Gap, World};

/// The number of words on each side of the stack pointer in which return addresses are looked for.
const STACK_WORDS: usize = 128;
const TRIES: u64 = 48;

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
    addresses: [u64; SLOTS],
}

/// Returns the timing before any is ordered. If no program watches, some seeds pre-empt all threads.
pub(super) fn timing_without_nodes(world: &World) -> Timing {
    let preempts = !world.first_watches && preempts_all_threads(world.seed);
    Timing {
        preemption_every: if preempts { 16 } else { 0 },
        preemption_us: 1000,
        ..Timing::default()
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
            armed.swap_remove(index);
            debug_registers::set_breakpoints(id, [0; SLOTS]);
        }

        let (every, draws) = (self.nodes.timing.preemption_every, self.nodes.draws);
        let key = draws.of(!(id as u64), number);
        if every == 0 || !key.is_multiple_of(every) {
            return;
        }

        // A trap unblocks SIGTRAP and removes its handler. A thread that is alone races with nobody.
        let is_blocked =
            system::signal_mask(id).is_ok_and(|mask| mask & signal_bit(libc::SIGTRAP) != 0);
        let is_here = |process| {
            self.processes
                .get(process)
                .is_some_and(|it| it.host == host)
        };
        let has_peer_thread = self
            .threads
            .iter()
            .any(|(other, thread)| *other != id && is_here(&thread.process));
        if is_blocked || !has_peer_thread {
            return;
        }
        if self.lacks_breakpoints {
            self.gaps.insert(Gap::Preemption);
        }

        let addresses = self.draw_addresses(id, key).unwrap_or_default();
        let armed = Armed {
            thread: id,
            since: number,
            addresses,
        };
        debug_registers::set_breakpoints(id, armed.addresses);
        self.nodes
            .preemption
            .0
            .retain(|it| self.threads.contains_key(&it.thread));
        self.nodes.preemption.0.push(armed);
    }

    /// Returns addresses of instructions soon after return addresses on a thread's stack.
    fn draw_addresses(&mut self, id: i32, key: u64) -> Option<[u64; SLOTS]> {
        let top = Registers::read(id).ok()?.stack_pointer();
        let start = top.checked_sub(8 * STACK_WORDS as u64)?;
        let stack = memory::read_some(id, start, 16 * STACK_WORDS).ok()?;
        let (words, draws) = (stack.as_chunks::<8>().0, self.nodes.draws);

        let (mut addresses, mut count) = ([0; SLOTS], 0);
        for attempt in 0..TRIES {
            let word = words.get(draws.below(words.len() as u64, key, attempt) as usize)?;
            let address = u64::from_ne_bytes(*word);
            // Few steps are as likely as many.
            let most = 2 << draws.below(6, key, TRIES + attempt);
            if count < SLOTS
                && decode::follows_call(id, address)
                && let Some(address) = self.walk(id, address, draws.below(most, !key, attempt))
            {
                addresses[count] = address;
                count += 1;
            }
        }
        Some(addresses)
    }

    /// Follows a thread's code for some steps. The breakpoints at locks must not change where that ends.
    fn walk(&mut self, id: i32, mut address: u64, steps: u64) -> Option<u64> {
        for _ in 0..steps {
            self.remove_lock_breakpoint(id, address);
            address = decode::walk(id, address, 1)?;
        }
        Some(address)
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

        let at = Registers::read(id).map_or(0, |registers| registers.program_counter());
        armed.addresses = armed
            .addresses
            .map(|address| if address == at { 0 } else { address });
        debug_registers::set_breakpoints(id, armed.addresses);

        // Short delays are as likely as long ones.
        let (draws, longest) = (
            self.nodes.draws,
            self.nodes.timing.preemption_us * MICROSECOND,
        );
        let delay = longest >> draws.below(6, at, armed.since);
        log!(self, Debug, "pre-empt thread {id} for {delay} ns");
        self.digest.add(at);
        self.hold_thread(id, self.kernel.now + delay);
        true
    }
}
