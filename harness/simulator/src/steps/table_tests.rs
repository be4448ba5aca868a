//! Tests the table of steps with each built-in protocol.

use tribunal_engine::subject::Subject;
use tribunal_protocols::registry::{PROTOCOLS, Protocol};

use crate::plan::Plan;
use crate::runner::runner;
use crate::steps::narrate;

/// Returns everything that the steps of a run change, as the table shows it.
fn narrative_of(protocol: &str, seed: u64) -> String {
    let runner = runner(Protocol::named(protocol).expect("it is one of ours"));
    let mut plan = Plan::named(protocol, runner.workloads[0]);
    plan.options.operations = 40;
    let trace = plan.run(seed, true, &|| false).trace;
    let protocol = runner.stepped().expect("it has steps");
    let narrated = narrate(protocol, &trace.expect("it was recorded"), plan.limits);
    let (replayed, table, _) = narrated.expect("it is this build's");
    assert!(replayed.faithful);
    table.join("\n")
}

#[test]
fn every_protocol_is_told_in_its_own_words() {
    let expected = [
        ("raft", ["becomes leader in term ", "commits up to "]),
        ("paxos", ["promises ballot ", "is chosen"]),
        ("multi_paxos", ["leads with ballot ", "up to slot "]),
        ("primary_backup", ["the primary of view ", "operation"]),
        ("two_phase_commit", ["is prepared for c", "decides to "]),
        ("gossip", ["learns ", " wrote "]),
        ("membership", ["suspects n", "considers n"]),
        ("zab", ["the broadcast phase of epoch ", " transactions"]),
    ];
    assert_eq!(expected.len(), PROTOCOLS.len());

    for (name, phrases) in expected {
        let all = [0, 1, 2, 3].map(|seed| narrative_of(name, seed)).join("\n");
        let of_all = ["  x  ", " crashes", " restarts", " gets ok: "];
        for phrase in phrases.into_iter().chain(of_all) {
            assert!(all.contains(phrase), "{name}: {phrase}:\n{all}");
        }
        let of_raft = [" term ", "entries", "votes in"];
        let is_raft = of_raft.iter().any(|words| all.contains(words));
        assert_eq!(is_raft, name == "raft", "{name}:\n{all}");
    }
}
