//! The properties of Multi-Paxos, a file each: what must hold in addition to the properties of Paxos.
//!
//! MP1 says that PX1 to PX8 hold in every slot, which those properties judge themselves. After L. Lamport, "Paxos Made
//! Simple" (2001), §3, and T. Chandra, R. Griesemer and J. Redstone, "Paxos Made Live" (PODC 2007).

pub mod disk_recovery;
pub mod exactly_once;
pub mod highest_ballot;
pub mod leader_recovery;
pub mod lease_grant;
pub mod one_lease;
pub mod prefix_apply;
pub mod read_quorum;
pub mod same_state;

#[cfg(test)]
mod script;

use super::{PropertyInfo, paxos, step_rules};

/// The properties of Multi-Paxos: those of Paxos for every slot, and its own.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &paxos::agreement::INFO,
    &paxos::one_value_per_ballot::INFO,
    &paxos::promise_kept::INFO,
    &paxos::honest_promise::INFO,
    &paxos::shows_safe::INFO,
    &paxos::validity::INFO,
    &paxos::learn_only_chosen::INFO,
    &paxos::ballot_unique::INFO,
    &prefix_apply::INFO,
    &leader_recovery::INFO,
    &same_state::INFO,
    &exactly_once::INFO,
    &one_lease::INFO,
    &highest_ballot::INFO,
    &disk_recovery::INFO,
    &read_quorum::INFO,
    &lease_grant::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod tests {
    use super::script::{ReplicaActor, own_properties};
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        let own: Vec<_> = own_properties().copied().collect();
        play::<ReplicaActor>("multi_paxos", &own);
    }
}
