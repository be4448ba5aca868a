//! Which socket has which address.
//!
//! For example, a server binds 0.0.0.0:2379. No other socket of its host can then bind 127.0.0.1:2379, and a connection
//! to that address finds the server.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc;

use super::{Address, FileId, Kernel, Kind, ObjectId, Socket};
use crate::hosts::Host;
use crate::nodes::OpenPort;

const EPHEMERAL: RangeInclusive<u16> = 32_768..=60_999;

/// What sockets compete for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Port { host: Host, style: i32, port: u16 },
    Name(Host, i32, Vec<u8>),
    File(FileId),
    Netlink(u32),
}

impl Place {
    fn new(host: Host, style: i32, address: &Address) -> Self {
        match *address {
            Address::Internet { port, .. } => Self::Port { host, style, port },
            Address::Name(ref name) => Self::Name(host, style, name.clone()),
            Address::File { file, .. } => Self::File(file),
            Address::Netlink(port) => Self::Netlink(port),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Ports {
    sockets: BTreeMap<Place, Vec<ObjectId>>,
    places: BTreeMap<ObjectId, Place>,
    /// The sockets that have asked for any free port.
    ephemeral: BTreeSet<ObjectId>,
    /// How many ephemeral ports were tried.
    tried: usize,
}

impl Ports {
    pub(super) fn free(&mut self, id: ObjectId) {
        self.ephemeral.remove(&id);
        if let Some(place) = self.places.remove(&id)
            && let Some(sockets) = self.sockets.get_mut(&place)
        {
            sockets.retain(|socket| *socket != id);
            if sockets.is_empty() {
                self.sockets.remove(&place);
            }
        }
    }

    /// Lets an accepted TCP connection occupy its listener's port.
    pub(super) fn share(&mut self, listener: ObjectId, accepted: ObjectId) {
        if let Some(place @ Place::Port { .. }) = self.places.get(&listener).cloned() {
            self.occupy(accepted, place);
        }
    }

    fn occupy(&mut self, id: ObjectId, place: Place) {
        self.places.insert(id, place.clone());
        self.sockets.entry(place).or_default().push(id);
    }

    pub(super) fn move_file(&mut self, old: FileId, new: FileId) {
        if let Some(sockets) = self.sockets.remove(&Place::File(old)) {
            self.places
                .extend(sockets.iter().map(|id| (*id, Place::File(new))));
            self.sockets.insert(Place::File(new), sockets);
        }
    }

    fn at(&self, place: &Place) -> &[ObjectId] {
        self.sockets.get(place).map_or(&[], Vec::as_slice)
    }
}

impl Kernel {
    /// Gives a socket its address. Port 0 and the empty name stand for a free one.
    pub(crate) fn bind(&mut self, id: ObjectId, address: Address) -> Result<(), Errno> {
        let socket = self.socket(id)?;
        if socket.bound.is_some() || self.addresses(id).is_some() {
            return Err(Errno::EINVAL);
        }
        let (style, process) = (socket.style, socket.process);
        let host = self.network.ports_of(self.host_of(id));
        let needs_own_ip =
            !address.is_local() && !socket.is_on(libc::IPPROTO_IP, libc::IP_FREEBIND);
        if needs_own_ip && self.network.ports_at(self.host_of(id), &address) != Some(host) {
            return Err(Errno::EADDRNOTAVAIL);
        }

        let address = match address {
            Address::Internet { ip, port: 0 } => {
                let port = self.free_port(host, style)?;
                self.ports.ephemeral.insert(id);
                Address::Internet { ip, port }
            }
            Address::Name(name) if name.is_empty() => {
                Address::Name(format!("\0{id:05x}").into_bytes())
            }
            Address::Netlink(0) if self.ports.at(&Place::Netlink(process as u32)).is_empty() => {
                Address::Netlink(process as u32)
            }
            Address::Netlink(0) => Address::Netlink(!id),
            address => address,
        };
        let place = Place::new(host, style, &address);
        if self.is_taken(id, &place, &address) {
            return Err(Errno::EADDRINUSE);
        }

        self.socket_mut(id)?.bound = Some(address);
        self.ports.occupy(id, place);
        Ok(())
    }

    /// Binds an Internet or netlink socket to a free port, unless it is bound.
    pub(crate) fn bind_if_needed(&mut self, id: ObjectId) -> Result<(), Errno> {
        let socket = self.socket(id)?;
        if socket.bound.is_some() || socket.domain == libc::AF_UNIX {
            return Ok(());
        }
        self.bind(id, socket.wildcard())
    }

    fn free_port(&mut self, host: Host, style: i32) -> Result<u16, Errno> {
        for _ in EPHEMERAL {
            self.ports.tried += 1;
            let port = EPHEMERAL.start() + (self.ports.tried % EPHEMERAL.len()) as u16;
            if self.ports.at(&Place::Port { host, style, port }).is_empty() {
                return Ok(port);
            }
        }
        Err(Errno::EADDRINUSE)
    }

    /// Returns whether another socket keeps a bound socket from listening.
    pub(super) fn has_rival(&self, id: ObjectId) -> bool {
        let bound = self.socket(id).ok().and_then(|it| it.bound.as_ref());
        let place = self.ports.places.get(&id).zip(bound);
        place.is_some_and(|(place, address)| self.is_taken(id, place, address))
    }

    fn is_taken(&self, id: ObjectId, place: &Place, address: &Address) -> bool {
        let mut others = self.ports.at(place).iter().filter(|other| **other != id);
        let (Some((ip, _)), Ok(own)) = (address.ip_and_port(), self.socket(id)) else {
            // A file that was just created is free, even if it has the inode of a deleted one.
            return !matches!(place, Place::File(_)) && others.next().is_some();
        };
        others.any(|other| {
            let Some((socket, its_ip)) = self.bound_ip(*other) else {
                return false;
            };
            let both = |name| {
                [own, socket]
                    .iter()
                    .all(|it| it.is_on(libc::SOL_SOCKET, name))
            };
            let shares =
                both(libc::SO_REUSEPORT) || both(libc::SO_REUSEADDR) && !self.listens(*other);
            !shares && (own.covers(ip, its_ip) || socket.covers(its_ip, ip))
        })
    }

    fn bound_ip(&self, id: ObjectId) -> Option<(&Socket, IpAddr)> {
        let socket = self.socket(id).ok()?;
        Some((socket, socket.bound.as_ref()?.ip_and_port()?.0))
    }

    /// Returns whether a host has a listener, or a socket at a port that is not ephemeral.
    pub(crate) fn has_server(&self, host: Host) -> bool {
        let mut own = self
            .ports
            .places
            .iter()
            .filter(|it| self.host_of(*it.0) == host);
        own.any(|(id, place)| {
            self.listens(*id)
                || matches!(place, Place::Port { port, .. } if !EPHEMERAL.contains(port))
        })
    }

    /// Lists the ports of its own choice at which a host waits for connections or datagrams.
    pub(crate) fn open_ports(&self, host: Host) -> impl Iterator<Item = OpenPort> {
        let bound = self.ports.places.keys().copied();
        bound
            .filter(move |id| self.host_of(*id) == host && !self.ports.ephemeral.contains(id))
            .filter_map(|id| {
                let (ip, number) = self.socket(id).ok()?.bound.as_ref()?.ip_and_port()?;
                let is_udp = self.datagrams(id).is_some();
                (is_udp || self.listens(id)).then_some(OpenPort { number, ip, is_udp })
            })
    }

    pub(crate) fn listens(&self, id: ObjectId) -> bool {
        let object = self.find(id);
        object.is_some_and(|object| matches!(object.kind, Kind::Listener { .. }))
    }

    /// Finds the socket that receives what `source` on the host `from` sends to an address. A socket that is bound to
    /// exactly that address comes first. Sockets with `SO_REUSEPORT` share the senders by their ports.
    pub(super) fn receiver_at(
        &self,
        (from, source): (Host, &Address),
        style: i32,
        to: &Address,
    ) -> Option<ObjectId> {
        let place = Place::new(self.network.ports_at(from, to)?, style, to);
        let bound = self.ports.at(&place).iter().copied();
        let Some((ip, _)) = to.ip_and_port() else {
            return bound.last();
        };

        let receives = |id: &ObjectId| match self.datagrams(*id) {
            Some(datagrams) => datagrams.other.as_ref().is_none_or(|other| other == source),
            None => self.listens(*id),
        };
        let ranked = bound.filter(receives).filter_map(|id| {
            let (socket, own) = self.bound_ip(id)?;
            let is_connected = self.datagrams(id).is_some_and(|it| it.other.is_some());
            socket
                .covers(own, ip)
                .then_some(((is_connected, own == ip), id))
        });
        let mut ranked: Vec<_> = ranked.collect();
        let best = ranked.iter().max()?.0;
        ranked.retain(|(rank, _)| *rank == best);

        let last = ranked.last()?.1;
        if !self
            .socket(last)
            .ok()?
            .is_on(libc::SOL_SOCKET, libc::SO_REUSEPORT)
        {
            return Some(last);
        }
        let port = source.ip_and_port().map_or(0, |(_, port)| port);
        let chosen = self.latencies.below(ranked.len() as u64, port.into(), 0);
        Some(ranked[chosen as usize].1)
    }
}
