//! Election safety, single votes and leader completeness.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use tribunal_histories::{ByNode, NodeId, NodeSet};

use super::entries::Entries;
use super::log::Log;
use crate::DiagnosticOnly;
use crate::events::context::{Checked, Context, Origin, Problem, Witness, position};
use crate::raft::{election_safety, leader_completeness, vote_once};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Elections {
    leaders: BTreeMap<u64, Leader>,
    /// The last entry that the leader of each term has committed.
    commits: BTreeMap<u64, Commit>,
    /// The candidate that each node has voted for, by term.
    votes: ByNode<BTreeMap<u64, (NodeId, Witness)>>,
}

#[derive(Clone, Debug, Hash)]
struct Leader {
    node: NodeId,
    witness: Witness,
    /// The index and term of its last entry when it was elected.
    log_end: Option<(u64, Option<u64>)>,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Commit {
    pub(super) index: u64,
    /// The term of the entry.
    pub(super) term: u64,
    pub(super) witness: Witness,
}

impl Elections {
    pub(super) fn resize(&mut self, nodes: usize) {
        self.votes.resize_with(nodes, BTreeMap::new);
    }

    pub(super) fn wipe(&mut self, node: NodeId) {
        self.votes[node.index()].clear();
    }

    pub(super) fn vote(
        &mut self,
        cx: &mut Context,
        at: Origin,
        term: u64,
        candidate: NodeId,
    ) -> Checked {
        cx.checked(&vote_once::INFO);
        let votes = &mut self.votes[at.node.index()];
        let (first, before) = *votes.entry(term).or_insert((candidate, DiagnosticOnly(at)));
        if first == candidate {
            return Ok(());
        }

        let [node, first, second] = [at.node, first, candidate].map(|node| cx.name(node));
        let sentence = format!("{node} voted for both {first} and {second} in term {term}");
        Problem::violation(&vote_once::INFO, &[before.0, at], sentence).fail()
    }

    /// Returns the highest term in which a node has voted.
    pub(super) fn last_vote(&self, node: NodeId) -> Option<(u64, Witness)> {
        let (term, (_, witness)) = self.votes[node.index()].last_key_value()?;
        Some((*term, *witness))
    }

    /// Returns the nodes that have voted for a candidate in a term.
    pub(super) fn supporters(
        &self,
        cx: &Context,
        term: u64,
        candidate: NodeId,
    ) -> Checked<NodeSet> {
        let mut supporters = NodeSet::of(candidate);
        for (node, votes) in NodeId::all(self.votes.len()).zip(&self.votes) {
            if let Some((voted, witness)) = votes.get(&term) {
                cx.require_known(witness.0, NodeSet::of(*voted))?;
                if *voted == candidate {
                    supporters.insert(node);
                }
            }
        }
        Ok(supporters)
    }

    pub(super) fn elect(&mut self, cx: &mut Context, at: Origin, term: u64) -> Checked {
        cx.checked(&election_safety::INFO);
        let leader = self.leaders.entry(term).or_insert(Leader {
            node: at.node,
            witness: DiagnosticOnly(at),
            log_end: None,
        });
        if leader.node == at.node {
            return Ok(());
        }

        let sentence = format!(
            "{} and {} were both leader in term {term}",
            cx.name(leader.node),
            cx.name(at.node)
        );
        Problem::violation(&election_safety::INFO, &[leader.witness.0, at], sentence).fail()
    }

    /// Checks the log of the leader of a term, the first time that it is known.
    pub(super) fn show_log(
        &mut self,
        cx: &mut Context,
        entries: &Entries,
        term: u64,
        log: &Log,
    ) -> Checked {
        let Some(leader) = self
            .leaders
            .get_mut(&term)
            .filter(|it| it.log_end.is_none())
        else {
            return Ok(());
        };
        leader.log_end = log.end_before(term);
        self.check_complete(cx, entries, term, Some(log))
    }

    /// Records a commit by the leader of a term. The events of a later leader may have been read already.
    pub(super) fn commit(
        &mut self,
        cx: &mut Context,
        entries: &Entries,
        term: u64,
        commit: Commit,
    ) -> Checked {
        self.commits.insert(term, commit);

        for (later, _) in self.leaders.range((Excluded(term), Unbounded)) {
            self.check_complete(cx, entries, *later, None)?;
            if self.commits.contains_key(later) {
                break;
            }
        }
        Ok(())
    }

    /// Returns the last commit by a leader of this term or an earlier one, with the term of that leader.
    pub(super) fn last_commit(&self, term: u64) -> Option<(u64, Commit)> {
        self.commits
            .range(..=term)
            .next_back()
            .map(|(term, commit)| (*term, *commit))
    }

    /// Compares a leader with the last earlier commit. By log matching, that entry stands for all before it.
    fn check_complete(
        &self,
        cx: &mut Context,
        entries: &Entries,
        term: u64,
        log: Option<&Log>,
    ) -> Checked {
        let leader = &self.leaders[&term];
        let earlier = term.checked_sub(1).and_then(|term| self.last_commit(term));
        let Some(((last_index, last_term), (commit_term, commit))) = leader.log_end.zip(earlier)
        else {
            return Ok(());
        };

        cx.checked(&leader_completeness::INFO);
        let own_term = log.and_then(|log| log.term_at(commit.index));
        let own_term = own_term.or(last_term.filter(|_| last_index == commit.index));
        if last_index >= commit.index
            && last_term.is_none_or(|last| last >= commit.term)
            && own_term.is_none_or(|own| own == commit.term)
        {
            return Ok(());
        }

        let by = commit.witness.0;
        let sentence = format!(
            "{} became leader in term {term} without entry {} of term {}, which {} committed in term {commit_term}",
            cx.name(leader.node),
            commit.index,
            commit.term,
            cx.name(by.node),
        );
        Problem::violation(
            &leader_completeness::INFO,
            &[by, leader.witness.0],
            sentence,
        )
        .at(position(commit.index))
        .showing(by.node, entries.cell(commit.index, commit.term, true))
        .fail()
    }
}
