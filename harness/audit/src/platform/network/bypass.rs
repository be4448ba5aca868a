//! Finds connections that bypass the proxies. No cut affects them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use procfs::net::TcpState;
use tribunal_histories::NodeId;

use crate::config::topology::{Addresses, ProcessOwner};
use crate::platform::process::owner::{Processes, had_connection};
use crate::relay::LinkEnds;

/// A connection to a node that bypasses the proxies, although a cut should separate its two ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bypass {
    /// The owner of the process that opened the connection.
    from: ProcessOwner,
    to: NodeId,
    /// The position of the port at which the node listens.
    port: u16,
}

/// The first such connection, once one is found.
pub(crate) type FirstBypass = Arc<OnceLock<Bypass>>;

impl Bypass {
    /// Returns a connection that bypasses the proxies while these links are cut, if there is one.
    pub(crate) fn find(processes: &Processes, cuts: &BTreeSet<LinkEnds>) -> Option<Self> {
        let sockets = processes.sockets();
        let in_state = |state| {
            sockets
                .iter()
                .filter(move |(_, socket)| socket.state == state)
        };

        let ends: BTreeMap<_, _> = in_state(TcpState::Established)
            .map(|(owner, socket)| ((socket.local_address, socket.remote_address), *owner))
            .collect();
        ends.iter().find_map(|(&(here, there), &from)| {
            // The proxies have no owner, so for a connection that they carry only one end is found.
            let ProcessOwner::Node(to) = *ends.get(&(there, here))? else {
                return None;
            };
            let (port, parted) = (there.port(), processes.cut_with(from)?);
            let is_cut = cuts.contains(&(parted, to)) || cuts.contains(&(to, parted));
            let mut listening = in_state(TcpState::Listen);
            let is_server = listening.any(|(_, socket)| socket.local_address.port() == port);
            (is_cut && is_server).then_some(Self { from, to, port })
        })
    }

    /// Explains the problem and what to do about it. `listen` has the ports at which nodes listen, and `names` the
    /// names of these ports.
    pub(crate) fn explanation(&self, listen: &[Vec<u16>], names: &[String]) -> String {
        let Self { from, to, port } = self;
        let mut ports = listen[to.index()].iter().zip(names);
        match ports.find(|(listen, _)| *listen == port) {
            Some((_, name)) => format!(
                "{from} bypassed a partition by connecting directly to {to}'s listening port; \
                 give it {{port.{to}.{name}}} instead of {{listen.{name}}}"
            ),
            None => format!(
                "{from} bypassed a partition by connecting to {to} on port {port}, which has no proxy; \
                 use `--virtual-time`, or add it to node.ports, and give the nodes its {{port.NAME}}"
            ),
        }
    }
}

/// Describes the ports without a proxy, if nodes may have used them between two scans: there were short connections, or
/// no traffic between nodes was proxied at all.
pub(super) fn unproxied_ports(addresses: &Addresses, has_proxied_peers: bool) -> Option<String> {
    let mut suspects = Vec::new();
    for (node, opened) in &addresses.opened {
        let unproxied = opened
            .iter()
            .filter(|it| !addresses.listen[node.index()].contains(it));
        let used = unproxied.filter(|it| !has_proxied_peers || had_connection(**it));
        suspects.extend(used.map(|port| format!("{port} at {node}")));
    }

    (!suspects.is_empty()).then(|| {
        format!(
            "nodes may have bypassed partitions through ports that have no proxy ({}); \
             use `--virtual-time`, or name them in node.ports and listen on {{listen.NAME}}",
            suspects.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener, TcpStream};
    use std::os::fd::OwnedFd;
    use std::process::Command;

    use tribunal_test_needs::needs;

    use super::*;

    #[needs(shell)]
    #[test]
    fn direct_connections_between_nodes_are_found() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
        let (accepted, _) = listener.accept().unwrap();
        // This process has one end of the connection. Another process has the other end, and listens.
        let mut server = Command::new("sleep");
        server.arg("60").stdin(OwnedFd::from(accepted));
        server.stdout(OwnedFd::from(listener));
        let mut command = server;
        let mut server = command.spawn().unwrap();
        // The command holds copies of the sockets.
        drop(command);
        let processes = Processes::new(true);
        let [n1, n2, n3] = [0, 1, 2].map(NodeId);
        let find = |cut| Bypass::find(&processes, &BTreeSet::from([cut]));
        processes.began(server.id(), ProcessOwner::Node(n2));
        assert_eq!(find((n2, n1)), None, "the other end is nobody's");
        processes.began(std::process::id(), ProcessOwner::Node(n1));
        assert_eq!(find((n2, n3)), None, "nothing parts the two");
        let bypass = find((n2, n1)).unwrap();
        let names = ["client".to_owned(), "peer".to_owned()];
        let text = bypass.explanation(&[vec![1, 2], vec![3, port]], &names);
        insta::assert_snapshot!(text, @"n1 bypassed a partition by connecting directly to n2's listening port; give it {port.n2.peer} instead of {listen.peer}");
        let text = bypass.explanation(&[vec![1, 2], vec![3, 4]], &names);
        assert!(text.contains("add it to node.ports"), "{text}");
        drop(stream);
        server.kill().unwrap();
        server.wait().unwrap();
    }
}
