//! Checks reports of etcd's own robustness tests: see [`Etcd`].
//!
//! The reader of these reports translates requests for one key to operations of a key-value store, but keeps the full
//! requests and responses. This checker judges the latter. All keys are one object, because they share their revisions.

use std::convert::Infallible;
use std::sync::Arc;

use tribunal_histories::{
    BuildOptions, EventRecord, History, Kind, Operation, Order, Outcome, Process, ProcessReuse,
    Value,
};

use crate::linearizability::{self, model_of};
use crate::model::any::AnyModel;
use crate::model::{
    Etcd, EtcdOp, EtcdState, InformedEtcd, Misfit, Model, Recorded, Watch, Witnesses,
};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Answer, Counterexample, Evidence, Judgement, Verdict};
use crate::wording::{counted, short};

/// The fields with the full request and the full response.
pub(crate) const FIELDS: &[&str] = &["request", "response"];

/// The field with a watch and its responses, in an event that belongs to no client.
const WATCH: &str = "watch";

/// Judges the requests and watches in a report.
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

    let model = model_of::<InformedEtcd>(request)?;
    let describe = |operation: &Operation| describe(history, &whole, operation);
    let verdict = linearizability::judge_described(&model, &whole, request, stop, &describe)?;
    let mut verdict = match verdict.answer() {
        Answer::Invalid => verdict,
        Answer::Valid | Answer::Unknown => with_witnesses(history, &whole, verdict, request, stop)?,
    };

    // For example, revision 5 was seen, but the reported requests can only have made three revisions. So reports of
    // other clients may be missing, and the store may not be to blame.
    let missing = changes_of_others(&whole);
    if verdict.answer() == Answer::Invalid && missing > 0 {
        let missing = counted(missing, "revision was", "revisions were");
        verdict.sentences[0] += &format!(
            "; at least {missing} made by no request (are the reports of all clients included?)"
        );
    }
    Ok(verdict)
}

/// Writes an operation as one of a key-value store, with the revision in its response: `get "a" → "7" (revision 3)`.
fn describe(history: &History, whole: &History, operation: &Operation) -> String {
    let plain = history.operation(operation.invoked).unwrap_or(*operation);
    let mut text = linearizability::describe(history, &plain);
    if !plain.key.is_nil() {
        text += &format!(" on {}", short(&history.value(plain.key)));
    }
    match op_of(whole, operation).map(|op| op.revision()) {
        Some(revision @ 1..) => format!("{text} (revision {revision})"),
        _ => text,
    }
}

fn op_of(whole: &History, operation: &Operation) -> Option<EtcdOp> {
    let recorded = Recorded::of(whole, operation, operation.outcome != Outcome::Info);
    Etcd.operation(&recorded).ok()?
}

/// Counts the revisions that responses show but that no request can have made.
fn changes_of_others(whole: &History) -> i64 {
    let (mut last, mut changes) = (1, 0);
    for op in whole
        .operations()
        .filter_map(|operation| op_of(whole, &operation))
    {
        last = last.max(op.revision());
        changes += i64::from(op.may_write());
    }
    last - 1 - changes
}

/// Adds the reads of earlier revisions and the watches to the verdict on the other operations.
fn with_witnesses(
    history: &History,
    whole: &History,
    verdict: Verdict,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut witnesses = Witnesses::default();
    let mut names = Vec::new();
    for position in
        (0..history.len()).filter(|at| history.events()[*at].process() == Process::Nemesis)
    {
        let Some(watch) = history.other_field(position, WATCH) else {
            continue;
        };
        let name = format!(
            "a watch of {}",
            short(&history.value(history.events()[position].value))
        );
        match Watch::of(&watch) {
            Ok(watch) => witnesses.watches.push(watch),
            Err(violation) => return Ok(refuted(format!("{name} {violation}"), None, &verdict)),
        }
        names.push(name);
    }
    for operation in whole.operations() {
        if let Some(op) = op_of(whole, &operation) {
            witnesses.add_read(operation.invoked, &op);
        }
    }

    let Judgement::Valid {
        evidence: Evidence::Linearization { orders },
    } = &verdict.judgement
    else {
        return Ok(verdict);
    };
    let order = orders.iter().flat_map(|order| &order.operations).copied();
    let Some((headline, read)) = mismatch(whole, order, &witnesses, &names) else {
        return Ok(verdict);
    };

    // In another order, other lost requests may have made the revisions.
    let has_lost = whole.operations().any(|one| one.outcome == Outcome::Info);
    if has_lost && witnesses.wrong_read(&Etcd.initial()).is_none() {
        let extended = reaching(whole, witnesses.last_event());
        let model = AnyModel::new(InformedEtcd::with(Arc::new(witnesses)));
        let mut informed = linearizability::judge(&model, &extended, request, stop)?;
        if let Judgement::Valid {
            evidence: Evidence::Linearization { orders },
        } = &mut informed.judgement
        {
            for order in orders {
                order
                    .operations
                    .retain(|position| (*position as usize) < whole.len());
            }
            return Ok(Verdict {
                judgement: informed.judgement,
                ..verdict
            });
        }
        if informed.answer() == Answer::Unknown {
            return Ok(informed);
        }
        let mut verdict = refuted(
            "no linearization matches all watches and all reads of earlier revisions".to_owned(),
            read,
            &verdict,
        );
        verdict.sentences.push(format!(
            "In one that explains the other operations, {headline}."
        ));
        return Ok(verdict);
    }
    Ok(refuted(headline, read, &verdict))
}

/// Repeats an order, and describes the first witness that it contradicts. Also returns its position if it is a read.
fn mismatch(
    whole: &History,
    order: impl Iterator<Item = u32>,
    witnesses: &Witnesses,
    names: &[String],
) -> Option<(String, Option<usize>)> {
    if witnesses.is_empty() {
        return None;
    }
    let wrong_read = |state: &EtcdState| {
        let read = whole.operation(witnesses.wrong_read(state)?.position)?;
        let (client, revision) = (read.process, state.revision());
        let headline = format!(
            "client {client}'s read at revision {revision} does not match the store at that revision"
        );
        Some((headline, Some(read.invoked)))
    };

    let mut state = Etcd.initial();
    if let Some(wrong) = wrong_read(&state) {
        return Some(wrong);
    }
    for op in order.filter_map(|position| op_of(whole, &whole.operation(position as usize)?)) {
        let after = Etcd.step(&state, &op).expect("the order was verified");
        if after.revision() > state.revision() {
            if let Some(watch) = witnesses.wrong_watch(&state, &after) {
                let (name, revision) = (&names[watch], after.revision());
                return Some((
                    format!("{name} did not deliver exactly the changes of revision {revision}"),
                    None,
                ));
            }
            if let Some(wrong) = wrong_read(&after) {
                return Some(wrong);
            }
        }
        state = after;
    }
    let last = witnesses.last_event();
    (last > state.revision()).then(|| {
        (
            format!("a watch delivered a change at revision {last}, which no request made"),
            None,
        )
    })
}

/// Returns a history whose last operation requires the store to have reached a revision, as a watch has seen.
fn reaching(whole: &History, revision: i64) -> History {
    let reached = Value::map([
        ("Type".into(), "reached".into()),
        ("Revision".into(), revision.into()),
    ]);
    let last = [Kind::Invoke, Kind::Ok].map(|kind| {
        EventRecord::new(
            Process::named(WATCH),
            kind,
            WATCH,
            Value::Nil,
            reached.clone(),
        )
    });
    let options = BuildOptions {
        order: Order::File,
        process_reuse: ProcessReuse::Allow,
    };
    History::from_records(whole.records().chain(last), options).expect("it was a history before")
}

fn refuted(headline: String, read: Option<usize>, others: &Verdict) -> Verdict {
    let counterexample = Counterexample::Contradiction {
        key: Value::Nil,
        operations: read.into_iter().collect(),
    };
    Verdict::refuted(Etcd::NAME, counterexample, vec![headline]).with_statistics(others.statistics)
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
