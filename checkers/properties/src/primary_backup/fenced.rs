//! PB-I2: a view has one primary, and a node that knows of a newer view takes no further part in the old one.

use tribunal_histories::{Claim, NodeId, SortedMap};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// A view has one primary, and newer views fence off older ones.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I2",
    name: "fenced",
    statement: "a view has only one primary, and a node that knows of a newer view neither leads nor follows an older \
                one",
    source: "Oki and Liskov 1988, §4; Kafka's leader epoch",
    gated_by: &["PB3", "PB12", "PB13"],
    watch: || Box::new(Fenced::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Fenced {
    primaries: SortedMap<u64, NodeId>,
    /// For each node, the newest view that it has known of since it started. A crash may lose a view that was not
    /// written to disk.
    newest: SortedMap<NodeId, u64>,
    /// For each node, the newest view that it has announced. What it sends may have waited for its disk since before it
    /// heard of a newer view, but messages leave a node in the order in which it made them.
    announced: SortedMap<NodeId, u64>,
}

impl Property for Fenced {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, context.now.view.term);
        let newest = self.newest.entry(node).or_default();
        *newest = if context.restarted() {
            view
        } else {
            view.max(*newest)
        };
        let newest = *newest;
        let mut tested = false;
        if context.was_elected() {
            tested = true;
            let first = *self.primaries.entry(view).or_insert(node);
            // Without view changes, a primary that restarts is still the primary of the same view.
            if first != node {
                return Err(INFO.broken(format!(
                    "{node} became primary of view {view}, whose primary was {first}"
                )));
            }
        }

        if context.leads() && view < newest {
            return Err(INFO.broken(format!(
                "{node} acts as primary of view {view} although it knows of view {newest}"
            )));
        }

        for message in context.now.sent {
            let seen = self.announced.entry(node).or_default();
            *seen = message.term.max(*seen);
            for claim in &message.claims {
                if let Claim::Accepted(vote) = claim {
                    tested = true;
                    if vote.ballot < *seen {
                        return Err(INFO.broken(format!(
                            "{node} accepted operations of view {} although it knows of view {seen}",
                            vote.ballot,
                        )));
                    }
                }
            }
        }
        Ok(tested)
    }
}
