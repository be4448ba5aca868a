//! How a socket listens, connects and closes.
//!
//! For example, a server binds port 2379 and listens. A client on the same host connects to 127.0.0.1:2379, and gets
//! port 32769 for its own end. From then on, it is a matter of [TCP](super::tcp).

use std::collections::VecDeque;

use nix::errno::Errno;

use super::{Address, Kernel, Kind, NOWHERE, ObjectId, Socket, Stream, TcpState};
use crate::hosts::Host;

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
                let stream = Stream::new(peer, [Address::UNNAMED; 2], NOWHERE);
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
        if self.has_rival(id) {
            return Err(Errno::EADDRINUSE);
        }

        self.object(id).kind = Kind::Listener {
            backlog: wanted,
            arrived: VecDeque::new(),
            handshakes: Vec::new(),
        };
        Ok(())
    }

    pub(super) fn is_backlog_full(&self, listener: ObjectId) -> bool {
        let kind = self.find(listener).map(|object| &object.kind);
        matches!(kind, Some(Kind::Listener { backlog, arrived, .. }) if arrived.len() > *backlog)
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

    /// Connects a Unix socket, or begins to connect a TCP socket.
    ///
    /// # Errors
    ///
    /// `EAGAIN` if the backlog of a Unix socket is full.
    pub(crate) fn connect(&mut self, id: ObjectId, to: &Address) -> Result<(), Errno> {
        if !matches!(self.object(id).kind, Kind::Unconnected) {
            return Err(Errno::EISCONN);
        }
        if !to.is_local() {
            return self.connect_tcp(id, to.as_destination());
        }

        let listener = self.local_receiver(id, to)?;
        if !self.listens(listener) {
            return Err(Errno::ECONNREFUSED);
        }
        if self.is_backlog_full(listener) {
            return Err(Errno::EAGAIN);
        }

        // The new socket inherits the listener's options.
        let mut socket = self.socket(listener)?.clone();
        let client = self.socket_mut(id)?;
        (client.peer_process, socket.peer_process) = (Some(socket.process), Some(client.process));
        let (own, other) = (self.own_address(id)?, self.own_address(listener)?);
        let server = Stream::new(id, [other.clone(), own.clone()], self.host_of(id));
        let accepted = self.enqueue_connection(listener, socket, Kind::Stream(server));
        self.object(id).kind =
            Kind::Stream(Stream::new(accepted, [own, other], self.host_of(listener)));
        self.change(id);
        Ok(())
    }

    /// Reports the result of a socket's attempt to connect, once. After a failure, the socket can try again.
    ///
    /// # Errors
    ///
    /// `EALREADY` if there is none yet.
    pub(crate) fn finish_connecting(&mut self, id: ObjectId) -> Result<(), Errno> {
        let state = self.tcp_state(id);
        if state == TcpState::SynSent {
            return Err(Errno::EALREADY);
        }

        self.socket_mut(id)?.is_connecting = false;
        if state == TcpState::Closed && self.socket(id)?.is_tcp() {
            self.disconnect_tcp(id);
            return self.take_error(id).and(Err(Errno::ECONNABORTED));
        }
        Ok(())
    }

    /// Creates the socket of a new connection, which `accept` will return.
    pub(super) fn enqueue_connection(
        &mut self,
        listener: ObjectId,
        socket: Socket,
        kind: Kind,
    ) -> ObjectId {
        let accepted = self.create_socket(socket, self.host_of(listener));
        self.object(accepted).kind = kind;
        self.ports.share(listener, accepted);
        if let Kind::Listener { arrived, .. } = &mut self.object(listener).kind {
            arrived.push_back(accepted);
        }
        self.change(listener);
        accepted
    }

    /// Returns both addresses of a connection: the socket's own, and the other.
    pub(crate) fn addresses(&self, id: ObjectId) -> Option<[&Address; 2]> {
        let local = || self.stream(id).map(|it| [&it.own, &it.other]);
        self.endpoint(id)
            .map(|it| [&it.own, &it.other])
            .or_else(local)
    }

    /// Returns the host at the other end of a connection.
    pub(crate) fn other_host(&self, id: ObjectId) -> Option<Host> {
        let local = || self.stream(id).map(|it| it.other_host);
        self.endpoint(id).map(|it| it.link.1).or_else(local)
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
        let state = self.tcp_state(id);
        self.socket_mut(id)?.is_connecting &= state == TcpState::Closed;
        self.change(id);
        match &mut self.object(id).kind {
            Kind::Listener { arrived, .. } if reading => {
                let arrived = std::mem::take(arrived);
                self.object(id).kind = Kind::Unconnected;
                self.stop_listening(id, arrived);
            }
            Kind::Listener { .. } => {}
            Kind::Datagrams(datagrams) => {
                datagrams.ended |= reading;
                datagrams.finished |= writing;
                if is_internet && datagrams.other.is_none() {
                    return Err(Errno::ENOTCONN);
                }
            }
            Kind::Stream(_) => self.shut_down_stream(id, reading, writing),
            Kind::Tcp(_) if state == TcpState::SynSent => {
                self.disconnect_tcp(id);
                self.set_error(id, Errno::ECONNRESET);
            }
            Kind::Tcp(_) => self.shut_down_tcp(id, reading, writing)?,
            _ if is_internet => {
                self.socket_mut(id)?.is_read_shut |= reading;
                return Err(Errno::ENOTCONN);
            }
            _ => {}
        }
        Ok(())
    }

    /// Resets the connections that a listener has not accepted.
    pub(super) fn stop_listening(&mut self, listener: ObjectId, arrived: VecDeque<ObjectId>) {
        self.forget_handshakes(listener);
        for connection in arrived {
            if let Some(client) = self.stream(connection).map(|it| it.peer) {
                self.set_error(client, Errno::ECONNRESET);
            }
            if let Ok(socket) = self.socket_mut(connection) {
                socket.linger = Some(0);
            }
            self.release(connection);
        }
    }
}
