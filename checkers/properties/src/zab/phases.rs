//! ZI16: a node goes through the phases in order, and does in each only what that phase allows.

use tribunal_histories::Phase;

use super::delivery::primaries;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Late and repeated messages of one phase must have no effect in another.
///
/// For example, a follower that is still being synchronized gets a commit. The end of its history may be about to be
/// cut off, so it must not deliver yet.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI16",
    name: "phases",
    statement: "phases follow in order, a history is cut off only during synchronization, and transactions are \
                delivered only during broadcast",
    source: "Zab §5, steps f.2.1, f.2.2 and f.3.2",
    gated_by: &[],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    if context.input().is_none() {
        return Ok(false);
    }

    let (before, phase) = (context.before, primaries(context).phase);
    let applied = context.now.view.applied_index;
    let delivers = applied > before.applied_index && !context.loaded_snapshot();
    let action = if phase < before.phase && phase != Phase::Election {
        format!("went back from {} to", name(before.phase))
    } else if context.dropped_entries() && phase != Phase::Synchronization {
        "cut off its history during".to_owned()
    } else if delivers && phase != Phase::Broadcast {
        format!("delivered transaction {applied} during")
    } else if applied < before.applied_index {
        format!("forgot its deliveries after transaction {applied} during")
    } else {
        return Ok(delivers || phase != before.phase);
    };
    Err(INFO.broken(format!("{} {action} {}", context.now.node, name(phase))))
}

fn name(phase: Phase) -> &'static str {
    match phase {
        Phase::Election => "election",
        Phase::Discovery => "discovery",
        Phase::Synchronization => "synchronization",
        Phase::Broadcast => "broadcast",
    }
}
