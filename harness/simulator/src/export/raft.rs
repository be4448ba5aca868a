//! The events of the built-in Raft.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::protocol_events::RaftEvent;
use tribunal_histories::{Facet, LogRecord, NodeId, Observation, Role, View, Voters};

use super::reported::{ReportedLog, is_new, payload, since_start};

#[derive(Debug, Default)]
pub(super) struct Raft(BTreeMap<NodeId, Node>);

#[derive(Debug, Default)]
struct Node {
    term: Option<u64>,
    role: Option<(u64, Role)>,
    voters: Option<Voters>,
    /// The terms in which it has become a candidate, but has not yet asked for votes.
    campaigns: BTreeSet<u64>,
    log: ReportedLog,
    commit_index: u64,
}

impl Raft {
    pub(super) fn observe(&mut self, now: &Observation<'_>, emit: &mut dyn FnMut(RaftEvent)) {
        let node = since_start(&mut self.0, now);
        let View {
            term, role, facet, ..
        } = now.view;

        if is_new(&mut node.term, term) {
            emit(RaftEvent::Term { term });
        }
        if let Facet::Group(group) = facet
            && is_new(&mut node.voters, group.voters)
        {
            emit(RaftEvent::Configuration {
                voters: group.voters.incoming,
                outgoing: group.voters.outgoing,
            });
        }
        if is_new(&mut node.role, (term, role)) {
            node.campaigns
                .extend((role == Role::Candidate).then_some(term));
            emit(RaftEvent::Role { term, role });
        }

        for message in now.sent {
            let term = message.term;
            if node.campaigns.remove(&term) {
                emit(RaftEvent::Vote {
                    term,
                    candidate: now.node,
                });
            }
            if message.grants_vote {
                emit(RaftEvent::Vote {
                    term,
                    candidate: message.to,
                });
            }
        }

        node.observe_log(&now.view, emit);
    }
}

impl Node {
    fn observe_log(&mut self, view: &View<'_>, emit: &mut dyn FnMut(RaftEvent)) {
        let snapshot = |(index, last): (u64, LogRecord)| RaftEvent::Snapshot {
            index,
            term: Some(last.term),
        };

        if let Some(last) = self.log.installed(view) {
            emit(snapshot(last));
        }
        if let Some(index) = self.log.truncated(view.log) {
            emit(RaftEvent::Truncate { index });
        }
        while let Some((index, LogRecord { term, prefix })) = self.log.next_appended(view.log) {
            let value = payload(prefix);
            emit(RaftEvent::Append { index, term, value });
        }

        if view.commit_index > self.commit_index {
            self.commit_index = view.commit_index;
            emit(RaftEvent::Commit {
                index: view.commit_index,
            });
        }
        while let Some((index, record)) = self.log.next_applied(view) {
            let value = payload(record.prefix);
            emit(RaftEvent::Apply { index, value });
        }
        if let Some(last) = self.log.compacted(view.log) {
            emit(snapshot(last));
        }
    }
}
