//! Paused processes. In a search, this family also holds single threads.

use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::actions::{Action, Actions, ONE_NODE};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Family, FamilyKind, PickNodes, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::OutageKind;
use crate::plan::nemesis::fault::{Capability, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::pick::{all, majority, minority, one, primaries};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::Targets;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Pause,
    name: "pause",
    needs: &[Capability::Pause],
    strikes: &["pause"],
    about: "Pauses and resumes processes, as SIGSTOP and SIGCONT do. A resumed process does not know that \
            time has passed. Finds leaders that were replaced during a pause, and still answer from memory.",
    variants: &[
        Variant::on(Targets::One, |round| pause(round, one)),
        Variant::on(Targets::Minority, |round| pause(round, minority)),
        Variant::on(Targets::Majority, |round| pause(round, majority)),
        Variant::on(Targets::All, |round| pause(round, all)),
        Variant::on(Targets::Leaders, |round| pause(round, primaries)),
    ],
};

fn pause(round: &mut RoundContext<'_>, target: PickNodes) -> Plan {
    let nodes = target(round);
    let resume = Fault::Resume {
        nodes: nodes.clone(),
    };
    round.lasting(Fault::Pause { nodes }, resume)
}

const SHAPES: [(Shape, u32); 2] = [(Shape::One, 4), (Shape::All, 1)];
const FREEZE_WEIGHT: u32 = 10;

pub(super) struct Pauses;

impl Package for Pauses {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some("resume"),
            cause: DELAY_CAUSE,
            outage: Some(OutageKind::Pause),
            takes_nodes_down: true,
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, fault: &Fault) -> Option<Fault> {
        let nodes = fault.nodes()?.clone();
        Some(Fault::Resume { nodes })
    }

    fn restrict(&self, fault: &mut Fault, context: &NemesisContext) {
        match fault {
            Fault::Pause { nodes } => nodes.retain(|node| context.is_running(*node)),
            Fault::Resume { nodes } => nodes.retain(|node| context.paused.contains(node)),
            _ => {}
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        match actions.family.selected_variant().map(|it| it.targets) {
            None => {
                actions.add_shapes(Kind::Pause, Action::Aimed, &SHAPES);
                actions.add(Kind::Pause, Action::Freeze, FREEZE_WEIGHT);
                actions.add(Kind::HeldThread, Action::Hold, 1);
            }
            Some(Some(Targets::One)) => actions.add_shapes(Kind::Pause, Action::Aimed, &ONE_NODE),
            Some(_) => actions.add_variants(Kind::Pause),
        }
    }
}
