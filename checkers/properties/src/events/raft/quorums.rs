//! Checks that elections and commits had a majority.
//!
//! The line of a follower may be read after that of its leader. So a claim waits until all events up to its time are in.

use tribunal_histories::{NodeId, NodeSet};

use super::Raft;
use crate::DiagnosticOnly;
use crate::events::configurations::Configurations;
use crate::events::context::{Checked, Context, Origin, Problem, Witness};
use crate::events::index::Index;
use crate::events::rules::{COMMIT_QUORUM, ELECTION_QUORUM};
use crate::raft::current_term_commit;

/// A node's claim that there is a majority.
#[derive(Clone, Debug, Hash)]
pub(super) struct Claim {
    witness: Witness,
    decision: Decision,
    configurations: Configurations,
    /// The nodes that may hold the entry without having reported it.
    unreported: NodeSet,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Decision {
    /// It became the leader of a term.
    Election(u64),
    /// It committed the entry with this index and term, as the leader of `leads` or as a follower.
    Commit {
        index: Index,
        term: u64,
        leads: Option<u64>,
    },
}

impl Decision {
    fn index(self) -> Option<Index> {
        match self {
            Self::Election(_) => None,
            Self::Commit { index, .. } => Some(index),
        }
    }
}

impl Claim {
    fn has_quorum(&self, nodes: NodeSet) -> bool {
        self.configurations.has_quorum(nodes, self.decision.index())
    }

    fn missing_copies(
        &self,
        cx: &Context,
        index: Index,
        term: u64,
        holders: NodeSet,
        unreported: NodeSet,
    ) -> Checked {
        let at = self.witness.0;
        let sentence = format!(
            "{} committed entry {index} of term {term} without a majority (appended by: {}; voters: {})",
            cx.name(at.node),
            cx.list(holders),
            cx.list(self.configurations.current.all()),
        );
        Problem::violation(&COMMIT_QUORUM, &[at], sentence)
            .unless_silent(cx, self.configurations.voters(), |it| {
                self.has_quorum(holders.or(unreported).or(it))
            })
            .at(index.position())
            .fail()
    }
}

impl Raft {
    pub(super) fn claim(&mut self, cx: &Context, at: Origin, decision: Decision) {
        let Some(configurations) = self.nodes[at.node.index()]
            .configurations
            .filter(|_| cx.has_clock && !cx.has_own_quorums)
        else {
            return;
        };
        self.claims.push_back(Claim {
            witness: DiagnosticOnly(at),
            decision,
            configurations,
            unreported: decision
                .index()
                .map(|index| self.unreported(index))
                .unwrap_or_default(),
        });
    }

    /// Returns the nodes that have not reported an index since their last restart or snapshot.
    pub(super) fn unreported(&self, index: Index) -> NodeSet {
        let nodes = NodeId::all(self.nodes.len()).zip(&self.nodes);
        nodes
            .filter(|(_, node)| {
                index <= node.log.base || node.may_have_acknowledged && !node.log.is_known_at(index)
            })
            .map(|(id, _)| id)
            .collect()
    }

    pub(in crate::events) fn settle(&mut self, cx: &mut Context, time: u64) -> Checked {
        while let Some(claim) = self
            .claims
            .pop_front_if(|claim| claim.witness.0.time <= time)
        {
            match claim.decision {
                Decision::Commit {
                    index,
                    term,
                    leads: Some(leads),
                } => self.check_commit(cx, &claim, index, term, leads)?,
                Decision::Commit { index, term, .. } => {
                    self.check_follower_commit(cx, &claim, index, term)?
                }
                Decision::Election(term) if cx.events.get("vote") > 0 => {
                    self.check_election(cx, &claim, term)?
                }
                Decision::Election(_) => {}
            }
        }
        self.settle_matches(cx, time)
    }

    fn check_election(&self, cx: &mut Context, claim: &Claim, term: u64) -> Checked {
        let at = claim.witness.0;
        let supporters = self.elections.supporters(cx, term, at.node)?;
        cx.checked(&ELECTION_QUORUM);
        if claim.has_quorum(supporters) {
            return Ok(());
        }

        let sentence = format!(
            "{} became leader in term {term} without a majority (votes: {}; voters: {})",
            cx.name(at.node),
            cx.list(supporters),
            cx.list(claim.configurations.current.all()),
        );
        Problem::violation(&ELECTION_QUORUM, &[at], sentence)
            .unless_silent(cx, claim.configurations.voters(), |it| {
                claim.has_quorum(supporters.or(it))
            })
            .fail()
    }

    /// Checks a commit that no leader has reported.
    fn check_follower_commit(
        &self,
        cx: &mut Context,
        claim: &Claim,
        index: Index,
        term: u64,
    ) -> Checked {
        // The entries with which a cluster is bootstrapped have no leader, and need no majority.
        if self.elections.is_committed(index) || !self.elections.has_leader(term) {
            return Ok(());
        }
        let Some(holders) = self.entries.holders(index, term) else {
            return Ok(());
        };

        // A follower may not know yet which voters have decided.
        let unreported = claim.unreported.or(self.unreported(index));
        let nodes = holders.or(unreported);
        let mut others = self.nodes.iter().filter_map(|node| node.configurations);
        cx.checked(&COMMIT_QUORUM);
        if claim.has_quorum(nodes) || others.any(|it| it.has_quorum(nodes, Some(index))) {
            return Ok(());
        }
        claim.missing_copies(cx, index, term, holders, unreported)
    }

    fn check_commit(
        &self,
        cx: &mut Context,
        claim: &Claim,
        index: Index,
        term: u64,
        leads: u64,
    ) -> Checked {
        let Some(holders) = self.entries.holders(index, term) else {
            return Ok(());
        };
        // The leader may have learned of an earlier leader's commit, which had other voters.
        if self.elections.is_committed_before(leads, index) {
            return Ok(());
        }

        let (at, voters) = (claim.witness.0, claim.configurations.current.all());
        let unreported = claim.unreported.or(self.unreported(index));
        cx.checked(&COMMIT_QUORUM);
        if !claim.has_quorum(holders.or(unreported)) {
            return claim.missing_copies(cx, index, term, holders, unreported);
        }

        // An older entry is safe if all voters have it (Raft §5.4.2), or if a majority has an entry of the leader's term.
        cx.checked_if(term != leads, &current_term_commit::INFO);
        let is_safe_with = |others: NodeSet| {
            voters.without(holders.or(others)).is_empty()
                || claim.has_quorum(self.entries.holders_of_term(index, leads).or(others))
        };
        if term == leads || is_safe_with(unreported) {
            return Ok(());
        }
        let sentence = format!(
            "{}, the leader of term {leads}, committed entry {index} of term {term} before a majority had an entry of its own term",
            cx.name(at.node),
        );
        Problem::violation(&current_term_commit::INFO, &[at], sentence)
            .unless_silent(cx, claim.configurations.voters(), |it| {
                is_safe_with(unreported.or(it))
            })
            .at(index.position())
            .fail()
    }
}
