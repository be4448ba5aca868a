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
//! so a layer that reports nothing cannot cause a pass. The [ledger](crate::conclude::ledger) does the counting,
//! and `table.rs` has all kinds.

mod table;
mod text;

use std::mem::discriminant;

use serde::{Deserialize, Serialize};
use tribunal_checkers::properties::events::SkippedCheck;
use tribunal_histories::SortedMap;

pub use self::table::Obligation;
use crate::run::coverage::{Operations, Topic};

/// The runs that must meet a row of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// One run is enough, so more seeds may help.
    SomeRun,
    /// No other run can make up for one that misses it.
    EveryRun,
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

impl EventSource {
    fn scope(self, event: Option<&str>) -> Scope {
        match (self, event) {
            (Self::Latest | Self::Dump, None) => Scope::EveryRun,
            _ => Scope::SomeRun,
        }
    }
}

impl Obligation {
    /// Returns the obligation to reach a probe of the subject, as a plan lists it.
    pub fn required_probe(name: &str) -> (Self, Need) {
        let name = name.to_owned();
        (Self::Probe { name }, Need::Required)
    }

    /// Returns whether one sentence can name both obligations if they are open.
    fn shares_sentence(&self, other: &Self) -> bool {
        match self {
            Self::NodeEntries { source, event, .. } => matches!(
                other,
                Self::NodeEntries { source: other_source, event: other_event, .. }
                    if (source, event) == (other_source, other_event)
            ),
            Self::Node { workload, .. } => {
                matches!(other, Self::Node { workload: same, .. } if same == workload)
            }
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
    /// The subject promises it. The ledger requires it, unless a few chosen runs have merely not drawn it.
    Promised,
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
        /// True if it had served, and is no standby.
        #[serde(default)]
        has_stopped: bool,
        error: Option<String>,
        logs: String,
    },
    /// A node only refused requests, while another served.
    Standby,
    /// Other runs met it, but that of this seed did not.
    MissedBy(u64),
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
    scope: Scope,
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
            scope: obligation.scope(),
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

    pub(crate) fn cause(&self) -> &Cause {
        &self.cause
    }

    pub fn is_met(&self) -> bool {
        self.is_met
    }
}

/// Open obligations of one kind that have the same cause. A report has one sentence for them.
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

    pub fn obligations(&self) -> &[Obligation] {
        &self.obligations
    }

    /// Returns the first of its obligations.
    pub fn obligation(&self) -> &Obligation {
        &self.obligations[0]
    }

    /// Returns the topic under which `--accept-untested` waives it.
    pub fn topic(&self) -> Option<Topic> {
        match self.cause {
            _ if self.need < Need::Required => None,
            // No waiver excuses something that worked and then stopped.
            Cause::Silent {
                has_stopped: true, ..
            } => None,
            _ if matches!(
                self.obligation(),
                Obligation::NodeEntries {
                    source: EventSource::Latest,
                    ..
                }
            ) =>
            {
                None
            }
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

    pub(crate) fn keep_lowest(&mut self, obligation: Obligation, number: u64) {
        let lowest = self.find(&obligation).map_or(number, |it| it.min(number));
        self.0.insert(obligation, lowest);
    }

    pub(crate) fn find(&self, obligation: &Obligation) -> Option<u64> {
        self.0.get(obligation).copied()
    }

    pub fn get(&self, obligation: &Obligation) -> u64 {
        self.find(obligation).unwrap_or(0)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Obligation, u64)> {
        self.0
            .iter()
            .map(|(obligation, count)| (obligation, *count))
    }

    pub fn retain(&mut self, keeps: impl Fn(&Obligation) -> bool) {
        self.0.retain(|obligation, _| keeps(obligation));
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
