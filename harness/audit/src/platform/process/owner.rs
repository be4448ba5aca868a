//! Finds out which node or client a process belongs to: the processes that we started, those that these have started,
//! and those that carry our mark.
//!
//! This makes it possible to kill a node with everything that it has started. It also tells the proxies who is at the
//! other end of a connection: the kernel names the socket, and the socket's process has an owner. Children are
//! identified by their parents and their process group. Daemons leave both, but keep a variable in their environment,
//! unless they overwrite it, as programs do that change their title.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use procfs::net::{TcpNetEntry, TcpState, UdpState, tcp, tcp6};
use procfs::process::{Process, all_processes};
use rustix::process::{Pid, Signal, kill_process};
use tribunal_histories::NodeId;
use tribunal_virtual_time::hosts::{self, Host};
use tribunal_virtual_time::nodes::{self, OpenPort};

use super::sock_diag;
use crate::config::topology::{NODES_MAX, ProcessOwner};
use crate::platform::hosts::{host_of_clients, host_of_node};

pub(crate) const VARIABLE: &str = "TRIBUNAL_PROCESS";

impl ProcessOwner {
    /// Returns the host of its processes in virtual time.
    pub(crate) fn host(self) -> Host {
        match self {
            Self::Node(node) => host_of_node(node),
            Self::Client(node) => host_of_clients(node),
        }
    }
}

/// The processes of one run.
#[derive(Clone, Debug)]
pub(crate) struct Processes {
    run: String,
    /// The processes that we started ourselves.
    known: Arc<Mutex<BTreeMap<i32, ProcessOwner>>>,
    /// The other processes that have opened connections, and may open more.
    callers: Arc<Mutex<Vec<Caller>>>,
    /// True if clients are cut off together with their node.
    is_client_cut: bool,
    /// True if the processes run in a world, where each must be placed on its owner's host.
    pub(super) in_world: bool,
}

/// A process of ours that we have not started ourselves.
#[derive(Clone, Copy, Debug)]
struct Caller {
    process: i32,
    /// Tells it from a later process with the same number.
    started: u64,
    owner: ProcessOwner,
}

impl Caller {
    fn exists(&self) -> bool {
        start_of(self.process) == Some(self.started)
    }
}

static RUNS: AtomicU64 = AtomicU64::new(0);

impl Processes {
    pub(crate) fn new(is_client_cut: bool) -> Self {
        let number = RUNS.fetch_add(1, Ordering::Relaxed);
        Self {
            run: format!("{}-{number}", std::process::id()),
            known: Arc::default(),
            callers: Arc::default(),
            is_client_cut,
            in_world: false,
        }
    }

    /// Like [`new`](Self::new), for a run in virtual time.
    pub(crate) fn in_world(is_client_cut: bool) -> Self {
        Self {
            in_world: true,
            ..Self::new(is_client_cut)
        }
    }

    /// Returns the node with which a process is cut off. Returns `None` for a client if clients are never cut off.
    pub(crate) fn cut_with(&self, owner: ProcessOwner) -> Option<NodeId> {
        let is_cut = self.is_client_cut || matches!(owner, ProcessOwner::Node(_));
        is_cut.then(|| owner.place())
    }

    /// Returns the mark that the owner's processes carry in their environment.
    pub(crate) fn mark(&self, owner: ProcessOwner) -> String {
        format!("{}/{owner}", self.run)
    }

    /// Records that a process has started. It has done nothing yet.
    pub(crate) fn began(&self, process: u32, owner: ProcessOwner) {
        if self.in_world {
            // Every world has such hosts, so this cannot fail.
            let _ = hosts::place(process, owner.host());
        }
        self.lock().insert(process.cast_signed(), owner);
    }

    pub(crate) fn ended(&self, process: u32) {
        self.lock().remove(&process.cast_signed());
    }

    /// Sends a signal to every process of a node, even to daemons.
    pub(crate) fn signal(&self, node: NodeId, signal: Signal) {
        if self.in_world && [Signal::KILL, Signal::STOP, Signal::CONT].contains(&signal) {
            // The supervisor knows the processes of each host, so this cannot fail.
            let _ = nodes::signal(host_of_node(node), signal.as_raw());
            return;
        }
        for process in self.of(node).into_iter().filter_map(Pid::from_raw) {
            // A process that has ended in the meantime needs no signal.
            let _ = kill_process(process, signal);
        }
    }

    pub(crate) fn of(&self, node: NodeId) -> Vec<i32> {
        let mut all = self.all();
        all.retain(|(_, owner)| *owner == ProcessOwner::Node(node));
        all.into_iter().map(|(process, _)| process).collect()
    }

    /// Returns the processes of a node that this process has not started itself.
    pub(super) fn descendants(&self, node: NodeId) -> Vec<Pid> {
        let mut all = self.of(node);
        all.retain(|process| !self.lock().contains_key(process));
        all.into_iter().filter_map(Pid::from_raw).collect()
    }

    /// Returns the running programs of a node, such as `redis-server (pid 4711)`.
    pub(crate) fn running(&self, node: NodeId) -> Vec<String> {
        let running = self.of(node).into_iter().filter_map(|process| {
            let stat = Process::new(process).ok()?.stat().ok()?;
            // A process that has ended is still listed until its parent has asked for its exit code.
            let is_over = ['Z', 'X'].contains(&stat.state);
            (!is_over).then(|| format!("{} (pid {process})", stat.comm))
        });
        running.collect()
    }

    /// Returns the owner of the process at the first of these two ends of a connection. Returns `None` if the process
    /// is not ours.
    pub(crate) fn owner_of_connection(&self, ends: [SocketAddr; 2]) -> Option<ProcessOwner> {
        let ends = ends.map(canonical);
        // A sandbox or a kernel may lack `sock_diag`. A connection without an owner would pass through every partition.
        let inode = sock_diag::inode(ends).ok();
        let inode = inode.or_else(|| inode_in_tables(ends));
        self.owner_of_socket(inode.filter(|inode| *inode != 0)?)
    }

    /// Looks among the likely processes first, because a search of all those of the machine takes much longer.
    fn owner_of_socket(&self, inode: u64) -> Option<ProcessOwner> {
        let has_it = |process| sockets_of(process).any(|it| it == inode);
        let callers = || self.callers.lock().unwrap_or_else(PoisonError::into_inner);

        let known = self.lock().clone();
        if let Some((_, owner)) = known.into_iter().find(|it| has_it(it.0)) {
            return Some(owner);
        }
        let earlier = callers().clone();
        if let Some(caller) = earlier.iter().find(|it| has_it(it.process) && it.exists()) {
            return Some(caller.owner);
        }

        let (process, owner) = self.all().into_iter().find(|it| has_it(it.0))?;
        let mut callers = callers();
        callers.retain(|it| it.process != process && it.exists());
        callers.extend(start_of(process).map(|started| Caller {
            process,
            started,
            owner,
        }));
        Some(owner)
    }

    /// Returns all open sockets with their owners.
    pub(crate) fn sockets(&self) -> Vec<(ProcessOwner, TcpNetEntry)> {
        let inodes = |(process, owner)| sockets_of(process).map(move |inode| (inode, owner));
        let owners: BTreeMap<u64, _> = self.all().into_iter().flat_map(inodes).collect();
        let owned = |socket: TcpNetEntry| Some((*owners.get(&socket.inode)?, socket));
        sockets().filter_map(owned).collect()
    }

    /// Returns the ports at which a node waits for connections or datagrams, in ascending order. In a world, only the
    /// main thread may ask.
    pub(crate) fn open_ports(&self, node: NodeId) -> Vec<OpenPort> {
        let mut ports = if self.in_world {
            nodes::open_ports(host_of_node(node)).unwrap_or_default()
        } else {
            self.of(node).into_iter().flat_map(ports_of).collect()
        };
        ports.sort_by_key(|it| (it.number, it.is_udp, it.ip));
        ports.dedup_by_key(|it| it.number);
        ports
    }

    /// Returns whether a port is one of the node's [open ports](Self::open_ports).
    pub(crate) fn has_port(&self, node: NodeId, number: u16) -> bool {
        if self.in_world {
            return nodes::has_port(host_of_node(node), number);
        }
        self.open_ports(node).iter().any(|it| it.number == number)
    }

    fn all(&self) -> Vec<(i32, ProcessOwner)> {
        let known = self.lock().clone();
        let processes = all_processes().into_iter().flatten().flatten();
        let stats = processes.filter_map(|process| process.stat().ok());
        // For each process, its parent and its group.
        let places = stats.map(|stat| (stat.pid, (stat.ppid, stat.pgrp)));
        let places: BTreeMap<i32, (i32, i32)> = places.collect();
        let owner_of = |process: i32| {
            let mut ancestor = process;
            while let Some((parent, group)) = places.get(&ancestor) {
                if let Some(owner) = known.get(&ancestor).or_else(|| known.get(group)) {
                    return Some(*owner);
                }
                ancestor = *parent;
            }
            let variables = Process::new(process).ok()?.environ().ok()?;
            let mark = variables.get(OsStr::new(VARIABLE))?.to_str()?;
            let mut owners = NodeId::all(NODES_MAX)
                .flat_map(|node| [ProcessOwner::Node(node), ProcessOwner::Client(node)]);
            owners.find(|owner| self.mark(*owner) == mark)
        };

        let owned = |process: &i32| Some((*process, owner_of(*process)?));
        places.keys().filter_map(owned).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<i32, ProcessOwner>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the TCP sockets that a process has open. Some programs open a socket for both versions of IP, for example on
/// the JVM, .NET and Go. Such a socket is in the IPv6 table even if it is connected by IPv4.
fn sockets() -> impl Iterator<Item = TcpNetEntry> {
    let all = tcp().into_iter().chain(tcp6()).flatten();
    let open = all.filter(|socket| socket.inode != 0);
    open.map(|mut socket| {
        socket.local_address = canonical(socket.local_address);
        socket.remote_address = canonical(socket.remote_address);
        socket
    })
}

/// Returns the inode of the socket at the first of two ends of a connection. This takes milliseconds.
fn inode_in_tables(ends: [SocketAddr; 2]) -> Option<u64> {
    let socket = sockets().find(|it| [it.local_address, it.remote_address] == ends);
    socket.map(|it| it.inode)
}

/// Returns when a process has started, in ticks since the machine has.
fn start_of(process: i32) -> Option<u64> {
    Some(Process::new(process).ok()?.stat().ok()?.starttime)
}

/// Returns the open ports of a process, which may be in another network namespace.
fn ports_of(id: i32) -> Vec<OpenPort> {
    let own = Vec::from_iter(sockets_of(id));
    let Some(process) = Process::new(id).ok().filter(|_| !own.is_empty()) else {
        return Vec::new();
    };
    let port = |address: SocketAddr, is_udp| OpenPort {
        number: address.port(),
        ip: address.ip().to_canonical(),
        is_udp,
    };

    let tcp = process.tcp().into_iter().chain(process.tcp6()).flatten();
    let tcp = tcp.filter(|it| it.state == TcpState::Listen && own.contains(&it.inode));
    let udp = process.udp().into_iter().chain(process.udp6()).flatten();
    let udp = udp.filter(|it| it.state == UdpState::Close && own.contains(&it.inode));
    tcp.map(|it| port(it.local_address, false))
        .chain(udp.map(|it| port(it.local_address, true)))
        .collect()
}

/// Returns whether a TCP connection to a port of this machine has ended within about a minute.
pub(crate) fn had_connection(port: u16) -> bool {
    let mut all = tcp().into_iter().chain(tcp6()).flatten();
    all.any(|it| {
        it.state == TcpState::TimeWait
            && [it.local_address.port(), it.remote_address.port()].contains(&port)
    })
}

/// Returns the IPv4 address if it is written as an IPv6 address.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Returns the inodes of the sockets that a process has open. This takes one system call for each file, where
/// [`Process::fd`] takes four.
fn sockets_of(process: i32) -> impl Iterator<Item = u64> {
    let files = fs::read_dir(format!("/proc/{process}/fd"));
    files.into_iter().flatten().flatten().filter_map(|file| {
        let target = fs::read_link(file.path()).ok()?;
        let inode = target.to_str()?.strip_prefix("socket:[")?;
        inode.strip_suffix(']')?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};
    use std::os::fd::OwnedFd;
    use std::process::Command;

    use tribunal_test_needs::needs;

    use super::*;

    /// Returns a listener and a connection to it for each version of IP, and for IPv4 through IPv6 sockets.
    fn connections() -> impl Iterator<Item = (TcpListener, TcpStream)> {
        let four = IpAddr::from(Ipv4Addr::LOCALHOST);
        let mapped = IpAddr::from(Ipv4Addr::LOCALHOST.to_ipv6_mapped());
        let six = IpAddr::from(Ipv6Addr::LOCALHOST);

        let pairs = [(four, four), (four, mapped), (mapped, four), (six, six)];
        pairs.into_iter().filter_map(move |(listen, connect)| {
            let Ok(listener) = TcpListener::bind((listen, 0)) else {
                assert_eq!(listen, six, "only IPv6 may be missing");
                return None;
            };
            let port = listener.local_addr().unwrap().port();
            Some((listener, TcpStream::connect((connect, port)).unwrap()))
        })
    }

    #[test]
    fn netlink_and_the_tables_name_the_same_socket() {
        for (listener, stream) in connections() {
            let (accepted, theirs) = listener.accept().unwrap();
            let [theirs, ours] = [theirs, accepted.local_addr().unwrap()].map(canonical);

            for (socket, ends) in [(&stream, [theirs, ours]), (&accepted, [ours, theirs])] {
                let inode = rustix::fs::fstat(socket).unwrap().st_ino;
                assert_eq!(sock_diag::inode(ends).unwrap(), inode, "{ends:?}");
                assert_eq!(inode_in_tables(ends), Some(inode), "{ends:?}");
            }

            // The first of these has the address of the listener.
            let nobody = SocketAddr::new(ours.ip(), 1);
            for ends in [[ours, nobody], [nobody, ours]] {
                let error = sock_diag::inode(ends).unwrap_err();
                assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "{ends:?}");
                assert_eq!(inode_in_tables(ends), None);
            }
        }
    }

    #[needs(shell)]
    #[test]
    fn a_caller_that_we_have_not_started_is_remembered() {
        let (listener, stream) = connections().next().unwrap();
        let (accepted, theirs) = listener.accept().unwrap();
        let processes = Processes::new(true);
        let owner = || processes.owner_of_connection([theirs, accepted.local_addr().unwrap()]);

        let node = ProcessOwner::Node(NodeId(1));
        let mut daemon = Command::new("sleep")
            .arg("60")
            .env(VARIABLE, processes.mark(node))
            .stdin(OwnedFd::from(stream))
            .spawn()
            .unwrap();
        // A program has its environment only after it has begun.
        while processes.of(NodeId(1)).is_empty() {
            std::thread::yield_now();
        }
        assert_eq!([owner(), owner()], [Some(node); 2]);
        assert_eq!(processes.callers.lock().unwrap().len(), 1);

        // An earlier process with the same number says nothing about this one.
        processes.callers.lock().unwrap()[0] = Caller {
            process: daemon.id().cast_signed(),
            started: 0,
            owner: ProcessOwner::Node(NodeId(0)),
        };
        assert_eq!(owner(), Some(node));
        daemon.kill().unwrap();
        daemon.wait().unwrap();
    }

    #[test]
    fn the_process_at_the_end_of_a_connection_is_known() {
        for (listener, stream) in connections() {
            let (accepted, theirs) = listener.accept().unwrap();
            let ours = accepted.local_addr().unwrap();
            let processes = Processes::new(true);
            let owner = || processes.owner_of_connection([theirs, ours]);
            assert_eq!(owner(), None);
            let client = ProcessOwner::Client(NodeId(2));
            processes.began(std::process::id(), client);
            assert_eq!(owner(), Some(client));
            drop((stream, accepted));
            assert_eq!(owner(), None, "nobody has it open any more");
        }
    }

    #[needs(shell)]
    #[test]
    fn children_are_owned_through_their_parents_and_daemons_through_their_mark() {
        let processes = Processes::new(true);
        let node = ProcessOwner::Node(NodeId(0));
        let is_nodes = |process: u32| processes.all().contains(&(process.cast_signed(), node));
        let sleeper = |mark: &str| {
            let mut command = Command::new("sleep");
            command.arg("60").env(VARIABLE, mark).spawn().unwrap()
        };
        let (mut child, mut daemon) = (sleeper("another"), sleeper(&processes.mark(node)));

        // A program has its environment only after it has begun.
        while !is_nodes(daemon.id()) {
            std::thread::yield_now();
        }
        assert!(!is_nodes(child.id()));
        processes.began(std::process::id(), node);
        assert!(is_nodes(child.id()));
        processes.ended(std::process::id());
        processes.signal(NodeId(1), Signal::KILL);
        processes.signal(NodeId(0), Signal::KILL);
        assert!(!daemon.wait().unwrap().success());
        assert!(child.try_wait().unwrap().is_none());
        child.kill().unwrap();
        child.wait().unwrap();
    }
}
