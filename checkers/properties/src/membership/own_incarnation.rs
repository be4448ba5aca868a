//! GM-I4: only the member itself raises its incarnation or begins a new life.

use tribunal_histories::{Cause, NodeId};

use super::beliefs::{Beliefs, find, members};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// A node that believes in an incarnation of another member has it from that member.
///
/// What a node has on its disk when it boots is taken as given, because a run may begin with old disks.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GM-I4",
    name: "own-incarnation",
    statement: "only a member itself raises its incarnation or generation",
    source: "SWIM §4.2: the incarnation number is incremented by the member alone",
    gated_by: &["GM13"],
    watch: || Box::new(OwnIncarnation::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct OwnIncarnation {
    beliefs: Beliefs,
    /// For each node, the highest life and incarnation that it was ever in.
    highest: Vec<(u64, u64)>,
}

impl OwnIncarnation {
    fn raise(&mut self, member: NodeId, reached: (u64, u64)) {
        if self.highest.len() <= member.index() {
            self.highest.resize(member.index() + 1, (0, 0));
        }
        let highest = &mut self.highest[member.index()];
        *highest = reached.max(*highest);
    }
}

impl Property for OwnIncarnation {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let Some(view) = members(context.now) else {
            return Ok(false);
        };
        let node = context.now.node;
        let before = self.beliefs.before(context);
        if before == view.members {
            return Ok(false);
        }

        let before = before.to_vec();
        let mut tested = false;
        for belief in view.members {
            let reached = (belief.generation, belief.incarnation);
            let known = find(&before, belief.member);
            if known.is_some_and(|known| (known.generation, known.incarnation) >= reached) {
                continue;
            }
            // What a node boots with comes from before the run.
            if belief.member == node || context.now.cause == Cause::Boot {
                self.raise(belief.member, reached);
                continue;
            }
            tested = true;
            let highest = self.highest.get(belief.member.index()).copied();
            if highest.is_none_or(|highest| highest < reached) {
                let (generation, incarnation) = highest.unwrap_or_default();
                return Err(INFO.broken(format!(
                    "{node} believes `{belief}`, but {} never got beyond g{generation}.{incarnation}",
                    belief.member
                )));
            }
        }

        self.beliefs.remember(node, view.members);
        Ok(tested)
    }
}
