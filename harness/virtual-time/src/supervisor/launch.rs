//! Starts a world.
//!
//! The caller forks a helper, because only a process with one thread can enter a user namespace. The helper creates the
//! namespaces and forks the supervisor, which is process 1 of the world. When the caller drops its [`Link`], the helper
//! kills the supervisor, and everything in the world ends with it.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, UNIX_EPOCH};

use nix::sched::{CloneFlags, CpuSet, sched_getcpu, sched_setaffinity, unshare};
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::{Mode, umask};
use nix::sys::wait::waitpid;
use nix::unistd::{ForkResult, Pid, getgid, getuid, sethostname, setsid};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::clock_page::ClockPage;
use super::debugger::Debugger;
use super::disks::DiskServer;
use super::link::{Link, Obstacle, Report, STDERR, STDOUT, lost};
use super::log::Log;
use super::mounts::{self, NAME};
use super::{Process, Supervisor, Thread, probe, start, system, watchdog};
use crate::arch::instructions;
use crate::calls::limits::FILES_MAX;
use crate::machine::Lack;
use crate::{BLOCKED, Error, FOLDER, Gap, Outcome, PRIVATE, REFUSED_CALLS, World, memory};

/// The user of the programs. It is an ordinary user, because some servers refuse to run as root.
pub(crate) const USER: u32 = 1000;

/// Runs a world and collects its results. Returns `None` if it was stopped.
pub(crate) fn run(world: &World, stop: &dyn Fn() -> bool) -> Result<Option<Outcome>, Error> {
    launch(world, None, None)?.finish(world, stop)
}

/// Starts a world, which runs to its end or until it is to `hold` for a snapshot.
pub(super) fn launch(
    world: &World,
    hold: Option<Duration>,
    debugger: Option<Box<Debugger>>,
) -> Result<Link, Error> {
    // The world sees all files as read-only, so this one is opened before.
    let create = |path: &PathBuf| {
        File::create(path).map_err(|error| Error::Results {
            path: path.clone(),
            error,
        })
    };
    let trace = world.trace.as_ref().map(create).transpose()?;
    let (mut link, [socket, lifeline]) = Link::new().map_err(lost)?;
    let log = Log::of_caller();
    let [lacks_breakpoints, lacks_counter_trap] = [Lack::Breakpoints, Lack::CounterTrap]
        .map(|it| world.gaps.is_some() && probe::LACKS.contains(&it));

    let mut kept = vec![
        socket.as_raw_fd(),
        lifeline.as_raw_fd(),
        trace.as_ref().map_or(0, File::as_raw_fd),
    ];
    kept.extend(debugger.iter().flat_map(|it| it.descriptors()));
    if let ForkResult::Parent { child } = system::fork_beside_threads(&kept).map_err(lost)? {
        link.helper = Some(child);
        return Ok(link);
    }

    let reporter = Reporter::new(socket);
    let prepared = leave_caller().and_then(|()| {
        // The process is started inside the new user namespace, because what it serves belongs to that namespace's
        // users. But its threads must not be counted among the world's processes.
        let disks = world.disks.map(DiskServer::start).transpose()?;
        unshare(CloneFlags::CLONE_NEWNS)?;
        Ok((disks, File::open("/proc/self/ns/mnt")?))
    });
    let (disks, machine) = match prepared {
        Ok(prepared) => prepared,
        Err(error) => reporter.end(&Report::obstacle(Obstacle::Namespace)(error)),
    };
    help(
        reporter,
        lifeline,
        sched_getcpu().ok(),
        Box::new(move |reporter: &mut Reporter| {
            let layers = mounts::mount_all(world).map_err(Report::obstacle(Obstacle::Mount))?;
            reporter.send_folder();
            let mut supervisor = start_world(world, trace, log)?;
            (supervisor.disks, supervisor.debugger) = (disks, debugger);
            supervisor.branches.hold = hold;
            supervisor.lacks_breakpoints = lacks_breakpoints;
            supervisor
                .gaps
                .extend(lacks_counter_trap.then_some(Gap::Counter));
            supervisor.run_or_hold(world, reporter, [&machine, &layers])
        }),
    )
}

/// The work of a supervisor.
type Work<'a> = dyn FnOnce(&mut Reporter) -> Result<Outcome, Report> + 'a;

/// Makes the helper independent of its caller's terminal, signals, limits and user, which differ between machines.
fn leave_caller() -> io::Result<()> {
    setsid()?;
    system::reset_signals();
    umask(Mode::from_bits_truncate(0o022));
    for (resource, wanted) in [
        (Resource::Stack, 8 << 20),
        (Resource::Nofile, FILES_MAX),
        (Resource::Nproc, u64::MAX),
        (Resource::Core, 0),
    ] {
        let most = getrlimit(resource).maximum;
        let current = Some(most.map_or(wanted, |most| most.min(wanted)));
        let maximum = if resource == Resource::Nofile {
            current
        } else {
            most
        };
        setrlimit(resource, Rlimit { current, maximum })?;
    }

    let (user, group) = (getuid(), getgid());
    unshare(CloneFlags::CLONE_NEWUSER)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{USER} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{USER} {group} 1"))
}

/// Runs as a helper: forks a supervisor in new namespaces, and kills it when the lifeline is closed.
pub(super) fn help(
    mut reporter: Reporter,
    lifeline: OwnedFd,
    processor: Option<usize>,
    work: Box<Work<'_>>,
) -> ! {
    let own = CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWIPC
        | CloneFlags::CLONE_NEWUTS;
    let entered = unshare(own);
    if entered.is_ok()
        && let Err(error) = sethostname(NAME)
    {
        reporter.end(&Report::Obstacle(Obstacle::HostName, error as i32));
    }

    match entered
        .map_err(io::Error::from)
        .and_then(|()| system::fork_alone())
    {
        Err(error) => reporter.end(&Report::obstacle(Obstacle::Namespace)(error)),
        Ok(ForkResult::Parent { child }) => {
            drop((reporter, work));
            let _ = File::from(lifeline).read_to_end(&mut Vec::new());
            let _ = kill(child, Signal::SIGKILL);
            let _ = waitpid(child, None);
        }
        Ok(ForkResult::Child) => {
            drop(lifeline);
            let _ = prctl::set_pdeathsig(Signal::SIGKILL);
            // If this fails, the world is only slower.
            let _ = processor.map(stay_on);
            // A panic must not unwind into this copy of the caller. The caller then finds no report.
            if let Ok(ran) = catch_unwind(AssertUnwindSafe(|| work(&mut reporter))) {
                reporter
                    .end(&ran.map_or_else(|report| report, |outcome| Report::Ran(outcome.into())));
            }
        }
    }
    system::exit()
}

/// Keeps the world on one processor.
///
/// At each system call, a program stops and the supervisor continues. If the supervisor had its own processor, it would
/// have to be woken there, which took twice as long on a busy machine.
fn stay_on(processor: usize) -> nix::Result<()> {
    let mut processors = CpuSet::new();
    processors.set(processor)?;
    sched_setaffinity(Pid::from_raw(0), &processors)
}

/// The supervisor's end of a [`Link`]. If sending fails, the caller is gone.
pub(super) struct Reporter {
    pub(super) socket: UnixStream,
    has_sent_folder: bool,
}

impl Reporter {
    pub(super) fn new(socket: OwnedFd) -> Self {
        Self {
            socket: socket.into(),
            has_sent_folder: false,
        }
    }

    pub(super) fn send_folder(&mut self) {
        let folder = File::open(FOLDER);
        let files: Vec<_> = folder.iter().map(AsFd::as_fd).collect();
        self.has_sent_folder = system::send_files(&self.socket, &files).is_ok();
    }

    pub(super) fn send(&self, report: &Report) {
        if !self.has_sent_folder {
            let _ = system::send_files(&self.socket, &[]);
        }
        let line = serde_json::to_string(report).unwrap_or_default() + "\n";
        let _ = (&self.socket).write_all(line.as_bytes());
    }

    pub(super) fn flush(&self, log: &mut Log) {
        for line in log.unsent.drain(..) {
            self.send(&Report::Log(line));
        }
    }

    pub(super) fn end(self, report: &Report) -> ! {
        self.send(report);
        system::exit()
    }
}

/// Returns the path of the program: as it is if it contains a slash, and otherwise from the search path.
fn find(world: &World) -> Option<PathBuf> {
    let name = Path::new(&world.program);
    if name.components().count() > 1 {
        return Some(world.directory.join(name)).filter(|path| path.is_file());
    }
    let path = world.environment.iter().find(|(name, _)| name == "PATH")?;
    let mut folders = std::env::split_paths(&path.1);
    folders.find_map(|folder| Some(folder.join(name)).filter(|path| path.is_file()))
}

/// Starts the first program, which stops before its first instruction.
fn start_world(world: &World, trace: Option<File>, log: Log) -> Result<Supervisor, Report> {
    // The time at which this folder was created, by the same clock that the kernel uses for files.
    let made = fs::metadata(FOLDER).and_then(|folder| folder.modified());
    let started = made
        .map_err(Report::obstacle(Obstacle::Clock))?
        .duration_since(UNIX_EPOCH);
    let started = started.map_err(|_| Report::Obstacle(Obstacle::Clock, nix::libc::EINVAL))?;

    fs::create_dir(PRIVATE).map_err(Report::failed)?;
    for (name, text) in &world.files {
        fs::write(Path::new(FOLDER).join(name), text).map_err(Report::failed)?;
    }
    let file = |name| {
        File::create(Path::new(FOLDER).join(name))
            .map(Stdio::from)
            .map_err(Report::failed)
    };
    let program = find(world).ok_or_else(|| Report::Failed("no such program".to_owned()))?;
    let mut command = Command::new(program);
    command
        .args(&world.arguments)
        .env_clear()
        .envs(world.environment.iter().map(|(name, value)| (name, value)))
        .current_dir(&world.directory)
        .stdin(Stdio::null())
        .stdout(file(STDOUT)?)
        .stderr(file(STDERR)?);
    let clock = ClockPage::new(world.beginning_ns()).map_err(Report::obstacle(Obstacle::Mount))?;
    // Programs do this too, but their errors cannot be told apart.
    system::fix_addresses().map_err(Report::obstacle(Obstacle::Addresses))?;
    let first = start::start(&mut command, world).map_err(|error| match error.raw_os_error() {
        Some(nix::libc::EPERM) => Report::obstacle(Obstacle::Trace)(error),
        _ => Report::failed(error),
    })?;
    memory::check_access(first).map_err(Report::obstacle(Obstacle::Memory))?;

    let mut supervisor = Supervisor::new(world, clock, started, trace, first);
    supervisor.log = log;
    supervisor.processes.insert(first, Process::default());
    supervisor.add_thread(first, Thread::new(first, 0));
    supervisor.started_program(first);
    // Files that the supervisor creates for a program get that program's mask.
    umask(Mode::empty());
    Ok(supervisor)
}

impl Supervisor {
    /// Runs the world. Returns `None` if it holds for a snapshot.
    pub(super) fn run_to_end(&mut self, world: &World, reporter: &Reporter) -> Option<Outcome> {
        // Without the alarm, a thread that never stops is not noticed.
        let _ = system::interrupt_every(watchdog::TICK);
        // Programs may not use `rdtsc` and `cpuid`. If the supervisor might, Linux would write a control register at each
        // switch between them, which triples the cost of a stop in a virtual machine. So it has no real clock from here on.
        let _ = system::forbid_counter();
        let ending = instructions::like_programs(|| self.run(reporter))?;

        // These files are only diagnostics, and the world's folder may be full.
        if !self.refused.is_empty() {
            let lines: String = self.refused.iter().map(String::as_str).collect();
            let _ = fs::write(Path::new(FOLDER).join(REFUSED_CALLS), lines);
        }
        let blocked = std::mem::take(&mut self.border).into_blocked();
        if !blocked.is_empty() {
            let json = serde_json::to_vec(&blocked).unwrap_or_default();
            let _ = fs::write(Path::new(FOLDER).join(BLOCKED), json);
        }
        if let Some(name) = &world.gaps
            && !self.gaps.is_empty()
        {
            let json = serde_json::to_vec(&self.gaps).unwrap_or_default();
            let _ = fs::write(Path::new(FOLDER).join(name), json);
        }
        let _ = self.checksums.write(world);
        let messages = world.listens.then(|| self.kernel.journal.messages());
        if let Some(name) = &world.journal {
            let _ = fs::write(
                Path::new(FOLDER).join(name),
                self.kernel.journal.take_file(),
            );
        }
        let files = std::mem::take(&mut self.files).into_iter();
        // A link in the world's folder may lead to a file that outlives the world.
        let followed = |path: PathBuf| {
            let target = path.starts_with(FOLDER).then(|| path.canonicalize().ok());
            target.flatten().unwrap_or(path)
        };
        self.files = files
            .map(|path| followed(self.containers.origin(path)))
            .collect();
        // A report is JSON, which has no other paths.
        self.files.retain(|path| path.to_str().is_some());
        Some(Outcome {
            ending,
            digest: format!("{:016x}", self.digest.0),
            calls: self.calls,
            time: Duration::from_nanos(self.kernel.now),
            files: std::mem::take(&mut self.files),
            messages: messages.unwrap_or_default(),
            stdout: Vec::new(),
            stderr: Vec::new(),
        })
    }
}
