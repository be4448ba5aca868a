//! Rolling upgrades: a [graceful stop](super::stop) after which the node starts as its new version.

use tribunal_histories::NodeId;

use super::Package;
use super::stop::STOP;
use crate::plan::nemesis::actions::Actions;
use crate::plan::nemesis::added::add;
use crate::plan::nemesis::family::{Family, PlanRound, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;

pub const UPGRADE: &str = "upgrade";

/// Its one variant depends on the subject; see [`add_upgrade_family`].
const FAMILY: Family = Family {
    name: UPGRADE,
    needs: &[Capability::Kill, Capability::Own],
    strikes: &[UPGRADE],
    about: "Stops one node at a time, and starts it as the version in its `upgrade` table. Finds changes of formats and \
            messages that break a mixed cluster. Only for servers.",
    variants: &[],
};

/// Adds the family, for the nodes that have a new version.
pub fn add_upgrade_family(nodes: Vec<NodeId>) {
    let variant = Variant {
        name: "rolling",
        about: "one node at a time",
        plan: PlanRound::Rolling(ServerFault::Upgrade, nodes.leak()),
    };
    let variants = vec![variant].leak();
    add(Box::leak(Box::new(Family { variants, ..FAMILY })));
}

pub(super) struct Upgrades;

impl Package for Upgrades {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some("upgrade over"),
            includes: &[STOP],
            takes_nodes_down: true,
            needs_recovery: true,
            ..FaultKind::of(&FAMILY)
        }
    }

    fn weaker(&self, fault: &Fault) -> Option<Fault> {
        Some(match fault.nodes() {
            Some(nodes) => ServerFault::Stop.at(nodes.clone()),
            None => Fault::ServerEnd(ServerFault::Stop),
        })
    }

    /// A search spreads one rolling upgrade over the run, and draws no others.
    fn add_actions(&self, _: &mut Actions<'_>) {}
}
