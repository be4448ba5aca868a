//! What every socket has, whether or not it is connected: a type, an address, options and a pending error.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;
use nix::libc;

use super::{Address, Datagrams, Kernel, Kind, ObjectId, Time};
use crate::hosts::Host;

/// Linux's default size for the buffers of Unix and UDP sockets, and the most that a program may ask for.
pub(crate) const BUFFER: usize = 212_992;
/// The sizes to which Linux lets the buffers of a TCP connection grow while the receiver reads nothing.
const TCP_SEND_BUFFER: usize = 2 << 20;
const TCP_RECEIVE_BUFFER: usize = 128 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Socket {
    /// One of `AF_…`.
    pub(crate) domain: i32,
    /// One of `SOCK_…`.
    pub(crate) style: i32,
    pub(crate) bound: Option<Address>,
    /// The integer options that were set, by level and name.
    pub(crate) options: BTreeMap<(i32, i32), i32>,
    pub(crate) receive_timeout: Option<Time>,
    pub(crate) send_timeout: Option<Time>,
    /// The seconds of `SO_LINGER`, if it is on.
    pub(crate) linger: Option<i32>,
    /// The error that the next call reports, once.
    pub(crate) error: Option<Errno>,
    /// True from the start of a connection until a `connect` has reported its result.
    pub(crate) is_connecting: bool,
    /// True if a TCP socket was shut down for reading while it had no connection.
    pub(super) is_read_shut: bool,
    /// The process that created the socket, or that made it listen or connect.
    pub(crate) process: i32,
    pub(crate) peer_process: Option<i32>,
}

impl Socket {
    pub(crate) fn new(domain: i32, style: i32, process: i32) -> Self {
        Self {
            domain,
            style,
            bound: None,
            options: BTreeMap::new(),
            receive_timeout: None,
            send_timeout: None,
            linger: None,
            error: None,
            is_connecting: false,
            is_read_shut: false,
            process,
            peer_process: None,
        }
    }

    pub(crate) fn option(&self, level: i32, name: i32) -> Option<i32> {
        self.options.get(&(level, name)).copied()
    }

    pub(crate) fn is_on(&self, level: i32, name: i32) -> bool {
        self.option(level, name).is_some_and(|value| value != 0)
    }

    pub(crate) fn is_internet(&self) -> bool {
        matches!(self.domain, libc::AF_INET | libc::AF_INET6)
    }

    pub(crate) fn is_tcp(&self) -> bool {
        self.is_internet() && self.style == libc::SOCK_STREAM
    }

    /// Returns the size of the buffer `SO_SNDBUF` or `SO_RCVBUF`.
    pub(crate) fn buffer(&self, name: i32) -> usize {
        match self.option(libc::SOL_SOCKET, name) {
            Some(size) => size as usize,
            None if !self.is_tcp() => BUFFER,
            None if name == libc::SO_SNDBUF => TCP_SEND_BUFFER,
            None => TCP_RECEIVE_BUFFER,
        }
    }

    /// Returns the least number of bytes for which a read of a stream waits.
    pub(crate) fn low_water(&self) -> usize {
        let set = self.option(libc::SOL_SOCKET, libc::SO_RCVLOWAT);
        set.map_or(1, |it| it as usize)
    }

    /// Returns the address that the socket has before it is bound.
    pub(crate) fn wildcard(&self) -> Address {
        let ip = match self.domain {
            libc::AF_INET => Ipv4Addr::UNSPECIFIED.into(),
            libc::AF_INET6 => Ipv6Addr::UNSPECIFIED.into(),
            libc::AF_NETLINK => return Address::Netlink(0),
            _ => return Address::UNNAMED,
        };
        Address::Internet { ip, port: 0 }
    }

    /// Returns whether the socket, when it is bound to `own`, receives what is sent to `ip`.
    pub(super) fn covers(&self, own: IpAddr, ip: IpAddr) -> bool {
        let is_dual = own.is_ipv6() && !self.is_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY);
        own == ip || own.is_unspecified() && (is_dual || own.is_ipv4() == ip.is_ipv4())
    }
}

impl Kernel {
    pub(crate) fn create_socket(&mut self, socket: Socket, host: Host) -> ObjectId {
        let kind = match socket.style {
            libc::SOCK_STREAM | libc::SOCK_SEQPACKET => Kind::Unconnected,
            _ => Kind::Datagrams(Datagrams::default()),
        };
        let id = self.create(kind);
        let object = self.object(id);
        (object.socket, object.host) = (Some(socket), host);
        id
    }

    pub(crate) fn socket(&self, id: ObjectId) -> Result<&Socket, Errno> {
        let socket = self.find(id).and_then(|object| object.socket.as_ref());
        socket.ok_or(Errno::ENOTSOCK)
    }

    pub(crate) fn socket_mut(&mut self, id: ObjectId) -> Result<&mut Socket, Errno> {
        let object = self.objects.get_mut(&id);
        let socket = object.and_then(|object| object.socket.as_mut());
        socket.ok_or(Errno::ENOTSOCK)
    }

    /// Fails with a socket's pending error, and clears it.
    pub(crate) fn take_error(&mut self, id: ObjectId) -> Result<(), Errno> {
        self.socket_mut(id)?.error.take().map_or(Ok(()), Err)
    }

    /// Returns whether a TCP socket has a pending error, and no bytes to read before it.
    pub(crate) fn has_only_error(&self, id: ObjectId) -> bool {
        self.socket(id).is_ok_and(|it| it.error.is_some())
            && self.connection(id).is_some_and(|it| it.unread() == 0)
    }

    pub(super) fn set_error(&mut self, id: ObjectId, error: Errno) {
        if let Ok(socket) = self.socket_mut(id) {
            socket.error = Some(error);
            self.change(id);
        }
    }

    /// Returns a socket's own address.
    pub(crate) fn own_address(&self, id: ObjectId) -> Result<Address, Errno> {
        let socket = self.socket(id)?;
        let connected = self.addresses(id).map(|[own, _]| own.clone());
        let own = connected.or_else(|| socket.bound.clone());
        Ok(own.unwrap_or_else(|| socket.wildcard()))
    }
}
