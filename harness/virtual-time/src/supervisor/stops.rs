//! Handles the stops of threads: a thread makes a call, gets a signal, has a child, starts a program, or ends.

use std::io::Write;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;

use super::log::log;
use super::nodes::Task;
use super::signals::SignalSets;
use super::system::{self, Status, Until};
use super::{Awaited, Process, Stopped, Supervisor, Thread, Wait, start};
use crate::abi::{CloneArgs, signal_bit};
use crate::arch::{Registers, instructions};
use crate::calls::{Call, REAL_TIMER};
use crate::kernel::Clock;
use crate::memory::Ptr;

impl Supervisor {
    /// Waits until the running thread stops for another reason than to log, and records why.
    pub(super) fn await_stop(&mut self, id: i32) {
        for lines in 0.. {
            let status = self.watch(id);
            self.lift_breakpoints(id, *status.as_ref().unwrap_or(&None));
            match status {
                Ok(Some(Status::Event(libc::PTRACE_EVENT_SECCOMP))) => match self.call_of(id) {
                    Some((call, _)) if self.is_output(&call) => {
                        if self.pass_output(&call, lines) {
                            continue;
                        }
                    }
                    Some((call, registers)) => self.called(call, registers),
                    None => self.end_turn(),
                },
                Ok(Some(status)) => self.stopped(id, status),
                // It waits in a loop, or it computed for too long and the world has ended.
                Ok(None) => {}
                // An earlier wait has taken its end for a stop. Other threads also vanish in `execve`.
                Err(_)
                    if self.processes.contains_key(&id) && self.end_if_killed_from_outside(id) => {}
                Err(_) => drop(self.remove_thread(id)),
            }
            return;
        }
    }

    /// Takes over what the running thread has done without a call. It may have read the clock, which takes time.
    pub(super) fn end_turn(&mut self) {
        let (began, now) = (self.kernel.now, self.clock.get());
        if now > began {
            let host = self.host_of_process(self.running.1);
            self.kernel.now = self.kernel.clocks.end_of_turn(host, began, now - began);
        }
        self.close_offer();
    }

    /// Records why a thread has stopped, if that is not a call.
    pub(super) fn stopped(&mut self, id: i32, status: Status) {
        self.end_turn();
        match status {
            Status::EndOfCall => self.call_ended(id),
            Status::Signal(libc::SIGSEGV) if self.reads_time_stamp(id) => {}
            Status::Signal(libc::SIGTRAP) if self.is_held_at_lock(id) || self.is_preempted(id) => {}
            Status::Signal(signal) => self.signalled(id, signal),
            Status::Event(libc::PTRACE_EVENT_EXEC) => {
                // The `execve` has to end before the program can make another call.
                let _ = system::resume(id, Until::EndOfCall, 0);
                let _ = system::wait_for(id);
                self.started_program(id);
                self.debug_exec(id);
            }
            Status::Event(libc::PTRACE_EVENT_EXIT) => self.exits(id),
            Status::Event(event) => self.has_child(id, event),
            Status::Ended {
                signal: libc::SIGKILL,
                ..
            } if self.end_if_killed_from_outside(id) => {}
            Status::Ended { code, signal } => self.ended(id, code, signal),
        }
    }

    /// Returns the call at which a thread has stopped.
    fn call_of(&self, id: i32) -> Option<(Call, Box<Registers>)> {
        let registers = Registers::read(id).ok()?;
        let call = Call::new(id, self.threads.get(&id)?.process, &registers);
        Some((call, Box::new(registers)))
    }

    fn called(&mut self, call: Call, registers: Box<Registers>) {
        self.end_turn();
        let process = self.process_mut(&call);
        process.calls += 1;
        let is_shutting_down = process.is_shutting_down;
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.calls += 1;
            // A call that waits for a lock on a file is made again and again.
            if !thread.found_locked {
                thread.called_at = self.kernel.now;
            }
            thread.stopped = Stopped::AtCall(call, registers);
        }
        self.count_work(call.process, Task::Call(call.number), 1);
        self.throttle(call.thread, self.weight_of(&call));
        if is_shutting_down {
            self.throttle_shutdown(&call);
        }
    }

    /// Gives a thread a signal when it continues.
    fn signalled(&mut self, id: i32, signal: i32) {
        log!(self, Trace, "thread {id} gets signal {signal}");
        self.debug_signal(id, signal);
        self.digest.add(signal as u64);
        self.forget_refusal_on_stop(id, signal);

        if let Some(trace) = &mut self.trace {
            let at = Registers::read(id).map_or(0, |registers| registers.program_counter());
            let _ = writeln!(trace, "{} {id} signal {signal} at {at:x}", self.kernel.now);
        }
        if let Some(thread) = self.threads.get_mut(&id) {
            thread.signal = signal;
            if signal == libc::SIGSEGV
                && let Some(process) = self.processes.get_mut(&thread.process)
            {
                process
                    .fault_handler
                    .take_if(|it| it.flags as i32 & libc::SA_RESETHAND != 0);
            }
            // After a handler, the program itself decides what it does next.
            thread
                .resumes
                .take_if(|_| SignalSets::read(id).handled & signal_bit(signal) != 0);
        }
    }

    /// Executes `cpuid` for a thread that has stopped at it. Returns whether it had.
    pub(super) fn identifies_processor(&mut self, id: i32) -> bool {
        let Ok(mut registers) = Registers::read(id) else {
            return false;
        };
        let is_executed = self.processor.identify(id, &mut registers);
        if is_executed {
            self.set_registers(id, &registers);
            self.repair_fault_handler(id);
        }
        is_executed
    }

    /// Handles a thread that stopped because it read the processor's time stamp counter. Returns whether that was the
    /// reason.
    fn reads_time_stamp(&mut self, id: i32) -> bool {
        let Ok(mut registers) = Registers::read(id) else {
            return false;
        };
        let mut now = self.kernel.now;
        let host = self.host_of_process(self.threads.get(&id).map_or(id, |it| it.process));
        let uptime = self.kernel.read_clock(Clock::Uptime(host));
        let is_read = instructions::read_counter(id, &mut registers, &mut now, uptime);
        if !self.watches(id) {
            self.kernel.now = now;
        }
        if is_read {
            self.set_registers(id, &registers);
            self.repair_fault_handler(id);
            self.throttle(id, super::spin::OTHER_CALL);
        }
        is_read
    }

    /// Records the new thread or process of a `clone` or `fork`.
    fn has_child(&mut self, id: i32, event: i32) {
        let pid = Pid::from_raw(id);
        let (Ok(child), Ok(registers)) = (ptrace::getevent(pid), Registers::read(id)) else {
            return;
        };
        let child = child as i32;
        // The child stops before its first instruction.
        let _ = system::wait_for(child);
        let (flags, clears) = match (registers.call_number() as i64, registers.arguments()) {
            (libc::SYS_clone3, [arguments, ..]) => {
                let arguments: CloneArgs = Ptr::new(id, arguments).read().unwrap_or_default();
                (arguments.flags, arguments.child_tid)
            }
            _ => registers.clone_arguments().unwrap_or_default(),
        };
        let has = |flag: i32| flags & flag as u64 != 0;
        let clears = if has(libc::CLONE_CHILD_CLEARTID) {
            clears
        } else {
            0
        };

        let process = self.threads.get(&id).map_or(id, |thread| thread.process);
        if has(libc::CLONE_THREAD) {
            self.add_thread(child, Thread::new(process, clears));
            return;
        }
        let known = self.processes.get(&process);
        let known = known.map(|process| {
            (
                process.descriptors.clone(),
                process.host,
                process.root.clone(),
                process.stack,
                process.identity.clone(),
            )
        });
        let (descriptors, host, root, stack, identity) = known.unwrap_or_default();
        descriptors
            .values()
            .for_each(|descriptor| self.kernel.hold(descriptor.object));
        let born = Process {
            parent: process,
            host,
            descriptors,
            root,
            stack,
            identity,
            // The child has a copy of the code, with its breakpoints.
            locks: self.processes.get(&process).and_then(|it| it.locks.clone()),
            fault_handler: self.processes.get(&process).and_then(|it| it.fault_handler),
            is_undumpable: self
                .processes
                .get(&process)
                .is_some_and(|it| it.is_undumpable),
            ..Process::default()
        };
        self.processes.insert(child, born);
        self.add_thread(child, Thread::new(child, clears));
        if event == libc::PTRACE_EVENT_VFORK {
            self.begin_wait(id, Wait::forever(Awaited::VforkChild(child)));
        }
    }

    /// Prepares a process that has started another program, before the program's first instruction.
    pub(super) fn started_program(&mut self, id: i32) {
        log!(self, Debug, "process {id} runs {}", start::program(id));
        self.open_paths.clear();
        let random = self.randomness.bytes(16, id as u64, self.kernel.now);
        let Ok(stack) = start::prepare_program(id, &random) else {
            return;
        };
        let maps = std::fs::read_to_string(format!("/proc/{id}/maps")).unwrap_or_default();
        self.files.extend(start::mapped_files(&maps));
        self.patch_program(id, &maps);
        let process = self.threads.get(&id).map_or(id, |thread| thread.process);
        let known = self.processes.get_or_default(process);
        (known.shortcuts, known.monitor, known.fault_handler) = Default::default();
        (known.stack, known.is_undumpable, known.locks) = (stack, false, None);
        known.alarms.retain(|number, _| *number == REAL_TIMER);
        let closed = known
            .descriptors
            .extract_if(.., |_, descriptor| descriptor.closes_on_exec);
        for (_, descriptor) in closed {
            self.kernel.release(descriptor.object);
        }
        self.resume_vfork_parent(process);
    }

    /// Lets a parent continue whose memory a process has used.
    fn resume_vfork_parent(&mut self, process: i32) {
        self.end_waits(&|_, what| *what == Awaited::VforkChild(process));
    }

    /// Records that a thread is about to end, alone or with its process.
    fn exits(&mut self, id: i32) {
        let pid = Pid::from_raw(id);
        let status = ptrace::getevent(pid).unwrap_or(0) as i32;
        let call = Registers::read(id).map_or(0, |registers| registers.call_number() as i64);
        let Some(process) = self.threads.get(&id).map(|thread| thread.process) else {
            return;
        };
        let threads = self
            .threads
            .values()
            .filter(|thread| thread.process == process)
            .count();
        let (code, signal) = (status >> 8 & 0xff, status & 0x7f);
        if signal == libc::SIGKILL && self.end_if_killed_from_outside(id) {
            return;
        }
        if threads == 1 || call == libc::SYS_exit_group || signal != 0 {
            self.debug_exit(id, code);
            self.end_process(process, code, signal);
            return;
        }

        // Linux sends this signal as soon as the thread that has started the child ends.
        for child in self.processes.values_mut() {
            child.expects_kill |=
                child.parent == process && child.parent_death_signal == libc::SIGKILL;
        }

        self.meter_thread(id, process);
        let clears = self.remove_thread(id).map_or(0, |thread| thread.clears);
        let _ = system::resume(id, Until::NextStop, 0);
        // The first thread of a process remains until all others have ended.
        if id != process {
            while !matches!(system::wait_for(id), Ok(Status::Ended { .. }) | Err(_)) {
                let _ = system::resume(id, Until::NextStop, 0);
            }
        }
        if clears != 0 {
            self.wake_one(process, clears);
        }
        self.wake_robust_waiters();
    }

    /// Ends the process of a thread that ended without announcing it, because it was killed.
    fn ended(&mut self, id: i32, code: i32, signal: i32) {
        if let Some(thread) = self.remove_thread(id) {
            self.end_process(thread.process, code, signal);
        }
    }

    /// Releases what a thread held while it waited.
    pub(super) fn forget_thread(&mut self, id: i32, thread: &Thread) {
        self.futexes.forget(id);
        self.waits.remove(id, thread);
        if let Some(end) = thread.opening {
            self.kernel.release(end);
        }
    }

    /// Reaps the zombies that an ended process leaves, as init does, and applies the signals that its other children have
    /// asked for.
    fn orphan_children(&mut self, process: i32) {
        let zombies = self
            .processes
            .iter()
            .filter(|(_, it)| it.parent == process && it.has_ended);
        for zombie in zombies.map(|(id, _)| Pid::from_raw(*id)) {
            // This fails if its parent has reaped it, or a subreaper has inherited it.
            let _ = waitpid(zombie, Some(WaitPidFlag::WNOHANG));
        }

        let children = self
            .processes
            .iter()
            .filter(|(_, it)| it.parent == process && !it.has_ended);
        let children: Vec<_> = children
            .map(|(id, it)| (*id, it.parent_death_signal))
            .collect();
        for (child, signal) in children {
            match signal {
                0 => {}
                libc::SIGKILL => self.force(child, signal),
                _ => self.interrupt_process(child),
            }
        }
    }

    /// Ends a process with all its threads. Its descriptors are closed, and its parent is told.
    pub(super) fn end_process(&mut self, process: i32, code: i32, signal: i32) {
        let threads = self.threads.remove_if(|_, it| it.process == process);
        for (id, thread) in &threads {
            self.forget_thread(*id, thread);
            self.meter_thread(*id, process);
        }
        // The first thread of the process is the last to end.
        let others = threads
            .iter()
            .map(|(id, _)| *id)
            .filter(|id| *id != process);
        for thread in others.chain([process]) {
            let _ = system::resume(thread, Until::NextStop, 0);
            while !matches!(system::wait_for(thread), Ok(Status::Ended { .. }) | Err(_)) {
                let _ = system::resume(thread, Until::NextStop, 0);
            }
        }

        log!(
            self,
            Debug,
            "process {process} ends: code {code}, signal {signal}"
        );
        // The file is there only if the watching program has asked since the last exit.
        let _ = std::fs::remove_file(crate::nodes::NO_EXITS);
        self.journal_exit(process, code, signal);
        self.open_paths.clear();
        let known = self.processes.get_or_default(process);
        known.has_ended = true;
        self.nodes.note_death(known.host, signal);
        let parent = known.parent;
        for descriptor in std::mem::take(&mut known.descriptors).into_values() {
            self.kernel.release(descriptor.object);
        }
        for context in std::mem::take(&mut known.contexts).into_values() {
            self.kernel.release(context.signal);
        }
        for id in self.kernel.semaphores.undo(process) {
            self.wake_semaphore_waiters(id);
        }

        self.resume_vfork_parent(process);
        self.debug_end(process, code, signal);
        let exited = (process == self.first).then_some(crate::Ending::Exited { code, signal });
        if let Some(ending) = self.explain_failure(process, code, signal).or(exited) {
            self.ending = Some(ending);
            return;
        }
        self.wake_robust_waiters();
        self.orphan_children(process);
        if self.is_watcher(parent) {
            self.announce_exit();
        }

        self.end_waits(&|thread, what| thread.process == parent && *what == Awaited::Child);
        if self.processes.contains_key(&parent) {
            self.interrupt_process(parent);
        }
    }
}
