//! Cluster properties: what must hold at every step of every run, judged by what nodes show of their state.
//!
//! A property looks at [`Observation`](tribunal_histories::Observation)s only, so the same file can judge a simulated
//! cluster, an explored one, a live one, or a foreign system behind an adapter. Properties speak about the history of a
//! run, not about single states: two leaders of one term are wrong even if the first is gone when the second appears.
//! What has to be remembered for that (ghost state) is kept here, never in the nodes.
//!
//! A [`Monitor`] shows every observation to a set of properties. Each property has its own file, which also holds the
//! [`PropertyInfo`] that lists and reports print. To add one, write the file, its line in the `mod.rs` beside it, and
//! sequences in `sequences/`, some that keep the property and some that break it.

#![cfg_attr(
    not(feature = "protocols"),
    allow(
        dead_code,
        reason = "some helpers serve only the properties of our protocols"
    )
)]

pub mod committed;
pub mod common;
pub mod context;
pub mod diagnostic;
pub mod events;
#[cfg(feature = "protocols")]
pub mod gossip;
#[cfg(feature = "protocols")]
pub mod membership;
pub mod monitor;
#[cfg(feature = "protocols")]
pub mod multi_paxos;
pub mod paxos;
#[cfg(feature = "protocols")]
pub mod primary_backup;
mod property;
pub mod raft;
#[cfg(test)]
mod script;
#[cfg(test)]
mod sequence;
pub mod settled;
pub mod states;
pub mod step_rules;
#[cfg(feature = "protocols")]
pub mod two_phase_commit;
pub mod zab;

use tribunal_histories::Additions;

pub use committed::{Commit, Committed};
pub use context::{PreviousView, StepContext};
pub use diagnostic::DiagnosticOnly;
pub use monitor::{Monitor, PropertyCoverage};
use property::Memoryless;
pub use property::{Boxed, Property, PropertyInfo, Violation};
pub use states::States;

/// Returns the properties of a protocol, given its name. Returns `None` if no properties are known for it.
pub fn properties_for(protocol: &str) -> Option<&'static [&'static PropertyInfo]> {
    FAMILIES
        .iter()
        .copied()
        .chain(REGISTERED.all())
        .find(|(name, _)| *name == protocol)
        .map(|(_, properties)| properties)
}

/// Returns the property with this code, such as `RI1`.
pub fn property(id: &str) -> Option<&'static PropertyInfo> {
    let families = FAMILIES.iter().copied().chain(REGISTERED.all());
    let properties = families.flat_map(|(_, properties)| properties).copied();
    properties
        .chain(events::properties())
        .find(|info| info.id == id)
}

/// A protocol's name, and its properties.
pub type Family = (&'static str, &'static [&'static PropertyInfo]);

/// The properties of protocols that other crates define.
static REGISTERED: Additions<Family> = Additions::new();

/// Adds the properties of protocols that another crate defines.
pub fn register(properties: Vec<Family>) {
    REGISTERED.add(properties);
}

/// The properties of every protocol of this workspace, one line each.
#[cfg(feature = "protocols")]
const FAMILIES: &[Family] = &[
    ("raft", raft::PROPERTIES),
    ("paxos", paxos::PROPERTIES),
    ("multi_paxos", multi_paxos::PROPERTIES),
    ("gossip", gossip::PROPERTIES),
    ("primary_backup", primary_backup::PROPERTIES),
    ("two_phase_commit", two_phase_commit::PROPERTIES),
    ("membership", membership::PROPERTIES),
    ("zab", zab::PROPERTIES),
];

#[cfg(not(feature = "protocols"))]
const FAMILIES: &[Family] = &[];

#[cfg(test)]
mod tests {
    #[test]
    fn ids_and_names_differ() {
        for (protocol, properties) in super::FAMILIES {
            let mut seen = tribunal_histories::SortedSet::new();
            for info in *properties {
                let is_new = seen.insert(info.id) && seen.insert(info.name);
                assert!(is_new, "{protocol}: {}", info.id);
            }
        }
    }
}
