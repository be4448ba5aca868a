//! Resumes a thread after a call: with a result, with the kernel making the call, or by waiting.

use std::io::Write;

use nix::errno::Errno;
use nix::libc;

use super::batch::reenter_call;
use super::log::log;
use super::nodes::Intercept;
use super::signals::SignalSets;
use super::system::Until;
use super::{After, Awaited, Stopped, Supervisor, Turn, Wait};
use crate::abi::signal_bit;
use crate::arch::injected::READING;
use crate::arch::{NO_CALL, Registers};
use crate::calls::table::{self, Row};
use crate::calls::{Call, Reply, status, users};
use crate::kernel::{CALL, Clock, ObjectId};

/// A result that tells the kernel "a signal arrived". The kernel then restarts the call or lets it fail with `EINTR`,
/// as the program's handler demands. After [`RESTARTS_WITHOUT_HANDLER`], it never restarts a call for which a handler
/// ran.
const RESTARTS: i64 = -512;
const ALWAYS_RESTARTS: i64 = -513;
const RESTARTS_WITHOUT_HANDLER: i64 = -514;

impl Supervisor {
    /// Lets a thread run until it next stops, unless its call makes it wait.
    pub(super) fn give_turn(&mut self, id: i32) -> Turn {
        assert!(self.can_run(id), "thread {id} got a turn while blocked");
        if !self.debug_turn(id) || self.continue_loop(id) {
            return Turn::Ran;
        }
        let Some(thread) = self.threads.get_mut(&id) else {
            return Turn::Ran;
        };
        match std::mem::replace(&mut thread.stopped, Stopped::InCode) {
            Stopped::InCode => self.go(id, Until::NextStop),
            Stopped::InKernel(after, call, registers) => {
                thread.stopped = Stopped::InKernel(after, call, registers);
                self.go(id, Until::EndOfCall);
            }
            Stopped::AtCall(call, registers) => return self.answer(call, registers),
        }
        Turn::Ran
    }

    fn answer(&mut self, call: Call, mut registers: Box<Registers>) -> Turn {
        // A call that has waited is looked at again. It was already counted when it was made.
        let (mut failure, mut late_sync) = (None, None);
        if call.again.is_none() {
            match self.intercept(&call) {
                Intercept::Answer(sync) => late_sync = sync,
                Intercept::Fail(error) => failure = Some(Reply::Result(-(error as i64))),
                Intercept::Hold(until) => {
                    if let Some(thread) = self.threads.get_mut(&call.thread) {
                        thread.stopped = Stopped::AtCall(call, registers);
                    }
                    self.hold_thread(call.thread, until);
                    return Turn::Ran;
                }
            }
            self.calls += 1;
            self.expect_calls_after(&call);
            self.note_writing(&call);
            self.journal_call(&call);
            self.forget_paths_before(&call);
            if !self.watches(call.thread) {
                self.kernel.now += CALL;
            }
        }

        let Some(reply) = failure.or_else(|| self.reply(&call)) else {
            return Turn::Ran;
        };
        let reply = match (reply, late_sync) {
            (Reply::Kernel, Some(sync)) => Reply::KernelThen(After::Sync(sync.into())),
            (reply, Some(sync)) => self
                .sync_late(&sync)
                .map_or_else(|error| Reply::Result(-(error as i64)), |()| reply),
            (reply, None) => reply,
        };
        match reply {
            Reply::Wait(wait) => self.wait(call, registers, wait),
            Reply::Result(result) => {
                self.finish(&call, &mut registers, result);
                let thread = self.threads.get_mut(&call.thread);
                if thread.is_some_and(|thread| std::mem::take(&mut thread.has_spun)) {
                    return Turn::Yielded;
                }
                self.go(call.thread, Until::NextStop);
            }
            Reply::Yield => {
                self.finish(&call, &mut registers, 0);
                return Turn::Yielded;
            }
            Reply::Kernel => {
                self.record(&call, 0);
                self.go(call.thread, Until::NextStop);
            }
            Reply::KernelThen(after) => self.let_kernel(after, call, registers),
            Reply::Instead {
                number,
                arguments,
                then,
            } => {
                let mut other = *registers;
                other.set_call(number, arguments);
                // A container's filter checks the family of a socket, and must not see the descriptor of an `accept` there.
                let is_filtered = number == libc::SYS_socket as u64 && call.number != number;
                if !is_filtered || reenter_call(call.thread, &other).is_err() {
                    self.set_registers(call.thread, &other);
                }
                self.let_kernel(then, call, registers);
            }
        }
        Turn::Ran
    }

    /// Answers a call. Returns `None` if its thread is gone.
    fn reply(&mut self, call: &Call) -> Option<Reply> {
        let thread = self.threads.get_mut(&call.thread)?;
        if std::mem::take(&mut thread.is_interrupted) {
            return Some(self.interrupt_call(call));
        }

        let reply = match table::row(call) {
            Some(Row::Answer(handler)) => handler(self, call),
            Some(Row::Kernel) => users::answer(self, call),
            Some(Row::Succeeds) => Ok(Reply::Result(0)),
            Some(Row::Absent(error)) => Err(error),
            Some(Row::Without(error)) => Err(self.refuse(call, "", error)),
            None => Err(self.refuse(call, "", Errno::ENOSYS)),
        };
        Some(reply.unwrap_or_else(|error| Reply::Result(-(error as i64))))
    }

    /// Ends a waiting call for which a signal has arrived.
    fn interrupt_call(&mut self, call: &Call) -> Reply {
        if call.canonical == libc::SYS_close {
            return self.finish_close(call);
        }

        let mut mask = None;
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            if thread.progress > 0 {
                return Reply::Result(thread.progress as i64);
            }
            if let Some(end) = thread.opening.take() {
                self.kernel.release(end);
            }
            mask = thread.temporary_mask;
        }
        self.write_time_left(call);

        let (number, arguments) = match mask {
            // This returns at once. The kernel runs the handler under the call's mask, and then restores the thread's.
            Some((mask, address)) if SignalSets::read(call.thread).is_let_in_by(mask) => {
                (libc::SYS_rt_sigsuspend as u64, [address, 8, 0, 0, 0, 0])
            }
            // There is no call with this number. The kernel notices the signal when it returns to the program, and runs
            // the handler.
            _ => (NO_CALL, call.raw_arguments),
        };
        Reply::Instead {
            number,
            arguments,
            then: After::Interrupted,
        }
    }

    fn wait(&mut self, mut call: Call, registers: Box<Registers>, mut wait: Wait) {
        // If a replay differs, the call that begins to wait is the cause, and not the next that ends.
        if call.again.is_none() {
            self.digest.add(call.number << 32 | call.thread as u64);
            self.add_checksum(&call);
            self.note_deadline(call.process, call.thread, wait.until);
        }
        // A signal that arrived before the thread began to wait would be lost, so it ends the call at once.
        // A wait for a child learns of SIGCHLD by itself.
        let is_interrupted = self.has_signal(call.thread)
            && (wait.what != Awaited::Child
                || self.deliverable_signals(call.thread) & !signal_bit(libc::SIGCHLD) != 0);
        let Some(thread) = self.threads.get_mut(&call.thread) else {
            return;
        };
        if let Some((number, at, until)) = thread.resumes.take()
            && (number, at) == (call.number, call.at)
            && call.again.is_none()
            && thread.awaited_date.is_none()
        {
            wait.until = until;
        }

        call.again = Some(wait.until);
        (thread.busy_weight, thread.repeats) = Default::default();
        thread.stopped = Stopped::AtCall(call, registers);
        if is_interrupted {
            thread.is_interrupted = true;
            self.futexes.forget(call.thread);
        } else {
            self.begin_wait(call.thread, wait);
        }
    }

    /// Sets the result of a call. The thread does not continue yet.
    fn finish(&mut self, call: &Call, registers: &mut Registers, result: i64) {
        self.record(call, result);
        self.forget_call(call.thread);
        registers.set_result(result);
        self.set_registers(call.thread, registers);
    }

    /// Clears what a thread has kept for the call that it has finished.
    fn forget_call(&mut self, id: i32) {
        if let Some(thread) = self.threads.get_mut(&id) {
            (thread.progress, thread.temporary_mask, thread.remainder) = (0, None, None);
            thread.awaited_date = None;
        }
    }

    fn let_kernel(&mut self, after: After, call: Call, registers: Box<Registers>) {
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.stopped = Stopped::InKernel(after, call, registers);
        }
        self.go(call.thread, Until::EndOfCall);
    }

    /// Restores the registers of a thread whose call the kernel has made, with the result of the call.
    pub(super) fn call_ended(&mut self, id: i32) {
        let stopped = self.threads.get(&id).map(|thread| &thread.stopped);
        let may_end = matches!(
            stopped,
            Some(Stopped::InKernel(After::Interrupted | After::Retry, ..))
        );
        let takes_signal = may_end && self.has_signal(id);
        self.forget_call(id);
        let Some(thread) = self.threads.get_mut(&id) else {
            return;
        };
        let Stopped::InKernel(after, call, mut registers) =
            std::mem::replace(&mut thread.stopped, Stopped::InCode)
        else {
            return;
        };
        let Ok(current) = Registers::read(id) else {
            return;
        };
        let mut result = current.result();
        registers.copy_result(&current);

        match after {
            After::Interrupted if takes_signal => {
                thread.resumes = call.again.map(|until| (call.number, call.at, until));
                registers.set_interrupted(call.number, interrupted(&call));
            }
            // Another thread has taken the signal, so the call is made again.
            After::Interrupted => registers.restart_call(call.number),
            After::Retry if result == -(Errno::EAGAIN as i64) && takes_signal => {
                registers.set_interrupted(call.number, RESTARTS);
            }
            // The thread goes straight back to its call and pauses there, where a signal can interrupt it.
            After::Retry if result == -(Errno::EAGAIN as i64) => {
                thread.found_locked = true;
                registers.restart_call(call.number);
                self.set_registers(id, &registers);
                return self.go(id, Until::NextStop);
            }
            After::Received(arrival) => {
                result = self
                    .finish_delivery(&call, *arrival)
                    .unwrap_or_else(|error| -(error as i64));
                registers.set_result(result);
            }
            After::Sync(sync) if result > 0 => {
                if let Err(error) = self.sync_late(&sync) {
                    result = -(error as i64);
                    registers.set_result(result);
                }
            }
            After::CodeMapped if result > 0 => self.patch_library(&call, result as u64),
            // A name that remains is overwritten by the next text.
            After::TextOpened => drop(std::fs::remove_file(super::TEXT_FILE)),
            _ if result >= 0 => self.follow(&call, &after, result as i32),
            After::Descriptor { object, .. } => self.abandon(&call, object),
            After::Pair { ends, .. } => ends.into_iter().for_each(|end| self.kernel.release(end)),
            _ => {}
        }
        self.record(&call, result);
        self.set_registers(id, &registers);
    }

    /// Closes an object that got no descriptor. A connection waits for the next `accept` instead.
    fn abandon(&mut self, call: &Call, object: ObjectId) {
        if matches!(call.canonical, libc::SYS_accept | libc::SYS_accept4)
            && let Some(listener) = self.object_of(call, call.descriptor())
            && self.kernel.unaccept(listener, object)
        {
            return;
        }
        self.kernel.hold(object);
        self.kernel.release(object);
    }

    /// Records the changes that a successful call has made.
    fn follow(&mut self, call: &Call, after: &After, result: i32) {
        match *after {
            After::Descriptor {
                object,
                closes_on_exec,
            } => {
                self.attach(
                    call.process,
                    result,
                    super::Descriptor {
                        object,
                        closes_on_exec,
                    },
                );
            }
            After::Pair {
                ends,
                numbers,
                closes_on_exec,
            } => {
                for (object, number) in ends.into_iter().zip(numbers.read().unwrap_or_default()) {
                    let descriptor = super::Descriptor {
                        object,
                        closes_on_exec,
                    };
                    self.attach(call.process, number, descriptor);
                }
            }
            // These cannot fail, because the kernel has just written there.
            After::FileStatus => self.normalize_status(call).unwrap_or(()),
            After::DiskSpace(result) => result.update(status::normalize_space).unwrap_or(()),
            After::Created { is_new } => self.note_created(call, result, is_new),
            After::RootChanged => self.follow_root(call),
            After::SignalledProcesses(target) => self.interrupt_targets(call, target),
            After::SignalledThread(thread) => self.interrupt_thread(thread),
            After::SignalsRead => self.look_for_signals(call.process),
            After::Interrupted
            | After::Retry
            | After::Sync(_)
            | After::TextOpened
            | After::CodeMapped
            | After::Received(_)
            | After::Nothing => {}
        }
    }

    pub(super) fn set_registers(&mut self, thread: i32, registers: &Registers) {
        // This fails if the thread was killed in the meantime, and then does not matter.
        let _ = registers.write(thread);
    }

    /// Adds a call to the run's digest and to its trace.
    fn record(&mut self, call: &Call, result: i64) {
        let now = self.kernel.now;
        // The arguments are left out: unused ones are whatever was in the registers, such as a part of a secret.
        for number in [call.thread as u64, call.number, call.at, result as u64, now] {
            self.digest.add(number);
        }
        self.add_checksum(call);
        self.add_to_trace(call, result);
    }

    pub(super) fn add_to_trace(&mut self, call: &Call, result: i64) {
        log!(self, Trace, "thread {} calls {}", call.thread, call.name());
        if let Some(trace) = &mut self.trace {
            let (now, thread, at, name) = (self.kernel.now, call.thread, call.at, call.name());
            let arguments = call
                .raw_arguments
                .map(|argument| format!("{argument:x}"))
                .join(", ");
            // If the trace cannot be written, it is incomplete, but the run is the same.
            let _ = writeln!(
                trace,
                "{now} {thread} {name}({arguments}) = {result} at {at:x}"
            );
        }
    }

    /// Prepares the clock page for a turn of a process.
    pub(super) fn set_clock_for(&self, process: i32) {
        let reading = if self.is_watcher(process) { 0 } else { READING };
        let host = self.host_of_process(process);
        let shown = [Clock::Date(host), Clock::Uptime(host)].map(|it| self.kernel.read_clock(it));
        self.clock.set(self.kernel.now, shown, reading);
        self.clock.allow_free_readings(self.is_go(process));
    }

    /// Lets a thread continue, and waits until it next stops.
    fn go(&mut self, id: i32, until: Until) {
        let Some(thread) = self.threads.get_mut(&id) else {
            return;
        };
        assert!(thread.spin.is_none(), "thread {id} resumes while parked");
        let (signal, process) = (std::mem::take(&mut thread.signal), thread.process);
        self.set_clock_for(process);
        self.make_offer(id);

        // If the thread was killed in the meantime, its next stop says so.
        let _ = self.resume(id, until, signal);
        self.await_stop(id);
        self.close_offer();
    }
}

/// Returns the result of a call that a signal interrupted. A call that waits for a time is never restarted after a
/// handler.
fn interrupted(call: &Call) -> i64 {
    let has_deadline = call
        .again
        .is_some_and(|until| until != crate::kernel::NEVER);
    if call.locks_mutex() {
        ALWAYS_RESTARTS
    } else if has_deadline && !call.locks_file() || call.never_restarts() {
        RESTARTS_WITHOUT_HANDLER
    } else {
        RESTARTS
    }
}
