//! Liveness of states: a correct cluster answers from every state once the faults end. One that is stuck is found, but
//! only by a search that asks.

use tribunal_exploration::{
    Atomicity, Budget, Exploration, NOT_LIVE, PATIENCES, QuestionError, Recovery, SearchConfig,
    Timeouts, WRONG_HISTORY, recovery,
};
use tribunal_histories::NodeId;
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::gossip::Gossip;
use tribunal_protocols::raft::Raft;
use tribunal_protocols::{CrashLoss, Step};

use super::searched::{cluster, only, searched};

fn raft(nodes: usize, bug: Option<&str>) -> Setup {
    cluster::<Raft>(nodes, &[("pre_vote", "false")], bug)
}

/// Explores two nodes, two terms and a write.
fn explored(bug: Option<&str>, finally: Option<&str>) -> Result<Exploration, QuestionError> {
    let budget = Budget {
        operations: vec![vec!["write x 1".to_owned()]],
        term: Some(2),
        timeouts: only("election", 2),
        grain: Atomicity::Exchanges,
        finally: finally.map(str::to_owned),
        ..Budget::default()
    };
    searched(SearchConfig::of(raft(2, bug), budget))
}

#[test]
fn a_leader_that_never_commits_again_is_found_by_asking_for_an_answer() {
    let found = explored(Some("RF22"), Some("read x")).expect("it is a question");
    let way = found.path.expect("it is stuck");
    assert_eq!(way.violated, NOT_LIVE);
    let silent = explored(Some("RF22"), None).expect("it is a question");
    assert!(silent.path.is_none() && silent.healed == 0);
}

#[test]
fn a_correct_cluster_answers_from_every_state() {
    let found = explored(None, Some("read x")).expect("it is a question");
    assert!(found.path.is_none() && found.cut.is_none());
    assert!(found.healed > 10, "{}", found.healed);
    assert!(found.healed <= found.progress.distinct);
}

#[test]
fn what_is_to_be_answered_is_one_of_the_protocol_s_operations() {
    let refused = explored(None, Some("juggle"));
    assert!(matches!(refused, Err(QuestionError::Operation { .. })));
}

#[test]
fn faults_end_before_anybody_asks() {
    let mut setup = raft(3, None);
    setup.sync = SyncMode::Explicit;
    let mut world = setup.start(&mut ());
    let all: Vec<_> = NodeId::all(3).collect();
    let cut = Step::Cut {
        from: all.clone(),
        to: all.clone(),
    };
    world.take(&cut, &mut ()).expect("anything can be cut");
    for node in all {
        let loss = CrashLoss::Last(0);
        let crash = Step::Crash { node, loss };
        world.take(&crash, &mut ()).expect("it is up");
    }

    let before = world.clone();
    let request = setup.protocol.request("read x");
    let request = request.expect("it is an operation");
    let limit_us = PATIENCES * world.config().patience_us();
    match recovery(&world, &request) {
        Recovery::Answered { after_us } => assert!(after_us > 0 && after_us < limit_us),
        other => panic!("{other:?}"),
    }
    assert_eq!(world, before, "the state itself is left as it is");
    assert_eq!(recovery(&world, &request), recovery(&world, &request));
}

/// Explores two nodes of gossip that are each asked to write the same register.
fn gossip(bug: Option<&str>) -> Exploration {
    let budget = Budget {
        operations: vec![vec!["write x 1".to_owned()], vec!["write x 2".to_owned()]],
        timeouts: Timeouts::of(2),
        grain: Atomicity::Exchanges,
        finally: Some("final-read x".to_owned()),
        ..Budget::default()
    };
    super::searched::explored(cluster::<Gossip>(2, &[], bug), budget)
}

#[test]
fn nodes_that_never_agree_are_found_by_asking_them_all() {
    let way = gossip(Some("GD1")).path;
    assert_eq!(way.expect("they differ for ever").violated, WRONG_HISTORY);
    let correct = gossip(None);
    assert!(correct.path.is_none() && correct.cut.is_none());
}
