//! What a test has found out about a kept failure.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use super::Regression;
use crate::judge::evidence::Evidence;

/// The result of running a kept failure, from the least to the most telling.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum State {
    /// The command has selected one other seed, or another workload, cluster size, fault or kind of time.
    Skipped,
    /// The subject or the machine lacks something that it needs.
    NotRun {
        lacks: String,
    },
    /// Its exact run has no verdict, or hardly any run near it has one.
    Undecided {
        why: String,
    },
    /// No run made the call at which its last fault is aimed.
    NotTriggered {
        runs: usize,
    },
    /// It has no script, so only its seed has run.
    SeedPasses,
    Passes {
        runs: usize,
        undecided: usize,
        /// The number of runs that did not fit into its share of the budget.
        #[serde(default)]
        left_out: usize,
        /// The longest outage in a valid run. A bug behind a longer timeout stays hidden.
        #[serde(default)]
        outage_us: u64,
        /// The reason why the last of the `undecided` runs has no verdict.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        why: Option<String>,
    },
    /// No run fails, but in one of them this node served no client after the faults.
    NotRecovered {
        node: NodeId,
    },
    FailsDifferently,
    Fails,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Standing {
    pub id: String,
    pub symptom: String,
    pub accepted: Option<String>,
    #[serde(flatten)]
    pub state: State,
    /// What the command would have to select, if it was skipped for lack of that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requires: Option<String>,
    /// The number of other runs that have shown it, if it is accepted.
    pub seen: u64,
    pub logs: Option<PathBuf>,
    /// The evidence of its runs. Its omissions are stored with the verdict.
    #[serde(skip)]
    pub evidence: Evidence,
}

impl Standing {
    pub fn of(entry: &Regression) -> Self {
        Self {
            id: if entry.id.is_empty() {
                format!("seed {}", entry.seed)
            } else {
                entry.id.clone()
            },
            symptom: entry.symptom.to_string(),
            accepted: entry.accepted.clone(),
            state: State::Skipped,
            requires: None,
            seen: 0,
            logs: None,
            evidence: Evidence::default(),
        }
    }

    pub fn has_verdict(&self) -> bool {
        self.state >= State::SeedPasses
    }

    pub fn fails_test(&self) -> bool {
        self.state == State::FailsDifferently
            || self.state == State::Fails && self.accepted.is_none()
    }
}
