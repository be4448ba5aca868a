//! Notices that the moment of an inspection has come, chooses a process, and begins what was asked for.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::libc;
use nix::sys::signal::Signal;
use nix::sys::stat::{Mode, umask};

use super::gdb::Session;
use super::{Debugger, core_file};
use crate::abi::signal_bit;
use crate::calls::Call;
use crate::hosts::{Host, NOWHERE};
use crate::inspection::{At, CODE, Notice, Target};
use crate::kernel::CALL;
use crate::supervisor::signals::SignalSets;
use crate::supervisor::{Stopped, Supervisor, mounts, program_name};

/// The signals by which a program fails.
const FAULTS: [i32; 5] = [
    libc::SIGILL,
    libc::SIGABRT,
    libc::SIGBUS,
    libc::SIGFPE,
    libc::SIGSEGV,
];

/// The longest line that is kept until its end.
const LINE_MAX: usize = 1 << 20;

/// The thread that has brought the moment about.
pub(in crate::supervisor) struct Cause {
    thread: i32,
    /// The words for what it does: `gets SIGABRT`.
    text: String,
    /// The signal that it is about to get, or 0.
    signal: i32,
}

pub(super) fn signal_name(signal: i32) -> String {
    Signal::try_from(signal).map_or_else(|_| format!("signal {signal}"), |it| it.to_string())
}

/// Returns the root folder of a thread, and the path of its program below that.
pub(super) fn root_and_program(thread: i32) -> (PathBuf, PathBuf) {
    let [root, program] = ["root", "exe"]
        .map(|name| fs::read_link(format!("/proc/{thread}/{name}")).unwrap_or_default());
    let program = Path::new("/").join(program.strip_prefix(&root).unwrap_or(&program));
    (root, program)
}

impl Supervisor {
    /// Returns the time since the test began, if it has.
    pub(super) fn test_time(&self) -> Option<Duration> {
        let since = self.kernel.journal.since?;
        Some(Duration::from_nanos(self.kernel.now - since))
    }

    fn host_of_thread(&self, thread: i32) -> Host {
        let process = self.processes.get(&self.process_of(thread));
        process.map_or(NOWHERE, |it| it.host)
    }

    /// Returns the TCP ports at which a process listens.
    pub(super) fn listening_ports(&self, process: i32) -> Vec<u16> {
        let descriptors = self.processes.get(&process).into_iter();
        let objects = descriptors.flat_map(|it| it.descriptors.values().map(|it| it.object));
        let listeners = objects.filter(|object| self.kernel.listens(*object));
        let port = |object| {
            let address = self.kernel.socket(object).ok()?.bound.as_ref()?;
            Some(address.ip_and_port()?.1)
        };
        listeners.filter_map(port).collect()
    }

    /// Looks at what a thread is about to write to its log. Returns the cause for [`debug_at`](Self::debug_at) if that
    /// completes the line which is looked for.
    pub(in crate::supervisor) fn debug_output(
        &mut self,
        call: &Call,
        bytes: &[u8],
    ) -> Option<Cause> {
        let host = self
            .debugger
            .is_some()
            .then(|| self.host_of_thread(call.thread))?;
        let time = self.test_time();
        let debugger = self.debugger.as_mut().filter(|it| !it.is_reached)?;
        (debugger.inspection.name_of)(host)?;
        let At::Line(is_selected) = &mut debugger.inspection.at else {
            return None;
        };

        let unfinished = debugger.unfinished.entry(call.process).or_default();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            unfinished.extend_from_slice(piece);
            if piece.ends_with(b"\n") || unfinished.len() > LINE_MAX {
                let line = std::mem::take(unfinished);
                let line = String::from_utf8_lossy(&line);
                let text = line.trim_end_matches(['\r', '\n']);
                if is_selected(host, time, text) {
                    return Some(Cause {
                        thread: call.thread,
                        text: format!("logs: {text}"),
                        signal: 0,
                    });
                }
            }
        }
        None
    }

    /// Looks at a thread whose turn begins. Returns false if it may no longer run.
    pub(in crate::supervisor) fn debug_turn(&mut self, thread: i32) -> bool {
        let Some(debugger) = self.debugger.as_ref().filter(|it| !it.is_reached) else {
            return true;
        };
        let call = match self.threads.get(&thread).map(|it| &it.stopped) {
            Some(Stopped::AtCall(call, _)) if call.again.is_none() => *call,
            _ => return true,
        };

        let end = self.test_time().map(|now| now + Duration::from_nanos(CALL));
        let cause = match debugger.inspection.at {
            At::Call(host, time) if host == self.host_of_thread(thread) && end >= Some(time) => {
                Some(Cause {
                    thread,
                    text: format!("calls {}", call.name()),
                    signal: 0,
                })
            }
            At::Line(_) => self
                .written_to_log_file(&call)
                .and_then(|it| self.debug_output(&call, &it)),
            _ => None,
        };
        if let Some(cause) = cause {
            self.debug_at(cause);
        }
        self.can_run(thread)
    }

    /// Begins the inspection.
    pub(in crate::supervisor) fn debug_at(&mut self, cause: Cause) {
        self.with_debugger(|supervisor, debugger| debugger.begin(supervisor, Some(cause)));
    }

    /// Tells the debugger that a thread is about to get a signal.
    pub(in crate::supervisor) fn debug_signal(&mut self, thread: i32, signal: i32) {
        if self.debugger.is_none()
            || !FAULTS.contains(&signal)
            || SignalSets::read(thread).handled & signal_bit(signal) != 0
        {
            return;
        }

        self.with_debugger(|supervisor, debugger| {
            if let Some(session) = debugger.session_of(supervisor, thread) {
                session.report(thread, signal, "");
                debugger.serve(supervisor);
            } else if debugger.awaits_crash(supervisor, thread) {
                let text = format!("gets {}", signal_name(signal));
                let cause = Cause {
                    thread,
                    text,
                    signal,
                };
                debugger.begin(supervisor, Some(cause));
            }
        });
    }

    /// Tells the debugger that a thread ends its process with an exit code. The memory is still there.
    pub(in crate::supervisor) fn debug_exit(&mut self, thread: i32, code: i32) {
        self.with_debugger(|supervisor, debugger| {
            // The helpers of a start script often fail on purpose.
            let process = supervisor.process_of(thread);
            let parent = supervisor.processes.get(&process).map_or(0, |it| it.parent);
            let is_server =
                supervisor.is_watcher(parent) || !supervisor.listening_ports(process).is_empty();
            if code != 0 && is_server && debugger.awaits_crash(supervisor, thread) {
                let cause = Cause {
                    thread,
                    text: format!("exits with code {code}"),
                    signal: 0,
                };
                debugger.begin(supervisor, Some(cause));
            }
        });
    }
}

impl Debugger {
    fn awaits_crash(&self, supervisor: &Supervisor, thread: i32) -> bool {
        let At::Crash(host, time) = self.inspection.at else {
            return false;
        };
        !self.is_reached
            && host == supervisor.host_of_thread(thread)
            && supervisor.test_time() >= time
    }

    /// Begins the inspection if its time has come.
    pub(super) fn check_time(&mut self, supervisor: &mut Supervisor) {
        if let At::Time(time) = self.inspection.at
            && !self.is_reached
            && supervisor.test_time() >= Some(time)
        {
            self.begin(supervisor, None);
        }
    }

    pub(super) fn name(&self, host: Host) -> String {
        (self.inspection.name_of)(host).unwrap_or_default()
    }

    fn begin(&mut self, supervisor: &mut Supervisor, cause: Option<Cause>) {
        self.is_reached = true;
        // If all threads were waiting, the clock has jumped beyond the time, but nothing has happened since.
        let time = match self.inspection.at {
            At::Time(time) => Some(time),
            _ => supervisor.test_time(),
        };
        let described = cause.as_ref().map(|cause| {
            let node = self.name(supervisor.host_of_thread(cause.thread));
            (node, cause.text.clone())
        });
        self.tell(&Notice::Reached {
            time,
            cause: described,
            differs: supervisor.checksums.has_differed(),
        });

        match self.start_work(supervisor, cause.as_ref()) {
            Err(why) => self.tell(&Notice::Failed(why)),
            Ok(()) if self.session.is_some() => self.serve(supervisor),
            Ok(()) if self.command.is_none() => self.tell(&Notice::Done(0)),
            Ok(()) => {}
        }
    }

    fn start_work(
        &mut self,
        supervisor: &mut Supervisor,
        cause: Option<&Cause>,
    ) -> Result<(), String> {
        let mut running = Vec::new();
        for process in supervisor.processes.values().filter(|it| !it.has_ended) {
            if (self.inspection.name_of)(process.host).is_some()
                && let Err(place) = running.binary_search(&process.host)
            {
                running.insert(place, process.host);
            }
        }
        let of_cause = cause.map(|cause| supervisor.host_of_thread(cause.thread));
        let host = self.inspection.host.or(of_cause);
        let host = host.or(running.first().copied());
        let host = host.ok_or("no node is running at this moment; choose another with `--at`")?;

        if let Some(folder) = &self.inspection.cores {
            for host in self.inspection.host.map_or(running, |host| vec![host]) {
                let (target, thread, signal) = self.choose(supervisor, host, cause)?;
                let name = format!("{}.core", target.node);
                let mut threads = supervisor.threads_of(target.process);
                threads.retain(|other| *other != thread);
                threads.insert(0, thread);

                let path = mounts::path_of(folder).join(&name);
                // The supervisor has no mask, because it creates files for programs.
                let mask = umask(Mode::from_bits_truncate(0o022));
                let mut written = core_file::write(&path, target.process, &threads, signal);
                if target.has_own_root {
                    written = written
                        .and_then(|()| core_file::copy_code(thread, &path.with_extension(CODE)));
                }
                umask(mask);
                written.map_err(|error| format!("cannot write {name}: {error}"))?;
                self.tell(&Notice::Core(target, name));
            }
        }

        if let Some(listener) = &self.inspection.debugger {
            let (target, thread, signal) = self.choose(supervisor, host, cause)?;
            let process = target.process;
            self.tell(&Notice::AwaitsDebugger(target));
            let session = Session::accept(listener, process, thread, signal);
            self.session = Some(session.map_err(|error| format!("cannot serve gdb: {error}"))?);
        }
        self.start_command(supervisor, host)
    }

    /// Returns the process of a node that is looked at, the thread that is shown first, and that thread's signal.
    fn choose(
        &self,
        supervisor: &Supervisor,
        host: Host,
        cause: Option<&Cause>,
    ) -> Result<(Target, i32, i32), String> {
        let node = self.name(host);
        let named = |id: i32| (id, program_name(id));
        let mut all: Vec<_> = supervisor
            .processes_on(host)
            .into_iter()
            .map(named)
            .collect();
        all.reverse();
        if all.is_empty() {
            return Err(format!(
                "{node} is not running at this moment; choose another moment, or look at its files with `--exec`"
            ));
        }

        let wanted = self.inspection.process.as_ref();
        let candidates = all.iter().filter(|(id, name)| {
            wanted.is_none_or(|wanted| wanted == name || *wanted == id.to_string())
        });
        let is_cause =
            |id: i32| cause.is_some_and(|cause| supervisor.process_of(cause.thread) == id);
        let rank = |id: &i32| {
            let listens = !supervisor.listening_ports(*id).is_empty();
            (is_cause(*id), listens, supervisor.processes[id].calls)
        };
        let Some(process) = candidates.map(|(id, _)| *id).max_by_key(rank) else {
            let all: Vec<_> = all
                .iter()
                .map(|it| format!("{} ({})", it.1, it.0))
                .collect();
            return Err(format!(
                "{node} has no process `{}`; expected one of: {}",
                wanted.map_or("", String::as_str),
                all.join(", ")
            ));
        };

        let threads = supervisor.threads_of(process);
        let first = threads.first().copied().unwrap_or(process);
        let cause = cause.filter(|_| is_cause(process));
        let (thread, signal) = cause.map_or((first, 0), |it| (it.thread, it.signal));
        let (root, program) = root_and_program(thread);
        all.retain(|(id, _)| *id != process);
        let target = Target {
            node,
            process,
            program,
            has_own_root: root != Path::new("/"),
            threads: threads.len(),
            others: all,
        };
        Ok((target, thread, signal))
    }
}
