//! RI9: terms, commit, applied and match indexes never decrease.

use tribunal_histories::{ByNode, Cause, NodeId};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// Monotonicity.
///
/// While a node runs, its term, commit index and applied index never decrease. Nor do its match indexes while it leads
/// a term. A restart loses the volatile state, and may also lose a term that no other node has heard of. But it must
/// not lose a term in which the node granted a vote, or a term that its disk kept in an earlier crash.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI9",
    name: "monotonic",
    statement: "term, commit index and applied index never decrease, nor match indexes within a leadership",
    source: "Raft figure 2; dissertation lemma 1; ccfraft.tla MonotonicTermProp, MonotonicCommitIndexProp, \
             MonotonicMatchIndexProp",
    gated_by: &["RF6", "RF16", "RF27", "SN2"],
    watch: || Box::new(Monotonic::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Monotonic {
    /// For each node, the lowest term that it may go back to, whatever happens to it.
    bound: ByNode<u64>,
}

impl Property for Monotonic {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (view, before) = (&context.now.view, context.before);
        let lowest = self.bind(context);
        if context.restarted() {
            // A crash may lose the commit index, the applied index, and a term that no other node has heard of.
            rises(context, "term", lowest, view.term)?;
            return Ok(lowest > 0);
        }

        for (what, before, now) in [
            ("term", before.term, view.term),
            ("commit index", before.commit_index, view.commit_index),
            ("applied index", before.applied_index, view.applied_index),
        ] {
            rises(context, what, before, now)?;
        }
        if context.leads_on() {
            match_indexes_rise(context)?;
        }

        Ok(view.term != before.term
            || view.commit_index != before.commit_index
            || view.applied_index != before.applied_index
            || view.peers != before.peers)
    }
}

impl Monotonic {
    /// Returns the term to which the node was bound before this moment, and records what binds it from now on.
    fn bind(&mut self, context: &StepContext<'_>) -> u64 {
        let (now, view) = (context.now, &context.now.view);
        let bound = context.own(&mut self.bound);
        let lowest = *bound;
        if now.cause == Cause::Crash {
            *bound = view.term.max(*bound);
        }
        for granted in now.sent.iter().filter(|sent| sent.grants_vote) {
            *bound = granted.term.max(*bound);
        }
        lowest
    }
}

fn rises(context: &StepContext<'_>, what: &str, before: u64, now: u64) -> Result<(), Violation> {
    if now >= before {
        return Ok(());
    }
    let (node, term) = (context.now.node, context.now.view.term);
    Err(INFO.broken(format!(
        "the {what} of {node}, in term {term}, went back from {before} to {now}"
    )))
}

fn match_indexes_rise(context: &StepContext<'_>) -> Result<(), Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let peers = context.before.peers.iter().zip(view.peers);
    for (peer, (before, now)) in NodeId::all(context.nodes()).zip(peers) {
        if now.match_index < before.match_index {
            return Err(INFO.broken(format!(
                "{node}, leading term {}, lowered its match index for {peer} from {} to {}",
                view.term, before.match_index, now.match_index,
            )));
        }
    }
    Ok(())
}
