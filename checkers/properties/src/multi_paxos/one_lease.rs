//! MP5: while a node holds a lease, no other node becomes the leader of a later ballot.

use tribunal_histories::{Facet, NodeId, SortedMap, Unordered};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// At most one lease is valid, and its holder is the newest leader.
///
/// A lease is judged by what its holder believes. Whether the belief is true depends on clocks. A node may still win an
/// earlier ballot late, by promises that were already under way. That does no harm, because it can choose nothing. If
/// leases are off, elections still count as tests, but none of them can fail.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "MP5",
    name: "one-lease",
    statement: "while a node holds a lease, no other holds one, and none becomes the leader of a later ballot",
    source: "Chandra and others, Paxos Made Live (PODC 2007) §5.2; RI18 of Raft",
    gated_by: &["MP17"],
    watch: || Box::new(OneLease::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct OneLease {
    /// For each holder of a lease, the ballot in which it leads.
    holders: Unordered<SortedMap<NodeId, u64>>,
}

impl Property for OneLease {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, ballot) = (context.now.node, context.now.view.term);
        let holds =
            matches!(context.now.view.facet, Facet::Replica(replica) if replica.holds_lease);
        let held = self.holders.contains_key(&node);
        if holds {
            self.holders.insert(node, ballot);
        } else if held {
            self.holders.remove(&node);
        }

        // Only a new leader or a new lease can break the property.
        if !context.was_elected() && (held || !holds) {
            return Ok(false);
        }
        let mut others = self.holders.iter().filter(|(other, _)| **other != node);
        if let Some((other, its)) = others.find(|(_, its)| holds || **its < ballot) {
            let does = if holds { "holds a lease" } else { "leads" };
            return Err(INFO.broken(format!(
                "{node} {does} in ballot {ballot} while {other} holds a lease in ballot {its}"
            )));
        }
        Ok(true)
    }
}
