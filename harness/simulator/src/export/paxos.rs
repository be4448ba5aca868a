//! The events of the built-in Paxos and Multi-Paxos.

use std::collections::BTreeMap;

use tribunal_histories::protocol_events::{PaxosEvent, Payload};
use tribunal_histories::{
    Cause, Claim, Digest, Facet, NodeId, NodeSet, Observation, Quorum, Role, Value, Vote,
};

use super::reported::{is_new, payload, since_start};

#[derive(Debug, Default)]
pub(super) struct Paxos {
    nodes: BTreeMap<NodeId, Node>,
    /// The proposed values, by slot and ballot.
    proposals: BTreeMap<(u64, u64), Payload>,
    /// The last value of each ledger. A view shows only its digest, and the ballot in which the node learned it. For the
    /// first node, that is the ballot of the proposal.
    chosen: BTreeMap<Digest, Option<Payload>>,
}

#[derive(Debug, Default)]
struct Node {
    role: Option<Role>,
    /// Its last acceptance, which it may announce to several nodes.
    accepted: Option<PaxosEvent>,
    learned: usize,
    applied: u64,
    commit_index: Option<u64>,
}

impl Paxos {
    pub(super) fn observe(&mut self, now: &Observation<'_>, emit: &mut dyn FnMut(PaxosEvent)) {
        let (node, view) = (since_start(&mut self.nodes, now), &now.view);
        if now.cause == Cause::Boot {
            start(now, emit);
        }
        if view.role != Role::Recovering && is_new(&mut node.role, view.role) {
            emit(PaxosEvent::Role { role: view.role });
        }

        for claim in now.sent.iter().flat_map(|message| &message.claims) {
            match claim {
                Claim::Promised {
                    ballot, accepted, ..
                } => {
                    // A crash may have kept a vote that was never announced. Multi-Paxos also stores the votes of others.
                    if let (Facet::Ballots(_), [vote]) = (view.facet, &accepted[..]) {
                        node.accept(vote, emit);
                    }
                    emit(PaxosEvent::Promise {
                        slot: None,
                        ballot: (*ballot).into(),
                    });
                }
                Claim::Proposed(vote) => {
                    self.proposals
                        .insert((vote.slot, vote.ballot), text(&vote.value));
                }
                Claim::Accepted(vote) => node.accept(vote, emit),
                _ => {}
            }
        }

        if let Facet::Ballots(ballots) = view.facet {
            for learned in ballots.learned.iter().skip(node.learned) {
                let (slot, value) = (learned.slot, text(&learned.value));
                emit(PaxosEvent::Learn { slot, value });
            }
            node.learned = ballots.learned.len();
        }

        while let Some(record) = view.log.at(node.applied + 1) {
            node.applied += 1;
            let slot = node.applied;
            let proposed = self.proposals.get(&(slot, record.term)).copied();
            if let Some(value) = *self.chosen.entry(record.prefix).or_insert(proposed) {
                emit(PaxosEvent::Learn { slot, value });
            }
            emit(PaxosEvent::Apply {
                slot,
                value: payload(record.prefix),
            });
        }

        let slot = view.commit_index;
        if matches!(view.facet, Facet::Replica(_)) && is_new(&mut node.commit_index, slot) {
            emit(PaxosEvent::CommitIndex { slot });
        }
    }
}

impl Node {
    fn accept(&mut self, vote: &Vote, emit: &mut dyn FnMut(PaxosEvent)) {
        let event = PaxosEvent::Accept {
            slot: vote.slot,
            ballot: vote.ballot.into(),
            value: text(&vote.value),
        };
        if is_new(&mut self.accepted, event) {
            emit(event);
        }
    }
}

fn start(now: &Observation<'_>, emit: &mut dyn FnMut(PaxosEvent)) {
    let quorum = if let Facet::Ballots(ballots) = now.view.facet {
        ballots.accept_quorum
    } else {
        emit(PaxosEvent::Snapshot { slot: 0 });
        &Quorum::Majority
    };

    let quorum = match quorum {
        Quorum::Majority => None,
        Quorum::AtLeast(size) => Some(*size),
        // Events cannot describe these.
        Quorum::Weighted(_) | Quorum::Hierarchical { .. } => return,
    };
    let voters = NodeSet::all(now.logs.nodes());
    emit(PaxosEvent::Configuration { voters, quorum });
}

fn text(value: &Value) -> Payload {
    Payload::text(value.to_string().trim_matches('"'))
}
