//! RI13: every quorum has a member that holds all committed entries.

use tribunal_histories::{NodeId, NodeSet};

use crate::committed::Holdings;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// The quorum log: every majority that could elect the next leader has a member that can prevent the loss of a
/// committed entry.
///
/// For example, three of five nodes hold entry 7, which is committed. If one of them loses it, the three nodes without
/// it are a majority: they can elect a leader that lacks it.
///
/// Unlike commit-durable, it looks at the logs in memory, synced or not, because nodes decide on votes by these. The
/// nodes without the entries must be too few for a majority.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI13",
    name: "quorum-log",
    statement: "every majority has a node whose log holds all committed entries",
    source: "Raft §5.4.3; etcdraft.tla QuorumLogInv",
    gated_by: &["RF12", "RF13"],
    watch: || Box::new(QuorumLog::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct QuorumLog {
    in_logs: Holdings,
}

impl Property for QuorumLog {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let logs = context.now.logs;
        let changed = context.log_changed();
        if !self
            .in_logs
            .refresh(context, changed, |node| logs.log(node))
        {
            return Ok(false);
        }

        let all = NodeSet::all(context.nodes());
        for node in NodeId::all(context.nodes()) {
            let (voters, index) = (context.voters(node), context.commit_index(node));
            if !voters.has_quorum(all.without(self.in_logs.at(index))) {
                continue;
            }
            let mut indexes = 1..=index;
            let lacks = |index: &u64| voters.has_quorum(all.without(self.in_logs.at(*index)));
            let index = indexes.find(lacks).unwrap_or(index);
            return Err(INFO.broken(format!(
                "{} is in the logs of {}, so a majority of the voters of {node}, {voters}, could elect a leader \
                 without it",
                context.committed.describe(index),
                self.in_logs.holders(index),
            )));
        }
        Ok(true)
    }
}
