//! Checks a history again, with some failures as answers.
//!
//! For example, `write 1` succeeds, and `cas 1 2` is then told that the value differs. A failed operation has no effect,
//! so the history is linearizable. But a failed comparison has observed another value, and there was none.

use std::collections::BTreeMap;

use tribunal_checkers::{Answer, CheckRequest, FailedCas, Verdict, check_history};
use tribunal_histories::{EventRecord, History, Kind, Operation, Outcome, Value};

use crate::judge::outcomes::history_of;

fn has_registers(request: &CheckRequest) -> bool {
    ["kv", "cas-register"].contains(&&*request.checker)
}

/// Lists the failed operations, each with the position of its end.
fn failures(history: &History) -> impl Iterator<Item = (Operation, usize)> {
    let failed = history
        .operations()
        .filter(|it| it.outcome == Outcome::Fail);
    failed.filter_map(|it| Some((it, history.pair(it.invoked)?)))
}

/// Returns the verdict if the failures whose ends are at these positions have observed another value. Returns `None` if
/// that leaves the history valid.
pub fn with_mismatches(
    history: &History,
    request: &CheckRequest,
    is_mismatch: impl Fn(usize) -> bool,
    stop: &dyn Fn() -> bool,
) -> Option<Verdict> {
    if !has_registers(request) || !failures(history).any(|it| is_mismatch(it.1)) {
        return None;
    }

    // A failed read has no effect, and observes nothing.
    let mut events = Vec::from_iter(history.records());
    for (failure, end) in failures(history).filter(|it| !is_mismatch(it.1)) {
        events[failure.invoked].function = "read".into();
        events[end].function = "read".into();
    }

    let request = CheckRequest {
        failed_cas: FailedCas::ObservedOther,
        ..request.clone()
    };
    let verdict = check_history(&history_of(events), &request, stop).ok()?;
    (verdict.answer() != Answer::Valid).then_some(verdict)
}

/// Returns whether a compare-and-set got one of these errors, although the value matched and no conflict explains it.
pub fn has_false_mismatch(
    history: &History,
    request: &CheckRequest,
    is_mismatch: impl Fn(&EventRecord) -> bool,
    stop: &dyn Fn() -> bool,
) -> bool {
    if !has_registers(request) {
        return false;
    }

    // For each key, the updates in flight; and for each update, whether another has overlapped it.
    let (mut open, mut overlaps) = (BTreeMap::<_, Vec<usize>>::new(), vec![false; history.len()]);
    for (position, event) in history.events().iter().enumerate() {
        let Some(other) = history
            .pair(position)
            .filter(|_| history.function(event.function) != "read")
        else {
            continue;
        };
        let ends = open
            .entry(history.events()[position.min(other)].key)
            .or_default();
        if event.kind == Kind::Invoke {
            ends.push(other);
            ends.iter().for_each(|end| overlaps[*end] |= ends.len() > 1);
        } else {
            ends.retain(|it| *it != position);
        }
    }

    let is_alone = |end: usize| {
        let is_cas = history.function(history.events()[end].function) == "cas";
        is_cas && !overlaps[end] && is_mismatch(&history.record(end))
    };
    with_mismatches(history, request, is_alone, stop)
        .is_some_and(|it| it.answer() == Answer::Invalid)
}

/// Returns the history in which the reads with these errors have found no value, if there are any.
pub fn with_absences(
    history: &History,
    is_absence: impl Fn(&EventRecord) -> bool,
) -> Option<History> {
    let is_read = |it: &Operation| history.function(it.function) == "read";
    let mut ends = failures(history)
        .filter(|(it, end)| is_read(it) && is_absence(&history.record(*end)))
        .peekable();
    ends.peek()?;

    let mut events = Vec::from_iter(history.records());
    for (_, end) in ends {
        (events[end].kind, events[end].value, events[end].error) =
            (Kind::Ok, Value::Nil, Value::Nil);
    }
    Some(history_of(events))
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Process;

    use super::*;

    /// Each step has a client, a kind, an operation and its numbers. Failures have no error.
    fn history(steps: &str) -> History {
        let events = steps.split(", ").map(|step| {
            let words = Vec::from_iter(step.split(' '));
            let kind = match words[1] {
                "calls" => Kind::Invoke,
                "ok" => Kind::Ok,
                _ => Kind::Fail,
            };
            let value = match Vec::from_iter(
                words[3..].iter().map(|it| Value::Int(it.parse().unwrap())),
            )[..]
            {
                [] => Value::Nil,
                [ref one] => one.clone(),
                ref two => Value::list(two.to_vec()),
            };
            EventRecord::new(
                Process::Client(words[0].parse().unwrap()),
                kind,
                words[2],
                Value::Nil,
                value,
            )
        });
        history_of(events.collect())
    }

    #[test]
    fn a_mismatch_needs_another_value_or_a_conflict() {
        let request = CheckRequest::new("cas-register");
        for (steps, is_false) in [
            ("0 calls cas 1 2, 0 fails cas 1 2", true),
            ("0 calls cas 7 2, 0 fails cas 7 2", false),
            (
                "0 calls cas 1 2, 1 calls write 3, 0 fails cas 1 2, 1 fails write 3",
                false,
            ),
            (
                "0 calls cas 1 2, 1 calls read, 0 fails cas 1 2, 1 ok read 1",
                true,
            ),
        ] {
            let history = history(&format!("0 calls write 1, 0 ok write 1, {steps}"));
            assert_eq!(
                has_false_mismatch(&history, &request, |_| true, &|| false),
                is_false,
                "{steps}"
            );
            assert!(!has_false_mismatch(&history, &request, |_| false, &|| {
                false
            }));
        }
    }

    #[test]
    fn an_absence_is_an_answer() {
        let request = CheckRequest::new("cas-register");
        for (steps, answer) in [
            (
                "0 calls read, 0 fails read, 0 calls write 1, 0 ok write 1",
                Answer::Valid,
            ),
            (
                "0 calls write 1, 0 ok write 1, 0 calls read, 0 fails read",
                Answer::Invalid,
            ),
        ] {
            let answered = with_absences(&history(steps), |_| true).unwrap();
            assert_eq!(
                check_history(&answered, &request, &|| false)
                    .unwrap()
                    .answer(),
                answer
            );
            assert!(with_absences(&history(steps), |_| false).is_none());
        }
    }
}
