//! The ways in which a layer between a subject and its verdict can test less than it seems to.

use std::mem::discriminant;

use serde::{Deserialize, Serialize};

use crate::run::coverage::Topic;

/// Something that was exempted, truncated, dropped, approximated, or replaced by a fallback.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Omission {
    /// After a crash, a node read a file that it had written outside its disk.
    DataOutsideDisk { node: String, file: String },
    /// A node wrote a file outside its disk, but is not known to depend on it.
    FileOutsideDisk { node: String, file: String },
    /// The disk model could not follow a change, and made everything before it durable.
    ChangeNotTracked { why: String },
    /// There were so many unsynced changes that the oldest became durable.
    WrittenBack,
    /// In real time, the disk learns of `msync` as a sync of the whole file, and of `sync` without its caller.
    CoarseSyncs,
    /// In real time, the disk could not watch `sync` and `syncfs`.
    SyncsNotSeen { why: String },
    /// A node's changes to a shared file became durable because another node changed it too.
    SharedFileSynced,
    /// A file that one node has mapped, and another writes, is exempt from power failures.
    SharedMapping,
    /// A fault did not reach a shared volume that its node writes to.
    SharedVolumeSpared { fault: String },

    /// Faults that the subject claims to survive are not available. The user has not asked for those of a built-in one.
    FaultsUnavailable {
        faults: String,
        why: String,
        is_requested: bool,
    },
    /// A run had only some of the faults of its schedule.
    ScheduleIncomplete { injected: usize, planned: usize },
    /// A scheduled partition has all nodes on one side.
    PartitionOfAll,
    /// An inverted sector was repaired although its node was serving, so lost elements may have come back.
    SectorRepaired,
    /// A graceful stop ended in a kill, at this time of its run.
    StopTimedOut {
        node: String,
        timeout_ms: u64,
        at_us: u64,
    },
    /// A signal could not be sent to a node on another machine.
    SignalNotSent { why: String },
    /// The audit fell back from virtual time to real time.
    RealTime { why: String },
    /// The audit fell back from network namespaces to loopback.
    Loopback,
    /// Virtual time refused `io_uring`, so a program used another way of I/O.
    IoUringRefused,
    /// Virtual time could not hide the random numbers of the processor from a program.
    RdrandVisible { program: String },
    /// The kernel could not hide the processor's counter, which shows real time.
    CounterVisible,
    /// The machine has no hardware breakpoints, so threads switched only at system calls.
    NoPreemption,
    /// The database was already running, so no fault could be injected.
    RunningDatabase,
    /// Balances were read from replicas, which may lag, so only their total and their signs were checked.
    OnlyTotalChecked,
    /// An option does not apply to this test.
    OptionUnused { option: String, why: String },

    /// A run ended before all listed operations had begun.
    OperationsLeft { begun: usize, listed: usize },
    /// The program that lists the operations had not ended after this many lines.
    OperationsUnread { read: usize },
    /// No client got an answer to one of the final operations.
    FinalOperationFailed { operation: String },
    /// A kind of operation did not succeed after the faults, at one node or at any.
    OperationNotRecovered {
        operation: String,
        node: Option<String>,
        error: String,
        /// True if it succeeded nowhere in its run, so that waiting longer is unlikely to help.
        #[serde(default)]
        has_never_worked: bool,
    },
    /// After the faults, a kind of operation was only refused, with an error that it also had before them.
    OperationRefused { operation: String, error: String },
    /// The workload had no operation of a kind left after the faults. `has_other_update` is true if another kind of
    /// update succeeded then.
    OperationNotRetried {
        operation: String,
        has_other_update: bool,
    },
    /// A node emptied its log. `has_properties` is true if the user has properties about its lines.
    LogTruncated { has_properties: bool },
    /// The files of a crashed node were not compared with other dumps.
    CrashNotDumped { why: SkippedCrash },
    /// In real time, the order of lines from different nodes is known only roughly.
    LinesRoughlyOrdered,
    /// In a run, no key of this `exclusive` property was held by more than one node.
    SingleHolder { property: String },
    /// Several acknowledged operations had the same key for this `at_least_once` property.
    KeyShared { property: String },
    /// A node reported a defect, which does not count because a disk was full or failed.
    DefectExcused { line: String },
    /// A node exited with this status, which does not count because its restart policy started it again.
    RestartedByPolicy { node: String, status: String },
    /// The cluster did not recover from a fault after which it needs an operator, so a run had no final reads.
    OperatorNeeded { fault: String },
    /// At the end of a run, the cluster did not list the expected members. `listed` is `None` if no majority agreed.
    MembersUnconfirmed {
        expected: String,
        listed: Option<String>,
        /// Set when runs are added up, because a branch does not know its own seed.
        seed: Option<u64>,
    },
    /// At the end of a run, a member listed other members than the majority did.
    MemberDisagrees { node: String, listed: String },
    /// A change of members has failed: one of a schedule, or another although the faults had ended.
    MemberChangeRefused { change: String, is_scheduled: bool },
    /// A scheduled fault did not fit the members, or the limit on nodes that are down.
    ScheduledFaultSkipped { fault: String },
    /// A run began although no program had reported the end of the setup.
    SetupNotReported { waited_s: u64 },
    /// The services ran without these keys of their Compose file.
    KeysNotApplied { keys: Vec<String> },
    /// A service was taken for a part of the setup, and completed before the faults began.
    ServiceCompleted { service: String },
    /// A run began although a service that looks like a part of the setup was still running.
    ServiceStillRunning { service: String, waited_s: u64 },
    /// The assertions in the sources of a group of nodes could not be listed.
    CatalogUnread { group: String },
    /// A file with assertions was overwritten, perhaps before it was read.
    AssertionsOverwritten,
    /// The recorded run violated liveness, which its steps cannot show.
    LivenessNotReplayed,

    /// An accepted failure of a node ended a run before its final checks.
    KnownFailureEndedRun,
    /// A checker could not judge a history without its accepted failures.
    KnownFailureMayHide { checker: String },
    /// An accepted failure affected every update after the faults of a run.
    KnownFailureHidRecovery,

    /// An async service lost power, but had written nothing to the simulated disk.
    AsyncDiskUnused,
    /// A search never exercised these properties, which the user has named.
    PropertiesNotExercised { properties: Vec<String> },
    /// A search tried every subset of only this many of a node's unsynced writes.
    WritesNotReordered { reordered: usize },
    /// The checker of the clients' history had no verdict in any state of a search.
    HistoriesUndecided,
    /// The shards of a campaign do not say which executable ran them.
    BuildNotRecorded,
}

/// The reason why the files of a crashed node were not compared with other dumps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SkippedCrash {
    /// They are not in the node's folder on this machine.
    OutsideData,
    /// They could not be copied or dumped.
    Unreadable,
    /// Their dump has no committed entry before its newest one.
    NothingCommitted,
    /// A fault may have torn or corrupted them.
    Damaged,
    /// The operator restarted the cluster, which may discard committed entries.
    Bootstrapped,
    /// The copies of later crashes displaced theirs.
    TooMany { kept: usize },
    /// The run had reached its limit for copying.
    TooLarge { bytes_max: u64 },
}

impl Omission {
    /// Returns what it defeats, of the things that the user asked for. Without a topic, it is only reported.
    pub fn topic(&self) -> Option<Topic> {
        match self {
            Self::DataOutsideDisk { .. }
            | Self::ChangeNotTracked { .. }
            | Self::SignalNotSent { .. }
            | Self::SharedMapping
            | Self::PartitionOfAll
            | Self::SharedVolumeSpared { .. }
            | Self::ScheduleIncomplete { .. } => Some(Topic::Faults),
            Self::ScheduledFaultSkipped { .. } => Some(Topic::Faults),
            Self::MemberChangeRefused { is_scheduled, .. } => is_scheduled.then_some(Topic::Faults),
            Self::MembersUnconfirmed { .. }
            | Self::MemberDisagrees { .. }
            | Self::FinalOperationFailed { .. } => Some(Topic::Nodes),
            Self::OperationNotRecovered { .. } => Some(Topic::Nodes),
            Self::OperationNotRetried {
                has_other_update, ..
            } => (!has_other_update).then_some(Topic::Operations),
            Self::LogTruncated { has_properties } => has_properties.then_some(Topic::Operations),
            Self::FaultsUnavailable { is_requested, .. } => is_requested.then_some(Topic::Faults),
            Self::CatalogUnread { .. } | Self::AssertionsOverwritten => Some(Topic::Operations),
            Self::LivenessNotReplayed => Some(Topic::Nodes),
            Self::PropertiesNotExercised { .. } => Some(Topic::Operations),
            Self::FileOutsideDisk { .. }
            | Self::WrittenBack
            | Self::CoarseSyncs
            | Self::SyncsNotSeen { .. }
            | Self::SharedFileSynced
            | Self::CrashNotDumped { .. }
            | Self::LinesRoughlyOrdered
            | Self::SectorRepaired
            | Self::SingleHolder { .. }
            | Self::KeyShared { .. }
            | Self::DefectExcused { .. }
            | Self::StopTimedOut { .. }
            | Self::RestartedByPolicy { .. }
            | Self::OperatorNeeded { .. }
            | Self::OperationRefused { .. }
            | Self::RealTime { .. }
            | Self::Loopback
            | Self::RunningDatabase
            | Self::OnlyTotalChecked
            | Self::IoUringRefused
            | Self::RdrandVisible { .. }
            | Self::CounterVisible
            | Self::NoPreemption
            | Self::OptionUnused { .. }
            | Self::OperationsLeft { .. }
            | Self::OperationsUnread { .. }
            | Self::SetupNotReported { .. }
            | Self::KeysNotApplied { .. }
            | Self::ServiceCompleted { .. }
            | Self::ServiceStillRunning { .. }
            | Self::KnownFailureEndedRun
            | Self::KnownFailureMayHide { .. }
            | Self::KnownFailureHidRecovery
            | Self::AsyncDiskUnused
            | Self::WritesNotReordered { .. }
            | Self::HistoriesUndecided
            | Self::BuildNotRecorded => None,
        }
    }

    /// Returns whether it often comes from a bug of the system, such as a join that never ends.
    pub(crate) fn suggests_bug(&self) -> bool {
        matches!(
            self,
            Self::MembersUnconfirmed { .. } | Self::MemberDisagrees { .. }
        )
    }

    /// Names the run, if the user needs its logs.
    pub(super) fn of_seed(mut self, run_seed: Option<u64>) -> Self {
        if let Self::MembersUnconfirmed { seed, .. } = &mut self {
            *seed = seed.or(run_seed);
        }
        self
    }

    /// Returns whether one of the two can stand for both in a report.
    pub fn is_like(&self, other: &Self) -> bool {
        if matches!(self, Self::CrashNotDumped { .. }) {
            return self == other;
        }
        discriminant(self) == discriminant(other) && self.topic() == other.topic()
    }
}
