//! RI2: a node votes at most once in a term, even if it crashes in between.

use tribunal_histories::{ByNode, Cause, NodeId, SortedMap};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// One vote for each term.
///
/// For example, n1 votes for n2 in term 4 and crashes before its disk has the vote. After its restart it votes for n3,
/// and both can win term 4.
///
/// Three kinds of votes bind a node forever: a granted vote that was sent, a vote that its disk kept in a crash, and a
/// leader's vote for itself. A vote that was only in memory binds the node until it crashes. No other node learned of
/// it, so it may be lost.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI2",
    name: "vote-once",
    statement: "a node votes for at most one candidate per term, across restarts",
    source: "Raft §5.2 and figure 2 (votedFor is persistent); dissertation §3.4 and §3.8",
    gated_by: &["RF5", "RF7"],
    watch: || Box::new(VoteOnce::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct VoteOnce {
    votes: ByNode<NodeVotes>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct NodeVotes {
    /// For each term, the vote that binds the node forever.
    cast: SortedMap<u64, NodeId>,
    /// The last term in which it voted since it started, and the node that it voted for.
    in_memory: Option<(u64, NodeId)>,
}

impl NodeVotes {
    /// Returns the node that it voted for in a term.
    fn of(&self, term: u64) -> Option<NodeId> {
        match self.in_memory {
            Some((voted, candidate)) if voted == term => Some(candidate),
            _ => self.cast.get(&term).copied(),
        }
    }

    fn check(&self, node: NodeId, term: u64, candidate: NodeId) -> Result<(), Violation> {
        match self.of(term) {
            Some(first) if first != candidate => Err(INFO.broken(format!(
                "{node} voted for {candidate} in term {term} after it had voted for {first} in that term"
            ))),
            _ => Ok(()),
        }
    }
}

impl Property for VoteOnce {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, &context.now.view);
        let votes = context.own(&mut self.votes);
        if context.restarted() {
            votes.in_memory = None;
        }

        check_remembered(context)?;

        let mut tested = false;
        if let Some(candidate) = view.voted_for {
            if votes.in_memory != Some((view.term, candidate)) {
                votes.check(node, view.term, candidate)?;
                votes.in_memory = Some((view.term, candidate));
                tested = true;
            }
            if context.now.cause == Cause::Crash || context.was_elected() {
                votes.cast.insert(view.term, candidate);
            }
        }

        for granted in context.now.sent.iter().filter(|sent| sent.grants_vote) {
            votes.check(node, granted.term, granted.to)?;
            votes.cast.insert(granted.term, granted.to);
            tested = true;
        }
        Ok(tested)
    }
}

/// Checks that a node does not drop its vote within a term. Only a crash may lose one, and only if it was never sent.
fn check_remembered(context: &StepContext<'_>) -> Result<(), Violation> {
    let (view, before) = (&context.now.view, context.before);
    let is_same_term = context.now.cause != Cause::Crash && view.term == before.term;
    match (before.voted_for, view.voted_for) {
        (Some(candidate), None) if is_same_term && context.group().is_some() => {
            Err(INFO.broken(format!(
                "{} forgot its vote for {candidate} in term {}, so it can vote again",
                context.now.node, view.term
            )))
        }
        _ => Ok(()),
    }
}
