//! RI25: a leader changes the voters only as clients have asked.

use tribunal_histories::{ByNode, InputView, NodeSet, Role};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// RI14 checks that each change is safe. This property checks that it is the requested one, which no history shows.
///
/// For example, a client asks to add n4, and the leader also removes n2. Every entry that a leader appends is a test.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI25",
    name: "requested-change",
    statement: "a leader adds and removes only the voters that it was asked to",
    source: "dissertation §4.1: AddServer, RemoveServer",
    gated_by: &[],
    watch: || Box::new(RequestedChange::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct RequestedChange {
    /// For each leader, the nodes that it was asked to add and to remove in its term.
    requested: ByNode<(NodeSet, NodeSet)>,
}

impl Property for RequestedChange {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        let steps_down = context.before.role == Role::Leader && !context.leads_on();
        let is_asked = matches!(context.input(), Some(InputView::Change { .. }));
        let has_changed = context.log_changed();
        context.restarted() || steps_down || context.leads_on() && (is_asked || has_changed)
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let requested = context.own(&mut self.requested);
        if !context.leads_on() {
            *requested = Default::default();
            return Ok(false);
        }
        if let Some(InputView::Change { add, remove }) = context.input() {
            *requested = (requested.0.or(add), requested.1.or(remove));
        }

        let (Some(before), true) = (context.before.voters, context.shows_inputs()) else {
            return Ok(false);
        };
        let (old, new) = (before.incoming, context.voters(node).incoming);
        let added = new.without(old).without(requested.0);
        let unasked = added.or(old.without(new).without(requested.1));
        if unasked.is_empty() {
            return Ok(context.log_changed());
        }
        Err(INFO.broken(format!(
            "{node} changed the voters from {old} to {new}, but no request concerned {unasked}"
        )))
    }
}
