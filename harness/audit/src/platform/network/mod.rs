//! The network of a cluster: the nodes' addresses, and the transport that partitions and disturbs their links.
//!
//! | transport | used for | works on |
//! |---|---|---|
//! | `proxy` | real time, on loopback | TCP streams |
//! | `switch` | real time, with a network namespace for each node | IP packets |
//! | `firewall` | remote hosts | nftables rules; partitions only |
//! | `virtual_links` | virtual time | the world's own sockets |

pub(crate) mod addresses;
mod bypass;
mod firewall;
mod proxy;
mod switch;
mod virtual_links;

use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::plan::nemesis::{Grudge, PacketRates};
use tribunal_engine::run::system::{Cut, Disturb};
use tribunal_histories::NodeId;
use tribunal_virtual_time::hosts::{self, NOWHERE};

use self::addresses::{bind_mount, free_ports, register_host_names, show_own_host_names};
use self::bypass::{Bypass, FirstBypass, unproxied_ports};
use self::firewall::Firewall;
use self::proxy::PeerConnections;
use self::switch::Hosts;
use self::virtual_links::VirtualLinks;
use super::hosts::host_of_node;
use super::process::netns::NetworkHost;
use super::process::owner::Processes;
use crate::config::network_kind::NetworkKind;
use crate::config::topology::{Addresses, ProcessOwner, RemoteHost};
use crate::relay::{Relay, Traffic};

/// The first port of a node that has its own address.
const FIRST_PORT: u16 = 7_001;

/// What every kind of network is built from.
pub(crate) struct NetworkSetup<'a> {
    pub(crate) nodes: usize,
    /// The number of ports of each node.
    pub(crate) ports: usize,
    /// For each node, if the nodes are in groups: the addresses that it must have, and its host names.
    pub(crate) named: Vec<(Vec<Ipv4Addr>, String)>,
    pub(crate) seed: u64,
    /// The folder of the run.
    pub(crate) folder: &'a Path,
    pub(crate) processes: &'a Processes,
}

impl NetworkSetup<'_> {
    /// Returns the first address of each host in a network of namespaces.
    fn hosts(&self) -> impl Iterator<Item = (Option<ProcessOwner>, Ipv4Addr)> {
        let is_free = |address: &Ipv4Addr| !self.named.iter().any(|it| it.0.contains(address));
        switch::addresses(self.nodes)
            .enumerate()
            .map(move |(index, (owner, usual))| {
                let fixed = self.named.get(index).and_then(|it| it.0.first().copied());
                // If the file has taken 10.0.0.2, its usual host gets 10.0.1.2.
                let mut others = (usual..=Ipv4Addr::BROADCAST).step_by(256);
                (
                    owner,
                    fixed.or_else(|| others.find(is_free)).unwrap_or(usual),
                )
            })
    }

    /// Returns the lines of `/etc/hosts` for the nodes of groups.
    fn host_names(&self) -> String {
        self.hosts()
            .zip(&self.named)
            .map(|((_, address), (_, names))| format!("{address} {names}\n"))
            .collect()
    }

    /// Returns the addresses of nodes that each have their own host, and so can all use the same ports.
    fn separate_addresses(&self, hosts: impl Iterator<Item = Ipv4Addr>) -> Addresses {
        let listen = vec![Vec::from_iter((FIRST_PORT..).take(self.ports)); self.nodes];
        Addresses::direct(hosts.take(self.nodes).collect(), listen)
    }

    /// Returns the addresses of nodes that share the loopback address, and so need distinct ports.
    fn loopback_addresses(&self) -> io::Result<Addresses> {
        let mut free = free_ports(self.ports * self.nodes)?.into_iter();
        let of_node = |_| free.by_ref().take(self.ports).collect();
        let listen: Vec<Vec<u16>> = (0..self.nodes).map(of_node).collect();
        Ok(Addresses::direct(
            vec![Ipv4Addr::LOCALHOST; self.nodes],
            listen,
        ))
    }
}

#[derive(Debug)]
pub(crate) struct Network {
    /// The current partitions and packet faults.
    relay: Relay,
    pub(crate) addresses: Addresses,
    transport: Transport,
}

/// The mechanism that applies network faults.
#[derive(Debug)]
enum Transport {
    Proxy {
        bypass: FirstBypass,
        peers: PeerConnections,
        has_cut: bool,
        processes: Processes,
    },
    Switch {
        hosts: Hosts,
    },
    Firewall(Firewall),
    World(VirtualLinks),
}

impl Network {
    /// Starts a network on loopback, with a proxy in front of each port.
    pub(crate) fn proxied(setup: &NetworkSetup<'_>) -> io::Result<Self> {
        let (relay, mut addresses) = (Relay::new(setup.seed), setup.loopback_addresses()?);
        let peers = PeerConnections::default();
        let (proxy_ports, bypass) =
            proxy::start(&relay, &addresses.listen, setup.processes, &peers)?;
        addresses.proxy_ports = proxy_ports;
        Ok(Self {
            relay,
            addresses,
            transport: Transport::Proxy {
                bypass,
                peers,
                has_cut: false,
                processes: setup.processes.clone(),
            },
        })
    }

    /// Starts a network namespace for each node. With `capture`, delivered packets are written to `packets.pcap`.
    pub(crate) fn switched(setup: &NetworkSetup<'_>, capture: bool) -> io::Result<Self> {
        register_host_names(setup.folder, &setup.host_names(), bind_mount);
        show_own_host_names();
        let relay = Relay::new(setup.seed);
        let pcap = capture.then(|| setup.folder.join("packets.pcap"));
        let hosts = switch::start(&relay, setup.nodes, setup.processes, pcap.as_deref())?;
        let addresses = setup.separate_addresses(hosts.iter().map(|(_, host)| host.address));
        Ok(Self {
            relay,
            addresses,
            transport: Transport::Switch { hosts },
        })
    }

    /// Uses the existing network between remote hosts.
    pub(crate) fn remote(setup: &NetworkSetup<'_>, hosts: &[RemoteHost]) -> io::Result<Self> {
        let hosts = hosts[..setup.nodes].to_vec();
        let addresses = setup.separate_addresses(hosts.iter().map(|host| host.address));
        let firewall = Firewall::start(hosts).map_err(io::Error::other)?;
        Ok(Self {
            relay: Relay::new(setup.seed),
            addresses,
            transport: Transport::Firewall(firewall),
        })
    }

    /// Uses the network of the world that this process runs in.
    pub(crate) fn in_world(setup: &NetworkSetup<'_>, kind: NetworkKind) -> io::Result<Self> {
        let addresses = match kind {
            NetworkKind::Loopback => setup.loopback_addresses()?,
            NetworkKind::Namespaces => {
                register_host_names(setup.folder, &setup.host_names(), hosts::replace);
                for (owner, address) in setup.hosts() {
                    hosts::give_address(owner.map_or(NOWHERE, ProcessOwner::host), address)?;
                }
                for (node, (fixed, _)) in NodeId::all(setup.nodes).zip(&setup.named) {
                    for address in fixed.iter().skip(1) {
                        hosts::give_address(ProcessOwner::Node(node).host(), *address)?;
                    }
                }
                setup.separate_addresses(setup.hosts().map(|(_, address)| address))
            }
        };

        Ok(Self {
            relay: Relay::new(setup.seed),
            addresses,
            transport: Transport::World(VirtualLinks::new(setup.processes.clone())),
        })
    }

    /// Resets the connections that these nodes have with any node. Returns the number of pairs of nodes that had one.
    pub(crate) fn reset(&self, nodes: &BTreeSet<NodeId>) -> io::Result<u64> {
        let all = NodeId::all(self.addresses.hosts.len());
        let pairs = all.flat_map(|one| NodeId::all(one.index()).map(move |other| (one, other)));

        let mut count = 0;
        for (one, other) in pairs.filter(|it| nodes.contains(&it.0) || nodes.contains(&it.1)) {
            count += u64::from(match &self.transport {
                Transport::World(_) => hosts::reset(host_of_node(one), host_of_node(other))?,
                Transport::Proxy { peers, .. } => peers.reset(one, other),
                Transport::Switch { .. } | Transport::Firewall(_) => {
                    return Err(io::ErrorKind::Unsupported.into());
                }
            });
        }
        Ok(count)
    }

    /// Returns the traffic so far.
    pub(crate) fn traffic(&self) -> Traffic {
        match &self.transport {
            Transport::World(links) => links.traffic(),
            _ => self.relay.traffic(),
        }
    }

    /// Returns how many faults had no effect, by kind.
    pub(crate) fn idle(&self) -> [(&'static str, u64); 2] {
        self.note_effects();
        self.relay.idle()
    }

    /// Adds the messages that faults have hit so far to the evidence.
    pub(crate) fn count_effects(&self, evidence: &mut Evidence) {
        self.note_effects();
        self.relay.count_effects(evidence);
    }

    /// Records whether the current faults have affected any packet. The proxies and the switch record that themselves.
    fn note_effects(&self) {
        let conditions = self.relay.carrier().conditions;
        match &self.transport {
            Transport::Firewall(firewall) => {
                conditions
                    .borrow()
                    .cuts
                    .note_effect(firewall.newly_dropped());
            }
            Transport::World(links) => links.note_effects(&conditions.borrow()),
            _ => {}
        }
    }

    /// Returns the network namespace in which the programs of an owner start, if owners have their own.
    pub(crate) fn host(&self, owner: Option<ProcessOwner>) -> Option<Arc<NetworkHost>> {
        let Transport::Switch { hosts } = &self.transport else {
            return None;
        };
        let found = hosts.iter().find(|(other, _)| *other == owner);
        found.map(|(_, host)| Arc::clone(host))
    }

    /// Takes the reason why a partition could not be applied or healed, if there is one.
    pub(crate) fn take_error(&mut self) -> Option<String> {
        match &mut self.transport {
            Transport::Firewall(firewall) => firewall.take_error(),
            _ => None,
        }
    }

    /// Looks for a connection that bypasses the current partition, before that ends. The proxies look too, but on a busy
    /// machine a short partition may be over before they have had their turn.
    fn look_for_bypass(&self) {
        let Transport::Proxy {
            bypass, processes, ..
        } = &self.transport
        else {
            return;
        };
        let cuts = self.relay.carrier().conditions.borrow().cuts.now.clone();
        if !cuts.is_empty()
            && bypass.get().is_none()
            && let Some(found) = Bypass::find(processes, &cuts)
        {
            bypass.get_or_init(|| found);
        }
    }

    /// Describes a connection that bypassed a partition, if one was found. `ports` has the names of the ports.
    pub(crate) fn bypass(&self, ports: &[String]) -> Option<String> {
        let Transport::Proxy {
            bypass,
            has_cut: true,
            ..
        } = &self.transport
        else {
            return None;
        };
        match bypass.get() {
            Some(found) => Some(found.explanation(&self.addresses.listen, ports)),
            None => unproxied_ports(&self.addresses, self.traffic().between_nodes > 0),
        }
    }

    /// Returns whether faults affect only the traffic that passes through proxies.
    pub(crate) fn has_proxies(&self) -> bool {
        matches!(self.transport, Transport::Proxy { .. })
    }
}

impl Cut for Network {
    fn cut(&mut self, grudge: &Grudge) {
        self.note_effects();
        self.look_for_bypass();
        Cut::cut(&mut self.relay, grudge);

        match &mut self.transport {
            Transport::World(links) => links.cut(grudge),
            Transport::Firewall(firewall) => firewall.cut(grudge),
            Transport::Proxy { has_cut, .. } => *has_cut |= grudge.links().next().is_some(),
            Transport::Switch { .. } => {}
        }
    }
}

impl Disturb for Network {
    fn disturb(&mut self, rates: PacketRates) {
        self.note_effects();
        self.relay.disturb(rates);
        if let Transport::World(links) = &self.transport {
            links.disturb(rates);
        }
    }
}
