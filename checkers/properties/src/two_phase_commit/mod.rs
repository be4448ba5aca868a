//! The properties of atomic commitment, a file each, over whole histories.
//!
//! After J. Gray and L. Lamport, *Consensus on Transaction Commit* (TODS 2006), and its specifications `TCommit.tla`
//! and `TwoPhase.tla`. They look at what nodes show as participants and coordinators
//! ([`CommitmentView`](tribunal_histories::CommitmentView)), and at what messages claim.
//!
//! TC7, that every transaction ends once all nodes are up and connected, cannot be judged step by step. The watchdog of
//! simulated runs checks it (`liveness`). The final reads of all accounts need every lock, so they are never answered
//! if a transaction never ends.

pub mod abort_valid;
pub mod begun_once;
pub mod blocking;
pub mod commit_valid;
pub mod consistent;
pub mod decision_durable;
mod journals;
pub mod prepared_durable;
pub mod stable;

use super::{PropertyInfo, step_rules};

/// The properties of atomic commitment, TC1 to TC6, TC8 and TC9.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &consistent::INFO,
    &commit_valid::INFO,
    &abort_valid::INFO,
    &stable::INFO,
    &prepared_durable::INFO,
    &decision_durable::INFO,
    &blocking::INFO,
    &begun_once::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod script;

#[cfg(test)]
mod tests {
    use super::PROPERTIES;
    use super::script::BankActor;
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<BankActor>("two_phase_commit", PROPERTIES);
    }
}
