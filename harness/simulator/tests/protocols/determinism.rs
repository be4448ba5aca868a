//! A seed always gives the same run: with either driver, on any thread, and from its trace.

use std::collections::BTreeSet;

use tribunal_engine::subject::Subject;
use tribunal_histories::{Digest, EventRecord, Trace};
use tribunal_simulator::plan::Driver;
use tribunal_simulator::replay::replay;
use tribunal_simulator::runner::runner;
use tribunal_test_support::on_two_threads;

use super::{WORKLOADS, plan, run};

/// Returns what must be the same: every step, and everything that clients saw with its time.
fn identity(workload: &str, driver: Driver, seed: u64) -> (Digest, Vec<EventRecord>) {
    let outcomes = run(&plan(workload, driver), seed);
    (outcomes.digest, outcomes.history.records().collect())
}

fn seeds() -> Vec<(&'static str, u64)> {
    let of = |workload| (0..20).map(move |seed| (workload, seed));
    WORKLOADS.into_iter().flat_map(of).collect()
}

#[test]
fn a_seed_is_one_run_on_any_driver_and_any_thread() {
    let alone = seeds().into_iter();
    let alone: Vec<_> = alone
        .map(|(workload, seed)| identity(workload, Driver::Plain, seed))
        .collect();
    for driver in [Driver::Plain, Driver::Madsim, Driver::Madsim] {
        let again = on_two_threads(&seeds(), |(workload, seed)| {
            identity(workload, driver, seed)
        });
        for (seed, (again, alone)) in seeds().iter().zip(again.iter().zip(&alone)) {
            assert_eq!(again, alone, "{seed:?}, {driver:?}");
        }
    }

    let distinct: BTreeSet<_> = alone.iter().map(|(digest, _)| digest).collect();
    assert_eq!(
        distinct.len(),
        alone.len(),
        "every seed is a run of its own"
    );
}

#[test]
fn a_recorded_run_replays_from_its_file() {
    let checked = on_two_threads(&seeds(), |(workload, seed)| {
        let plan = plan(workload, [Driver::Plain, Driver::Madsim][seed as usize % 2]);
        let outcomes = plan.run(seed, true, &|| false);
        let unrecorded = run(&plan, seed);
        assert_eq!(outcomes.digest, unrecorded.digest);
        let mut file = Vec::new();
        let recorded = outcomes.trace.expect("the run was recorded");
        recorded.write(&mut file).unwrap();
        let trace = Trace::read(file.as_slice()).unwrap();
        assert_eq!(trace, recorded);
        let protocol = runner(plan.protocol).stepped().unwrap();
        let mut steps = 0;
        let replayed = replay(protocol, &trace, plan.limits, &mut |_| steps += 1);
        let replayed = replayed.unwrap_or_else(|error| panic!("{workload}, seed {seed}: {error}"));
        assert!(replayed.faithful, "{workload}, seed {seed}");
        assert_eq!(replayed.digest, outcomes.digest, "{workload}, seed {seed}");
        assert_eq!(steps, trace.end.steps);
        let crashed = |how: &str| {
            let mut crashes = trace.steps().filter(|step| step.starts_with("crash"));
            crashes.any(|crash| crash.contains(how))
        };
        let (torn, reordered) = (crashed("tearing"), crashed("losing writes"));
        let (cut, lost) = (outcomes.stats.steps_cut > 0, outcomes.stats.writes_lost > 0);
        [cut, lost, torn, reordered]
    });
    let had = |index: usize| checked.iter().any(|seen| seen[index]);
    let had = [0, 1, 2, 3].map(had);
    assert_eq!(had, [true; 4], "cut steps, lost, torn and reordered writes");
}

#[test]
fn a_run_that_is_stopped_is_unknown() {
    for driver in [Driver::Plain, Driver::Madsim] {
        // Histories of lists need a search, and others are decided at once by a monitor.
        let plan = plan("append", driver);
        let outcomes = plan.run(0, false, &|| true);
        assert_eq!(
            outcomes.verdict.answer(),
            tribunal_checkers::Answer::Unknown
        );
    }
}
