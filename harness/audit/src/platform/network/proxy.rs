//! Proxies in front of the nodes' ports. Every connection to a node passes through them, so that it can be cut and
//! delayed.
//!
//! A connection is a stream, from which no byte can be left out. So a cut holds everything back until it is healed, as
//! TCP does if packets are dropped and sent again. A lost packet is held back for as long as TCP waits before it sends
//! the packet again. A connection that is opened over a cut link stays silent. Each direction of a connection is its
//! own link, so a one-way cut is exact: requests arrive and answers do not. The kernel tells which process is at the
//! other end ([`Processes`]), and processes that are not ours are not disturbed. While links are cut, we look for
//! connections that bypass the proxies ([`Bypass`]).

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use tribunal_histories::NodeId;

use super::bypass::{Bypass, FirstBypass};
use crate::config::topology::ProcessOwner;
use crate::platform::process::owner::Processes;
use crate::relay::{Carrier, Conditions, LinkEnds, Relay, listen};

/// How long TCP waits before it sends a lost packet again: the shortest time that Linux waits.
const RETRANSMIT_DELAY: Duration = Duration::from_millis(200);

/// The number of pieces that a link holds. After that, its sender has to wait.
const HELD_MAX: usize = 64;

/// The most bytes that are passed on at a time.
const PIECE_BYTES: usize = 16 << 10;

/// While links are cut, the time between two searches for connections that bypass the proxies.
const BYPASS_SCAN_INTERVAL: Duration = Duration::from_millis(200);

/// What all connections share.
#[derive(Clone)]
struct ProxyState {
    carrier: Carrier,
    processes: Processes,
    connections: Arc<AtomicU64>,
    peers: PeerConnections,
}

/// The link of a connection, and the channel that resets it.
type PeerConnection = (LinkEnds, oneshot::Sender<()>);

/// The open connections between nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerConnections(Arc<Mutex<Vec<PeerConnection>>>);

impl PeerConnections {
    fn add(&self, connection: PeerConnection) {
        let mut open = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|it| !it.1.is_closed());
        open.push(connection);
    }

    /// Resets the connections between two nodes. Returns whether there was any.
    pub(crate) fn reset(&self, one: NodeId, other: NodeId) -> bool {
        let mut open = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let between = open.extract_if(.., |it| [(one, other), (other, one)].contains(&it.0));
        between.filter_map(|it| it.1.send(()).ok()).count() > 0
    }
}

/// Starts a proxy for each port at which a node listens or will listen. Returns, for each node and port, the port at
/// which others reach it. Also returns where a connection that bypasses the proxies will be recorded.
pub(crate) fn start(
    relay: &Relay,
    ports: &[Vec<u16>],
    processes: &Processes,
    peers: &PeerConnections,
) -> io::Result<(Vec<Vec<u16>>, FirstBypass)> {
    let shared = ProxyState {
        carrier: relay.carrier(),
        processes: processes.clone(),
        connections: Arc::default(),
        peers: peers.clone(),
    };

    let bypass = FirstBypass::default();
    // The proxies listen before any node starts, because a node is told where to reach the others.
    let proxy_ports = relay.run(|| {
        tokio::spawn(look_for_bypass(shared.clone(), Arc::clone(&bypass)));
        let open = |(node, ports): (NodeId, &Vec<u16>)| {
            let proxy = |port: &u16| {
                let (listener, address) = listen()?;
                tokio::spawn(receive(listener, node, *port, shared.clone()));
                Ok(address.port())
            };
            ports.iter().map(proxy).collect()
        };
        NodeId::all(ports.len()).zip(ports).map(open).collect()
    })?;
    Ok((proxy_ports, bypass))
}

/// Accepts connections to a port of a node.
async fn receive(listener: TcpListener, node: NodeId, port: u16, shared: ProxyState) {
    loop {
        match listener.accept().await {
            Ok((stream, theirs)) => {
                tokio::spawn(carry(stream, theirs, node, port, shared.clone()));
            }
            // Too many files may be open at the moment.
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}

/// Looks for a connection that bypasses the proxies while links are cut. Ends when it has found one, or when the relay
/// is gone.
async fn look_for_bypass(shared: ProxyState, bypass: FirstBypass) -> Option<()> {
    let mut conditions = shared.carrier.conditions.clone();
    while bypass.get().is_none() {
        let is_cut = conditions.wait_for(|conditions| !conditions.cuts.now.is_empty());
        let cuts = is_cut.await.ok()?.cuts.now.clone();
        let processes = shared.processes.clone();
        let find = move || Bypass::find(&processes, &cuts);
        if let Ok(Some(found)) = spawn_blocking(find).await {
            let _ = bypass.set(found);
        }
        tokio::time::sleep(BYPASS_SCAN_INTERVAL).await;
    }
    Some(())
}

/// Carries both directions of a connection until both have ended, or until it is reset.
async fn carry(
    mut stream: TcpStream,
    theirs: SocketAddr,
    node: NodeId,
    port: u16,
    shared: ProxyState,
) -> Option<()> {
    let ours = stream.local_addr().ok()?;
    // This takes a while, so other connections are carried in the meantime.
    let processes = shared.processes.clone();
    let caller = spawn_blocking(move || processes.owner_of_connection([theirs, ours])).await;
    let caller = caller.unwrap_or_default();
    let from = caller.and_then(|caller| shared.processes.cut_with(caller));
    let links = from.filter(|from| *from != node);
    let links = links.map(|from| [(from, node), (node, from)]);
    let mut conditions = shared.carrier.conditions.clone();

    let (resetter, reset) = oneshot::channel();
    if let Some(ProcessOwner::Node(from)) = caller {
        shared.peers.add(((from, node), resetter));
    }

    let mut upstream = None;
    let forward = async {
        // To open a connection, packets must pass in both directions.
        let is_open = conditions.wait_for(|conditions| {
            let mut links = links.iter().flatten();
            links.all(|link| conditions.lets_pass(*link))
        });
        is_open.await.ok()?;

        // If the node is down, it refuses the connection, and we close ours.
        let to_node = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await;
        let to_node = upstream.insert(to_node.ok()?);
        let _best_effort = (stream.set_nodelay(true), to_node.set_nodelay(true));
        let number = shared.connections.fetch_add(1, Ordering::Relaxed);
        let (from_them, to_them) = stream.split();
        let (from_node, to_node) = to_node.split();
        let direction = |way: usize| Direction {
            link: links.map(|links| links[way]),
            caller,
            key: 2 * number + way as u64,
            carrier: shared.carrier.clone(),
        };
        tokio::join!(
            direction(0).pass(from_them, to_node),
            direction(1).pass(from_node, to_them),
        );
        Some(())
    };
    tokio::select! {
        biased;
        Ok(()) = reset => {}
        ended = forward => return ended,
    }

    // Closing a socket with this option sends RST instead of FIN.
    stream.set_zero_linger().ok()?;
    upstream?.set_zero_linger().ok()
}

/// One direction of a connection.
struct Direction {
    /// The link that it is part of, if that can be cut.
    link: Option<LinkEnds>,
    /// The owner of the process that opened the connection. Connections of processes that are not ours are not
    /// disturbed.
    caller: Option<ProcessOwner>,
    /// The key on which its random decisions depend.
    key: u64,
    carrier: Carrier,
}

/// A piece of a stream, and the earliest time at which it may be passed on. An empty piece is the end of the stream.
type Piece = (Instant, Vec<u8>);

impl Direction {
    async fn pass(self, from: ReadHalf<'_>, to: WriteHalf<'_>) {
        let (pieces, held) = mpsc::channel(HELD_MAX);
        tokio::join!(self.take(from, pieces), self.deliver(to, held));
    }

    /// Reads what is sent, and decides when it may arrive. The end of a stream is delayed like everything else.
    async fn take(&self, mut from: ReadHalf<'_>, pieces: mpsc::Sender<Piece>) {
        let mut due = Instant::now();
        for number in 0.. {
            let mut bytes = vec![0; PIECE_BYTES];
            let length = from.read(&mut bytes).await.unwrap_or(0);
            bytes.truncate(length);
            // A stream keeps its order.
            due = due.max(Instant::now() + self.delay(number));
            if pieces.send((due, bytes)).await.is_err() || length == 0 {
                return;
            }
        }
    }

    fn delay(&self, number: u64) -> Duration {
        if self.caller.is_none() {
            return Duration::ZERO;
        }
        let (conditions, seed) = (&self.carrier.conditions, self.carrier.seed);
        let copies = conditions.borrow().copies(seed, self.key, number);
        copies.into_iter().min().unwrap_or_else(|| {
            self.carrier.count(|traffic| traffic.lost += 1);
            RETRANSMIT_DELAY
        })
    }

    /// Passes on what is due while the link is not cut, until one of the ends or the relay is gone.
    async fn deliver(&self, mut to: WriteHalf<'_>, mut held: mpsc::Receiver<Piece>) -> Option<()> {
        let mut conditions = self.carrier.conditions.clone();
        let is_between_nodes = matches!(self.caller, Some(ProcessOwner::Node(_)));
        while let Some((due, bytes)) = held.recv().await {
            // A timer rounds up to a millisecond or two, which would be an unwanted delay.
            if due > Instant::now() {
                tokio::time::sleep_until(due).await;
            }
            let is_open = |now: &Conditions| self.link.is_none_or(|link| now.lets_pass(link));
            conditions.wait_for(is_open).await.ok()?;
            if bytes.is_empty() {
                // The stream is closed in this direction.
                return to.shutdown().await.ok();
            }
            to.write_all(&bytes).await.ok()?;
            self.carrier.count(|traffic| {
                traffic.passed += 1;
                traffic.between_nodes += u64::from(is_between_nodes);
            });
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream as Stream};

    use tribunal_engine::plan::nemesis::PacketRates;

    use super::*;

    const SOON: Duration = Duration::from_secs(5);
    const SILENCE: Duration = Duration::from_millis(100);
    const N1: NodeId = NodeId(0);
    const N2: NodeId = NodeId(1);

    /// Returns a relay between two nodes, and both ends of a connection to the second node. This process counts as the
    /// first node, or as one of its clients.
    fn connected(owner: ProcessOwner, is_client_cut: bool) -> (Relay, Stream, Stream) {
        connected_with(owner, is_client_cut, &PeerConnections::default())
    }

    fn connected_with(
        owner: ProcessOwner,
        is_client_cut: bool,
        peers: &PeerConnections,
    ) -> (Relay, Stream, Stream) {
        let processes = Processes::new(is_client_cut);
        processes.began(std::process::id(), owner);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let relay = Relay::new(7);
        let ports = [vec![1], vec![port]];
        let (proxy_ports, _) = start(&relay, &ports, &processes, peers).unwrap();
        let here = Stream::connect((Ipv4Addr::LOCALHOST, proxy_ports[1][0])).unwrap();
        let (there, _) = listener.accept().unwrap();
        (relay, here, there)
    }

    fn hears(stream: &mut Stream, timeout: Duration) -> Option<u8> {
        stream.set_read_timeout(Some(timeout)).unwrap();
        let mut byte = [0];
        stream.read_exact(&mut byte).ok().map(|()| byte[0])
    }

    #[test]
    fn a_cut_holds_one_direction_back_until_it_is_healed() {
        let (relay, mut here, mut there) = connected(ProcessOwner::Node(N1), true);
        here.write_all(&[1]).unwrap();
        assert_eq!(hears(&mut there, SOON), Some(1));
        relay.cut([(N2, N1)]);
        here.write_all(&[2]).unwrap();
        there.write_all(&[3]).unwrap();
        assert_eq!(hears(&mut there, SOON), Some(2), "only one way is cut");
        assert_eq!(hears(&mut here, SILENCE), None);
        relay.cut([]);
        assert_eq!(hears(&mut here, SOON), Some(3), "a stream loses nothing");
        drop(there);
        assert_eq!(here.read(&mut [0]).unwrap(), 0, "the end arrives too");
        let traffic = relay.traffic();
        assert_eq!((traffic.passed, traffic.between_nodes), (3, 3));
    }

    #[test]
    fn a_reset_drops_held_bytes_and_spares_clients() {
        let peers = PeerConnections::default();
        let _of_client = connected_with(ProcessOwner::Client(N1), true, &peers);
        assert!(!peers.reset(N1, N2));

        let (relay, mut here, mut there) = connected_with(ProcessOwner::Node(N1), true, &peers);
        here.write_all(&[1]).unwrap();
        assert_eq!(hears(&mut there, SOON), Some(1));
        relay.cut([(N1, N2)]);
        here.write_all(&[2]).unwrap();

        assert!(peers.reset(N2, N1));
        for end in [&mut here, &mut there] {
            end.set_read_timeout(Some(SOON)).unwrap();
            assert_eq!(
                end.read(&mut [0]).unwrap_err().kind(),
                io::ErrorKind::ConnectionReset
            );
        }
    }

    #[test]
    fn clients_are_cut_with_the_node_that_they_are_beside_unless_that_is_not_wanted() {
        for (is_client_cut, timeout) in [(true, SILENCE), (false, SOON)] {
            let client = ProcessOwner::Client(N1);
            let (relay, mut here, mut there) = connected(client, is_client_cut);
            relay.cut([(N1, N2)]);
            here.write_all(&[1]).unwrap();
            assert_eq!(hears(&mut there, timeout).is_none(), is_client_cut);
            assert_eq!(relay.traffic().between_nodes, 0);
        }
    }

    #[test]
    fn what_is_delayed_arrives_later_and_in_order() {
        let (relay, mut here, mut there) = connected(ProcessOwner::Node(N1), true);
        relay.disturb(PacketRates {
            loss_ppm: 1_000_000,
            ..PacketRates::default()
        });
        let began = Instant::now();
        (0..5).for_each(|number| here.write_all(&[number]).unwrap());
        let received = [(); 5].map(|()| hears(&mut there, SOON).unwrap());
        assert_eq!(received, [0, 1, 2, 3, 4]);
        assert!(began.elapsed() >= RETRANSMIT_DELAY);
        assert!(relay.traffic().lost >= 1);
    }
}
