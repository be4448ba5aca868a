//! A shrunk failure shows its cause: a correct cluster that takes the same steps does not fail.

use tribunal_checkers::{Answer, CheckRequest, Limits, check_history};
use tribunal_engine::judge::outcomes::{LIVENESS, violated_by};
use tribunal_engine::subject::Subject;
use tribunal_explore::mutation;
use tribunal_histories::{BuildOptions, History, Trace};
use tribunal_protocols::Bugs;
use tribunal_protocols::cluster::Setup;
use tribunal_protocols::registry::{Protocol, implementation_of};
use tribunal_simulator::plan::Plan;
use tribunal_simulator::runner::runner;
use tribunal_simulator::runtime::sim::RunObserver;
use tribunal_simulator::shrink::shrink;
use tribunal_test_needs::slow;
use tribunal_test_support::on_two_threads;

use crate::support::invocation::Place;

/// Returns the trace of the first run with a planted bug that breaks what the registry says. Without properties, the
/// run's history must be wrong.
fn failure(protocol: &'static Protocol, id: &str, properties: bool) -> Trace {
    let bug = protocol.bugs.iter().find(|bug| bug.id == id).unwrap();
    let plan = Plan {
        properties,
        ..mutation::plan(protocol, bug).unwrap()
    };
    let run = |seed, record| plan.run(seed, record, &|| false);
    let is_found = |violated: &str| match properties {
        true => bug.breaks.contains(&violated) && violated != LIVENESS,
        false => violated == violated_by(plan.workload.model),
    };
    let seed = (0..bug.hunt.seeds)
        .find(|seed| is_found(&run(*seed, false).violated))
        .unwrap_or_else(|| panic!("{id} is not found"));
    run(seed, true).trace.expect("the run was recorded")
}

/// Returns the verdict on a cluster without the planted bugs that takes the steps of a trace. If a step is impossible,
/// the most similar one is taken.
fn without_bugs(trace: &Trace) -> Answer {
    let protocol = implementation_of(&trace.header.protocol).unwrap();
    let mut setup = Setup::from_json(protocol, trace.header.config.clone()).unwrap();
    let mut wrong = setup.start(&mut RunObserver::default());
    let mut observer = RunObserver::of(protocol.name(), trace.header.properties);
    setup.config = setup.config.with_bugs(Bugs::NONE);
    let mut right = setup.start(&mut observer);
    for name in trace.steps() {
        let step = wrong.find(name).unwrap();
        wrong.take(&step, &mut RunObserver::default()).unwrap();
        // Steps that only the bug makes possible are skipped.
        let _ = right.take(&right.like(&step), &mut observer);
    }
    if observer.has_seen_enough() {
        return Answer::Invalid;
    }
    let history = History::from_records(observer.events, BuildOptions::default()).unwrap();
    let request = CheckRequest::new(trace.header.model.clone().unwrap());
    let verdict = check_history(&history, &request, &|| false).unwrap();
    verdict.answer()
}

fn shrinks_fairly(protocol: &str, id: &str, properties: bool) {
    let protocol = Protocol::named(protocol).unwrap();
    let found = failure(protocol, id, properties);
    let steps = runner(protocol).stepped().unwrap();
    let shrunk = shrink(steps, &found, Limits::default(), &|| false).unwrap();
    let after = without_bugs(&shrunk.trace);
    assert!(
        shrunk.to < shrunk.from / 2,
        "{id}: {} of {} steps",
        shrunk.to,
        shrunk.from
    );
    assert_ne!(after, Answer::Invalid, "{id}: a correct cluster fails too");
}

#[slow]
#[test]
fn a_correct_cluster_agrees_where_gossip_with_a_bug_does_not() {
    for bug in ["GD1", "GD6", "GD13"] {
        shrinks_fairly("gossip", bug, false);
    }
}

#[test]
fn a_correct_cluster_delivers_what_one_with_a_bug_loses() {
    shrinks_fairly("zab", "ZB30", false);
}

/// Checks both the clients' histories and the properties of nodes. The bugs are about leaders that are deposed or
/// ignored, and about forgotten votes.
#[slow]
#[test]
fn a_correct_cluster_does_nothing_wrong_in_the_same_steps() {
    let failures = [
        ("raft", "RD1", false),
        ("raft", "RF1", true),
        ("raft", "RF5", true),
        ("raft", "CL5", false),
        ("multi_paxos", "MP16", false),
        ("paxos", "BP3", true),
        ("zab", "ZB29", false),
        ("primary_backup", "PB1", true),
        ("two_phase_commit", "TP7", true),
    ];
    on_two_threads(&failures, |(protocol, bug, properties)| {
        shrinks_fairly(protocol, bug, properties);
    });
}

/// Only a clock can show that a lease lasts too long, and steps have no clock.
#[test]
fn what_needs_a_clock_is_not_shrunk_to_what_a_correct_cluster_does_too() {
    on_two_threads(&[("raft", "RD4"), ("multi_paxos", "MP17")], |(name, id)| {
        let protocol = Protocol::named(name).unwrap();
        let found = failure(protocol, id, name == "multi_paxos");
        let steps = runner(protocol).stepped().unwrap();
        let shrunk = shrink(steps, &found, Limits::default(), &|| false).unwrap();
        let explains = without_bugs(&shrunk.trace) != Answer::Invalid;
        assert!(
            explains || shrunk.to == shrunk.from,
            "{id}: {} steps",
            shrunk.to
        );
    });
}

#[test]
fn a_minimal_counterexample_is_shown_with_the_writer_of_the_wrong_value() {
    let history = r#"{"process":1,"type":"invoke","f":"write","key":"x","value":5}
{"process":1,"type":"ok","f":"write","key":"x","value":5}
{"process":2,"type":"invoke","f":"cas","key":"x","value":[5,6]}
{"process":1,"type":"invoke","f":"delete","key":"x"}
{"process":1,"type":"ok","f":"delete","key":"x"}
{"process":2,"type":"ok","f":"cas","key":"x","value":[5,6]}
{"process":1,"type":"invoke","f":"read","key":"x"}
{"process":1,"type":"ok","f":"read","key":"x","value":6}
"#;
    Place::with("race.jsonl", history).run_all("1 check race.jsonl --model kv => cas x [5 6]");
}

#[test]
fn the_writer_is_also_shown_for_an_earlier_read_and_for_another_key() {
    let history = r#"{"process":1,"type":"invoke","f":"write","key":"x","value":5}
{"process":2,"type":"invoke","f":"read","key":"x"}
{"process":2,"type":"ok","f":"read","key":"x","value":5}
{"process":3,"type":"invoke","f":"read","key":"x"}
{"process":3,"type":"ok","f":"read","key":"x","value":null}
{"process":1,"type":"ok","f":"write","key":"x","value":5}
"#;
    let misplaced = history.replace(r#""read","key":"x""#, r#""read","key":"y""#);
    for history in [history, &misplaced] {
        Place::with("h.jsonl", history).run_all("1 check h.jsonl --model kv => write x 5");
    }
}
