//! A sync that fails with `EIO`. At the end of the fault, the machine is rebooted.

use super::Package;
use super::disk::POWER_FAILURE;
use super::kill::RESTART;
use crate::plan::nemesis::actions::{Action, Actions, Kind};
use crate::plan::nemesis::effect::Effect;
use crate::plan::nemesis::family::{Family, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::{ALL, ONE, all, one};

const SYNC_ERROR: &str = "sync-error";

const FAMILY: Family = Family {
    name: SYNC_ERROR,
    needs: &[Capability::Disk, Capability::Own],
    strikes: &[SYNC_ERROR],
    about: "Makes one fsync fail with EIO, and later restarts the node. Finds servers that ignore the error, or trust a \
            second attempt. Only for servers.",
    variants: &[
        Variant::on(ONE, |round| round.at_servers(ServerFault::SyncError, one)),
        Variant::on(ALL, |round| round.at_servers(ServerFault::SyncError, all)),
    ],
};

/// Half of the faults hit all nodes, because the others would repair what a single node has failed to write.
const SHAPES: [(Shape, u32); 2] = [(Shape::One, 3), (Shape::All, 3)];

pub(super) struct SyncErrors;

impl Package for SyncErrors {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn on_request(&self) -> &'static [Family] {
        &[FAMILY]
    }

    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some("sync-error over"),
            includes: &[POWER_FAILURE, RESTART],
            takes_nodes_down: true,
            needs_recovery: true,
            evidence: Some(Effect::SyncsFailed),
            ..FaultKind::of(&FAMILY)
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_shapes(Kind::DiskError, Action::Aimed, &SHAPES);
    }
}
