//! Coarse grains against single packets: within the same bounds, they miss a planted bug only for a stated reason.

use std::thread;
use std::time::Duration;

use tribunal_exploration::{
    Asked, Atomicity, Budget, SearchConfig, SearchOptions, Timeouts, explore_with,
};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::paxos::Paxos;
use tribunal_protocols::raft::Raft;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::zab::Zab;

use super::searched::{cluster, only};

const COARSE: [Atomicity; 4] = [
    Atomicity::Answers,
    Atomicity::Elections,
    Atomicity::Exchanges,
    Atomicity::Rounds,
];

const NO_PRE_VOTE: &[(&str, &str)] = &[("pre_vote", "false")];

fn finds(config: &SearchConfig, grain: Atomicity, breaks: u8) -> bool {
    let mut config = config.clone();
    config.budget.grain = grain;
    config.budget.breaks = breaks;

    let searched = explore_with(config, &SearchOptions::default(), &mut |_| {
        thread::park_timeout(Duration::from_millis(10));
        None
    });
    searched.unwrap().path.is_some()
}

fn clients(operations: &[&str]) -> Vec<Vec<String>> {
    Vec::from_iter(operations.iter().map(|it| vec![(*it).to_owned()]))
}

/// Returns how many planted bugs single packets find within so many states, and those of them that some grains miss.
fn compare<N: Explored>(
    fields: &[(&str, &str)],
    budget: &Budget,
    states: usize,
) -> (usize, Vec<String>) {
    let (mut found, mut missed) = (0, Vec::new());
    for bug in Protocol::named(N::NAME).unwrap().bugs {
        let mut config = SearchConfig::of(cluster::<N>(3, fields, Some(bug.id)), budget.clone());
        config.limits.states = Some(states);
        if !finds(&config, Atomicity::Packets, 0) {
            continue;
        }

        found += 1;
        config.limits.states = Some(10 * states);
        let grains = Vec::from_iter(
            COARSE
                .into_iter()
                .filter(|grain| !finds(&config, *grain, Budget::ANY_BREAKS)),
        );
        missed.extend((!grains.is_empty()).then(|| format!("{} {grains:?}", bug.id)));
    }
    (found, missed)
}

#[test]
fn a_voter_may_miss_the_first_append_of_its_leader() {
    let budget = Budget {
        operations: clients(&["write x 1", "write x 2"]),
        asked: Asked::Own,
        actors: Some(2),
        term: Some(1),
        timeouts: only("election", 2),
        crashes: 1,
        ..Budget::default()
    };
    let mut config = SearchConfig::of(cluster::<Raft>(3, NO_PRE_VOTE, Some("RF5")), budget);
    config.properties.retain(|info| info.name == "log-matching");

    assert!(!finds(&config, Atomicity::Exchanges, 0));
    assert!(finds(&config, Atomicity::Exchanges, 1));
}

#[test]
#[ignore = "takes a minute: ci/nightly.sh runs it"]
fn raft() {
    let budget = Budget {
        operations: clients(&["write x 1"]),
        timeouts: only("election", 2),
        crashes: 1,
        ..Budget::default()
    };
    let (found, missed) = compare::<Raft>(NO_PRE_VOTE, &budget, 20_000);

    // These need a stale packet, which an exchange leaves only with `late`.
    let stale =
        "RF8 [Elections, Exchanges, Rounds], RF12 [Exchanges, Rounds], RF16 [Exchanges, Rounds]";
    assert_eq!((found, &*missed.join(", ")), (12, stale));
}

#[test]
#[ignore = "takes ten seconds: ci/nightly.sh runs it"]
fn paxos() {
    let budget = Budget {
        operations: clients(&["propose 1", "propose 2"]),
        asked: Asked::Own,
        actors: Some(2),
        timeouts: Timeouts::of(0),
        crashes: 1,
        ..Budget::default()
    };
    let (found, missed) = compare::<Paxos>(&[("votes_to_all", "false")], &budget, 20_000);
    // BP5 needs a prepare between the two phases of another ballot, and exchanges do not overlap.
    assert_eq!((found, &*missed.join(", ")), (10, "BP5 [Exchanges]"));
}

#[test]
#[ignore = "takes ten seconds: ci/nightly.sh runs it"]
fn zab() {
    let mut timeouts = only("decide", 2);
    timeouts.named.push(("retry".to_owned(), Some(1)));
    let budget = Budget {
        operations: clients(&["write x 1"]),
        asked: Asked::Own,
        actors: Some(2),
        timeouts,
        silent_start: true,
        in_order: true,
        ..Budget::default()
    };
    let (found, missed) = compare::<Zab>(&[], &budget, 20_000);
    assert_eq!((found, &*missed.join(", ")), (1, ""));
}
