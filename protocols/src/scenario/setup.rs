//! Parses the beginning of a scenario: the cluster and its disks.

use super::Wrong;
use crate::any::Implementation;
use crate::cluster::{Setup, SyncMode};
use crate::quorum::NODES_MAX;
use crate::registry::Protocol;

/// Parses the words after `cluster`: the protocol's name, then fields as `key=value`.
pub(super) fn cluster(protocol: &'static dyn Implementation, words: &str) -> Result<Setup, Wrong> {
    let name = protocol.name();
    let (named, fields) = words.split_once(' ').unwrap_or((words, ""));
    if named != name {
        return Err(Wrong::Cluster(format!("`{named}` is not {name}")));
    }

    let fields: Vec<_> = fields
        .split_whitespace()
        .map(|field| field.split_once('=').unwrap_or((field, "true")))
        .collect();
    let field = |name| {
        fields
            .iter()
            .find(|(key, _)| *key == name)
            .map(|(_, value)| *value)
    };
    let nodes = field("nodes").and_then(|nodes| nodes.parse().ok());
    let nodes = nodes
        .filter(|nodes| (1..=NODES_MAX).contains(nodes))
        .ok_or_else(|| Wrong::Cluster(format!("expected nodes=N, with N from 1 to {NODES_MAX}")))?;
    let sync = match field("sync") {
        None | Some("immediate") => SyncMode::Immediate,
        Some("explicit") => SyncMode::Explicit,
        Some(_) => {
            return Err(Wrong::Cluster(
                "sync must be immediate or explicit".to_owned(),
            ));
        }
    };
    let others = fields
        .iter()
        .filter(|(key, _)| !["nodes", "sync", "bugs"].contains(key))
        .copied()
        .collect::<Vec<_>>();
    let wrong = |error: serde_json::Error| Wrong::Cluster(error.to_string());
    let config = protocol.config(nodes).with_fields(&others);
    let config = config.map_err(wrong)?;
    let bugs = field("bugs").unwrap_or_default();
    let bugs = Protocol::named(name)
        .ok_or_else(|| Wrong::Cluster(format!("{name} is not in the registry")))?
        .bugs_named(bugs.split(',').filter(|bug| !bug.is_empty()))
        .map_err(|error| Wrong::Cluster(error.to_string()))?;
    Ok(Setup::fresh(protocol, config.with_bugs(bugs), sync))
}

/// Parses the words after `disk`: a node, then the description of its disk.
pub(super) fn disk(words: &str, setup: &mut Setup) -> Result<(), Wrong> {
    let wrong = || Wrong::Disk(setup.protocol.name());
    let (node, words) = words.split_once(' ').ok_or_else(wrong)?;
    let node: tribunal_histories::NodeId = node.parse().map_err(|_| wrong())?;
    if node.index() >= setup.config.nodes() {
        return Err(wrong());
    }
    match setup.describe_disk(node, words) {
        true => Ok(()),
        false => Err(Wrong::Disk(setup.protocol.name())),
    }
}
