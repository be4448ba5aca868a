//! Election safety, single votes and leader completeness.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::Bound::{Excluded, Unbounded};

use tribunal_histories::{ByNode, NodeId, NodeSet};

use super::entries::Entries;
use super::log::Outline;
use crate::DiagnosticOnly;
use crate::events::context::{Checked, Context, Origin, Problem, Witness};
use crate::events::coverage::SkippedCheck;
use crate::events::index::Index;
use crate::raft::{election_safety, leader_completeness, vote_once};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Elections {
    leaders: BTreeMap<u64, Leader>,
    /// The leader that was first named for each term. A file or a prefix may give a node another name than its peers do, so
    /// these are compared only with each other.
    followed: Followed,
    /// The log that a node had in each term that it led, if it has reported every entry. Later events can refute that.
    presumed_logs: ByNode<BTreeMap<u64, Outline>>,
    /// The last entry that the leader of each term has committed, unless an earlier leader has committed more. So the
    /// indexes never decrease.
    commits: BTreeMap<u64, Commit>,
    /// The highest index among those.
    committed_index: Index,
    /// The last entry beyond that index that a follower has committed, by the highest term that it had reached.
    follower_commits: BTreeMap<u64, Commit>,
    /// The candidate that each node has voted for, by term.
    votes: ByNode<BTreeMap<u64, (NodeId, Witness)>>,
    /// The nodes that voted for a candidate in a term, and have lost their disks since.
    wiped_votes: BTreeMap<(u64, NodeId), NodeSet>,
}

#[derive(Clone, Debug, Default)]
struct Followed(BTreeMap<u64, (NodeId, Witness)>);

/// Adds nothing to the digest of a state if no node reports `follow`.
impl Hash for Followed {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.iter().for_each(|entry| entry.hash(state));
    }
}

#[derive(Clone, Debug, Hash)]
struct Leader {
    node: NodeId,
    witness: Witness,
    /// Its log when it was elected.
    log: Option<Outline>,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Commit {
    pub(super) index: Index,
    /// The term of the entry.
    pub(super) term: u64,
    pub(super) witness: Witness,
}

impl Elections {
    pub(super) fn resize(&mut self, nodes: usize) {
        self.votes.resize_with(nodes, BTreeMap::new);
        self.presumed_logs.resize_with(nodes, BTreeMap::new);
    }

    pub(super) fn wipe(&mut self, node: NodeId) {
        for (term, (candidate, _)) in std::mem::take(&mut self.votes[node.index()]) {
            self.wiped_votes
                .entry((term, candidate))
                .or_default()
                .insert(node);
        }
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

    pub(super) fn has_voted(&self, node: NodeId, term: u64) -> bool {
        self.votes[node.index()].contains_key(&term)
    }

    pub(super) fn has_leader(&self, term: u64) -> bool {
        self.leaders.contains_key(&term)
    }

    /// Returns whether any leader has reported the commit of an index.
    pub(super) fn is_committed(&self, index: Index) -> bool {
        index <= self.committed_index
    }

    /// Returns the highest term in which a node has voted.
    pub(super) fn last_vote(&self, node: NodeId) -> Option<(u64, Witness)> {
        let (term, (_, witness)) = self.votes[node.index()].last_key_value()?;
        Some((*term, *witness))
    }

    /// Returns the nodes that have voted for a candidate in a term. It need not report its own vote.
    pub(super) fn supporters(
        &self,
        cx: &Context,
        term: u64,
        candidate: NodeId,
    ) -> Checked<NodeSet> {
        let mut supporters = self
            .wiped_votes
            .get(&(term, candidate))
            .copied()
            .unwrap_or_default();
        if !self.has_voted(candidate, term) {
            supporters.insert(candidate);
        }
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
            log: None,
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

    pub(super) fn follow(
        &mut self,
        cx: &mut Context,
        at: Origin,
        term: u64,
        leader: NodeId,
    ) -> Checked {
        let (first, before) = *self
            .followed
            .0
            .entry(term)
            .or_insert((leader, DiagnosticOnly(at)));
        if first == leader {
            return Ok(());
        }

        let [one, first, other, second] =
            [before.0.node, first, at.node, leader].map(|node| cx.name(node));
        let sentence =
            format!("in term {term}, {one} took {first} for the leader, and {other} took {second}");
        Problem::violation(&election_safety::INFO, &[before.0, at], sentence).fail()
    }

    /// Checks the log of the leader of a term, the first time that it is known.
    pub(super) fn show_log(
        &mut self,
        cx: &mut Context,
        entries: &Entries,
        term: u64,
        log: Outline,
    ) -> Checked {
        let commit = self.highest_commit_before(term);
        let Some(leader) = self.leaders.get_mut(&term).filter(|it| it.log.is_none()) else {
            return Ok(());
        };
        leader.log = Some(log);
        commit.map_or(Ok(()), |commit| {
            leader.check(cx, entries, term, leader.log.as_ref(), commit)
        })
    }

    /// Records the log that the leader of a term has if it has reported every entry.
    pub(super) fn presume_log(&mut self, node: NodeId, term: u64, log: Outline) {
        self.presumed_logs[node.index()].insert(term, log);
    }

    fn presumed_log(&self, node: NodeId, term: u64) -> Option<&Outline> {
        self.presumed_logs[node.index()].get(&term)
    }

    /// Records that a node has entries that it has not reported.
    pub(super) fn refute_presumed_logs(&mut self, node: NodeId) {
        self.presumed_logs[node.index()].clear();
    }

    /// Checks the leaders that have never shown where their logs end, and the commits that no leader has reported.
    pub(super) fn finish(&self, cx: &mut Context, entries: &Entries) -> Checked {
        for (term, leader) in self.leaders.iter().filter(|(_, it)| it.log.is_none()) {
            match (
                self.highest_commit_before(*term),
                self.presumed_log(leader.node, *term),
            ) {
                (Some(commit), Some(log)) => leader.check(cx, entries, *term, Some(log), commit)?,
                (Some(_), None) => cx.unchecked.count(SkippedCheck::UnreportedLeaderLogs),
                (None, _) => {}
            }
        }
        self.check_follower_commits(cx, entries)
    }

    /// Records an entry that was committed in `term` or before.
    pub(super) fn commit_as_follower(&mut self, term: u64, commit: Commit) {
        if self.is_committed(commit.index) {
            return;
        }
        let known = self.follower_commits.entry(term).or_insert(commit);
        if known.index < commit.index {
            *known = commit;
        }
    }

    /// Compares the leaders with the commits that only followers have reported.
    fn check_follower_commits(&self, cx: &mut Context, entries: &Entries) -> Checked {
        let commits = self.follower_commits.iter();
        let mut commits = commits
            .filter(|(_, it)| !self.is_committed(it.index))
            .peekable();
        let mut highest: Option<(u64, Commit)> = None;

        for (term, leader) in &self.leaders {
            while let Some((earlier, commit)) = commits.next_if(|(earlier, _)| *earlier < term) {
                if highest.is_none_or(|(_, known)| known.index < commit.index) {
                    highest = Some((*earlier, *commit));
                }
            }
            if let Some(commit) = highest {
                let log = leader
                    .log
                    .as_ref()
                    .or(self.presumed_log(leader.node, *term));
                leader.check(cx, entries, *term, log, commit)?;
            }
        }
        Ok(())
    }

    /// Records a commit by the leader of a term. The events of a later leader may have been read already.
    pub(super) fn commit(
        &mut self,
        cx: &mut Context,
        entries: &Entries,
        term: u64,
        commit: Commit,
    ) -> Checked {
        let known = self.commits.range(..=term).next_back();
        if known.is_some_and(|(_, known)| known.index > commit.index) {
            return Ok(());
        }

        while let Some((&later, known)) = self.commits.range((Excluded(term), Unbounded)).next()
            && known.index < commit.index
        {
            self.commits.remove(&later);
        }
        self.commits.insert(term, commit);
        self.committed_index = self.committed_index.max(commit.index);

        for (later, leader) in self.leaders.range((Excluded(term), Unbounded)) {
            leader.check(cx, entries, *later, leader.log.as_ref(), (term, commit))?;
            if self
                .commits
                .get(later)
                .is_some_and(|own| own.index >= commit.index)
            {
                break;
            }
        }
        Ok(())
    }

    /// Returns the last entry that the leader of an earlier term has committed, with the term of that leader.
    fn highest_commit_before(&self, term: u64) -> Option<(u64, Commit)> {
        let (earlier, commit) = self.commits.range(..term).next_back()?;
        Some((*earlier, *commit))
    }

    /// Returns whether the leader of an earlier term has committed an index.
    pub(super) fn is_committed_before(&self, term: u64, index: Index) -> bool {
        self.highest_commit_before(term)
            .is_some_and(|(_, commit)| commit.index >= index)
    }
}

impl Leader {
    /// Compares its log with an earlier leader's commit. By log matching, that entry stands for all before it.
    fn check(
        &self,
        cx: &mut Context,
        entries: &Entries,
        term: u64,
        log: Option<&Outline>,
        (commit_term, commit): (u64, Commit),
    ) -> Checked {
        let Some(log) = log else {
            return Ok(());
        };
        cx.checked(&leader_completeness::INFO);
        if !log.lacks(commit.index, commit.term) {
            return Ok(());
        }

        let by = commit.witness.0;
        let sentence = format!(
            "{} became leader in term {term} without entry {} of term {}, which {} committed in term {commit_term}",
            cx.name(self.node),
            commit.index,
            commit.term,
            cx.name(by.node),
        );
        Problem::violation(&leader_completeness::INFO, &[by, self.witness.0], sentence)
            .at(commit.index.position())
            .showing(by.node, entries.cell(commit.index, commit.term, true))
            .fail()
    }
}
