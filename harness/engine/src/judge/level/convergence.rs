//! Judges the *settled* reads: the last ones of each key at each replica, after the run has waited for them to agree.
//!
//! Their completions have a field such as `"settled":"n2"`, so the history alone is enough to judge them again.

use std::collections::BTreeMap;

use tribunal_checkers::Verdict;
use tribunal_checkers::transactions::level::Precedence;
use tribunal_histories::{EventRecord, History, Operation, Value};

use super::{DIVERGENCE, LOST_WRITE, Objects};
use crate::judge::anomaly::decisive;

const FIELD: &str = "settled";

/// The most characters of a value in a sentence.
const VALUE_MAX: usize = 40;

/// Marks the completion of a read at a node as settled.
pub fn mark(completion: &mut EventRecord, node: &str) {
    completion.extra = Value::map([(Value::text(FIELD), Value::text(node))]);
}

/// Returns whether settled reads have made a verdict invalid.
pub fn is_violated(verdict: &Verdict) -> bool {
    matches!(
        decisive(verdict).signature.as_deref(),
        Some(LOST_WRITE | DIVERGENCE)
    )
}

/// Returns the node of a settled read.
pub(crate) fn node_of(history: &History, read: &Operation) -> Option<String> {
    Some(
        history
            .other_field(read.returned?, FIELD)?
            .as_name()?
            .to_owned(),
    )
}

pub(super) fn was_checked(history: &History) -> bool {
    history
        .operations()
        .any(|it| node_of(history, &it).is_some())
}

/// Returns the verdict on a lost write, or else on replicas that differ, if there is either.
pub(super) fn violation(objects: &Objects<'_>, order: Precedence) -> Option<Verdict> {
    let history = objects.history;
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    for read in objects.reads().filter(|it| node_of(history, it).is_some()) {
        by_key
            .entry(history.value(read.key))
            .or_default()
            .push(read);
    }

    let objects = objects.before(by_key.values().flatten().map(|it| it.invoked).max()?)?;
    let verdicts = by_key
        .iter()
        .filter_map(|(key, reads)| of_key(&objects, key, reads, order));
    verdicts.min_by_key(|it| it.signature.as_deref() != Some(LOST_WRITE))
}

fn of_key(
    objects: &Objects<'_>,
    key: &Value,
    reads: &[Operation],
    order: Precedence,
) -> Option<Verdict> {
    let history = objects.history;
    let states = Vec::from_iter(reads.iter().map(|it| history.value(it.output)));
    if objects.has_converged(key, &states, order) {
        return None;
    }

    let missed = |read: &Operation| objects.missed_update(key, &history.value(read.output), order);
    let result = |read: &Operation| brief(&history.value(read.output));
    let Some(right) = reads.iter().find(|it| missed(it).is_none()) else {
        // The replica that has come furthest shows what all of them lack.
        let read = reads
            .iter()
            .max_by_key(|it| missed(it).map(|it| it.invoked))?;
        let write = missed(read)?;
        let sentences = vec![
            format!(
                "lost write: {} returned {} after {} had completed",
                request(history, read),
                result(read),
                request(history, &write)
            ),
            format!(
                "Nothing replaced that update, but {} no node returned it.",
                later(history, &write, read)
            ),
        ];
        return Some(objects.refuted(LOST_WRITE, *read, &[write], sentences));
    };

    let wrong = reads
        .iter()
        .filter(|it| it.output != right.output)
        .max_by_key(|it| missed(it).is_some())?;
    let write = missed(wrong);
    let (node, other) = (node_of(history, wrong)?, node_of(history, right)?);
    let reason = match &write {
        Some(write) => format!(
            "{} was acknowledged, but {} {node} still lacked it.",
            request(history, write),
            later(history, write, wrong)
        ),
        None => "The updates allow either value, but the replicas never agreed on one.".to_owned(),
    };
    let headline = format!(
        "divergence: in the end, {} returned {} at {node}, but {} at {other}",
        request(history, wrong),
        result(wrong),
        result(right)
    );
    let others = Vec::from_iter(write.into_iter().chain([*right]));
    Some(objects.refuted(DIVERGENCE, *wrong, &others, vec![headline, reason]))
}

/// Says how long after an update a read began.
fn later(history: &History, write: &Operation, read: &Operation) -> String {
    match [write, read].map(|it| history.record(it.invoked).time_ns) {
        [Some(from), Some(to)] => format!("{:.0} s later", to.saturating_sub(from) as f64 / 1e9),
        _ => "in the end".to_owned(),
    }
}

/// Describes an invocation, as in `write x 5`.
fn request(history: &History, operation: &Operation) -> String {
    let arguments = [operation.key, operation.input]
        .into_iter()
        .filter(|it| !it.is_nil());
    let mut words = vec![history.function(operation.function).to_owned()];
    words.extend(arguments.map(|it| brief(&history.value(it))));
    words.join(" ")
}

/// Returns the end of a value, which is where lists differ.
fn brief(value: &Value) -> String {
    let text = value
        .as_name()
        .map_or_else(|| value.to_string(), |it| it.escape_debug().to_string());
    match text.char_indices().nth_back(VALUE_MAX) {
        Some((start, _)) => format!("…{}", &text[start..]),
        None => text,
    }
}
