//! The network between hosts. It carries their packets, and loses, delays, duplicates and cuts them.
//!
//! Everything that nodes and clients send passes through it, whatever the protocol. A packet goes to the host that has
//! its address: there is no multicast and no IPv6.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::runtime::Handle;
use tribunal_histories::NodeId;

use crate::config::topology::ProcessOwner;
use crate::platform::process::netns::NetworkHost;
use crate::platform::process::owner::Processes;
use crate::relay::{Carrier, LinkEnds, Relay};

const PACKET_BYTES_MAX: usize = 1 << 16;

/// The last number of the first client's address. For the first node, it is 1.
const CLIENTS: u8 = 101;

/// The last number of the address from which nodes are watched.
const WATCH: u8 = 201;

/// How long a thread without packets sleeps before it checks whether it should end.
const POLL_TIMEOUT: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// The hosts of the nodes, the hosts of their clients, and a host without an owner that is never cut off.
pub(crate) type Hosts = Vec<(Option<ProcessOwner>, Arc<NetworkHost>)>;

struct Switch {
    hosts: Hosts,
    carrier: Carrier,
    processes: Processes,
    packets: AtomicU64,
    capture: Option<Mutex<BufWriter<File>>>,
}

/// Returns the addresses of the nodes, of their clients, and of the host that is never cut off.
pub(crate) fn addresses(nodes: usize) -> impl Iterator<Item = (Option<ProcessOwner>, Ipv4Addr)> {
    let nodes = NodeId::all(nodes).zip(0..);
    let of_clients = nodes.clone();
    let of_clients = of_clients.map(|(node, n)| (Some(ProcessOwner::Client(node)), CLIENTS + n));
    let of_nodes = nodes.map(|(node, n)| (Some(ProcessOwner::Node(node)), 1 + n));
    let all = of_nodes.chain(of_clients).chain([(None, WATCH)]);
    all.map(|(owner, last)| (owner, Ipv4Addr::new(10, 0, 0, last)))
}

/// Starts a host for each node and one for its clients, and carries their packets as long as the relay
/// exists. If a file is given, packets that arrive are also written to it.
pub(crate) fn start(
    relay: &Relay,
    nodes: usize,
    processes: &Processes,
    capture: Option<&Path>,
) -> io::Result<Hosts> {
    let hosts = addresses(nodes).map(|(owner, address)| {
        let host = NetworkHost::new(address)?;
        Ok((owner, Arc::new(host)))
    });

    let switch = Arc::new(Switch {
        hosts: hosts.collect::<io::Result<_>>()?,
        carrier: relay.carrier(),
        processes: processes.clone(),
        packets: AtomicU64::new(0),
        capture: capture.map(begin_capture).transpose()?.map(Mutex::new),
    });

    let timers = relay.run(|| Ok(Handle::current()))?;

    // A thread reads the packets of each host, and timers deliver the late ones.
    for from in 0..switch.hosts.len() {
        let (switch, timers) = (Arc::clone(&switch), timers.clone());
        std::thread::spawn(move || switch.listen(from, &timers));
    }
    Ok(switch.hosts.clone())
}

impl Switch {
    fn listen(self: &Arc<Self>, from: usize, timers: &Handle) {
        let device = &self.hosts[from].1.device;
        let mut buffer = vec![0; PACKET_BYTES_MAX];
        while !self.carrier.is_over() {
            match rustix::io::read(device, &mut buffer) {
                Ok(length) => self.carry(from, &buffer[..length], timers),
                Err(_) => {
                    let mut waits = [PollFd::new(device, PollFlags::IN)];
                    let _ = poll(&mut waits, Some(&POLL_TIMEOUT));
                }
            }
        }
    }

    fn carry(self: &Arc<Self>, from: usize, packet: &[u8], timers: &Handle) {
        let Some(to) = self.receiver(packet) else {
            return;
        };
        let (sender, receiver) = (self.hosts[from].0, self.hosts[to].0);
        let number = self.packets.fetch_add(1, Ordering::Relaxed);
        let place = |owner: Option<ProcessOwner>| self.processes.cut_with(owner?);
        let conditions = self.carrier.conditions.borrow();
        // A node and its clients count as one place, so they are never cut off from each other.
        let is_cut = |(from, to): LinkEnds| from != to && !conditions.lets_pass((from, to));
        if place(sender).zip(place(receiver)).is_some_and(is_cut) {
            return self.carrier.count(|traffic| traffic.cut += 1);
        }

        let link = (from * self.hosts.len() + to) as u64;
        let copies = conditions.copies(self.carrier.seed, link, number);
        let is_node = |end| matches!(end, Some(ProcessOwner::Node(_)));
        let is_between_nodes = is_node(sender) && is_node(receiver);
        let count = copies.len() as u64;
        self.carrier.count(|traffic| {
            traffic.passed += count;
            traffic.between_nodes += count * u64::from(is_between_nodes);
            traffic.lost += u64::from(count == 0);
            traffic.duplicated += count.saturating_sub(1);
        });
        for delay in copies {
            if delay.is_zero() {
                self.deliver(to, packet);
                continue;
            }
            let (switch, packet) = (Arc::clone(self), packet.to_vec());
            timers.spawn(async move {
                tokio::time::sleep(delay).await;
                switch.deliver(to, &packet);
            });
        }
    }

    fn receiver(&self, packet: &[u8]) -> Option<usize> {
        // The destination address of an IPv4 packet.
        let address = packet.get(16..20).filter(|_| packet[0] >> 4 == 4)?;
        let mut hosts = self.hosts.iter();
        hosts.position(|(_, host)| host.address.octets() == *address)
    }

    fn deliver(&self, to: usize, packet: &[u8]) {
        if let Some(capture) = &self.capture {
            let now = SystemTime::now().duration_since(UNIX_EPOCH);
            let mut file = capture.lock().unwrap_or_else(PoisonError::into_inner);
            // If the capture cannot be written, the run continues without it.
            let _ = write_packet(&mut *file, now.unwrap_or_default(), packet);
        }
        // If the device cannot take the packet, the packet is lost, as on a real network.
        let _ = rustix::io::write(&self.hosts[to].1.device, packet);
    }
}

/// Creates a file of packets that Wireshark and tcpdump can read. It has version 2.4, times in microseconds, and whole
/// packets that begin with their IP headers (`LINKTYPE_RAW`).
fn begin_capture(path: &Path) -> io::Result<BufWriter<File>> {
    let mut file = BufWriter::new(File::create(path)?);
    write_numbers(&mut file, [0xa1b2_c3d4, 4 << 16 | 2, 0, 0, 65_535, 101])?;
    Ok(file)
}

/// Appends a packet. `time` is the time since 1970.
fn write_packet(file: &mut impl Write, time: Duration, packet: &[u8]) -> io::Result<()> {
    let length = packet.len() as u32;
    let seconds = time.as_secs() as u32;
    write_numbers(file, [seconds, time.subsec_micros(), length, length])?;
    file.write_all(packet)
}

fn write_numbers<const N: usize>(file: &mut impl Write, numbers: [u32; N]) -> io::Result<()> {
    file.write_all(numbers.map(u32::to_le_bytes).as_flattened())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_captured_packet_has_its_time_and_its_length() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("packets.pcap");
        let mut file = begin_capture(&path).unwrap();
        write_packet(&mut file, Duration::from_micros(3_000_007), b"abc").unwrap();
        drop(file);
        let bytes = std::fs::read(path).unwrap();
        assert_eq!(bytes[..8], [0xd4, 0xc3, 0xb2, 0xa1, 2, 0, 4, 0]);
        let packet = [3_u32, 7, 3, 3].map(u32::to_le_bytes).concat();
        assert_eq!(bytes[24..], [&packet, &b"abc"[..]].concat());
    }
}
