//! The properties of Paxos, a file each. They follow the steps of its proof, so a report names the step that went
//! wrong, even before two values are chosen.
//!
//! They speak of slots, so they judge every protocol that runs Paxos in each slot of a log. Where there is only one
//! decision, its slot is 0. The properties look only at the claims of messages, and at the quorums that nodes say they
//! use ([`Facet::Ballots`](tribunal_histories::Facet::Ballots)), or majorities if they do not say.
//!
//! After L. Lamport, "Paxos Made Simple", ACM SIGACT News 32(4), 2001, and the TLA+ specifications `Voting.tla` and
//! `Paxos.tla` (tlaplus/Examples). PX2 to PX5, PX8 and FPX together imply PX1.

pub mod agreement;
pub mod ballot_unique;
pub mod honest_promise;
pub mod learn_only_chosen;
pub mod one_value_per_ballot;
pub mod promise_kept;
pub mod quorums_meet;
pub mod shows_safe;
pub mod validity;

mod ledger;
#[cfg(test)]
mod script;

use super::{PropertyInfo, step_rules};

/// The properties of Paxos: PX1 to PX8, and FPX.
pub const PROPERTIES: &[&PropertyInfo] = &[
    &agreement::INFO,
    &one_value_per_ballot::INFO,
    &promise_kept::INFO,
    &honest_promise::INFO,
    &shows_safe::INFO,
    &validity::INFO,
    &learn_only_chosen::INFO,
    &ballot_unique::INFO,
    &quorums_meet::INFO,
    &step_rules::INFO,
];

#[cfg(test)]
mod tests {
    use tribunal_histories::Renamings;

    use super::PROPERTIES;
    use super::script::{PaxosActor, PaxosScript};
    use crate::script::{N1, N2, N3};
    use crate::sequence::play;

    #[test]
    fn sequences_go_as_their_texts_say() {
        play::<PaxosActor>("paxos", PROPERTIES);
    }

    #[test]
    fn a_cloned_monitor_goes_its_own_way() {
        let names = Renamings::none(3);
        let mut before = PaxosScript::majorities(3);
        before.chooses(N1, 1, 5, &[N1, N2]);
        let mut after = before.clone();
        let [first, second] =
            [&before, &after].map(|cluster| cluster.monitor.fingerprint(&names, 0));
        assert_eq!(first, second);

        after.learns(N3, 7);
        after.assert_breaks("PX7");
        before.assert_holds();
    }
}
