//! TC1: no participant commits what another aborts.

use std::collections::BTreeMap;

use tribunal_histories::{Cause, NodeId, SortedMap, TransactionId};

use super::journals::{ShownJournals, done};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// All participants commit, or none.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "TC1",
    name: "atomicity",
    statement: "no transaction is committed by one participant and aborted by another",
    source: "Gray and Lamport 2006, §2; TCommit.tla: TCConsistent, over the history",
    gated_by: &["TP4", "TP5", "TP9", "TP10"],
    watch: || Box::new(Consistent::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Consistent {
    shown: ShownJournals,
    /// For each transaction, the nodes that ended it, and whether they committed it.
    ended: BTreeMap<TransactionId, SortedMap<NodeId, bool>>,
}

impl Property for Consistent {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let (outcomes, _) = self.shown.news(context);
        if context.now.cause == Cause::Crash {
            // What the node had not written to disk, it has not done.
            for ended in self.ended.values_mut() {
                ended.remove(&node);
            }
        }

        for outcome in outcomes {
            let ended = self.ended.entry(outcome.transaction).or_default();
            let other = ended
                .iter()
                .find(|(_, committed)| **committed != outcome.committed);
            if let Some((other, committed)) = other.filter(|(other, _)| **other != node) {
                return Err(INFO.broken(format!(
                    "{node} {} transaction {}, which {other} {}",
                    done(outcome.committed),
                    outcome.transaction,
                    done(*committed),
                )));
            }
            ended.insert(node, outcome.committed);
        }
        Ok(!outcomes.is_empty())
    }
}
