//! Creates the namespaces of a world, which decide what it sees of its machine, and collects its results.
//!
//! The caller creates the namespaces and forks. The child is the supervisor, and process 1 of the world. It is killed
//! when the caller ends, and everything in the world ends with it. It sees the machine's files, but read-only:
//!
//! | path | what is there |
//! |---|---|
//! | `/tmp` | the machine's, with changes that only the world sees |
//! | `/tmp/world` | an empty folder in memory, whose final content the caller copies |
//! | `/etc/hosts` | the machine's, and a line for the name `world` |
//! | `/dev/shm`, `/proc` | its own |

use std::collections::BTreeSet;
use std::ffi::CStr;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::UNIX_EPOCH;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, CpuSet, sched_getcpu, sched_setaffinity, unshare};
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::{ForkResult, Pid, Whence, getgid, getuid, lseek, pipe2, sethostname};
use serde::{Deserialize, Serialize};

use super::clock_page::ClockPage;
use super::disks::DiskServer;
use super::{Process, Supervisor, Thread, start, system, watchdog};
use crate::{Ending, Error, FOLDER, Outcome, REFUSED_CALLS, World};

/// The user of the programs. It is an ordinary user, because some servers refuse to run as root.
const USER: u32 = 1000;

/// The name of the machine.
const NAME: &str = "world";
const HOSTS: &str = "/etc/hosts";

/// The file with the standard output of the first program.
const STDOUT: &str = "stdout";
const STDERR: &str = "stderr";

pub(super) const NO_RESULT: &str = "it reported no result";

/// Why the supervisor has no outcome.
#[derive(Debug, Serialize, Deserialize)]
enum Failure {
    Start(String),
    Obstacle { what: String, error: i32 },
}

/// The steps that a machine may forbid, and what helps in each case.
const REMEDIES: [(&str, &str); 4] = [
    (
        "cannot create a user namespace",
        "Allow user namespaces with sysctl kernel.unprivileged_userns_clone=1 or kernel.apparmor_restrict_unprivileged_userns=0; a \
         container needs --security-opt seccomp=unconfined",
    ),
    (
        "cannot mount in a user namespace",
        "Linux 5.12 or later is needed; a container needs --security-opt systempaths=unconfined --security-opt \
         apparmor=unconfined",
    ),
    (
        "cannot trace a process",
        "Allow ptrace with sysctl kernel.yama.ptrace_scope=1; a container needs --cap-add SYS_PTRACE",
    ),
    (
        "cannot read the clock",
        "Set the machine's clock to a date after 1970",
    ),
];
const NAMESPACE: usize = 0;
const MOUNT: usize = 1;
const TRACE: usize = 2;
const CLOCK: usize = 3;

fn obstacle_at(step: usize) -> impl Fn(io::Error) -> Error {
    let (what, remedy) = REMEDIES[step];
    move |error| Error::Machine {
        what,
        error,
        remedy,
    }
}

pub(super) fn obstacle_named(what: &str, code: i32) -> Error {
    let step = REMEDIES.iter().position(|(known, _)| *known == what);
    obstacle_at(step.unwrap_or(MOUNT))(io::Error::from_raw_os_error(code))
}

/// Runs a world and collects its results.
pub(crate) fn run(world: &World) -> Result<Outcome, Error> {
    match fs::read_dir("/proc/self/task").map_or(1, Iterator::count) {
        1 => run_alone(world),
        _ => super::helper::run(world),
    }
}

/// Runs a world from a process that has a single thread.
pub(super) fn run_alone(world: &World) -> Result<Outcome, Error> {
    let program = find(world).ok_or_else(|| Error::Start {
        program: world.program.to_string_lossy().into_owned(),
        error: "no such program".to_owned(),
    })?;
    // The world sees all files as read-only, so this one is opened before.
    let trace = world.trace.as_ref().map(|path| {
        let failed = |error| Error::Results {
            path: path.clone(),
            error,
        };
        File::create(path).map_err(failed)
    });
    let trace = trace.transpose()?;
    enter_user_namespace().map_err(obstacle_at(NAMESPACE))?;

    let lost = |error: io::Error| Error::Supervisor(error.to_string());
    // The process is started inside the new user namespace, because what it serves belongs to that namespace's users.
    // But it is started before the other namespaces exist, so that its threads are not counted among the world's
    // processes.
    let disks = world.disks.map(DiskServer::start);
    let disks = disks.transpose().map_err(lost)?;
    enter_namespaces().map_err(obstacle_at(NAMESPACE))?;

    let (heard, told) = pipe2(OFlag::O_CLOEXEC).map_err(|error| lost(error.into()))?;
    let (released, release) = pipe2(OFlag::O_CLOEXEC).map_err(|error| lost(error.into()))?;
    let forked = system::fork_alone().map_err(lost)?;
    let ForkResult::Parent { child } = forked else {
        drop((heard, release));
        supervise(world, &program, trace, File::from(told), released, disks);
    };
    drop((told, released));
    let disk_server = disks.map(|disks| disks.process);
    let mut text = String::new();
    File::from(heard).read_to_string(&mut text).map_err(lost)?;
    let report = serde_json::from_slice::<Result<Outcome, Failure>>(text.as_bytes());
    let report = report.map_err(|_| Error::Supervisor(NO_RESULT.to_owned()))?;

    let outcome = match report {
        Ok(mut outcome) => {
            // The world's folder exists as long as its process 1, which waits for us.
            let folder = Path::new("/proc")
                .join(child.to_string())
                .join("root")
                .join(&FOLDER[1..]);
            // A file that does not exist here belonged to the world only.
            outcome.files.retain(|path| path.is_file());
            outcome.stdout = fs::read(folder.join(STDOUT)).map_err(lost)?;
            outcome.stderr = fs::read(folder.join(STDERR)).map_err(lost)?;
            if let Some(results) = &world.results {
                let copied = fs::remove_file(folder.join(STDOUT))
                    .and_then(|()| fs::remove_file(folder.join(STDERR)))
                    .and_then(|()| copy(&folder, results));
                copied.map_err(|error| Error::Results {
                    path: results.clone(),
                    error,
                })?;
            }
            Ok(outcome)
        }
        Err(Failure::Start(error)) => Err(Error::Start {
            program: program.display().to_string(),
            error,
        }),
        Err(Failure::Obstacle { what, error }) => Err(obstacle_named(&what, error)),
    };
    drop(release);
    for child in [Some(child), disk_server].into_iter().flatten() {
        let _ = nix::sys::wait::waitpid(child, None);
    }
    outcome
}

/// Returns the path of the program: as it is if it contains a slash, and otherwise from the search path.
fn find(world: &World) -> Option<std::path::PathBuf> {
    let name = Path::new(&world.program);
    if name.components().count() > 1 {
        return Some(world.directory.join(name)).filter(|path| path.is_file());
    }
    let path = world.environment.iter().find(|(name, _)| name == "PATH")?;
    let mut folders = std::env::split_paths(&path.1);
    folders.find_map(|folder| Some(folder.join(name)).filter(|path| path.is_file()))
}

fn enter_user_namespace() -> io::Result<()> {
    let (user, group) = (getuid(), getgid());
    unshare(CloneFlags::CLONE_NEWUSER)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{USER} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{USER} {group} 1"))
}

fn enter_namespaces() -> io::Result<()> {
    unshare(
        CloneFlags::CLONE_NEWPID
            | CloneFlags::CLONE_NEWNET
            | CloneFlags::CLONE_NEWIPC
            | CloneFlags::CLONE_NEWUTS,
    )?;
    sethostname(NAME)?;
    Ok(())
}

/// Runs as process 1 of a world until the caller has the results or has ended.
fn supervise(
    world: &World,
    program: &Path,
    trace: Option<File>,
    mut told: File,
    released: OwnedFd,
    disks: Option<DiskServer>,
) -> ! {
    // If the caller has already ended, nobody holds the other end of the pipe.
    let _ = prctl::set_pdeathsig(Signal::SIGKILL);
    // If this fails, the world is only slower.
    let _ = stay_on_this_processor();
    let report = live(world, program, trace, disks);
    let text = serde_json::to_string(&report).unwrap_or_default();
    let _ = told.write_all(text.as_bytes());
    drop(told);
    let _ = File::from(released).read_to_end(&mut Vec::new());
    system::exit()
}

/// Keeps the world on the processor on which it began.
///
/// At each system call, a program stops and the supervisor continues. If the supervisor had its own processor, it would
/// have to be woken there, which took twice as long on a busy machine.
fn stay_on_this_processor() -> nix::Result<()> {
    let mut processors = CpuSet::new();
    processors.set(sched_getcpu()?)?;
    sched_setaffinity(Pid::from_raw(0), &processors)
}

fn live(
    world: &World,
    program: &Path,
    trace: Option<File>,
    disks: Option<DiskServer>,
) -> Result<Outcome, Failure> {
    let obstacle = |step: usize| {
        move |error: io::Error| Failure::Obstacle {
            what: REMEDIES[step].0.to_owned(),
            error: error.raw_os_error().unwrap_or(0),
        }
    };
    mount_all().map_err(obstacle(MOUNT))?;
    // The time at which this folder was created, by the same clock that the kernel uses for files.
    let made = fs::metadata(FOLDER).and_then(|folder| folder.modified());
    let started = made.map_err(obstacle(CLOCK))?.duration_since(UNIX_EPOCH);
    let started = started.map_err(|_| obstacle(CLOCK)(io::ErrorKind::InvalidData.into()))?;

    let cannot = |error: io::Error| Failure::Start(error.to_string());
    for (name, text) in &world.files {
        fs::write(Path::new(FOLDER).join(name), text).map_err(cannot)?;
    }
    let file = |name| {
        File::create(Path::new(FOLDER).join(name))
            .map(Stdio::from)
            .map_err(cannot)
    };
    let mut command = Command::new(program);
    command
        .args(&world.arguments)
        .env_clear()
        .envs(world.environment.iter().map(|(name, value)| (name, value)))
        .current_dir(&world.directory)
        .stdin(Stdio::null())
        .stdout(file(STDOUT)?)
        .stderr(file(STDERR)?);
    let clock = ClockPage::new().map_err(obstacle(MOUNT))?;
    let first = start::start(&mut command).map_err(|error| match error.raw_os_error() {
        Some(nix::libc::EPERM) => obstacle(TRACE)(error),
        _ => cannot(error),
    })?;

    system::interrupt_every(watchdog::TICK).map_err(cannot)?;
    let mut supervisor = Supervisor::new(world, clock, started, trace);
    supervisor.disks = disks;
    supervisor.first = first;
    supervisor.processes.insert(first, Process::default());
    supervisor.threads.insert(first, Thread::new(first, 0));
    supervisor.started_program(first);
    // Files that the supervisor creates for a program get that program's mask.
    nix::sys::stat::umask(nix::sys::stat::Mode::empty());
    // Programs may not use `cpuid`. If the supervisor might, Linux would write a register at each switch between them,
    // which is slow in a virtual machine.
    let ending = system::with_cpuid(false, || supervisor.run());
    if !supervisor.refused.is_empty() {
        let lines: String = supervisor.refused.iter().map(String::as_str).collect();
        // The list is only a diagnostic, and the world's folder may be full.
        let _ = fs::write(Path::new(FOLDER).join(REFUSED_CALLS), lines);
    }
    Ok(Outcome {
        files: std::mem::take(&mut supervisor.files),
        messages: std::mem::take(&mut supervisor.kernel.message_log.messages),
        ..supervisor.outcome(ending)
    })
}

impl Supervisor {
    fn outcome(&self, ending: Ending) -> Outcome {
        Outcome {
            ending,
            digest: format!("{:016x}", self.digest.0),
            calls: self.calls,
            time: std::time::Duration::from_nanos(self.kernel.now),
            files: BTreeSet::new(),
            messages: Vec::new(),
            stdout: Vec::new(),
            stderr: Vec::new(),
        }
    }
}

const NOTHING: Option<&str> = None;

/// Gives the world its own view of the machine's files.
fn mount_all() -> io::Result<()> {
    const ROOT: &CStr = c"/";
    unshare(CloneFlags::CLONE_NEWNS)?;
    mount(
        NOTHING,
        "/",
        NOTHING,
        MsFlags::MS_REC | MsFlags::MS_PRIVATE,
        NOTHING,
    )?;
    system::set_read_only(ROOT)?;

    // What the world changes below /tmp is stored in a file system that has no path.
    let memory = |path: &str| {
        mount(
            Some("world"),
            path,
            Some("tmpfs"),
            MsFlags::empty(),
            Some("mode=1777"),
        )
    };
    let hidden = "/dev/shm";
    memory(hidden)?;
    fs::create_dir(format!("{hidden}/upper"))?;
    fs::create_dir(format!("{hidden}/work"))?;
    let layers = format!("userxattr,lowerdir=/tmp,upperdir={hidden}/upper,workdir={hidden}/work");
    mount(
        Some("world"),
        "/tmp",
        Some("overlay"),
        MsFlags::empty(),
        Some(&*layers),
    )?;
    // Programs look up the machine's own name. A machine without the file stays without it.
    if let Ok(known) = fs::read_to_string(HOSTS) {
        let hosts = format!("{hidden}/hosts");
        fs::write(&hosts, format!("{}\n127.0.0.1 {NAME}\n", known.trim_end()))?;
        mount(Some(&*hosts), HOSTS, NOTHING, MsFlags::MS_BIND, NOTHING)?;
    }
    umount2(hidden, MntFlags::MNT_DETACH)?;

    memory(hidden)?;
    fs::create_dir_all(FOLDER)?;
    memory(FOLDER)?;
    let careful = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some("proc"), "/proc", Some("proc"), careful, NOTHING)?;
    Ok(())
}

/// Copies a folder with its content. Files that are neither regular files nor folders are skipped.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &target)?;
        } else if kind.is_file() {
            copy_file(&entry.path(), &target)?;
        }
    }
    Ok(())
}

/// Copies a file without its blocks of zeros. For example, a log of etcd has 64 MB of zeros before it has an entry.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let (source, target) = (File::open(from)?, File::create(to)?);
    let (mut block, zeros) = (vec![0; 64 << 10], vec![0; 64 << 10]);
    let mut at = 0;
    loop {
        at = match lseek(&source, at as i64, Whence::SeekData) {
            Ok(data) => data as u64,
            Err(Errno::ENXIO) => break,
            // The file system cannot tell where its holes are.
            Err(_) => at,
        };
        let read = source.read_at(&mut block, at)?;
        if read == 0 {
            break;
        }
        if block[..read] != zeros[..read] {
            target.write_all_at(&block[..read], at)?;
        }
        at += read as u64;
    }
    target.set_len(source.metadata()?.len())
}
