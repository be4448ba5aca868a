//! Compares a leader's match indexes with its followers' logs, and with its own commits.
//!
//! ```text
//! n1  append 4 of term 2, progress n2 4, commit 4       valid with three voters, once n2 has appended that entry
//! n1  append 5 of term 2, commit 5                      a violation, even if n2 has appended it too
//! ```

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use tribunal_histories::protocol_events::RaftEvent;
use tribunal_histories::{NodeId, NodeSet};

use super::Raft;
use crate::DiagnosticOnly;
use crate::events::bookkeeping::Bookkeeping;
use crate::events::context::{Checked, Context, Origin, Problem, Witness};
use crate::events::index::Index;
use crate::events::rules::{COMMIT_MATCHED, MATCH_BOUNDED};
use crate::raft::current_term_commit;

/// The claims that wait until all events up to their times are in.
#[derive(Clone, Debug, Default)]
pub(super) struct Matches(VecDeque<Match>);

/// Adds nothing to the digest of a state if no node reports `progress`.
impl Hash for Matches {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.iter().for_each(|claim| claim.hash(state));
    }
}

/// A leader's claim that a follower has an entry.
#[derive(Clone, Debug, Hash)]
struct Match {
    witness: Witness,
    leads: u64,
    follower: NodeId,
    index: Index,
    /// The term of the leader's entry, or `None` if its log ends before the index.
    term: Option<u64>,
    /// True if the follower may have had the entry without reporting it, when the claim was read.
    is_unreported: bool,
}

impl Raft {
    pub(super) fn check_bookkeeping(
        &mut self,
        cx: &mut Context,
        bookkeeping: &Bookkeeping,
        at: Origin,
        event: RaftEvent,
    ) -> Checked {
        match event {
            RaftEvent::Commit { index } | RaftEvent::CommitIndex { index, .. } => {
                self.check_matched(cx, bookkeeping, at, index)?
            }
            RaftEvent::Progress {
                term,
                follower,
                match_index,
                ..
            } if match_index > bookkeeping.highest_match(at.node, term, follower) => {
                let claim = self.claim_match(cx, at, term, follower, match_index.into());
                self.matches.0.extend(claim);

                let could_commit =
                    self.has_older_majority(bookkeeping, at.node, follower, match_index);
                cx.checked_if(could_commit && cx.has_clock, &current_term_commit::INFO);
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns whether a new match index tells a leader that a majority has an uncommitted entry of an older term. That
    /// is the moment at which it could make the mistake of figure 8.
    fn has_older_majority(
        &self,
        bookkeeping: &Bookkeeping,
        leader: NodeId,
        follower: NodeId,
        match_index: u64,
    ) -> bool {
        let (node, index) = (&self.nodes[leader.index()], Index::from(match_index));
        let Some((leads, configurations)) = self.leadership(leader).zip(node.configurations) else {
            return false;
        };
        if index <= node.commit_index || node.log.term_at(index).is_none_or(|it| it >= leads) {
            return false;
        }

        let others = bookkeeping
            .matching(leader, leads, match_index)
            .unwrap_or_default();
        configurations.has_quorum(
            others.or([leader, follower].into_iter().collect()),
            Some(index),
        )
    }

    pub(super) fn settle_matches(&mut self, cx: &mut Context, time: u64) -> Checked {
        while let Some(claim) = self.matches.0.pop_front_if(|it| it.witness.0.time <= time) {
            self.check_match(cx, &claim)?;
        }
        Ok(())
    }

    /// Returns the claim of a leader that has raised a match index, if events can refute it.
    fn claim_match(
        &self,
        cx: &Context,
        at: Origin,
        leads: u64,
        follower: NodeId,
        index: Index,
    ) -> Option<Match> {
        if !cx.has_clock || follower == at.node || self.leadership(at.node) != Some(leads) {
            return None;
        }

        let log = &self.nodes[at.node.index()].log;
        let term = log.get(index).map(|entry| entry.term);
        // The entries with which a cluster is bootstrapped have no leader, and not every node needs to report them.
        let is_comparable =
            log.is_known_at(index) && term.is_none_or(|term| self.elections.has_leader(term));
        is_comparable.then(|| Match {
            witness: DiagnosticOnly(at),
            leads,
            follower,
            index,
            term,
            is_unreported: self.unreported(index).contains(follower),
        })
    }

    fn check_match(&self, cx: &mut Context, claim: &Match) -> Checked {
        let (at, follower, index) = (claim.witness.0, claim.follower, claim.index);
        let Some(holders) = self.entries.holders_at(index, claim.term) else {
            return Ok(());
        };
        if holders.contains(follower) {
            cx.checked(&MATCH_BOUNDED);
            return Ok(());
        }

        // After a restart, it may have acknowledged an unreported entry, which a later leader has replaced since.
        let may_have_lost = self.nodes.get(follower.index()).is_some_and(|node| {
            node.may_have_acknowledged && node.terms.upper_bound().is_none_or(|it| it > claim.leads)
        });
        if claim.is_unreported || may_have_lost || self.unreported(index).contains(follower) {
            return Ok(());
        }

        let sentence = format!(
            "{}, the leader of term {}, has match index {index} for {}, which has not appended that entry",
            cx.name(at.node),
            claim.leads,
            cx.name(follower),
        );
        Problem::violation(&MATCH_BOUNDED, &[at], sentence)
            .unless_silent(cx, NodeSet::of(follower), |silent| !silent.is_empty())
            .at(index.position())
            .fail()
    }

    /// Checks a leader's commit of an entry of its own term. It may have learned of an older one from an earlier leader.
    fn check_matched(
        &self,
        cx: &mut Context,
        bookkeeping: &Bookkeeping,
        at: Origin,
        index: u64,
    ) -> Checked {
        let node = &self.nodes[at.node.index()];
        let Some((term, configurations)) = self.leadership(at.node).zip(node.configurations) else {
            return Ok(());
        };
        let Some(mut matching) = bookkeeping.matching(at.node, term, index) else {
            return Ok(());
        };

        let index = Index::from(index);
        let is_decision = index > node.commit_index && node.log.term_at(index) == Some(term);
        // A file may give the leader another name than its configuration does.
        let can_count = configurations.voters().contains(at.node) && !cx.has_own_quorums;
        if !is_decision || !can_count {
            return Ok(());
        }

        matching.insert(at.node);
        cx.checked(&COMMIT_MATCHED);
        if configurations.has_quorum(matching, Some(index)) {
            return Ok(());
        }

        let sentence = format!(
            "{}, the leader of term {term}, committed entry {index} before a majority matched it (matched: {}; voters: {})",
            cx.name(at.node),
            cx.list(matching),
            cx.list(configurations.current.all()),
        );
        Problem::violation(&COMMIT_MATCHED, &[at], sentence)
            .at(index.position())
            .fail()
    }
}
