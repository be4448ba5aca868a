//! Runs the world for gdb, until there is a reason to stop.
//!
//! The seed still decides which thread runs. If gdb steps a thread that waits for a message, the whole world runs until
//! that thread has had its turn and has executed one instruction.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::Debugger;
use super::breakpoints::{Breakpoints, open_memory};
use super::gdb::Session;
use super::moment::root_and_program;
use super::packets::hex;
use crate::abi::signal_bit;
use crate::arch::{BREAKPOINT_ADVANCE, BREAKPOINT_CODE, Registers};
use crate::inspection::Notice;
use crate::supervisor::Supervisor;
use crate::supervisor::system::{self, Status, Until};

impl Supervisor {
    /// Lets a thread continue, with gdb's breakpoints if it belongs to the process that gdb is attached to.
    pub(in crate::supervisor) fn resume(
        &mut self,
        thread: i32,
        until: Until,
        signal: i32,
    ) -> io::Result<()> {
        let steps = self.with_debugger(|supervisor, debugger| {
            let session = debugger.session_of(supervisor, thread)?;
            if session.only.is_none_or(|only| only == thread) {
                session.breakpoints.insert(thread);
            }
            session.signal_mask = system::signal_mask(thread).unwrap_or(0);
            Some(session.stepping == Some(thread) && until == Until::NextStop)
        });
        let until = if steps == Some(true) {
            Until::NextInstruction
        } else {
            until
        };
        system::resume(thread, until, signal)
    }

    /// Removes gdb's breakpoints after a thread has run.
    pub(in crate::supervisor) fn lift_breakpoints(&mut self, thread: i32, status: Option<Status>) {
        let Some(session) = self.debugger.as_mut().and_then(|it| it.session.as_mut()) else {
            return;
        };
        if let Some(Status::Event(libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_CLONE)) = status
            && let Ok(child) = ptrace::getevent(Pid::from_raw(thread))
            && let Ok(copy) = open_memory(child as i32)
        {
            session.breakpoints.restore_code(&copy);
        }
        session.breakpoints.lift();
    }

    /// Serves gdb if a thread has got a signal because of it. Returns whether that was the reason.
    pub(in crate::supervisor) fn debug_trap(&mut self, thread: i32, signal: i32) -> bool {
        self.with_debugger(|supervisor, debugger| {
            let Some(session) = debugger.session_of(supervisor, thread) else {
                return false;
            };
            let Some(reason) = session.reason_for(thread, signal) else {
                return false;
            };

            // A trap unblocks SIGTRAP, on which pre-emption depends.
            let mask = session.signal_mask;
            if system::signal_mask(thread)
                .is_ok_and(|now| now ^ mask == mask & signal_bit(libc::SIGTRAP))
            {
                let _ = system::set_signal_mask(thread, mask);
            }
            session.breakpoints.lift();
            if let Some(reason) = reason {
                session.report(thread, libc::SIGTRAP, &reason);
                debugger.serve(supervisor);
            }
            true
        })
    }

    /// Tells gdb that its process has started another program.
    pub(in crate::supervisor) fn debug_exec(&mut self, thread: i32) {
        self.with_debugger(|supervisor, debugger| {
            if let Some(session) = debugger.session_of(supervisor, thread)
                && let Ok(breakpoints) = Breakpoints::new(thread)
            {
                session.breakpoints = breakpoints;
                let program = root_and_program(thread).1;
                let reason = format!("exec:{};", hex(program.as_os_str().as_encoded_bytes()));
                session.report(thread, libc::SIGTRAP, &reason);
                debugger.serve(supervisor);
            }
        });
    }
}

impl Session {
    /// Returns `None` if a thread's signal is not due to gdb. Otherwise returns the reason to report, if there is one: a
    /// watchpoint also fires if its value stays the same.
    fn reason_for(&mut self, thread: i32, signal: i32) -> Option<Option<String>> {
        let pid = Pid::from_raw(thread);
        let code = ptrace::getsiginfo(pid).ok()?.si_code;
        let mut registers = Registers::read(thread).ok()?;

        // A function that gdb calls returns to a breakpoint on the stack, which is not executable.
        if signal == libc::SIGSEGV || code == BREAKPOINT_CODE {
            let executed = if signal == libc::SIGTRAP {
                BREAKPOINT_ADVANCE
            } else {
                0
            };
            let address = registers.program_counter().wrapping_sub(executed);
            if !self.breakpoints.contains(address) {
                return None;
            }
            registers.set_program_counter(address);
            registers.write(thread).ok()?;
            return Some(Some("swbreak:;".to_owned()));
        }

        let is_hardware = code == libc::TRAP_HWBKPT;
        // A step over a system call ends with code 0 on arm64.
        let is_step = self.stepping == Some(thread) && code >= 0 && !is_hardware;
        if !(is_step || is_hardware && self.breakpoints.has_fired()) {
            return None;
        }
        if is_hardware {
            self.breakpoints.finish_write(thread);
        }
        Some(self.watch_reason().or(is_step.then(String::new)))
    }

    fn watch_reason(&mut self) -> Option<String> {
        let address = self.breakpoints.take_change()?;
        Some(format!("watch:{address:x};"))
    }
}

impl Debugger {
    /// Returns gdb's session, if it is about the process of this thread.
    pub(super) fn session_of(
        &mut self,
        supervisor: &Supervisor,
        thread: i32,
    ) -> Option<&mut Session> {
        let session = self.session.as_mut();
        session.filter(|it| it.process == supervisor.process_of(thread))
    }

    /// Answers gdb until it lets the world continue. If gdb leaves instead, the inspection is over.
    pub(super) fn serve(&mut self, supervisor: &Supervisor) {
        if self
            .session
            .as_mut()
            .is_some_and(|it| !it.serve(supervisor))
        {
            self.session = None;
            self.tell(&Notice::Done(0));
        }
    }

    /// Stops between two turns: for Ctrl-C, for a watched value that a call has changed, or because a step cannot end.
    pub(super) fn check_session(&mut self, supervisor: &Supervisor) {
        let Some(session) = &mut self.session else {
            return;
        };
        if supervisor.ending.is_some() {
            if let Some(session) = self.session.take() {
                session.say_goodbye("The run has ended.", "W00");
            }
            return;
        }

        let is_lost = session
            .only
            .is_some_and(|only| supervisor.process_of(only) == 0);
        let (signal, reason) = if is_lost || session.connection.is_interrupted() {
            (libc::SIGINT, String::new())
        } else if let Some(reason) = session
            .only
            .map_or_else(|| session.watch_reason(), |_| None)
        {
            (libc::SIGTRAP, reason)
        } else {
            return;
        };
        let threads = supervisor.threads_of(session.process);
        let likely = [
            session.only.unwrap_or(supervisor.last_turn.0),
            session.thread,
        ];
        let thread = likely
            .iter()
            .chain(&threads)
            .find(|it| threads.contains(it));
        session.report(thread.copied().unwrap_or(session.process), signal, &reason);
        self.serve(supervisor);
    }
}
