//! Hosts, and what happens to the packets between them.
//!
//! For example, a test program has put process 5 on host 1 and process 9 on host 2, and cuts the link from 1 to 2. The
//! packets that 5 sends are dropped until the cut is healed, and [TCP](super::tcp) repeats them. Those of 9 arrive.
//! Nothing ever goes wrong between processes that were not put on a host.
//!
//! All hosts share the ports of one machine, unless they have addresses. Then 10.0.0.1 and 10.0.0.2 can both listen at
//! port 7001.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use super::power::PowerFailure;
use super::{Address, Kernel, ObjectId, Time};
use crate::draw::KeyedRng;
use crate::hosts::{Host, Lateness, LinkTraffic, NOWHERE};

/// The host that sends, and the host that receives.
pub(super) type LinkEnds = (Host, Host);

/// The shortest time that a packet takes, and how much longer it can take, on the same host. [`FAR`] is for two hosts.
/// Without such delays, transactions would hardly ever overlap.
pub(super) const NEAR: (Time, Time) = (10_000, 20_000);
pub(super) const FAR: (Time, Time) = (100_000, 400_000);

/// How long TCP waits before it sends a lost packet again: the shortest time that Linux waits.
const SENT_AGAIN: Time = 200_000_000;

/// The longest delay of a packet that would be overtaken by others. Within a connection, the others wait for it.
const OVERTAKEN: Time = 20_000_000;

/// The address of the machine that all hosts without an address share.
const SHARED: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 254);

#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    cuts: BTreeSet<LinkEnds>,
    /// False if TCP repeats what it has lost as soon as its link is healed.
    pub(super) backs_off: bool,
    /// The addresses of the hosts that have any.
    addresses: BTreeMap<Host, Vec<Ipv4Addr>>,
    /// The records of the hosts that have a name server.
    pub(crate) names: BTreeMap<Host, Vec<(String, Ipv4Addr)>>,
    lateness: Lateness,
    /// How many of a million datagrams arrive twice.
    pub(crate) duplicated_ppm: u32,
    pub(super) power_failures: BTreeMap<Host, PowerFailure>,
    traffic: BTreeMap<LinkEnds, LinkTraffic>,
}

impl Network {
    /// Gives a host its own address, and thereby its own ports.
    pub(crate) fn give_address(&mut self, host: Host, ip: Ipv4Addr) {
        self.addresses.entry(host).or_default().push(ip);
    }

    pub(crate) fn address_of(&self, host: Host) -> Ipv4Addr {
        self.addresses.get(&host).map_or(SHARED, |own| own[0])
    }

    /// Returns the address at which the servers of a host are reached.
    pub(crate) fn server_address(&self, host: Host) -> Ipv4Addr {
        let own = self.addresses.get(&host).map(|own| own[0]);
        own.unwrap_or(Ipv4Addr::LOCALHOST)
    }

    /// Returns the address that others see when a host sends to `ip`.
    pub(super) fn address_towards(&self, host: Host, ip: IpAddr) -> IpAddr {
        if self.addresses.is_empty() || is_loopback(ip) {
            ip
        } else if let (Some(own), IpAddr::V4(ip)) = (self.addresses.get(&host), ip) {
            // The address with the longest common prefix is the one on the same network.
            let nearest = own.iter().min_by_key(|it| it.to_bits() ^ ip.to_bits());
            nearest.copied().unwrap_or(SHARED).into()
        } else {
            self.address_of(host).into()
        }
    }

    /// Returns whether a link is cut, or one of its hosts has no power.
    pub(super) fn is_cut(&self, link: LinkEnds) -> bool {
        self.is_partitioned(link) || self.lacks_power(link)
    }

    pub(super) fn is_either_way_cut(&self, (one, other): LinkEnds) -> bool {
        self.is_cut((one, other)) || self.is_partitioned((other, one))
    }

    pub(super) fn is_partitioned(&self, link: LinkEnds) -> bool {
        self.cuts.contains(&link)
    }

    /// Returns whether one of two hosts has no power, and is silent towards the other.
    pub(super) fn lacks_power(&self, (one, other): LinkEnds) -> bool {
        let is_silent = |host, peer| {
            let failure = self.power_failures.get(&host);
            failure.is_some_and(|it| it.peers.contains(&peer))
        };
        is_silent(one, other) || is_silent(other, one)
    }

    /// Returns the host that a request to connect reaches if nobody listens.
    pub(super) fn host_at(&self, from: Host, address: &Address) -> Option<Host> {
        let (host, (_, port)) = (self.ports_at(from, address)?, address.ip_and_port()?);
        let mut failures = self.power_failures.iter();
        let owner = failures.find(|(_, it)| host == NOWHERE && it.ports.contains(&port));
        Some(owner.map_or(host, |it| *it.0))
    }

    /// Returns the host whose ports a host uses: itself or, if it has no address, [`NOWHERE`].
    pub(crate) fn ports_of(&self, host: Host) -> Host {
        match self.addresses.contains_key(&host) {
            true => host,
            false => NOWHERE,
        }
    }

    /// Returns the host whose ports a connection to an address reaches. Returns `None` if no host has the address.
    pub(super) fn ports_at(&self, from: Host, address: &Address) -> Option<Host> {
        match address.ip_and_port() {
            // Abstract Unix sockets belong to a network namespace.
            None if matches!(address, Address::Name(_)) => Some(self.ports_of(from)),
            None => Some(NOWHERE),
            Some((ip, _)) if is_loopback(ip) => Some(self.ports_of(from)),
            Some((IpAddr::V6(_), _)) => None,
            Some((IpAddr::V4(ip), _)) if ip.is_multicast() || ip.is_broadcast() => None,
            Some((ip, _)) => {
                let found = self
                    .addresses
                    .iter()
                    .find(|(_, other)| other.iter().any(|it| *it == ip));
                let is_shared = self.addresses.is_empty() || ip == SHARED;
                found
                    .map(|(host, _)| *host)
                    .or(is_shared.then_some(NOWHERE))
            }
        }
    }

    /// Delays packets from now on.
    pub(crate) fn disturb(&mut self, lateness: Lateness) {
        self.lateness = lateness;
    }

    /// Returns what was carried over each link between hosts so far.
    pub(crate) fn traffic(&self) -> Vec<LinkTraffic> {
        self.traffic.values().copied().collect()
    }

    pub(super) fn count(&mut self, link: LinkEnds, count: impl FnOnce(&mut LinkTraffic)) {
        if link == (NOWHERE, NOWHERE) {
            return;
        }
        let (from, to) = link;
        let usual = LinkTraffic {
            from,
            to,
            ..LinkTraffic::default()
        };
        count(self.traffic.entry(link).or_insert(usual));
    }

    /// Returns whether a packet resets its connection. `key` identifies the packet's random decisions.
    pub(super) fn breaks(&self, link: LinkEnds, draws: KeyedRng, key: u64) -> bool {
        let broken_ppm = u64::from(self.lateness.broken_ppm);
        ![link.0, link.1].contains(&NOWHERE) && broken_ppm > draws.below(1_000_000, key, 5)
    }

    /// Returns the delay of each copy of a datagram that arrives: none if it is lost, and two if it is duplicated.
    pub(super) fn copies(&mut self, link: LinkEnds, draws: KeyedRng, key: u64) -> Vec<Time> {
        if link.0 == link.1 {
            return vec![0];
        }
        let happens = |ppm: u32, what| draws.below(1_000_000, key, what) < u64::from(ppm);
        let mut copies = Vec::new();
        if !happens(self.lateness.lost_ppm, 4) {
            let delay = self.delay(link, draws, key);
            copies.push(delay);
            if happens(self.duplicated_ppm, 6) {
                copies.push(delay + draws.below(OVERTAKEN, key, 7));
            }
        }
        if copies != [0] {
            self.count(link, |traffic| traffic.late += 1);
        }
        copies
    }

    /// Returns how much a packet is delayed. `key` identifies the packet's random decisions.
    pub(super) fn delay(&self, link: LinkEnds, draws: KeyedRng, key: u64) -> Time {
        let Lateness {
            lost_ppm,
            overtaken_ppm,
            most_us,
            ..
        } = self.lateness;
        if self.lateness == Lateness::default() || link == (NOWHERE, NOWHERE) {
            return 0;
        }

        let happens = |ppm: u32, what| draws.below(1_000_000, key, what) < u64::from(ppm);
        let mut delay = draws.below(1_000 * most_us + 1, key, 1);
        if happens(overtaken_ppm, 2) {
            delay += draws.below(OVERTAKEN, key, 3);
        }
        if happens(lost_ppm, 4) {
            // A connection loses nothing, because TCP sends a lost packet again.
            delay += SENT_AGAIN;
        }
        delay
    }
}

/// Returns whether an address means the host itself: a loopback address, or the wildcard.
fn is_loopback(ip: IpAddr) -> bool {
    ip.is_unspecified() || ip.is_loopback()
}

impl Kernel {
    /// Cuts exactly these links from now on, and heals the others.
    pub(crate) fn cut(&mut self, links: impl IntoIterator<Item = LinkEnds>) {
        self.network.cuts = links.into_iter().collect();
        self.review_connections();
    }

    pub(super) fn host_of(&self, id: ObjectId) -> Host {
        self.find(id).map_or(NOWHERE, |object| object.host)
    }
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;
    use nix::libc;

    use super::super::TcpState;
    use super::super::tcp::tests::{at, connected_between, settle, socket};
    use super::*;

    #[test]
    fn a_reset_drops_what_a_cut_has_held_back() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.cut([(1, 2)]);
        kernel.write(client, b"held").unwrap();
        kernel.now += 1_000_000;
        kernel.advance();

        assert_eq!(kernel.reset_between(1, 3), Err(Errno::ENOTCONN));
        assert_eq!(kernel.reset_between(2, 1), Ok(()));
        kernel.cut([]);

        for end in [client, server] {
            assert_eq!(kernel.read(end, 9), Err(Errno::ECONNRESET));
        }
        assert_eq!(kernel.read(server, 9), Ok(Vec::new()));
    }

    #[test]
    fn a_cut_holds_one_direction_back_until_it_is_healed() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.cut([(1, 2)]);
        kernel.write(client, b"one ").unwrap();
        kernel.write(client, b"two").unwrap();
        kernel.write(server, b"three").unwrap();
        kernel.now += 1_000_000;
        kernel.advance();
        assert_eq!(kernel.read(server, 9), Err(Errno::EAGAIN));
        assert_eq!(kernel.read(client, 9), Ok(b"three".to_vec()));

        kernel.cut([]);
        settle(&mut kernel);
        assert_eq!(kernel.read(server, 9), Ok(b"one two".to_vec()));
        let held: u64 = kernel.network.traffic().iter().map(|link| link.held).sum();
        assert_eq!(held, 3, "two segments and an acknowledgement");
    }

    #[test]
    fn hosts_with_addresses_have_ports_of_their_own() {
        let mut kernel = Kernel::new(1);
        let at = |ip| at(ip, 80);
        let [first, second, nobody, itself] =
            [0x0a00_0001_u32, 0x0a00_0002, 0x0a00_0003, 0x7f00_0001];
        let socket = |kernel: &mut Kernel, host| socket(kernel, libc::SOCK_STREAM, host);
        kernel.network.give_address(1, first.into());
        kernel.network.give_address(2, second.into());
        let listener = socket(&mut kernel, 2);
        assert_eq!(kernel.bind(listener, at(first)), Err(Errno::EADDRNOTAVAIL));
        kernel.bind(listener, at(0)).unwrap();
        kernel.listen(listener, 8).unwrap();

        let mut reached = |from, ip| {
            let client = socket(&mut kernel, from);
            kernel.connect(client, &at(ip))?;
            settle(&mut kernel);
            Ok(kernel.tcp_state(client))
        };
        assert_eq!(reached(1, nobody), Err(Errno::ENETUNREACH));
        assert!(matches!(reached(1, second), Ok(TcpState::Established)));
        // By a loopback address, a host reaches itself.
        assert!(matches!(reached(2, itself), Ok(TcpState::Established)));
        assert!(matches!(reached(1, itself), Ok(TcpState::Closed)));
    }

    #[test]
    fn hosts_with_addresses_have_their_own_abstract_sockets() {
        let mut kernel = Kernel::new(1);
        let name = Address::Name(b"\0cpg".to_vec());
        let bound = [1_u8, 2].map(|host| {
            kernel
                .network
                .give_address(host.into(), [10, 0, 0, host].into());
            let id = socket(&mut kernel, libc::SOCK_STREAM, host.into());
            kernel.bind(id, name.clone()).unwrap();
            id
        });

        assert_eq!(
            bound.map(|id| kernel.local_receiver(id, &name)),
            bound.map(Ok)
        );
    }

    #[test]
    fn datagrams_are_dropped_by_cuts_and_loss_and_can_be_duplicated() {
        let arrived = |fault: fn(&mut Kernel)| {
            let mut kernel = Kernel::new(1);
            let [sender, receiver] = [1, 2].map(|host| socket(&mut kernel, libc::SOCK_DGRAM, host));
            kernel.bind(receiver, at(0, 53)).unwrap();
            kernel.connect_datagrams(sender, Some(at(0, 53))).unwrap();
            fault(&mut kernel);
            for number in 0..100 {
                kernel.write(sender, &[number]).unwrap();
            }
            settle(&mut kernel);
            kernel.cut([]);
            std::iter::from_fn(|| kernel.read(receiver, 9).ok())
                .flatten()
                .collect::<Vec<u8>>()
        };
        assert_eq!(arrived(|_| {}), (0..100).collect::<Vec<_>>());
        assert!(arrived(|kernel| kernel.cut([(1, 2)])).is_empty());
        assert!(
            (30..70).contains(&arrived(|kernel| kernel.network.lateness.lost_ppm = 500_000).len())
        );
        assert_eq!(
            arrived(|kernel| kernel.network.duplicated_ppm = 1_000_000).len(),
            200
        );
        assert!(!arrived(|kernel| kernel.network.lateness.overtaken_ppm = 500_000).is_sorted());
    }

    #[test]
    fn what_is_lost_comes_later_and_in_its_order() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.network.disturb(Lateness {
            lost_ppm: 1_000_000,
            ..Lateness::default()
        });
        let began = kernel.now;
        kernel.write(client, b"late, ").unwrap();
        kernel.network.disturb(Lateness::default());
        kernel.write(client, b"and behind it").unwrap();
        settle(&mut kernel);
        assert!(kernel.now >= began + SENT_AGAIN);
        assert_eq!(kernel.read(server, 99), Ok(b"late, and behind it".to_vec()));
    }

    #[test]
    fn both_sides_hear_that_a_connection_is_lost() {
        let (mut kernel, client, server) = connected_between(1, 2);
        kernel.network.disturb(Lateness {
            broken_ppm: 1_000_000,
            ..Lateness::default()
        });
        kernel.write(client, b"never arrives").unwrap();
        settle(&mut kernel);
        for end in [client, server] {
            assert_eq!(kernel.read(end, 9), Err(Errno::ECONNRESET));
        }
    }
}
