//! Classifies the faults that were injected, so that a search can say which it has not tried yet.
//!
//! For example, n2 leads, a failover takes 0.7 s, and the others drop the messages of n2 for two seconds. That covers
//! four classes: any partition, an outgoing one, the same at the leader, and the same for longer than a failover.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeSet;

pub use crate::plan::nemesis::OutageKind;
use crate::plan::nemesis::{AllowedFaults, Fault, Shape, Topology};

/// A class of faults. A field that is `None` matches all.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FaultClass {
    pub condition: Option<Condition>,
    pub family: String,
    pub shape: Option<Shape>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    AtLeader,
    AtFollower,
    /// Longer than a failover.
    Long,
    /// Begun during another outage.
    Overlapping,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LongestOutage {
    pub kind: OutageKind,
    /// The name of its target. The nodes of a cluster with a leader are interchangeable, and have none.
    pub node: Option<String>,
    pub duration_us: u64,
}

/// The faults that runs could have had, and those that they had.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FaultCoverage {
    pub possible: BTreeSet<FaultClass>,
    pub tried: BTreeSet<FaultClass>,
    /// The timers that the programs have set, and those that the subject file states.
    pub timers_us: Vec<u64>,
    /// The longest outage of each possible kind.
    pub outages: Vec<LongestOutage>,
    /// True if the test limits the length of faults or runs.
    pub is_limited: bool,
}

/// The leaders of a run, each set with the time from which it led.
pub type LeaderChanges = [(u64, NodeSet)];

impl FaultCoverage {
    /// Classifies the faults of a run. Without a measured failover, a fault is long if it is noticeable.
    pub fn add_run(
        &mut self,
        allowed: &AllowedFaults,
        failover_us: Option<u64>,
        faults: &[(u64, Fault)],
        leaders: &LeaderChanges,
    ) {
        let has_leader = allowed.nodes > 1 && leaders.iter().any(|it| !it.1.is_empty());
        for (family, shape) in allowed.shapes() {
            let has_target = matches!(shape, Some(Shape::One | Shape::Outgoing | Shape::Incoming));
            let conditions = [
                (Condition::AtLeader, has_target && has_leader),
                (Condition::AtFollower, has_target && has_leader),
                (
                    Condition::Long,
                    shape.is_some() && has_leader && failover_us.is_some(),
                ),
                (
                    Condition::Overlapping,
                    has_target && allowed.down_max > 1 && allowed.families.len() > 1,
                ),
            ];
            self.possible.extend(classes(family, shape, &conditions));
        }

        // The measured failover is the longest of several, and an election may take half of that.
        let reaction_us = failover_us
            .unwrap_or(allowed.noticeable_us)
            .min(allowed.longest_us)
            / 2;
        let mut outage_ends_us = 0;
        for (index, (at_us, fault)) in faults.iter().enumerate() {
            if fault.is_end() {
                continue;
            }

            let family = fault.family_name();
            let duration_us = duration_us(&faults[index..]);
            // The leaders at the same moment already lack the victim of a kill.
            let leaders = leaders
                .iter()
                .rfind(|it| it.0 < *at_us)
                .map_or(NodeSet::EMPTY, |it| it.1);

            // A crash loses memory however short it is. A delay matters only if the others have time to react.
            let is_delay = matches!(fault, Fault::Partition(_) | Fault::Pause { .. });
            let overlaps = *at_us < outage_ends_us;
            if outage_of(fault).is_some() {
                outage_ends_us = outage_ends_us.max(at_us + duration_us);
            }
            if is_delay && duration_us < reaction_us {
                continue;
            }

            self.tried.extend(classes(family, None, &[]));
            for (shape, targets) in Shape::of(fault, allowed.nodes) {
                let hits_leader = !targets.and(leaders).is_empty();
                let conditions = [
                    (Condition::AtLeader, hits_leader),
                    (Condition::AtFollower, !hits_leader && !leaders.is_empty()),
                    (
                        Condition::Long,
                        duration_us > failover_us.unwrap_or(allowed.noticeable_us),
                    ),
                    (Condition::Overlapping, overlaps),
                ];
                self.tried.extend(classes(family, Some(shape), &conditions));
            }
        }
        self.add_outages(allowed, faults, has_leader);
    }

    fn add_outages(&mut self, allowed: &AllowedFaults, faults: &[(u64, Fault)], has_leader: bool) {
        let kinds = allowed.outage_kinds();
        let mut add = |kind, nodes: NodeSet, duration_us| {
            for node in nodes.and(NodeSet::all(allowed.nodes)).iter() {
                let node = (!has_leader || allowed.topology == Topology::Services)
                    .then(|| node.to_string());
                self.add_outage(LongestOutage {
                    kind,
                    node,
                    duration_us,
                });
            }
        };

        for kind in &kinds {
            add(*kind, NodeSet::all(allowed.nodes), 0);
        }
        for (index, (_, fault)) in faults.iter().enumerate() {
            if let Some(kind) = outage_of(fault).filter(|it| kinds.contains(it)) {
                let nodes = match fault {
                    Fault::Server { nodes, .. } => nodes.clone(),
                    _ => fault.absent(allowed.nodes, NodeSet::EMPTY),
                };
                for node in nodes.into_iter().map(NodeSet::of) {
                    add(kind, node, duration_at_us(&faults[index..], node));
                }
            }
        }
    }

    fn add_outage(&mut self, outage: LongestOutage) {
        match self
            .outages
            .iter_mut()
            .find(|it| it.kind == outage.kind && it.node == outage.node)
        {
            Some(known) => known.duration_us = known.duration_us.max(outage.duration_us),
            None => self.outages.push(outage),
        }
    }

    /// Adds the coverage of later runs. Of timers with nearly the same length, the first stays.
    pub fn merge(&mut self, other: Self) {
        self.possible.extend(other.possible);
        self.tried.extend(other.tried);
        self.is_limited |= other.is_limited;
        for outage in other.outages {
            self.add_outage(outage);
        }
        // A run may have ended before its leader was known.
        if self.outages.iter().any(|it| it.node.is_none()) {
            self.outages.retain(|it| it.node.is_none());
        }

        self.timers_us.extend(other.timers_us);
        self.timers_us.sort_by_key(|it| it.checked_ilog2());
        self.timers_us.dedup_by_key(|it| it.checked_ilog2());
    }

    /// Lists the classes that have not been tried, the most general first.
    pub fn untried(&self) -> Vec<&FaultClass> {
        self.possible.difference(&self.tried).collect()
    }

    /// Returns the shortest timer that some kinds of outage have not outlasted, with these kinds.
    pub fn untried_timer(&self) -> Option<(u64, Vec<&LongestOutage>)> {
        self.timers_us.iter().find_map(|timer_us| {
            let shorter =
                Vec::from_iter(self.outages.iter().filter(|it| it.duration_us <= *timer_us));
            (!shorter.is_empty()).then_some((*timer_us, shorter))
        })
    }
}

/// Returns the outage that a fault begins.
fn outage_of(fault: &Fault) -> Option<OutageKind> {
    fault.kind().outage.filter(|_| !fault.is_end())
}

/// Returns the class of a shape, and one for each condition that holds.
fn classes(
    family: &str,
    shape: Option<Shape>,
    conditions: &[(Condition, bool)],
) -> impl Iterator<Item = FaultClass> {
    let met = conditions.iter().filter(|it| it.1).map(|it| Some(it.0));
    met.chain([None]).map(move |condition| FaultClass {
        condition,
        family: family.to_owned(),
        shape,
    })
}

/// Returns the duration of the longest partition, crash or pause among a run's faults.
pub fn longest_outage_us(faults: &[(u64, Fault)]) -> u64 {
    let outages = (0..faults.len()).filter(|it| outage_of(&faults[*it].1).is_some());
    outages
        .map(|it| duration_us(&faults[it..]))
        .max()
        .unwrap_or(0)
}

/// Returns the time until the first of these faults has ended at all its nodes, or 0 if it has no end.
fn duration_us(faults: &[(u64, Fault)]) -> u64 {
    duration_at_us(faults, targets(&faults[0].1).unwrap_or_default())
}

fn targets(fault: &Fault) -> Option<NodeSet> {
    fault.nodes().map(|it| it.iter().copied().collect())
}

/// Like [`duration_us`], for some of its nodes.
fn duration_at_us(faults: &[(u64, Fault)], mut left: NodeSet) -> u64 {
    let (began_us, fault) = &faults[0];
    for (at_us, later) in &faults[1..] {
        let replaces = matches!(
            (fault, later),
            (Fault::Partition(_), Fault::Partition(_)) | (Fault::Pause { .. }, Fault::Kill { .. })
        );
        if replaces || later.ends(fault) {
            left = left.without(targets(later).unwrap_or(left));
            if left.is_empty() {
                return at_us - began_us;
            }
        }
    }
    0
}

#[cfg(test)]
mod tests {
    use tribunal_histories::NodeId;

    use super::*;
    use crate::plan::nemesis::Selection;
    use crate::plan::nemesis::{DiskLoss, Family, Grudge};

    #[test]
    fn a_kill_is_at_the_leader_although_it_ends_its_leadership() {
        let family = "kill".parse::<Selection>().unwrap().families()[0];
        let allowed =
            AllowedFaults::timed(vec![(family, family.variants.iter().collect())], 3, 1, 100);
        let kill = Fault::Kill {
            nodes: [NodeId(0)].into(),
            loss: DiskLoss::Nothing,
        };

        let mut coverage = FaultCoverage::default();
        let leaders = [(0, NodeSet::of(NodeId(0))), (7, NodeSet::EMPTY)];
        coverage.add_run(&allowed, None, &[(7, kill)], &leaders);
        assert!(
            coverage
                .tried
                .iter()
                .any(|it| it.condition == Some(Condition::AtLeader))
        );
    }

    #[test]
    fn a_partition_counts_only_if_the_nodes_could_react() {
        let family = "partition".parse::<Selection>().unwrap().families()[0];
        let allowed =
            AllowedFaults::timed(vec![(family, family.variants.iter().collect())], 3, 1, 100);
        let is_tried = |healed_us| {
            let cut = Grudge::between(&[NodeId(0), NodeId(1)], |to, from| to != from);
            let faults = [(0, Fault::Partition(cut)), (healed_us, Fault::Heal)];
            let mut coverage = FaultCoverage::default();
            coverage.add_run(&allowed, Some(700), &faults, &[]);
            coverage
                .tried
                .iter()
                .any(|it| it.shape == Some(Shape::Partial))
        };

        assert_eq!([30, 700].map(is_tried), [false, true]);
    }

    #[test]
    fn a_long_outage_counts_only_for_its_kind_and_node() {
        let families = "kill,pause"
            .parse::<Selection>()
            .unwrap()
            .families()
            .into_iter();
        let whole = |it: &'static Family| (it, it.variants.iter().collect());
        let allowed = AllowedFaults::timed(families.map(whole).collect(), 2, 1, 100);
        let restart = |index| Fault::Restart {
            nodes: [NodeId(index)].into(),
        };
        let kill = Fault::Kill {
            nodes: NodeId::all(2).collect(),
            loss: DiskLoss::Nothing,
        };

        let mut coverage = FaultCoverage {
            timers_us: vec![30],
            ..FaultCoverage::default()
        };
        coverage.add_run(
            &allowed,
            None,
            &[(0, kill), (5, restart(0)), (40, restart(1))],
            &[],
        );

        let (_, untried) = coverage.untried_timer().unwrap();
        let names = untried
            .iter()
            .map(|it| format!("{:?} {}", it.kind, it.node.as_ref().unwrap()));
        assert!(names.eq(["Crash n1", "Pause n1", "Pause n2"]));
    }
}
