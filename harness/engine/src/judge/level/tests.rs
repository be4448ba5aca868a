//! Tests of levels, on sequential histories of one key.

use tribunal_histories::{EventRecord, Process};

use super::*;
use crate::investigate::regression::FailureKind;
use crate::judge::RunResult;

/// Builds a history from steps such as `write 1`, `write 2 fail` and `read 1 n2`, which is a settled read. One client
/// makes all reads, and another all updates up to an `info`.
fn history(steps: &str) -> History {
    let (mut events, mut writer) = (Vec::new(), 1);
    for step in steps.split("; ") {
        let words = Vec::from_iter(step.split(' '));
        let value: Value = serde_json::from_str(words[1]).unwrap();
        let (client, input) = if words[0] == "read" {
            (0, Value::Nil)
        } else {
            (writer, value.clone())
        };
        let event = |kind, value| {
            EventRecord::new(Process::Client(client), kind, words[0], "x".into(), value)
        };

        let mut end = event(Kind::Ok, value);
        match words.get(2).copied() {
            Some("fail") => end.kind = Kind::Fail,
            Some("info") => (end.kind, writer) = (Kind::Info, writer + 1),
            Some(node) => convergence::mark(&mut end, node),
            None => {}
        }
        events.extend([event(Kind::Invoke, input), end]);
    }
    history_of(events)
}

fn judged(level: &str, steps: &str) -> RunResult {
    let model = if steps.contains("append") {
        "list-append"
    } else {
        "kv"
    };
    let promise = level.parse::<Promise>().unwrap().for_model(model).unwrap();
    let history = history(steps);
    let verdict = check(
        &history,
        &CheckRequest::new(model),
        promise.as_ref(),
        &|| false,
    );
    RunResult::new(0, history, verdict)
}

fn symptom(level: &str, steps: &str) -> String {
    let run = judged(level, steps);
    FailureKind::of_run(&run).map_or(run.verdict.answer().name().to_owned(), |it| it.detail)
}

#[test]
fn stale_reads_are_all_that_their_level_allows() {
    for (steps, expected) in [
        (
            "write 1; write 2; read 1; read null; read 2 n1; read 2 n2; write 3",
            STALE_READ,
        ),
        (
            "write 1 info; write 2; read null; read 1 n1; read 1 n2",
            STALE_READ,
        ),
        ("write 1; delete null; read 1; read null n1", STALE_READ),
        (
            "append 1; append 2; read [1,2]; read [1]; read [1,2] n1",
            STALE_READ,
        ),
        ("write 1; write 2; read 1 n1; read null n2", LOST_WRITE),
        (
            "write 1; delete null fail; read null n1; write 2",
            LOST_WRITE,
        ),
        ("write 1; delete null; read 1 n1", LOST_WRITE),
        ("write 1 info; cas [1,2]; read 1 n1", LOST_WRITE),
        ("append 1; append 2; read [2] n1", LOST_WRITE),
        ("write 1; write 2; read 2 n1; read 1 n2", DIVERGENCE),
        ("write 1; write 2 info; read 2 n1; read 1 n2", DIVERGENCE),
        ("write 1; read null; read 7", "unwritten value"),
        (
            "write 1; read null; write 2 fail; read 2",
            "failed write took effect",
        ),
        ("append 1; read []; read [1,1]", "duplicate"),
        ("read 1; write 1", INCONSISTENT),
        ("write 1; write 2; cas [1,3]", INCONSISTENT),
        ("append 1; append 2; read [2,1]", INCONSISTENT),
        ("append 1; append 2; read [2]; read [1,2]", INCONSISTENT),
    ] {
        assert_eq!(symptom("linearizable", steps), expected, "{steps}");
        assert_eq!(
            symptom("stale-reads", steps),
            expected.replace(STALE_READ, "valid"),
            "{steps}"
        );
    }
}

#[test]
fn sequential_consistency_allows_lag_but_no_loss() {
    for (steps, expected) in [
        ("write 1; cas [1,2]; read 1; read 2 n1", "valid"),
        (
            "write 1; delete null; write 2; read 1; read null; read 2 n1",
            "valid",
        ),
        ("write 1; write 2; read 2; read 1", "not strong-session"),
        (
            "delete null; write 1; read 1; read null",
            "not strong-session",
        ),
        ("write 1; read null n1", LOST_WRITE),
    ] {
        assert!(
            symptom("sequential", steps).starts_with(expected),
            "{steps}"
        );
    }
}

#[test]
fn a_delete_that_the_client_lacks_is_not_blamed() {
    let blames = |steps| {
        judged("linearizable", steps)
            .verdict
            .sentences
            .concat()
            .contains("taken effect")
    };
    assert!(!blames("write 1; delete null fail; read null"));
    assert!(blames("delete null; write 1; delete null fail; read null"));
}

#[test]
fn the_levels_of_stored_plans_are_still_read() {
    let stored = serde_json::json!(RequiredLevels::from(SEQUENTIAL));
    assert_eq!(Promise::deserialize(stored).ok(), "sequential".parse().ok());
}
