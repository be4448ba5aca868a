//! Asks the kernel for one TCP socket through netlink, as sock_diag(7) describes.
//!
//! The kernel answers from one bucket of its hash table, whereas `/proc/net/tcp` walks all of them. The structures are
//! those of `linux/netlink.h` and `linux/inet_diag.h`.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use rustix::net::netlink::SOCK_DIAG;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};
use zerocopy::byteorder::network_endian::U16;
use zerocopy::{FromBytes, Immutable, IntoBytes};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const INET_DIAG_NOCOOKIE: u32 = !0;

/// `nlmsghdr`.
#[derive(FromBytes, Immutable, IntoBytes)]
#[repr(C)]
struct Header {
    length: u32,
    kind: u16,
    flags: u16,
    sequence: u32,
    port: u32,
}

/// `inet_diag_sockid`. The socket's own end comes first. An IPv4 address takes the first four bytes.
#[derive(FromBytes, Immutable, IntoBytes)]
#[repr(C)]
struct SocketId {
    ports: [U16; 2],
    addresses: [[u8; 16]; 2],
    interface: u32,
    cookie: [u32; 2],
}

/// `inet_diag_req_v2`, after its header.
#[derive(Immutable, IntoBytes)]
#[repr(C)]
struct Request {
    header: Header,
    family: u8,
    protocol: u8,
    extensions: u8,
    padding: u8,
    states: u32,
    id: SocketId,
}

/// `inet_diag_msg`.
#[derive(FromBytes)]
#[repr(C)]
struct Reply {
    family: u8,
    _state: u8,
    _timer: u8,
    _retransmits: u8,
    id: SocketId,
    _expires: u32,
    _queues: [u32; 2],
    _user: u32,
    inode: u32,
}

impl Request {
    fn of(ends: [SocketAddr; 2]) -> Self {
        let family = match ends[0] {
            SocketAddr::V4(_) => libc::AF_INET,
            SocketAddr::V6(_) => libc::AF_INET6,
        };
        let address = |end: SocketAddr| match end.ip() {
            IpAddr::V4(ip) => (u128::from(ip.to_bits()) << 96).to_be_bytes(),
            IpAddr::V6(ip) => ip.octets(),
        };

        Self {
            header: Header {
                length: size_of::<Self>() as u32,
                kind: SOCK_DIAG_BY_FAMILY,
                // Without `NLM_F_DUMP`, the request is for a single socket.
                flags: libc::NLM_F_REQUEST as u16,
                sequence: 0,
                port: 0,
            },
            family: family as u8,
            protocol: libc::IPPROTO_TCP as u8,
            extensions: 0,
            padding: 0,
            states: !0,
            id: SocketId {
                ports: ends.map(|end| end.port().into()),
                addresses: ends.map(address),
                interface: 0,
                cookie: [INET_DIAG_NOCOOKIE; 2],
            },
        }
    }
}

impl Reply {
    /// Returns the ends of the socket. Even an IPv6 socket may have IPv4 addresses.
    fn ends(&self) -> [SocketAddr; 2] {
        [0, 1].map(|end| {
            let ip = match self.id.addresses[end] {
                [a, b, c, d, ..] if i32::from(self.family) == libc::AF_INET => [a, b, c, d].into(),
                bytes => Ipv6Addr::from(bytes).to_canonical(),
            };
            SocketAddr::new(ip, self.id.ports[end].get())
        })
    }
}

/// Returns the inode of the socket at the first of two ends of a connection, or 0 if no process has it open. IPv4
/// addresses must be given as such, and also find an IPv6 socket that is connected by IPv4.
///
/// # Errors
/// An error does not prove that there is no such socket: a kernel without `tcp_diag` also says "not found".
pub(super) fn inode(ends: [SocketAddr; 2]) -> io::Result<u64> {
    let netlink = rustix::net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(SOCK_DIAG),
    )?;
    rustix::net::send(&netlink, Request::of(ends).as_bytes(), SendFlags::empty())?;

    // The kernel has replied before `send` returns. The attributes after the reply are cut off.
    let mut buffer = [0_u8; size_of::<Header>() + size_of::<Reply>()];
    let (length, _) = rustix::net::recv(&netlink, &mut buffer, RecvFlags::DONTWAIT)?;
    let (header, body) = parsed::<Header>(&buffer[..length])?;
    if header.kind != SOCK_DIAG_BY_FAMILY {
        // `nlmsgerr` begins with the negated number of the error.
        let (error, _) = parsed::<i32>(body)?;
        return Err(io::Error::from_raw_os_error(error.wrapping_neg()));
    }

    // If there is no such connection, the kernel names a socket that listens at the first end.
    let (reply, _) = parsed::<Reply>(body)?;
    if reply.ends() != ends {
        return Err(io::ErrorKind::NotFound.into());
    }
    Ok(reply.inode.into())
}

fn parsed<T: FromBytes>(bytes: &[u8]) -> io::Result<(T, &[u8])> {
    T::read_from_prefix(bytes).map_err(|_| io::ErrorKind::UnexpectedEof.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_structures_have_the_sizes_of_the_kernel() {
        assert_eq!(size_of::<Header>(), size_of::<libc::nlmsghdr>());
        assert_eq!(size_of::<SocketId>(), 48);
        assert_eq!(size_of::<Request>() - size_of::<Header>(), 56);
        assert_eq!(size_of::<Reply>(), 72);
    }
}
