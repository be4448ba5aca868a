//! RI7: once an entry is committed, a majority has it on disk, and this never changes.

use crate::committed::Holdings;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Committed entries are durable. This is judged when an entry is committed, and whenever the end of a disk's log
/// changes. What a node compacted into a snapshot counts as held.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI7",
    name: "commit-durable",
    statement: "a committed entry is on the disks of a majority from the moment it is committed",
    source: "Raft §5.3 and figure 2 (log is persistent); ccfraft.tla ReplicationInv; \
             SandTable CommittedLogReplicatedMajority; etcdraft.tla CommittedIsDurableInv",
    gated_by: &["RF12", "RF13", "RF25", "RF26"],
    watch: || Box::new(CommitDurable::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct CommitDurable {
    on_disk: Holdings,
}

impl Property for CommitDurable {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let logs = context.now.logs;
        let disk = |node| logs.durable_log(node);
        if !self.on_disk.refresh(context, context.disk_changed, disk) {
            return Ok(false);
        }
        if let Some((index, voters)) = self.on_disk.first_short(context.committed) {
            return Err(INFO.broken(format!(
                "{} is on the disks of {}, which is no majority of {voters}",
                context.committed.describe(index),
                self.on_disk.holders(index),
            )));
        }
        Ok(true)
    }
}
