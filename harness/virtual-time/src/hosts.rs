//! The hosts of a world. A program in the world that tests others can put them on hosts, cut the links between hosts,
//! set the hosts' clocks, and give them addresses and disks.
//!
//! ```no_run
//! use tribunal_virtual_time::hosts;
//!
//! # fn main() -> std::io::Result<()> {
//! let server = std::process::Command::new("server").spawn()?;
//! hosts::place(server.id(), 1)?;
//! // What the server sends to host 2 does not arrive until the cut is healed.
//! hosts::cut([(1, 2)])?;
//! # Ok(())
//! # }
//! ```

use std::fs;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The number of a host.
pub type Host = u32;

/// The host of all processes that were not put on one. It has links like the others.
pub const NOWHERE: Host = 0;

/// The file through which a program controls the hosts.
pub(crate) const FILE: &str = "/dev/world-hosts";

/// The file in the world's folder that has the last answer of the world's caller.
pub(crate) const ANSWER_FILE: &str = "answer";

/// How packets between hosts are delayed. A connection loses nothing, because everything after a late packet waits for
/// it. But a connection can be reset, and a UDP datagram that is lost is not sent again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lateness {
    /// The packets per million that are lost, and sent again after 200 ms.
    pub lost_ppm: u32,
    /// The packets per million that arrive up to 20 ms later.
    pub overtaken_ppm: u32,
    /// The longest additional delay of every packet, in microseconds.
    pub most_us: u64,
    /// The packets per million that reset their connection, which both sides then notice.
    pub broken_ppm: u32,
}

/// The packets that one host has sent to another so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkTraffic {
    /// The host that sent them.
    pub from: Host,
    /// The host to which they were sent.
    pub to: Host,
    /// How many arrived without being held back by a cut.
    pub passed: u64,
    /// How many a cut held back.
    pub held: u64,
    /// How many arrived later than usual.
    pub late: u64,
}

/// A message that one host has sent to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// When it arrived or was held back, as the virtual time since the test [began](begin).
    pub at: Duration,
    /// The host that sent it.
    pub from: Host,
    /// The host to which it was sent.
    pub to: Host,
    /// True if a cut held it back.
    pub is_held: bool,
    /// Its length.
    pub length: usize,
    /// Its first bytes.
    pub bytes: Vec<u8>,
}

/// What a program wants to change about the hosts.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    Place {
        process: i32,
        host: Host,
    },
    GiveAddress {
        host: Host,
        address: Ipv4Addr,
    },
    Replace {
        file: PathBuf,
        by: PathBuf,
    },
    Cut(Vec<(Host, Host)>),
    Reset(Host, Host),
    BackOff(bool),
    PowerOff(Host, Vec<Host>),
    Disturb(Lateness),
    Duplicate(u32),
    SetClock {
        host: Host,
        ahead_ns: i64,
        rate_ppm: u32,
    },
    Log(String),
    Begin,
    AwaitIdle(Duration),
    AwaitDeadline(Duration),
    FindDeadline(Duration),
    Ask(String),
    /// Each has the id of a checkpoint's fork.
    Checkpoint(i32),
    Rewind(i32),
    DropCheckpoint(i32),
    Nodes(crate::nodes::NodeOrder),
    Containers(crate::containers::ContainerOrder),
    Carried {
        from: Host,
        to: Host,
        bytes: Vec<u8>,
        is_blocked: bool,
    },
    Mount(PathBuf),
    Unmount(PathBuf),
    SlowDisk {
        host: Host,
        delay: Duration,
    },
}

pub(crate) fn order(order: &Order) -> io::Result<()> {
    // Opening and closing the file would take three times as long as an order.
    static OPENED: OnceLock<fs::File> = OnceLock::new();
    let mut file = match OPENED.get() {
        Some(file) => file,
        None => {
            // Outside a world, there is no such file, and none must be created.
            let file = fs::File::options().write(true).open(FILE)?;
            OPENED.get_or_init(|| file)
        }
    };
    file.write_all(&serde_json::to_vec(order)?)
}

/// Passes each write to the debug log of the world's caller. A program cannot tell whether that log is on.
#[derive(Debug)]
pub struct Log;

impl Write for Log {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        order(&Order::Log(String::from_utf8_lossy(line).into_owned()))?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Puts a process on a host, together with the processes that it starts from now on. Sockets stay on the host on which
/// they were opened.
///
/// # Errors
///
/// If this program is not in a world.
pub fn place(process: u32, host: Host) -> io::Result<()> {
    let process = process.cast_signed();
    order(&Order::Place { process, host })
}

/// Gives a host its own address, and thereby its own ports. Hosts without an address share the ports of one machine.
/// A host may get several addresses. Its network device shows the first.
///
/// # Errors
///
/// If this program is not in a world.
pub fn give_address(host: Host, address: Ipv4Addr) -> io::Result<()> {
    order(&Order::GiveAddress { host, address })
}

/// Replaces a file of the machine, such as `/etc/hosts`, by another on all hosts.
///
/// # Errors
///
/// If this program is not in a world, or one of the files does not exist.
pub fn replace(file: &Path, by: &Path) -> io::Result<()> {
    order(&Order::Replace {
        file: file.to_owned(),
        by: by.to_owned(),
    })
}

/// Cuts exactly these links, each from one host to another, and heals all others.
///
/// # Errors
///
/// If this program is not in a world.
pub fn cut(links: impl IntoIterator<Item = (Host, Host)>) -> io::Result<()> {
    order(&Order::Cut(links.into_iter().collect()))
}

/// Resets all TCP connections between two hosts. Bytes that are in flight or held back by a cut are lost. Returns whether
/// there was any connection.
///
/// # Errors
///
/// If this program is not in a world.
pub fn reset(one: Host, other: Host) -> io::Result<bool> {
    match order(&Order::Reset(one, other)) {
        Err(error) if error.kind() == io::ErrorKind::NotConnected => Ok(false),
        result => result.map(|()| true),
    }
}

/// Sets whether a connection waits for its next retransmission after a cut, as on Linux. Otherwise, it continues at once.
///
/// # Errors
///
/// If this program is not in a world.
pub fn back_off(is_on: bool) -> io::Result<()> {
    order(&Order::BackOff(is_on))
}

/// Makes a host silent towards its `peers`, until a process is next [placed](place) on it. If its processes are now
/// killed, the peers keep half-open connections.
///
/// # Errors
///
/// If this program is not in a world.
pub fn power_off(host: Host, peers: impl IntoIterator<Item = Host>) -> io::Result<()> {
    order(&Order::PowerOff(host, peers.into_iter().collect()))
}

/// Delays packets between hosts from now on.
///
/// # Errors
///
/// If this program is not in a world.
pub fn disturb(lateness: Lateness) -> io::Result<()> {
    order(&Order::Disturb(lateness))
}

/// Makes `ppm` of a million datagrams between hosts arrive twice from now on.
///
/// # Errors
///
/// If this program is not in a world.
pub fn duplicate(ppm: u32) -> io::Result<()> {
    order(&Order::Duplicate(ppm))
}

/// Sets the date that a host's processes see. From now on it is ahead by `ahead_ns`, and runs at `rate_ppm` millionths
/// of the speed of the host's monotonic clock.
///
/// # Errors
///
/// If this program is not in a world.
pub fn set_clock(host: Host, ahead_ns: i64, rate_ppm: u32) -> io::Result<()> {
    order(&Order::SetClock {
        host,
        ahead_ns,
        rate_ppm,
    })
}

/// Marks the beginning of the test. A world that [listens](crate::World::listens) keeps the messages between hosts from
/// then on, and the times of its [branches](crate::Branch) count from here. Returns when the world's
/// [late files](crate::World::late_file) are there.
///
/// # Errors
///
/// If this program is not in a world.
pub fn begin() -> io::Result<()> {
    order(&Order::Begin)
}

/// Waits until all other threads of the world wait, but no longer than `at_most`. A sleep of a few microseconds does not
/// count as waiting. Returns whether a thread waits in a loop that only a change of its memory can end.
///
/// # Errors
///
/// If this program is not in a world.
pub fn await_idle(at_most: Duration) -> io::Result<bool> {
    match order(&Order::AwaitIdle(at_most)) {
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy => Ok(true),
        result => result.map(|()| false),
    }
}

/// In an idle world, waits until just before the next thread wakes or timer expires. Returns false at once if there is no
/// such deadline `within` this time.
///
/// # Errors
///
/// If this program is not in a world.
pub fn await_deadline(within: Duration) -> io::Result<bool> {
    is_in_time(&Order::AwaitDeadline(within))
}

/// Returns what [`await_deadline`] would, without waiting.
///
/// # Errors
///
/// If this program is not in a world.
pub fn has_deadline(within: Duration) -> io::Result<bool> {
    is_in_time(&Order::FindDeadline(within))
}

fn is_in_time(request: &Order) -> io::Result<bool> {
    match order(request) {
        Err(error) if error.kind() == io::ErrorKind::TimedOut => Ok(false),
        result => result.map(|()| true),
    }
}

/// Stops the world until its caller has [answered](crate::Dialogue::answer). No virtual time passes.
///
/// # Errors
///
/// If this program is not in a world.
pub fn ask(question: String) -> io::Result<Vec<u8>> {
    order(&Order::Ask(question))?;
    fs::read(Path::new(crate::FOLDER).join(ANSWER_FILE))
}

/// Returns the note of the world's branch with this index, if that has been taken. Asking costs no stop.
#[must_use]
pub fn branch_note(index: usize) -> Option<String> {
    let path = Path::new(crate::FOLDER).join(crate::folder::note_file(index));
    #[cfg(has_worlds)]
    rustix::fs::access(&path, rustix::fs::Access::EXISTS).ok()?;
    fs::read_to_string(path).ok()
}

/// Records a message that this program itself has passed from one host to another.
///
/// # Errors
///
/// If this program is not in a world.
pub fn carried(from: Host, to: Host, bytes: impl Into<Vec<u8>>) -> io::Result<()> {
    record((from, to), bytes.into(), false)
}

/// Records a message that this program itself has dropped because of a cut.
///
/// # Errors
///
/// If this program is not in a world.
pub fn blocked(from: Host, to: Host, bytes: impl Into<Vec<u8>>) -> io::Result<()> {
    record((from, to), bytes.into(), true)
}

fn record((from, to): (Host, Host), bytes: Vec<u8>, is_blocked: bool) -> io::Result<()> {
    order(&Order::Carried {
        from,
        to,
        bytes,
        is_blocked,
    })
}

/// Replaces a folder by a disk, which has the folder's content. The disk is served by the function that the world was
/// [started](crate::World::disks) with.
///
/// # Errors
///
/// If this program is not in a world, if the world has no such function, or if the machine does not support it.
pub fn mount(folder: &Path) -> io::Result<()> {
    order(&Order::Mount(folder.to_owned()))
}

/// Removes a disk. Its content stays in the folder.
///
/// # Errors
///
/// If there is no disk.
pub fn unmount(folder: &Path) -> io::Result<()> {
    order(&Order::Unmount(folder.to_owned()))
}

/// Delays each sync of a host's processes by `delay` from now on.
///
/// # Errors
///
/// If this program is not in a world.
pub fn slow_disk(host: Host, delay: Duration) -> io::Result<()> {
    order(&Order::SlowDisk { host, delay })
}

/// Returns the packets so far, by link.
///
/// # Errors
///
/// If this program is not in a world.
pub fn traffic() -> io::Result<Vec<LinkTraffic>> {
    // The file has no length, and each read stops the program.
    let mut text = Vec::with_capacity(1 << 13);
    io::Read::read_to_end(
        &mut io::Read::take(fs::File::open(FILE)?, u64::MAX),
        &mut text,
    )?;
    Ok(serde_json::from_slice(&text)?)
}
