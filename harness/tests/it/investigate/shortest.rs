//! Finds the shortest traces of failures. No step can be removed from them, and no search finds a shorter one.

use std::fs;

use tribunal_checkers::Limits;
use tribunal_engine::subject::Subject;
use tribunal_exploration::{Budget, MessageScope, Reductions, Strategy, Timeouts};
use tribunal_histories::{Trace, TraceLine};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::world::SyncMode;
use tribunal_simulator::explore::{ExploreRequest, explore_protocol};
use tribunal_simulator::nearest::{shorten, shortest_within, until};
use tribunal_simulator::plan::Plan;
use tribunal_simulator::replay::replay;
use tribunal_simulator::runner::runner;
use tribunal_simulator::shrink::{Shrunk, shrink};

use crate::support::invocation::Place;

fn raft() -> (&'static Protocol, &'static dyn Implementation) {
    let raft = Protocol::named("raft").expect("it is registered");
    (raft, runner(raft).stepped().expect("its nodes are stepped"))
}

/// Returns the trace of the first seed that fails on three nodes.
fn failure(bug: &str) -> Trace {
    let mut plan = Plan::named("raft", "register");
    plan.nodes = 3;
    plan.bugs = plan.protocol.bugs_named([bug]).expect("it is registered");
    let fails = |seed: &u64| !plan.run(*seed, false, &|| false).violated.is_empty();
    let seed = (0..100).find(fails).expect("the bug is found");
    let outcomes = plan.run(seed, true, &|| false);
    outcomes.trace.expect("the run was recorded")
}

fn shortest(protocol: &'static dyn Implementation, trace: &Trace, states: usize) -> Shrunk {
    let (limits, states, never) = (Limits::default(), Some(states), || false);
    shorten(protocol, trace, limits, states, &never, &mut until(&never)).unwrap()
}

/// Removes each step of a trace in turn. The rest must not fail for the same reason, or must not be possible.
fn nothing_can_be_left_out(protocol: &'static dyn Implementation, trace: &Trace) {
    let limits = Limits::default();
    let places = trace.lines.iter().enumerate();
    let steps = places.filter(|(_, line)| matches!(line, TraceLine::Step(_)));
    for (index, line) in steps {
        let mut less = trace.clone();
        less.lines.remove(index);
        let again = replay(protocol, &less, limits, &mut |_| {});
        let same = again.is_ok_and(|again| again.violated == trace.end.violated);
        assert!(!same, "{line:?} can be left out");
    }
    let again = shrink(protocol, trace, limits, &|| false).unwrap();
    assert!(again.minimal && again.to == again.from, "{again:?}");
}

#[test]
fn a_failure_of_the_simulator_becomes_the_shortest_in_its_neighbourhood() {
    let (_, raft) = raft();
    let found = failure("RF2");
    let shortest = shortest(raft, &found, 30_000);
    assert!(
        shortest.from > 100 && shortest.to <= shortest.shrunk,
        "{shortest:?}"
    );
    assert!(shortest.minimal);
    assert!(
        shortest_within(&shortest.searches) >= Some(MessageScope::Links),
        "{:?}",
        shortest.searches
    );
    let trace = &shortest.trace;
    assert_eq!(trace.end.violated, found.end.violated);
    assert_eq!(trace.end.steps, shortest.to);
    nothing_can_be_left_out(raft, trace);
}

#[test]
fn the_neighbourhood_of_a_shortest_counterexample_has_no_shorter_one() {
    // Without reductions, a breadth-first search finds the shortest counterexample of all.
    let (protocol, raft) = raft();
    let request = ExploreRequest {
        nodes: 3,
        bugs: protocol.bugs_named(["RF5"]).expect("it is registered"),
        set: vec![("pre_vote".to_owned(), "false".to_owned())],
        sync: SyncMode::Immediate,
        budget: Budget {
            timeouts: Timeouts::of(2),
            crashes: 1,
            term: Some(1),
            ..Budget::default()
        },
        reductions: Reductions::NONE,
        properties: None,
        limits: tribunal_exploration::Limits::default(),
        strategy: Strategy::BreadthFirst,
        threads: 1,
    };
    let never = || false;
    let explored = explore_protocol(raft, &request, &mut until(&never)).unwrap();
    let trace = explored.counterexample.expect("the bug is found");
    let shortest = shortest(raft, &trace, 100_000);
    assert_eq!(
        (shortest.from, shortest.to),
        (trace.end.steps, trace.end.steps)
    );
    assert_eq!(
        shortest_within(&shortest.searches),
        Some(MessageScope::Everything)
    );
    nothing_can_be_left_out(raft, &shortest.trace);
}

#[test]
fn the_command_says_what_it_searched_and_refuses_what_does_not_fail() {
    let place = Place::new();
    place
        .run("simulate paxos --runtime plain --bugs BP3 --nodes 3 --seeds 0..100 --expect invalid --quiet")
        .with(0);
    let failures = fs::read_dir(place.latest().join("failures")).unwrap();
    let failure = failures.map(|entry| entry.unwrap().path()).next().unwrap();
    fs::copy(
        failure.join("trace.full.jsonl"),
        place.path().join("found.jsonl"),
    )
    .unwrap();
    let explored = place
        .run("explore --near found.jsonl -o short.jsonl --max-states 20000")
        .with(1);
    assert!(explored.out.contains("is shorter"), "{}", explored.out);
    place.run("replay short.jsonl").with(1);
    let shrunk = place
        .run("shrink found.jsonl -o small.jsonl --max-states 20000")
        .with(0);
    assert!(
        shrunk.out.contains("no step can be removed"),
        "{}",
        shrunk.out
    );
    place.run("explore paxos --near found.jsonl").with(64);
    place
        .run("simulate paxos --runtime plain --seed 1 --nodes 3 --quiet")
        .with(0);
    let valid = place
        .run("explore --near target/tribunal/latest/trace.jsonl -q")
        .with(64);
    assert!(valid.err.contains("do not fail"), "{}", valid.err);
}
