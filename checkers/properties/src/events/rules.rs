//! The properties that events can show, and the events that each of them needs.

use tribunal_histories::protocol_events::Protocol;

use crate::{Memoryless, PropertyInfo, StepContext, paxos, raft, zab};

pub(super) static TOTAL_ORDER: PropertyInfo = PropertyInfo {
    id: "EV1",
    name: "total-order",
    statement: "all nodes apply the same entries in log order, each once",
    source: "Raft §5.3; Lamport, Paxos Made Simple (2001) §3",
    gated_by: &[],
    // Only events exercise the properties in this file.
    watch: || Box::new(Memoryless(|_: &StepContext<'_>| Ok(false))),
};

pub(super) static ELECTION_QUORUM: PropertyInfo = PropertyInfo {
    id: "EV2",
    name: "election-quorum",
    statement: "a node leads a term only if a majority has voted for it in that term",
    source: "Raft §5.2",
    ..TOTAL_ORDER
};

pub(super) static COMMIT_QUORUM: PropertyInfo = PropertyInfo {
    id: "EV3",
    name: "commit-quorum",
    statement: "a node commits an entry only after a majority has appended it",
    source: "Raft §5.3",
    ..TOTAL_ORDER
};

pub(super) static EPOCH_QUORUM: PropertyInfo = PropertyInfo {
    id: "EV4",
    name: "epoch-quorum",
    statement: "a node is established as the primary of an epoch only after a majority has synchronized with it",
    source: "Zab §5, step l.2.2",
    ..TOTAL_ORDER
};

pub(super) static SAME_STATE: PropertyInfo = PropertyInfo {
    id: "EV5",
    name: "same-state",
    statement: "nodes that have applied the transactions up to the same zxid are in the same state",
    source: "Schneider 1990 §3",
    ..TOTAL_ORDER
};

pub(super) static MATCH_MONOTONIC: PropertyInfo = PropertyInfo {
    id: "EV6",
    name: "match-monotonic",
    statement: "within its term or epoch, a leader never lowers the match index of a follower",
    source: "Raft figure 2 (matchIndex)",
    ..TOTAL_ORDER
};

pub(super) static NEXT_ABOVE_MATCH: PropertyInfo = PropertyInfo {
    id: "EV7",
    name: "next-above-match",
    statement: "a leader's next index for a follower is above its match index",
    source: "etcd's raft, tracker/progress.go; SandTable NextIdxGtMatchIdx",
    ..TOTAL_ORDER
};

pub(super) static MATCH_BOUNDED: PropertyInfo = PropertyInfo {
    id: "EV8",
    name: "match-bounded",
    statement: "a leader raises a match index only to an entry that the follower has stored",
    source: "Raft figure 2 (matchIndex); ccfraft.tla MatchIndexBoundedByLogInv",
    ..TOTAL_ORDER
};

pub(super) static COMMIT_MONOTONIC: PropertyInfo = PropertyInfo {
    id: "EV9",
    name: "commit-monotonic",
    statement: "a running node never lowers its commit index; in Raft, within a term",
    source: "Raft figure 2 (commitIndex)",
    ..TOTAL_ORDER
};

pub(super) static COMMIT_MATCHED: PropertyInfo = PropertyInfo {
    id: "EV10",
    name: "commit-matched",
    statement: "a leader commits an entry of its term only after the match indexes of a majority have reached it",
    source: "Raft figure 2 (rules for leaders)",
    ..TOTAL_ORDER
};

/// What a property needs to be checked.
#[derive(Debug)]
pub struct Rule {
    /// The property.
    pub property: &'static PropertyInfo,
    /// Sets of events, any one of which is enough.
    pub needs: &'static [&'static [&'static str]],
    /// True if the property is violated by the absence of another node's event, which only a common clock can show.
    pub needs_clock: bool,
}

const fn rule(property: &'static PropertyInfo, needs: &'static [&'static [&'static str]]) -> Rule {
    Rule {
        property,
        needs,
        needs_clock: false,
    }
}

const fn clocked(
    property: &'static PropertyInfo,
    needs: &'static [&'static [&'static str]],
) -> Rule {
    Rule {
        needs_clock: true,
        ..rule(property, needs)
    }
}

static RAFT: &[Rule] = &[
    rule(&raft::log_matching::INFO, &[&["append"]]),
    rule(
        &raft::state_machine_safety::INFO,
        &[&["apply"], &["append", "commit"]],
    ),
    rule(&TOTAL_ORDER, &[&["apply"]]),
    rule(&raft::election_safety::INFO, &[&["role"]]),
    rule(&raft::leader_append_only::INFO, &[&["append", "role"]]),
    rule(
        &raft::leader_completeness::INFO,
        &[&["append", "role", "commit"], &["append", "role", "apply"]],
    ),
    rule(&raft::vote_once::INFO, &[&["vote"]]),
    rule(&raft::monotonic::INFO, &[&["term"]]),
    rule(&raft::term_bounds::INFO, &[&["append"]]),
    clocked(&ELECTION_QUORUM, &[&["role", "vote", "configuration"]]),
    clocked(
        &COMMIT_QUORUM,
        &[&["append", "role", "commit", "configuration"]],
    ),
    clocked(
        &raft::current_term_commit::INFO,
        &[&["append", "role", "commit", "configuration"]],
    ),
    rule(&MATCH_MONOTONIC, &[&["progress"]]),
    rule(&NEXT_ABOVE_MATCH, &[&["progress"]]),
    clocked(&MATCH_BOUNDED, &[&["append", "role", "progress"]]),
    rule(&COMMIT_MONOTONIC, &[&["commit-index"]]),
    rule(
        &COMMIT_MATCHED,
        &[&["append", "role", "commit", "configuration", "progress"]],
    ),
];

static PAXOS: &[Rule] = &[
    rule(
        &paxos::agreement::INFO,
        &[&["learn"], &["apply"], &["accept", "configuration"]],
    ),
    rule(&TOTAL_ORDER, &[&["apply"]]),
    rule(&paxos::one_value_per_ballot::INFO, &[&["accept"]]),
    rule(&paxos::promise_kept::INFO, &[&["accept", "promise"]]),
    rule(&paxos::shows_safe::INFO, &[&["accept", "configuration"]]),
    clocked(
        &paxos::learn_only_chosen::INFO,
        &[&["accept", "learn", "configuration"]],
    ),
    rule(&COMMIT_MONOTONIC, &[&["commit-index"]]),
];

static ZAB: &[Rule] = &[
    rule(&zab::total_order::INFO, &[&["deliver"]]),
    rule(&zab::agreement::INFO, &[&["deliver"]]),
    rule(&zab::local_primary_order::INFO, &[&["deliver"]]),
    rule(&zab::global_primary_order::INFO, &[&["deliver"]]),
    rule(&zab::integrity::INFO, &[&["deliver", "propose"]]),
    rule(&zab::primary_uniqueness::INFO, &[&["epoch"], &["propose"]]),
    rule(&zab::epoch_order::INFO, &[&["epoch"]]),
    rule(
        &zab::primary_integrity::INFO,
        &[&["deliver", "propose", "snapshot"]],
    ),
    rule(&SAME_STATE, &[&["apply"]]),
    clocked(&EPOCH_QUORUM, &[&["epoch", "configuration"]]),
    clocked(
        &zab::quorum_delivery::INFO,
        &[&["deliver", "propose", "epoch", "ack", "configuration"]],
    ),
    rule(&MATCH_MONOTONIC, &[&["progress"]]),
    clocked(&MATCH_BOUNDED, &[&["ack", "configuration", "progress"]]),
];

/// Returns the rules of a protocol, the best known first.
pub fn rules(protocol: Protocol) -> &'static [Rule] {
    match protocol {
        Protocol::Raft => RAFT,
        Protocol::Paxos => PAXOS,
        Protocol::Zab => ZAB,
        _ => &[],
    }
}

/// Returns the rule for printing events that a violation of this property relies on, if it is easy to get wrong.
pub fn assumption(id: &str) -> Option<&'static str> {
    let binding = [
        &raft::vote_once::INFO,
        &raft::monotonic::INFO,
        &paxos::promise_kept::INFO,
        &paxos::shows_safe::INFO,
        &zab::epoch_order::INFO,
    ];
    let mut all = [RAFT, PAXOS, ZAB].into_iter().flatten();
    if binding.iter().any(|info| info.id == id) {
        Some(
            "This assumes that nodes print these events in order, and only once they are ready to answer.",
        )
    } else if id == NEXT_ABOVE_MATCH.id {
        Some(
            "This costs only repeated entries. If your leader allows it, do not require this property.",
        )
    } else if id == COMMIT_MATCHED.id {
        Some(
            "This assumes that a leader prints each `progress` before the `commit` that rests on it.",
        )
    } else if all.any(|rule| rule.property.id == id && rule.needs_clock) {
        Some("This assumes that all nodes print and flush their events before they answer.")
    } else {
        None
    }
}

/// Returns the properties of all protocols.
pub fn properties() -> impl Iterator<Item = &'static PropertyInfo> {
    [RAFT, PAXOS, ZAB]
        .into_iter()
        .flatten()
        .map(|rule| rule.property)
}
