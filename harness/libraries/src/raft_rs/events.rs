//! The protocol events of a raft-rs node.

use tribunal::protocol_events::{NodeId, NodeSet, Payload, RaftEvent, Role};

use super::disk::{Change, Disk};
use crate::application::Application;

/// The state of a node, apart from its log.
#[derive(Clone, Copy)]
pub(super) struct Status {
    pub(super) term: u64,
    pub(super) vote: Option<NodeId>,
    pub(super) role: Role,
    pub(super) commit: u64,
}

impl Application<Disk> {
    /// Reports what a node has recovered from its disk.
    pub(super) fn emit_start(&mut self, nodes: usize, status: Status, disk: &Disk) {
        let (voters, outgoing) = (NodeSet::all(nodes), NodeSet::EMPTY);
        self.emit(RaftEvent::Configuration { voters, outgoing });

        let recovered = Change {
            snapshot: Some(disk.snapshot.clone()),
            entries: Some((disk.snapshot.index + 1, disk.entries.clone())),
            hard: None,
        };
        self.emit_change(status, &recovered);
    }

    /// Reports a change of the log, and the node's state after it. A state may be reported again.
    pub(super) fn emit_change(&mut self, status: Status, change: &Change) {
        let Status { term, role, .. } = status;
        self.emit(RaftEvent::Term { term });
        if let Some(candidate) = status.vote {
            self.emit(RaftEvent::Vote { term, candidate });
        }
        self.emit(RaftEvent::Role { term, role });

        if let Some(snapshot) = &change.snapshot {
            let (index, term) = (snapshot.index, Some(snapshot.term));
            self.emit(RaftEvent::Snapshot { index, term });
        }
        if let Some((first, entries)) = &change.entries {
            for (index, entry) in (*first..).zip(entries) {
                let (term, value) = (entry.term, Payload::bytes(&entry.data));
                self.emit(RaftEvent::Append { index, term, value });
            }
        }
        self.emit(RaftEvent::Commit {
            index: status.commit,
        });
    }
}
