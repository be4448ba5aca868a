//! RI18: while a leader holds a lease there is no newer leader.

use tribunal_histories::{ByNode, Claim, NodeId};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// Leases are exclusive: the holder of a lease is the newest leader that was ever elected, so at most one node holds a
/// lease.
///
/// For example, the clock of n1 is slow: it still believes in its lease after the others have waited for the lease to
/// end and have elected n2. A read at n1 may then miss a write at n2.
///
/// Unlike the other properties of Raft, it depends on clocks: it holds as long as they differ by no more than the lease
/// allows for. It is tested when a node is elected while another holds a lease, and when a lease begins.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI18",
    name: "lease",
    statement: "at most one node holds a lease, and it is the newest leader",
    source: "dissertation §6.4.1",
    gated_by: &["RD4", "RD5", "RD8"],
    watch: || Box::new(LeaseSafety::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct LeaseSafety {
    /// For each node, the term in which it believes that it leads, and whether it holds a lease.
    leads: ByNode<Option<(u64, bool)>>,
    /// The newest leader and its term.
    newest: Option<(u64, NodeId)>,
}

impl Property for LeaseSafety {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, term) = (context.now.node, context.now.view.term);
        let held = context.group().is_some_and(|group| group.lease);
        if held && context.claims(|claim| *claim == Claim::HandedOver) {
            return Err(INFO.broken(format!(
                "{node} asked another node to take over, but still holds a lease of term {term}"
            )));
        }

        let leads = context.leads().then_some((term, held));
        let before = std::mem::replace(context.own(&mut self.leads), leads);
        if leads.is_none() || leads == before {
            return Ok(false);
        }

        // The newest leader counts even after it has crashed, because it may have committed something that the holder
        // of the lease does not know.
        if self.newest.is_none_or(|(newest, _)| newest < term) {
            self.newest = Some((term, node));
        }
        let others = NodeId::all(self.leads.len()).zip(&self.leads);
        let others = others.filter_map(|(other, leads)| Some((other, (*leads)?)));
        let mut tested = held;
        for (other, (older, held)) in others.filter(|(other, _)| *other != node) {
            tested |= held;
            if held && older < term {
                return Err(broken(other, older, (term, node)));
            }
        }

        match self.newest {
            Some((newest, leader)) if held && newest > term => {
                Err(broken(node, term, (newest, leader)))
            }
            _ => Ok(tested),
        }
    }
}

fn broken(holder: NodeId, term: u64, (newer, leader): (u64, NodeId)) -> Violation {
    INFO.broken(format!(
        "{holder} holds a lease of term {term}, and {leader} leads term {newer}"
    ))
}
