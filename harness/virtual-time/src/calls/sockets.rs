//! Sockets: TCP and UDP over IPv4 and IPv6, Unix sockets, and netlink for the list of devices.

use std::ffi::OsStr;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;

use super::addresses::{destination, encode, new_name, read, write_address};
use super::{Call, CallResult, Reply, check_flags};
use crate::abi::SockaddrNl;
use crate::kernel::{Address, ObjectId, Socket};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

const TYPE_OF_SOCKET: i32 = 0xf;
const TYPE_MAX: i32 = 10;

/// Returns the socket that the arguments of `socket` or `socketpair` describe.
fn new_socket(
    supervisor: &mut Supervisor,
    call: &Call,
    domain: i32,
    flags: i32,
    protocol: i32,
) -> Result<Socket, Errno> {
    use libc::{
        AF_INET, AF_INET6, AF_NETLINK, AF_UNIX, SOCK_DGRAM, SOCK_RAW, SOCK_SEQPACKET, SOCK_STREAM,
    };

    let style = flags & TYPE_OF_SOCKET;
    if flags & !(TYPE_OF_SOCKET | libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK) != 0 || style > TYPE_MAX
    {
        return Err(Errno::EINVAL);
    }
    let error = match (domain, style, protocol) {
        (AF_INET | AF_INET6, SOCK_STREAM, 0 | libc::IPPROTO_TCP)
        | (AF_INET | AF_INET6, SOCK_DGRAM, 0 | libc::IPPROTO_UDP)
        | (AF_UNIX, SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET, 0 | 1)
        | (AF_NETLINK, SOCK_RAW | SOCK_DGRAM, libc::NETLINK_ROUTE) => {
            return Ok(Socket::new(domain, style, call.process));
        }
        // Go tries Multipath TCP for every listener, and does without it.
        (AF_INET | AF_INET6, SOCK_STREAM, libc::IPPROTO_MPTCP) => {
            return Err(Errno::EPROTONOSUPPORT);
        }
        (AF_INET | AF_INET6 | AF_UNIX | AF_NETLINK, ..) => Errno::EPROTONOSUPPORT,
        _ => Errno::EAFNOSUPPORT,
    };
    let detail = format!("family {domain}, type {style}, protocol {protocol}");
    Err(supervisor.refuse(call, &detail, error))
}

pub(super) fn socket(
    supervisor: &mut Supervisor,
    call: &Call,
    domain: i32,
    flags: i32,
    protocol: i32,
) -> CallResult {
    let socket = new_socket(supervisor, call, domain, flags, protocol)?;
    let socket = supervisor
        .kernel
        .create_socket(socket, supervisor.host_of(call));
    Ok(supervisor.open_as(socket, flags))
}

pub(super) fn socketpair(
    supervisor: &mut Supervisor,
    call: &Call,
    domain: i32,
    flags: i32,
    protocol: i32,
    result: Ptr<[RawFd; 2]>,
) -> CallResult {
    let socket = new_socket(supervisor, call, domain, flags, protocol)?;
    if socket.domain != libc::AF_UNIX {
        return Err(Errno::EOPNOTSUPP);
    }
    let ends = supervisor.kernel.pair(socket);
    Ok(supervisor.open_pair(ends, result, flags))
}

/// Returns the socket that a descriptor refers to.
pub(super) fn socket_of(
    supervisor: &Supervisor,
    call: &Call,
    descriptor: RawFd,
) -> Result<ObjectId, Errno> {
    let id = supervisor.object_or(call, descriptor, Errno::ENOTSOCK)?;
    supervisor.kernel.socket(id).map(|_| id)
}

pub(super) fn bind(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    address: Ptr,
    length: u32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let socket = supervisor.kernel.socket(id)?;
    let name = match new_name(call, socket, address, length) {
        Err(Errno::EROFS) => {
            if let Ok(Some(Address::File { path, .. })) = read(socket, address, length) {
                supervisor.note_write(call, Path::new(OsStr::from_bytes(&path)));
            }
            return Err(Errno::EROFS);
        }
        name => name?,
    };
    let socket = supervisor.kernel.socket(id)?;
    if socket.domain == libc::AF_NETLINK && address.cast::<SockaddrNl>().read()?.groups != 0 {
        return Err(supervisor.refuse(call, "netlink groups", Errno::EPERM));
    }
    supervisor.kernel.bind(id, name)?;
    Ok(Reply::Result(0))
}

pub(super) fn listen(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    backlog: u32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    supervisor.kernel.socket_mut(id)?.process = call.process;
    supervisor.kernel.listen(id, backlog as usize)?;
    supervisor.note_listener(id);
    Ok(Reply::Result(0))
}

pub(super) fn connect(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    address: Ptr,
    length: u32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let socket = supervisor.kernel.socket_mut(id)?;
    socket.process = call.process;
    let timeout = socket.send_timeout;
    let to = destination(call, socket, address, length)?;
    if supervisor.kernel.datagrams(id).is_some() {
        if let Some(to) = &to {
            supervisor.note_connection(call, id, to, Ok(()));
        }
        supervisor.kernel.connect_datagrams(id, to)?;
        return Ok(Reply::Result(0));
    }
    let Some(to) = to else {
        return Err(supervisor.refuse(call, "AF_UNSPEC", Errno::EAFNOSUPPORT));
    };

    let waits = !supervisor.kernel.object(id).nonblocking;
    let socket = supervisor.kernel.socket(id)?;
    let is_first = !(socket.is_connecting || socket.is_tcp() && call.again.is_some());
    if is_first {
        let begun = supervisor.kernel.connect(id, &to);
        supervisor.note_connection(call, id, &to, begun);
        match begun {
            Err(Errno::EAGAIN) if waits => {
                let listener = supervisor.kernel.local_receiver(id, &to)?;
                return supervisor.wait_for_object(call, listener, timeout);
            }
            begun => begun?,
        }
    }

    match supervisor.kernel.finish_connecting(id) {
        Err(Errno::EALREADY) if waits => supervisor
            .wait_for_object(call, id, timeout)
            .or(Err(Errno::EINPROGRESS)),
        Err(Errno::EALREADY) if is_first => Err(Errno::EINPROGRESS),
        result => result.map(|()| Reply::Result(0)),
    }
}

pub(super) fn accept(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    address: Ptr,
    length: Ptr<u32>,
) -> CallResult {
    accept4(supervisor, call, descriptor, address, length, 0)
}

pub(super) fn accept4(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    address: Ptr,
    length: Ptr<u32>,
    flags: i32,
) -> CallResult {
    check_flags(flags, libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK)?;
    let id = socket_of(supervisor, call, descriptor)?;
    let accepted = match supervisor.kernel.accept(id) {
        Err(Errno::EAGAIN) => {
            return supervisor.block(call, id, 0, |socket| socket.receive_timeout);
        }
        accepted => accepted?,
    };
    if let Some([_, other]) = supervisor.kernel.addresses(accepted) {
        let other = encode(other, supervisor.kernel.socket(id)?.domain);
        write_address(&other, address, length)
            .inspect_err(|_| supervisor.kernel.release(accepted))?;
    }
    Ok(supervisor.open_as(accepted, flags))
}

pub(super) fn shutdown(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    how: i32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    if !(libc::SHUT_RD..=libc::SHUT_RDWR).contains(&how) {
        return Err(Errno::EINVAL);
    }
    supervisor
        .kernel
        .shut_down(id, how != libc::SHUT_WR, how != libc::SHUT_RD)?;
    Ok(Reply::Result(0))
}

pub(super) fn getsockname(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    address: Ptr,
    length: Ptr<u32>,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let own = encode(
        &supervisor.kernel.own_address(id)?,
        supervisor.kernel.socket(id)?.domain,
    );
    if address.is_null() && length.read()? > 0 {
        return Err(Errno::EFAULT);
    }
    write_address(&own, address, length)?;
    Ok(Reply::Result(0))
}

pub(super) fn getpeername(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    address: Ptr,
    length: Ptr<u32>,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let kernel = &supervisor.kernel;
    let is_connected = kernel.stream(id).is_some() || kernel.tcp_state(id).is_open();
    let other = kernel
        .addresses(id)
        .filter(|_| is_connected)
        .map(|[_, other]| other);
    let other = other.or_else(|| kernel.datagrams(id)?.other.as_ref());
    let other = encode(other.ok_or(Errno::ENOTCONN)?, kernel.socket(id)?.domain);
    write_address(&other, address, length)?;
    Ok(Reply::Result(0))
}
