//! Finds the leader and the term of a step, from a node's view or from its protocol events.
//!
//! For example, the event `role term=3 leader` says that its node leads, and that term 3 has a leader. In Paxos,
//! `accept ballot=5` says that ballot 5 has reached its second phase, but not who proposed it.

use tribunal_histories::protocol_events::{PaxosEvent, ProtocolEvent, RaftEvent, ZabEvent};
use tribunal_histories::{Role, View, fingerprint};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Leadership {
    /// True if the node that took the step leads.
    pub(super) leads: bool,
    /// The fingerprint of a term, ballot or epoch that has a leader.
    pub(super) term: Option<u32>,
    /// True if the node crashes in the step.
    pub(super) crashes: bool,
}

impl Leadership {
    /// Adds one observation of the step.
    pub(super) fn observe(&mut self, view: &View<'_>, events: &[ProtocolEvent]) {
        if view.role == Role::Leader {
            self.lead(view.term);
        }

        for event in events {
            match *event {
                ProtocolEvent::Raft(RaftEvent::Role { term, role })
                | ProtocolEvent::Zab(ZabEvent::Epoch { epoch: term, role })
                    if role == Role::Leader =>
                {
                    self.lead(term)
                }
                ProtocolEvent::Paxos(PaxosEvent::Role { role }) => {
                    self.leads |= role == Role::Leader
                }
                ProtocolEvent::Paxos(PaxosEvent::Accept { ballot, .. }) => {
                    self.term = Some(fingerprint(&ballot) as u32)
                }
                _ => {}
            }
        }
    }

    fn lead(&mut self, term: u64) {
        self.leads = true;
        self.term = Some(fingerprint(&term) as u32);
    }
}

/// Returns the highest term, epoch or round of a ballot in these events.
pub(super) fn highest_term(events: &[ProtocolEvent]) -> u64 {
    let terms = events.iter().map(|event| match event {
        ProtocolEvent::Raft(
            RaftEvent::Term { term } | RaftEvent::Vote { term, .. } | RaftEvent::Role { term, .. },
        ) => *term,
        ProtocolEvent::Paxos(
            PaxosEvent::Promise { ballot, .. } | PaxosEvent::Accept { ballot, .. },
        ) => ballot.0,
        ProtocolEvent::Zab(ZabEvent::Epoch { epoch, .. }) => *epoch,
        _ => 0,
    });
    terms.max().unwrap_or_default()
}
