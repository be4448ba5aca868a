//! The built-in protocols with their planted bugs: simulated, as real processes, and as the `Node`s of a test.

use tribunal::simulate_nodes;
use tribunal_protocols::multi_paxos::MultiPaxos;
use tribunal_protocols::raft::Raft;
use tribunal_protocols::two_phase_commit::TwoPhaseCommit;

use crate::matrix::cell::{Outcome, Trial};
use crate::support::invocation::Place;

const SEEDS: u64 = 20;

/// Returns the planted bug that a fault exposes.
fn bug(fault: &str) -> &str {
    match fault {
        "clock" => "leader-grants-pre-vote",
        "disk" => "ack-before-sync",
        "kill" => "term-reset",
        "late" => "next-index-falls-back",
        "packet" => "no-sessions",
        "partition" | "pause" => "read-without-quorum",
        "wipe" => "wiped-rejoins-at-once",
        _ => panic!("choose a planted bug for `{fault}`"),
    }
}

/// Returns a planted bug that clients notice, because real processes are judged only by their history.
fn visible_bug(fault: &str) -> &str {
    match fault {
        "kill" => "failover-loses-state",
        _ => "reply-before-commit",
    }
}

fn simulate(trial: Trial, bug: fn(&str) -> &str, flags: &str) -> Outcome {
    let subject = match trial.column {
        // A property would report the early acknowledgement without any fault.
        "disk" => "raft --nodes 3 --properties none",
        "late" => "raft --nodes 5",
        "wipe" => "multi-paxos --nodes 3 --workload append",
        _ => "raft --nodes 3 --workload append",
    };
    let bugs = trial
        .is_broken
        .then(|| format!("--bugs {}", bug(trial.column)));
    let bugs = bugs.unwrap_or_default();
    Place::new()
        .run(&format!("simulate {subject} {bugs} {flags}"))
        .into()
}

pub(crate) fn built_in(trial: Trial) -> Outcome {
    simulate(trial, bug, &trial.flags(SEEDS))
}

pub(crate) fn live(trial: Trial) -> Outcome {
    let flags = trial.flags(1);
    simulate(
        trial,
        visible_bug,
        &format!("{flags} --runtime live --rate 200 --time-limit 6"),
    )
}

pub(crate) fn node(trial: Trial) -> Outcome {
    let simulation = match trial.column {
        "disk" => simulate_nodes::<TwoPhaseCommit>()
            .nodes(3)
            .workload("transfers"),
        "late" => simulate_nodes::<Raft>().nodes(5),
        "wipe" => simulate_nodes::<MultiPaxos>().nodes(3).workload("append"),
        _ => simulate_nodes::<Raft>().nodes(3).workload("append"),
    };
    let bugs = match trial.mistake() {
        "none" => vec![],
        // A test cannot switch off the property that reports `ack-before-sync`.
        "disk" => vec!["log-after-send"],
        fault => vec![bug(fault)],
    };

    let simulation = simulation.set("bugs", &format!("{bugs:?}"));
    Outcome::of_test(|| {
        simulation
            .faults(trial.faults)
            .seeds(trial.seeds(SEEDS))
            .run()
    })
}
