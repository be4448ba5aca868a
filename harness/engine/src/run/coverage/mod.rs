//! Counts what the runs covered, because a valid answer means nothing if nothing was tested.
//!
//! For example, three nodes run for ten seconds, each with a client of its own:
//!
//! | seconds | what happens | what is counted |
//! |---|---|---|
//! | 0–2 | every client succeeds | `n1` 40, `n2` 41, `n3` 39 operations |
//! | 2–8 | n1 is cut off; the clients of n2 and n3 succeed | 1 `partition`, which was long enough |
//! | 8–10 | the faults have ended; n3 answers nobody | at the end `n1` 3, `n2` 3, `n3` 0 |
//!
//! No operation is wrong, but the answer is Unknown: "no client of n3 succeeded after second 8".
//!
//! In simulations, audits and live clusters alike, the [`Orchestrator`](crate::run::orchestrator::Orchestrator) counts with
//! a [`CoverageWatch`]. [`Totals`](crate::search::totals::Totals) adds up all seeds, and the
//! [ledger](crate::conclude::ledger) lists what is missing.

mod demands;
mod operations;
mod watch;

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, SortedMap, Value};

pub use demands::{Demands, DescribeNode, TRIES, Topic};
pub use operations::Operations;
pub(crate) use watch::CoverageWatch;

pub use crate::plan::workload::transactions::WRITING_TRANSACTION;

/// What one run, or several, covered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Coverage {
    /// The operations at each node. If clients stay with their node, these are the operations of its clients, otherwise
    /// those that it answered.
    pub nodes: SortedMap<NodeId, NodeCoverage>,
    /// The operations by name. Transactions that write are also counted as [`WRITING_TRANSACTION`].
    pub operations: SortedMap<&'static str, Operations>,
    /// The faults by kind.
    pub faults: SortedMap<&'static str, FaultCoverage>,
    /// How many rounds of faults were meant for the leader.
    pub aimed: u64,
    /// In how many of these a leader was known when the round began.
    pub aimed_well: u64,
}

/// The operations at a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCoverage {
    /// All operations.
    pub all: Operations,
    /// The operations that began after all faults had ended.
    pub last: Operations,
    /// When the last successful one ended, in microseconds since the start of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) succeeded_us: Option<u64>,
    /// The error of the last operation that did not succeed.
    #[serde(default, skip_serializing_if = "Value::is_nil")]
    pub(crate) error: Value,
    /// True if it refused all operations after the faults, as a follower does while its leader serves.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_standby: bool,
    /// The run that shows best that the node does not answer, if there is one.
    #[serde(skip)]
    pub(crate) silence: Option<Silence>,
}

/// A run in which no client of a node succeeded: after the faults or, if nobody asked then, in the whole run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Silence {
    pub(crate) is_final: bool,
    /// True if it had served in that run, and is no standby.
    pub(crate) has_stopped: bool,
    pub(crate) seed: u64,
    /// When the last successful operation ended there, if there was one.
    pub(crate) since_us: Option<u64>,
}

/// The faults of a kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCoverage {
    /// The faults that hit something.
    pub count: u64,
    /// The faults during which the other nodes continued: they answered an operation that began after the fault.
    pub outlasted: u64,
    /// The faults that ended before that, although the other nodes were a majority.
    pub too_short: u64,
    /// The faults that followed a new update, if the runs have counted those.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_stake: Option<u64>,
}

impl FaultCoverage {
    /// Counts the faults that hit something, and had something at stake.
    pub(crate) fn tried(self) -> u64 {
        self.at_stake.map_or(self.count, |it| it.min(self.count))
    }
}

impl Coverage {
    /// Adds the run of a seed.
    pub(crate) fn add(&mut self, seed: u64, run: &Self) {
        let serving = run.nodes.values().filter(|it| it.last.ok > 0).count();
        for (node, more) in &run.nodes {
            let node = self.nodes.entry(*node).or_default();
            node.all += more.all;
            node.last += more.last;
            node.is_standby |= more.is_standby;

            let is_final = more.last.total() > 0;
            // A node counts as silent if none of its clients succeeded after the faults, however well it did before. If
            // there were no final operations, the whole run counts.
            let asked = if is_final { more.last } else { more.all };
            let silence = (asked.ok == 0 && !more.is_standby).then_some(Silence {
                // If exactly one node serves, it may have taken over.
                has_stopped: is_final && more.all.ok > 0 && serving != 1,
                is_final,
                seed,
                since_us: more.succeeded_us,
            });
            let silences = node.silence.into_iter().chain(silence);
            // Seeds end in any order, so the lowest one is reported.
            node.silence = silences
                .min_by_key(|silence| (!silence.has_stopped, !silence.is_final, silence.seed));
            if node.silence.is_none_or(|it| it.seed == seed) {
                node.error.clone_from(&more.error);
            }
        }

        for (function, more) in &run.operations {
            *self.operations.entry(function).or_default() += *more;
        }

        for (kind, more) in &run.faults {
            let fault = self.faults.entry(kind).or_default();
            if fault.at_stake.or(more.at_stake).is_some() {
                fault.at_stake = Some(fault.tried() + more.tried());
            }
            fault.count += more.count;
            fault.outlasted += more.outlasted;
            fault.too_short += more.too_short;
        }

        self.aimed += run.aimed;
        self.aimed_well += run.aimed_well;
    }

    /// Lists the nodes of one run at which all operations after the faults failed.
    pub fn unrecovered_nodes(&self) -> impl Iterator<Item = (&NodeId, &NodeCoverage)> {
        self.nodes
            .iter()
            .filter(|(_, node)| node.last.total() > 0 && node.last.ok == 0 && !node.is_standby)
    }

    /// Subtracts faults that hit nothing, by kind.
    #[must_use]
    pub fn without(mut self, idle: &SortedMap<&'static str, u64>) -> Self {
        for (kind, idle) in idle {
            let fault = self.faults.entry(kind).or_default();
            fault.count = fault.count.saturating_sub(*idle);
        }
        self
    }

    /// Counts the operations of these names by outcome.
    pub(crate) fn ended(&self, functions: &[&str]) -> Operations {
        let mut sum = Operations::default();
        let those = self.operations.iter();
        let those = those.filter(|(function, _)| functions.contains(function));
        those.for_each(|(_, operations)| sum += *operations);
        sum
    }
}
