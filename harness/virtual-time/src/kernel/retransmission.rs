//! Packets that wait for a link that is cut.
//!
//! For example, a link is cut at second 0, and a request is sent at second 1. TCP repeats it at 1.2 s, 1.6 s, 2.4 s, 4 s
//! and 7.2 s. If the link is healed at second 5, the request arrives at 7.2 s, after a retry on a new connection.

use std::collections::BTreeMap;

use super::network::{LinkEnds, SENT_AGAIN};
use super::{Event, Kernel, ObjectId, Packet, SECOND, Time};

/// Limit on the time between two attempts. Linux has two minutes, which would outlast most runs.
const INTERVAL_MAX: Time = 64 * SENT_AGAIN;

/// The first interval for a request to connect, and for its answer.
const HANDSHAKE_INTERVAL: Time = SECOND;

#[derive(Debug, Default)]
pub(super) struct Retransmissions {
    /// False if packets arrive as soon as their link is healed.
    backs_off: bool,
    /// The packets in order, each with its receiver.
    packets: Vec<(ObjectId, Packet)>,
    stalls: BTreeMap<ObjectId, Stall>,
}

/// One direction of a connection that has lost a packet.
#[derive(Clone, Copy, Debug)]
struct Stall {
    link: LinkEnds,
    /// The time of an attempt, and the interval until the one after it.
    attempt: Time,
    interval: Time,
}

impl Stall {
    fn next_attempt(&mut self, now: Time) -> Time {
        while self.attempt < now {
            self.attempt += self.interval;
            self.interval = INTERVAL_MAX.min(2 * self.interval);
        }
        self.attempt
    }
}

impl Retransmissions {
    /// Returns whether packets for a receiver have to wait behind earlier ones.
    pub(super) fn is_stalled(&self, receiver: ObjectId) -> bool {
        self.stalls.contains_key(&receiver)
    }

    pub(super) fn hold(&mut self, link: LinkEnds, receiver: ObjectId, packet: Packet, now: Time) {
        let interval = match packet {
            Packet::Connect { .. } | Packet::Accepted { .. } | Packet::Refused => {
                HANDSHAKE_INTERVAL
            }
            Packet::Bytes(..) | Packet::End | Packet::Reset => SENT_AGAIN,
        };
        self.stalls.entry(receiver).or_insert(Stall {
            link,
            attempt: now,
            interval,
        });
        self.packets.push((receiver, packet));
    }

    /// Removes the packets for some receivers, and returns them in order.
    pub(super) fn take(
        &mut self,
        is_selected: impl Fn(ObjectId) -> bool,
    ) -> Vec<(ObjectId, Packet)> {
        self.stalls.retain(|id, _| !is_selected(*id));
        self.packets
            .extract_if(.., |it| is_selected(it.0))
            .collect()
    }
}

impl Kernel {
    /// Sets whether a connection waits for its next retransmission after a cut.
    pub(crate) fn set_backoff(&mut self, backs_off: bool) {
        self.retransmissions.backs_off = backs_off;
        self.resume_connections();
    }

    /// Lets the connections continue whose links are no longer cut.
    pub(super) fn resume_connections(&mut self) {
        let stalls = self.retransmissions.stalls.iter_mut();
        let healed = stalls.filter(|(_, stall)| !self.network.is_cut(stall.link));
        let attempts = BTreeMap::from_iter(healed.map(|(id, it)| (*id, it.next_attempt(self.now))));

        if self.retransmissions.backs_off {
            for (id, at) in attempts {
                self.plan(at, Event::Retransmission(id));
            }
        } else {
            for (id, packet) in self.retransmissions.take(|id| attempts.contains_key(&id)) {
                self.arrive(id, packet);
            }
        }

        for id in self.objects.keys().copied().collect::<Vec<_>>() {
            self.check_timeouts(id);
        }
    }

    /// Delivers the packets for a receiver, unless their link is cut again.
    pub(super) fn retransmit(&mut self, receiver: ObjectId) {
        let stall = self.retransmissions.stalls.get(&receiver);
        if stall.is_some_and(|it| !self.network.is_cut(it.link)) {
            for (id, packet) in self.retransmissions.take(|id| id == receiver) {
                self.arrive(id, packet);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;
    use nix::libc;

    use super::super::connection::tests::{connected_between, settle};
    use super::*;

    #[test]
    fn a_connection_resumes_at_its_next_retransmission() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.set_backoff(true);
        kernel.cut([(1, 2)]);
        kernel.now = SECOND;
        kernel.write(client, b"old, ").unwrap();
        kernel.now += 1_000_000;
        kernel.advance();

        kernel.now = 5 * SECOND;
        kernel.cut([]);
        kernel.write(client, b"new").unwrap();
        kernel.now = 7 * SECOND;
        kernel.advance();
        assert_eq!(kernel.read(server, 9), Err(Errno::EAGAIN));

        kernel.now = kernel.next_event();
        assert_eq!(kernel.now / 100_000_000, 72);
        settle(&mut kernel);
        assert_eq!(kernel.read(server, 9), Ok(b"old, new".to_vec()));
    }

    #[test]
    fn nothing_is_sent_again_after_a_timeout() {
        let (mut kernel, client, server) = connected_between(1, 2);
        let options = &mut kernel.socket_mut(client).unwrap().options;
        options.insert((libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT), 3000);
        kernel.cut([(1, 2)]);
        kernel.write(client, b"late").unwrap();
        settle(&mut kernel);
        assert_eq!(kernel.read(client, 9), Err(Errno::ETIMEDOUT));

        kernel.cut([]);
        assert_eq!(kernel.read(server, 9), Err(Errno::ECONNRESET));
    }

    #[test]
    fn a_stream_that_has_lost_bytes_ends_with_an_error() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.cut([(1, 2)]);
        kernel.write(client, b"lost").unwrap();
        kernel.release(client);
        settle(&mut kernel);

        kernel.reset_between(1, 2).unwrap();
        kernel.cut([]);
        assert_eq!(kernel.read(server, 9), Err(Errno::ECONNRESET));
    }
}
