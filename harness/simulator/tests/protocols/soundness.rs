//! Correct protocols keep their promises under all faults of the swarm, and everything is tested. They do not keep
//! promises that they never made.

use std::collections::BTreeSet;
use std::ops::Range;

use tribunal_checkers::Answer;
use tribunal_checkers::properties::properties_for;
use tribunal_engine::judge::outcomes::{LINEARIZABILITY, RunResult};
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::plan::Plan;
use tribunal_simulator::runner::runner;
use tribunal_test_support::on_two_threads;
use tribunal_test_support::volume::scaled;

use super::run;

/// Protocols with some of their workloads (all, if none is named), the sizes of clusters, and the number of seeds
/// within which everything must be seen.
const SOUND: [(&str, &[&str], &[usize], u64); 9] = [
    ("raft", &["register"], &[5], 150),
    ("raft", &["kv"], &[5], 150),
    ("raft", &["append"], &[5], 150),
    ("gossip", &["dissemination"], &[3, 5], 150),
    ("membership", &["churn"], &[5], 200),
    ("paxos", &[], &[3, 5], 120),
    ("primary_backup", &[], &[3, 5], 120),
    ("two_phase_commit", &[], &[3, 5], 120),
    ("zab", &[], &[3, 5], 120),
];

/// The number of seeds between two checks whether everything was seen.
const BATCH: u64 = 10;

/// Returns whether the workloads above can hit a probe of a protocol.
fn is_in_reach(protocol: &str, probe: &str) -> bool {
    match protocol {
        "raft" => false,
        "gossip" => !probe.starts_with("a compare-and-set"),
        _ => true,
    }
}

fn runs(plan: &Plan, seeds: Range<u64>) -> Vec<RunResult> {
    let seeds: Vec<u64> = seeds.collect();
    on_two_threads(&seeds, |seed| run(plan, seed))
}

fn valid_runs(plan: &Plan, seeds: Range<u64>) -> Vec<RunResult> {
    let runs = runs(plan, seeds);
    for run in &runs {
        let (answer, why) = (run.verdict.answer(), &run.verdict.sentences);
        assert_eq!(
            answer,
            Answer::Valid,
            "{plan:?}, seed {}: {why:?}",
            run.seed
        );
    }
    runs
}

#[test]
fn correct_protocols_are_valid_and_everything_is_tested() {
    for (name, workloads, sizes, seeds) in SOUND {
        let protocol = Protocol::named(name).expect("it is registered");
        let workloads = match workloads {
            [] => runner(protocol).workloads,
            some => some,
        };
        let probes = protocol.probes.iter().copied();
        let mut asked: BTreeSet<&str> = probes.filter(|probe| is_in_reach(name, probe)).collect();
        let properties = properties_for(name).expect("it has properties");
        asked.extend(properties.iter().map(|property| property.id));
        asked.remove("RI18"); // Leases are off by default.

        let mut plans = Vec::new();
        for workload in workloads {
            let plan = Plan::named(name, workload);
            asked.extend(plan.workload.probes.iter().map(|probe| probe.name));
            plans.extend(sizes.iter().map(|&nodes| Plan {
                nodes,
                ..plan.clone()
            }));
        }

        let mut next = 0;
        while next < scaled(seeds) || !asked.is_empty() {
            assert!(next < seeds, "{name}, {workloads:?}: never seen: {asked:?}");
            for run in plans
                .iter()
                .flat_map(|it| valid_runs(it, next..next + BATCH))
            {
                let facts = run.probes.into_iter().chain(run.exercised);
                for (fact, _) in facts.filter(|(_, count)| *count > 0) {
                    asked.remove(fact);
                }
            }
            next += BATCH;
        }
    }
}

#[test]
fn a_register_spread_by_gossip_is_not_linearizable() {
    let plan = Plan {
        nodes: 3,
        ..Plan::named("gossip", "register")
    };
    let mut violated: Vec<_> = runs(&plan, 0..20)
        .into_iter()
        .map(|run| run.violated)
        .collect();
    violated.retain(|violated| !violated.is_empty());
    assert!(
        violated.iter().all(|what| what == LINEARIZABILITY),
        "{violated:?}"
    );
    assert!(violated.len() > 10, "{violated:?}");
}

fn multi_paxos(nodes: usize, nemesis: &str, reads: &str) -> Plan {
    Plan {
        nodes,
        nemesis: nemesis.parse().expect("it is a selection"),
        set: vec![("reads".to_owned(), reads.to_owned())],
        ..Plan::named("multi_paxos", "register")
    }
}

#[test]
fn lost_disks_are_survived() {
    for nodes in [3, 5] {
        let runs = valid_runs(
            &multi_paxos(nodes, "wipe,partition,packet", "quorum"),
            0..scaled(100),
        );
        let recovered = "a node that lost its disk recovered";
        let mut counts = runs.iter().filter_map(|run| run.probes.get(recovered));
        assert!(counts.any(|count| *count > 0), "no node ever recovered");
    }
}

#[test]
fn leases_are_spared_what_they_do_not_survive() {
    let faults = "clock,disk,kill,packet,partition,pause,wipe";
    valid_runs(&multi_paxos(5, faults, "lease"), 0..scaled(200));
}
