//! The properties of Raft, a file each, in forms that a correct Raft keeps over whole histories.
//!
//! The paper is D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm", USENIX ATC 2014;
//! the dissertation is D. Ongaro, "Consensus: Bridging Theory and Practice", Stanford 2014, whose appendix B proves
//! the lemmas. TLA+ names are those of `etcdraft.tla` (etcd-io/raft), `ccfraft.tla` (microsoft/CCF) and SandTable's
//! specifications (EuroSys 2024).
//!
//! Three published invariants are left out because correct Raft breaks them: etcd's `LeaderCompletenessInv` (it
//! compares with the entry's term; [`leader_completeness`] compares with the term in which it was committed),
//! `MoreUpToDateCorrectInv`, and `VotesGrantedInv`.

pub mod candidacy;
pub mod commit_durable;
pub mod configuration;
pub mod conflict;
pub mod current_term_commit;
pub mod election_safety;
pub mod index_bounds;
pub mod leader_append_only;
pub mod leader_completeness;
pub mod lease;
pub mod log_matching;
pub mod match_index_sound;
pub mod monotonic;
pub mod pre_vote;
pub mod quorum_contact;
pub mod quorum_log;
pub mod read_index;
pub mod requested_change;
pub mod same_state;
pub mod snapshot;
pub mod stale_term;
pub mod state_machine_safety;
pub mod term_bounds;
pub mod vote_once;

use super::{PropertyInfo, step_rules};

/// The properties of Raft.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &election_safety::INFO,
    &vote_once::INFO,
    &leader_append_only::INFO,
    &log_matching::INFO,
    &leader_completeness::INFO,
    &state_machine_safety::INFO,
    &commit_durable::INFO,
    &current_term_commit::INFO,
    &monotonic::INFO,
    &term_bounds::INFO,
    &match_index_sound::INFO,
    &index_bounds::INFO,
    &quorum_log::INFO,
    &configuration::INFO,
    &pre_vote::INFO,
    &snapshot::INFO,
    &read_index::INFO,
    &lease::INFO,
    &same_state::INFO,
    &conflict::INFO,
    &stale_term::INFO,
    &candidacy::INFO,
    &quorum_contact::INFO,
    &requested_change::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod tests {
    use super::PROPERTIES;
    use crate::script::{Actor, N1, Script};
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<Actor>("raft", PROPERTIES);
    }

    #[test]
    fn nothing_is_judged_after_the_first_violation() {
        let mut script = Script::with_committed(3, "abc");
        script.commit(N1, 2);
        let judged = script.monitor.observations();
        script.commit(N1, 1);
        assert_eq!(script.monitor.observations(), judged);
        script.assert_breaks("RI9");
    }
}
