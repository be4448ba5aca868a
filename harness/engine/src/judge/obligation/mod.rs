//! What a test must show before it can pass.
//!
//! For example, `tribunal audit store.toml --faults upgrade` has these obligations, among others, before any run begins:
//!
//! | obligation | count after the runs | |
//! |---|--:|---|
//! | `Node { n1 }` | 212 operations | met |
//! | `Checker { kv }` | 1 verdict | met |
//! | `Upgrade { n1 }` | 1 upgrade | met |
//! | `Upgrade { n2 }` | none reported | open |
//!
//! No layer has objected, but the verdict is unknown: "n2 was never upgraded". Only a positive count meets an obligation,
//! so a layer that reports nothing cannot cause a pass. The [ledger](crate::conclude::ledger) does the counting.

mod text;

use std::mem::discriminant;

use serde::{Deserialize, Serialize};
use tribunal_checkers::properties::events::SkippedCheck;
use tribunal_histories::{NodeId, SortedMap};

use crate::run::coverage::{Operations, Topic};

/// One thing that the runs must show. A `node` that is a string is the node's name in reports.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Obligation {
    /// This many runs were made.
    Runs { requested: u64 },
    /// This many seeds were run.
    Seeds { requested: u64 },
    /// A run reached its end, although an accepted failure ends others.
    CompleteRun,
    /// A kept failure ran, and no longer fails.
    Kept { id: String },

    /// The node served its clients, also after the faults.
    Node { workload: String, node: NodeId },
    /// An operation succeeded after all faults had ended.
    FinalOperations,
    /// One of these operations succeeded at a node after its restart.
    AfterRestart { any_of: Vec<String> },
    /// The exit status of the node's process was examined.
    ExitStatus { node: String },
    /// The node printed a line of an `at_least_once` property, as another replica did.
    Worker { node: String },

    /// Any operation succeeded.
    Success,
    /// The workload made an operation.
    Workload { name: String },
    /// One of these operations succeeded.
    Operation {
        workload: String,
        any_of: Vec<String>,
    },
    /// A large value was read back.
    LargeValue,
    /// An update began during another operation, and both succeeded.
    Concurrency,
    /// A read or a dequeue returned something that had been written.
    DataRead { workload: String },
    /// A replica returned new data in the second half of a run.
    ReplicaRead,
    /// A model or a checker reached a verdict.
    Checker { name: String },
    /// The assertions of the programs were read to the end.
    AssertionsRead,
    /// An assertion held.
    Assertion { message: String },
    /// A property of the nodes' output had a line to check.
    OutputProperty { name: String },
    /// A cluster property of a simulation was exercised.
    ClusterProperty { id: String, name: String },
    /// A run reached a probe of the subject, such as a `sometimes` pattern.
    Probe { name: String },
    /// A run reached a probe of a workload.
    WorkloadProbe { workload: String, name: String },

    /// Protocol events exercised some property.
    Events,
    /// At least two nodes reported events.
    EventsCompared,
    /// The node reported events.
    NodeEvents { node: String },
    /// The node reported this event, as other replicas did. Without a name, any event counts.
    NodeEntries {
        node: String,
        source: EventSource,
        event: Option<String>,
    },
    /// Events exercised a property, and none of its checks was skipped.
    EventProperty { name: String },
    /// Each consensus group met the obligations of events by itself.
    EventGroups,
    /// A pattern made an event.
    EventPattern { regex: String },

    /// Any fault was injected.
    AnyFault,
    /// A fault of this family was injected.
    Fault { name: String },
    /// The other nodes made progress during a fault of this kind.
    Progress { fault: String },
    /// An outage outlasted a timer that the subject file states in `timers_ms` of `[faults]`.
    Timer { duration_ms: u64 },
    /// A node lost power.
    PowerFailure,
    /// A node lost its disk.
    Wipe,
    /// The disk model saw a write of data.
    DiskWrites,
    /// A node lost power in a run that had not synced the files of the first start for it.
    Installation,
    /// The node started as its new version.
    Upgrade { node: String },
    /// A member was added.
    MemberAdded,
    /// An added member served a client, or listed the members if it has no clients.
    NewMemberServed,
    /// A member was removed.
    MemberRemoved,
    /// The operator's command restarted the cluster.
    Bootstrap,
    /// The leader was known when a fault was aimed at it.
    Leader,

    /// A self-test caught its planted bugs of this topic.
    Controls { topic: Topic },
    /// Every shard of a campaign met its obligations of this topic.
    Shards { topic: Topic },
}

/// Where the protocol events of a node come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventSource {
    /// The output of a node that Tribunal runs.
    Output,
    /// The part of that output that follows a restart.
    AfterRestart,
    /// The part that its new version prints.
    AfterUpgrade,
    /// The part about the newest entries of a run.
    Latest,
    Dump,
    /// A stored log, which may end at any time.
    Log,
}

impl Obligation {
    /// Returns the obligation to reach a probe of the subject, as a plan lists it.
    pub fn required_probe(name: &str) -> (Self, Need) {
        let name = name.to_owned();
        (Self::Probe { name }, Need::Required)
    }

    /// Returns the topic under which `--accept-untested` waives it. Without a topic, it cannot be waived.
    pub fn topic(&self) -> Option<Topic> {
        match self {
            Self::Node { .. }
            | Self::FinalOperations
            | Self::NewMemberServed
            | Self::AfterRestart { .. }
            | Self::Worker { .. }
            | Self::ExitStatus { .. } => Some(Topic::Nodes),
            Self::CompleteRun
            | Self::Success
            | Self::Workload { .. }
            | Self::Operation { .. }
            | Self::LargeValue
            | Self::Concurrency
            | Self::DataRead { .. }
            | Self::ReplicaRead
            | Self::AssertionsRead
            | Self::Assertion { .. }
            | Self::OutputProperty { .. }
            | Self::Events
            | Self::EventsCompared
            | Self::EventGroups
            | Self::EventPattern { .. }
            | Self::NodeEvents { .. }
            | Self::NodeEntries { .. }
            | Self::EventProperty { .. } => Some(Topic::Operations),
            Self::AnyFault
            | Self::Fault { .. }
            | Self::Progress { .. }
            | Self::Timer { .. }
            | Self::PowerFailure
            | Self::Wipe
            | Self::MemberAdded
            | Self::MemberRemoved
            | Self::Bootstrap
            | Self::DiskWrites
            | Self::Installation
            | Self::Upgrade { .. } => Some(Topic::Faults),
            Self::Leader => Some(Topic::Leaders),
            Self::Controls { topic } | Self::Shards { topic } => Some(*topic),
            Self::Runs { .. }
            | Self::Seeds { .. }
            | Self::Kept { .. }
            | Self::Checker { .. }
            | Self::ClusterProperty { .. }
            | Self::Probe { .. }
            | Self::WorkloadProbe { .. } => None,
        }
    }

    /// Returns whether one sentence can name both obligations if they are open.
    fn shares_sentence(&self, other: &Self) -> bool {
        match self {
            Self::NodeEntries { source, event, .. } => matches!(
                other,
                Self::NodeEntries { source: other_source, event: other_event, .. }
                    if (source, event) == (other_source, other_event)
            ),
            Self::ExitStatus { .. }
            | Self::Worker { .. }
            | Self::Assertion { .. }
            | Self::Probe { .. }
            | Self::NodeEvents { .. }
            | Self::Upgrade { .. } => discriminant(self) == discriminant(other),
            _ => self == other,
        }
    }
}

/// The effect of an open obligation on the verdict, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Need {
    /// It is listed with `-v`. The user has not asked for it.
    Listed,
    /// The report has a line `untested` for it.
    Reported,
    /// The verdict is unknown.
    Required,
}

/// What is known about why an obligation is open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// Nothing was counted.
    #[default]
    NoEvidence,
    /// The same, with the subject's advice.
    Remedy(String),
    /// The operations were tried, with these outcomes. The system may lack an optional one.
    Attempts {
        outcomes: Operations,
        is_optional: bool,
    },
    /// No client of a node succeeded: ever, or after this time.
    Silent {
        node: String,
        since_us: Option<u64>,
        error: Option<String>,
        logs: String,
    },
    /// This many faults ended too early.
    TooShort { faults: u64, remedy: String },
    /// Every graceful stop ended in a kill.
    StopsTimedOut,
    /// No message was sent over a link while it was cut.
    NothingBlocked,
    /// Faults were injected, but had no effect for this reason.
    NoEffect(String),
    /// The sweep ended after this many runs or seeds.
    Ended { done: u64, is_out_of_time: bool },
    /// The nodes reported this many events.
    Events(u64),
    /// The events did not allow this many checks.
    Skipped { why: SkippedCheck, checks: u64 },
    /// These consensus groups have open obligations. `unmet` is that of the first.
    Groups {
        first: String,
        others: u64,
        unmet: Box<Unmet>,
    },
    /// A kept failure cannot run without this.
    NotRun(String),
    /// A kept failure has no verdict, for this reason.
    Undecided(String),
    /// No run of a kept failure made the call at which its fault is aimed.
    TriggerNotReached,
    /// In a run of a kept failure, this node served no client after the faults.
    NotRecovered(String),
    /// The sentence of a test that is not a sweep, such as an exploration or a self-test.
    Explained(String),
}

/// An obligation, and the evidence for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    #[serde(flatten)]
    pub obligation: Obligation,
    pub need: Need,
    pub count: u64,
    #[serde(rename = "met")]
    is_met: bool,
    #[serde(skip)]
    cause: Cause,
}

impl Row {
    /// Returns a row that is met if its count is positive. There is no other way to meet an obligation.
    pub fn new(obligation: Obligation, need: Need, count: u64) -> Self {
        Self {
            obligation,
            need,
            count,
            is_met: count > 0,
            cause: Cause::NoEvidence,
        }
    }

    /// Sets the cause to report if the count is 0.
    #[must_use]
    pub fn or_because(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }

    /// Leaves the obligation open whatever its count, if there is a cause.
    #[must_use]
    pub fn unless(self, cause: Option<Cause>) -> Self {
        match cause {
            Some(cause) => Self {
                is_met: false,
                cause,
                ..self
            },
            None => self,
        }
    }

    pub fn is_met(&self) -> bool {
        self.is_met
    }
}

/// Open obligations of one kind that have the same cause. It is displayed as a sentence with a remedy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unmet {
    /// Never empty.
    obligations: Vec<Obligation>,
    pub need: Need,
    pub cause: Cause,
}

impl Unmet {
    /// Returns a required obligation that is open.
    pub fn new(obligation: Obligation, cause: Cause) -> Self {
        Self {
            obligations: vec![obligation],
            need: Need::Required,
            cause,
        }
    }

    /// Lists the open obligations among these rows, in their order.
    pub fn among<'a>(rows: impl IntoIterator<Item = &'a Row>) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for row in rows.into_iter().filter(|row| !row.is_met) {
            let is_like = |it: &&mut Self| {
                it.obligation().shares_sentence(&row.obligation)
                    && (it.need, &it.cause) == (row.need, &row.cause)
            };
            match all.iter_mut().find(is_like) {
                Some(known) if known.obligations.contains(&row.obligation) => {}
                Some(known) => known.obligations.push(row.obligation.clone()),
                None => all.push(Self {
                    need: row.need,
                    ..Self::new(row.obligation.clone(), row.cause.clone())
                }),
            }
        }
        all
    }

    /// Returns the first of its obligations.
    pub fn obligation(&self) -> &Obligation {
        &self.obligations[0]
    }

    /// Returns the topic under which `--accept-untested` waives it.
    pub fn topic(&self) -> Option<Topic> {
        match self.cause {
            _ if self.need < Need::Required => None,
            Cause::TriggerNotReached => Some(Topic::Faults),
            Cause::NotRecovered(_) => Some(Topic::Nodes),
            _ => self.obligation().topic(),
        }
    }
}

/// The counts that runs report for obligations. A count of 0 adds an obligation that only a run can know of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(Obligation, u64)>", into = "Vec<(Obligation, u64)>")]
pub struct Counts(SortedMap<Obligation, u64>);

impl Counts {
    pub fn add(&mut self, obligation: Obligation, count: u64) {
        *self.0.entry(obligation).or_default() += count;
    }

    pub fn get(&self, obligation: &Obligation) -> u64 {
        self.0.get(obligation).copied().unwrap_or(0)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Obligation, u64)> {
        self.0
            .iter()
            .map(|(obligation, count)| (obligation, *count))
    }

    pub fn remove(&mut self, obligation: &Obligation) {
        self.0.remove(obligation);
    }
}

impl From<Vec<(Obligation, u64)>> for Counts {
    fn from(counts: Vec<(Obligation, u64)>) -> Self {
        Self(counts.into_iter().collect())
    }
}

impl From<Counts> for Vec<(Obligation, u64)> {
    fn from(counts: Counts) -> Self {
        counts.0.into_iter().collect()
    }
}
