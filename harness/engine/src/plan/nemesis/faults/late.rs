//! Messages that arrive so late that their sender, which was a leader, has lost leadership and become leader again.
//!
//! An asynchronous network may delay a message for any time. But faults that last for tenths of a second rarely delay
//! one until its sender leads for the second time.

use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::node_names::NodeNames;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Late,
    name: "late",
    needs: &[Capability::Late],
    strikes: &["late copies"],
    about: "Delivers copies of messages up to three seconds late: after crashes and elections, in another term, or to \
            a node that leads for the second time. Finds nodes that match a reply to the wrong request. \
            Most effective together with other faults. `swarm` adds it to some of the seeds. Only for simulations.",
    variants: &[
        Variant::new("few", "1 to 10 % of messages get a late copy", |round| {
            copy(round, 10_000, 100_000)
        }),
        Variant::new("many", "10 to 50 % of messages get a late copy", |round| {
            copy(round, 100_000, 500_000)
        }),
    ],
};

fn copy(round: &mut RoundContext<'_>, lowest_ppm: u32, highest_ppm: u32) -> Plan {
    let copies_ppm = round.ppm(lowest_ppm, highest_ppm);
    round.lasting(Fault::Late { copies_ppm }, Fault::LateOver)
}

/// Only the simulator can hold a copy back for so long, and it injects this fault itself.
pub(super) struct LateCopies;

impl Package for LateCopies {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            name: "late copies",
            end: Some("late copies over"),
            cause: DELAY_CAUSE,
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, _: &Fault) -> Option<Fault> {
        Some(Fault::LateOver)
    }

    fn describe(&self, fault: &Fault, _: NodeNames) -> String {
        let Fault::Late { copies_ppm } = fault else {
            return "stop sending late copies of packets".to_owned();
        };
        let (whole, part) = (copies_ppm / 10_000, copies_ppm / 100 % 100);
        format!("send late copies of {whole}.{part:02} % of packets")
    }
}
