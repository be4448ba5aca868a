//! Runs the whole audit again in its own namespaces. A user namespace makes root unnecessary. A process namespace ends
//! all processes with the first, even after `kill -9`. Namespaces for mounts and networks leave nothing behind.

use std::fs::File;
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};

use clap::ValueEnum;
use procfs::process::all_processes;
use rustix::process::{Pid, Signal, kill_process};
use tribunal_report::exit::{Exit, interrupted};
use tribunal_session::interrupt;

use super::disk;
use super::process::netns::{NetworkHost, end_with_parent};
use super::process::program::TICK;
use super::sandbox::{HIDDEN_SOCKETS, list_sockets, try_sandbox};
use crate::config::network_kind::NetworkKind;

/// The variable that says that this process is in its own namespaces, and for which network.
const INSIDE: &str = "TRIBUNAL_IN_NAMESPACES";

/// Returns the network for which this process is in its own namespaces, if it is.
pub fn inside() -> Option<NetworkKind> {
    let name = std::env::var(INSIDE).ok()?;
    NetworkKind::from_str(&name, false).ok()
}

/// The users and groups that namespaces can have, beginning with the most: those of the machine, which root keeps;
/// those that `/etc/subuid` provides; and only root. A server that changes to its own user needs more than the last.
const USERS: [&[&str]; 3] = [
    &[],
    &["--user", "--map-root-user", "--map-auto"],
    &["--user", "--map-root-user"],
];

/// The same for a sandbox on loopback, whose programs remain the user that they are in the machine.
const OWN_USER: [&[&str]; 2] = [&[], &["--user", "--map-current-user", "--keep-caps"]];

/// Returns whether this process is in the namespaces of a [sandbox](super::sandbox).
pub(crate) fn is_in_sandbox() -> bool {
    std::env::var_os(HIDDEN_SOCKETS).is_some()
}

/// The namespaces that an audit needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Namespaces {
    pub(crate) network: NetworkKind,
    pub(crate) is_sandbox: bool,
}

impl Namespaces {
    /// Returns those for a network or, on loopback, for disks.
    pub(crate) fn open(network: NetworkKind) -> Self {
        Self {
            network,
            is_sandbox: false,
        }
    }

    pub(crate) fn sandbox(network: NetworkKind) -> Self {
        Self {
            network,
            is_sandbox: true,
        }
    }

    /// Returns the command that runs this program in them.
    fn command(self, users: &[&str]) -> Result<Command, String> {
        let mut command = Command::new("unshare");
        command.args(users).args(["--mount", "--pid"]);
        if self.is_sandbox {
            command.args(["--ipc", "--uts"]);
            command.env(HIDDEN_SOCKETS, list_sockets());
        }
        if self.is_sandbox || self.network == NetworkKind::Namespaces {
            command.arg("--net");
        }

        command.args(["--fork", "--mount-proc", "--kill-child", "--"]);
        command.arg(std::env::current_exe().map_err(|error| error.to_string())?);
        Ok(command)
    }

    /// Checks that this machine allows them. The error says why not.
    ///
    /// It is not enough that `unshare` works: AppArmor's profile for it takes the rights of a namespace's root from the
    /// programs that it starts. So this program itself is run there, and tries what it needs.
    pub(crate) fn check(self) -> Result<(), String> {
        self.users().map(drop)
    }

    /// Returns the most users that they can have here. The error says why there can be none.
    fn users(self) -> Result<&'static [&'static str], String> {
        let choices: &[_] = match self.network {
            NetworkKind::Namespaces => has_device("/dev/net/tun").map(|()| &USERS)?,
            NetworkKind::Loopback if self.is_sandbox => &OWN_USER,
            NetworkKind::Loopback => &USERS,
        };

        let mut why = String::new();
        for users in choices {
            match self.try_users(users) {
                Ok(()) => return Ok(users),
                Err(error) => why = error,
            }
        }
        Err(why)
    }

    fn try_users(self, users: &[&str]) -> Result<(), String> {
        let mut command = self.command(users)?;
        command.args([TRIAL, self.network.name()]);
        let tried = command.stdin(Stdio::null()).output();
        let tried =
            tried.map_err(|error| format!("cannot run `unshare` ({error}); install util-linux"))?;
        if tried.status.success() {
            return Ok(());
        }

        let why = String::from_utf8_lossy(&tried.stderr);
        Err(why.lines().next().unwrap_or("`unshare` failed").to_owned())
    }

    /// Runs the program again in these namespaces, with the same arguments, and exits as it does. It runs in real time, for
    /// this reason. Returns only if that is impossible, and says why.
    pub(crate) fn enter(self, because: &str) -> String {
        let mut command = match self.users().and_then(|users| self.command(users)) {
            Ok(command) => command,
            Err(why) => return why,
        };
        command
            .args(std::env::args_os().skip(1))
            .env(INSIDE, self.network.name())
            .env(BECAUSE, because);
        end_with_parent(&mut command);

        match interrupt::listen().and_then(|()| command.spawn()) {
            Ok(unshare) => std::process::exit(wait_for(unshare)),
            Err(error) => error.to_string(),
        }
    }
}

/// Waits for `unshare`, and returns its exit code. It ignores signals, so an interruption is passed on to its child.
fn wait_for(mut unshare: Child) -> i32 {
    let mut was_passed_on = false;
    while matches!(unshare.try_wait(), Ok(None)) {
        if interrupted() && !was_passed_on {
            let all = all_processes().into_iter().flatten().flatten();
            let mut statuses = all.filter_map(|it| it.stat().ok());
            let audit = statuses.find(|it| it.ppid == unshare.id().cast_signed());
            let audit = audit.and_then(|it| Pid::from_raw(it.pid));
            was_passed_on = audit.is_some_and(|it| kill_process(it, Signal::INT).is_ok());
        }
        std::thread::sleep(TICK);
    }

    let code = unshare.wait().ok().and_then(|it| it.code());
    code.unwrap_or(Exit::Internal.code().into())
}

/// Checks that we can open a device of this machine. The error says why not.
fn has_device(path: &str) -> Result<(), String> {
    let opened = File::options().read(true).write(true).open(path);
    let failed = |error| format!("cannot open {path}: {error}");
    opened.map(drop).map_err(failed)
}

/// Checks that this machine allows the namespaces that such a network needs. The error says why not. On loopback they
/// are needed for disks.
pub fn has_namespaces(network: NetworkKind) -> Result<(), String> {
    Namespaces::open(network).check()
}

/// Checks that this machine supports disk faults in real time. The error says why not.
pub fn has_disks() -> Result<(), String> {
    if !cfg!(feature = "fuse") {
        return Err(disk::NEEDS_FEATURE.to_owned());
    }
    has_device("/dev/fuse")?;
    match inside() {
        Some(_) => disk::probe(),
        // Disks are mounted in the audit's own namespaces.
        None => has_namespaces(NetworkKind::Loopback),
    }
}

/// The hidden command by which this program tries what it may do in its current namespaces.
pub const TRIAL: &str = "try-namespaces";

/// Checks that this process may create its sandbox, and a network device. For loopback alone, it must mount a disk.
pub fn try_namespaces(network: NetworkKind) -> Result<(), String> {
    if is_in_sandbox() {
        try_sandbox()
            .map_err(|error| format!("cannot create a sandbox in a namespace: {error}"))?;
    }

    let tried = match network {
        NetworkKind::Loopback if is_in_sandbox() => return Ok(()),
        NetworkKind::Loopback => return disk::probe(),
        NetworkKind::Namespaces => NetworkHost::new(Ipv4Addr::new(10, 0, 0, 1)),
    };
    let refused = |error| format!("cannot create a network device in a namespace: {error}");
    tried.map(drop).map_err(refused)
}

/// The variable that says why the audit runs in real time, so that it does not try virtual time again.
const BECAUSE: &str = "TRIBUNAL_IN_REAL_TIME_BECAUSE";

/// If this process is in its own namespaces, returns why it runs in real time.
pub fn entered_because() -> Option<String> {
    inside().and(std::env::var(BECAUSE).ok())
}
