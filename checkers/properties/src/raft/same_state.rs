//! RI20: the state depends only on the applied entries.

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Equal states: two nodes that have applied the same entries have the same objects and sessions, even if they did so
/// at different times. States that come from a snapshot are judged by snapshot-sound.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI20",
    name: "same-state",
    statement: "nodes that have applied the entries up to the same index are in the same state",
    source: "Raft figure 3, State Machine Safety, said of the machines; Schneider 1990 §3",
    gated_by: &["SN3", "CL8"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view, before) = (context.now.node, &context.now.view, context.before);
    if context.loaded_snapshot() {
        return Ok(false);
    }

    if view.applied_index == before.applied_index && !context.restarted() {
        if view.state == before.state {
            return Ok(false);
        }
        return Err(INFO.broken(format!(
            "the state of {node} (term {}, applied index {}) changed from {} to {} without a new entry",
            view.term, view.applied_index, before.state, view.state,
        )));
    }

    if let Some((state, first)) = context.states.contradicts(view) {
        return Err(INFO.broken(format!(
            "{node}, in term {}, has the state {} after entry {}, where {first} had the state {state}",
            view.term, view.state, view.applied_index,
        )));
    }
    Ok(context.states.after(view.applied_index).is_some())
}
