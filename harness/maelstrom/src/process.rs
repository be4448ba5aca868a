//! A node's process. It gets lines and writes lines, and its standard error is kept in a file.

#![expect(
    clippy::disallowed_methods,
    reason = "timeouts for a process that does not become idle are in real time"
)]

use std::cell::Cell;
use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{OFlags, fcntl_setfl};
use rustix::io::ioctl_fionread;
use rustix::process::{Pid, Signal, kill_process_group};
use tribunal_audit::platform::quiescence::{ProgramActivity, QuiescenceProbe};
use tribunal_engine::util::secrets;
use tribunal_virtual_time::hosts::{self, Host};

use super::setup::WorldSetup;
use super::violation::NodeProblem;

/// How long a starting process may take at least. Maelstrom gives it the same time to answer `init`.
pub(super) const START: Duration = Duration::from_secs(10);

/// If a process answers one message with more lines than this, it counts as a flood.
pub(super) const LINES_MAX: usize = 10_000;

/// If a program keeps polling for this long, it will do so forever.
const POLLS: Duration = Duration::from_millis(300);

/// How many times we let other processes run before we sleep until the process writes something.
const YIELDS: u32 = 8;
const WAIT: Duration = Duration::from_micros(100);

/// The longest line that a process may write.
const LINE_BYTES_MAX: usize = 16 << 20;

/// The most bytes that are read from a process at a time.
const READ_BYTES_MAX: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct NodeProcess {
    child: Child,
    stdin: ChildStdin,
    stdout: ChildStdout,
    /// The bytes that did not fit into the pipe yet.
    unsent: VecDeque<u8>,
    /// The beginning of an incomplete line.
    partial: Vec<u8>,
    /// The lines that it wrote and that were not taken yet.
    pub(super) lines: Vec<Vec<u8>>,
    /// True if it will write no more.
    pub(super) is_over: bool,
    /// The number of bytes that were written to it.
    pub(super) given: u64,
    /// The value of `given` when it was last seen to have read everything.
    drained: Cell<u64>,
    /// True if reading its output would not block, as of the last [`check_output`].
    pub(super) has_output: bool,
    pub(super) probe: QuiescenceProbe,
    /// Since when it has done nothing but poll.
    napping: Option<Instant>,
}

impl NodeProcess {
    /// Starts a node. Programs that need random numbers can use the seed, which is the same in every run of a seed. The
    /// folder belongs to the node and remains when its process ends. Its standard error is appended to a file.
    ///
    /// # Errors
    ///
    /// If the program cannot be started, or if it must be watched and `/proc` does not show it.
    pub(super) fn start(
        setup: &WorldSetup,
        seed: u64,
        folder: &Path,
        stderr: &Path,
        variables: &[(&str, PathBuf)],
        host: Option<Host>,
    ) -> io::Result<Self> {
        let is_watched = setup.is_stepped();
        let no_program = || io::Error::new(io::ErrorKind::NotFound, "the command is empty");
        let command = setup
            .config
            .command
            .iter()
            .map(|word| secrets::reveal(word));
        let command: Vec<_> = command
            .collect::<Result<_, _>>()
            .map_err(io::Error::other)?;
        let (program, arguments) = command.split_first().ok_or_else(no_program)?;
        fs::create_dir_all(folder)?;
        let stderr = File::options().create(true).append(true).open(stderr)?;
        let mut command = Command::new(program);
        command
            .args(arguments)
            // Otherwise, Python's sets and dictionaries of strings have another order in each process.
            .env("PYTHONHASHSEED", "0")
            .env("TRIBUNAL_SEED", seed.to_string())
            .env("TRIBUNAL_NODE_DIR", folder)
            .envs(variables.iter().cloned())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(stderr)
            .process_group(0);
        if is_watched && std::env::var_os("GOMAXPROCS").is_none() {
            // By default, Go uses as many processors as it may run on, which is one in a stepped run. A new goroutine
            // would then wait until the monitor notices that the other is blocked. With two processors, it runs at
            // once.
            command.env("GOMAXPROCS", "2");
        }

        let mut child = match &setup.sandbox {
            Some(sandbox) => sandbox.spawn(command, Command::spawn)?,
            None => command.spawn()?,
        };
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(io::Error::other("the child process has no pipes"));
        };
        let id = child.id();
        if let Some(host) = host {
            // Without a host, the timeline only lacks the node's log.
            let _ = hosts::place(id, host);
        }
        let node = Self {
            child,
            stdin,
            stdout,
            unsent: VecDeque::new(),
            partial: Vec::new(),
            lines: Vec::new(),
            is_over: false,
            given: 0,
            drained: Cell::new(0),
            has_output: false,
            probe: QuiescenceProbe::of(id.cast_signed()),
            napping: None,
        };
        fcntl_setfl(&node.stdin, OFlags::NONBLOCK)?;
        fcntl_setfl(&node.stdout, OFlags::NONBLOCK)?;

        // Even if the process has a folder in `/proc`, the state of its threads may be hidden from us.
        match fs::read_to_string(format!("/proc/{id}/task/{id}/syscall")) {
            Err(error) if is_watched => Err(io::Error::other(format!(
                "a stepped run needs /proc to tell when a program is idle, but cannot read it ({error}); use `--real-time`"
            ))),
            _ => Ok(node),
        }
    }

    /// Sends the process a line. What does not fit into the pipe waits here.
    pub(super) fn write(&mut self, line: &str) {
        self.unsent.extend(line.as_bytes());
        self.given += line.len() as u64;
        self.flush();
    }

    /// Writes what is waiting, as far as there is room. If the process has closed its input, that is noticed elsewhere:
    /// it ends, or it does not read.
    pub(super) fn flush(&mut self) {
        while !self.unsent.is_empty() {
            match self.stdin.write(self.unsent.as_slices().0) {
                Ok(written) => drop(self.unsent.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => return,
            }
        }
    }

    pub(super) fn unread_bytes(&self) -> u64 {
        if self.drained.get() == self.given {
            return 0;
        }

        let unread = ioctl_fionread(&self.stdin).unwrap_or(0) + self.unsent.len() as u64;
        if unread == 0 {
            self.drained.set(self.given);
        }
        unread
    }

    /// Reads what the process has written, and splits it into lines. Returns whether there was anything.
    pub(super) fn read(&mut self) -> bool {
        let before = self.partial.len();
        let mut stdout = (&mut self.stdout).take(READ_BYTES_MAX as u64);
        let read = stdout.read_to_end(&mut self.partial);
        let bytes = &self.partial[before..];
        let taken = bytes.len();
        self.is_over = match read {
            Ok(_) => taken < READ_BYTES_MAX,
            Err(error) => error.kind() != io::ErrorKind::WouldBlock,
        };
        if let Some(end) = bytes.iter().rposition(|byte| *byte == b'\n') {
            let mut lines: Vec<_> = self.partial.drain(..=before + end).collect();
            lines.pop();
            let lines = lines.split(|byte| *byte == b'\n');
            self.lines.extend(lines.map(<[u8]>::to_vec));
        }
        taken > 0
    }

    /// Waits until the process is idle, and reads what it wrote until then. A process that has just started may poll
    /// for a while.
    ///
    /// # Errors
    ///
    /// If it does not become idle. What it wrote is read all the same.
    pub(super) fn settle(
        &mut self,
        patience: Duration,
        has_begun: bool,
    ) -> Result<(), NodeProblem> {
        let (began, cpu_before) = (Instant::now(), self.probe.cpu_time());
        let mut blocked_since = None;
        self.napping = None;
        self.probe.before = None;

        for turn in 0_u32.. {
            if !has_begun {
                // A timer that it used before it had read its first message does not count.
                self.probe.timer = None;
            }
            self.flush();
            self.read();
            self.check_output()?;
            let mut activity = self.probe.activity();
            if activity == ProgramActivity::Polling && !has_begun && !self.polls_forever() {
                activity = ProgramActivity::Running;
            }
            let is_blocked = activity != ProgramActivity::Running;
            let mut threads = self.probe.threads.iter();
            let awaits_time = activity == ProgramActivity::Polling
                || threads.clone().any(|thread| thread.has_timer);
            let will_read = awaits_time || threads.any(|thread| thread.is_listening);
            if is_blocked && will_read && self.unread_bytes() == 0 {
                // Whatever it wrote before it blocked is in the pipe now.
                if self.read() {
                    continue;
                }
                return self.check_last_line();
            }
            let wakes_within = if has_begun { POLLS } else { patience };
            if is_blocked && awaits_time && began.elapsed() > wakes_within {
                // A program does not need that long to wake up and read, or to start.
                let why = "waits for a timer instead of input";
                return Err(NodeProblem::AwaitsTime(why.to_owned()));
            }
            if is_blocked {
                if blocked_since.get_or_insert_with(Instant::now).elapsed() > patience {
                    return Err(NodeProblem::does_not_read(self.unread_bytes()));
                }
            } else {
                blocked_since = None;
                // On a busy machine, the program may not have had enough time. So the processor time that it used
                // counts, but there is also a limit for the real time.
                let ran = || self.probe.cpu_time().saturating_sub(cpu_before);
                let passed = began.elapsed();
                if passed > 20 * patience || passed >= patience && ran() >= patience {
                    let ran_ms = ran().as_millis();
                    return Err(NodeProblem::AwaitsTime(format!(
                        "is still busy after {ran_ms} ms of CPU time on one message"
                    )));
                }
            }
            // If the program runs on our processor, it can run only when we do not. On a busy processor, a process that
            // sleeps gets its turn before one that only yields.
            if turn < YIELDS {
                std::thread::yield_now();
            } else {
                wait_for([&*self], WAIT);
            }
        }
        Ok(())
    }

    /// Fails if the process has ended, or floods its output.
    pub(super) fn check_output(&mut self) -> Result<(), NodeProblem> {
        if self.is_over {
            return Err(self.how_it_ended());
        }
        if self.lines.len() > LINES_MAX || self.partial.len() > LINE_BYTES_MAX {
            return Err(NodeProblem::floods(self.lines.len(), self.lines.last()));
        }
        Ok(())
    }

    /// Fails if an idle process has not finished its last line.
    pub(super) fn check_last_line(&self) -> Result<(), NodeProblem> {
        if self.partial.is_empty() {
            return Ok(());
        }
        let why = "the line does not end with a newline";
        Err(NodeProblem::malformed(&self.partial, why))
    }

    /// Returns whether a polling process has polled for so long that it will probably do so forever. Such a process may
    /// do something later.
    fn polls_forever(&mut self) -> bool {
        let is_long = self.napping.get_or_insert_with(Instant::now).elapsed() > POLLS;
        if is_long {
            let why = "polls every few milliseconds";
            self.probe.timer.get_or_insert_with(|| why.to_owned());
        }
        is_long
    }

    /// Finds out whether the process polls although it has read everything.
    pub(super) fn find_polling(&mut self) {
        let began = Instant::now();
        self.napping = None;
        while began.elapsed() < 2 * POLLS && !self.is_over {
            match self.probe.activity() {
                ProgramActivity::Idle => return,
                ProgramActivity::Polling if self.polls_forever() => return,
                _ => wait_for([&*self], WAIT),
            }
        }
    }

    /// Waits until the idle threads of the program have ended, and records whether the program does anything else in
    /// that time.
    pub(super) fn outlast_idle_threads(&mut self) {
        while let Some(left) = self.probe.idle_for()
            && !self.is_over
        {
            if self.read() {
                let why = "wrote a message without receiving one";
                self.probe.timer.get_or_insert_with(|| why.to_owned());
                return;
            }
            if left.is_zero() {
                break;
            }
            wait_for([&*self], left);
        }

        // A thread that waits again does something every few seconds.
        self.probe.idle.clear();
        let began = Instant::now();
        while began.elapsed() < POLLS
            && !self.is_over
            && self.probe.activity() == ProgramActivity::Running
        {
            wait_for([&*self], WAIT);
        }

        if !self.probe.idle.is_empty() {
            let why = "wakes up every few seconds";
            self.probe.timer.get_or_insert_with(|| why.to_owned());
        }
    }

    /// Waits until the process writes something without being asked, or ends. Returns whether it did so within this
    /// time.
    pub(super) fn writes_within(&mut self, at_most: Duration) -> bool {
        let began = Instant::now();
        while !self.read() && !self.is_over {
            let left = at_most.saturating_sub(began.elapsed());
            if left.is_zero() {
                return false;
            }
            wait_for([&*self], left);
        }
        true
    }

    /// Returns how a process ended that has closed its standard output. If it still runs, it is killed.
    pub(super) fn how_it_ended(&mut self) -> NodeProblem {
        let began = Instant::now();
        while matches!(self.child.try_wait(), Ok(None)) {
            if began.elapsed() > Duration::from_millis(500) {
                self.signal(Signal::KILL);
                break;
            }
            std::thread::yield_now();
        }
        NodeProblem::Ended(self.child.wait().unwrap_or_default())
    }

    pub(super) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal to the process and to everything that it has started.
    pub(super) fn signal(&self, signal: Signal) {
        // A group that has ended needs no signal.
        let _ = kill_process_group(Pid::from_child(&self.child), signal);
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        let _ = self.child.wait();
    }
}

/// Sets [`NodeProcess::has_output`] for all processes with one system call. In virtual time, every call is expensive.
pub(super) fn check_output<'a>(processes: impl Iterator<Item = &'a mut NodeProcess>) {
    let mut processes: Vec<_> = processes.collect();
    let mut pipes: Vec<_> = processes
        .iter()
        .map(|process| PollFd::new(&process.stdout, PollFlags::IN))
        .collect();

    let has_failed = poll(&mut pipes, Some(&Timespec::default())).is_err();
    let ready: Vec<_> = pipes
        .iter()
        .map(|pipe| !pipe.revents().is_empty())
        .collect();
    for (process, is_ready) in processes.iter_mut().zip(ready) {
        process.has_output = is_ready || has_failed;
    }
}

/// Waits until a process writes something or has room for more input, but no longer than `at_most`.
pub(super) fn wait_for<'a>(
    processes: impl IntoIterator<Item = &'a NodeProcess>,
    at_most: Duration,
) {
    let mut pipes = Vec::new();
    for process in processes {
        pipes.push(PollFd::new(&process.stdout, PollFlags::IN));
        if !process.unsent.is_empty() {
            pipes.push(PollFd::new(&process.stdin, PollFlags::OUT));
        }
    }
    // Whatever the result is, the caller looks again.
    let _ = poll(&mut pipes, Timespec::try_from(at_most).ok().as_ref());
}
