//! Checks that elections and commits had a majority.
//!
//! The line of a follower may be read after that of its leader. So a claim waits until all events up to its time are in.

use tribunal_histories::{NodeId, NodeSet};

use super::Raft;
use super::configurations::Configurations;
use crate::DiagnosticOnly;
use crate::events::context::{Checked, Context, Origin, Problem, Witness, position};
use crate::events::rules::{COMMIT_QUORUM, ELECTION_QUORUM};
use crate::raft::current_term_commit;

/// A leader's claim to have a majority.
#[derive(Clone, Debug, Hash)]
pub(super) struct Claim {
    witness: Witness,
    term: u64,
    /// The index and term of the entry that it committed, or `None` for its election.
    entry: Option<(u64, u64)>,
    configurations: Configurations,
    /// The nodes that may hold the entry without having reported it.
    unreported: NodeSet,
}

impl Claim {
    fn has_quorum(&self, nodes: NodeSet) -> bool {
        self.configurations
            .has_quorum(nodes, self.entry.map(|(index, _)| index))
    }
}

impl Raft {
    pub(super) fn claim(&mut self, cx: &Context, at: Origin, term: u64, entry: Option<(u64, u64)>) {
        let Some(configurations) = self.nodes[at.node.index()]
            .configurations
            .filter(|_| cx.has_clock && !cx.has_own_quorums)
        else {
            return;
        };
        self.claims.push_back(Claim {
            witness: DiagnosticOnly(at),
            term,
            entry,
            configurations,
            unreported: entry
                .map(|(index, _)| self.unreported(index))
                .unwrap_or_default(),
        });
    }

    /// Returns the nodes that have not reported an index since their last restart or snapshot.
    fn unreported(&self, index: u64) -> NodeSet {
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
            match claim.entry {
                Some((index, term)) => self.check_commit(cx, &claim, index, term)?,
                None if cx.events.get("vote") > 0 => self.check_election(cx, &claim)?,
                None => {}
            }
        }
        Ok(())
    }

    fn check_election(&self, cx: &mut Context, claim: &Claim) -> Checked {
        let at = claim.witness.0;
        let supporters = self.elections.supporters(cx, claim.term, at.node)?;
        cx.checked(&ELECTION_QUORUM);
        if claim.has_quorum(supporters) {
            return Ok(());
        }

        let sentence = format!(
            "{} became leader in term {} without a majority (votes: {}; voters: {})",
            cx.name(at.node),
            claim.term,
            cx.list(supporters),
            cx.list(claim.configurations.current.all()),
        );
        Problem::violation(&ELECTION_QUORUM, &[at], sentence).fail()
    }

    fn check_commit(&self, cx: &mut Context, claim: &Claim, index: u64, term: u64) -> Checked {
        let Some(holders) = self.entries.holders(index, term) else {
            return Ok(());
        };
        // The leader may have learned of an earlier leader's commit, which had other voters.
        if self.elections.is_committed_before(claim.term, index) {
            return Ok(());
        }

        let (at, voters) = (claim.witness.0, claim.configurations.current.all());
        let unreported = claim.unreported.or(self.unreported(index));
        cx.checked(&COMMIT_QUORUM);
        if !claim.has_quorum(holders.or(unreported)) {
            let sentence = format!(
                "{} committed entry {index} of term {term} without a majority (appended by: {}; voters: {})",
                cx.name(at.node),
                cx.list(holders),
                cx.list(voters),
            );
            return Problem::violation(&COMMIT_QUORUM, &[at], sentence)
                .at(position(index))
                .fail();
        }

        // An older entry is safe if all voters have it (Raft §5.4.2), or if a majority has an entry of the leader's term.
        cx.checked(&current_term_commit::INFO);
        if term == claim.term
            || voters.without(holders.or(unreported)).is_empty()
            || claim.has_quorum(
                self.entries
                    .holders_of_term(index, claim.term)
                    .or(unreported),
            )
        {
            return Ok(());
        }
        let sentence = format!(
            "{}, the leader of term {}, committed entry {index} of term {term} before a majority had an entry of its own term",
            cx.name(at.node),
            claim.term,
        );
        Problem::violation(&current_term_commit::INFO, &[at], sentence)
            .at(position(index))
            .fail()
    }
}
