//! Replays the steps of a trace elsewhere: with nodes under madsim, and with real processes.

use std::fs;

use crate::support::invocation::Place;
use crate::support::says;

#[cfg(madsim)]
mod under_madsim {
    use tribunal_checkers::Limits;
    use tribunal_engine::subject::Subject;
    use tribunal_histories::Trace;
    use tribunal_live::cross_replay::ReplayBackend;
    use tribunal_live::cross_replay::cross_replay;
    use tribunal_protocols::Step;
    use tribunal_protocols::cluster::{Setup, SyncMode};
    use tribunal_protocols::contract::Configuration;
    use tribunal_protocols::raft::{Config, Raft};
    use tribunal_protocols::registry::{PROTOCOLS, Protocol};
    use tribunal_protocols::scenario::SCENARIOS;
    use tribunal_simulator::plan::Plan;
    use tribunal_simulator::runner::runner;
    use tribunal_simulator::runtime::sim::scripted;
    use tribunal_simulator::scenario::trace_of;

    fn agree(trace: &Trace, what: &str) {
        let protocol = Protocol::named(&trace.header.protocol).unwrap();
        let agreed = cross_replay(
            runner(protocol).stepped().unwrap(),
            trace,
            &ReplayBackend::Madsim,
        );
        let agreed = agreed.unwrap_or_else(|error| panic!("{what}: {error}"));
        assert_eq!(agreed.parting, None, "{what}");
        assert_eq!(agreed.steps, trace.end.steps, "{what}");
        assert_eq!(agreed.events, trace.events().count(), "{what}");
        assert!(agreed.views >= agreed.steps / 8, "{what}: {agreed:?}");
    }

    #[test]
    fn every_scenario_is_the_same_under_madsim() {
        for scenario in SCENARIOS {
            agree(&trace_of(scenario, Limits::default()).unwrap(), scenario.id);
        }
    }

    #[tribunal_test_needs::slow]
    #[test]
    fn runs_of_every_protocol_are_the_same_under_madsim() {
        for protocol in PROTOCOLS {
            let plan = Plan::named(protocol.name, runner(protocol).workloads[0]);
            let runs = (0..5).map(|seed| plan.run(seed, true, &|| false));
            let cut = runs.map(|run| {
                agree(&run.trace.unwrap(), protocol.name);
                run.stats.steps_cut
            });
            assert!(cut.sum::<u64>() > 0, "{}: no step was cut", protocol.name);
        }
    }

    #[test]
    fn a_step_that_is_not_possible_is_refused() {
        let setup = Setup::of::<Raft>(Config::of(3), SyncMode::Explicit);
        let step = Step::GiveUp { client: 0 };
        let refused = scripted::run(&setup, [step.clone()], ());
        assert_eq!(refused, Err(scripted::OffScript(step.to_string())));
    }
}

#[test]
fn real_processes_take_the_steps_of_a_simulated_run() {
    let place = Place::new();
    let run =
        "simulate --runtime plain --quiet --nodes 3 --seed 3 --faults partition,packet --ops 20";
    place.run(run).with(0);
    let replay = "replay target/tribunal/latest/trace.jsonl --runtime";
    let same = place.run(&format!("{replay} live")).with(0).out;
    says(&same, &["real processes  identical: ", "3 log files"]);
    let same = place.run(&format!("{replay} madsim"));
    if cfg!(madsim) {
        says(&same.with(0).out, &["madsim     identical: "]);
    } else {
        same.with(69);
    }
}

#[test]
fn real_processes_crash_and_start_again_where_the_explorer_says_so() {
    let place = Place::new();
    place
        .run("explore raft --bugs RF5 --set pre_vote=false --crashes 1 --terms 1 --timeouts 2 -q -o found.jsonl")
        .with(1);
    let trace = fs::read_to_string(place.path().join("found.jsonl")).unwrap();
    says(&trace, &["restart "]);
    let same = place.run("replay found.jsonl --runtime live").with(1).out;
    says(&same, &["real processes  identical: "]);
}

#[test]
fn what_real_processes_cannot_do_is_refused() {
    for (scenario, why) in [
        ("figure-7", "processes start with empty logs"),
        ("wiped", "keeps its disk"),
    ] {
        let refused = Place::new().run(&format!("replay {scenario} --runtime live"));
        says(
            &refused.with(64).err,
            &["cannot be replayed with real processes", why],
        );
    }
}
