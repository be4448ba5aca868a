//! The properties of ZAB, a file each, over whole histories.
//!
//! The paper is F. Junqueira, B. Reed and M. Serafini, "Zab: High-performance broadcast for primary-backup systems",
//! DSN 2011; numbers I-1 to I-14 are those of Remix (L. Ouyang et al., EuroSys 2025, table 2), which checks ZooKeeper
//! against them. Three published forms are changed here: `LocalPrimaryOrder` always holds ([`local_primary_order`]),
//! `TotalOrder` overlooks nodes that delivered one transaction ([`total_order`]), and `PrimaryIntegrity` looks at a
//! single moment ([`primary_integrity`]).

pub mod agreement;
pub mod commit_consistency;
mod delivery;
pub mod discovery;
pub mod election;
pub mod epoch_order;
pub mod global_primary_order;
pub mod history_consistency;
pub mod initial_history;
pub mod integrity;
pub mod join;
pub mod local_primary_order;
pub mod message_sanity;
pub mod phases;
pub mod primary_integrity;
pub mod primary_uniqueness;
pub mod quorum_delivery;
#[cfg(test)]
mod script;
pub mod total_order;

use super::{PropertyInfo, step_rules};

/// The properties of ZAB, ZI1 to ZI17. If a step breaks several of them, the first is reported. So a node that delivers
/// something uncommitted is blamed before any primary that is right to know nothing of it.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &primary_uniqueness::INFO,
    &integrity::INFO,
    &quorum_delivery::INFO,
    &agreement::INFO,
    &total_order::INFO,
    &local_primary_order::INFO,
    &global_primary_order::INFO,
    &primary_integrity::INFO,
    &initial_history::INFO,
    &commit_consistency::INFO,
    &history_consistency::INFO,
    &message_sanity::INFO,
    &epoch_order::INFO,
    &discovery::INFO,
    &election::INFO,
    &phases::INFO,
    &join::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod tests {
    use super::PROPERTIES;
    use super::script::ZabActor;
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<ZabActor>("zab", PROPERTIES);
    }
}
