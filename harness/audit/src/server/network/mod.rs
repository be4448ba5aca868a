//! The network of a subject: either all nodes are on loopback, each behind a proxy, or each node has its own address.

pub(super) mod addresses;
mod bypass;
mod firewall;
mod proxy;
mod switch;
mod virtual_links;

use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use tribunal_engine::nemesis::{Grudge, PacketRates};
use tribunal_engine::system::{Cut, Disturb};
use tribunal_virtual_time::hosts::{self, NOWHERE};

use self::addresses::{Addresses, free_ports, name_nodes};
use self::bypass::FirstBypass;
use self::firewall::Firewall;
use self::switch::Hosts;
use self::virtual_links::VirtualLinks;
use super::namespaces::NetworkKind;
use super::process::netns::NetworkHost;
use super::process::owner::{ProcessOwner, Processes};
use super::process::remote::RemoteHost;
use crate::relay::{Relay, Traffic};
use crate::world::is_in_world;

/// The first port. If nodes have their own addresses, each node uses the same ports.
const FIRST_PORT: u16 = 7_001;

/// Returns the ports of each node if nodes have their own addresses.
fn same_ports(nodes: usize, ports: usize) -> Vec<Vec<u16>> {
    vec![Vec::from_iter((FIRST_PORT..).take(ports)); nodes]
}

/// Finds ports for each node if nodes share an address.
fn different_ports(nodes: usize, ports: usize) -> io::Result<Vec<Vec<u16>>> {
    let mut free = free_ports(ports * nodes)?.into_iter();
    let of_node = |_| free.by_ref().take(ports).collect();
    Ok((0..nodes).map(of_node).collect())
}

#[derive(Debug)]
pub(super) struct Network {
    /// The conditions between nodes.
    relay: Relay,
    /// In virtual time, the links that apply these conditions.
    links: Option<VirtualLinks>,
    pub(super) addresses: Addresses,
    /// The hosts, beginning with those of the nodes. Empty if all nodes are on this machine.
    hosts: Hosts,
    /// The rules that cut links between other machines, if nodes live on such.
    firewall: Option<Firewall>,
    /// Why a link could not be cut, or healed.
    pub(super) uncut: Option<String>,
    /// A connection that bypassed a cut, if there was one. If we carry every packet, there can be none.
    pub(super) bypass: FirstBypass,
}

impl Network {
    /// Starts the network for `nodes` nodes with `ports` ports each.
    ///
    /// If a capture is wanted, the packets that arrive are written to a file in this folder.
    pub(super) fn start(
        kind: NetworkKind,
        (nodes, ports): (usize, usize),
        relay: Relay,
        (folder, captures): (&Path, bool),
        processes: &Processes,
    ) -> io::Result<Self> {
        if is_in_world() {
            return Self::in_world(kind, (nodes, ports), relay, folder, processes);
        }
        let (listen, proxy_ports, hosts, bypass) = if kind == NetworkKind::Namespaces {
            let packets = captures.then(|| folder.join("packets.pcap"));
            name_nodes(folder);
            let hosts = switch::start(&relay, nodes, processes, packets.as_deref())?;
            let listen = same_ports(nodes, ports);
            (listen.clone(), listen, hosts, Arc::default())
        } else {
            let listen = different_ports(nodes, ports)?;
            let (proxy_ports, bypass) = proxy::start(&relay, &listen, processes)
                .map_err(|error| io::Error::new(error.kind(), format!("the relay: {error}")))?;
            (listen, proxy_ports, Vec::new(), bypass)
        };

        let address = |node: usize| {
            hosts
                .get(node)
                .map_or(Ipv4Addr::LOCALHOST, |(_, host)| host.address)
        };

        Ok(Self {
            addresses: Addresses {
                listen,
                proxy_ports,
                hosts: (0..nodes).map(address).collect(),
            },
            relay,
            links: None,
            hosts,
            firewall: None,
            uncut: None,
            bypass,
        })
    }

    /// Creates such a network in a world, which carries all packets itself.
    fn in_world(
        kind: NetworkKind,
        (nodes, ports): (usize, usize),
        relay: Relay,
        folder: &Path,
        processes: &Processes,
    ) -> io::Result<Self> {
        let (listen, hosts) = match kind {
            NetworkKind::Loopback => {
                let listen = different_ports(nodes, ports)?;
                (listen, vec![Ipv4Addr::LOCALHOST; nodes])
            }
            NetworkKind::Namespaces => {
                name_nodes(folder);
                let addresses = switch::addresses(nodes);
                for (owner, address) in addresses.clone() {
                    hosts::give_address(owner.map_or(NOWHERE, ProcessOwner::host), address)?;
                }
                let of_nodes = addresses.take(nodes).map(|(_, address)| address);
                (same_ports(nodes, ports), of_nodes.collect())
            }
        };
        // Nodes are identified by the ports at which they listen.
        Ok(Self {
            addresses: Addresses {
                proxy_ports: listen.clone(),
                listen,
                hosts,
            },
            links: Some(VirtualLinks::new(processes.clone())),
            relay,
            hosts: Vec::new(),
            firewall: None,
            uncut: None,
            bypass: Arc::default(),
        })
    }

    /// Makes the network of nodes on other machines, each with so many ports.
    pub(super) fn of_hosts(hosts: Vec<RemoteHost>, ports: usize, relay: Relay) -> io::Result<Self> {
        let listen = same_ports(hosts.len(), ports);
        let addresses = hosts.iter().map(|host| host.address).collect();
        let firewall = Firewall::start(hosts).map_err(io::Error::other)?;
        Ok(Self {
            addresses: Addresses {
                proxy_ports: listen.clone(),
                listen,
                hosts: addresses,
            },
            relay,
            links: None,
            hosts: Vec::new(),
            firewall: Some(firewall),
            uncut: None,
            bypass: Arc::default(),
        })
    }

    /// Returns the traffic so far.
    pub(super) fn traffic(&self) -> Traffic {
        match &self.links {
            Some(links) => links.traffic(),
            None => self.relay.traffic(),
        }
    }

    /// Returns how many faults had no effect, by kind.
    pub(super) fn idle(&self) -> [(&'static str, u64); 2] {
        self.note_effects();
        self.relay.idle()
    }

    /// Records whether the current conditions have affected any packet, if something other than the relay applies them.
    fn note_effects(&self) {
        if self.firewall.as_ref().is_some_and(Firewall::has_dropped) {
            self.relay.carrier().conditions.borrow().cuts.note_effect();
        }
        if let Some(links) = &self.links {
            let conditions = self.relay.carrier().conditions;
            links.note_effects(&conditions.borrow());
        }
    }

    /// Returns the host on which to start programs of a node, of the clients beside it, or of no owner. Returns `None`
    /// if it is this machine.
    pub(super) fn host(&self, owner: Option<ProcessOwner>) -> Option<Arc<NetworkHost>> {
        let found = self.hosts.iter().find(|(other, _)| *other == owner);
        found.map(|(_, host)| Arc::clone(host))
    }
}

impl Cut for Network {
    fn cut(&mut self, grudge: &Grudge) {
        self.note_effects();
        Cut::cut(&mut self.relay, grudge);
        if let Some(links) = &self.links {
            links.cut(grudge);
        }
        if let Some(Err(why)) = self.firewall.as_ref().map(|firewall| firewall.cut(grudge)) {
            self.uncut.get_or_insert(why);
        }
    }
}

impl Disturb for Network {
    fn disturb(&mut self, rates: PacketRates) {
        self.note_effects();
        self.relay.disturb(rates);
        if let Some(links) = &self.links {
            links.disturb(rates);
        }
    }
}
