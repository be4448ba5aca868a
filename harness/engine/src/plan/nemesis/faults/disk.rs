//! Power failures, which lose unsynced writes, and slow disks.

use super::kill::{Kills, RESTART, crash};
use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::actions::{Action, Actions, FAMILY_WEIGHT};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, PlanRound, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, DiskLoss, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::node_names::NodeNames;
use crate::plan::nemesis::pick::{all, any, majority, minority, one, primaries};
use crate::plan::nemesis::shape::Shape;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Disk,
    name: "disk",
    needs: &[Capability::Disk, Capability::Kill],
    strikes: &["kill", "slow disk"],
    about: "Kills nodes as a power failure does: some or all writes that were not synced are lost. Finds nodes that \
            acknowledge a write before it is on disk. (After LazyFS, Ramos and others, VLDB 2024, which does this to \
            real disks, and the crash states of ALICE, Pillai and others, OSDI 2014.)",
    variants: &[
        power_failures("lose", "all unsynced writes are lost", DiskLoss::All),
        power_failures(
            "suffix",
            "the last unsynced writes are lost",
            DiskLoss::Suffix,
        ),
        power_failures(
            "torn",
            "as `suffix`, but a part of one write remains",
            DiskLoss::Torn,
        ),
        power_failures(
            "reorder",
            "any of the unsynced writes are lost, not only the last",
            DiskLoss::Reorder,
        ),
        Variant::new(
            "slow",
            "the syncs of some nodes take up to a tenth of a second longer",
            |round| {
                let nodes = any(round);
                let delay_us = round.draw.between(1_000, 100_000);
                round.lasting(Fault::DiskSlow { nodes, delay_us }, Fault::DiskFast)
            },
        ),
    ],
};

/// A power failure of the whole cluster: all nodes lose every write that was not synced.
pub(in crate::plan::nemesis) const BLACKOUT: Variant = Variant::new(
    "lose",
    "all nodes lose all unsynced writes at once",
    |round| crash(round, all, DiskLoss::All),
);

const fn power_failures(name: &'static str, about: &'static str, loss: DiskLoss) -> Variant {
    Variant::of(name, about, PlanRound::PowerFailure(loss))
}

pub(in crate::plan::nemesis) fn power_failure(
    round: &mut RoundContext<'_>,
    loss: DiskLoss,
) -> Plan {
    let targets = [one, minority, majority, all, primaries];
    let target = *round.draw.pick(&targets);
    crash(round, target, loss)
}

/// The [cause](FaultKind::cause) of power failures.
pub const POWER_FAILURE: &str = "power-failure";

/// The name under which slow disks are selected and counted.
pub(in crate::plan::nemesis) const SLOW_DISK: &str = "disk:slow";

/// Twice the weights of kills: a power failure finds most of what a kill does, and more.
const SHAPES: [(Shape, u32); 3] = [(Shape::One, 12), (Shape::Several, 2), (Shape::All, 5)];

pub(super) struct Disks;

impl Package for Disks {
    fn kind(&self, fault: &Fault) -> FaultKind {
        let claim = Some(Capability::Disk);
        match fault {
            Fault::Kill { .. } => FaultKind {
                family: FAMILY.name,
                cause: POWER_FAILURE,
                includes: &[RESTART],
                claim,
                ..Kills.kind(fault)
            },
            _ => FaultKind {
                name: "slow disk",
                end: Some("fast disk"),
                family: SLOW_DISK,
                cause: DELAY_CAUSE,
                claim,
                ..FaultKind::of(&FAMILY)
            },
        }
    }

    fn end(&self, fault: &Fault) -> Option<Fault> {
        Kills.end(fault).or(Some(Fault::DiskFast))
    }

    fn weaker(&self, fault: &Fault) -> Option<Fault> {
        Kills.weaker(fault)
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        match fault {
            Fault::DiskSlow { nodes, delay_us } => {
                format!("slow the disks of {} by {delay_us} us", names.list(nodes))
            }
            Fault::DiskFast => "stop slowing the disks".to_owned(),
            _ => Kills.describe(fault, names),
        }
    }

    fn restrict(&self, fault: &mut Fault, context: &NemesisContext) {
        Kills.restrict(fault, context);
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        let variants = actions.variants;
        if let Some(slow) = variants.iter().find(|it| it.loss().is_none()) {
            actions.add(Kind::Noise, Action::Variant(**slow), FAMILY_WEIGHT);
        }
        if variants.iter().any(|it| it.loss().is_some()) {
            actions.add_shapes(Kind::Crash, Action::PowerFailure, &SHAPES);
        }
    }
}
