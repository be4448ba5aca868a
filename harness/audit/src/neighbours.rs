//! Keeps an audit away from the servers and files of its machine that are not part of the subject.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use tribunal_virtual_time::Blocked;

use crate::output::end_of_log;

/// The longest wait for a server to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) const WAY_OUT: &str =
    "If the programs need the real machine, with its users, servers and files, add `--real-time`.";

/// The most addresses, and the most paths, that a message names.
const NAMED_MAX: usize = 4;

const DNS_PORT: u16 = 53;

/// Returns whether a server accepts connections at an address. Nothing is sent to it.
pub(crate) fn answers(address: SocketAddr) -> bool {
    TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok()
}

/// Finds a line in the logs of a run that reports a read-only file. Worlds do not watch all calls that can meet one.
pub(crate) fn complaint_in(run: &Path) -> Option<String> {
    let files = std::fs::read_dir(run).ok()?.flatten().map(|it| it.path());
    let logs = BTreeSet::from_iter(files.filter(|it| it.extension().is_some_and(|it| it == "log")));

    logs.iter().find_map(|log| {
        let end = end_of_log(log);
        let is_complaint = |line: &&str| {
            line.contains("EROFS") || line.to_lowercase().contains("read-only file system")
        };
        Some(end.lines().find(is_complaint)?.trim().to_owned())
    })
}

fn listed(items: impl Iterator<Item = String>) -> Option<String> {
    let items = Vec::from_iter(items.take(NAMED_MAX));
    (!items.is_empty()).then(|| items.join(", "))
}

/// Says what programs have tried to reach outside their world, and what to do about it.
pub(crate) fn advice(blocked: &Blocked, complaint: Option<&str>) -> Option<String> {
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
            "A program has asked a name server, but only the nodes have names here. Take addresses from {host} and {port}.".to_owned(),
        );
    }
    if let Some(paths) = listed(blocked.paths.iter().map(|it| it.display().to_string())) {
        sentences.push(format!(
            "A write to {paths} was refused, because that is outside the node's folder. Keep its files in {{data}}."
        ));
    } else if let Some(line) = complaint {
        sentences.push(format!(
            "A write outside the node's folder was refused ({line}). Keep its files in {{data}}."
        ));
    }

    (!sentences.is_empty()).then(|| format!("{}\n{WAY_OUT}", sentences.join("\n")))
}
