//! Checks that match indexes and commit indexes do not fall, and that next indexes stay above match indexes.
//!
//! ```text
//! n1  progress term 2 follower n3 match_index 7
//! n1  progress term 2 follower n3 match_index 5       a violation, unless n3 has lost its disk
//! ```
//!
//! The `start` with which n3 reports that loss may be read later. So such a violation waits as a [`Doubt`]. In ZAB, the
//! epoch takes the place of the term, and the counter that of the index.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use tribunal_histories::protocol_events::{PaxosEvent, ProtocolEvent, RaftEvent, ZabEvent};
use tribunal_histories::{NodeId, NodeSet, Role, Unordered};

use super::context::{Checked, Context, Origin, Problem, Witness};
use super::coverage::SkippedCheck;
use super::rules::{COMMIT_MONOTONIC, MATCH_MONOTONIC, NEXT_ABOVE_MATCH};
use crate::DiagnosticOnly;

#[derive(Clone, Debug, Default)]
pub(super) struct Bookkeeping {
    nodes: Unordered<BTreeMap<NodeId, Node>>,
    /// The nodes that have ever lost their disks.
    wiped: NodeSet,
    /// The nodes that have reported any event. This only matters for files, which are not explored.
    reporting: NodeSet,
    /// The nodes that have reported `progress` since their start.
    leaders: NodeSet,
    /// The first doubt about each follower.
    doubts: Unordered<BTreeMap<NodeId, Doubt>>,
}

/// A violation that a follower's loss of its disk would explain.
type Doubt = DiagnosticOnly<Box<Problem>>;

/// What a node has reported in its current term, since its start.
#[derive(Clone, Debug, Default, Hash)]
struct Node {
    term: u64,
    commit_index: Option<(u64, Witness)>,
    followers: Unordered<BTreeMap<NodeId, Follower>>,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Follower {
    match_index: u64,
    witness: Witness,
    /// The highest match index so far. A commit may still rest on it after a reset.
    highest: u64,
    membership: Membership,
}

/// What the leader's configurations have said about a follower since its last `progress`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Membership {
    Voter,
    /// It was a voter, and has been removed or demoted.
    Removed,
    /// It has no vote, or the leader reports no configurations. So a removal would not show.
    Unknown,
    /// It follows in ZAB, where each new connection begins at counter 0.
    Connected,
}

/// A `progress` event of any protocol.
#[derive(Clone, Copy, Debug)]
struct Progress {
    term: u64,
    follower: NodeId,
    match_index: u64,
    membership: Membership,
}

/// Adds nothing to the digest of a state if no node reports these events or loses its disk.
impl Hash for Bookkeeping {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let has_marks = !self.wiped.is_empty() || !self.leaders.is_empty();
        if has_marks || !self.nodes.is_empty() || !self.doubts.is_empty() {
            (&self.nodes, self.wiped, self.leaders, &self.doubts).hash(state);
        }
    }
}

impl Bookkeeping {
    pub(super) fn restart(&mut self, node: NodeId, wiped: bool) {
        self.nodes.remove(&node);
        // It may now run a version that does not report `progress`.
        self.leaders.remove(node);
        if wiped {
            self.wiped.insert(node);
        }
    }

    /// Checks an event. `voters` are those of the last configuration that its Raft node has reported.
    pub(super) fn observe(
        &mut self,
        cx: &mut Context,
        at: Origin,
        event: ProtocolEvent,
        voters: NodeSet,
    ) -> Checked {
        use ProtocolEvent::{Paxos, Raft, Zab};

        self.reporting.insert(at.node);
        match event {
            Raft(RaftEvent::CommitIndex { term, index }) if cx.requires(&COMMIT_MONOTONIC) => {
                self.commit_index(cx, at, term, index)?
            }
            Paxos(PaxosEvent::CommitIndex { slot }) => self.commit_index(cx, at, 0, slot)?,
            Raft(RaftEvent::Progress {
                term,
                follower,
                match_index,
                next_index,
            }) => {
                let membership = if voters.contains(follower) {
                    Membership::Voter
                } else {
                    Membership::Unknown
                };
                let progress = Progress {
                    term,
                    follower,
                    match_index,
                    membership,
                };
                self.progress(cx, at, progress)?;
                self.check_next_index(cx, at, progress, next_index);
            }
            Zab(ZabEvent::Progress {
                epoch,
                counter,
                follower,
            }) => {
                let progress = Progress {
                    term: epoch,
                    follower,
                    match_index: counter,
                    membership: Membership::Connected,
                };
                self.progress(cx, at, progress)?;
            }
            Raft(event) => self.follow_raft_node(at.node, event, voters),
            _ => {}
        }
        Ok(())
    }

    /// Notes removed voters, and drops what no later event is compared with. An exploration can then merge more states.
    fn follow_raft_node(&mut self, id: NodeId, event: RaftEvent, voters: NodeSet) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };

        match event {
            RaftEvent::Term { term } | RaftEvent::Role { term, .. } if term > node.term => {
                self.nodes.remove(&id);
            }
            RaftEvent::Role {
                term,
                role: Role::Follower,
            } if term == node.term => node.followers.clear(),
            RaftEvent::Configuration { .. } => {
                for (id, follower) in node.followers.iter_mut() {
                    if follower.membership == Membership::Voter && !voters.contains(*id) {
                        follower.membership = Membership::Removed;
                    }
                }
            }
            _ => {}
        }
    }

    /// Returns what a node has reported in a term, unless it has gone on to a later one.
    fn in_term(&mut self, node: NodeId, term: u64) -> Option<&mut Node> {
        let node = self.nodes.entry(node).or_default();
        if term > node.term {
            *node = Node {
                term,
                ..Node::default()
            };
        }
        (term == node.term).then_some(node)
    }

    fn commit_index(&mut self, cx: &mut Context, at: Origin, term: u64, index: u64) -> Checked {
        let node = self.in_term(at.node, term);
        let new = (index, DiagnosticOnly(at));
        let Some((earlier, before)) = node.and_then(|it| it.commit_index.replace(new)) else {
            return Ok(());
        };
        cx.checked(&COMMIT_MONOTONIC);
        if index >= earlier {
            return Ok(());
        }

        let node = cx.name(at.node);
        let sentence = format!("{node} lowered its commit index from {earlier} to {index}");
        Problem::violation(&COMMIT_MONOTONIC, &[before.0, at], sentence).fail()
    }

    fn progress(&mut self, cx: &mut Context, at: Origin, now: Progress) -> Checked {
        cx.require_known(at, NodeSet::of(now.follower))?;
        self.leaders.insert(at.node);
        let new = Follower {
            match_index: now.match_index,
            witness: DiagnosticOnly(at),
            highest: now
                .match_index
                .max(self.highest_match(at.node, now.term, now.follower)),
            membership: now.membership,
        };
        let node = self.in_term(at.node, now.term);
        let Some(before) = node.and_then(|it| it.followers.insert(now.follower, new)) else {
            return Ok(());
        };

        match (before.membership, now.match_index) {
            _ if now.match_index >= before.match_index => cx.checked(&MATCH_MONOTONIC),
            (Membership::Removed, _) | (Membership::Connected, 0) => {}
            (Membership::Unknown, 0) => cx.unchecked.count(SkippedCheck::ResetProgress),
            _ => {
                let sentence = format!(
                    "{} lowered its match index for {} from {} to {}",
                    cx.name(at.node),
                    cx.name(now.follower),
                    before.match_index,
                    now.match_index,
                );
                let origins = [before.witness.0, at];
                let problem = Problem::violation(&MATCH_MONOTONIC, &origins, sentence);
                self.doubt(now.follower, problem);
            }
        }
        Ok(())
    }

    fn check_next_index(&mut self, cx: &mut Context, at: Origin, now: Progress, next: Option<u64>) {
        // A match index of 0 may stand for no entry, in a log whose next entry is 0.
        let Some(next) = next.filter(|_| now.match_index > 0 && cx.requires(&NEXT_ABOVE_MATCH))
        else {
            return;
        };
        if next > now.match_index {
            return cx.checked(&NEXT_ABOVE_MATCH);
        }

        let sentence = format!(
            "{} set its next index for {} to {next}, although the match index is {}",
            cx.name(at.node),
            cx.name(now.follower),
            now.match_index,
        );
        let problem = Problem::violation(&NEXT_ABOVE_MATCH, &[at], sentence);
        self.doubt(now.follower, problem);
    }

    fn doubt(&mut self, follower: NodeId, problem: Problem) {
        let doubt = DiagnosticOnly(Box::new(problem));
        self.doubts.entry(follower).or_insert(doubt);
    }

    /// Fails for the first doubt up to a time whose follower has kept its disk.
    pub(super) fn settle(&mut self, cx: &mut Context, time: u64) -> Checked {
        let raised_at = |doubt: &Doubt| doubt.0.origins.last().map_or(0, |at| at.time);
        let due = self.doubts.extract_if(.., |_, it| raised_at(it) <= time);
        let unexplained = due.filter(|(follower, _)| !self.wiped.contains(*follower));
        let Some((follower, doubt)) = unexplained.min_by_key(|(_, doubt)| raised_at(doubt)) else {
            return Ok(());
        };

        // A file may give the wiped node another name than its leader does.
        if cx.cluster_size.is_none() && !self.wiped.is_empty() && !self.reporting.contains(follower)
        {
            cx.unchecked.count(SkippedCheck::ResetProgress);
            return Ok(());
        }
        Err(doubt.0)
    }

    fn followers(&self, leader: NodeId, term: u64) -> Option<&BTreeMap<NodeId, Follower>> {
        let node = self.nodes.get(&leader).filter(|node| node.term == term)?;
        Some(&node.followers.0).filter(|followers| !followers.is_empty())
    }

    /// Returns the highest match index that the leader of a term has had for a follower, or 0.
    pub(super) fn highest_match(&self, leader: NodeId, term: u64, follower: NodeId) -> u64 {
        let follower = self
            .followers(leader, term)
            .and_then(|it| it.get(&follower));
        follower.map_or(0, |it| it.highest)
    }

    /// Returns the followers whose match indexes have reached an index in a term, if their leader reports `progress`.
    pub(super) fn matching(&self, leader: NodeId, term: u64, index: u64) -> Option<NodeSet> {
        let followers = self.followers(leader, term).into_iter().flatten();
        let matching = followers.filter(|(_, follower)| follower.highest >= index);
        self.leaders
            .contains(leader)
            .then(|| matching.map(|(id, _)| *id).collect())
    }
}
