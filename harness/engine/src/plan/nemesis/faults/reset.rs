//! Resets the TCP connections between nodes, as a firewall or a proxy does when it loses its state.
//!
//! For example, n1 is cut off and sends three entries. If the partition simply heals, TCP delivers all three. After
//! `reset connections n1`, they never arrive, and both sides get `ECONNRESET`.

use super::Package;
use crate::plan::nemesis::actions::{Action, Actions, FAMILY_WEIGHT, Kind};
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::effect::{Effect, Effects};
use crate::plan::nemesis::family::{Family, PickNodes, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::targets::{ALL, LEADERS, ONE, all, one, primaries};

/// The name in histories and scripts. No subject file can define a fault with this name.
const EVENT: &str = "reset connections";

const AT_ONE: Variant = Variant::on(ONE, |round| reset(round, one));
const AT_ALL: Variant = Variant::on(ALL, |round| reset(round, all));
const AT_LEADERS: Variant = Variant::on(LEADERS, |round| reset(round, primaries));

const FAMILY: Family = Family {
    name: "reset",
    needs: &[Capability::Partition, Capability::Own],
    strikes: &[EVENT],
    about: "Resets the TCP connections of one node (reset:one), the leader (reset:primaries) or all nodes (reset:all) to \
            the others, and drops the bytes that a partition has held back. Finds nodes that take a sent message for \
            delivered, or never reconnect. Only for servers.",
    variants: &[AT_ONE, AT_ALL, AT_LEADERS],
};

const ON_REQUEST: &[Family] = &[
    FAMILY,
    Family {
        name: "reset:one",
        variants: &[AT_ONE],
        ..FAMILY
    },
    Family {
        name: "reset:all",
        variants: &[AT_ALL],
        ..FAMILY
    },
    Family {
        name: "reset:primaries",
        variants: &[AT_LEADERS],
        ..FAMILY
    },
];

/// Resets at the beginning of the round, and again at its end, when the nodes may still be catching up.
fn reset(round: &mut RoundContext<'_>, target: PickNodes) -> Plan {
    let fault = ServerFault::Reset.at(target(round));
    let mut plan = round.lasting(fault.clone(), fault);
    plan.dedup();
    plan
}

/// A reset alone loses only the few bytes in flight, so a search also puts one at the end of a partition.
const BEFORE_HEAL: Variant = Variant::new(
    "before-heal",
    "an isolated node loses all held bytes",
    |round| {
        let target = *round.draw.pick(&[one, primaries]);
        let nodes = target(round);
        let grudge = Shape::One.cut(nodes.iter().copied().collect(), round.context.nodes);

        let mut plan = round.lasting(Fault::Partition(grudge), ServerFault::Reset.at(nodes));
        plan.push((round.duration_us, Fault::Heal));
        plan
    },
);

pub(super) struct Resets;

impl Package for Resets {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn on_request(&self) -> &'static [Family] {
        ON_REQUEST
    }

    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            name: EVENT,
            needs_recovery: true,
            evidence: Some(Effect::LinksReset),
            ..FaultKind::of(&FAMILY)
        }
    }

    fn explain_no_effect(&self, effects: &Effects) -> Option<&'static str> {
        (effects.get(&Effect::LinksReset) == Some(&0)).then_some("no reset found an open TCP connection between nodes; remove the fault `reset` if they keep none open")
    }

    /// A paused node has connections too, and a dead one may have left bytes in a partition.
    fn restrict(&self, _: &mut Fault, _: &NemesisContext) {}

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::Noise);
        if actions.may_partition && actions.selected_variant().is_none() {
            actions.add(
                Kind::Partition,
                Action::Variant(&BEFORE_HEAL),
                FAMILY_WEIGHT,
            );
        }
    }
}
