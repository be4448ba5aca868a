//! A sync that fails with `EIO`. At the end of the fault, the machine is rebooted.

use tribunal_engine::plan::nemesis::group::Kind;
use tribunal_engine::plan::nemesis::{
    Capability, DiskLoss, Effect, FaultSpec, POWER_FAILURE, RESTART, Rounds, Shape, Targets,
};
use tribunal_histories::{NodeId, NodeSet};

use super::{Entry, Offer};
use crate::platform::disk::DiskOrder;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::{DiskError, Nodes};

pub(super) static SYNC_ERROR: Entry = Entry {
    spec: FaultSpec {
        name: "sync-error",
        noun: "fsync error",
        about: "Makes one fsync fail with EIO, and later restarts the node. Finds servers that ignore the error, or trust a \
                second attempt. Only for servers.",
        needs: &[Capability::Disk],
        rounds: Rounds::At(&[Targets::One, Targets::All]),
        group: Kind::DiskError,
        // Half of the faults hit all nodes, because the others would repair what a single node has failed to write.
        shapes: &[(Shape::One, 3), (Shape::All, 3)],
        includes: &[POWER_FAILURE, RESTART],
        takes_nodes_down: true,
        evidence: Some(Effect::SyncsFailed),
        ..FaultSpec::DEFAULT
    },
    offer: Offer::OnRequest,
    begin: fail_next_sync,
    end: Some(reboot),
};

const ERROR: DiskError = DiskError::Calls(&SYNC_ERROR.spec);

fn fail_next_sync(nodes: &mut Nodes, run: &mut RunContext, targets: NodeSet) {
    for node in targets.iter() {
        nodes.begin_disk_error(ERROR, node);
        nodes.order_disk(run, node, &DiskOrder::FailSync(true));
    }
}

fn reboot(nodes: &mut Nodes, run: &mut RunContext, node: NodeId) {
    let power_failure = DiskOrder::PowerFailure {
        loss: DiskLoss::All,
        seed: 0,
    };
    nodes.end_disk_error(
        run,
        ERROR,
        node,
        &[DiskOrder::FailSync(false), power_failure],
    );
}
