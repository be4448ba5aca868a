//! TC3: a transaction that all participants agree to is not aborted.

use super::journals::ShownJournals;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Non-triviality: without it, a protocol that aborts everything would be correct.
///
/// A coordinator may abort because a vote did not arrive in time, so it is not enough that the vote was sent. But a
/// coordinator that has received a yes from every participant has no reason left to abort.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "TC3",
    name: "abort-validity",
    statement: "a coordinator that has every participant's yes does not abort",
    source: "Gray and Lamport 2006, §2 (non-triviality)",
    gated_by: &["TP13"],
    watch: || Box::new(AbortValid::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct AbortValid {
    shown: ShownJournals,
}

impl Property for AbortValid {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (_, decisions) = self.shown.news(context);
        for decision in decisions {
            let all_agreed =
                !decision.participants.is_empty() && decision.yes == decision.participants;
            if all_agreed && !decision.commit {
                return Err(INFO.broken(format!(
                    "{} aborted transaction {} although every participant voted yes",
                    context.now.node, decision.transaction,
                )));
            }
        }
        Ok(!decisions.is_empty())
    }
}
