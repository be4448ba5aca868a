//! Kills after which a node has an empty disk.

use super::Package;
use super::kill::{Kills, RESTART, crash};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Family, FamilyKind, Variant};
use crate::plan::nemesis::fault::{Capability, DiskLoss, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::node_names::NodeNames;
use crate::plan::nemesis::pick::{minority, one, primaries};
use crate::plan::nemesis::targets::Targets;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Wipe,
    name: "wipe",
    needs: &[Capability::Kill, Capability::Wipe],
    strikes: &["kill"],
    about: "Kills nodes and replaces their disks by empty ones, for at most a minority at a time. A node then has \
            forgotten its promises and votes, and must not act as if it had never made any. Only for systems that \
            claim to survive this. (After Paxos Made Live, Chandra and others, PODC 2007, §5.1.)",
    variants: &[
        Variant::on(Targets::One, |round| crash(round, one, DiskLoss::Disk)),
        Variant::on(Targets::Minority, |round| {
            crash(round, minority, DiskLoss::Disk)
        }),
        Variant::on(Targets::Leaders, |round| {
            crash(round, primaries, DiskLoss::Disk)
        }),
    ],
};

pub(super) struct Wipes;

impl Package for Wipes {
    fn kind(&self, fault: &Fault) -> FaultKind {
        FaultKind {
            family: FAMILY.name,
            cause: FAMILY.name,
            includes: &[RESTART],
            claim: Some(Capability::Wipe),
            destroys_data: true,
            ..Kills.kind(fault)
        }
    }

    fn end(&self, fault: &Fault) -> Option<Fault> {
        Kills.end(fault)
    }

    fn weaker(&self, fault: &Fault) -> Option<Fault> {
        Kills.weaker(fault)
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        Kills.describe(fault, names)
    }

    /// Nodes that have yet to recover their data must stay a minority.
    fn restrict(&self, fault: &mut Fault, context: &NemesisContext) {
        let limit = context.nodes.saturating_sub(1) / 2;
        let mut empty = context.recovering.clone();
        if let Some(nodes) = fault.nodes_mut() {
            nodes.retain(|node| {
                context.up.contains(node)
                    && (empty.contains(node) || empty.len() < limit && empty.insert(*node))
            });
        }
    }
}
