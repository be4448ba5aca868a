//! TC5: a yes vote survives a crash.

use std::collections::BTreeSet;

use tribunal_histories::{Cause, NodeId, SortedMap, TransactionId};

use super::journals::{commitment, yes_votes};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// A participant that has voted yes can commit, whatever happens to it.
///
/// Judged when a node crashes: every transaction that it voted yes for must be prepared on its disk, or its outcome
/// must be there.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "TC5",
    name: "prepared-durable",
    statement: "a participant keeps its yes votes across crashes",
    source: "Gray 1978, §5.8.3.3: the prepare record is forced before the vote; TwoPhase.tla: RMPrepare",
    gated_by: &["TP6"],
    watch: || Box::new(PreparedDurable::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct PreparedDurable {
    /// For each node, the transactions that it voted yes for, without those whose outcome was on its disk in an earlier
    /// crash.
    promised: SortedMap<NodeId, BTreeSet<TransactionId>>,
}

impl Property for PreparedDurable {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let mut promises = yes_votes(context.now.sent).peekable();
        if promises.peek().is_some() {
            self.promised.entry(node).or_default().extend(promises);
        }

        if context.now.cause != Cause::Crash {
            return Ok(false);
        }
        let Some(promised) = self.promised.get_mut(&node) else {
            return Ok(false);
        };
        let kept = commitment(context);
        for outcome in kept.outcomes {
            // The node kept its promise, or was released from it.
            promised.remove(&outcome.transaction);
        }

        let lost = promised
            .iter()
            .find(|transaction| !kept.in_doubt.contains(transaction));
        match lost {
            Some(transaction) => Err(INFO.broken(format!(
                "{node} voted yes for transaction {transaction}, and lost the vote in a crash"
            ))),
            None => Ok(true),
        }
    }
}
