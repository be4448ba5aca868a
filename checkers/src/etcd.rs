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

/// The states for each event that are searched only to explain a violation that the watches have proved.
const EXPLANATION_STATES: u64 = 100;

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

    let mut verdict = judge(history, &whole, request, stop)?;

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

/// Collects the reads of earlier revisions and the watches, with the name of each watch.
///
/// # Errors
/// The guarantee that a watch violates by itself.
fn witnesses(history: &History, whole: &History) -> Result<(Witnesses, Vec<String>), String> {
    let positions =
        (0..history.len()).filter(|at| history.events()[*at].process() == Process::Nemesis);
    let watches: Vec<_> = positions
        .filter_map(|at| Some((at, history.other_field(at, WATCH)?)))
        .collect();
    let marks_creations = watches
        .iter()
        .any(|(_, watch)| Watch::marks_creations(watch));

    let (mut witnesses, mut names) = (Witnesses::default(), Vec::new());
    for (position, watch) in watches {
        let name = format!(
            "a watch of {}",
            short(&history.value(history.events()[position].value))
        );
        witnesses.watches.push(
            Watch::of(&watch, marks_creations)
                .map_err(|violation| format!("{name} {violation}"))?,
        );
        names.push(name);
    }
    for operation in whole.operations() {
        if let Some(op) = op_of(whole, &operation) {
            witnesses.add_read(operation.invoked, &op);
        }
    }
    Ok((witnesses, names))
}

/// Judges the requests together with their witnesses.
fn judge(
    history: &History,
    whole: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    const UNMATCHED: &str =
        "no linearization matches all watches and all reads of earlier revisions";

    let model = model_of::<InformedEtcd>(request)?;
    let (witnesses, names) = match witnesses(history, whole) {
        Ok((witnesses, names)) => (Arc::new(witnesses), names),
        Err(violation) => return Ok(refuted(violation, None)),
    };

    // The witnesses tell which lost requests have made the revisions, so the search begins with them.
    let has_lost = whole.operations().any(|one| one.outcome == Outcome::Info);
    let is_informed =
        has_lost && !witnesses.is_empty() && witnesses.wrong_read(&Etcd.initial()).is_none();
    let mut request = request.clone();
    let informed = is_informed
        .then(|| judge_informed(whole, &witnesses, &request, stop))
        .transpose()?;
    match informed {
        Some(verdict) if verdict.answer() == Answer::Valid => return Ok(verdict),
        Some(ref verdict) if verdict.answer() == Answer::Invalid => {
            request.limits.states_max = request
                .limits
                .states_max
                .min(EXPLANATION_STATES * whole.len() as u64);
        }
        _ => {}
    }

    let describe = |operation: &Operation| describe(history, whole, operation);
    let verdict = linearizability::judge_described(&model, whole, &request, stop, &describe)?;
    let found = match &verdict.judgement {
        Judgement::Valid {
            evidence: Evidence::Linearization { orders },
        } => {
            let order = orders.iter().flat_map(|order| &order.operations).copied();
            mismatch(whole, order, &witnesses, &names)
        }
        _ => None,
    };

    let refutation = match (informed, found) {
        (None, Some((headline, read))) => refuted(headline, read),
        (Some(informed), Some(_)) if informed.answer() == Answer::Unknown => return Ok(informed),
        (Some(_), Some((headline, read))) => {
            let mut refutation = refuted(UNMATCHED.to_owned(), read);
            refutation.sentences.push(format!(
                "In one that explains the other operations, {headline}."
            ));
            refutation
        }
        (Some(informed), None)
            if (informed.answer(), verdict.answer()) == (Answer::Invalid, Answer::Unknown) =>
        {
            refuted(UNMATCHED.to_owned(), None)
        }
        (_, None) => return Ok(verdict),
    };
    Ok(refutation.with_statistics(verdict.statistics))
}

/// Searches for an order that matches all witnesses.
fn judge_informed(
    whole: &History,
    witnesses: &Arc<Witnesses>,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let extended = reaching(whole, witnesses.last_event());
    let model = AnyModel::new(InformedEtcd::with(Arc::clone(witnesses)));
    let mut verdict = linearizability::judge(&model, &extended, request, stop)?;

    // The operation that `reaching` has added is not a part of the report.
    if let Judgement::Valid {
        evidence: Evidence::Linearization { orders },
    } = &mut verdict.judgement
    {
        for order in orders {
            order
                .operations
                .retain(|position| (*position as usize) < whole.len());
        }
        verdict.statistics.operations -= 1;
        verdict.sentences = vec![format!(
            "linearizable: found and verified a linearization of {} that matches all watches and reads of earlier revisions",
            counted(verdict.statistics.operations, "operation", "operations")
        )];
    }
    Ok(verdict)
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

fn refuted(headline: String, read: Option<usize>) -> Verdict {
    let counterexample = Counterexample::Contradiction {
        key: Value::Nil,
        operations: read.into_iter().collect(),
    };
    Verdict::refuted(Etcd::NAME, counterexample, vec![headline])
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
