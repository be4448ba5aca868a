//! Answers frequent calls of Go and glibc inside their own process, without a stop.
//!
//! For example, `epoll_pwait` reports a socket. Go then reads its 44 bytes, reads again to get `EAGAIN`, and polls once
//! more to find nothing. The supervisor knows all three answers when it lets the thread continue, so it puts them into
//! the [clock page](super::clock_page) as an [`Offer`]. The instructions before Go's `syscall` are replaced by a call of
//! code that takes each answer at most once. These are almost half of etcd's calls.
//!
//! A thread that is woken cannot run before the turn ends, so a wake-up is only noted in the page until then.
//!
//! glibc has two shortcuts, which take no virtual time: the read that follows a poll, and the wake-up at the end of
//! `pthread_mutex_unlock`.
//!
//! On arm64, Go is only recognised, and no program takes an offer.

use nix::libc;

use super::Supervisor;
use super::clock_page::{OFFERED_MAX, Offer};
use crate::arch::Registers;
use crate::arch::injected::Runtime;
use crate::arch::patches::{self, SITE_BYTES};
use crate::calls::Call;
use crate::kernel::Kind;

/// In one of this many turns, a wake-up is an ordinary call, at which the thread can be held or overtaken.
const TURNS_PER_PLAIN_WAKE: u64 = 8;

/// The state of the shortcuts in one program.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shortcuts {
    /// The `syscall` instructions that were looked at.
    seen: Vec<u64>,
    /// The library whose sites were patched. Go counts if a program has both.
    runtime: Option<Runtime>,
    /// The descriptor that a poll has just reported as readable.
    pub(crate) readable: Option<i32>,
    /// The descriptor that was polled last, and the one that was read since then.
    polled: Option<i32>,
    read: Option<i32>,
}

impl Shortcuts {
    pub(crate) fn is_go(&self) -> bool {
        self.runtime == Some(Runtime::Go)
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
        let is_other = [libc::SYS_futex, libc::SYS_recvfrom].contains(&call.canonical);
        if !(is_poll || is_read || is_other) {
            return;
        }
        self.patch_once(call);

        let shortcuts = &mut self.process_mut(call).shortcuts;
        if is_poll {
            shortcuts.polled = Some(call.descriptor());
        }
        if is_poll || is_read {
            shortcuts.read = is_read.then_some(call.descriptor());
        }
    }

    /// Patches the site of a call, unless it was looked at before.
    fn patch_once(&mut self, call: &Call) {
        if self.process_mut(call).shortcuts.seen.contains(&call.at) || self.is_site_in_use(call) {
            return;
        }

        let patched = patches::patch_site(call.thread, call.at);
        let shortcuts = &mut self.process_mut(call).shortcuts;
        shortcuts.seen.push(call.at);
        if patched.is_some() && !shortcuts.is_go() {
            shortcuts.runtime = patched;
        }
    }

    /// Returns whether a thread was pre-empted among the instructions that a patch would replace.
    fn is_site_in_use(&self, call: &Call) -> bool {
        let site = call.at - SITE_BYTES as u64..call.at;
        self.threads.iter().any(|(id, thread)| {
            thread.process == call.process
                && self.is_in_code(*id)
                && Registers::read(*id).is_ok_and(|it| site.contains(&it.program_counter()))
        })
    }

    /// Offers answers to a thread that is about to continue.
    pub(super) fn make_offer(&mut self, id: i32) {
        let thread = &self.threads[&id];
        self.running = (id, thread.process);
        let shortcuts = &mut self.processes.get_or_default(thread.process).shortcuts;
        let readable = shortcuts.readable.take();
        let Some(runtime) = shortcuts.runtime else {
            return;
        };

        let is_plain = self
            .schedule
            .below(TURNS_PER_PLAIN_WAKE, !(id as u64), thread.calls)
            == 0;
        let mut offer = Offer {
            defers_wake: !is_plain && !thread.has_spun,
            ..Offer::default()
        };
        match runtime {
            Runtime::Go => self.offer_to_go(thread.process, &mut offer),
            Runtime::Glibc => offer.socket = readable.and_then(|it| self.peek(thread.process, it)),
        }

        if let Some((descriptor, bytes)) = &offer.socket
            && !bytes.is_empty()
        {
            let object = self.processes[&thread.process].descriptors[descriptor].object;
            self.offered = Some((object, bytes.len()));
        }
        self.clock.offer(&offer);
    }

    /// Returns a descriptor with all its bytes, if they can be offered. The shortcut does not tell `read` from `recv`,
    /// which must fail on a pipe. So only the watching program is offered pipes.
    fn peek(&self, process: i32, descriptor: i32) -> Option<(i32, Vec<u8>)> {
        let id = self.processes[&process]
            .descriptors
            .get(&descriptor)?
            .object;
        let bytes = if self.is_watcher(process) {
            self.kernel.peek_pipe(id, OFFERED_MAX)
        } else {
            self.kernel.peek_all(id, OFFERED_MAX)
        };
        Some((descriptor, bytes?))
    }

    fn offer_to_go(&self, process: i32, offer: &mut Offer) {
        let process = &self.processes[&process];
        let find = |descriptor: i32| {
            let id = process.descriptors.get(&descriptor)?.object;
            Some((id, self.kernel.find(id)?))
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
        if let Some(descriptor) = read
            && let Some((id, object)) = find(descriptor)
            && object.nonblocking
            && let Some(bytes) = self.kernel.peek_all(id, OFFERED_MAX)
        {
            offer.socket = Some((descriptor, bytes));
        }
    }

    /// Carries out what a thread that has just stopped took of its offer.
    pub(super) fn close_offer(&mut self) {
        let (calls, are_bytes_left) = self.clock.withdraw_offer();
        let (thread, process) = self.running;
        self.calls += calls;
        if let Some(address) = self.clock.take_wake() {
            self.wake_one(process, address);
        }
        if let Some((id, length)) = self.offered.take().filter(|_| !are_bytes_left) {
            // The thread has these bytes already.
            let _ = self.kernel.receive(id, length, false);
            if let Some(thread) = self.threads.get_mut(&thread) {
                thread.busy_weight = 0;
            }
        }
    }
}
