//! ZI8: of the initial histories of two established epochs, the later continues the earlier.

use tribunal_histories::SortedMap;

use super::delivery::primaries;
use crate::context::OwnedLog;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Initial histories. It does not matter which of two epochs is established first, because an old leader may learn late
/// that its epoch was.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI8",
    name: "initial-history",
    statement: "the initial history of an established epoch is a prefix of that of every later one",
    source: "Zab §5, claim 6; Remix (EuroSys 2025), table 2, I-8, in either order of establishment",
    gated_by: &["ZB15", "ZB21"],
    watch: || Box::new(InitialHistory::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct InitialHistory {
    /// For each epoch, its leader's history when it was established.
    established: SortedMap<u64, OwnedLog>,
}

impl Property for InitialHistory {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        if !context.was_elected() {
            return Ok(false);
        }
        let (node, epoch, log) = (
            context.now.node,
            primaries(context).epoch,
            context.now.view.log,
        );
        for (other, initial) in &self.established {
            let other_log = initial.view();
            let (earlier, later) = match other {
                _ if *other < epoch => (&other_log, &log),
                _ => (&log, &other_log),
            };
            let end = earlier.last_index();
            // What the later history has compacted cannot be compared.
            if end >= later.start && later.at(end) != Some(earlier.last()) {
                let (first, second) = (epoch.min(*other), epoch.max(*other));
                return Err(INFO.broken(format!(
                    "{node} was established in epoch {epoch}, and the initial history of epoch {first}, of length \
                     {end}, is not a prefix of that of epoch {second}"
                )));
            }
        }

        if !self.established.contains_key(&epoch) {
            self.established.entry(epoch).or_default().update(&log, 0);
        }
        Ok(self.established.len() > 1)
    }
}
