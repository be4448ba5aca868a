//! Answers the most frequent calls of Go programs inside their own process, without a stop.
//!
//! For example, `epoll_pwait` reports a socket. Go then reads its 44 bytes, reads again to get `EAGAIN`, and polls once
//! more to find nothing. The supervisor knows all three answers when it lets the thread continue, so it puts them into
//! the [clock page](super::clock_page) as an [`Offer`]. The instructions before Go's `syscall` are replaced by a call of
//! code that takes each answer at most once. These are almost half of etcd's calls.
//!
//! A thread that is woken cannot run before the turn ends, so a wake-up is only noted in the page until then.

use nix::libc;

use super::Supervisor;
use super::clock_page::{OFFERED_MAX, Offer};
use crate::arch::injected;
use crate::calls::Call;
use crate::kernel::Kind;

/// In one of this many turns, a wake-up is an ordinary call, at which the thread can be held or overtaken.
const TURNS_PER_PLAIN_WAKE: u64 = 8;

/// The state of the shortcuts in one program.
#[derive(Debug, Default)]
pub(crate) struct Shortcuts {
    /// The `syscall` instructions that were looked at.
    seen: Vec<u64>,
    is_patched: bool,
    /// The descriptor that was polled last, and the one that was read since then.
    polled: Option<i32>,
    read: Option<i32>,
}

impl Shortcuts {
    pub(crate) fn is_go(&self) -> bool {
        self.is_patched
    }
}

impl Supervisor {
    pub(crate) fn is_go(&self, process: i32) -> bool {
        self.processes
            .get(&process)
            .is_some_and(|it| it.shortcuts.is_go())
    }

    /// Learns from a call which calls will follow.
    pub(super) fn expect_calls_after(&mut self, call: &Call) {
        let is_poll = call.number == libc::SYS_epoll_pwait as u64;
        let is_read = call.number == libc::SYS_read as u64;
        let is_futex = call.number == libc::SYS_futex as u64 && self.is_go(call.process);
        if !(is_poll || is_read || is_futex) || self.is_watcher(call.process) {
            return;
        }
        let shortcuts = &mut self.process_mut(call).shortcuts;
        if !shortcuts.seen.contains(&call.at) {
            shortcuts.seen.push(call.at);
            shortcuts.is_patched |= injected::patch_go(call.thread, call.at).is_some();
        }
        if is_poll {
            shortcuts.polled = Some(call.descriptor());
        }
        if !is_futex {
            shortcuts.read = is_read.then_some(call.descriptor());
        }
    }

    /// Offers answers to a thread that is about to continue.
    pub(super) fn make_offer(&mut self, id: i32) {
        let thread = &self.threads[&id];
        self.running_process = thread.process;
        let Some(process) = self
            .processes
            .get(&thread.process)
            .filter(|it| it.shortcuts.is_patched)
        else {
            return;
        };
        let find = |descriptor: i32| {
            let id = process.descriptors.get(&descriptor)?.object;
            Some((id, self.kernel.find(id)?))
        };

        let is_plain = self
            .schedule
            .below(TURNS_PER_PLAIN_WAKE, !(id as u64), thread.calls)
            == 0;
        let mut offer = Offer {
            defers_wake: !is_plain && !thread.has_spun,
            ..Offer::default()
        };
        let mut read = process.shortcuts.read;
        if let Some((_, object)) = process.shortcuts.polled.and_then(find)
            && let Kind::Epoll(epoll) = &object.kind
        {
            offer.idle = process
                .shortcuts
                .polled
                .filter(|_| !epoll.is_ready(&self.kernel));
            read = read.or(epoll.last_reported());
        }
        let mut taken = None;
        if let Some(descriptor) = read
            && let Some((id, object)) = find(descriptor)
            && object.nonblocking
            && let Some(bytes) = self.kernel.peek_all(id, OFFERED_MAX)
        {
            taken = (!bytes.is_empty()).then_some((id, bytes.len()));
            offer.socket = Some((descriptor, bytes));
        }
        self.offered = taken;
        self.clock.offer(&offer);
    }

    /// Carries out what a thread that has just stopped took of its offer.
    pub(super) fn close_offer(&mut self) {
        let (calls, are_bytes_left) = self.clock.withdraw_offer();
        self.calls += calls;
        if let Some(address) = self.clock.take_wake() {
            self.wake_one(self.running_process, address);
        }
        if let Some((id, length)) = self.offered.take().filter(|_| !are_bytes_left) {
            // The thread has these bytes already.
            let _ = self.kernel.receive(id, length, false);
        }
    }
}
