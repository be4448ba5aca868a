//! Keeps faults within what the system tolerates.
//!
//! For example, a cluster of three has `down_max = "minority"`. n1 was restarted 2 ms ago, and has served no client since.
//! So it still counts as down, and `kill n1 n2` is reduced to `kill n1`.

use std::collections::BTreeSet;

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::nemesis::{Fault, MemberChange, Selection, ServerFault, Targets};
use tribunal_histories::{NodeId, NodeSet};

use super::list::SECTOR;
use crate::config::tables::faults::DownMax;
use crate::config::tables::membership::Data;
use crate::omissions::SCHEDULED_FAULT_SKIPPED;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;

#[derive(Default)]
pub(super) struct Tolerance {
    /// True if a fault of the schedule was left out.
    pub(super) has_skipped: bool,
}

impl Tolerance {
    /// Reduces a fault to the nodes that the system can do without. A scheduled fault is injected whole or not at all.
    pub(super) fn tolerated(
        &mut self,
        run: &mut RunContext,
        nodes: &Nodes,
        fault: Fault,
    ) -> Option<Fault> {
        let reduced = reduce(run, nodes, fault.clone());
        if run.plan.schedule.is_empty() {
            return reduced;
        }

        let is_change = fault.member_change().is_some();
        // The second step of a round makes no sense without the first.
        if is_change && self.has_skipped {
            return None;
        }
        if reduced.as_ref().map(Fault::nodes) != Some(fault.nodes()) {
            self.has_skipped = true;
            let fault = fault.to_string();
            run.evidence.omit(SCHEDULED_FAULT_SKIPPED.with(format!(
                "the scheduled `{fault}` was skipped, because it does not fit `down_max`, the members or their `min`"
            )));
            return None;
        }
        reduced
    }
}

/// Returns the limit that the selected variants of a family promise, such as `kill:minority`.
fn promised_limit(selection: &Selection, family: &str) -> Option<DownMax> {
    let families = selection.families().into_iter();
    let targets = families
        .filter(|it| it.base_name() == family)
        .map(|it| it.selected_targets());
    let targets: Vec<_> = targets.collect::<Option<_>>()?;

    if targets.contains(&Targets::Majority) || targets.contains(&Targets::All) {
        None
    } else if targets.contains(&Targets::Minority) {
        Some(DownMax::Minority)
    } else {
        targets.contains(&Targets::One).then_some(DownMax::Nodes(1))
    }
}

/// Returns the nodes that a fault takes down.
pub(super) fn victims_of(fault: &Fault) -> NodeSet {
    let nodes = fault
        .nodes()
        .filter(|_| !fault.is_end() && fault.kind().takes_nodes_down);
    nodes.into_iter().flatten().copied().collect()
}

/// Returns the limits for the faults of a family.
fn limits_of(run: &RunContext, family: &str) -> Vec<DownMax> {
    let plan = &run.plan;
    let mut limits = Vec::from_iter(plan.settings.tables.faults.down_max);
    if plan.schedule.is_empty() && plan.repeated.is_none() && !run.is_scripted() {
        limits.extend(promised_limit(&plan.nemesis, family));
    }
    limits
}

/// Returns whether these nodes may be down, whether or not the undecided ones end up as members. Those count as down.
fn is_tolerated(
    run: &RunContext,
    nodes: &Nodes,
    limits: &[DownMax],
    down: NodeSet,
    undecided: NodeSet,
) -> bool {
    let spares = run.membership.members().spares;
    let sets = [spares.or(undecided), spares.without(undecided)]
        .map(|it| nodes.voter_sets(run, it))
        .concat();
    limits.iter().all(|limit| {
        sets.iter()
            .all(|set| set.and(down.or(undecided)).len() <= limit.among(set.len()))
    })
}

fn reduce(run: &mut RunContext, nodes: &Nodes, mut fault: Fault) -> Option<Fault> {
    if let Some((kind, targets)) = fault.member_change().zip(fault.nodes()) {
        return tolerated_change(run, nodes, kind, targets.iter().copied().collect());
    }

    let victims = victims_of(&fault);

    let mut limits = limits_of(run, fault.kind().family);
    if fault.kind().destroys_data && !run.membership.pool.is_empty() {
        limits.push(DownMax::Minority);
    }

    let mut spared = run.membership.stopped;
    if !limits.is_empty() {
        let mut down = nodes.down(run);
        for node in victims.without(spared).without(down).iter() {
            if is_tolerated(
                run,
                nodes,
                &limits,
                down.or(NodeSet::of(node)),
                run.membership.undecided(),
            ) {
                down.insert(node);
            } else {
                spared.insert(node);
            }
        }
    }
    if spared != run.membership.stopped {
        run.evidence.count(Effect::FaultsLimited, 1);
    }

    if let Some(targets) = fault.nodes_mut() {
        targets.retain(|node| !spared.contains(*node));
        if targets.is_empty() {
            return None;
        }
    }
    Some(fault)
}

/// Under a limit, members change only while the others are up, or enough of them.
fn tolerated_change(
    run: &mut RunContext,
    nodes: &Nodes,
    kind: MemberChange,
    targets: NodeSet,
) -> Option<Fault> {
    let mut limits = limits_of(run, "kill");
    if !nodes.recovering().is_empty() {
        limits.push(DownMax::Minority);
    }

    let undecided = run.membership.undecided().or(targets);
    let down = nodes
        .down(run)
        .and(run.membership.members().current)
        .without(undecided);
    if !down.is_empty() && !is_tolerated(run, nodes, &limits, down, undecided) {
        run.evidence.count(Effect::FaultsLimited, 1);
        return None;
    }
    possible_change(run, kind, targets)
}

/// Reduces a change to the nodes for which it makes sense, and adapts it to the data that they may come back with.
pub(super) fn possible_change(
    run: &RunContext,
    kind: MemberChange,
    nodes: NodeSet,
) -> Option<Fault> {
    let (table, membership) = (
        run.plan.settings.tables.membership.as_ref()?,
        &run.membership,
    );
    let kind = match kind {
        MemberChange::Add if !table.allows(Data::Old) => MemberChange::AddEmpty,
        MemberChange::AddEmpty if !table.allows(Data::None) => MemberChange::Add,
        kind => kind,
    };
    let nodes = membership.roster.possible(kind, nodes.and(membership.pool));
    (!nodes.is_empty()).then(|| kind.at(nodes))
}

/// Turns other damage into an inverted sector at a node without replicas, unless the user has named its kind. Such a node
/// cannot tell a damaged end of its log from a torn write. The end of an `active` fault is adapted likewise.
pub(super) fn spare_only_copy(
    run: &RunContext,
    active: &BTreeSet<(ServerFault, NodeId)>,
    fault: &mut Fault,
) {
    let sector = SECTOR.spec.fault();
    let (damage, targets) = match fault {
        Fault::Server { fault, nodes } if is_corruption(*fault) => (fault, nodes.clone()),
        Fault::ServerEnd(fault)
            if is_corruption(*fault) && active.iter().all(|it| it.0 != *fault) =>
        {
            let inverted = active.iter().filter(|it| it.0 == sector);
            (fault, inverted.map(|it| it.1).collect())
        }
        _ => return,
    };

    let plan = &run.plan;
    let families = plan.possible_faults();
    if run.is_scripted()
        || plan.repeated.is_some()
        || families.iter().any(|it| it.name == damage.name())
    {
        return;
    }

    let sets = plan.replica_sets(NodeSet::EMPTY);
    if targets.iter().any(|node| sets.contains(&vec![*node])) {
        *damage = sector;
    }
}

fn is_corruption(fault: ServerFault) -> bool {
    matches!(fault, ServerFault::BuiltIn(spec) if spec.family_name() == SECTOR.spec.name)
}

/// Reduces a corruption to the nodes whose files may be damaged now. Other faults stay as they are.
pub(super) fn limit_corruption(run: &RunContext, nodes: &Nodes, mut fault: Fault) -> Option<Fault> {
    let targets = match &mut fault {
        Fault::Server { fault, nodes } if is_corruption(*fault) => nodes,
        _ => return Some(fault),
    };

    // A schedule may name any nodes.
    let repeats_schedule =
        run.plan.repeated.is_some() && !run.plan.settings.tables.schedule.is_empty();
    if run.plan.schedule.is_empty() && !repeats_schedule {
        let sets = nodes.voter_sets(run, run.membership.members().spares);
        let mut damaged = nodes.with_damaged_data();
        targets.retain(|node| {
            let more = damaged.or(NodeSet::of(*node));
            let fits = sets
                .iter()
                .all(|set| set.and(more).len() <= DownMax::Minority.among(set.len()).max(1));
            if fits {
                damaged = more;
            }
            fits
        });
    }
    (!targets.is_empty()).then_some(fault)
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
