//! Graceful stops. The end of the fault starts the nodes again.

use super::Package;
use crate::plan::nemesis::actions::{Action, Actions, Kind};
use crate::plan::nemesis::added::add;
use crate::plan::nemesis::family::{Family, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::{FaultKind, OutageKind};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::{ALL, LEADERS, ONE, all, one, primaries};

pub const STOP: &str = "stop";

const FAMILY: Family = Family {
    name: STOP,
    needs: &[Capability::Kill, Capability::Own],
    strikes: &[STOP],
    about: "Stops nodes with the signal of [stop], and starts them again. Finds shutdowns that lose data, or report a \
            write as failed that then takes effect. Only for servers.",
    variants: &[
        Variant::on(ONE, |round| round.at_servers(ServerFault::Stop, one)),
        Variant::on(ALL, |round| round.at_servers(ServerFault::Stop, all)),
        Variant::on(LEADERS, |round| {
            round.at_servers(ServerFault::Stop, primaries)
        }),
    ],
};

const SHAPES: [(Shape, u32); 2] = [(Shape::One, 8), (Shape::All, 2)];

pub fn add_stop_family() {
    add(&FAMILY);
}

pub(super) struct Stops;

impl Package for Stops {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some("stop over"),
            outage: Some(OutageKind::Crash),
            takes_nodes_down: true,
            needs_recovery: true,
            ..FaultKind::of(&FAMILY)
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_shapes(Kind::Crash, Action::Aimed, &SHAPES);
    }
}
