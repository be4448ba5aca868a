//! TC9: a coordinator begins each transaction once.

use tribunal_histories::{Claim, SortedSet, TransactionId};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// Votes and outcomes name only their transaction, so a second attempt under the same name would mix with the first.
///
/// For example, n1 aborts c0#3 and tells the client. A late copy of the request arrives, and n1 asks for votes again. If
/// no participant has recorded the abort, they commit a transfer that the client saw fail.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "TC9",
    name: "begun-once",
    statement: "a coordinator asks for votes on a transaction only once, even if the request arrives again",
    source: "TwoPhase.tla: the transaction manager never returns to the state init",
    gated_by: &[],
    watch: || Box::new(BegunOnce::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct BegunOnce {
    begun: SortedSet<TransactionId>,
}

impl Property for BegunOnce {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        context.claims(|claim| matches!(claim, Claim::Asked { .. }))
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        // All participants are asked together.
        let mut last = None;
        for claim in context.now.sent.iter().flat_map(|sent| &sent.claims) {
            if let Claim::Asked { transaction, .. } = claim
                && last.replace(*transaction) != Some(*transaction)
                && !self.begun.insert(*transaction)
            {
                return Err(INFO.broken(format!(
                    "{} began transaction {transaction} a second time",
                    context.now.node
                )));
            }
        }
        Ok(last.is_some())
    }
}
