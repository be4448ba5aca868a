//! Keeps faults within what the system tolerates.
//!
//! For example, a cluster of three has `down_max = "minority"`. n1 was restarted 2 ms ago, and has served no client since.
//! So it still counts as down, and `kill n1 n2` is reduced to `kill n1`.

use std::collections::BTreeMap;
use std::time::Instant;

use tribunal_engine::judge::evidence::{Effect, Omission};
use tribunal_engine::plan::nemesis::{Fault, MemberChange, Selection};
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_histories::{Kind, NodeId, NodeSet};

use super::Cluster;
use crate::config::tables::faults::DownMax;
use crate::platform::process::node::ServerNode;

/// The size from which a group has a minority of its own.
const QUORUM_GROUP_MIN: usize = 3;

#[derive(Default)]
pub(crate) struct Tolerance {
    /// The last success of each node's clients. `None` if they only failed before its first restart, as at a standby.
    served: BTreeMap<NodeId, Option<Instant>>,
    /// True if a script has the faults, so that the selection does not describe them.
    pub(crate) is_scripted: bool,
    /// True if a fault of the schedule was left out.
    pub(super) has_skipped: bool,
}

/// Returns the limit that the selected variants of a family promise, such as `kill:minority`.
fn promised_limit(selection: &Selection, family: &str) -> Option<DownMax> {
    let names = selection
        .families()
        .into_iter()
        .map(|it| it.name.split_once(':').unwrap_or((it.name, "")));
    let variants = Vec::from_iter(names.filter(|it| it.0 == family).map(|it| it.1));

    if variants
        .iter()
        .any(|it| !["one", "minority", "primaries"].contains(it))
    {
        None
    } else if variants.contains(&"minority") {
        Some(DownMax::Minority)
    } else {
        variants.contains(&"one").then_some(DownMax::Nodes(1))
    }
}

impl Cluster {
    /// Records how an operation at a node has ended.
    pub(super) fn note_outcome(&mut self, node: NodeId, kind: Kind) {
        let server = &mut self.nodes[node.index()];
        if kind == Kind::Ok && server.is_healthy() {
            server.has_served();
            self.tolerance.served.insert(node, Some(Instant::now()));
            self.note_joined(node, true);
        } else if server.ends == 0 {
            self.tolerance.served.entry(node).or_default();
        }
    }

    fn is_rejoining(&self, node: &ServerNode) -> bool {
        let has_clients = self.plan.client_nodes().contains(&node.id);
        let awaits_success = match self.tolerance.served.get(&node.id) {
            _ if self.membership.joining.contains(node.id) => true,
            Some(served) => served.is_some_and(|it| it <= node.began),
            None => node.ends > 0,
        };
        has_clients && awaits_success && node.began.elapsed() < node.health_timeout
    }

    /// Returns the nodes that are killed, stopped or not back yet, or whose disks may make them exit.
    pub(super) fn restarting(&self) -> NodeSet {
        let has_bad_disk =
            |node| self.damages.full.contains(&node) || self.damages.has_failing_disk(node);
        let nodes = self
            .nodes
            .iter()
            .filter(|it| !it.is_healthy() || self.is_rejoining(it) || has_bad_disk(it.id));
        nodes.map(|it| it.id).collect()
    }

    pub(super) fn down(&self) -> NodeSet {
        let paused = self.nodes.iter().filter(|it| it.is_paused).map(|it| it.id);
        self.restarting().or(paused.collect())
    }

    /// Returns the sets of nodes that each need a majority if these nodes are not members: all that take faults, the
    /// members, and each larger group.
    pub(super) fn voter_sets(&self, spares: NodeSet) -> Vec<NodeSet> {
        let exposed = NodeSet::all(self.nodes());
        let groups = self
            .plan
            .replica_sets(NodeSet::EMPTY)
            .into_iter()
            .filter(|it| it.len() >= QUORUM_GROUP_MIN);
        let sets = [exposed, self.membership.pool]
            .into_iter()
            .chain(groups.map(NodeSet::from_iter));
        sets.map(|it| it.and(exposed).without(spares))
            .filter(|it| !it.is_empty())
            .collect()
    }

    /// Returns the nodes that a fault takes down.
    pub(super) fn victims(&self, fault: &Fault) -> NodeSet {
        let nodes = fault
            .nodes()
            .filter(|_| !fault.is_end() && fault.kind().takes_nodes_down);
        nodes.into_iter().flatten().copied().collect()
    }

    /// Returns the limits for the faults of a family.
    fn limits(&self, family: &str) -> Vec<DownMax> {
        let plan = &self.plan;
        let mut limits = Vec::from_iter(plan.settings.tables.faults.down_max);
        if plan.schedule.is_empty() && plan.repeated.is_none() && !self.tolerance.is_scripted {
            limits.extend(promised_limit(&plan.nemesis, family));
        }
        limits
    }

    /// Returns whether these nodes may be down, whether or not the undecided ones end up as members. Those count as down.
    fn is_tolerated(&self, limits: &[DownMax], down: NodeSet, undecided: NodeSet) -> bool {
        let spares = self.membership.members().spares;
        let sets = [spares.or(undecided), spares.without(undecided)]
            .map(|it| self.voter_sets(it))
            .concat();
        limits.iter().all(|limit| {
            sets.iter()
                .all(|set| set.and(down.or(undecided)).len() <= limit.among(set.len()))
        })
    }

    /// Reduces a fault to the nodes that the system can do without. A scheduled fault is injected whole or not at all.
    pub(super) fn tolerated(&mut self, fault: Fault) -> Option<Fault> {
        let reduced = self.reduced(fault.clone());
        if self.plan.schedule.is_empty() {
            return reduced;
        }

        let nodes = |mut fault: Fault| fault.nodes_mut().cloned();
        let is_change = fault.member_change().is_some();
        // The second step of a round makes no sense without the first.
        if is_change && self.tolerance.has_skipped {
            return None;
        }
        if reduced.clone().map(nodes) != Some(nodes(fault.clone())) {
            self.tolerance.has_skipped = true;
            let fault = fault.to_string();
            self.evidence
                .omit(Omission::ScheduledFaultSkipped { fault });
            return None;
        }
        reduced
    }

    fn reduced(&mut self, mut fault: Fault) -> Option<Fault> {
        if let Some((kind, nodes)) = fault.member_change().zip(fault.nodes()) {
            return self.tolerated_change(kind, nodes.iter().copied().collect());
        }

        let victims = self.victims(&fault);
        let family = Selection::for_faults([&fault]).families().pop();
        let mut limits = self.limits(family.map_or("", |it| it.name));
        if fault.kind().destroys_data && !self.membership.pool.is_empty() {
            limits.push(DownMax::Minority);
        }

        let mut spared = self.membership.stopped;
        if !limits.is_empty() {
            let mut down = self.down();
            for node in victims.without(spared).without(down).iter() {
                if self.is_tolerated(
                    &limits,
                    down.or(NodeSet::of(node)),
                    self.membership.undecided(),
                ) {
                    down.insert(node);
                } else {
                    spared.insert(node);
                }
            }
        }
        if spared != self.membership.stopped {
            self.evidence.count(Effect::FaultsLimited, 1);
        }

        if let Some(nodes) = fault.nodes_mut() {
            nodes.retain(|node| !spared.contains(*node));
            if nodes.is_empty() {
                return None;
            }
        }
        Some(fault)
    }

    /// Under a limit, members change only while the others are up, or enough of them.
    fn tolerated_change(&mut self, kind: MemberChange, nodes: NodeSet) -> Option<Fault> {
        let mut limits = self.limits("kill");
        if !self.damages.recovering.is_empty() {
            limits.push(DownMax::Minority);
        }

        let undecided = self.membership.undecided().or(nodes);
        let down = self
            .down()
            .and(self.membership.members().current)
            .without(undecided);
        if !down.is_empty() && !self.is_tolerated(&limits, down, undecided) {
            self.evidence.count(Effect::FaultsLimited, 1);
            return None;
        }
        self.possible_change(kind, nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_widest_selected_variant_sets_the_limit() {
        for (selection, limit) in [
            ("kill:one,pause", Some(DownMax::Nodes(1))),
            ("kill:one,kill:minority", Some(DownMax::Minority)),
            ("kill:minority,kill:all", None),
            ("kill:minority,kill", None),
            ("pause:minority", None),
        ] {
            assert_eq!(
                promised_limit(&selection.parse().unwrap(), "kill"),
                limit,
                "{selection}"
            );
        }
    }
}
