//! A run that reaches its limit of events. Its cluster is healed, and must then answer.

use tribunal_engine::plan::generator::{Call, Generator, once};
use tribunal_engine::plan::nemesis::Nemesis;
use tribunal_engine::run::orchestrator::Orchestrator;
use tribunal_histories::Value;
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::contract::Configuration;
use tribunal_simulator::runtime::sim::{Choice, End, Settings, Simulation, Unanswered, plain};

use crate::simulate::conformance::probe::{Probe, Probes};

/// Makes a run in which a client repeats an operation that is never answered, and then does `last`. Returns how the run
/// ended.
fn end_of(last: &str) -> (End, Option<Unanswered>) {
    let settings = Settings {
        seed: 1,
        choice: Choice::Latency,
        latency_us: (500, 5_000),
        sync_us: (500, 5_000),
        retry_us: 100,
        redirect_us: 100,
        operation_timeout_us: 5_000_000,
        liveness_us: 60_000_000,
        events_max: 10_000,
    };
    let ask = |question| once(Call::new("do", Value::Nil, Value::text(question))).boxed();
    let orchestrator = Orchestrator::new(ask("send:x"), ask(last), 2, 1, Nemesis::default());
    let setup = Setup::of::<Probe>(Probes::of(2), SyncMode::Explicit);
    let mut cluster = Simulation::new(&setup, settings, orchestrator, false);
    let end = plain::run(&mut cluster, &|| false);
    (end, cluster.unanswered)
}

#[test]
fn a_cluster_that_answers_after_the_bound_is_not_accused() {
    assert_eq!(end_of("reply"), (End::EventsMax, None));
}

#[test]
fn a_cluster_that_is_busy_and_answers_nobody_is_not_live() {
    let (end, unanswered) = end_of("send:y");
    assert_eq!(end, End::Endless);
    let unanswered = unanswered.expect("nobody was answered");
    assert_eq!(unanswered.operation, "send:y of client 0");
    assert_eq!(unanswered.events, Some(300_000));
}
