//! Segments on their way between the two ends of a connection.
//!
//! For example, a request travels for 300 µs. If its link is cut when it arrives, it is dropped. Otherwise, its
//! acknowledgement is back at once, unless the opposite link is cut. So without faults, a message is a single event.

use nix::errno::Errno;

use super::segment::{Content, Segment};
use super::{Endpoint, EndpointId};
use crate::kernel::network::{FAR, LinkEnds, NEAR};
use crate::kernel::{Address, Event, Kernel, Time};

#[derive(Clone, Debug)]
pub(in crate::kernel) struct Packet {
    pub(super) from: Option<EndpointId>,
    /// A first SYN has none.
    pub(super) to: Option<EndpointId>,
    pub(super) link: LinkEnds,
    pub(super) segment: Segment,
}

impl Kernel {
    pub(super) fn send_segment(&mut self, id: EndpointId, segment: Segment) {
        let Some(endpoint) = self.endpoints.get(&id) else {
            return;
        };
        let (link, key) = (endpoint.link, self.key(endpoint));
        let mut packet = Packet {
            from: Some(id),
            to: endpoint.peer,
            link,
            segment,
        };
        if packet.segment.is_ack() {
            return self.carry(packet);
        }

        let is_new_content = packet.segment.content.length() > 0 && !packet.segment.is_repeated;
        if is_new_content && self.network.breaks(link, self.latencies, key) {
            packet.segment.content = Content::Reset;
            self.drive(id, |connection, now| {
                connection.fail(Errno::ECONNRESET, now)
            });
        }
        let late = self.network.delay(link, self.latencies, key);
        if late > 0 {
            self.network.count(link, |traffic| traffic.late += 1);
        }
        if let Some(endpoint) = self.endpoints.get_mut(&id) {
            endpoint.packets += 1;
        }
        self.travel(packet, key, late);
    }

    /// Returns the number on which the random decisions about the next packet from this end depend.
    fn key(&self, endpoint: &Endpoint) -> u64 {
        let port = |address: &Address| address.ip_and_port().map_or(0, |(_, port)| u64::from(port));
        let ports = port(&endpoint.own) << 16 | port(&endpoint.other);
        self.latencies.of(ports, endpoint.packets)
    }

    fn travel(&mut self, packet: Packet, key: u64, late: Time) {
        // The host at which a SYN ends is known only when it arrives.
        let is_near =
            packet.link.0 == packet.link.1 || matches!(packet.segment.content, Content::Syn);
        let (least, spread) = if is_near { NEAR } else { FAR };
        let mut at = self.now + least + key % spread + late;

        if let Some(receiver) = packet.to.and_then(|it| self.endpoints.get_mut(&it)) {
            at = at.max(receiver.last_arrival + 1);
            receiver.last_arrival = at;
        }
        self.plan(at, Event::Packet(packet));
    }

    /// Delivers a packet, unless its link is cut.
    pub(in crate::kernel) fn carry(&mut self, mut packet: Packet) {
        let is_syn = matches!(packet.segment.content, Content::Syn);
        if is_syn {
            let Some(client) = packet.from.and_then(|it| self.endpoints.get(&it)) else {
                return;
            };
            packet.link.1 = self.destination_of(client);
        }
        if self.network.is_cut(packet.link) {
            return self.lose(&packet);
        }
        if !packet.segment.is_ack() {
            self.network
                .count(packet.link, |traffic| traffic.passed += 1);
        }

        match packet.to.filter(|it| self.endpoints.contains_key(it)) {
            _ if is_syn => self.answer_syn(&packet),
            Some(id) => {
                self.complete_handshake(id, &packet);
                self.drive(id, |connection, now| {
                    connection.receive(&packet.segment, now)
                });
            }
            None => self.refuse(&packet),
        }
    }

    fn lose(&mut self, packet: &Packet) {
        if let Content::Data(data) = &packet.segment.content {
            self.journal.blocked(data.ticket);
        }
        if self.network.is_partitioned(packet.link) {
            self.network.count(packet.link, |traffic| traffic.held += 1);
        }
        for id in [packet.from, packet.to].into_iter().flatten() {
            if let Some(endpoint) = self.endpoints.get_mut(&id) {
                endpoint.has_lost = true;
                self.review(id);
            }
        }
    }

    /// Answers a packet that no connection or listener takes.
    pub(super) fn refuse(&mut self, packet: &Packet) {
        let sender = packet.from.and_then(|it| self.endpoints.get(&it));
        if let Some((sender, segment)) = sender.zip(packet.segment.refusal()) {
            let refusal = Packet {
                from: None,
                to: packet.from,
                link: (packet.link.1, packet.link.0),
                segment,
            };
            self.travel(refusal, self.key(sender), 0);
        }
    }
}
