//! Gives a node its own host: a network namespace with one device, whose packets we carry.
//!
//! This module contains `unsafe` code, because Linux creates namespaces and devices by calls that take numbers and raw
//! structures. Root is not needed: the whole audit runs in a user namespace ([`namespaces`](crate::platform::namespaces)).

#![expect(
    unsafe_code,
    reason = "no safe interface makes a network namespace or sets up a device"
)]

use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;

use rustix::fs::{Mode, OFlags, open};
use rustix::ioctl::{Opcode, Setter, ioctl};
use rustix::process::{Signal, set_parent_process_death_signal};
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space, unshare_unsafe};

/// A network namespace in which programs can be started, and the device through which its packets pass.
#[derive(Debug)]
pub(crate) struct NetworkHost {
    namespace: OwnedFd,
    pub(crate) device: OwnedFd,
    pub(crate) address: Ipv4Addr,
}

/// Does something on its own thread, because each thread can have its own namespace.
fn apart<T: Send>(work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    let ended = std::thread::scope(|scope| scope.spawn(work).join());
    ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl NetworkHost {
    /// Creates a host with this address. It can reach all hosts whose addresses have the same first three numbers.
    pub(crate) fn new(address: Ipv4Addr) -> io::Result<Self> {
        apart(|| {
            Ok(Self {
                device: device(address)?,
                namespace: File::open("/proc/thread-self/ns/net")?.into(),
                address,
            })
        })
    }

    /// Does something on a host, or on this machine if there is none. Programs that are started by it live there.
    pub(crate) fn enter<T: Send>(
        host: Option<&Self>,
        work: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        let Some(host) = host else {
            return work();
        };
        apart(|| {
            let kind = Some(LinkNameSpaceType::Network);
            move_into_link_name_space(host.namespace.as_fd(), kind)?;
            work()
        })
    }
}

/// Gives a host name to this thread, which has [entered](NetworkHost::enter) a host, and to the programs that it starts.
pub(super) fn set_host_name(name: &str) -> io::Result<()> {
    // SAFETY: only this thread's host name is new. It still shares its files with all other threads.
    unsafe { unshare_unsafe(UnshareFlags::NEWUTS) }?;
    // SAFETY: the call reads the bytes of the name, which outlive it.
    if unsafe { libc::sethostname(name.as_ptr().cast(), name.len()) } == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Has a command killed when this thread ends, and with it the namespaces that it holds.
pub(crate) fn end_with_parent(command: &mut Command) {
    let arrange = || Ok(set_parent_process_death_signal(Some(Signal::KILL))?);
    // SAFETY: the closure makes one system call, and neither allocates nor locks.
    unsafe { command.pre_exec(arrange) };
}

// From linux/if_tun.h, linux/sockios.h and linux/if.h.
const TUNSETIFF: Opcode = 0x4004_54ca;
const SIOCADDRT: Opcode = 0x890b;
const SIOCSIFFLAGS: Opcode = 0x8914;
const SIOCSIFADDR: Opcode = 0x8916;
const SIOCSIFNETMASK: Opcode = 0x891c;
/// IP packets without a header before them.
const TUN_WITHOUT_HEADER: u16 = 0x0001 | 0x1000;
const UP: u16 = 1;
const MULTICAST: u16 = 0x1000;
const AF_INET: u16 = 2;

/// A `struct ifreq`: a device's name in 16 bytes, and the parameters of the request.
#[repr(C, align(8))]
struct Request([u8; 40]);

fn ask<const OPCODE: Opcode>(file: impl AsFd, device: &str, what: &[u8]) -> io::Result<()> {
    let mut request = Request([0; 40]);
    request.0[..device.len()].copy_from_slice(device.as_bytes());
    request.0[16..][..what.len()].copy_from_slice(what);
    // SAFETY: each of the four opcodes above takes a pointer to a `struct ifreq`, which it only reads here, or fills
    // within its size.
    unsafe { ioctl(file, Setter::<OPCODE, Request>::new(request)) }?;
    Ok(())
}

/// Starts the loopback device of a new network namespace, and lets it carry multicast too.
pub(crate) fn start_loopback() -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    ask::<SIOCSIFFLAGS>(&socket, "lo", &(UP | MULTICAST).to_ne_bytes())?;

    // SAFETY: a `struct rtentry` has only numbers and a pointer, for which zero is valid.
    let mut route: libc::rtentry = unsafe { std::mem::zeroed() };
    for (address, first) in [(&mut route.rt_dst, 224_u8), (&mut route.rt_genmask, 240)] {
        address.sa_family = AF_INET;
        // The first two bytes are the port.
        address.sa_data[2] = first as libc::c_char;
    }
    route.rt_dev = c"lo".as_ptr().cast_mut();
    // SAFETY: this opcode only reads a `struct rtentry`, and the name that it points to.
    unsafe { ioctl(&socket, Setter::<SIOCADDRT, libc::rtentry>::new(route)) }?;
    Ok(())
}

/// Moves this thread into a new network namespace. It has a loopback device, and a device whose packets are read and
/// written here.
fn device(address: Ipv4Addr) -> io::Result<OwnedFd> {
    // SAFETY: only this thread's view of networks is new. It still shares its files with all other threads.
    unsafe { unshare_unsafe(UnshareFlags::NEWNET) }?;
    let flags = OFlags::RDWR | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let device = open("/dev/net/tun", flags, Mode::empty())?;
    ask::<TUNSETIFF>(&device, "eth0", &TUN_WITHOUT_HEADER.to_ne_bytes())?;
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    // `struct sockaddr_in`: the family, no port, the address.
    let in_memory = |address: Ipv4Addr| {
        let [low, high] = AF_INET.to_ne_bytes();
        [[low, high, 0, 0], address.octets()].concat()
    };
    let mask = Ipv4Addr::new(255, 255, 255, 0);
    ask::<SIOCSIFADDR>(&socket, "eth0", &in_memory(address))?;
    ask::<SIOCSIFNETMASK>(&socket, "eth0", &in_memory(mask))?;
    ask::<SIOCSIFFLAGS>(&socket, "eth0", &UP.to_ne_bytes())?;
    ask::<SIOCSIFFLAGS>(&socket, "lo", &UP.to_ne_bytes())?;
    Ok(device)
}
