//! What a program can do with the socket of a connection.

use nix::errno::Errno;

use super::{Connection, Endpoint, EndpointId, State};
use crate::kernel::{Kernel, Kind, ObjectId, SECOND, Socket, Time};

impl Kernel {
    pub(super) fn endpoint_id(&self, socket: ObjectId) -> Option<EndpointId> {
        match self.find(socket)?.kind {
            Kind::Tcp(id) => Some(id),
            _ => None,
        }
    }

    pub(in crate::kernel) fn endpoint(&self, socket: ObjectId) -> Option<&Endpoint> {
        self.endpoints.get(&self.endpoint_id(socket)?)
    }

    pub(crate) fn connection(&self, socket: ObjectId) -> Option<&Connection> {
        Some(&self.endpoint(socket)?.connection)
    }

    fn drive_socket<T>(
        &mut self,
        socket: ObjectId,
        change: impl FnOnce(&mut Connection, Time) -> T,
    ) -> Result<T, Errno> {
        let id = self.endpoint_id(socket);
        id.and_then(|id| self.drive(id, change))
            .ok_or(Errno::ENOTCONN)
    }

    /// Returns the state of a TCP socket. In `TimeWait`, a connection no longer belongs to its socket.
    pub(crate) fn tcp_state(&self, socket: ObjectId) -> State {
        match self.connection(socket).map(|it| it.state) {
            None if self.listens(socket) => State::Listen,
            None | Some(State::TimeWait) => State::Closed,
            Some(state) => state,
        }
    }

    /// Returns whether a TCP socket has fewer than `count` bytes, and may get more.
    pub(crate) fn awaits_bytes(&self, socket: ObjectId, count: usize) -> bool {
        let connection = self.connection(socket);
        connection.is_some_and(|it| it.unread() < count && !it.is_read_shut)
    }

    /// Returns all bytes that a TCP socket has, if they are at most `most`, and if a read after them would have to wait.
    pub(crate) fn peek_all(&self, socket: ObjectId, most: usize) -> Option<Vec<u8>> {
        let connection = self.connection(socket)?;
        let is_plain = connection.state.is_open()
            && !connection.is_read_shut
            && connection.options.low_water == 1;
        let (first, second) = connection.incoming.as_slices();
        (is_plain && connection.unread() <= most).then(|| [first, second].concat())
    }

    pub(in crate::kernel) fn read_tcp(
        &mut self,
        socket: ObjectId,
        most: usize,
        peeks: bool,
    ) -> Result<Vec<u8>, Errno> {
        // A stream that is complete ends without an error.
        if self
            .connection(socket)
            .is_some_and(|it| it.unread() == 0 && !it.has_received_fin)
        {
            self.take_error(socket)?;
        }
        self.drive_socket(socket, |connection, _| connection.read(most, peeks))?
    }

    pub(in crate::kernel) fn write_tcp(
        &mut self,
        socket: ObjectId,
        bytes: &[u8],
    ) -> Result<usize, Errno> {
        self.take_error(socket)?;
        let endpoint = self.endpoint(socket).ok_or(Errno::ENOTCONN)?;
        let bytes = &bytes[..endpoint.connection.writable_length(bytes.len())?];
        if bytes.is_empty() {
            return Ok(0);
        }

        let peer = endpoint.peer.and_then(|it| self.endpoints.get(&it)?.socket);
        let is_held = endpoint.connection.is_stalled() || self.network.is_cut(endpoint.link);
        let ticket = self.note_sent(socket, (endpoint.link.1, peer), bytes);
        if is_held {
            self.journal.blocked(ticket);
        }
        self.drive_socket(socket, |connection, now| {
            connection.write(bytes, ticket, now)
        })?;
        Ok(bytes.len())
    }

    pub(in crate::kernel) fn shut_down_tcp(
        &mut self,
        socket: ObjectId,
        reading: bool,
        writing: bool,
    ) -> Result<(), Errno> {
        self.drive_socket(socket, |connection, now| {
            connection.shut_down(reading, writing, now)
        })?
    }

    /// Passes a change of a socket's options on to its connection, if it has one.
    pub(crate) fn apply_options(&mut self, socket: ObjectId) {
        if let (Some(id), Ok(settings)) = (self.endpoint_id(socket), self.socket(socket)) {
            let options = self.options_of(settings, self.host_of(socket));
            self.drive(id, |connection, now| connection.set_options(options, now));
        }
    }

    /// Begins to close a socket with `SO_LINGER` whose last descriptor is being closed. Returns how long `close` may wait,
    /// or `None` if there is nothing to wait for.
    pub(crate) fn linger(&mut self, socket: ObjectId) -> Option<Time> {
        let seconds = self.socket(socket).ok()?.linger.filter(|it| *it != 0)?;
        let id = self
            .endpoint_id(socket)
            .filter(|_| self.object(socket).descriptors == 1)?;

        self.drive(id, |connection, now| connection.close(false, now));
        let timeout = Time::from(seconds.cast_unsigned()) * SECOND;
        self.tcp_state(socket).has_unacked_fin().then_some(timeout)
    }

    /// Makes a socket forget its attempt to connect.
    pub(in crate::kernel) fn disconnect_tcp(&mut self, socket: ObjectId) {
        if let Some(id) = self.endpoint_id(socket) {
            self.object(socket).kind = Kind::Unconnected;
            self.endpoint_mut(id).socket = None;
            self.drive(id, Connection::end);
        }
    }

    /// Separates a connection from its socket.
    pub(in crate::kernel) fn close_tcp(&mut self, id: EndpointId, socket: &Socket) {
        self.endpoint_mut(id).socket = None;
        self.drive(id, |connection, now| {
            connection.close(socket.linger == Some(0), now)
        });
    }
}
