//! Makes all attempts of a [retried](tribunal_engine::plan::workload::retries) update one operation of the history.
//!
//! | first attempt | retry | the operation |
//! |---|---|---|
//! | unknown | succeeds | succeeds, and ends with the retry |
//! | unknown | anything else | stays unknown, because the first attempt may have taken effect |
//! | succeeds | reports a mismatch | fails, which is what a client sees if the first reply is lost |
//! | succeeds | anything else | stays as it is, so a second effect is a violation |

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::plan::declarations::{Declarations, Effect};
use tribunal_engine::recovery::error_pattern;
use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::{Reply, Retry};

/// The most retries that a verdict lists.
const LISTED_MAX: usize = 3;

const OVERTURNED: &str = "Its first attempt had succeeded. A client that loses that reply sees only the failure, so the \
                          history has that.";

/// The number of comparisons that must fail with one error before it counts as the reply to a mismatch.
pub(crate) const MISMATCH_SAMPLES: usize = 2;

/// Tells the retries whose comparison has failed from those that were refused. The reply to a mismatch is the one that the
/// run got for comparisons such as `cas 7 7`, which expect a value that nobody has written, and for no other operation.
pub(crate) fn find_mismatches(
    declarations: Declarations,
    events: &[EventRecord],
    retries: &mut [Retry],
) {
    let (mut samples, mut refusals) = (BTreeMap::<_, usize>::new(), BTreeSet::new());
    for end in events.iter().filter(|it| it.kind == Kind::Fail) {
        let pattern = error_pattern(&end.error);
        if declarations.of(&end.function).effect != Effect::CompareAndSet {
            refusals.insert(pattern);
        } else if matches!(end.value.as_items(), Some([old, new]) if old == new) {
            *samples.entry(pattern).or_default() += 1;
        }
    }
    for retry in retries.iter() {
        if let (Reply::Failure(error), None) = (
            &retry.attempt.reply,
            retry.failed_comparison(declarations, events),
        ) {
            refusals.insert(error_pattern(error));
        }
    }
    samples.retain(|pattern, count| *count >= MISMATCH_SAMPLES && !refusals.contains(pattern));

    for retry in retries {
        if let Some(error) = retry.failed_comparison(declarations, events)
            && samples.contains_key(&error_pattern(error))
        {
            retry.attempt.reply = Reply::Mismatch(error.clone());
        }
    }
}

/// Gives each retried operation the outcome of all its attempts. That moves completions, so `marks` are positions in the
/// history that must stay between the same other events.
pub(crate) fn merge(events: &mut Vec<EventRecord>, retries: &mut [Retry], marks: &mut [usize]) {
    let mut later = Vec::new();
    for retry in retries {
        let mut earlier = events.iter().take(retry.completion).rev();
        let process = events.get(retry.completion).map(|it| it.process);
        let began_ns = earlier
            .find(|it| Some(it.process) == process)
            .and_then(|it| it.time_ns);
        let Some(end) = events.get_mut(retry.completion) else {
            continue;
        };
        match (end.kind, &retry.attempt.reply) {
            (Kind::Info, Reply::Result(value)) => {
                (end.kind, end.value, end.error) = (Kind::Ok, value.clone(), Value::Nil);
                end.time_ns = Some(retry.attempt.ended_ns);
                later.push(retry.completion);
            }
            (Kind::Ok, Reply::Mismatch(error)) => {
                let error = Value::text(&format!("succeeded, but its retry failed: {error}"));
                (end.kind, end.error) = (Kind::Fail, error);
                retry.overturned_ns = began_ns;
            }
            _ => {}
        }
    }

    // Such a client has made no other call, so its completion can move. Among equal times it goes last, which claims least.
    later.sort_unstable();
    for mark in marks.iter_mut() {
        *mark -= later.partition_point(|it| it < mark);
    }
    let moved = Vec::from_iter(later.into_iter().rev().map(|it| events.remove(it)));
    for end in moved {
        let is_earlier =
            |it: &EventRecord| it.time_ns <= end.time_ns && it.process != Process::Nemesis;
        let position = events.iter().rposition(is_earlier).map_or(0, |it| it + 1);
        let faults = events[position..]
            .iter()
            .take_while(|it| it.time_ns < end.time_ns);
        let position = position + faults.count();
        events.insert(position, end);
        for mark in marks.iter_mut().filter(|it| position <= **it) {
            *mark += 1;
        }
    }
}

/// Lists the last retries of a key that were answered before a time. If a mismatch has replaced a success until then, only
/// such retries are listed.
pub(crate) fn sentences(retries: &[Retry], key: &Value, before_ns: u64) -> Vec<String> {
    let of_key = retries.iter().rev().filter(|it| it.key == *key);
    let is_cause = |it: &Retry| it.overturned_ns.is_some_and(|at| at <= before_ns);
    let has_cause = of_key.clone().any(is_cause);
    let relevant = of_key.filter(|it| {
        if has_cause {
            is_cause(it)
        } else {
            it.attempt.ended_ns <= before_ns
        }
    });
    let sentences = relevant.filter_map(|Retry { request, attempt, .. }| {
        let outcome = match &attempt.reply {
            Reply::Result(_) => "succeeded".to_owned(),
            Reply::Mismatch(error) => format!("was told that it had failed ({error})"),
            Reply::Unknown => "had an unknown outcome".to_owned(),
            Reply::Failure(_) => return None,
        };
        let (node, seconds) = (&attempt.node, attempt.ended_ns as f64 / 1e9);
        Some(format!("{request} was sent again with the same ids, to {node}, and {outcome} at {seconds:.3} s."))
    });

    let mut sentences = Vec::from_iter(sentences.take(LISTED_MAX));
    sentences.reverse();
    sentences.extend(has_cause.then(|| OVERTURNED.to_owned()));
    sentences
}
