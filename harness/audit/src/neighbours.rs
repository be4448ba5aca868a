//! Keeps an audit away from the servers and files of its machine that are not part of the subject.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use tribunal_virtual_time::Blocked;

/// The longest wait for a server to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The most addresses, and the most paths, that a message names.
const NAMED_MAX: usize = 4;

const DNS_PORT: u16 = 53;

/// Returns whether a server accepts connections at an address. Nothing is sent to it.
pub(crate) fn answers(address: SocketAddr) -> bool {
    TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok()
}

fn listed(items: impl Iterator<Item = String>) -> Option<String> {
    let items = Vec::from_iter(items.take(NAMED_MAX));
    (!items.is_empty()).then(|| items.join(", "))
}

/// Says what programs have tried to reach outside their world, and what to do about it.
pub(crate) fn advice(blocked: &Blocked) -> Option<String> {
    let (lookups, addresses): (Vec<&SocketAddr>, Vec<_>) = blocked
        .addresses
        .iter()
        .partition(|it| it.port() == DNS_PORT);
    let sockets = blocked.sockets.iter().map(|it| it.display().to_string());
    let mut sentences = Vec::new();

    if let Some(places) = listed(addresses.iter().map(ToString::to_string).chain(sockets)) {
        sentences.push(format!(
            "A connection to {places} was refused, because no node listens there. Take addresses from {{host}} and \
             {{port}}, and start each server that the subject needs as a node."
        ));
    } else if !lookups.is_empty() {
        sentences.push(
            "A program asked for the address of a host that is no node. Take addresses from {host} and {port}.".to_owned(),
        );
    }
    if let Some(paths) = listed(blocked.paths.iter().map(|it| it.display().to_string())) {
        sentences.push(format!(
            "A write to {paths} was refused, because that is outside the node's folder. Keep its files in {{data}}."
        ));
    }

    let way_out =
        "To let the programs use this machine's own servers and files, add `--real-time`.";
    (!sentences.is_empty()).then(|| format!("{}\n{way_out}", sentences.join("\n")))
}
