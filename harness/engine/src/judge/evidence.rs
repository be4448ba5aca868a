//! What a run shows apart from its verdict: what its faults did, and what was left out.
//!
//! For example, a server keeps its log in `/tmp`, and passes a run with five power failures. The run's evidence is
//! `PowerFailures: 5`, `PowerFailuresWithLoss: 0` and the limit `data-outside-disk`. A sweep adds up the evidence of its
//! runs, and [`decide`](crate::conclude::decide) turns this limit into an unknown verdict.

mod error_lines;
mod isolation;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_checkers::properties::events::EventCoverage;
use tribunal_histories::{SortedMap, SortedSet};

pub use self::error_lines::{ErrorLine, ErrorLines, Severity};
pub use self::isolation::IsolationLevels;
use crate::judge::obligation::{Counts, Obligation, Scope};
use crate::judge::omission::Kind;
use crate::judge::omission::kinds::{
    ERROR_NOT_LISTED, ERROR_TOOK_EFFECT, FINAL_OPERATION_FAILED, NOT_DEFINITE, SCHEDULE_INCOMPLETE,
};
pub use crate::judge::omission::{Harmless, Limit, Omission, Symptom};
pub use crate::plan::nemesis::{Effect, Effects};
use crate::run::assertions::Assertions;
use crate::util::json::read_once;

/// What a fresh copy of the system has shown, in one line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RecoverySummary {
    pub text: String,
    pub has_failed_outage: bool,
}

/// A graceful stop that ended in a kill.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StopTimeout {
    /// The time of the kill, since the start of the run.
    pub at: Duration,
    pub node: String,
    pub timeout: Duration,
}

/// The most [`StopTimeout`]s that a sum of runs keeps.
const STOP_TIMEOUTS_MAX: usize = 64;

/// The evidence of one run, or of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Evidence {
    /// How often each effect occurred. An effect that the subject does not measure has no entry.
    pub effects: Effects,
    /// The counts for obligations that the other fields do not cover.
    #[serde(default)]
    pub counts: Counts,
    /// For each obligation that every run must meet, the lowest seed that did not.
    #[serde(default)]
    pub missed: Counts,
    /// The limits of the test, and the symptoms of the system.
    pub omissions: SortedSet<Omission>,
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub stop_timeouts: SortedSet<StopTimeout>,
    /// The kinds of operations that never succeeded in some run, not even before its faults.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub broken_operations: SortedSet<String>,
    /// The results of the assertions inside the system.
    pub assertions: Assertions,
    /// What protocol events have checked, if the nodes report any or were expected to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Box<EventCoverage>>,
    /// The errors that nodes have printed.
    #[serde(default)]
    pub error_lines: ErrorLines,
    /// The isolation levels of a SQL database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation: Option<Box<IsolationLevels>>,
    /// The number of errors of each kind that the clients of a database have got.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub client_errors: SortedMap<String, u64>,
    /// Each workload has its own fresh copy.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub fresh_copies: SortedSet<RecoverySummary>,
}

read_once!(Evidence);

impl Evidence {
    /// Records the values that a run has taken from the lists of parameters. Its symptoms so far then name them.
    pub fn add_parameters(&mut self, parameters: &[(String, String)]) {
        if parameters.is_empty() {
            return;
        }

        let assignments = parameters.iter().map(|it| format!("{}={}", it.0, it.1));
        let assignments = Vec::from_iter(assignments);
        let circumstances = format!("with {}", assignments.join(" and "));
        for assignment in assignments {
            self.counts.add(Obligation::Parameter { assignment }, 1);
        }

        let all = std::mem::take(&mut self.omissions).into_iter();
        self.omit_all(all.map(|omission| match omission {
            Omission::Symptom(it) => it.after(&circumstances).into(),
            limit => limit,
        }));
    }

    /// Lets the symptoms of a run name its seed.
    pub(crate) fn set_seed(&mut self, seed: u64) {
        let all = std::mem::take(&mut self.omissions).into_iter();
        self.omit_all(all.map(|omission| match omission {
            Omission::Symptom(it) => it.in_run(seed).into(),
            limit => limit,
        }));
    }

    /// Adds to the count of an effect. A count of 0 records that the effect was measured.
    pub fn count(&mut self, effect: Effect, count: u64) {
        *self.effects.entry(effect).or_default() += count;
    }

    /// Counts a power failure that has discarded this many changes.
    pub fn count_power_failure(&mut self, lost: u64) {
        self.count(Effect::PowerFailures, 1);
        self.count(Effect::PowerFailuresWithLoss, u64::from(lost > 0));
        self.count(Effect::ChangesLost, lost);
    }

    /// Returns how often an effect occurred, if it was measured.
    pub fn effect(&self, effect: Effect) -> Option<u64> {
        self.effects.get(&effect).copied()
    }

    /// Records a limit or a symptom.
    pub fn omit(&mut self, omission: impl Into<Omission>) {
        self.omissions.insert(omission.into());
    }

    pub fn omit_all(&mut self, all: impl IntoIterator<Item = impl Into<Omission>>) {
        self.omissions.extend(all.into_iter().map(Into::into));
    }

    pub fn limits(&self) -> impl Iterator<Item = &Limit> {
        self.omissions.iter().filter_map(|it| match it {
            Omission::Limit(limit) => Some(limit),
            Omission::Symptom(_) => None,
        })
    }

    pub fn symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.omissions.iter().filter_map(|it| match it {
            Omission::Symptom(symptom) => Some(symptom),
            Omission::Limit(_) => None,
        })
    }

    /// Returns whether it has a limit or a symptom of this kind.
    pub fn has<T>(&self, kind: &Kind<T>) -> bool {
        self.omissions.iter().any(|it| it.is(kind))
    }

    pub fn has_limit(&self, limit: &Limit) -> bool {
        self.limits().any(|it| it == limit)
    }

    /// Turns the symptoms that a subject file has declared into limits.
    pub fn declare_harmless(&mut self, declared: &[Harmless]) {
        let all = std::mem::take(&mut self.omissions).into_iter();
        self.omit_all(all.map(|omission| match &omission {
            Omission::Symptom(it) => it.as_harmless(declared).map_or(omission, Into::into),
            Omission::Limit(_) => omission,
        }));
    }

    /// Forgets what follows from the early end of a run: faults and final operations that it lacks.
    pub(crate) fn excuse_early_end(&mut self) {
        self.omissions
            .retain(|it| !it.is(&SCHEDULE_INCOMPLETE) && !it.is(&FINAL_OPERATION_FAILED));
    }

    /// Adds the evidence of the run with this seed.
    pub(crate) fn add_run(&mut self, seed: u64, run: &Self) {
        self.add(run);
        for (obligation, _) in run
            .counts
            .iter()
            .filter(|it| it.1 == 0 && it.0.scope() == Scope::EveryRun)
        {
            self.missed.keep_lowest(obligation.clone(), seed);
        }
        self.assertions.add_run(seed, &run.assertions);
    }

    /// Adds the effects, counts and omissions of a run, or of a part of one.
    pub fn add(&mut self, run: &Self) {
        for (effect, count) in &run.effects {
            self.count(*effect, *count);
        }
        for (obligation, count) in run.counts.iter() {
            self.counts.add(obligation.clone(), count);
        }
        for (obligation, seed) in run.missed.iter() {
            self.missed.keep_lowest(obligation.clone(), seed);
        }
        for (kind, count) in &run.client_errors {
            *self.client_errors.entry(kind.clone()).or_default() += count;
        }
        self.broken_operations
            .extend(run.broken_operations.iter().cloned());
        if !run.stop_timeouts.is_empty() {
            self.stop_timeouts.extend(run.stop_timeouts.iter().cloned());
            let all = std::mem::take(&mut self.stop_timeouts).into_iter();
            self.stop_timeouts = all.take(STOP_TIMEOUTS_MAX).collect();
        }
        self.fresh_copies.extend(run.fresh_copies.iter().cloned());
        self.error_lines.extend(run.error_lines.iter().cloned());
        match (&mut self.events, &run.events) {
            (Some(sum), Some(events)) => sum.add(events),
            (sum @ None, events) => sum.clone_from(events),
            (Some(_), None) => {}
        }
        if let Some(levels) = &run.isolation {
            self.isolation
                .get_or_insert_with(|| levels.clone())
                .add(levels);
        }

        // Each run may name other files or counts. The least example of each kind is the same in any order of runs.
        if !run.omissions.is_empty() {
            self.omissions.extend(run.omissions.iter().cloned());
            if self.has(&ERROR_TOOK_EFFECT) {
                self.omissions
                    .retain(|it| !(it.is(&ERROR_NOT_LISTED) && it.case == NOT_DEFINITE));
            }

            let mut examples = Vec::from_iter(std::mem::take(&mut self.omissions));
            examples.dedup_by(|later, first| later.is_like(first));
            self.omissions = examples.into_iter().collect();
        }
    }
}
