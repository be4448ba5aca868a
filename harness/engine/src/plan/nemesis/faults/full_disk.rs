//! Disks on which no file can grow.

use super::Package;
use super::kill::RESTART;
use crate::plan::nemesis::actions::{Action, Actions};
use crate::plan::nemesis::effect::Effect;
use crate::plan::nemesis::family::{Family, FamilyKind, PickNodes, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::node_names::NodeNames;
use crate::plan::nemesis::pick::{minority, one, primaries};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::Targets;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::FullDisk,
    name: "full-disk",
    needs: &[Capability::Space],
    strikes: &["full disk"],
    about: "Fills disks, so that no file can grow. A node may exit because of this, and is restarted once there is \
            space. It must not acknowledge what it could not write. Only for servers and `simulate_async`.",
    variants: &[
        Variant::on(Targets::One, |round| fill(round, one)),
        Variant::on(Targets::Minority, |round| fill(round, minority)),
        Variant::on(Targets::Leaders, |round| fill(round, primaries)),
    ],
};

fn fill(round: &mut RoundContext<'_>, target: PickNodes) -> Plan {
    let nodes = target(round);
    round.lasting(Fault::DiskFull { nodes }, Fault::DiskSpace)
}

/// Replicas hold the same data, so their disks often fill up together.
const SHAPES: [(Shape, u32); 2] = [(Shape::One, 3), (Shape::All, 3)];

pub(super) struct FullDisks;

impl Package for FullDisks {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            name: "full disk",
            end: Some("disk space"),
            includes: &[RESTART],
            claim: Some(Capability::Space),
            takes_nodes_down: true,
            needs_recovery: true,
            evidence: Some(Effect::WritesRefused),
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, _: &Fault) -> Option<Fault> {
        Some(Fault::DiskSpace)
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        match fault {
            Fault::DiskFull { nodes } => format!("fill the disks of {}", names.list(nodes)),
            _ => "free space on the disks".to_owned(),
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        match actions.family.selected_variant() {
            None => actions.add_shapes(Kind::DiskError, Action::Aimed, &SHAPES),
            Some(_) => actions.add_variants(Kind::DiskError),
        }
    }
}
