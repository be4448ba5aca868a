//! The events of the built-in Raft.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::protocol_events::RaftEvent;
use tribunal_histories::{Facet, LogRecord, NodeId, Observation, PeerProgress, Role, View, Voters};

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
    /// The term and index of its last `commit-index`.
    current_commit: Option<(u64, u64)>,
    peers: BTreeMap<NodeId, Option<(u64, PeerProgress)>>,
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
        node.observe_bookkeeping(now, emit);
        node.observe_commits(&now.view, emit);
    }
}

impl Node {
    fn observe_log(&mut self, view: &View<'_>, emit: &mut dyn FnMut(RaftEvent)) {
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
    }

    fn observe_bookkeeping(&mut self, now: &Observation<'_>, emit: &mut dyn FnMut(RaftEvent)) {
        let (term, index) = (now.view.term, now.view.commit_index);
        for (follower, peer) in NodeId::all(now.logs.nodes()).zip(now.view.peers) {
            if follower != now.node
                && is_new(self.peers.entry(follower).or_default(), (term, *peer))
            {
                emit(RaftEvent::Progress {
                    term,
                    follower,
                    match_index: peer.match_index,
                    next_index: Some(peer.next_index),
                });
            }
        }

        if is_new(&mut self.current_commit, (term, index)) {
            emit(RaftEvent::CommitIndex { term, index });
        }
    }

    fn observe_commits(&mut self, view: &View<'_>, emit: &mut dyn FnMut(RaftEvent)) {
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

fn snapshot((index, last): (u64, LogRecord)) -> RaftEvent {
    let term = Some(last.term);
    RaftEvent::Snapshot { index, term }
}
