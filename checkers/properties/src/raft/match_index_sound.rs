//! RI11: a peer holds the entries that its leader believes it to hold.

use tribunal_histories::{LogView, NodeId, Role};

use crate::committed::describe_record;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Match indexes are correct as long as leader and peer are in the same term. In a later term the peer may follow
/// another leader.
///
/// For example, n2 acknowledges entry 8 before its disk has it, and crashes. n1 counts n2 among those that hold entry
/// 8, and commits an entry that too few nodes have.
///
/// Judged when a leader raises a match index, and when a peer removes entries that its leader counted.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI11",
    name: "match-index-sound",
    statement: "a peer's log equals the leader's up to the leader's match index, while both are in one term",
    source: "Raft figure 2 (matchIndex) and §5.3; ccfraft.tla MatchIndexBoundedByLogInv",
    gated_by: &["RF12", "RF13", "RF18", "RF19"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let mut tested = false;
    if context.leads() {
        tested |= leader_counts(context)?;
    }
    if context.dropped_entries() {
        tested |= peer_drops(context)?;
    }
    Ok(tested)
}

/// Checks the match indexes that a leader may have raised.
fn leader_counts(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let mut tested = false;
    for (peer, progress) in NodeId::all(context.nodes()).zip(view.peers) {
        let before = context.before.peers.get(peer.index());
        let counted = before.filter(|_| context.leads_on());
        let raised = progress.match_index > counted.map_or(0, |before| before.match_index);
        if peer == node || !raised || context.view_of(peer).term != view.term {
            continue;
        }
        let leader = KnownLog(node, view.log);
        let peer = KnownLog(peer, context.now.logs.log(peer));
        check(view.term, leader, peer, progress.match_index)?;
        tested = true;
    }
    Ok(tested)
}

/// Checks that a node removed no entries that a leader of its term may count on.
fn peer_drops(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let mut tested = false;
    for (leader, past) in context.past() {
        if leader == node || past.role != Role::Leader || past.term != view.term {
            continue;
        }
        let counted = past.peers.get(node.index()).map_or(0, |p| p.match_index);
        if counted > context.kept {
            let leader = KnownLog(leader, past.log());
            check(view.term, leader, KnownLog(node, view.log), counted)?;
            tested = true;
        }
    }
    Ok(tested)
}

struct KnownLog<'a>(NodeId, LogView<'a>);

fn check(term: u64, leader: KnownLog<'_>, peer: KnownLog<'_>, index: u64) -> Result<(), Violation> {
    let (KnownLog(leader, expected), KnownLog(peer, found)) = (leader, peer);
    // What one of the two has compacted is committed, which other properties judge.
    if index < expected.start || index < found.start || expected.at(index) == found.at(index) {
        return Ok(());
    }
    Err(INFO.broken(format!(
        "{leader}, leading term {term}, has match index {index} for {peer}, where {leader} has {} but {peer} has {}",
        describe_record(&expected, index),
        describe_record(&found, index),
    )))
}
