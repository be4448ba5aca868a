//! The caller's side of a world: it waits for the supervisor's report, and collects the results.
//!
//! The supervisor first sends the world's folder as a descriptor, and later a line with its [`Report`]. The descriptor
//! keeps the folder's content, so the caller can end the world at any time and still has the logs.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::PoisonError;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, Whence, getuid, lseek};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::thread::{CapabilitySet, CapabilitySets, capabilities};
use serde::{Deserialize, Serialize};

use super::log::Line;
use super::{probe, system};
use crate::cpu::{Consumer, USED};
use crate::machine::Forbidden;
use crate::{Error, FOLDER, Outcome, PRIVATE, World};

/// The files with the output of the first program.
pub(super) const STDOUT: &str = "stdout";
pub(super) const STDERR: &str = "stderr";

/// The time between two checks whether the caller wants to stop.
const TICK: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 20_000_000,
};

/// A step of a world's start that a machine may forbid.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum Obstacle {
    Namespace,
    HostName,
    Mount,
    Trace,
    Clock,
    Addresses,
    Memory,
}

impl Obstacle {
    fn what(self) -> &'static str {
        match self {
            Self::Namespace => "cannot create a user namespace",
            Self::HostName => "cannot call sethostname",
            Self::Mount => "cannot mount in a user namespace",
            Self::Trace => "cannot trace a process",
            Self::Clock => "cannot read the clock",
            Self::Addresses => {
                "cannot turn off address randomization with the system call personality"
            }
            Self::Memory => {
                "cannot access the memory of a process with process_vm_readv and process_vm_writev"
            }
        }
    }

    fn remedy(self, code: i32) -> &'static str {
        match self {
            Self::Clock => "Set the machine's clock to a date after 1970",
            Self::HostName | Self::Addresses | Self::Memory => Forbidden::Call.remedy(),
            // An old kernel lacks `mount_setattr`.
            Self::Mount if code == Errno::ENOSYS as i32 => Forbidden::Mounts.remedy(),
            _ if probe::is_filtered() => Forbidden::Call.remedy(),
            Self::Namespace if is_root_without_setfcap() => Forbidden::MappingRoot.remedy(),
            Self::Namespace => Forbidden::Namespaces.remedy(),
            Self::Mount => Forbidden::Mounts.remedy(),
            Self::Trace => Forbidden::Tracing.remedy(),
        }
    }
}

/// Returns whether the kernel refuses to map this user into a user namespace, as it does since Linux 5.12.
fn is_root_without_setfcap() -> bool {
    let lacks_it = |sets: CapabilitySets| !sets.effective.contains(CapabilitySet::SETFCAP);
    getuid().is_root() && capabilities(None).is_ok_and(lacks_it)
}

/// A message from the supervisor. Any but `Log`, `Cpu` and `Asked` is its last.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    Log(Line),
    Cpu(Vec<(Consumer, Duration)>),
    /// The world waits for a line that answers this question.
    Asked(String),
    Ran(Box<Outcome>),
    /// A snapshot was taken at this virtual time.
    Held(Duration),
    /// The program cannot be started, or a snapshot cannot be taken or restored.
    Failed(String),
    /// A step has failed with this error.
    Obstacle(Obstacle, i32),
}

impl Report {
    pub(super) fn obstacle(step: Obstacle) -> impl Fn(io::Error) -> Self {
        move |error| Self::Obstacle(step, error.raw_os_error().unwrap_or(0))
    }

    pub(super) fn failed(error: io::Error) -> Self {
        Self::Failed(error.to_string())
    }

    /// Converts a report that the caller did not hope for.
    pub(super) fn into_error(self, world: &World) -> Error {
        let error = match self {
            Self::Obstacle(step, code) => {
                return Error::Machine {
                    what: step.what(),
                    error: io::Error::from_raw_os_error(code),
                    remedy: step.remedy(code),
                };
            }
            Self::Failed(error) | Self::Log(Line(_, _, error)) => error,
            Self::Ran(outcome) => outcome.ending.to_string(),
            Self::Cpu(_) => "it reported no result".to_owned(),
            Self::Asked(_) => "it waits for an answer".to_owned(),
            Self::Held(_) => "it has stopped for a snapshot".to_owned(),
        };
        Error::Start {
            program: world.program.to_string_lossy().into_owned(),
            error,
        }
    }
}

/// The connection to a running world. The world ends when this is dropped, even by `kill -9`.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) socket: UnixStream,
    /// Nothing is ever written to this. The world's helper waits until it is closed.
    lifeline: Option<OwnedFd>,
    /// The helper, if it is a child of this process.
    pub(super) helper: Option<Pid>,
    folder: Option<OwnedFd>,
}

impl Link {
    /// Returns a link, and the other ends of its socket and its lifeline.
    pub(super) fn new() -> io::Result<(Self, [OwnedFd; 2])> {
        let (socket, theirs) = UnixStream::pair()?;
        let (watched, lifeline) = io::pipe()?;
        let link = Self {
            socket,
            lifeline: Some(lifeline.into()),
            helper: None,
            folder: None,
        };
        Ok((link, [theirs.into(), watched.into()]))
    }

    /// Waits for the report. Returns `None` if `stop` returns true first.
    pub(super) fn report(&mut self, stop: &dyn Fn() -> bool) -> Result<Option<Report>, Error> {
        if !self.wait(stop) {
            return Ok(None);
        }
        if self.folder.is_none() {
            self.folder = system::receive_files(&self.socket).map_err(lost)?.pop();
        }

        let mut reader = BufReader::new(&self.socket);
        while !reader.buffer().is_empty() || self.wait(stop) {
            let mut line = Vec::new();
            reader.read_until(b'\n', &mut line).map_err(lost)?;
            match serde_json::from_slice(&line) {
                Ok(Report::Log(_)) if stop() => break,
                Ok(Report::Log(line)) => line.emit(),
                Ok(Report::Cpu(times)) => {
                    let mut used = USED.lock().unwrap_or_else(PoisonError::into_inner);
                    for (consumer, time) in times {
                        *used.entry(consumer).or_default() += time;
                    }
                }
                Ok(report) => return Ok(Some(report)),
                Err(_) => return Err(Error::Supervisor("it reported no result".to_owned())),
            }
        }
        Ok(None)
    }

    fn wait(&self, stop: &dyn Fn() -> bool) -> bool {
        while !matches!(
            poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&TICK)),
            Ok(1..)
        ) {
            if stop() {
                return false;
            }
        }
        true
    }

    /// Waits for the end of the world, or ends it if `stop` returns true. Copies its results in both cases.
    pub(super) fn finish(
        mut self,
        world: &World,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<Outcome>, Error> {
        let report = self.report(stop)?;
        self.conclude(world, report)
    }

    /// Ends the world after its last report, and copies its results.
    pub(super) fn conclude(
        mut self,
        world: &World,
        report: Option<Report>,
    ) -> Result<Option<Outcome>, Error> {
        let mut outcome = match report {
            Some(Report::Ran(outcome)) => Some(*outcome),
            Some(report) => return Err(report.into_error(world)),
            None => None,
        };
        let Some(descriptor) = self.folder.take() else {
            return Ok(outcome);
        };
        drop(self);

        let folder = PathBuf::from(format!("/proc/self/fd/{}", descriptor.as_raw_fd()));
        let [stdout, stderr] = [STDOUT, STDERR].map(|name| {
            // A program may have removed the file.
            let text = fs::read(folder.join(name)).unwrap_or_default();
            let _ = fs::remove_file(folder.join(name));
            text
        });
        if let Some(outcome) = &mut outcome {
            // A file that does not exist here belonged to the world only.
            outcome.files.retain(|path| path.is_file());
            (outcome.stdout, outcome.stderr) = (stdout, stderr);
        }
        if let Some(path) = &world.results {
            let private = Path::new(PRIVATE).strip_prefix(FOLDER);
            let private = folder.join(private.expect("it is a part of the folder"));
            copy(&folder, path, &private).map_err(|error| Error::Results {
                path: path.clone(),
                error,
            })?;
        }
        Ok(outcome)
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.lifeline = None;
        while self
            .helper
            .is_some_and(|helper| waitpid(helper, None) == Err(Errno::EINTR))
        {}
    }
}

pub(super) fn lost(error: io::Error) -> Error {
    Error::Supervisor(error.to_string())
}

/// Copies a folder with its content. Skips special files, files that their owner may not read, and what is [`PRIVATE`].
/// `twins` is the place of the folder's twins there.
fn copy(from: &Path, to: &Path, twins: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        let twin = twins.join(entry.file_name());
        let is_copied = kind.is_dir() && entry.path() != twins
            || kind.is_file() && !has_same_content(&entry.path(), &twin);
        let Some(source) = is_copied.then(|| File::open(entry.path()).ok()).flatten() else {
            continue;
        };
        if kind.is_dir() {
            copy(&entry.path(), &target, &twin)?;
        } else {
            let target = File::create(target)?;
            for_each_block(&source, &mut |at, block| target.write_all_at(block, at))?;
            target.set_len(source.metadata()?.len())?;
        }
    }
    Ok(())
}

fn has_same_content(file: &Path, twin: &Path) -> bool {
    fs::read(twin).is_ok_and(|content| fs::read(file).is_ok_and(|it| it == content))
}

/// Calls a function with each block of a file that is not all zeros, and with its offset. For example, a log of etcd has
/// 64 MB of zeros before it has an entry.
pub(super) fn for_each_block(
    file: &File,
    take: &mut dyn FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let (mut block, zeros) = (vec![0; 64 << 10], vec![0; 64 << 10]);
    let mut at = 0;
    loop {
        at = match lseek(file, at as i64, Whence::SeekData) {
            Ok(data) => data as u64,
            Err(Errno::ENXIO) => return Ok(()),
            // The file system cannot tell where its holes are.
            Err(_) => at,
        };
        let read = file.read_at(&mut block, at)?;
        if read == 0 {
            return Ok(());
        }
        if block[..read] != zeros[..read] {
            take(at, &block[..read])?;
        }
        at += read as u64;
    }
}
