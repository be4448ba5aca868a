//! What a system does without faults, in counts of nodes.
//!
//! For example, `write x` succeeds at n1 in the first round, at n1 and n2 in the second, and at n2 in the third. The leader
//! has changed. The median is one node, so one node must accept that write after the faults.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, NodeSet, Value};

use super::survival::Survival;
use super::work::Lock;
use super::workload::Reply;
use crate::judge::evidence::RecoverySummary;
use crate::util::text::shown;

/// The number of attempts in a sample of one kind of operation at one node.
pub(super) const SAMPLE: u32 = 20;

/// The result of examining a system without faults. Recorded worlds store it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Baseline {
    /// False if there was no copy, so that it comes from the operations of a run before its first fault.
    pub is_fresh: bool,
    /// The number of nodes with clients.
    pub(super) nodes: usize,
    /// The kinds of operations that have succeeded, in the order of the exam.
    pub(super) kinds: Vec<KindCounts>,
    /// True if another kind has never succeeded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_failing_kind: bool,
    /// The patterns of all errors that it gave before its outages.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) errors: BTreeSet<String>,
    /// The number of active workers in each pool.
    pub(super) workers: Vec<usize>,
    /// The locks that are taken regularly.
    pub(super) locks: BTreeSet<Lock>,
    /// For each property of those locks, the number of nodes that take it regularly.
    #[serde(default)]
    pub(super) holders: BTreeMap<String, usize>,
    /// The nodes that report log entries.
    pub reporting: NodeSet,
    pub(super) outages: Vec<Survival>,
}

/// The numbers of nodes that serve and answer one kind of operation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct KindCounts {
    pub(super) kind: String,
    pub(super) is_update: bool,
    /// True if the workload has it only among its final operations.
    pub(super) is_final: bool,
    /// 0 if it succeeds only now and then.
    pub(super) serving: usize,
    /// Includes the nodes that refuse it.
    pub(super) answering: usize,
    /// The nodes that never got it.
    pub(super) untried: usize,
    /// True if a node that serves it also fails it sometimes.
    pub(super) is_flaky: bool,
    /// The successes in a [sample](super::reliability), or 0 if none was taken.
    #[serde(default)]
    pub(super) successes: u32,
    /// The patterns of its errors, if it is one of the user's operations.
    #[serde(default)]
    pub(super) errors: BTreeSet<String>,
    /// `serving` for each key that was examined and has succeeded.
    pub(super) keys: Vec<(Value, usize)>,
}

/// The number of nodes that must do something after the faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Quota {
    pub(super) nodes: usize,
    /// True if all nodes did it. Otherwise a lower count may only mean that two roles are now at one node.
    pub(super) is_all: bool,
}

impl Baseline {
    /// Returns whether each kind of operation works, at all nodes or at one leader.
    pub fn serves_everything(&self) -> bool {
        let is_served = |kind: &KindCounts| [1, self.nodes].contains(&kind.serving);
        !self.has_failing_kind && self.kinds.iter().all(is_served)
    }

    /// Returns whether nothing has failed in the copy that a run would then be excused for.
    pub fn excuses_nothing(&self) -> bool {
        let is_reliable = |it: &KindCounts| !it.is_flaky && [0, SAMPLE].contains(&it.successes);
        let has_survived =
            |it: &Survival| it.failed.is_empty() && it.failed_after_restart.is_empty();

        self.serves_everything()
            && self.kinds.iter().all(is_reliable)
            && self.outages.iter().all(has_survived)
    }

    /// Counts the kinds of operations that work, each once for every node that serves it.
    pub fn services(&self) -> usize {
        self.kinds.iter().map(|it| it.serving.max(1)).sum()
    }

    pub(super) fn of(&self, kind: &str) -> Option<&KindCounts> {
        self.kinds.iter().find(|it| it.kind == kind)
    }

    /// Lists the kinds of operations that have succeeded.
    pub fn kinds(&self) -> impl Iterator<Item = &str> {
        self.kinds.iter().map(|it| &*it.kind)
    }

    /// Returns the number of nodes that serve a kind of operation.
    pub fn serving(&self, kind: &str) -> usize {
        self.of(kind).map_or(0, |it| it.serving)
    }

    /// Returns the nodes without which a fresh copy did not serve.
    pub fn needed(&self) -> NodeSet {
        self.outages
            .iter()
            .flat_map(|it| it.needed().iter())
            .collect()
    }

    pub fn is_flaky(&self, kind: &str) -> bool {
        self.of(kind).is_some_and(|it| it.is_flaky)
    }

    /// Returns whether there are several nodes, and each serves this kind.
    pub fn is_served_by_all(&self, kind: &str) -> bool {
        self.serving(kind) >= self.nodes.max(2)
    }

    /// Returns whether all nodes answer clients, if only by refusing.
    pub fn do_all_answer(&self) -> bool {
        self.is_fresh && self.kinds.iter().any(|it| it.answering == self.nodes)
    }

    /// Scales a count to the number of nodes that have clients now. Any that are gone may have been among those counted.
    pub(super) fn quota(&self, count: usize, nodes: usize) -> Quota {
        let is_all = count >= self.nodes.max(2);
        let gone = self.nodes.saturating_sub(nodes);
        Quota {
            nodes: if is_all {
                nodes
            } else {
                count.saturating_sub(gone).max(1)
            },
            is_all,
        }
    }

    /// Returns how many of the current nodes must serve a kind, for one key or for any.
    pub(super) fn serving_quota(&self, kind: &str, key: Option<&Value>, nodes: usize) -> Quota {
        let Some(counts) = self.of(kind) else {
            return self.quota(0, nodes);
        };
        if let Some(key) = key {
            let examined = counts.keys.iter().find(|it| it.0 == *key);
            return self.quota(examined.map_or(0, |it| it.1), nodes);
        }

        // Where several nodes serve, one that was never asked is not known to be different.
        let untried = if counts.serving > 1 {
            counts.untried
        } else {
            0
        };
        Quota {
            nodes: self.quota(counts.serving + untried, nodes).nodes,
            ..self.quota(counts.serving, nodes)
        }
    }

    /// Describes a fresh copy in one line: `one node accepts writes; survives the loss of any one node (pause)`.
    pub fn summary(&self) -> Option<RecoverySummary> {
        let count = |is_update| {
            let kinds = self.kinds.iter().filter(|it| it.is_update == is_update);
            kinds.map(|it| it.serving.max(1)).max()
        };
        let clause = |count, verb, object| match count {
            1 => format!("one node {verb}s {object}"),
            2 if self.nodes == 2 => format!("both nodes {verb} {object}"),
            _ if count == self.nodes => format!("all {count} nodes {verb} {object}"),
            _ => format!("{count} of {} nodes {verb} {object}", self.nodes),
        };

        let (writers, readers) = (count(true), count(false));
        let mut clauses = Vec::from_iter(writers.map(|it| clause(it, "accept", "writes")));
        clauses.extend(
            readers
                .filter(|_| readers != writers)
                .map(|it| clause(it, "serve", "reads")),
        );
        clauses.extend(
            self.workers
                .iter()
                .max()
                .filter(|it| **it > 0)
                .map(|count| match count {
                    1 => "one worker takes jobs".to_owned(),
                    _ => format!("{count} workers take jobs"),
                }),
        );
        let properties = BTreeSet::from_iter(self.locks.iter().map(|it| shown(&it.property)));
        clauses.extend(
            properties
                .iter()
                .map(|it| format!("`{it}` is taken regularly")),
        );
        clauses.extend(self.outages.iter().map(Survival::describe));

        (self.is_fresh && !clauses.is_empty()).then(|| RecoverySummary {
            text: clauses.join("; "),
            has_failed_outage: self.outages.iter().any(|it| !it.failed.is_empty()),
        })
    }
}

/// The replies of each node to the same operation, round by round.
#[derive(Clone, Debug, Default)]
pub(super) struct Samples(pub(super) BTreeMap<NodeId, Vec<Reply>>);

impl Samples {
    /// Counts the nodes that reply at least this well in most of the last rounds. A node's last reply stands for any
    /// rounds that it has missed.
    pub(super) fn usual_count(&self, least: Reply, rounds: usize) -> usize {
        let end = self.0.values().map(Vec::len).max().unwrap_or_default();
        let mut counts = Vec::from_iter((end.saturating_sub(rounds)..end).map(|round| {
            let replies = self.0.values().filter_map(|it| it.get(round).or(it.last()));
            replies.filter(|it| **it >= least).count()
        }));

        counts.sort_unstable();
        counts
            .get(counts.len().saturating_sub(1) / 2)
            .copied()
            .unwrap_or_default()
    }

    /// Estimates the successes in a [`SAMPLE`] from the few operations before the first fault, which may have been lucky.
    pub(super) fn presumed_successes(&self) -> u32 {
        let is_steady = |replies: &Vec<Reply>| replies.len() > 3 && replies[0] == Reply::Done;
        if !self.is_flaky() && self.0.values().any(is_steady) {
            SAMPLE - 1
        } else {
            0
        }
    }

    pub(super) fn has_success(&self) -> bool {
        self.0.values().flatten().any(|it| *it == Reply::Done)
    }

    /// Returns whether a node has failed after a success.
    pub(super) fn is_flaky(&self) -> bool {
        let mut pairs = self.0.values().flat_map(|it| it.windows(2));
        pairs.any(|it| it[0] == Reply::Done && it[1] != Reply::Done)
    }
}
