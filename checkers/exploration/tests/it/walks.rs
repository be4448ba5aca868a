//! Random walks: a seed names them, and they find deep violations.

use tribunal_exploration::{Budget, Cut, Exploration, Limits, SearchConfig, Strategy, Timeouts};
use tribunal_protocols::raft::Raft;

use super::searched::{cluster, searched};

fn walked(bug: Option<&str>, seed: u64) -> Exploration {
    let fields = [("pre_vote", "false"), ("entries_per_message", "1")];
    let budget = Budget {
        operations: vec![vec!["write x 1".to_owned(), "write x 2".to_owned()]],
        timeouts: Timeouts {
            others: Some(4),
            named: vec![("election".to_owned(), Some(2))],
        },
        duplicates: 1,
        term: Some(2),
        ..Budget::default()
    };
    let question = SearchConfig {
        strategy: Strategy::RandomWalks { seed },
        limits: Limits {
            states: Some(20_000),
            ..Limits::default()
        },
        ..SearchConfig::of(cluster::<Raft>(3, &fields, bug), budget)
    };
    searched(question).expect("it is a question")
}

#[test]
fn a_seed_names_the_walks() {
    let (one, again, other) = (walked(None, 1), walked(None, 1), walked(None, 2));
    assert_eq!(one.cut, Some(Cut::RandomWalks));
    assert_eq!(one.progress.distinct, 20_000);
    assert_eq!(one.steps, again.steps);
    assert_ne!(one.steps, other.steps);
}

#[test]
fn a_walk_comes_to_a_refusal_that_is_old() {
    let ways = (0..5).filter_map(|seed| walked(Some("RF32"), seed).path);
    let violated: Vec<_> = ways.map(|way| way.violated).collect();
    assert!(violated.contains(&"RI12".to_owned()), "{violated:?}");
}
