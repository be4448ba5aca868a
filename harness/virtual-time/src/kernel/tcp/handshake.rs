//! How a connection finds its listener.
//!
//! For example, a client sends a SYN to port 2379. The listener there creates an endpoint in `SynReceived`, which has no
//! socket. Only when its SYN-ACK is acknowledged does it get one, which `accept` can return.

use nix::errno::Errno;
use nix::libc;

use super::options::Options;
use super::segment::Content;
use super::{Connection, Endpoint, EndpointId, Packet, State};
use crate::hosts::Host;
use crate::kernel::{Address, Event, Kernel, Kind, NOWHERE, ObjectId, SECOND, Socket};

/// How often Linux asks for the link address of a machine, at intervals of a second.
const ARP_REQUESTS: u32 = 3;

impl Kernel {
    pub(super) fn options_of(&self, socket: &Socket, host: Host) -> Options {
        Options::of(socket, |duration| self.clocks.after(host, 0, duration))
    }

    /// Begins to connect a socket that is unconnected.
    pub(in crate::kernel) fn connect_tcp(
        &mut self,
        socket: ObjectId,
        to: Address,
    ) -> Result<(), Errno> {
        let (own, host) = (self.source(socket, &to)?, self.host_of(socket));
        let options = self.options_of(self.socket(socket)?, host);
        let connection = Connection::open(State::SynSent, options, self.now);

        let id = self.add_endpoint(connection, [own, to], (host, NOWHERE));
        self.endpoint_mut(id).socket = Some(socket);
        self.object(socket).kind = Kind::Tcp(id);
        let settings = self.socket_mut(socket)?;
        (
            settings.error,
            settings.is_connecting,
            settings.is_read_shut,
        ) = (None, true, false);
        self.review(id);
        self.find_neighbour(id, 0);
        Ok(())
    }

    fn listener_for(&self, client: &Endpoint) -> Option<ObjectId> {
        self.receiver_at(
            (client.link.0, &client.own),
            libc::SOCK_STREAM,
            &client.other,
        )
    }

    /// Returns the host that a client's SYN reaches.
    pub(super) fn destination_of(&self, client: &Endpoint) -> Host {
        match self.listener_for(client) {
            Some(listener) => self.host_of(listener),
            None => self
                .network
                .host_at(client.link.0, &client.other)
                .unwrap_or(NOWHERE),
        }
    }

    /// Asks for the link address of a client's destination, after some `requests` without an answer.
    pub(in crate::kernel) fn find_neighbour(&mut self, id: EndpointId, requests: u32) {
        let client = self.endpoints.get(&id);
        let Some(client) = client.filter(|it| it.connection.state == State::SynSent) else {
            return;
        };

        if requests == ARP_REQUESTS {
            self.drive(id, |connection, now| {
                connection.fail(Errno::EHOSTUNREACH, now)
            });
        } else if self
            .network
            .lacks_power((client.link.0, self.destination_of(client)))
        {
            self.plan(self.now + SECOND, Event::ArpTimeout(id, requests + 1));
        } else if requests > 0 {
            self.drive(id, |connection, _| connection.try_again());
        }
    }

    /// Begins the server's side of a handshake.
    pub(super) fn answer_syn(&mut self, syn: &Packet) {
        let client = syn.from.and_then(|it| self.endpoints.get(&it));
        let Some(client) = client.filter(|it| it.connection.state == State::SynSent) else {
            return;
        };
        let earlier = client.peer.filter(|it| self.endpoints.contains_key(it));
        if let Some(id) = earlier.filter(|it| !self.endpoints[it].connection.is_cookie) {
            self.drive(id, |connection, now| connection.receive(&syn.segment, now));
            return;
        }
        let listener = self.listener_for(client);
        let Some((listener, socket)) = listener.and_then(|id| Some((id, self.socket(id).ok()?)))
        else {
            return self.refuse(syn);
        };
        if self.is_backlog_full(listener) {
            return;
        }

        let (client_host, host) = syn.link;
        let mut connection =
            Connection::open(State::SynReceived, self.options_of(socket, host), self.now);
        let addresses = [client.other.clone(), client.own.clone()];
        connection.is_cookie = self.has_too_many_handshakes(listener);
        if let Some(cookie) = earlier {
            self.drive(cookie, Connection::end);
        }

        let id = self.add_endpoint(connection, addresses, (host, client_host));
        if let Kind::Listener { handshakes, .. } = &mut self.object(listener).kind {
            handshakes.push(id);
        }
        let server = self.endpoint_mut(id);
        (server.listener, server.peer) = (Some(listener), syn.from);
        if let Some(client) = syn.from {
            self.endpoint_mut(client).peer = Some(id);
        }
        self.review(id);
    }

    /// Returns whether a listener answers with SYN cookies, and forgets its handshakes that have ended.
    fn has_too_many_handshakes(&mut self, listener: ObjectId) -> bool {
        let kind = self.objects.get_mut(&listener).map(|it| &mut it.kind);
        let Some(Kind::Listener {
            backlog,
            handshakes,
            ..
        }) = kind
        else {
            return false;
        };
        handshakes.retain(|it| {
            self.endpoints
                .get(it)
                .is_some_and(|it| it.listener.is_some())
        });
        handshakes
            .iter()
            .filter(|it| !self.endpoints[it].connection.is_cookie)
            .count()
            > *backlog
    }

    /// Does the kernel's part if a packet ends the handshake of an endpoint.
    pub(super) fn complete_handshake(&mut self, id: EndpointId, packet: &Packet) {
        let (now, endpoint) = (self.now, self.endpoint_mut(id));
        if endpoint.connection.state == State::SynSent
            && matches!(packet.segment.content, Content::SynAck)
        {
            (endpoint.peer, endpoint.link.1) = (packet.from, packet.link.0);
        }
        let (listener, host) = (endpoint.listener, endpoint.link.0);
        let Some(listener) =
            listener.filter(|_| endpoint.connection.is_completed_by(&packet.segment, now))
        else {
            return;
        };
        // The new socket inherits the listener's options. Without room for it, the segment is dropped.
        let socket = self
            .socket(listener)
            .ok()
            .filter(|_| !self.is_backlog_full(listener));
        let Some(socket) = socket.cloned() else {
            return;
        };

        let options = self.options_of(&socket, host);
        let accepted = self.enqueue_connection(listener, socket, Kind::Tcp(id));
        let endpoint = self.endpoint_mut(id);
        (endpoint.socket, endpoint.listener) = (Some(accepted), None);
        endpoint.connection.options = options;
        endpoint.connection.establish(&packet.segment, now);
    }

    /// Forgets the handshakes of a listener that was closed.
    pub(in crate::kernel) fn forget_handshakes(&mut self, listener: ObjectId) {
        for id in self.endpoints_where(|it| it.listener == Some(listener)) {
            self.drive(id, Connection::end);
        }
    }
}
