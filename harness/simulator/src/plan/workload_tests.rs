//! Tests that each workload finds bugs in the protocols that serve it, and has the size that was asked for.

use tribunal_checkers::Answer;
use tribunal_engine::judge::RunResult;
use tribunal_engine::plan::nemesis::Selection;
use tribunal_engine::plan::workload::{Entry, Options, System};
use tribunal_engine::subject::Subject;
use tribunal_histories::Kind;

use crate::plan::Plan;

/// Workloads, each with a protocol that serves it, and a planted bug that its clients notice.
const SERVED: [(&str, &str, &str); 11] = [
    ("append", "raft", "RD1"),
    ("broadcast", "zab", "ZB7"),
    ("churn", "membership", "GM5"),
    ("consensus", "paxos", "BP3"),
    ("dissemination", "gossip", "GD3"),
    ("kv", "raft", "RD1"),
    ("membership", "raft", "RD1"),
    ("register", "raft", "RD1"),
    ("txn-list-append", "raft", "TX2"),
    ("txn-rw-register", "raft", "TX2"),
    ("transfers", "two_phase_commit", "TP1"),
];

/// How many seeds of each workload run.
const SEEDS: usize = 10;

#[test]
fn clusters_show_the_probes_of_their_workloads_and_bugs_are_found() {
    let served = SERVED.map(|(workload, ..)| workload);
    assert!(
        Entry::all(System::Cluster)
            .map(|entry| entry.name)
            .eq(served)
    );

    for (workload, protocol, bug) in SERVED {
        let usual = Plan {
            properties: false,
            nemesis: Selection::All,
            ..Plan::named(protocol, workload)
        };
        let workload = usual.workload;
        let runs = |plan: &Plan| {
            let run = |seed| plan.run(seed, false, &|| false);
            (0..SEEDS as u64).map(run).collect::<Vec<_>>()
        };
        let fair = Plan {
            nemesis: Selection::None,
            ..usual.clone()
        };
        let (under_faults, in_fair_weather) = (runs(&usual), runs(&fair));
        for run in under_faults.iter().chain(&in_fair_weather) {
            assert_eq!(run.verdict.answer(), Answer::Valid, "{}", workload.name);
        }
        for probe in workload.probes {
            let seen = |run: &&RunResult| probe.seen_in(&run.history);
            let hits = under_faults.iter().filter(seen).count();
            assert!(hits >= SEEDS / 2, "{}: {probe:?} {hits}", workload.name);
            let hits = in_fair_weather.iter().filter(seen).count();
            let is_usual = if probe.needs_faults {
                hits == 0
            } else {
                hits >= SEEDS / 2
            };
            assert!(is_usual, "{}: {probe:?} {hits}", workload.name);
        }
        let bugs = usual.protocol.bugs_named([bug]).expect("it is planted");
        let wrong = runs(&Plan { bugs, ..usual });
        let mut answers = wrong.iter().map(|run| run.verdict.answer());
        assert!(answers.any(|answer| answer == Answer::Invalid), "{bug}");
    }
}

/// Returns the number of operations of a valid run, with its final ones and the changes of members.
fn operations_of(plan: &Plan) -> usize {
    let run = plan.run(0, false, &|| false);
    assert_eq!(run.verdict.answer(), Answer::Valid, "{}", plan.command(0));

    let events = run.history.events().iter();
    events.filter(|event| event.kind == Kind::Invoke).count()
}

#[test]
fn a_large_run_makes_all_its_operations() {
    for (workload, protocol, _) in SERVED {
        for (operations, concurrency, rate_per_s) in [(500, 5, 100), (150, 50, 100), (100, 1, 10)] {
            let mut plan = Plan::named(protocol, workload);
            plan.options = Options {
                operations,
                concurrency,
                rate_per_s,
                ..plan.options
            };

            let options = plan.length(0).0;
            assert_eq!(plan.guided().length(0).0, options);
            // Each client also makes a final operation.
            let least = operations + concurrency;
            assert!(operations_of(&plan) >= least, "{}", plan.command(0));
        }
    }
}

#[test]
fn only_a_large_run_has_other_limits() {
    let mut plan = Plan::named("raft", "register");
    assert_eq!(plan.workload_options(), Options::default());
    assert_eq!(plan.events_max(), 300_000);

    plan.options.operations = 15_000;
    assert_eq!(plan.events_max(), 30_000_000);
    plan.events_max = Some(7);
    assert_eq!(plan.events_max(), 7);

    // This is a live run.
    plan.options.operations = usize::MAX;
    assert_eq!(plan.workload_options(), plan.options);
}

#[test]
fn many_clients_do_not_stall_a_correct_cluster() {
    for (protocol, workload, nodes, stay_down, seed) in [
        // An epoch has ten transactions, so the final operations need many elections.
        (
            "zab",
            "txn-list-append",
            2,
            false,
            14_745_780_961_562_957_520,
        ),
        // Each retry becomes an entry of the log.
        (
            "primary_backup",
            "txn-rw-register",
            4,
            true,
            15_489_984_907_102_324_266,
        ),
    ] {
        let mut plan = Plan::named(protocol, workload).guided();
        (plan.nodes, plan.stay_down, plan.options.concurrency) = (nodes, stay_down, 50);

        let run = plan.run(seed, false, &|| false);
        assert_eq!(run.verdict.answer(), Answer::Valid, "{protocol}");
    }
}
