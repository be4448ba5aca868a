//! Datagram sockets: UDP, and `SOCK_DGRAM` in the Unix domain.
//!
//! For example, host 1 sends a UDP datagram to 10.0.0.2:8301. It travels for 300 µs. If the link is cut when it
//! arrives, or the receiver's buffer is full, it is dropped. A Unix datagram is never dropped: its sender waits.

use std::collections::VecDeque;
use std::net::IpAddr;

use nix::errno::Errno;
use nix::libc;

use super::network::{FAR, NEAR};
use super::{Address, Event, Kernel, Kind, Message, NOWHERE, ObjectId, ready};
use crate::containers::NAME_SERVER;
use crate::hosts::Host;

/// The largest payloads of UDP over IPv4 and IPv6.
const LONGEST: [usize; 2] = [65_507, 65_527];
/// What a datagram costs in a buffer besides its bytes.
const OVERHEAD: usize = 768;

#[derive(Clone, Debug, Default)]
pub(crate) struct Datagrams {
    pub(crate) queue: VecDeque<Message>,
    /// How much of the receive buffer is used.
    used: usize,
    /// The address to which the socket is connected.
    pub(crate) other: Option<Address>,
    /// The Unix socket to which it is connected.
    pub(super) peer: Option<ObjectId>,
    /// The Unix sockets that found this one full.
    pub(super) waiting: Vec<ObjectId>,
    pub(super) ended: bool,
    pub(super) finished: bool,
    sent: u64,
}

/// A UDP datagram on its way.
#[derive(Clone, Debug)]
pub(super) struct InTransit {
    sender: ObjectId,
    host: Host,
    from: Address,
    to: Address,
    hops: Option<i32>,
    class: Option<i32>,
    bytes: Vec<u8>,
    ticket: super::Ticket,
}

impl Kernel {
    pub(crate) fn datagrams(&self, id: ObjectId) -> Option<&Datagrams> {
        match &self.find(id)?.kind {
            Kind::Datagrams(datagrams) => Some(datagrams),
            _ => None,
        }
    }

    pub(super) fn datagrams_mut(&mut self, id: ObjectId) -> Result<&mut Datagrams, Errno> {
        match self.objects.get_mut(&id).map(|object| &mut object.kind) {
            Some(Kind::Datagrams(datagrams)) => Ok(datagrams),
            _ => Err(Errno::ECONNREFUSED),
        }
    }

    fn is_full(&self, id: ObjectId) -> bool {
        let both = self.datagrams(id).zip(self.socket(id).ok());
        both.is_some_and(|(datagrams, socket)| datagrams.used >= socket.buffer(libc::SO_RCVBUF))
    }

    pub(super) fn datagrams_ready(&self, datagrams: &Datagrams) -> u32 {
        let is_blocked = datagrams.peer.is_some_and(|peer| self.is_full(peer));
        ready::when(!datagrams.queue.is_empty() || datagrams.ended, ready::READ)
            | ready::when(!is_blocked, ready::WRITE)
            | ready::when(datagrams.ended, ready::READ_HANG_UP)
            | ready::when(datagrams.ended && datagrams.finished, ready::HANG_UP)
    }

    /// Sets the default destination and the only accepted sender, or with `None` removes them.
    pub(crate) fn connect_datagrams(
        &mut self,
        id: ObjectId,
        to: Option<Address>,
    ) -> Result<(), Errno> {
        let to = to.map(|to| to.as_destination());
        let mut peer = None;
        match &to {
            Some(to @ Address::Internet { .. }) => {
                let own = self.source(id, to)?;
                self.socket_mut(id)?.bound = Some(own);
            }
            Some(Address::Netlink(_)) | None => {}
            Some(to) => peer = Some(self.local_receiver(id, to)?),
        }
        let datagrams = self.datagrams_mut(id)?;
        (datagrams.other, datagrams.peer) = (to, peer);
        Ok(())
    }

    pub(super) fn send_datagram(
        &mut self,
        id: ObjectId,
        message: &Message,
    ) -> Result<usize, Errno> {
        self.take_error(id)?;
        let datagrams = self.datagrams_mut(id)?;
        if datagrams.finished {
            return Err(Errno::EPIPE);
        }
        let (other, peer) = (datagrams.other.clone(), datagrams.peer);
        if self.socket(id)?.is_internet() {
            let to = message.to.clone().or(other).ok_or(Errno::EDESTADDRREQ)?;
            return self.send_udp(id, message, to.as_destination());
        }

        let receiver = match &message.to {
            Some(to) => self.local_receiver(id, to)?,
            None => peer.ok_or(Errno::ENOTCONN)?,
        };
        if message.bytes.len() > self.socket(id)?.buffer(libc::SO_SNDBUF) {
            return Err(Errno::EMSGSIZE);
        }
        let is_full = self.is_full(receiver);
        let theirs = self.datagrams_mut(receiver)?;
        if theirs.peer.is_some_and(|peer| peer != id) {
            return Err(Errno::EPERM);
        }
        if theirs.ended {
            return Err(Errno::EPIPE);
        }
        if is_full {
            if !theirs.waiting.contains(&id) {
                theirs.waiting.push(id);
            }
            return Err(Errno::EAGAIN);
        }

        let delivered = Message {
            from: self.socket(id)?.bound.clone(),
            passed: self.hold_passed(&message.passed),
            ..message.bytes.clone().into()
        };
        self.enqueue(receiver, delivered);
        Ok(message.bytes.len())
    }

    fn send_udp(&mut self, id: ObjectId, message: &Message, to: Address) -> Result<usize, Errno> {
        let (ip, port) = to.ip_and_port().ok_or(Errno::EAFNOSUPPORT)?;
        if port == 0 {
            return Err(Errno::EINVAL);
        }
        if message.bytes.len() > LONGEST[usize::from(ip.is_ipv6())] {
            return Err(Errno::EMSGSIZE);
        }
        let mut from = self.source(id, &to)?;
        if self.ask_name_server(id, &to, &message.bytes) {
            return Ok(message.bytes.len());
        }
        // `IP_PKTINFO` chooses among the host's addresses.
        if let (Address::Internet { ip, .. }, Some(Address::Internet { ip: chosen, .. })) =
            (&mut from, &message.from)
        {
            *ip = *chosen;
        }
        let (level, names) = match ip {
            IpAddr::V4(_) => (libc::IPPROTO_IP, [libc::IP_TTL, libc::IP_TOS]),
            IpAddr::V6(_) => (
                libc::IPPROTO_IPV6,
                [libc::IPV6_UNICAST_HOPS, libc::IPV6_TCLASS],
            ),
        };
        let socket = self.socket(id)?;
        let [hops, class] =
            names.map(|name| socket.option(level, name).filter(|value| *value >= 0));
        let mut datagram = InTransit {
            hops: message.hops.or(hops),
            class: message.class.or(class),
            sender: id,
            host: self.host_of(id),
            from,
            to,
            bytes: message.bytes.clone(),
            ticket: None,
        };

        let (link, receiver) = self.route(&datagram);
        let ends = [self.owner_of(Some(id)), (link.1, self.owner_of(receiver).1)];
        datagram.ticket = self.journal.sent(self.now, ends, &message.bytes);
        let datagrams = self.datagrams_mut(id)?;
        datagrams.sent += 1;
        let sent = datagrams.sent;
        let own_port = datagram.from.ip_and_port().map_or(0, |(_, port)| port);
        let flow = u64::from(link.0) << 32 | u64::from(own_port) << 16 | u64::from(port);
        let (least, spread) = if link.0 == link.1 { NEAR } else { FAR };
        // All datagrams of a socket have one latency, so that only a fault reorders them.
        let latency = least + self.latencies.below(spread, flow, 0);
        let key = self.latencies.of(flow, sent);
        let copies = self.network.copies(link, self.latencies, key);
        for (copy, late) in copies.into_iter().enumerate() {
            if copy > 0 {
                datagram.ticket = self.journal.sent(self.now, ends, &message.bytes);
            }
            self.plan(self.now + latency + late, Event::Datagram(datagram.clone()));
        }
        self.renew_write_edge(id);
        Ok(message.bytes.len())
    }

    /// Returns whether a datagram is for the name server of its host, which then has answered it.
    fn ask_name_server(&mut self, id: ObjectId, to: &Address, query: &[u8]) -> bool {
        let is_for_it = to.ip_and_port() == Some((NAME_SERVER.into(), 53));
        let Some(names) = self
            .network
            .names
            .get(&self.host_of(id))
            .filter(|_| is_for_it)
        else {
            return false;
        };
        if let Some(bytes) = super::names::answer(names, query).filter(|_| !self.is_full(id)) {
            self.enqueue(
                id,
                Message {
                    from: Some(to.clone()),
                    ..bytes.into()
                },
            );
        }
        true
    }

    /// Returns the link over which a datagram travels, and the socket that receives it.
    fn route(&self, datagram: &InTransit) -> ((Host, Host), Option<ObjectId>) {
        let InTransit { host, from, to, .. } = datagram;
        let receiver = self.receiver_at((*host, from), libc::SOCK_DGRAM, to);
        let other = receiver.map(|receiver| self.host_of(receiver));
        let other = other.or_else(|| self.network.ports_at(*host, to));
        ((*host, other.unwrap_or(NOWHERE)), receiver)
    }

    pub(super) fn deliver(&mut self, datagram: InTransit) {
        let (link, receiver) = self.route(&datagram);
        let is_cut = self.network.is_cut(link);
        if is_cut {
            self.journal.blocked(datagram.ticket);
            self.network.count(link, |traffic| traffic.held += 1);
            return;
        }
        self.network.count(link, |traffic| traffic.passed += 1);

        match receiver {
            Some(receiver) if self.is_full(receiver) => {}
            Some(receiver) => {
                self.journal.arrived(datagram.ticket, self.now);
                let message = Message {
                    from: Some(datagram.from),
                    to: Some(datagram.to),
                    hops: datagram.hops,
                    class: datagram.class,
                    ..datagram.bytes.into()
                };
                self.enqueue(receiver, message);
            }
            // ICMP's "port unreachable" is reported only to a socket that is connected there, or has asked.
            None => {
                let sender = self.datagrams(datagram.sender);
                let is_connected = sender.is_some_and(|it| it.other.as_ref() == Some(&datagram.to));
                let has_asked = self.socket(datagram.sender).is_ok_and(|it| {
                    it.is_on(libc::IPPROTO_IP, libc::IP_RECVERR)
                        || it.is_on(libc::IPPROTO_IPV6, libc::IPV6_RECVERR)
                });
                if (is_connected || has_asked) && !self.network.is_cut((link.1, link.0)) {
                    self.set_error(datagram.sender, Errno::ECONNREFUSED);
                }
            }
        }
    }

    pub(crate) fn enqueue(&mut self, id: ObjectId, message: Message) {
        if let Ok(datagrams) = self.datagrams_mut(id) {
            datagrams.used += message.bytes.len() + OVERHEAD;
            datagrams.queue.push_back(message);
            self.change(id);
        }
    }

    pub(super) fn receive_datagram(
        &mut self,
        id: ObjectId,
        most: usize,
        peeks: bool,
    ) -> Result<Message, Errno> {
        self.take_error(id)?;
        let was_full = self.is_full(id);
        let datagrams = self.datagrams_mut(id)?;
        let Some(mut message) = datagrams.queue.pop_front() else {
            return datagrams.ended.then(Message::default).ok_or(Errno::EAGAIN);
        };

        if peeks {
            datagrams.queue.push_front(message.clone());
            message.passed = self.hold_passed(&message.passed);
        } else {
            datagrams.used -= message.bytes.len() + OVERHEAD;
            let mut senders = std::mem::take(&mut datagrams.waiting);
            senders.extend(datagrams.peer.filter(|_| was_full));
            senders.into_iter().for_each(|sender| self.change(sender));
        }
        message.truncate(most);
        Ok(message)
    }
}
