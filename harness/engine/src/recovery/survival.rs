//! The outages that a fresh copy survives.
//!
//! For example, a store has five nodes and the fixed primary n1. It fails without n1, and survives without each of the
//! others. Then it survives each of the six pairs that lack n1. So after the faults it may need one node, and must do
//! without any two others.

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeSet;

use crate::plan::nemesis::{DiskLoss, Fault, Grudge};
use crate::util::text::listed;

/// The most replicas of which every minority is tried. Seven have 35 of three nodes. Beyond that, only neighbours are.
const ALL_SUBSETS_MAX: usize = 7;

/// The ways to take nodes away, the gentlest first. A node that was cut off may force an election when it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Method {
    Pause,
    Partition,
    Kill,
}

impl Method {
    pub const ALL: [Self; 3] = [Self::Pause, Self::Partition, Self::Kill];

    /// Returns the name of its fault.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Kill => "kill",
        }
    }
}

/// The outages that a subject and its faults allow among one set of replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutagePlan {
    pub method: Method,
    /// The number of nodes in the whole system.
    pub nodes: usize,
    pub replicas: NodeSet,
    /// The most that may be away at once; at least 1.
    pub size: usize,
    /// The subject promises to serve without any set of this many; at most `size`.
    pub tolerates: usize,
    /// True if the subject says that nodes may be down, so that it may need at most one particular node.
    pub has_down_max: bool,
}

impl OutagePlan {
    /// Returns the fault that takes nodes away, and its end.
    pub(super) fn faults(&self, away: NodeSet) -> [Fault; 2] {
        let nodes = || away.iter().collect();
        match self.method {
            Method::Pause => [
                Fault::Pause { nodes: nodes() },
                Fault::Resume { nodes: nodes() },
            ],
            Method::Partition => {
                let sides = [away, NodeSet::all(self.nodes).without(away)];
                [
                    Fault::Partition(Grudge::complete(&sides.map(|it| it.iter().collect()))),
                    Fault::Heal,
                ]
            }
            Method::Kill => [
                Fault::Kill {
                    nodes: nodes(),
                    loss: DiskLoss::Nothing,
                },
                Fault::Restart { nodes: nodes() },
            ],
        }
    }
}

/// Lists each run of `size` neighbours, so that every node is away equally often.
pub(super) fn neighbours(nodes: NodeSet, size: usize) -> Vec<NodeSet> {
    (0..nodes.len())
        .map(|first| nodes.iter().cycle().skip(first).take(size).collect())
        .collect()
}

fn subsets(nodes: NodeSet, size: usize) -> Vec<NodeSet> {
    if nodes.len() > ALL_SUBSETS_MAX {
        return neighbours(nodes, size);
    }
    let masks = (0..1_u32 << nodes.len()).filter(|it| it.count_ones() as usize == size);
    masks
        .map(|mask| {
            nodes
                .iter()
                .zip(0..)
                .filter(|it| mask >> it.1 & 1 == 1)
                .map(|it| it.0)
                .collect()
        })
        .collect()
}

/// The results of a plan's outages so far.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Survival {
    pub(super) plan: OutagePlan,
    pub(super) survived: Vec<NodeSet>,
    pub(super) failed: Vec<NodeSet>,
    /// The outages that failed soon after the restart of other nodes, and so were tried again on a new copy.
    #[serde(default)]
    pub(super) failed_after_restart: Vec<NodeSet>,
    /// True if some key was unavailable during an outage that it survived.
    pub(super) loses_keys: bool,
    /// The longest time until an update succeeded, and the time after which an outage counted as failed.
    pub(super) slowest_us: u64,
    pub(super) waited_us: u64,
}

impl Survival {
    pub(super) fn new(plan: OutagePlan) -> Self {
        Self {
            plan,
            survived: Vec::new(),
            failed: Vec::new(),
            failed_after_restart: Vec::new(),
            loses_keys: false,
            slowest_us: 0,
            waited_us: 0,
        }
    }

    /// Returns the nodes that the system cannot do without.
    pub(super) fn needed(&self) -> NodeSet {
        self.failed
            .iter()
            .filter(|it| it.len() == 1)
            .flat_map(|it| it.iter())
            .collect()
    }

    /// Returns whether a node that was restarted may still recover while it seems to be back.
    pub(super) fn is_slow_to_rejoin(&self) -> bool {
        self.failed_after_restart
            .iter()
            .any(|it| self.survived.contains(it))
    }

    /// Returns a failed outage that the subject promises to survive.
    pub(super) fn broken_promise(&self) -> Option<NodeSet> {
        self.failed
            .iter()
            .copied()
            .find(|it| it.len() <= self.plan.tolerates)
    }

    fn sizes(&self) -> [usize; 3] {
        [1, self.plan.tolerates.max(1), self.plan.size]
    }

    /// Returns the first outage of this size that has not been survived, and spares the needed nodes.
    fn first_open(&self, size: usize) -> Option<NodeSet> {
        let mut outages = subsets(self.plan.replicas.without(self.needed()), size).into_iter();
        outages.find(|it| !self.survived.contains(it))
    }

    /// Returns the next outage to try, unless the result is clear.
    pub(super) fn next(&self) -> Option<NodeSet> {
        let next = self
            .sizes()
            .into_iter()
            .find_map(|size| self.first_open(size))?;
        let is_clear = self.broken_promise().is_some()
            || self.failed.contains(&next)
            || next.len() > 1 && self.needed().len() > 1;
        (!is_clear).then_some(next)
    }

    /// Returns the largest number such that any that many nodes may be away, apart from the needed ones.
    pub(super) fn size(&self) -> usize {
        let is_survived = |size: &usize| {
            self.first_open(*size).is_none() && self.survived.iter().any(|it| it.len() == *size)
        };
        self.sizes()
            .into_iter()
            .take_while(is_survived)
            .last()
            .unwrap_or_default()
    }

    pub(super) fn describe(&self) -> String {
        let OutagePlan {
            replicas,
            nodes,
            method,
            ..
        } = self.plan;
        let other = if self.needed().is_empty() {
            ""
        } else {
            " other"
        };
        let adjacent = if replicas.len() > ALL_SUBSETS_MAX {
            " adjacent"
        } else {
            ""
        };
        let among = if replicas.len() < nodes {
            format!(" of {}", listed(replicas.iter()))
        } else {
            String::new()
        };

        let mut clauses = Vec::new();
        if !self.failed.is_empty() {
            let failed = self.failed.iter().map(|nodes| listed(nodes.iter()));
            let failed = Vec::from_iter(failed).join(" or without ");
            clauses.push(format!(
                "no write within {} s without {failed}",
                self.waited_us / 1_000_000
            ));
        }
        match self.size() {
            0 => {}
            1 => clauses.push(format!("survives the loss of any one{other} node{among}")),
            size => clauses.push(format!(
                "survives the loss of any {size}{other}{adjacent} nodes{among}"
            )),
        }
        clauses.extend(self.loses_keys.then(|| "only for some keys".to_owned()));
        clauses.extend(
            self.next()
                .map(|it| format!("the loss of {} could not be tested", listed(it.iter()))),
        );
        format!("{} ({})", clauses.join(", but "), method.name())
    }
}
