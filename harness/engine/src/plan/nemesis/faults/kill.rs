//! Kills and restarts. [Power failures](super::disk) and [wipes](super::wipe) are kills that also lose data.

use std::collections::BTreeSet;

use tribunal_histories::NodeId;

use super::Package;
use crate::plan::nemesis::actions::{Action, Actions, ONE_NODE};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Family, FamilyKind, PickNodes, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::OutageKind;
use crate::plan::nemesis::fault::{Capability, DiskLoss, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::node_names::NodeNames;
use crate::plan::nemesis::pick::{all, majority, minority, one, primaries};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::Targets;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Kill,
    name: "kill",
    needs: &[Capability::Kill],
    strikes: &["kill"],
    about: "Kills processes, and restarts each after a random time. Everything that they wrote is kept, even if it was \
            not synced (`disk` loses that). Finds nodes that forget what they had only in memory.",
    variants: &[
        Variant::on(Targets::One, |round| kill(round, one)),
        Variant::on(Targets::Minority, |round| kill(round, minority)),
        Variant::on(Targets::Majority, |round| kill(round, majority)),
        Variant::on(Targets::All, |round| kill(round, all)),
        Variant::on(Targets::Leaders, |round| kill(round, primaries)),
    ],
};

fn kill(round: &mut RoundContext<'_>, target: PickNodes) -> Plan {
    crash(round, target, DiskLoss::Nothing)
}

/// Kills nodes at the same time. Each restarts at a random moment within the duration of the fault.
pub(super) fn crash(round: &mut RoundContext<'_>, target: PickNodes, loss: DiskLoss) -> Plan {
    let nodes = target(round);
    let restart = |node: &NodeId| {
        let nodes = BTreeSet::from([*node]);
        let at_us = round.draw.between(1, round.duration_us);
        (at_us, Fault::Restart { nodes })
    };
    let mut restarts: Plan = nodes.iter().map(restart).collect();
    restarts.sort();
    restarts.insert(0, (0, Fault::Kill { nodes, loss }));
    restarts
}

/// The name of the end of a kill, and the [cause](FaultKind::cause) of kills.
pub const RESTART: &str = "restart";

const SHAPES: [(Shape, u32); 3] = [(Shape::One, 6), (Shape::Several, 1), (Shape::All, 3)];

pub(super) struct Kills;

impl Package for Kills {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some(RESTART),
            cause: RESTART,
            outage: Some(OutageKind::Crash),
            takes_nodes_down: true,
            needs_recovery: true,
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, fault: &Fault) -> Option<Fault> {
        let Fault::Kill { nodes, .. } = fault else {
            return None;
        };
        Some(Fault::Restart {
            nodes: nodes.clone(),
        })
    }

    fn weaker(&self, fault: &Fault) -> Option<Fault> {
        match fault {
            Fault::Kill { nodes, loss } if *loss != DiskLoss::Nothing => Some(Fault::Kill {
                nodes: nodes.clone(),
                loss: DiskLoss::Nothing,
            }),
            _ => None,
        }
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        match fault {
            Fault::Kill { loss, .. } if *loss != DiskLoss::Nothing => {
                format!("{}, {loss}", fault.name_and_nodes(names))
            }
            _ => fault.name_and_nodes(names),
        }
    }

    fn restrict(&self, fault: &mut Fault, context: &NemesisContext) {
        match fault {
            Fault::Kill { nodes, .. } => nodes.retain(|node| context.up.contains(node)),
            Fault::Restart { nodes } => nodes.retain(|node| !context.up.contains(node)),
            _ => {}
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        match actions.family.selected_variant().map(|it| it.targets) {
            None => actions.add_shapes(Kind::Crash, Action::Kill, &SHAPES),
            Some(Some(Targets::One)) => actions.add_shapes(Kind::Crash, Action::Kill, &ONE_NODE),
            Some(_) => actions.add_variants(Kind::Crash),
        }
    }
}
