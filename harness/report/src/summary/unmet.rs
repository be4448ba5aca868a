//! The sentence for an open obligation: what is missing, and what to do about it.

use tribunal_checkers::properties::events::SkippedCheck;
use tribunal_engine::judge::obligation::{Cause, Need, Obligation, Unmet};
use tribunal_engine::run::coverage::Operations;
use tribunal_engine::util::quantity::{counted, grouped};

/// The most assertions or nodes that a sentence names.
const NAMED_MAX: usize = 3;

/// Says what is missing, why, and what to do about it.
pub(super) fn sentence(unmet: &Unmet) -> String {
    let names = names(unmet);
    let missing = unmet
        .obligation()
        .sentence(&names, unmet.need == Need::Required);

    match &unmet.cause {
        Cause::NoEvidence => missing,
        Cause::Remedy(remedy) => format!("{missing}: {remedy}"),
        Cause::Attempts {
            outcomes: ended,
            is_optional,
        } => {
            let advice = if *is_optional && ended.fail > ended.info && ended.info > 0 {
                "; if the system lacks it, let the client fail it without connecting"
            } else {
                ""
            };
            format!("{missing}: {}{advice}", outcomes(*ended))
        }
        Cause::Silent { node, since_us, error, logs, .. } => silent(node, *since_us, error.as_deref(), logs),
        Cause::Standby => format!("{names} only refused requests, as followers or standbys do"),
        Cause::MissedBy(seed) => format!("in seed {seed}, {missing}"),
        Cause::TooShort { faults, remedy } => {
            let faults = counted(*faults, &format!("`{names}` fault"));
            format!("{faults} ended before the other nodes made progress: {remedy}")
        }
        Cause::Ended {
            done,
            is_out_of_time: true,
        } => format!("the budget ran out after {} of {names}", grouped(*done)),
        Cause::Ended { done, .. } => format!(
            "the test ended after {} of {names}: --runs and --seeds both limit it",
            grouped(*done)
        ),
        Cause::StopsTimedOut => "no graceful stop was tested, because each ended in a kill".to_owned(),
        Cause::NoEffect(why) => why.clone(),
        Cause::NothingBlocked => {
            "faults were requested, but none was injected with any effect: no partition blocked a message, so cut links that the nodes use, or run longer".to_owned()
        }
        Cause::Events(0) => {
            "no node reported a protocol event; check that the nodes flush their output, and that the patterns match".to_owned()
        }
        Cause::Events(_) => {
            "the protocol events exercised no property; report more kinds of events, or run longer".to_owned()
        }
        Cause::Skipped { why, checks } => format!("{names}: {}", skipped(*why, *checks)),
        Cause::Groups { first, others: 0, unmet } => format!("group {first:.80}: {}", sentence(unmet)),
        Cause::Groups { first, others, unmet } => {
            format!("{} groups lack evidence, such as group {first:.80}: {}", grouped(others + 1), sentence(unmet))
        }
        Cause::NotRun(lacks) => format!(
            "the kept failure {names} did not run, because it needs {lacks}: restore that, or remove the entry"
        ),
        Cause::Undecided(why) => format!("the kept failure {names} has no verdict: {why}"),
        Cause::TriggerNotReached => format!(
            "kept failure {names}: its trigger was never reached; if the program no longer makes that call, remove its `trigger` lines"
        ),
        Cause::NotRecovered(node) => {
            format!("kept failure {names}: no client of {node} succeeded after the faults")
        }
        Cause::Explained(text) => text.clone(),
    }
}

/// Names what the obligations are about: `n2, n3`.
pub(super) fn names(unmet: &Unmet) -> String {
    let is_capped = !matches!(unmet.obligation(), Obligation::Probe { .. });
    let shown = if is_capped { NAMED_MAX } else { usize::MAX };
    let names = Vec::from_iter(unmet.obligations().iter().take(shown).map(name)).join(", ");
    match unmet.obligations().len().saturating_sub(shown) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

fn silent(node: &str, since_us: Option<u64>, error: Option<&str>, logs: &str) -> String {
    let when = since_us.map_or(String::new(), |it| {
        format!(" after second {}", it / 1_000_000)
    });
    let error = error.map_or(String::new(), |error| format!(" ({error})"));
    format!("no client of {node} succeeded{when}{error}: {logs}")
}

/// Describes the outcomes of operations that never succeeded: `3 of 5 failed`.
fn outcomes(count: Operations) -> String {
    let (fail, info) = (grouped(count.fail), grouped(count.info));
    let total = grouped(count.total());
    match (count.fail, count.info) {
        (0, 0) => "none was tried".to_owned(),
        (_, 0) => format!("{fail} of {total} failed"),
        (0, _) => format!("{info} of {total} had no known outcome"),
        _ => format!("of {total}, {fail} failed and {info} had no known outcome"),
    }
}

fn name(obligation: &Obligation) -> String {
    match obligation {
        Obligation::Runs { requested } => counted(*requested, "run"),
        Obligation::Seeds { requested } => counted(*requested, "seed"),
        Obligation::Node { node, .. } => node.to_string(),
        Obligation::Timer { duration_ms } => format!("{} s", *duration_ms as f64 / 1e3),
        Obligation::Operation { any_of, .. } | Obligation::AfterRestart { any_of } => {
            any_of.join(" or ")
        }
        Obligation::Assertion { message: name } | Obligation::Probe { name } => format!("“{name}”"),
        Obligation::WorkloadProbe { workload, name } => format!("“{name}” of {workload}"),
        Obligation::ClusterProperty { id, name } if id != name => format!("{name} ({id})"),
        Obligation::Kept { id: name }
        | Obligation::ExitStatus { node: name }
        | Obligation::Worker { node: name }
        | Obligation::Workload { name }
        | Obligation::Parameter { assignment: name }
        | Obligation::Checker { name }
        | Obligation::OutputProperty { name }
        | Obligation::ClusterProperty { name, .. }
        | Obligation::NodeEvents { node: name }
        | Obligation::NodeEntries { node: name, .. }
        | Obligation::EventProperty { name }
        | Obligation::Fault { name }
        | Obligation::Progress { fault: name }
        | Obligation::Upgrade { node: name } => name.clone(),
        _ => String::new(),
    }
}

fn skipped(why: SkippedCheck, count: u64) -> String {
    let (noun, rest) = match why {
        SkippedCheck::SkippedEntries => (
            "gap",
            "in what a node applied, which a snapshot could explain: report `snapshot`, also with 0 at a start",
        ),
        SkippedCheck::SkippedEntryZero => (
            "run",
            "in which a node left out entry 0, which a snapshot at 0 could explain: number the entries from 1",
        ),
        SkippedCheck::RepeatedEntries => (
            "repetition",
            "in what a node applied, which a restart could explain: report `start`",
        ),
        SkippedCheck::ForgottenEntries => (
            "event",
            "about entries that were no longer in memory: report `snapshot`",
        ),
        SkippedCheck::LostVotes => (
            "vote",
            "lost in a restart, and assumed to be unsent: only a trace of all nodes in one file is sure to show otherwise",
        ),
        SkippedCheck::IncompleteMatches => (
            "line",
            "left out, because no earlier line matched the pattern's `after`: check it, or supply the log from its start",
        ),
        SkippedCheck::LostLines => ("event", "cut off or missing when a node stopped"),
        SkippedCheck::MissingValues => (
            "event",
            "compared only by term or ballot: add `value`, unless the node is a witness",
        ),
        SkippedCheck::LowerAcceptances => (
            "acceptance",
            "below an earlier one, which is safe only if the node keeps the higher: to forbid it, report a `promise` with each `accept`",
        ),
        SkippedCheck::UnreportedStepDowns => (
            "append",
            "by a leader that may have stepped down: report `term`, or `role` for followers too",
        ),
        SkippedCheck::ChangedAcceptors => (
            "run",
            "in which quorums were no longer counted after acceptors changed or lost a disk",
        ),
        SkippedCheck::ResumedEntries => (
            "gap",
            "in what a node applied after a restart, which a state machine on disk could explain: report its position as a `snapshot`",
        ),
        SkippedCheck::UnreportedLeaderLogs => (
            "leader",
            "whose log was unknown: after a restart, report an `append` for each recovered entry",
        ),
        SkippedCheck::UnorderedBallots => (
            "comparison",
            "of ballots that differ only in names, whose order is unknown: report the rank of each name instead",
        ),
        SkippedCheck::OwnQuorums => (
            "run",
            "in which quorums were not counted, because `quorum` was not a majority",
        ),
        SkippedCheck::ResetProgress => (
            "reset",
            "of a follower's indexes, which its removal or the loss of its disk could explain: for a voter, report `configuration`, and name its file as `follower` does",
        ),
        SkippedCheck::UndumpedNodes => (
            "node",
            "without clients for which `dump` failed: let it print nothing for a node that does not run the protocol",
        ),
    };
    format!("{} {rest}", counted(count, noun))
}

#[cfg(test)]
mod tests {
    use tribunal_histories::NodeId;

    use super::*;

    /// Returns the topic and the sentence.
    fn told(obligation: Obligation, cause: Cause) -> String {
        let unmet = Unmet::new(obligation, cause);
        format!("{}: {}", unmet.topic().unwrap(), sentence(&unmet))
    }

    #[test]
    fn a_silent_node_has_its_time_error_and_logs() {
        let node = Obligation::Node {
            workload: "kv".to_owned(),
            node: NodeId(1),
        };
        let cause = Cause::Silent {
            node: "n2".to_owned(),
            since_us: Some(3_200_000),
            has_stopped: false,
            error: Some("timeout".to_owned()),
            logs: "see 1".to_owned(),
        };
        assert_eq!(
            told(node, cause),
            "nodes: no client of n2 succeeded after second 3 (timeout): see 1"
        );
    }

    #[test]
    fn an_operation_without_success_has_its_outcomes() {
        let cas = |fail, info, is_optional| {
            let obligation = Obligation::Operation {
                workload: "kv".to_owned(),
                any_of: vec!["cas".to_owned()],
            };
            let outcomes = Operations {
                fail,
                info,
                ..Operations::default()
            };
            told(
                obligation,
                Cause::Attempts {
                    outcomes,
                    is_optional,
                },
            )
        };

        assert_eq!(
            cas(30, 0, false),
            "operations: no cas succeeded, so workload kv proves nothing: 30 of 30 failed"
        );
        assert_eq!(
            cas(20, 4, true),
            "operations: no cas succeeded, so workload kv proves nothing: of 24, 20 failed and 4 had no known outcome; if the system lacks it, let the client fail it without connecting"
        );
    }

    #[test]
    fn missing_faults_have_a_remedy() {
        let (name, remedy) = ("partition".to_owned(), "run longer".to_owned());
        let progress = Obligation::Progress {
            fault: name.clone(),
        };

        assert_eq!(
            told(Obligation::Fault { name }, Cause::Remedy(remedy.clone())),
            "faults: no `partition` fault was injected: run longer"
        );
        assert_eq!(
            told(progress, Cause::TooShort { faults: 2, remedy }),
            "faults: 2 `partition` faults ended before the other nodes made progress: run longer"
        );
        assert_eq!(
            told(Obligation::Leader, Cause::Remedy("name them".to_owned())),
            "leaders: faults were aimed at the leader, but no leader was known: name them"
        );
    }
}
