//! Packets on their way between the two ends of a connection.
//!
//! For example, a client connects to port 2379. `Connect` travels for 30 µs. The listener creates the other end, and
//! `Accepted` travels back. If nobody listens, `Refused` does. Between Unix sockets, nothing has to travel: what is
//! written has arrived.

use nix::errno::Errno;
use nix::libc;

use super::{Address, Event, Kernel, Kind, Link, NOWHERE, ObjectId, Packet, SECOND, Stream, Time};

/// The shortest time that a packet takes, and how much longer it can take, on the same host. [`FAR`] is for two hosts.
/// Without such delays, transactions would hardly ever overlap.
pub(super) const NEAR: (Time, Time) = (10_000, 20_000);
pub(super) const FAR: (Time, Time) = (100_000, 400_000);

impl Kernel {
    /// Sends a packet from one end to the other.
    pub(super) fn send(&mut self, from: ObjectId, packet: Packet) {
        let Some(stream) = self.stream(from) else {
            return;
        };
        let to = match packet {
            // A client that is still connecting has no other end yet.
            Packet::Connect { .. } => Some(from),
            _ => stream.peer,
        };
        let link = (self.host_of(from), stream.other_host);
        let key = self.key(stream);
        if stream.link == Link::Open && self.network.breaks(link, self.latencies, key) {
            self.break_connection(from, Errno::ECONNRESET);
            return;
        }
        let late = self.network.delay(link, self.latencies, key);
        let at = self.arrival(stream, late);
        if late > 0 {
            self.network.count(link, |traffic| traffic.late += 1);
        }
        if let Some(stream) = self.stream_mut(from) {
            stream.last_arrival = at;
            stream.packets += 1;
        }

        if let Some(to) = to {
            self.travel(to, packet, at);
        }
    }

    /// Resets a connection. This side notices it at once, and the other when a packet from here would have arrived.
    pub(super) fn break_connection(&mut self, id: ObjectId, error: Errno) {
        let Some(stream) = self.stream_mut(id) else {
            return;
        };
        stream.link = if stream.link == Link::Connecting {
            Link::Refused
        } else {
            Link::Reset
        };
        let peer = stream.peer;
        self.set_error(id, error);
        if let (Some(peer), Some(stream)) = (peer, self.stream(id)) {
            let at = self.arrival(stream, 0);
            self.abort(peer, at);
        }
    }

    /// Sends a reset to the other end of a connection. What waits for a retransmission is never sent again.
    pub(super) fn abort(&mut self, peer: ObjectId, at: Time) {
        if self
            .stream(peer)
            .is_some_and(|it| it.link != Link::Connecting)
        {
            self.retransmissions.take(|id| id == peer);
        }
        self.travel(peer, Packet::Reset, at);
    }

    /// Returns the number on which the random decisions about the next packet from this end depend.
    fn key(&self, stream: &Stream) -> u64 {
        let port = |address: &Address| address.ip_and_port().map_or(0, |(_, port)| u64::from(port));
        let link = port(&stream.own) << 16 | port(&stream.other);
        self.latencies.of(link, stream.packets)
    }

    /// Returns when a packet that leaves this end now will arrive. That includes its latency and its delay, and is
    /// never before the previous packet.
    pub(super) fn arrival(&self, stream: &Stream, late: Time) -> Time {
        if stream.other.is_local() {
            return self.now;
        }
        let (least, spread) = if stream.is_far { FAR } else { NEAR };
        let latency = least + self.key(stream) % spread + late;
        (self.now + latency).max(stream.last_arrival + 1)
    }

    pub(super) fn travel(&mut self, to: ObjectId, packet: Packet, at: Time) {
        if at <= self.now {
            self.arrive(to, packet);
        } else {
            self.plan(at, Event::Arrives { at: to, packet });
        }
    }

    /// Delivers a packet to an object, which may no longer exist.
    pub(super) fn arrive(&mut self, id: ObjectId, packet: Packet) {
        if let Packet::Connect { from } = packet {
            self.connect_to_listener(from);
            return;
        }

        let now = self.now;
        if let Packet::Bytes(bytes, _) = &packet
            && let Some(sender) = self.stream(id).and_then(|stream| stream.peer)
        {
            let was_blocked = self.ready(sender) & super::ready::WRITE == 0;
            if let Some(stream) = self.stream_mut(sender) {
                // The sender may send this many bytes more.
                stream.in_flight = stream.in_flight.saturating_sub(bytes.len());
                stream.last_progress = now;
            }
            if was_blocked {
                self.change(sender);
            }
        }

        let own_host = self.host_of(id);
        let other_host = match packet {
            Packet::Accepted { by } => self.host_of(by),
            _ => NOWHERE,
        };
        let Some(stream) = self.stream_mut(id) else {
            // The receiver is gone. Its host answers with a reset.
            if matches!(packet, Packet::Bytes(..)) {
                self.refuse_bytes(id);
            }
            return;
        };
        stream.last_heard = now;
        match packet {
            Packet::Connect { .. } => {}
            // The client has given up in the meantime.
            Packet::Accepted { by } if stream.link != Link::Connecting => {
                self.travel(by, Packet::Reset, now);
            }
            Packet::Accepted { by } => {
                stream.other_host = other_host;
                stream.is_far = own_host != other_host;
                stream.link = Link::Open;
                stream.peer = Some(by);
            }
            Packet::Refused => {
                stream.link = Link::Refused;
                self.set_error(id, Errno::ECONNREFUSED);
            }
            // Packets that were in flight when the connection was reset are lost. So is the end of the stream, which
            // would make it look complete.
            Packet::Bytes(..) | Packet::End if stream.link == Link::Reset => {}
            Packet::Bytes(bytes, ticket) => {
                stream.incoming.extend(bytes);
                self.journal.arrived(ticket, now);
            }
            Packet::End => stream.ended = true,
            Packet::Reset if stream.link == Link::Reset => {}
            Packet::Reset => {
                stream.link = Link::Reset;
                let was_closed = stream.ended && !stream.other.is_local();
                self.set_error(
                    id,
                    if was_closed {
                        Errno::EPIPE
                    } else {
                        Errno::ECONNRESET
                    },
                );
            }
        }
        self.change(id);
    }

    /// Tells the sender of bytes that the other end is gone. Its next write fails.
    fn refuse_bytes(&mut self, gone: ObjectId) {
        let sender = self
            .objects
            .keys()
            .copied()
            .find(|id| self.stream(*id).is_some_and(|it| it.peer == Some(gone)));
        if let Some((sender, stream)) = sender.and_then(|id| Some((id, self.stream(id)?))) {
            let at = self.arrival(stream, 0);
            self.travel(sender, Packet::Reset, at);
        }
    }

    /// Finds the listener that a connecting socket reaches.
    pub(super) fn listener_for(&self, id: ObjectId) -> Option<ObjectId> {
        let stream = self.stream(id)?;
        if stream.other.is_local() {
            return self.local_receiver(id, &stream.other).ok();
        }
        self.receiver_at(
            (self.host_of(id), &stream.own),
            libc::SOCK_STREAM,
            &stream.other,
        )
    }

    /// Connects a client to the listener at its address.
    fn connect_to_listener(&mut self, from: ObjectId) {
        let Some(stream) = self.stream(from).filter(|it| it.link == Link::Connecting) else {
            return;
        };
        let (client, server) = (stream.own.clone(), stream.other.clone());
        let (at, waited) = (self.arrival(stream, 0), self.now - stream.last_heard);
        let listener = self.listener_for(from);
        let Some((listener, mut socket)) =
            listener.and_then(|id| Some((id, self.socket(id).ok()?.clone())))
        else {
            self.travel(from, Packet::Refused, at);
            return;
        };
        if self.is_backlog_full(listener) {
            // The request is dropped, and the client repeats it after 1 s, 2 s, 4 s and so on.
            self.travel(from, Packet::Connect { from }, self.now + waited + SECOND);
            self.check_timeouts(from);
            return;
        }

        // The new socket inherits the listener's options.
        if let Ok(client) = self.socket_mut(from) {
            client.peer_process = Some(socket.process);
            socket.peer_process = Some(client.process);
        }
        let mut stream = Stream::new(Link::Open, server, client, self.now);
        stream.peer = Some(from);
        stream.other_host = self.host_of(from);
        stream.is_far = stream.other_host != self.host_of(listener);
        let accepted = self.create_socket(socket, self.host_of(listener));
        self.object(accepted).kind = Kind::Stream(stream);
        if let Kind::Listener { arrived, .. } = &mut self.object(listener).kind {
            arrived.push_back(accepted);
        }
        self.change(listener);
        self.send(accepted, Packet::Accepted { by: accepted });
    }
}
