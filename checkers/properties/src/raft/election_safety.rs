//! RI1: a term has at most one leader.

use tribunal_histories::{NodeId, SortedMap};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// Election safety, over the whole run: a leader still counts if it is gone when the second one appears.
///
/// For example, n1 leads term 3 and crashes, and n2 then wins term 3 because n3 forgot that it had voted for n1. There
/// are never two leaders at one moment, but the term had two.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI1",
    name: "election-safety",
    statement: "a term has at most one leader, ever",
    source: "Raft §5.2 and figure 3; dissertation lemma 2; etcdraft.tla MoreThanOneLeaderInv, made historical",
    gated_by: &[
        "RF5", "RF6", "RF7", "RF8", "RF10", "RF24", "RF27", "MC1", "MC2", "MC3", "MC4", "MC6",
        "MC8",
    ],
    watch: || Box::new(ElectionSafety::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ElectionSafety {
    leaders: SortedMap<u64, NodeId>,
}

impl Property for ElectionSafety {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        if !context.was_elected() {
            return Ok(false);
        }
        let (node, term) = (context.now.node, context.now.view.term);
        let leader = *self.leaders.entry(term).or_insert(node);
        if leader != node {
            return Err(INFO.broken(format!(
                "{node} leads term {term}, which {leader} led before"
            )));
        }
        Ok(true)
    }
}
