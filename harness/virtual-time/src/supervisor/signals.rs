//! Decides which threads continue when a signal arrives.
//!
//! The kernel keeps a signal until its thread runs. But a thread that waits in a simulated call is stopped, so it would
//! never run. So the thread that takes the signal continues, and its call ends like a call that a signal interrupts in
//! the kernel.

use std::fs::File;
use std::io::{self, Read};

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use syscalls::Sysno;
use zerocopy::IntoBytes;

use super::batch::{Batch, finish_call};
use super::log::log;
use super::{Awaited, Supervisor, system};
use crate::Ending;
use crate::abi::{Sigaction, signal_bit};
use crate::arch::Registers;
use crate::kernel::Alarm;

impl Supervisor {
    /// Kills, stops or continues a process.
    pub(crate) fn force(&mut self, process: i32, signal: i32) {
        match signal {
            libc::SIGKILL => {
                let _ = kill(Pid::from_raw(process), Signal::SIGKILL);
                self.end_process(process, 0, libc::SIGKILL);
            }
            // The kernel sees every process as stopped while another one runs.
            libc::SIGSTOP => self.set_paused(process, true),
            _ => {
                self.set_paused(process, false);
                let sets = SignalSets::read(process);
                if (sets.handled | sets.blocked) & signal_bit(libc::SIGCONT) != 0 {
                    let _ = kill(Pid::from_raw(process), Signal::SIGCONT);
                    self.interrupt_process(process);
                }
            }
        }
    }

    /// Ends the world if nobody in it has asked for the SIGKILL of a thread, because the run then no longer depends on its
    /// seed alone. Returns whether it did.
    pub(super) fn end_if_killed_from_outside(&mut self, id: i32) -> bool {
        let process = self
            .threads
            .get(&id)
            .and_then(|it| self.processes.get(&it.process));
        if process.is_none_or(|it| it.expects_kill) {
            return false;
        }

        log!(self, Debug, "thread {id} was killed from outside");
        self.ending = Some(Ending::Exited {
            code: 0,
            signal: libc::SIGKILL,
        });
        true
    }

    fn set_paused(&mut self, process: i32, is_paused: bool) {
        let known = self.processes.get_or_default(process);
        known.has_news |= known.is_paused != is_paused;
        known.is_paused = is_paused;
        let parent = known.parent;
        self.end_waits(&|thread, what| thread.process == parent && *what == Awaited::Child);
    }

    /// Reinstalls a thread's handler of SIGSEGV after a forbidden instruction. If the signal was blocked then, Linux has
    /// unblocked it and removed the handler.
    pub(super) fn repair_fault_handler(&self, id: i32) {
        let process = self
            .threads
            .get(&id)
            .and_then(|it| self.processes.get(&it.process));
        let bit = signal_bit(libc::SIGSEGV);
        if let Some(action) = process.and_then(|it| it.fault_handler)
            && SignalSets::read(id).handled & bit == 0
        {
            // This fails if the program has no clock page, and then nothing can be done.
            let _ = reinstall(id, action);
        }
    }

    /// Sends a thread a signal.
    pub(crate) fn signal(&mut self, thread: i32, signal: i32) {
        let Some(process) = self.threads.get(&thread).map(|thread| thread.process) else {
            return;
        };
        if system::send(process, thread, signal).is_ok() {
            self.interrupt_thread(thread);
        }
    }

    /// Interrupts a process that got a signal. The first of its threads that takes the signal continues.
    pub(crate) fn interrupt_process(&mut self, process: i32) {
        self.look_for_signals(process);
        let threads = self.threads.iter();
        let threads =
            threads.filter(|(_, thread)| thread.process == process && thread.wait().is_some());
        let threads: Vec<i32> = threads.map(|(id, _)| *id).collect();
        for thread in self.threads.values_mut() {
            thread.may_have_signal |= thread.process == process;
        }

        // Calls that wait for signals check for themselves whether this is one of theirs.
        let waits_for_it = |id: &&i32| {
            let wait = self.threads.get(id).and_then(|thread| thread.wait());
            wait.is_some_and(|wait| wait.what == Awaited::Signal)
        };
        let waiting: Vec<i32> = threads.iter().filter(waits_for_it).copied().collect();
        waiting.into_iter().for_each(|thread| self.end_wait(thread));
        if let Some(thread) = threads
            .into_iter()
            .find(|thread| self.takes_signal(*thread))
        {
            self.interrupt_thread(thread);
        }
    }

    /// Interrupts a thread that got a signal.
    pub(crate) fn interrupt_thread(&mut self, id: i32) {
        let takes_signal = self.takes_signal(id);
        let Some(thread) = self.threads.get_mut(&id) else {
            return;
        };
        let process = thread.process;

        thread.may_have_signal = true;
        match thread.wait().map(|wait| &wait.what) {
            // `vfork` is not interrupted: the parent waits until its child no longer uses the memory.
            None | Some(Awaited::VforkChild(_) | Awaited::Held) => {}
            Some(Awaited::Signal | Awaited::Memory) => self.end_wait(id),
            // 1. A thread waits in `read`, and gets SIGTERM.
            // 2. It continues, and its call ends as interrupted.
            // 3. The handler runs, and the program calls `read` again.
            Some(_) if takes_signal => {
                thread.is_interrupted = true;
                self.end_wait(id);
                self.futexes.forget(id);
            }
            Some(_) => {}
        }
        self.look_for_signals(process);
    }

    /// Returns whether there is a signal that a thread would take.
    pub(crate) fn has_signal(&mut self, id: i32) -> bool {
        // Asking the kernel is slow, and usually no signal was sent.
        let Some(thread) = self.threads.get_mut(&id).filter(|it| it.may_have_signal) else {
            return false;
        };
        thread.may_have_signal = pending(id) != 0;
        thread.may_have_signal && self.takes_signal(id)
    }

    pub(crate) fn takes_signal(&self, id: i32) -> bool {
        self.deliverable_signals(id) != 0
    }

    /// Returns the pending signals that a thread would take, one bit each.
    pub(super) fn deliverable_signals(&self, id: i32) -> u64 {
        let thread = self.threads.get(&id);
        let mut blocked = match thread.and_then(|thread| thread.temporary_mask) {
            Some((mask, _)) => mask,
            None => system::signal_mask(id).unwrap_or(0),
        };
        // The kernel keeps even ignored signals for a traced process. They must not cut a write short.
        if thread.is_some_and(|thread| thread.progress > 0) {
            let sets = SignalSets::read(id);
            let harmless = signal_bit(libc::SIGCHLD)
                | signal_bit(libc::SIGURG)
                | signal_bit(libc::SIGWINCH)
                | signal_bit(libc::SIGCONT);
            blocked |= sets.ignored | harmless & !sets.handled;
        }
        pending(id) & !blocked
    }

    /// Returns the signals that the kernel keeps for a thread or its process, one bit each.
    pub(crate) fn pending_signals(&self, thread: i32) -> u64 {
        pending(thread)
    }

    /// Sends the signal of an alarm.
    pub(crate) fn send_alarm(&mut self, process: i32, number: i32, alarm: &Alarm) {
        if system::send_alarm(process, number, alarm).is_err() {
            return;
        }
        self.processes.get_or_default(process).expects_kill |= alarm.signal == libc::SIGKILL;
        match alarm.thread {
            Some(thread) => self.interrupt_thread(thread),
            None => self.interrupt_process(process),
        }
    }
}

fn pending(thread: i32) -> u64 {
    let [Ok(own), Ok(shared)] = [false, true].map(|shared| system::queued_signals(thread, shared))
    else {
        // This is much slower, but also works for a first thread that has ended.
        return SignalSets::read(thread).pending;
    };
    own.iter()
        .chain(&shared)
        .fold(0, |set, signal| set | signal_bit(signal[0].into()))
}

/// Makes a thread set its action for SIGSEGV, and blocks that signal.
fn reinstall(id: i32, action: Sigaction) -> io::Result<()> {
    let (registers, mask) = (Registers::read(id)?, system::signal_mask(id)?);
    system::set_signal_mask(id, u64::MAX)?;

    let mut batch = Batch::default();
    let action = batch.data(action.as_bytes());
    batch.call(Sysno::rt_sigaction, &[libc::SIGSEGV as u64, action, 0, 8]);
    if batch.run(id).is_ok() {
        registers.write(id)?;
        finish_call(id)?;
    }
    system::set_signal_mask(id, mask | signal_bit(libc::SIGSEGV))
}

/// The signals that the kernel keeps for a thread, one bit each.
#[derive(Debug, Default)]
pub(super) struct SignalSets {
    pending: u64,
    blocked: u64,
    ignored: u64,
    /// The signals for which the program has a handler.
    pub(super) handled: u64,
}

impl SignalSets {
    /// Returns whether a mask lets a pending signal in that the thread's own mask blocks.
    pub(super) fn is_let_in_by(&self, mask: u64) -> bool {
        self.pending & self.blocked & !mask != 0
    }

    pub(super) fn read(thread: i32) -> Self {
        let mut text = String::with_capacity(4096);
        // A thread that is gone has no signals.
        let _ = File::open(format!("/proc/{thread}/status"))
            .and_then(|mut it| it.read_to_string(&mut text));
        let mut sets = Self::default();
        for line in text.lines().filter(|line| line.starts_with('S')) {
            let Some((name, set)) = line.split_once(':') else {
                continue;
            };
            let set = || u64::from_str_radix(set.trim(), 16).unwrap_or(0);
            match name {
                // Only the watchdog sends SIGSTOP through the kernel.
                "SigPnd" | "ShdPnd" => sets.pending |= set() & !signal_bit(libc::SIGSTOP),
                "SigBlk" => sets.blocked = set(),
                "SigIgn" => sets.ignored = set(),
                "SigCgt" => sets.handled = set(),
                _ => {}
            }
        }
        sets
    }
}
