//! Chooses the nodes to take away after the faults, so that the cluster depends on the others.
//!
//! For example, n1 leads, and n3 was the last to be cut off. n3 forwards requests, so its clients succeed even if it has
//! stopped copying the log. But without n2, the cluster serves only if n3 works.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::plan::nemesis::{DiskLoss, Fault, Grudge};
use tribunal_histories::{NodeId, NodeSet};

/// The ways to take nodes away, the gentlest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Method {
    Partition,
    Pause,
    Kill,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Outage {
    pub(crate) method: Method,
    pub(crate) nodes: NodeSet,
}

impl Outage {
    /// Returns the fault and its end, in a cluster of `count` nodes.
    pub(crate) fn faults(self, count: usize) -> [Fault; 2] {
        let nodes = || self.nodes.iter().collect();
        match self.method {
            Method::Partition => {
                let sides = [self.nodes, NodeSet::all(count).without(self.nodes)];
                [
                    Fault::Partition(Grudge::complete(&sides.map(|it| it.iter().collect()))),
                    Fault::Heal,
                ]
            }
            Method::Pause => [
                Fault::Pause { nodes: nodes() },
                Fault::Resume { nodes: nodes() },
            ],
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

/// The outages of a run among one set of replicas.
#[derive(Debug, Default)]
pub(crate) struct Outages {
    replicas: NodeSet,
    methods: BTreeSet<Method>,
    /// The outages of a minority during which the other nodes completed an update.
    pub(crate) survived: BTreeSet<Outage>,
    /// True if the cluster has served through consecutive outages of all replicas, so that one must have hit its leader.
    pub(crate) has_failed_over: bool,
    /// The number of the last fault during which each node was away.
    last_absence: BTreeMap<NodeId, usize>,
}

/// Faults within this time belong to one change of the minority.
const HANDOVER_US: u64 = 100;

/// Consecutive outages, during each of which the other nodes have served.
#[derive(Default)]
struct Streak {
    away: NodeSet,
    has_served: bool,
    covered: NodeSet,
}

impl Streak {
    /// Adds the time between two faults. Returns the nodes that have been away during the streak.
    fn extend(&mut self, away: NodeSet, serving: NodeSet) -> NodeSet {
        if away != std::mem::replace(&mut self.away, away) && !std::mem::take(&mut self.has_served)
        {
            self.covered = NodeSet::EMPTY;
        }

        if !away.is_empty() && !serving.without(away).is_empty() {
            self.has_served = true;
            self.covered = self.covered.or(away);
        }
        self.covered
    }
}

/// Returns the replicas that have no link with a majority, in either direction.
pub(crate) fn isolated(grudge: &Grudge, replicas: NodeSet) -> NodeSet {
    let is_isolated = |node: &NodeId| {
        let cut = replicas
            .iter()
            .filter(|it| grudge.drops(*node, *it) && grudge.drops(*it, *node));
        replicas.has_majority_in(cut.collect())
    };
    replicas.iter().filter(is_isolated).collect()
}

impl Outages {
    /// Reads the faults of a run. `updated` has the nodes that completed an update, by the number of faults before it.
    pub(crate) fn new(
        faults: &[(u64, Fault)],
        updated: &BTreeMap<usize, NodeSet>,
        replicas: NodeSet,
    ) -> Self {
        let mut outages = Self {
            replicas,
            ..Self::default()
        };
        let mut absent: BTreeMap<Method, NodeSet> = BTreeMap::new();
        let mut streak = Streak::default();
        for ((_, fault), number) in faults.iter().zip(1..) {
            let named =
                NodeSet::from_iter(fault.nodes().into_iter().flatten().copied()).and(replicas);
            let mut change = |method, back, away| {
                let nodes = absent.entry(method).or_default();
                *nodes = nodes.without(back).or(away);
            };
            match fault {
                Fault::Partition(grudge) => {
                    change(Method::Partition, replicas, isolated(grudge, replicas))
                }
                Fault::Heal => change(Method::Partition, replicas, NodeSet::EMPTY),
                Fault::Pause { .. } => change(Method::Pause, NodeSet::EMPTY, named),
                Fault::Resume { .. } => change(Method::Pause, named, NodeSet::EMPTY),
                Fault::Kill { .. } => {
                    change(Method::Pause, named, NodeSet::EMPTY);
                    change(Method::Kill, NodeSet::EMPTY, named);
                }
                Fault::Restart { .. } => change(Method::Kill, named, NodeSet::EMPTY),
                _ => {}
            }

            let serving = updated.get(&number).copied().unwrap_or_default();
            for (&method, &nodes) in absent.iter().filter(|it| !it.1.is_empty()) {
                outages.methods.insert(method);
                outages
                    .last_absence
                    .extend(nodes.iter().map(|node| (node, number)));
                if 2 * nodes.len() < replicas.len() && !serving.without(nodes).is_empty() {
                    outages.survived.insert(Outage { method, nodes });
                }
            }

            let is_transient = faults
                .get(number)
                .is_some_and(|next| next.0 < faults[number - 1].0 + HANDOVER_US);
            if !is_transient {
                let away = absent.values().fold(NodeSet::EMPTY, |all, it| all.or(*it));
                outages.has_failed_over |= streak.extend(away, serving) == replicas;
            }
        }
        outages
    }

    /// Lists the outages to try, the most telling first. The subject states that `tolerated` nodes may be away.
    pub(crate) fn candidates(&self, tolerated: Option<usize>, leaders: NodeSet) -> Vec<Outage> {
        let stated = tolerated.and(self.methods.first().copied());
        let Some(method) = self.survived.first().map(|it| it.method).or(stated) else {
            return Vec::new();
        };

        let size = tolerated.unwrap_or(1);
        let windows = (0..self.replicas.len()).map(|first| Outage {
            method,
            nodes: self
                .replicas
                .iter()
                .cycle()
                .skip(first)
                .take(size)
                .collect(),
        });
        let mut candidates = Vec::from_iter(&self.survived | &windows.collect());

        // An election may repair a follower, and the last victim is the most likely to be stuck.
        let latest = self.last_absence.values().max();
        candidates.sort_by_key(|it| {
            let last_absence = it
                .nodes
                .iter()
                .filter_map(|node| self.last_absence.get(&node))
                .max();
            let has_leader = !it.nodes.and(leaders).is_empty();
            (
                last_absence == latest,
                has_leader,
                Reverse(it.nodes.len()),
                !self.survived.contains(it),
                last_absence,
            )
        });
        candidates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_consecutive_outages_of_all_nodes_prove_a_failover() {
        let has_failed_over = |rounds: &[(usize, bool)]| {
            let (mut faults, mut updated) = (Vec::new(), BTreeMap::new());
            for (&(node, serves), second) in rounds.iter().zip(0..) {
                let nodes = NodeSet::of(NodeId::from_index(node));
                let [cut, _] = Outage {
                    method: Method::Partition,
                    nodes,
                }
                .faults(3);
                faults.push((second * 1_000_000, cut));
                updated.extend(serves.then_some((faults.len(), NodeSet::all(3).without(nodes))));
            }
            Outages::new(&faults, &updated, NodeSet::all(3)).has_failed_over
        };

        assert!(has_failed_over(&[
            (1, false),
            (0, true),
            (1, true),
            (2, true)
        ]));
        assert!(!has_failed_over(&[
            (1, true),
            (2, true),
            (0, false),
            (2, true),
            (0, true)
        ]));
    }

    #[test]
    fn the_cluster_is_made_to_depend_on_its_last_victim() {
        let node = |index| NodeSet::of(NodeId(index));
        for method in [Method::Partition, Method::Pause, Method::Kill] {
            let outage = |index| Outage {
                method,
                nodes: node(index),
            };
            let faults = outage(2).faults(3).map(|fault| (0, fault));
            let first = |serving, tolerated| {
                let outages = Outages::new(&faults, &[(1, serving)].into(), NodeSet::all(3));
                outages.candidates(tolerated, node(0)).first().copied()
            };

            assert_eq!(first(node(0), None), Some(outage(1)));
            assert_eq!(first(NodeSet::EMPTY, Some(1)), Some(outage(1)));
            assert_eq!(
                first(NodeSet::EMPTY, None),
                None,
                "it may need all its nodes"
            );
        }
    }
}
