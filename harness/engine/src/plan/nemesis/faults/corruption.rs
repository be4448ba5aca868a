//! Damaged files, at one node or a minority. No cluster survives damage to all copies.

use super::Package;
use super::disk::POWER_FAILURE;
use super::kill::RESTART;
use crate::plan::nemesis::actions::{Actions, Kind};
use crate::plan::nemesis::effect::Effect;
use crate::plan::nemesis::family::{Family, Plan, RoundContext, Variant};
use crate::plan::nemesis::fault::{Capability, CorruptionKind, Fault, ServerFault};
use crate::plan::nemesis::fault_kind::FaultKind;
use crate::plan::nemesis::targets::some;

/// The name of the family. Histories and scripts also use it for an inverted sector.
pub const CORRUPTION: &str = "corruption";

const TARGET: &str = "one node or a minority";

const SECTOR: Variant = Variant::new(CORRUPTION, TARGET, |round| {
    corrupt(round, CorruptionKind::Sector)
});
const BIT_FLIP: Variant = Variant::new("corruption:bit-flip", TARGET, |round| {
    corrupt(round, CorruptionKind::BitFlip)
});
const TRUNCATE: Variant = Variant::new("corruption:truncate", TARGET, |round| {
    corrupt(round, CorruptionKind::Truncate)
});

const FAMILY: Family = Family {
    name: CORRUPTION,
    needs: &[Capability::Disk, Capability::Own],
    strikes: &[SECTOR.name, BIT_FLIP.name, TRUNCATE.name],
    about: "Restarts one node or a minority with a damaged file: an inverted sector (corruption:sector), a flipped bit \
            (corruption:bit-flip) or a lost end (corruption:truncate). Finds servers that return or replicate damaged \
            data. Only for servers.",
    variants: &[SECTOR, BIT_FLIP, TRUNCATE],
};

const ON_REQUEST: &[Family] = &[
    FAMILY,
    Family {
        name: "corruption:sector",
        strikes: &[SECTOR.name],
        variants: &[SECTOR],
        ..FAMILY
    },
    Family {
        name: BIT_FLIP.name,
        strikes: &[BIT_FLIP.name],
        variants: &[BIT_FLIP],
        ..FAMILY
    },
    Family {
        name: TRUNCATE.name,
        strikes: &[TRUNCATE.name],
        variants: &[TRUNCATE],
        ..FAMILY
    },
];

fn corrupt(round: &mut RoundContext<'_>, kind: CorruptionKind) -> Plan {
    round.at_servers(ServerFault::Corruption(kind), |round| {
        let count = 1 + round.draw.index(round.context.nodes.saturating_sub(1) / 2);
        some(round, count)
    })
}

impl CorruptionKind {
    /// Returns the effect that counts such damage.
    pub fn effect(self) -> Effect {
        match self {
            Self::Sector => Effect::SectorsCorrupted,
            Self::BitFlip => Effect::BitsFlipped,
            Self::Truncate => Effect::FilesTruncated,
        }
    }
}

impl Package for CorruptionKind {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn on_request(&self) -> &'static [Family] {
        ON_REQUEST
    }

    fn kind(&self, _: &Fault) -> FaultKind {
        let (name, end) = match self {
            Self::Sector => (SECTOR.name, "corruption over"),
            Self::BitFlip => (BIT_FLIP.name, "corruption:bit-flip over"),
            Self::Truncate => (TRUNCATE.name, "corruption:truncate over"),
        };
        FaultKind {
            end: Some(end),
            includes: &[POWER_FAILURE, RESTART],
            takes_nodes_down: true,
            destroys_data: true,
            needs_recovery: true,
            evidence: Some(self.effect()),
            ..FaultKind::named(name)
        }
    }

    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::DiskError);
    }
}
