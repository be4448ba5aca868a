//! Runs the whole audit again in its own namespaces. A user namespace makes root unnecessary. A process namespace ends
//! all processes with the first, even after `kill -9`. Namespaces for mounts and networks leave nothing behind.

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use clap::ValueEnum;

use super::disk;
use super::process::netns::NetworkHost;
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

fn unshare(network: NetworkKind, users: &[&str]) -> Command {
    let mut command = Command::new("unshare");
    command.args(users).args(["--mount", "--pid"]);
    if network == NetworkKind::Namespaces {
        command.arg("--net");
    }
    command.args(["--fork", "--mount-proc", "--kill-child", "--"]);
    command
}

/// Checks that we can open a device of this machine. The error says why not.
fn has_device(path: &str) -> Result<(), String> {
    let opened = File::options().read(true).write(true).open(path);
    let failed = |error| format!("cannot open {path}: {error}");
    opened.map(drop).map_err(failed)
}

/// Checks that this machine allows the namespaces that such a network needs. The error says why not. On loopback they
/// are needed for disks.
///
/// It is not enough that `unshare` works: AppArmor's profile for it takes the rights of a namespace's root from the
/// programs that it starts. So this program itself is run there, and tries what it needs.
pub fn has_namespaces(network: NetworkKind) -> Result<(), String> {
    if network == NetworkKind::Namespaces {
        has_device("/dev/net/tun")?;
    }
    users(network).map(drop)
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

/// Returns the most users that such namespaces can have here. The error says why there can be none.
fn users(network: NetworkKind) -> Result<&'static [&'static str], String> {
    let mut why = String::new();
    for users in USERS {
        match try_users(network, users) {
            Ok(()) => return Ok(users),
            Err(error) => why = error,
        }
    }
    Err(why)
}

fn try_users(network: NetworkKind, users: &[&str]) -> Result<(), String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut command = unshare(network, users);
    command.arg(program).args([TRIAL, network.name()]);
    let tried = command.stdin(Stdio::null()).output();
    let tried =
        tried.map_err(|error| format!("cannot run `unshare` ({error}); install util-linux"))?;
    if tried.status.success() {
        return Ok(());
    }
    let why = String::from_utf8_lossy(&tried.stderr);
    let why = why.lines().next().unwrap_or("`unshare` failed");
    Err(why.to_owned())
}

/// The hidden command by which this program tries what it may do in its current namespaces.
pub const TRIAL: &str = "try-namespaces";

/// Checks that this process may create a network device or, for loopback, mount a disk.
pub fn try_namespaces(network: NetworkKind) -> Result<(), String> {
    let tried = match network {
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

/// Replaces this process by one that runs the program with the same arguments in its own namespaces. It runs in real
/// time, for this reason.
pub fn enter(network: NetworkKind, because: &str) -> io::Error {
    let program = match std::env::current_exe() {
        Ok(program) => program,
        Err(error) => return error,
    };
    let users = match users(network) {
        Ok(users) => users,
        Err(why) => return io::Error::other(why),
    };
    let mut command = unshare(network, users);
    command.arg(program).args(std::env::args_os().skip(1));
    command
        .env(INSIDE, network.name())
        .env(BECAUSE, because)
        .exec()
}
