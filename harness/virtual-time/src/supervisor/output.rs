//! Makes logging invisible to the rest of a world, so that a server which logs more does otherwise the same.
//!
//! For example, a thread reads the clock, writes `08:00:01.250 got a vote` to its standard error, and sends a message.
//! The write does not end the thread's turn, takes no time, and counts for no random decision. The 40 ns of the reading
//! are given back. So the message leaves exactly when it would have without the line.

use nix::libc;

use super::Supervisor;
use super::log_lines::has_timestamp;
use super::spin::OTHER_CALL;
use super::system::{self, Status, Until};
use crate::calls::{Buffers, Call};
use crate::journal::Kind;
use crate::kernel::CALL;

/// After this many lines in one turn, a line counts as a call, so that a loop which only logs lets others run.
const FREE_LINES: u32 = 1000;

/// The most bytes of one write that are looked at.
const BYTES_MAX: usize = 1 << 16;

impl Supervisor {
    /// Returns whether a call writes to a log, or asks for its status, as the C library does before the first line.
    pub(super) fn is_output(&self, call: &Call) -> bool {
        let is_standard = [1, 2].contains(&call.descriptor());
        let is_candidate = match call.canonical {
            libc::SYS_write | libc::SYS_writev => true,
            libc::SYS_fstat => is_standard,
            libc::SYS_newfstatat => {
                let [_, path, ..] = call.arguments;
                is_standard && call.pointer(path).read() == Ok(0_u8)
            }
            _ => false,
        };
        if !is_candidate || self.object_of(call, call.descriptor()).is_some() {
            return false;
        }

        // A program may have opened `/dev/stderr`, or a shell may have redirected the output to a node's data.
        let file = |descriptor| self.open_paths.get(call, descriptor);
        let is_copy = || {
            !self.is_watcher(call.process)
                && matches!([file(call.descriptor()), file(2)], [Some(own), Some(log)] if own == log)
        };
        (is_standard || is_copy()) && !self.changes_disk(call)
    }

    /// Lets Linux make a call for which [`is_output`](Self::is_output) holds. `earlier` is the number of such calls in
    /// this turn. Returns whether the thread runs on.
    pub(super) fn pass_output(&mut self, call: &Call, earlier: u32) -> bool {
        let id = call.thread;
        let bytes = Buffers::written_by(call).map(|buffers| buffers.gather(0, BYTES_MAX));
        let bytes = bytes.map(Result::unwrap_or_default);
        self.calls += 1;
        self.note_writing(call);
        self.add_to_trace(call, 0);
        let mut delay = 0;
        if let Some(bytes) = &bytes {
            self.journal(call.process, Kind::Output, 0, bytes);
            self.note_log_write(call.process);
            self.count_line(call.process, bytes);
            if !self.watches(id) {
                delay = self
                    .threads
                    .get_mut(&id)
                    .map_or(0, |it| it.repeats.add(bytes));
            }
        }
        if bytes.as_deref().is_some_and(has_timestamp) {
            self.clock.refund_reading();
        }
        self.clock.allow_free_readings(self.is_go(call.process));

        let is_free = earlier < FREE_LINES && delay == 0 && !self.threads[&id].is_throttled();
        let cause = bytes.as_ref().and_then(|it| self.debug_output(call, it));
        if (bytes.is_none() || !is_free || cause.is_some()) && !self.complete_call(id) {
            return false;
        }
        if bytes.is_none() {
            // This fails only if the call did.
            let _ = self.normalize_status(call);
        }
        if let Some(cause) = cause {
            self.debug_at(cause);
        }
        // A user's command must find the node as it is now.
        if is_free && self.can_run(id) {
            let _ = self.resume(id, Until::NextStop, 0);
            return true;
        }

        self.end_turn();
        self.kernel.now += if self.watches(id) { 0 } else { CALL };
        if let Some(thread) = self.threads.get_mut(&id) {
            thread.calls += 1;
        }
        if !is_free {
            self.throttle(id, OTHER_CALL * u64::from(earlier + 1));
        }
        if delay > 0 && self.can_run(id) {
            self.hold_thread(id, self.kernel.now + delay);
        }
        false
    }

    /// Lets Linux make a thread's call, and stops the thread after it. Returns false if the thread was killed instead.
    fn complete_call(&mut self, id: i32) -> bool {
        let _ = system::resume(id, Until::EndOfCall, 0);
        match system::wait_for(id) {
            Ok(Status::EndOfCall) => return true,
            Ok(status) => self.stopped(id, status),
            Err(_) => drop(self.remove_thread(id)),
        }
        false
    }
}
