//! Lost, duplicated, delayed and reordered messages.

use super::{DELAY_CAUSE, Package};
use crate::plan::nemesis::actions::{Action, Actions};
use crate::plan::nemesis::effect::Effect;
use crate::plan::nemesis::family::{Family, FamilyKind, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, Fault, PacketRates};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::node_names::NodeNames;

pub(in crate::plan::nemesis) const FAMILY: Family = Family {
    kind: FamilyKind::Packet,
    name: "packet",
    needs: &[Capability::Packet],
    strikes: &["packet"],
    about: "Loses, duplicates, delays and reorders messages between all nodes for a while, at random rates. Finds \
            nodes that handle a repeated request twice, or accept old messages in a new term.",
    variants: &[
        LOSS,
        Variant::new("duplicate", "1 to 50 % of messages arrive twice", |round| {
            disturb(round, [0, 500_000, 0], 0)
        }),
        REORDER,
        DELAY,
        Variant::new("everything", "all of these at once", |round| {
            disturb(round, [200_000, 300_000, 300_000], DELAY_US_MAX)
        }),
    ],
};

/// The family `packet` for networks that never duplicate a message.
pub const WITHOUT_COPIES: Family = Family {
    variants: &[LOSS, REORDER, DELAY],
    ..FAMILY
};

const LOSS: Variant = Variant::new("loss", "1 to 30 % of messages are lost", |round| {
    disturb(round, [300_000, 0, 0], 0)
});

const REORDER: Variant = Variant::new("reorder", "1 to 50 % of messages are reordered", |round| {
    disturb(round, [0, 0, 500_000], 0)
});

const DELAY: Variant = Variant::new(
    "delay",
    "messages take up to a tenth of a second longer",
    |round| disturb(round, [0, 0, 0], DELAY_US_MAX),
);

const DELAY_US_MAX: u64 = 100_000;

/// Disturbs packets. Draws the rates of loss, duplication and reordering, up to these limits. Nothing is drawn for a
/// limit of 0.
fn disturb(round: &mut RoundContext<'_>, highest_ppm: [u32; 3], delay_us_max: u64) -> Plan {
    let [loss_ppm, duplicate_ppm, reorder_ppm] = highest_ppm.map(|highest_ppm| match highest_ppm {
        0 => 0,
        _ => round.ppm(10_000, highest_ppm),
    });
    let delay_us_max = match delay_us_max {
        0 => 0,
        _ => round.draw.between(1_000, delay_us_max),
    };
    let rates = PacketRates {
        loss_ppm,
        duplicate_ppm,
        reorder_ppm,
        delay_us_max,
    };
    round.lasting(Fault::Packet(rates), Fault::PacketCalm)
}

pub(super) struct Packets;

impl Package for Packets {
    fn kind(&self, _: &Fault) -> FaultKind {
        FaultKind {
            end: Some("packet calm"),
            cause: DELAY_CAUSE,
            evidence: Some(Effect::MessagesDisturbed),
            ..FaultKind::of(&FAMILY)
        }
    }

    fn end(&self, _: &Fault) -> Option<Fault> {
        Some(Fault::PacketCalm)
    }

    fn describe(&self, fault: &Fault, _: NodeNames) -> String {
        match fault {
            Fault::Packet(rates) => format!("disturb packets: {rates}"),
            _ => "stop disturbing packets".to_owned(),
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::Noise);
        if actions.family.is_whole() {
            actions.add(Kind::HeldConnection, Action::Hold, 1);
        }
    }
}
