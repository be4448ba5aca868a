//! Sockets: TCP and UDP over IPv4 and IPv6, Unix sockets, and netlink for the list of devices.

use nix::errno::Errno;
use nix::libc;

use super::addresses::{destination, encode, new_name, tell};
use super::{Call, Reply};
use crate::kernel::{Link, ObjectId, Socket};
use crate::memory;
use crate::supervisor::Supervisor;

const TYPE_OF_SOCKET: i32 = 0xf;

/// Returns the socket that the arguments of `socket` or `socketpair` describe.
fn described(world: &mut Supervisor, call: &Call) -> Result<Socket, Errno> {
    use libc::{
        AF_INET, AF_INET6, AF_NETLINK, AF_UNIX, SOCK_DGRAM, SOCK_RAW, SOCK_SEQPACKET, SOCK_STREAM,
    };

    let (domain, style, protocol) = (call.int(0), call.int(1) & TYPE_OF_SOCKET, call.int(2));
    if call.int(1) & !(TYPE_OF_SOCKET | libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK) != 0 {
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
    Err(world.refuse(call, &detail, error))
}

pub(super) fn socket(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let socket = described(world, call)?;
    let socket = world.kernel.create_socket(socket, world.host_of(call));
    Ok(world.open_as(socket, call.arguments[1]))
}

pub(super) fn socketpair(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [_, flags, _, address, ..] = call.arguments;
    let socket = described(world, call)?;
    if socket.domain != libc::AF_UNIX {
        return Err(Errno::EOPNOTSUPP);
    }
    let ends = world.kernel.pair(socket);
    Ok(world.open_pair(ends, address, flags))
}

/// Returns the socket that the first argument stands for.
pub(super) fn own(world: &Supervisor, call: &Call) -> Result<ObjectId, Errno> {
    let id = world.object_or(call, call.arguments[0], Errno::ENOTSOCK)?;
    world.kernel.socket(id).map(|_| id)
}

pub(super) fn bind(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    let socket = world.kernel.socket(id)?;
    let address = new_name(call, socket)?;
    if socket.domain == libc::AF_NETLINK
        && memory::read_u32(call.thread, call.arguments[1] + 8)? != 0
    {
        return Err(world.refuse(call, "netlink groups", Errno::EPERM));
    }
    world.kernel.bind(id, address)?;
    Ok(Reply::Result(0))
}

pub(super) fn listen(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    world.kernel.socket_mut(id)?.process = call.process;
    world.kernel.listen(id, call.int(1) as u32 as usize)?;
    Ok(Reply::Result(0))
}

pub(super) fn connect(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    let socket = world.kernel.socket_mut(id)?;
    socket.process = call.process;
    let timeout = socket.send_timeout;
    let to = destination(call, socket, call.arguments[1], call.arguments[2])?;
    if world.kernel.datagrams(id).is_some() {
        world.kernel.connect_datagrams(id, to)?;
        return Ok(Reply::Result(0));
    }
    let Some(to) = to else {
        return Err(world.refuse(call, "AF_UNSPEC", Errno::EAFNOSUPPORT));
    };

    let waits = !world.kernel.object(id).nonblocking;
    if call.again.is_none() || world.kernel.stream(id).is_none() {
        match world.kernel.connect(id, &to) {
            Err(Errno::EAGAIN) if waits => {
                let listener = world.kernel.local_receiver(id, &to)?;
                return world.wait_for_object(call, listener, timeout);
            }
            Err(Errno::EALREADY) if waits => {}
            begun => begun?,
        }
    }
    match world.kernel.stream(id).map(|stream| stream.link) {
        Some(Link::Connecting) if !waits => Err(Errno::EINPROGRESS),
        Some(Link::Connecting) => world
            .wait_for_object(call, id, timeout)
            .or(Err(Errno::EINPROGRESS)),
        Some(Link::Refused) => Err(world.kernel.forget_attempt(id)),
        _ => Ok(Reply::Result(0)),
    }
}

pub(super) fn accept(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    let accepted = match world.kernel.accept(id) {
        Err(Errno::EAGAIN) => return world.block(call, id, 0, |socket| socket.receive_timeout),
        accepted => accepted?,
    };
    let [_, at, length_at, flags, ..] = call.arguments;
    if let Some(stream) = world.kernel.stream(accepted) {
        let other = encode(&stream.other, world.kernel.socket(id)?.domain);
        tell(call, &other, at, length_at)?;
    }
    let has_flags = call.number == libc::SYS_accept4 as u64;
    Ok(world.open_as(accepted, if has_flags { flags } else { 0 }))
}

pub(super) fn shutdown(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    let how @ libc::SHUT_RD..=libc::SHUT_RDWR = call.int(1) else {
        return Err(Errno::EINVAL);
    };
    world
        .kernel
        .shut_down(id, how != libc::SHUT_WR, how != libc::SHUT_RD)?;
    Ok(Reply::Result(0))
}

pub(super) fn getsockname(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    let own = encode(
        &world.kernel.own_address(id)?,
        world.kernel.socket(id)?.domain,
    );
    tell(call, &own, call.arguments[1], call.arguments[2])?;
    Ok(Reply::Result(0))
}

pub(super) fn getpeername(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let id = own(world, call)?;
    let kernel = &world.kernel;
    let stream = kernel
        .stream(id)
        .filter(|it| it.link == Link::Open || it.other.is_local());
    let other = stream.map(|stream| &stream.other);
    let other = other.or_else(|| kernel.datagrams(id)?.other.as_ref());
    let other = encode(other.ok_or(Errno::ENOTCONN)?, kernel.socket(id)?.domain);
    tell(call, &other, call.arguments[1], call.arguments[2])?;
    Ok(Reply::Result(0))
}
