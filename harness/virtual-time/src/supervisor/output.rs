//! Makes logging invisible to the rest of a world, so that a server which logs more does otherwise the same.
//!
//! For example, a thread reads the clock, writes `08:00:01.250 got a vote` to its standard error, and sends a message.
//! The write does not end the thread's turn, takes no time, and counts for no random decision. The 40 ns of the reading
//! are given back. So the message leaves exactly when it would have without the line.

use nix::libc;

use super::Supervisor;
use super::spin::{DELAY_MAX, OTHER_CALL};
use super::system::{self, Status, Until};
use crate::calls::{Buffers, Call};
use crate::draw::Digest;
use crate::journal::Kind;
use crate::kernel::{CALL, Time};

/// After this many lines in one turn, a line counts as a call, so that a loop which only logs lets others run.
const FREE_LINES: u32 = 1000;

/// A thread that has repeated itself this often without blocking waits in a loop. Each further line takes a step longer.
const FREE_REPEATS: u64 = 64;
const REPEAT_STEP: Time = 20_000;

/// The most bytes of one write that are looked at.
const BYTES_MAX: usize = 1 << 16;

/// A timestamp is looked for among this many bytes.
const HEADER: usize = 96;

/// Returns whether a line begins with something like `08:00:01`, `12.345678` or the seconds since 1970.
fn has_timestamp(line: &[u8]) -> bool {
    let header = line[..line.len().min(HEADER)].iter();
    let shape: Vec<u8> = header
        .map(|byte| if byte.is_ascii_digit() { b'0' } else { *byte })
        .collect();
    let has = |part: &[u8]| shape.windows(part.len()).any(|window| window == part);
    // Neither an address such as 10.0.0.100 nor a value in the middle of a line is a time.
    let first = shape.iter().skip_while(|byte| b"[( ".contains(byte));
    let after_seconds = first.skip_while(|byte| **byte == b'0');
    has(b"0:00:00") || has(b"0000000000") || after_seconds.take(4).eq(b".000")
}

/// The last few writes of a thread to its log.
#[derive(Debug, Default)]
pub(super) struct Repeats {
    digests: [u64; 4],
    /// The number of writes in a row that were among those before them.
    count: u64,
}

impl Repeats {
    /// Records a write, and returns how long it takes.
    fn add(&mut self, line: &[u8]) -> Time {
        // A timestamp reaches from the first digit to the next word.
        let is_word = |pair: &[u8]| pair.iter().all(u8::is_ascii_alphabetic);
        let after_time = || {
            let first_digit = line.iter().position(u8::is_ascii_digit)?;
            Some(first_digit + line[first_digit..].windows(2).position(is_word)?)
        };
        let start = has_timestamp(line).then(after_time).flatten();
        let mut digest = Digest::default();
        digest.add_bytes(&line[start.unwrap_or(0)..]);

        if self.digests.contains(&digest.0) {
            self.count += 1;
        } else {
            self.digests.rotate_left(1);
            (self.digests[0], self.count) = (digest.0, 0);
        }
        DELAY_MAX.min(self.count.saturating_sub(FREE_REPEATS) * REPEAT_STEP)
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_repeated_line_takes_time() {
        let time_of = |line: fn(u64) -> String| {
            let mut repeats = Repeats::default();
            (0..500).map(|it| repeats.add(line(it).as_bytes())).last()
        };

        assert_eq!(
            time_of(|it| format!("08:00:01.{it:03} waiting")),
            Some(DELAY_MAX)
        );
        assert_eq!(time_of(|it| format!("applied entry {it}")), Some(0));
        assert_eq!(
            time_of(|it| format!("08:00:01.000 applied entry {it}")),
            Some(0)
        );
    }

    #[test]
    fn timestamps_of_common_loggers_are_recognised() {
        for (line, expected) in [
            ("2027/01/15 08:00:01 got a vote", true),
            ("{\"level\":\"debug\",\"ts\":1800000001.25}", true),
            ("[   12.345678] got a vote", true),
            ("got a vote from 10.0.0.100 after 0.125 s", false),
            ("", false),
        ] {
            assert_eq!(has_timestamp(line.as_bytes()), expected, "{line}");
        }
    }
}
