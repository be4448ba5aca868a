//! How a socket listens, connects and closes.
//!
//! For example, a server binds port 2379 and listens. A client on the same host connects to 127.0.0.1:2379, and gets
//! port 32769 for its own end. The kernel finds the listener when the request [arrives](super::travel).

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc;

use super::{Address, Kernel, Kind, Link, NOWHERE, ObjectId, Packet, Socket, Stream};

/// Linux's default for `net.core.somaxconn`.
const BACKLOG_MAX: usize = 4096;

impl Kernel {
    /// Creates two Unix sockets that are connected to each other.
    pub(crate) fn pair(&mut self, mut socket: Socket) -> [ObjectId; 2] {
        socket.peer_process = Some(socket.process);
        let ends = [socket.clone(), socket].map(|socket| self.create_socket(socket, NOWHERE));
        for (end, peer) in [(ends[0], ends[1]), (ends[1], ends[0])] {
            if let Ok(datagrams) = self.datagrams_mut(end) {
                (datagrams.other, datagrams.peer) = (Some(Address::UNNAMED), Some(peer));
            } else {
                let mut stream =
                    Stream::new(Link::Open, Address::UNNAMED, Address::UNNAMED, self.now);
                stream.peer = Some(peer);
                self.object(end).kind = Kind::Stream(stream);
            }
        }
        ends
    }

    pub(crate) fn listen(&mut self, id: ObjectId, wanted: usize) -> Result<(), Errno> {
        let wanted = wanted.min(BACKLOG_MAX);
        match &mut self.object(id).kind {
            Kind::Unconnected => {}
            Kind::Listener { backlog, .. } => {
                *backlog = wanted;
                return Ok(());
            }
            Kind::Datagrams(_) => return Err(Errno::EOPNOTSUPP),
            _ => return Err(Errno::EINVAL),
        }
        self.bind_if_needed(id)?;
        if self.socket(id)?.bound.is_none() {
            return Err(Errno::EINVAL);
        }
        if self.has_peer_thread(id) {
            return Err(Errno::EADDRINUSE);
        }

        self.object(id).kind = Kind::Listener {
            backlog: wanted,
            arrived: VecDeque::new(),
        };
        Ok(())
    }

    pub(super) fn is_backlog_full(&self, listener: ObjectId) -> bool {
        let kind = self.find(listener).map(|object| &object.kind);
        matches!(kind, Some(Kind::Listener { backlog, arrived }) if arrived.len() > *backlog)
    }

    /// Returns the address that the receiver at `to` sees for an Internet socket, which is bound if necessary.
    pub(super) fn source(&mut self, id: ObjectId, to: &Address) -> Result<Address, Errno> {
        let host = self.host_of(id);
        let (target, _) = to.ip_and_port().ok_or(Errno::EAFNOSUPPORT)?;
        self.network.ports_at(host, to).ok_or(Errno::ENETUNREACH)?;
        self.bind_if_needed(id)?;

        let (own, port) = self.own_address(id)?.ip_and_port().ok_or(Errno::EINVAL)?;
        let ip = if own.is_unspecified() {
            self.network.address_towards(host, target)
        } else {
            own
        };
        if !self.socket(id)?.covers(own, ip) || ip.is_ipv4() != target.is_ipv4() {
            return Err(Errno::ENETUNREACH);
        }
        Ok(Address::Internet { ip, port })
    }

    /// Finds the Unix socket that a socket reaches at an address.
    pub(crate) fn local_receiver(&self, id: ObjectId, to: &Address) -> Result<ObjectId, Errno> {
        let style = self.socket(id)?.style;
        let receiver = self.receiver_at((self.host_of(id), &Address::UNNAMED), style, to);
        let receiver = receiver.ok_or(Errno::ECONNREFUSED)?;
        if self.socket(receiver)?.style != style {
            return Err(Errno::EPROTOTYPE);
        }
        Ok(receiver)
    }

    /// Begins to connect a socket. Its link is `Connecting` until an answer arrives.
    ///
    /// # Errors
    ///
    /// `EAGAIN` if the backlog of a Unix socket is full.
    pub(crate) fn connect(&mut self, id: ObjectId, to: &Address) -> Result<(), Errno> {
        match self.stream(id).map(|stream| stream.link) {
            Some(Link::Connecting) => return Err(Errno::EALREADY),
            Some(Link::Refused) => return Err(self.forget_attempt(id)),
            Some(Link::Open | Link::Reset) => return Err(Errno::EISCONN),
            None if self.listens(id) => return Err(Errno::EISCONN),
            None => {}
        }

        let mut to = to.as_destination();
        let own = if to.is_local() {
            let listener = self.local_receiver(id, &to)?;
            if !self.listens(listener) {
                return Err(Errno::ECONNREFUSED);
            }
            if self.is_backlog_full(listener) {
                return Err(Errno::EAGAIN);
            }
            to = self.own_address(listener)?;
            self.own_address(id)?
        } else {
            self.source(id, &to)?
        };
        self.object(id).kind = Kind::Stream(Stream::new(Link::Connecting, own, to, self.now));
        self.send(id, Packet::Connect { from: id });
        Ok(())
    }

    /// Returns why an attempt to connect has failed, and lets the socket try again.
    pub(crate) fn forget_attempt(&mut self, id: ObjectId) -> Errno {
        self.object(id).kind = Kind::Unconnected;
        self.take_error(id).err().unwrap_or(Errno::ECONNABORTED)
    }

    /// Accepts a connection that has arrived.
    pub(crate) fn accept(&mut self, listener: ObjectId) -> Result<ObjectId, Errno> {
        // Clients of a Unix socket may be waiting for room in the backlog.
        if self.is_backlog_full(listener) && !self.socket(listener)?.is_tcp() {
            self.change(listener);
        }
        match &mut self.object(listener).kind {
            Kind::Listener { arrived, .. } => arrived.pop_front().ok_or(Errno::EAGAIN),
            Kind::Datagrams(_) => Err(Errno::EOPNOTSUPP),
            _ => Err(Errno::EINVAL),
        }
    }

    /// Puts an accepted connection back, because there is no free descriptor for it. Returns whether that was possible.
    pub(crate) fn unaccept(&mut self, listener: ObjectId, connection: ObjectId) -> bool {
        let Kind::Listener { arrived, .. } = &mut self.object(listener).kind else {
            return false;
        };
        arrived.push_front(connection);
        true
    }

    /// Closes one or both directions of a socket.
    pub(crate) fn shut_down(
        &mut self,
        id: ObjectId,
        reading: bool,
        writing: bool,
    ) -> Result<(), Errno> {
        let is_internet = self.socket(id)?.is_internet();
        self.change(id);
        match &mut self.object(id).kind {
            Kind::Listener { arrived, .. } if reading => {
                let arrived = std::mem::take(arrived);
                self.object(id).kind = Kind::Unconnected;
                self.reset_unaccepted(arrived);
            }
            Kind::Listener { .. } => {}
            Kind::Datagrams(datagrams) => {
                datagrams.ended |= reading;
                datagrams.finished |= writing;
                if is_internet && datagrams.other.is_none() {
                    return Err(Errno::ENOTCONN);
                }
            }
            Kind::Stream(stream) if stream.link == Link::Connecting => {
                self.break_connection(id, Errno::ECONNRESET);
            }
            Kind::Stream(stream) if stream.link == Link::Open => {
                stream.ended |= reading;
                let (ends, peer) = (writing && !stream.finished, stream.peer);
                stream.finished |= writing;
                if ends && stream.half_open_since.is_some() {
                    self.travel(id, Packet::Reset, self.now + 1);
                } else if ends {
                    self.send(id, Packet::End);
                }
                if let Some(peer) = peer.filter(|_| reading && !is_internet) {
                    self.finish(peer);
                }
            }
            _ if is_internet => return Err(Errno::ENOTCONN),
            _ => {}
        }
        Ok(())
    }

    /// Makes the writes of a Unix socket fail, because the other side reads no more.
    fn finish(&mut self, id: ObjectId) {
        if let Some(stream) = self.stream_mut(id) {
            stream.finished = true;
            self.change(id);
        }
    }

    pub(super) fn reset_unaccepted(&mut self, arrived: VecDeque<ObjectId>) {
        for connection in arrived {
            if let Ok(socket) = self.socket_mut(connection) {
                socket.linger = Some(0);
            }
            self.release(connection);
        }
    }

    /// Tells the other side that this end is closed.
    pub(super) fn hang_up(&mut self, socket: &Socket, stream: Stream) {
        if let Some(peer) = stream.peer.filter(|_| stream.link == Link::Open) {
            // If a connection is closed while it has unread bytes, it is reset.
            let is_lost = !stream.incoming.is_empty() || socket.linger == Some(0);
            let at = self.arrival(&stream, 0);
            if is_lost {
                self.abort(peer, at);
            } else {
                self.travel(peer, Packet::End, at);
            }
            if socket.domain == libc::AF_UNIX {
                self.finish(peer);
            }
        }
        for record in stream.records {
            self.drop_passed(record.passed);
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::hosts::Host;
    use crate::kernel::{SECOND, ready};

    pub(in crate::kernel) fn at(ip: u32, port: u16) -> Address {
        let ip = std::net::Ipv4Addr::from_bits(ip).into();
        Address::Internet { ip, port }
    }

    pub(in crate::kernel) fn socket(kernel: &mut Kernel, style: i32, host: Host) -> ObjectId {
        let id = kernel.create_socket(Socket::new(libc::AF_INET, style, 2), host);
        kernel.hold(id);
        id
    }

    /// Returns a client and a server that are connected to each other.
    fn connected() -> (Kernel, ObjectId, ObjectId) {
        connected_between(NOWHERE, NOWHERE)
    }

    /// Returns a client on one host and a server on another, connected to each other.
    pub(in crate::kernel) fn connected_between(
        client_host: Host,
        server_host: Host,
    ) -> (Kernel, ObjectId, ObjectId) {
        let mut kernel = Kernel::new(1);
        let listener = socket(&mut kernel, libc::SOCK_STREAM, server_host);
        let client = socket(&mut kernel, libc::SOCK_STREAM, client_host);
        kernel.bind(listener, at(0, 80)).unwrap();
        kernel.listen(listener, 8).unwrap();
        kernel.connect(client, &at(0, 80)).unwrap();
        assert_eq!(
            kernel.accept(listener),
            Err(Errno::EAGAIN),
            "still on its way"
        );
        settle(&mut kernel);
        let server = kernel.accept(listener).unwrap();
        kernel.hold(server);
        (kernel, client, server)
    }

    pub(in crate::kernel) fn settle(kernel: &mut Kernel) {
        while kernel.next_event() != super::super::NEVER {
            kernel.now = kernel.next_event();
            kernel.advance();
        }
    }

    #[test]
    fn bytes_arrive_later_and_in_their_order() {
        let (mut kernel, client, server) = connected();
        kernel.write(client, b"one ").unwrap();
        kernel.write(client, b"two").unwrap();
        assert_eq!(kernel.read(server, 9), Err(Errno::EAGAIN));
        settle(&mut kernel);
        assert_eq!(kernel.read(server, 9), Ok(b"one two".to_vec()));

        kernel.release(client);
        settle(&mut kernel);
        assert_eq!(kernel.read(server, 9), Ok(Vec::new()), "the end");
        assert_eq!(kernel.write(server, b"?"), Ok(1));
        settle(&mut kernel);
        assert_eq!(kernel.write(server, b"?"), Err(Errno::EPIPE), "reset");
    }

    #[test]
    fn nobody_listens() {
        let mut kernel = Kernel::new(1);
        let client = socket(&mut kernel, libc::SOCK_STREAM, NOWHERE);
        kernel.connect(client, &at(0, 81)).unwrap();
        settle(&mut kernel);
        assert_ne!(kernel.ready(client) & ready::ERROR, 0);
        assert_eq!(kernel.write(client, b"?"), Err(Errno::ECONNREFUSED));
    }

    #[test]
    fn closing_with_bytes_unread_resets_the_connection() {
        let (mut kernel, client, server) = connected();
        kernel.write(client, b"never read").unwrap();
        settle(&mut kernel);
        kernel.release(server);
        settle(&mut kernel);
        assert_eq!(kernel.read(client, 9), Err(Errno::ECONNRESET));
        assert_eq!(kernel.write(client, b"x"), Err(Errno::EPIPE));
    }

    /// Bytes in flight count too. A writer that had to wait because of them is told when there is room.
    #[test]
    fn a_connection_is_full_until_somebody_reads() {
        let (mut kernel, client, server) = connected();
        let much = vec![7; 8 << 20];
        assert_eq!(kernel.write(client, &much), Ok(2 << 20));
        settle(&mut kernel);
        assert_eq!(kernel.write(client, &much), Ok(128 << 10));
        assert_eq!(kernel.write(client, b"x"), Err(Errno::EAGAIN));
        kernel.take_changed();
        kernel.read(server, much.len()).unwrap();
        assert!(kernel.take_changed().contains(&client));
        kernel.write(client, b"x").unwrap();
    }

    #[test]
    fn keepalive_breaks_an_idle_connection_across_a_cut() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.socket_mut(client).unwrap().options.extend([
            ((libc::SOL_SOCKET, libc::SO_KEEPALIVE), 1),
            ((libc::IPPROTO_TCP, libc::TCP_KEEPIDLE), 10),
            ((libc::IPPROTO_TCP, libc::TCP_KEEPINTVL), 5),
            ((libc::IPPROTO_TCP, libc::TCP_KEEPCNT), 3),
        ]);
        kernel.now = 12 * SECOND;
        kernel.cut([(1, 2)]);
        settle(&mut kernel);
        assert_eq!(kernel.now / SECOND, 35);
        assert_eq!(kernel.read(client, 9), Err(Errno::ETIMEDOUT));
        assert_eq!(kernel.read(server, 9), Err(Errno::EAGAIN));
        kernel.cut([]);
        assert_eq!(kernel.read(server, 9), Err(Errno::ECONNRESET));
    }
}
