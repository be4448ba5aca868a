//! Answers the requests of gdb's remote protocol about one process, in all-stop mode.
//!
//! | request | meaning | reply |
//! |---|---|---|
//! | `Hgp5.7` | select thread 7 of process 5 | `OK` |
//! | `m4011d6,1` | read a byte | `55` |
//! | `Z0,4011d6,1` | set a breakpoint | `OK` |
//! | `vCont;c` | continue | later: `T05thread:p5.7;swbreak:;` |
//!
//! An empty reply says that a request is not supported, and gdb then does without it.

use std::fmt::Write;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixListener;

use nix::libc;

use super::breakpoints::Breakpoints;
use super::files::OpenFiles;
use super::moment::{root_and_program, signal_name};
use super::packets::{Connection, PACKET_MAX, from_hex, hex, numbers};
use crate::arch::register_file::{self, RegisterFile};
use crate::supervisor::{Awaited, Stopped, Supervisor, program_name};

const FEATURES: &str = "QStartNoAckMode+;multiprocess+;swbreak+;exec-events+;vContSupported+;qXfer:features:read+;\
                        qXfer:auxv:read+;qXfer:exec-file:read+;qXfer:threads:read+";

/// The connection to gdb, and what it has asked for.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) connection: Connection,
    pub(super) process: i32,
    /// The thread whose registers gdb means.
    pub(super) thread: i32,
    /// The reply that describes the last stop.
    stop: String,
    pub(super) breakpoints: Breakpoints,
    files: OpenFiles,
    /// The thread that stops after its next instruction.
    pub(super) stepping: Option<i32>,
    /// The only thread that gdb expects to stop, as when it steps over a breakpoint. The others run without breakpoints.
    pub(super) only: Option<i32>,
    /// The signals that the running thread blocked when it continued.
    pub(super) signal_mask: u64,
}

/// Returns gdb's number for a signal that stops or ends a process.
fn gdb_signal(signal: i32) -> i32 {
    match signal {
        libc::SIGBUS => 10,
        libc::SIGUSR1 => 30,
        libc::SIGUSR2 => 31,
        other => other,
    }
}

/// Reads the thread in `p5.7`. Returns `None` for any or all threads.
fn thread_in(text: &str) -> Option<i32> {
    let [thread] = numbers(text.split_once('.')?.1)?;
    (thread != 0).then_some(thread as i32)
}

fn time_in_words(supervisor: &Supervisor) -> String {
    match supervisor.test_time() {
        Some(time) => format!("at {:.6}s", time.as_secs_f64()),
        None => "before the test began".to_owned(),
    }
}

impl Session {
    /// Waits for gdb. It is shown a thread that is about to get a signal, or 0.
    pub(super) fn accept(
        listener: &UnixListener,
        process: i32,
        thread: i32,
        signal: i32,
    ) -> io::Result<Self> {
        let mut session = Self {
            breakpoints: Breakpoints::new(thread)?,
            connection: Connection::new(listener.accept()?.0),
            process,
            thread,
            stop: String::new(),
            files: OpenFiles::default(),
            stepping: None,
            only: None,
            signal_mask: 0,
        };
        session.note_stop(thread, if signal == 0 { libc::SIGTRAP } else { signal }, "");
        Ok(session)
    }

    fn note_stop(&mut self, thread: i32, signal: i32, reason: &str) {
        let (signal, process) = (gdb_signal(signal), self.process);
        self.stop = format!("T{signal:02x}{reason}thread:p{process:x}.{thread:x};");
        (self.thread, self.stepping, self.only) = (thread, None, None);
    }

    /// Tells gdb that a thread has stopped.
    pub(super) fn report(&mut self, thread: i32, signal: i32, reason: &str) {
        self.note_stop(thread, signal, reason);
        self.connection.send(self.stop.as_bytes());
    }

    /// Tells gdb that its process has ended.
    pub(super) fn report_end(self, supervisor: &Supervisor, code: i32, signal: i32) {
        let (how, reply) = match signal {
            0 => ("exited".to_owned(), format!("W{code:02x}")),
            _ => (
                format!("was ended by {}", signal_name(signal)),
                format!("X{:02x}", gdb_signal(signal)),
            ),
        };
        let when = time_in_words(supervisor);
        let text = format!(
            "The process {how} {when}. If the node restarts, debug it with a later `--at`."
        );
        self.say_goodbye(&text, &reply);
    }

    pub(super) fn say_goodbye(mut self, text: &str, reply: &str) {
        self.connection.print(text);
        let reply = format!("{reply};process:{:x}", self.process);
        self.connection.send(reply.as_bytes());
        // gdb has to read that before the connection is closed.
        while self.connection.receive().is_ok() {
            self.connection.send(b"");
        }
    }

    /// Answers requests until gdb lets the world continue. Returns false if gdb leaves instead.
    pub(super) fn serve(&mut self, supervisor: &Supervisor) -> bool {
        while let Ok(request) = self.connection.receive() {
            if let Some(actions) = request.strip_prefix("vCont;") {
                self.plan(actions);
                return true;
            }
            if request.starts_with(['D', 'k']) || request.starts_with("vKill") {
                self.connection.send(b"OK");
                break;
            }
            let reply = self.answer(supervisor, &request);
            self.connection.send(reply.as_deref().unwrap_or(b"E01"));
        }
        false
    }

    /// Reads how gdb wants threads to continue, such as `s:p5.7;c:p5.-1`. A thread gets its signals in any case.
    fn plan(&mut self, actions: &str) {
        for action in actions.split(';') {
            if action.starts_with(['s', 'S']) {
                self.stepping = thread_in(action).or(Some(self.thread));
            }
        }
        self.only = thread_in(actions).filter(|_| !actions.contains(';'));
        // What gdb has written is no change to report.
        while self.breakpoints.take_change().is_some() {}
    }

    /// Returns `None` for an error.
    fn answer(&mut self, supervisor: &Supervisor, request: &str) -> Option<Vec<u8>> {
        if let Some(request) = request.strip_prefix("vFile:") {
            return Some(self.files.answer(self.thread, request));
        }
        if let Some(request) = request.strip_prefix("qXfer:") {
            return self.transfer(supervisor, request);
        }

        let (kind, rest) = request.split_at_checked(1)?;
        let is_own = |thread: &i32| supervisor.process_of(*thread) == self.process;
        let ok = |()| "OK".to_owned();
        let reply = match kind {
            "?" => self.stop.clone(),
            "H" => {
                if let Some(thread) = rest.strip_prefix('g').and_then(thread_in) {
                    self.thread = Some(thread).filter(is_own)?;
                }
                ok(())
            }
            "T" => thread_in(rest).filter(is_own).map(drop).map(ok)?,
            "g" => hex(&RegisterFile::read(self.thread)?.gdb_bytes()),
            // The supervisor would overwrite the registers of a thread whose call it has yet to answer.
            "G" if matches!(
                supervisor.threads.get(&self.thread)?.stopped,
                Stopped::InCode
            ) =>
            {
                ok(RegisterFile::read(self.thread)?
                    .set(&from_hex(rest)?)
                    .ok()?)
            }
            "G" => return None,
            "m" => {
                let [address, length] = numbers(rest)?;
                let mut bytes = vec![0; PACKET_MAX.min(length as usize)];
                let length = self.breakpoints.memory.read_at(&mut bytes, address).ok()?;
                hex(&bytes[..length])
            }
            "M" => {
                let (place, data) = rest.split_once(':')?;
                let ([address], bytes) = (numbers(place)?, from_hex(data)?);
                ok(self.breakpoints.memory.write_all_at(&bytes, address).ok()?)
            }
            "Z" | "z" => match numbers(rest)? {
                [0, address, _] => ok(self.breakpoints.set(address, kind == "Z")?),
                [2, address, length] => {
                    ok(self
                        .breakpoints
                        .watch(address, length as usize, kind == "Z")?)
                }
                _ => String::new(),
            },
            _ => self.query(supervisor, request),
        };
        Some(reply.into_bytes())
    }

    fn query(&mut self, supervisor: &Supervisor, request: &str) -> String {
        let (name, rest) = request.split_once([':', ',']).unwrap_or((request, ""));
        match name {
            "qSupported" => format!("PacketSize={PACKET_MAX:x};{FEATURES}"),
            "qAttached" => "1".to_owned(),
            "qC" => format!("QCp{:x}.{:x}", self.process, self.thread),
            "vCont?" => "vCont;c;C;s;S".to_owned(),
            "QStartNoAckMode" => {
                self.connection.acknowledges = false;
                "OK".to_owned()
            }
            "qRcmd" => {
                self.connection.print(&match from_hex(rest).as_deref() {
                    Some(b"time") => {
                        format!("The cluster is stopped {}.", time_in_words(supervisor))
                    }
                    _ => "The only command is `monitor time`.".to_owned(),
                });
                "OK".to_owned()
            }
            _ => String::new(),
        }
    }

    /// Answers a request for a part of a document, such as `auxv:read::0,1000`.
    fn transfer(&self, supervisor: &Supervisor, request: &str) -> Option<Vec<u8>> {
        let document = match request.split(':').next()? {
            "features" => register_file::description().into_bytes(),
            "auxv" => fs::read(format!("/proc/{}/auxv", self.thread)).ok()?,
            "exec-file" => root_and_program(self.thread)
                .1
                .into_os_string()
                .into_encoded_bytes(),
            "threads" => self.list_threads(supervisor).into_bytes(),
            _ => return Some(Vec::new()),
        };
        let [offset, length] = numbers(request.rsplit(':').next()?)?;
        let rest = document.get(offset as usize..)?;
        Some(match rest.get(..length as usize) {
            Some(part) => [b"m", part].concat(),
            None => [b"l", rest].concat(),
        })
    }

    fn list_threads(&self, supervisor: &Supervisor) -> String {
        let mut xml = "<threads>".to_owned();
        for id in supervisor.threads_of(self.process) {
            let thread = &supervisor.threads[&id];
            let state = match (thread.wait().map(|wait| &wait.what), &thread.stopped) {
                (Some(Awaited::Held), _) => "delayed".to_owned(),
                (Some(_), Stopped::AtCall(call, _)) => format!("waits in {}", call.name()),
                (Some(_), _) => "waits".to_owned(),
                (None, _) => "ready".to_owned(),
            };
            let is_plain =
                |letter: char| letter.is_ascii_alphanumeric() || " -_.:/#".contains(letter);
            let name = program_name(id).replace(|letter| !is_plain(letter), "?");
            let process = self.process;
            let _ = write!(
                xml,
                r#"<thread id="p{process:x}.{id:x}" name="{name}">{state}</thread>"#
            );
        }
        xml + "</threads>"
    }
}
