//! Socket options. An option has its effect, or is a hint that changes nothing on a simulated network, or is refused.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc::{self, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_NETLINK, SOL_SOCKET};
use zerocopy::IntoBytes;

use super::sockets::socket_of;
use super::{Call, CallResult, Reply};
use crate::abi::{Timeval, parse};
use crate::kernel::{BUFFER, FIN_TIMEOUT, KEEPALIVE, ObjectId, SYN_RETRIES, Socket};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

/// The valid values of an integer option.
#[derive(Clone, Copy)]
enum Values {
    Flag,
    Between(i32, i32),
}
use Values::{Between, Flag};

/// Half of the largest receive buffer that Linux gives to TCP.
const LOW_WATER_MAX: i32 = 3 << 20;

const ANY: Values = Between(i32::MIN, i32::MAX);
const NATURAL: Values = Between(0, i32::MAX);

/// The integer options, each with its level, name, values and default.
const INTEGERS: &[(i32, i32, Values, i32)] = &[
    (SOL_SOCKET, libc::SO_REUSEADDR, Flag, 0),
    (SOL_SOCKET, libc::SO_REUSEPORT, Flag, 0),
    (SOL_SOCKET, libc::SO_KEEPALIVE, Flag, 0),
    (
        IPPROTO_TCP,
        libc::TCP_KEEPIDLE,
        Between(1, 32_767),
        KEEPALIVE[0],
    ),
    (
        IPPROTO_TCP,
        libc::TCP_KEEPINTVL,
        Between(1, 32_767),
        KEEPALIVE[1],
    ),
    (
        IPPROTO_TCP,
        libc::TCP_KEEPCNT,
        Between(1, 127),
        KEEPALIVE[2],
    ),
    (IPPROTO_TCP, libc::TCP_USER_TIMEOUT, NATURAL, 0),
    (IPPROTO_TCP, libc::TCP_SYNCNT, Between(1, 127), SYN_RETRIES),
    (IPPROTO_TCP, libc::TCP_LINGER2, ANY, FIN_TIMEOUT),
    (IPPROTO_TCP, libc::TCP_WINDOW_CLAMP, ANY, 0),
    (IPPROTO_TCP, libc::TCP_DEFER_ACCEPT, ANY, 0),
    (IPPROTO_TCP, libc::TCP_NODELAY, Flag, 0),
    (SOL_SOCKET, libc::SO_RCVLOWAT, ANY, 1),
    (IPPROTO_IP, libc::IP_FREEBIND, Flag, 0),
    (IPPROTO_IP, libc::IP_RECVERR, Flag, 0),
    (IPPROTO_IPV6, libc::IPV6_RECVERR, Flag, 0),
    (IPPROTO_IP, libc::IP_PKTINFO, Flag, 0),
    (IPPROTO_IPV6, libc::IPV6_RECVPKTINFO, Flag, 0),
    (IPPROTO_IPV6, libc::IPV6_V6ONLY, Flag, 0),
    (IPPROTO_IP, libc::IP_RECVTTL, Flag, 0),
    (IPPROTO_IP, libc::IP_RECVTOS, Flag, 0),
    (IPPROTO_IPV6, libc::IPV6_RECVHOPLIMIT, Flag, 0),
    (IPPROTO_IPV6, libc::IPV6_RECVTCLASS, Flag, 0),
    // These affect only what a world does not have: segments, routers, broadcasts and urgent data.
    (SOL_SOCKET, libc::SO_BROADCAST, Flag, 0),
    (SOL_SOCKET, libc::SO_DONTROUTE, Flag, 0),
    (SOL_SOCKET, libc::SO_OOBINLINE, Flag, 0),
    (SOL_SOCKET, libc::SO_PRIORITY, ANY, 0),
    (SOL_SOCKET, libc::SO_INCOMING_CPU, ANY, 0),
    (IPPROTO_TCP, libc::TCP_CORK, Flag, 0),
    (IPPROTO_TCP, libc::TCP_QUICKACK, Flag, 1),
    (IPPROTO_TCP, libc::TCP_MAXSEG, Between(0, 32_767), 536),
    (IPPROTO_TCP, libc::TCP_FASTOPEN, NATURAL, 0),
    (IPPROTO_TCP, libc::TCP_NOTSENT_LOWAT, ANY, 0),
    (IPPROTO_IP, libc::IP_TOS, ANY, 0),
    (IPPROTO_IP, libc::IP_TTL, Between(-1, 255), 64),
    (IPPROTO_IP, libc::IP_MTU_DISCOVER, Between(0, 5), 1),
    (IPPROTO_IP, libc::IP_BIND_ADDRESS_NO_PORT, Flag, 0),
    (IPPROTO_IP, libc::IP_MULTICAST_TTL, Between(-1, 255), 1),
    (IPPROTO_IP, libc::IP_MULTICAST_LOOP, Flag, 1),
    (IPPROTO_IPV6, libc::IPV6_MULTICAST_LOOP, Flag, 1),
    (IPPROTO_IP, libc::IP_MULTICAST_ALL, Flag, 1),
    (IPPROTO_IPV6, libc::IPV6_TCLASS, Between(-1, 255), 0),
    (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS, Between(-1, 255), 64),
    (IPPROTO_IPV6, libc::IPV6_MULTICAST_HOPS, Between(-1, 255), 1),
    (IPPROTO_IPV6, libc::IPV6_MULTICAST_ALL, Flag, 1),
    (IPPROTO_IPV6, libc::IPV6_MTU_DISCOVER, Between(0, 5), 1),
];

/// Returns the values and the default of the integer option that a call names, or refuses the call.
fn integer(
    supervisor: &mut Supervisor,
    call: &Call,
    id: ObjectId,
    (level, name): (i32, i32),
) -> Result<(Values, i32), Errno> {
    let socket = supervisor.kernel.socket(id)?;
    let has_level = match level {
        SOL_SOCKET => true,
        IPPROTO_TCP => socket.is_tcp(),
        IPPROTO_IPV6 => socket.domain == libc::AF_INET6,
        SOL_NETLINK => socket.domain == libc::AF_NETLINK,
        _ => socket.is_internet(),
    };
    if !has_level {
        return Err(
            if socket.domain == libc::AF_UNIX
                || socket.domain == libc::AF_INET && call.canonical == libc::SYS_getsockopt
            {
                Errno::EOPNOTSUPP
            } else {
                Errno::ENOPROTOOPT
            },
        );
    }

    // Messages do not record their sender, so only a connection has credentials.
    let is_unix_connection = socket.domain == libc::AF_UNIX && socket.style != libc::SOCK_DGRAM;
    if (level, name) == (SOL_SOCKET, libc::SO_PASSCRED) && is_unix_connection {
        return Ok((Flag, 0));
    }

    match INTEGERS.iter().find(|row| (row.0, row.1) == (level, name)) {
        Some((_, _, values, default)) => Ok((*values, *default)),
        None => Err(supervisor.refuse(
            call,
            &format!("level {level}, option {name}"),
            Errno::ENOPROTOOPT,
        )),
    }
}

/// Returns the value that Linux stores for a valid one.
fn rounded(socket: &Socket, option: (i32, i32), value: i32) -> i32 {
    match (option, value) {
        ((SOL_SOCKET, libc::SO_RCVLOWAT), _) => {
            let most = match socket.option(SOL_SOCKET, libc::SO_RCVBUF) {
                _ if !socket.is_tcp() => i32::MAX,
                size => size.map_or(LOW_WATER_MAX, |it| it / 2),
            };
            if value < 0 {
                most
            } else {
                value.clamp(1, most)
            }
        }
        ((IPPROTO_TCP, libc::TCP_LINGER2), 0) => FIN_TIMEOUT,
        ((IPPROTO_TCP, libc::TCP_LINGER2), _) => value.clamp(-1, 120),
        ((IPPROTO_TCP, libc::TCP_WINDOW_CLAMP), 0) => 0,
        ((IPPROTO_TCP, libc::TCP_WINDOW_CLAMP), _) => value.max(1152),
        // It ends at a retransmission of the SYN-ACK: after 1 s, 3 s, 7 s and so on.
        ((IPPROTO_TCP, libc::TCP_DEFER_ACCEPT), _) => {
            let (mut total, mut intervals) = (0, (0..255).map(|it| 120.min(1 << it.min(7))));
            while let Some(interval) = intervals.next().filter(|_| total < value) {
                total += interval;
            }
            total
        }
        _ => value,
    }
}

pub(super) fn setsockopt(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    level: i32,
    name: i32,
    value: Ptr,
    length: i32,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let option = (level, name);
    let bytes = value.read_array(length.clamp(0, 16) as usize)?;
    let timeout = || {
        let time = parse::<Timeval>(&bytes)?
            .to_time_strictly()
            .or(Err(Errno::EDOM))?;
        Ok::<_, Errno>((time > 0).then_some(time))
    };

    let socket = supervisor.kernel.socket_mut(id)?;
    match option {
        (SOL_SOCKET, libc::SO_RCVTIMEO) => socket.receive_timeout = timeout()?,
        (SOL_SOCKET, libc::SO_SNDTIMEO) => socket.send_timeout = timeout()?,
        (SOL_SOCKET, libc::SO_LINGER) => {
            let [is_on, seconds]: [i32; 2] = parse(&bytes)?;
            socket.linger = (is_on != 0).then_some(seconds);
        }
        (SOL_SOCKET, libc::SO_SNDBUFFORCE | libc::SO_RCVBUFFORCE) => return Err(Errno::EPERM),
        (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => {
            // Linux doubles the size, and has a minimum for it.
            let least = if name == libc::SO_SNDBUF { 4608 } else { 2304 };
            let size = 2 * parse::<u32>(&bytes)?.min(BUFFER as u32) as i32;
            socket.options.insert(option, size.max(least));
            supervisor.kernel.change(id);
        }
        (IPPROTO_IPV6, libc::IPV6_V6ONLY) if socket.bound.is_some() => return Err(Errno::EINVAL),
        _ => {
            let (values, default) = integer(supervisor, call, id, option)?;
            let value = match (level, &bytes[..]) {
                (IPPROTO_IP, &[byte]) => byte.into(),
                _ => parse::<i32>(&bytes)?,
            };
            let value = match (values, value) {
                (_, 0) if option == (IPPROTO_IP, libc::IP_TTL) => return Err(Errno::EINVAL),
                (Between(-1, _), -1) => default,
                (Flag, value) => i32::from(value != 0),
                (Between(least, most), value) if (least..=most).contains(&value) => value,
                _ => return Err(Errno::EINVAL),
            };
            let socket = supervisor.kernel.socket_mut(id)?;
            socket
                .options
                .insert(option, rounded(socket, option, value));
        }
    }
    supervisor.kernel.apply_options(id);
    Ok(Reply::Result(0))
}

pub(super) fn getsockopt(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    level: i32,
    name: i32,
    result: Ptr,
    length: Ptr<i32>,
) -> CallResult {
    let id = socket_of(supervisor, call, descriptor)?;
    let room = usize::try_from(length.read()?).or(Err(Errno::EINVAL))?;
    let ints = |values: &[i32]| values.as_bytes().to_vec();
    let time = |time: Option<u64>| Timeval::new(time.unwrap_or(0)).as_bytes().to_vec();

    let socket = supervisor.kernel.socket(id)?;
    let mut value: Vec<u8> = match (level, name) {
        (SOL_SOCKET, libc::SO_ERROR) => ints(&[supervisor
            .kernel
            .take_error(id)
            .err()
            .map_or(0, |it| it as i32)]),
        (SOL_SOCKET, libc::SO_TYPE) => ints(&[socket.style]),
        (SOL_SOCKET, libc::SO_DOMAIN) => ints(&[socket.domain]),
        (SOL_SOCKET, libc::SO_PROTOCOL) => ints(&[protocol(socket)]),
        (SOL_SOCKET, libc::SO_ACCEPTCONN) => ints(&[supervisor.kernel.listens(id).into()]),
        (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => ints(&[socket.buffer(name) as i32]),
        (SOL_SOCKET, libc::SO_RCVTIMEO) => time(socket.receive_timeout),
        (SOL_SOCKET, libc::SO_SNDTIMEO) => time(socket.send_timeout),
        (SOL_SOCKET, libc::SO_LINGER) => {
            ints(&[socket.linger.is_some().into(), socket.linger.unwrap_or(0)])
        }
        (SOL_SOCKET, libc::SO_PEERCRED) => ints(&supervisor.peer_credentials(socket)),
        // No packet has IP options. Java and OpenSSH ask.
        (IPPROTO_IP, libc::IP_OPTIONS) if socket.is_internet() => Vec::new(),
        // The state, and zeros for the statistics.
        (IPPROTO_TCP, libc::TCP_INFO) if socket.is_tcp() => {
            [&[supervisor.kernel.tcp_state(id) as u8][..], &[0; 231]].concat()
        }
        _ => {
            let set = socket.option(level, name);
            ints(&[set.unwrap_or(integer(supervisor, call, id, (level, name))?.1)])
        }
    };

    value.truncate(room);
    result.write_array(&value)?;
    length.write(value.len() as i32)?;
    Ok(Reply::Result(0))
}

fn protocol(socket: &Socket) -> i32 {
    match socket.style {
        _ if !socket.is_internet() => 0,
        libc::SOCK_STREAM => IPPROTO_TCP,
        _ => libc::IPPROTO_UDP,
    }
}
