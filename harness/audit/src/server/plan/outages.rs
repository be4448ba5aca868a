//! The outages with which recovery is examined. They use only the audit's own kinds of faults, within its limits.
//!
//! An outage is a pause, a partition or a kill: the first that the audit's faults include. It takes away each single node,
//! and then each largest minority, of the nodes that run the same program. Of more than seven, only neighbours go together.

use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::omission::kinds::outages_untested;
use tribunal_engine::plan::nemesis::Targets;
use tribunal_engine::plan::nemesis::{Capability, Family};
use tribunal_engine::recovery::{Method, OutagePlan};
use tribunal_histories::NodeSet;

use super::Plan;
use crate::config::tables::faults::DownMax;
use crate::time::Time;

impl Plan {
    /// Divides all nodes into sets that run the same program.
    pub(crate) fn replica_groups(&self) -> Vec<NodeSet> {
        self.replica_sets(NodeSet::EMPTY)
            .into_iter()
            .map(NodeSet::from_iter)
            .collect()
    }

    /// Returns whether the audit can draw operations of its own. A Rust test repeats its final operations instead.
    pub(crate) fn has_probes(&self) -> bool {
        self.has_clients() && self.test.is_none()
    }

    /// Returns the gentlest of the selected ways to take nodes away, and the most nodes that its variants take.
    pub(crate) fn outage_method(&self) -> Option<(Method, usize)> {
        self.selected_method(&Method::ALL)
    }

    fn selected_method(&self, among: &[Method]) -> Option<(Method, usize)> {
        let families = self.possible_faults();
        let needs_operator = &self.settings.tables.faults.needs_operator;
        let mut methods = among.iter().copied().filter(|it| {
            needs_operator
                .iter()
                .all(|name| name.get_ref() != it.name())
        });

        methods.find_map(|method| {
            let has_method = |it: &&&Family| {
                it.strikes.contains(&method.name())
                    && (it.has_power_failures() || !it.needs.contains(&Capability::Disk))
            };
            let variants = families
                .iter()
                .filter(has_method)
                .flat_map(|it| it.variants);
            let sizes = variants.map(|it| {
                if matches!(it.targets, Some(Targets::One | Targets::Leaders)) {
                    1
                } else {
                    usize::MAX
                }
            });
            Some((method, sizes.max()?))
        })
    }

    /// Lists the sets of replicas among some members, each with the number that it promises to do without. If the promise
    /// fits no set, it is about all nodes, each of which may have its own command.
    fn promises(&self, members: NodeSet) -> Vec<(NodeSet, usize)> {
        let tolerates = self.settings.tables.faults.tolerates;
        let exposed = members.and(NodeSet::all(self.settings.exposed_nodes()));
        let promise = |set: NodeSet| {
            (
                set,
                tolerates
                    .map(|it| it.among(set.len()))
                    .filter(|it| *it < set.len())
                    .unwrap_or(0),
            )
        };

        let sets = Vec::from_iter(
            self.replica_groups()
                .into_iter()
                .map(|it| promise(it.and(exposed))),
        );
        if tolerates.is_some() && sets.iter().all(|it| it.1 == 0) {
            vec![promise(exposed)]
        } else {
            sets
        }
    }

    /// Lists the gentlest outages of each set of replicas. What `tolerates` promises must also hold during kills.
    pub(crate) fn outage_plans(&self, members: NodeSet) -> Vec<OutagePlan> {
        let Some(gentlest) = self.outage_method().filter(|_| self.has_probes()) else {
            return Vec::new();
        };

        let mut plans = self.plans_with(gentlest, members);
        if let Some(kill) = self
            .selected_method(&[Method::Kill])
            .filter(|it| *it != gentlest)
            && self.time == Time::Virtual
        {
            plans.extend(
                self.plans_with(kill, members)
                    .into_iter()
                    .filter(|it| it.tolerates > 0),
            );
        }
        plans
    }

    fn plans_with(&self, (method, size_max): (Method, usize), members: NodeSet) -> Vec<OutagePlan> {
        let tables = &self.settings.tables;
        let plans = self
            .promises(members)
            .into_iter()
            .map(|(replicas, tolerates)| {
                // A cluster with [bootstrap] may need its operator after any outage that it does not promise to survive.
                let minority = if tables.bootstrap.is_some() {
                    0
                } else {
                    DownMax::Minority.among(replicas.len())
                };
                let down_max = tables.faults.down_max.map(|it| it.among(replicas.len()));
                let size = minority
                    .max(tolerates)
                    .min(size_max)
                    .min(down_max.unwrap_or(usize::MAX));
                OutagePlan {
                    method,
                    nodes: self.nodes,
                    replicas,
                    size,
                    tolerates: tolerates.min(size),
                    has_down_max: down_max.is_some(),
                }
            });
        plans.filter(|it| it.size > 0).collect()
    }

    /// Says why the outages do not cover `tolerates`, if they do not.
    pub(crate) fn untested_promise(&self) -> Option<Limit> {
        let tolerates = self
            .settings
            .tables
            .faults
            .tolerates
            .filter(|_| self.trial.is_none())?;
        let members = NodeSet::all(self.nodes).without(self.settings.first_spares());
        let promised = self
            .promises(members)
            .iter()
            .map(|it| it.1)
            .max()
            .unwrap_or_default();
        let tested = self
            .outage_plans(members)
            .iter()
            .map(|it| it.tolerates)
            .max()
            .unwrap_or_default();

        let (why, is_promised) = if promised == 0 {
            (
                "there are too few nodes for `tolerates`".to_owned(),
                tolerates != DownMax::Minority,
            )
        } else if !self.has_probes() {
            (
                "`tolerates` needs the operations of a [client]".to_owned(),
                true,
            )
        } else if self.outage_method().is_none() {
            (
                "`tolerates` needs pauses, partitions or kills among the faults".to_owned(),
                false,
            )
        } else if tested < promised {
            (
                format!(
                    "`tolerates` is about {promised} nodes, but the faults and `down_max` allow only {tested}"
                ),
                false,
            )
        } else {
            return None;
        };
        Some(outages_untested(&why, is_promised))
    }
}
