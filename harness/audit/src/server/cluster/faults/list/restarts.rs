//! Graceful stops, and rolling upgrades: stops after which a node starts as its new version.

use rustix::process::Signal;
use tribunal_engine::plan::nemesis::group::Kind;
use tribunal_engine::plan::nemesis::{
    self, Capability, FaultSpec, OutageKind, Rounds, Shape, Targets,
};
use tribunal_histories::NodeSet;

use super::{Entry, Offer};
use crate::config::settings::Settings;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;
use crate::server::cluster::nodes::stops::StopReason;

pub(super) static STOP: Entry = Entry {
    spec: FaultSpec {
        name: nemesis::STOP,
        noun: "graceful restart",
        about: "Stops nodes with the signal of [stop], and starts them again. Finds shutdowns that lose data, or report a \
                write as failed that then takes effect. Only for servers.",
        needs: &[Capability::Kill],
        rounds: Rounds::At(&[Targets::One, Targets::All, Targets::Leaders]),
        group: Kind::Crash,
        shapes: &[(Shape::One, 8), (Shape::All, 2)],
        outage: Some(OutageKind::Crash),
        takes_nodes_down: true,
        ..FaultSpec::DEFAULT
    },
    offer: Offer::Where(|settings, node| settings.group_of(node).stop_signal != Some(Signal::KILL)),
    begin: stop,
    end: Some(Nodes::end_stop),
};

pub(super) static UPGRADE: Entry = Entry {
    spec: FaultSpec {
        name: "upgrade",
        noun: "upgrade",
        about: "Stops one node at a time, and starts it as the version in its `upgrade` table. Finds changes of formats and \
                messages that break a mixed cluster. Only for servers.",
        needs: &[Capability::Kill],
        rounds: Rounds::Rolling,
        includes: &[nemesis::STOP],
        weaker: Some(&STOP.spec),
        takes_nodes_down: true,
        ..FaultSpec::DEFAULT
    },
    offer: Offer::Where(Settings::has_upgrade),
    begin: upgrade,
    end: Some(Nodes::end_stop),
};

fn stop(nodes: &mut Nodes, run: &mut RunContext, targets: NodeSet) {
    for node in targets.iter() {
        nodes.begin_stop(run, StopReason::Stop, node);
    }
}

fn upgrade(nodes: &mut Nodes, run: &mut RunContext, targets: NodeSet) {
    for node in targets.iter() {
        nodes.begin_stop(run, StopReason::Upgrade, node);
        if !nodes.upgrade_at_next_start(node) {
            run.note_idle(UPGRADE.spec.name);
        }
    }
}
