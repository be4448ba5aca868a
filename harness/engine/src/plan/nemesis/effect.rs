//! The effects that show that a fault did something. A run counts them as its [evidence](crate::judge::evidence).

use serde::{Deserialize, Serialize};
use tribunal_histories::SortedMap;

/// How often each effect occurred.
pub type Effects = SortedMap<Effect, u64>;

/// Something that faults have done, or that they could act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// A node lost power.
    PowerFailures,
    /// A power failure discarded something.
    PowerFailuresWithLoss,
    /// A power failure discarded an unsynced change.
    ChangesLost,
    /// The disk model saw a change of a real file. Simulated nodes have no other disk, and do not count this.
    ChangesSeen,
    /// A node lost its whole disk.
    DisksWiped,
    /// A full disk refused a write.
    WritesRefused,
    /// A sync failed.
    SyncsFailed,
    /// A sector was corrupted.
    SectorsCorrupted,
    /// A bit of a file was flipped.
    BitsFlipped,
    /// A file lost its end.
    FilesTruncated,
    /// A power failure discarded a change from before the workload.
    InstallationsDamaged,
    /// A partition dropped a message, or held it back.
    MessagesBlocked,
    /// A packet fault lost, duplicated or delayed a message.
    MessagesDisturbed,
    /// A reset broke the connections between two nodes.
    LinksReset,
    /// A node became a member.
    MembersAdded,
    /// A node ceased to be a member.
    MembersRemoved,
    /// A change of members was requested, and did not happen.
    MemberChangesFailed,
    /// A fault spared some of its nodes, because too many would have been down.
    FaultsLimited,
    /// The operator's command restarted a cluster.
    Bootstraps,
    /// The committed entries in the files of a crashed node were checked.
    CrashesDumped,
    /// Those of a crashed node were not checked, although the subject has dumps.
    CrashesSkipped,
    /// A self-test interfered with an operation.
    OperationsSabotaged,
    /// A read succeeded while a self-test kept all nodes down.
    ReadsWithoutNodes,
}
