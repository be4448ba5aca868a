//! MP9: without a lease, a leader asks a quorum before it answers a read.

use tribunal_histories::{Claim, Facet, InputView};

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Only answers that were sent after a read arrived show that its leader still led then. So a read cannot be answered
/// in the step in which it arrives.
///
/// For example, n2 answered a heartbeat of n1, and then promised a higher ballot to n3. If n1 counts that answer for a
/// later read, the read misses what n3 has chosen.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "MP9",
    name: "read-quorum",
    statement: "a node without a lease answers a read only after it has asked the other nodes",
    source: "Chandra and others, Paxos Made Live (PODC 2007) §5.2; Raft dissertation §6.4",
    gated_by: &["MP9", "MP10"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    if context.input() != Some(InputView::Read) {
        return Ok(false);
    }

    let view = &context.now.view;
    let holds_lease = matches!(view.facet, Facet::Replica(replica) if replica.holds_lease);
    let is_answered = context.claims(|claim| *claim == Claim::ValueServed);
    if is_answered && !holds_lease && context.nodes() > 1 {
        return Err(INFO.broken(format!(
            "{} answered a read in ballot {} at once, without a lease",
            context.now.node, view.term
        )));
    }
    Ok(context.leads())
}
