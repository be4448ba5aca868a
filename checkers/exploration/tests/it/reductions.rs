//! Reductions do not change verdicts. A small cluster is searched with each reduction alone, with all of them and with
//! none, with and without a planted bug.

use tribunal_exploration::{
    Asked, Atomicity, Budget, Reductions, SearchConfig, Strategy, Timeouts,
};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::multi_paxos::MultiPaxos;
use tribunal_protocols::paxos::Paxos;
use tribunal_protocols::primary_backup::PrimaryBackup;
use tribunal_protocols::raft::Raft;
use tribunal_protocols::two_phase_commit::TwoPhaseCommit;
use tribunal_protocols::zab::Zab;

use super::searched::{self, cluster};

/// A small cluster: its number of nodes, some fields of its configuration, and the budget.
type Small = (usize, &'static [(&'static str, &'static str)], Budget);

const NO_PRE_VOTE: &[(&str, &str)] = &[("pre_vote", "false")];
const QUIET: &[(&str, &str)] = &[("refusals", "false"), ("votes_to_all", "false")];

/// Searches, and returns whether the search was complete, what is violated, and the number of states.
fn searched<N: Explored>(
    (nodes, fields, budget): &Small,
    bug: Option<&str>,
    reductions: Reductions,
) -> (bool, bool, usize) {
    let question = SearchConfig {
        reductions,
        strategy: Strategy::DepthFirst,
        ..SearchConfig::of(cluster::<N>(*nodes, fields, bug), budget.clone())
    };
    let found = searched::searched(question).expect("the operations are the protocol's");
    (
        found.cut.is_none(),
        found.path.is_some(),
        found.progress.distinct,
    )
}

/// Compares verdicts under all reductions together, each of them alone, and all but each.
fn assert_same_verdicts<N: Explored>(small: &Small, bug: &str) {
    let (complete, violated, full) = searched::<N>(small, None, Reductions::NONE);
    assert!(
        complete && !violated,
        "{}: the full search is valid",
        N::NAME
    );
    let (_, violated, _) = searched::<N>(small, Some(bug), Reductions::NONE);
    assert!(violated, "{}: the full search finds {bug}", N::NAME);
    let mut choices = vec![Reductions::ALL];
    for name in Reductions::NAMES {
        let (mut alone, mut without) = (Reductions::NONE, Reductions::ALL);
        *alone.named(name).expect("it is one of the names") = true;
        *without.named(name).expect("it is one of the names") = false;
        choices.extend([alone, without]);
    }

    for reductions in choices {
        let (complete, violated, _) = searched::<N>(small, None, reductions);
        assert!(complete && !violated, "{}: {reductions:?}", N::NAME);
        let (_, violated, _) = searched::<N>(small, Some(bug), reductions);
        assert!(violated, "{}: {bug} is hidden by {reductions:?}", N::NAME);
    }
    let (.., reduced) = searched::<N>(small, None, Reductions::ALL);
    assert!(reduced < full, "{}: {reduced} of {full} states", N::NAME);
}

fn clients(operations: &[&str]) -> Vec<Vec<String>> {
    let each = operations
        .iter()
        .map(|operation| vec![(*operation).to_owned()]);
    each.collect()
}

#[test]
fn paxos_packet_by_packet() {
    let budget = Budget {
        operations: clients(&["propose 1", "propose 2"]),
        asked: Asked::Own,
        term: Some(2),
        timeouts: Timeouts::of(0),
        ..Budget::default()
    };
    assert_same_verdicts::<Paxos>(&(2, QUIET, budget), "BP3");
}

#[test]
fn raft_in_exchanges() {
    let budget = Budget {
        operations: clients(&["write x 1"]),
        term: Some(2),
        timeouts: Timeouts::of(3),
        grain: Atomicity::Exchanges,
        ..Budget::default()
    };
    assert_same_verdicts::<Raft>(&(3, NO_PRE_VOTE, budget), "RF1");
}

#[test]
#[ignore = "takes ten seconds; ci/nightly.sh runs it"]
fn raft_packet_by_packet_with_a_crash() {
    let budget = Budget {
        term: Some(1),
        timeouts: Timeouts::of(2),
        actors: Some(2),
        crashes: 1,
        ..Budget::default()
    };
    assert_same_verdicts::<Raft>(&(3, NO_PRE_VOTE, budget), "RF5");
}

#[test]
fn multi_paxos_in_exchanges() {
    let budget = Budget {
        operations: clients(&["write x 1"]),
        asked: Asked::Own,
        actors: Some(2),
        term: Some(2),
        timeouts: Timeouts::of(2),
        grain: Atomicity::Exchanges,
        ..Budget::default()
    };
    assert_same_verdicts::<MultiPaxos>(&(3, &[], budget), "MP2");
}

#[test]
fn two_phase_commit_packet_by_packet() {
    let budget = Budget {
        operations: clients(&["transfer a b 5"]),
        actors: Some(1),
        timeouts: Timeouts::of(1),
        crashes: 1,
        ..Budget::default()
    };
    assert_same_verdicts::<TwoPhaseCommit>(&(2, &[], budget), "TP2");
}

#[test]
fn primary_backup_in_exchanges() {
    let budget = Budget {
        operations: clients(&["write x 1"]),
        term: Some(1),
        timeouts: Timeouts::of(2),
        grain: Atomicity::Exchanges,
        ..Budget::default()
    };
    assert_same_verdicts::<PrimaryBackup>(&(2, &[("silent_heartbeats_max", "1")], budget), "PB1");
}

#[test]
fn zab_in_exchanges_with_a_crash() {
    let budget = Budget {
        term: Some(1),
        timeouts: Timeouts {
            others: Some(0),
            named: vec![
                ("retry".to_owned(), Some(1)),
                ("decide".to_owned(), Some(3)),
            ],
        },
        crashes: 1,
        grain: Atomicity::Exchanges,
        silent_start: true,
        ..Budget::default()
    };
    assert_same_verdicts::<Zab>(&(3, &[], budget), "ZB19");
}

/// Requires that planted bugs are found with all reductions, and without each.
fn assert_finds<N: Explored>(small: &Small, bugs: &[&str]) {
    let but = |name: &&str| {
        let mut reductions = Reductions::ALL;
        *reductions.named(name).expect("it is one of the names") = false;
        reductions
    };
    for bug in bugs {
        let each = Reductions::NAMES.iter().map(but);
        for reductions in [Reductions::ALL].into_iter().chain(each) {
            let (_, violated, _) = searched::<N>(small, Some(bug), reductions);
            assert!(violated, "{}: {bug} is hidden by {reductions:?}", N::NAME);
        }
    }
}

/// The second copy of a request may arrive after the first was answered.
#[test]
fn raft_with_requests_that_arrive_twice() {
    let client = |operations: &[&str]| operations.iter().map(|text| (*text).to_owned()).collect();
    let budget = Budget {
        operations: vec![client(&["write x 1"]), client(&["write x 2", "read x"])],
        term: Some(1),
        timeouts: Timeouts::of(1),
        duplicates: 1,
        grain: Atomicity::Exchanges,
        ..Budget::default()
    };
    assert_finds::<Raft>(&(2, NO_PRE_VOTE, budget), &["CL1", "CL3"]);
}

/// A late message can still matter to an acceptor that breaks its promise, in whatever way it does.
#[test]
fn paxos_with_acceptors_that_break_their_promises() {
    let budget = Budget {
        operations: clients(&["propose 1", "propose 2"]),
        asked: Asked::Own,
        term: Some(2),
        timeouts: Timeouts::of(0),
        crashes: 1,
        ..Budget::default()
    };
    assert_finds::<Paxos>(&(2, QUIET, budget), &["BP5", "BP7"]);
}

/// Requires that verdicts do not depend on the size of an action, for the sizes that are recommended.
fn assert_same_verdicts_in<N: Explored>(grains: &[Atomicity], small: &Small, bug: &str) {
    for grain in grains {
        let mut small = small.clone();
        small.2.grain = *grain;
        let (complete, violated, _) = searched::<N>(&small, None, Reductions::ALL);
        assert!(complete && !violated, "{}, {grain:?}", N::NAME);
        let (_, violated, _) = searched::<N>(&small, Some(bug), Reductions::ALL);
        assert!(violated, "{}, {grain:?} does not find {bug}", N::NAME);
    }
}

#[test]
fn steps_of_all_sizes_find_the_same() {
    let budget = Budget {
        operations: clients(&["propose 1", "propose 2"]),
        asked: Asked::Own,
        actors: Some(2),
        term: Some(2),
        timeouts: Timeouts::of(0),
        ..Budget::default()
    };
    let paxos = (3, QUIET, budget);
    // An exchange has the same participants in both phases, so it cannot show these.
    let all = [
        Atomicity::Packets,
        Atomicity::Answers,
        Atomicity::Elections,
        Atomicity::Rounds,
    ];

    for bug in ["BP1", "BP3"] {
        assert_same_verdicts_in::<Paxos>(&all, &paxos, bug);
    }
}
