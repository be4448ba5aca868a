//! Checks reports of etcd's own robustness tests: see [`Etcd`].
//!
//! The reader of these reports translates requests for one key to operations of a key-value store, but keeps the full
//! requests and responses. This checker judges the latter. All keys are one object, because they share their revisions.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use rustc_hash::FxHashSet;
use tribunal_histories::{History, Operation, Outcome, Process, SortedMap, Value};

use crate::linearizability;
use crate::model::{
    Etcd, MADE, Misfit, Model, PastRead, Recorded, changed, puts, revision_told, seen,
};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Answer, Counterexample, Evidence, Judgement, Verdict};
use crate::wording::counted;

/// The fields with the full request and the full response.
pub(crate) const FIELDS: &[&str] = &["request", "response"];

/// Judges the requests in a report.
pub(crate) fn check(
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let whole = whole_requests(history);
    if let Some(operation) = whole
        .operations()
        .find(|one| whole.value(one.input).is_nil())
    {
        let checker = (Etcd::NAME, Etcd::OPERATIONS);
        return Err(CheckError::misfit(
            checker,
            history,
            &operation,
            Misfit::Function,
        ));
    }

    let whole = with_revisions_made(&whole);
    let mut verdict = linearizability::check::<Etcd>(&whole, request, stop)?;
    // For example, revision 5 was seen, but the reported requests can only have made three revisions. So reports of
    // other clients are missing, and the store is not to blame.
    let missing = changes_of_others(&whole);
    if verdict.answer() == Answer::Invalid
        && missing > 0
        && let Some(headline) = verdict.sentences.first_mut()
    {
        *headline += &format!(
            "; at least {} missing from the history (are the reports of all clients included?)",
            counted(missing, "revision is", "revisions are")
        );
    }
    Ok(past_reads(&whole, &verdict).unwrap_or(verdict))
}

/// Adds the revisions that requests without an answer have made, as far as others show them.
///
/// Every change makes one revision. For example, the answers to some changes have the revisions 2, 3 and 5, and a read
/// finds the value of a lost put at revision 4. Then that put made revision 4, and no other lost request had any
/// effect.
fn with_revisions_made(history: &History) -> History {
    let (mut answered, mut values) = (BTreeSet::new(), BTreeMap::new());
    let (mut last, mut lost) = (1, Vec::new());
    for operation in history.operations() {
        let request = history.value(operation.input);
        if operation.outcome == Outcome::Info {
            lost.push((operation.invoked, request));
            continue;
        }
        let response = history.value(operation.output);
        let (revision, _) = revision_told(&request, &response);
        last = last.max(revision);
        if changed(&request, &response) {
            answered.insert(revision);
        }
        for (revision, value) in seen(&response) {
            values
                .entry(value)
                .or_insert_with(BTreeSet::new)
                .insert(revision);
        }
    }

    // A revision is explained if its change was answered, or if somebody read its value.
    let shown: FxHashSet<i64> = values.values().flatten().copied().collect();
    let are_all_explained =
        (2..=last).all(|revision| answered.contains(&revision) || shown.contains(&revision));
    let mut made: SortedMap<usize, i64> = SortedMap::new();
    for (position, request) in &lost {
        let values = puts(request)
            .into_iter()
            .filter_map(|value| values.get(&value));
        let mut revisions = values
            .flatten()
            .filter(|revision| !answered.contains(revision));
        match (revisions.next(), revisions.next()) {
            // Only one revision has a value that this request put, so the request made it.
            (Some(revision), None) => _ = made.insert(*position, *revision),
            // Nobody saw what it put, and every revision is explained by other requests. So it changed nothing.
            (None, _) if are_all_explained && revision_told(request, &Value::Nil).1 => {
                _ = made.insert(*position, 0);
            }
            _ => {}
        }
    }

    // The new history has only the events of clients, so their positions change.
    let is_of_client = |position: &usize| history.events()[*position].process() != Process::Nemesis;
    let mut positions = (0..history.len()).filter(is_of_client);
    let told = history.partitioned_by(|event| {
        let revision = positions.next().and_then(|position| made.get(&position));
        if let (Some(revision), Value::Map(fields)) = (revision, &event.value) {
            let made = (Value::text(MADE), Value::Int(*revision));
            event.value = Value::map(fields.iter().cloned().chain([made]));
        }
        Ok::<_, Infallible>(())
    });
    match told {
        Ok(told) => told,
        Err((_, never)) => match never {},
    }
}

/// Counts the changes that the revisions show but that no operation can have made. They belong to clients whose reports
/// are missing.
fn changes_of_others(history: &History) -> i64 {
    let (mut last, mut changes) = (1, 0);
    for operation in history.operations() {
        let (request, response) = (
            history.value(operation.input),
            history.value(operation.output),
        );
        let (revision, may_change) = revision_told(&request, &response);
        last = last.max(revision);
        changes += i64::from(may_change);
    }
    last - 1 - changes
}

/// Compares reads of past revisions with the state of the store at that revision, in the order that was found. Returns
/// a verdict if a read is wrong.
fn past_reads(history: &History, verdict: &Verdict) -> Option<Verdict> {
    let Judgement::Valid {
        evidence: Evidence::Linearization { orders },
    } = &verdict.judgement
    else {
        return None;
    };
    let of_read = |operation: Operation| {
        let (request, response) = (
            history.value(operation.input),
            history.value(operation.output),
        );
        Some((operation, PastRead::of(&request, &response)?))
    };
    let reads: Vec<_> = history.operations().filter_map(of_read).collect();
    if reads.is_empty() {
        return None;
    }

    // Repeats the order, and keeps the state at each revision that somebody has read.
    let wanted: FxHashSet<i64> = reads.iter().map(|(_, read)| read.revision).collect();
    let mut state = Etcd.initial();
    let mut states = SortedMap::new();
    states.insert(state.revision(), state.clone());
    for position in orders.iter().flat_map(|order| &order.operations) {
        let operation = history.operation(*position as usize)?;
        let recorded = Recorded::of(history, &operation, operation.outcome != Outcome::Info);
        let op = match operation.outcome {
            Outcome::Fail => Etcd.failed(&recorded),
            Outcome::Ok | Outcome::Info => Etcd.operation(&recorded),
        };
        state = Etcd.step(&state, &op.ok()??)?;
        if wanted.contains(&state.revision()) {
            states
                .entry(state.revision())
                .or_insert_with(|| state.clone());
        }
    }

    let is_wrong = |(_, read): &&(Operation, PastRead)| {
        let then = states.get(&read.revision);
        then.is_some_and(|then| !read.is_right(then))
    };
    let (operation, read) = reads.iter().find(is_wrong)?;
    let headline = format!(
        "client {}'s read at revision {} does not match the store at that revision",
        operation.process, read.revision
    );
    // If some changes have an unknown outcome, another one may have made that revision.
    if history.operations().any(|one| one.outcome == Outcome::Info) {
        let left = vec![format!("the store at revision {}", read.revision)];
        return Some(Verdict::unknown(Etcd::NAME, headline, left));
    }
    let because =
        "Every change reports its revision, so the state at each revision is known.".to_owned();
    let counterexample = Counterexample::Contradiction {
        key: Value::Nil,
        operations: vec![operation.invoked],
    };
    Some(Verdict::refuted(
        Etcd::NAME,
        counterexample,
        vec![headline, because],
    ))
}

/// Rewrites the history for the model: the values are full requests and responses, and there is only one object.
fn whole_requests(history: &History) -> History {
    let whole = history.partitioned_by(|event| {
        event.key = Value::Nil;
        event.value = match &event.extra {
            Value::Map(fields) => {
                let mut fields = fields.iter();
                let found = fields
                    .find(|(name, _)| name.as_name().is_some_and(|name| FIELDS.contains(&name)));
                found.map(|(_, value)| value.clone()).unwrap_or_default()
            }
            _ => Value::Nil,
        };
        Ok::<_, Infallible>(())
    });
    match whole {
        Ok(whole) => whole,
        Err((_, never)) => match never {},
    }
}
