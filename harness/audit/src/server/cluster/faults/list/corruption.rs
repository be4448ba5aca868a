//! Damaged files, at one node or a minority. No cluster survives damage to all copies.

use tribunal_engine::plan::nemesis::group::Kind;
use tribunal_engine::plan::nemesis::{
    Capability, Effect, FaultSpec, POWER_FAILURE, RESTART, Rounds,
};

use super::{Entry, Offer};
use crate::platform::folder::CorruptionKind;

/// The part that the three kinds of damage share.
const DAMAGE: FaultSpec = FaultSpec {
    about: "Restarts one node or a minority with a damaged file: an inverted sector (corruption:sector), a flipped bit \
            (corruption:bit-flip) or a lost end (corruption:truncate). Finds servers that return or replicate damaged \
            data. Only for servers.",
    needs: &[Capability::Disk],
    has_named_variants: true,
    group: Kind::DiskError,
    includes: &[POWER_FAILURE, RESTART],
    takes_nodes_down: true,
    destroys_data: true,
    ..FaultSpec::DEFAULT
};

pub(in crate::server::cluster::faults) static SECTOR: Entry = Entry {
    spec: FaultSpec {
        name: "corruption",
        noun: "file corruption",
        rounds: Rounds::Variant("sector"),
        evidence: Some(Effect::SectorsCorrupted),
        ..DAMAGE
    },
    offer: Offer::OnRequest,
    begin: |nodes, run, targets| nodes.corrupt(run, &SECTOR.spec, CorruptionKind::Sector, targets),
    end: Some(|nodes, run, node| nodes.end_corruption(run, CorruptionKind::Sector, node)),
};

pub(super) static BIT_FLIP: Entry = Entry {
    spec: FaultSpec {
        name: "corruption:bit-flip",
        noun: "bit flip",
        rounds: Rounds::Variant("bit-flip"),
        evidence: Some(Effect::BitsFlipped),
        ..DAMAGE
    },
    offer: Offer::OnRequest,
    begin: |nodes, run, targets| {
        nodes.corrupt(run, &BIT_FLIP.spec, CorruptionKind::BitFlip, targets)
    },
    end: Some(|nodes, run, node| nodes.end_corruption(run, CorruptionKind::BitFlip, node)),
};

pub(super) static TRUNCATE: Entry = Entry {
    spec: FaultSpec {
        name: "corruption:truncate",
        noun: "file truncation",
        rounds: Rounds::Variant("truncate"),
        evidence: Some(Effect::FilesTruncated),
        ..DAMAGE
    },
    offer: Offer::OnRequest,
    begin: |nodes, run, targets| {
        nodes.corrupt(run, &TRUNCATE.spec, CorruptionKind::Truncate, targets)
    },
    end: Some(|nodes, run, node| nodes.end_corruption(run, CorruptionKind::Truncate, node)),
};
