//! Judges a history of typed operations, and says what the specification would have returned.

use tribunal_histories::{
    BuildOptions, EventRecord, History, Kind, Operation, Outcome, Process, ProcessReuse, Value,
};

use super::Spec;
use super::typed::{SharedTables, Typed, lock};
use crate::linearizability::judge_described;
use crate::model::any::AnyModel;
use crate::request::{CheckError, CheckRequest, Limits, Stop, nothing_to_check};
use crate::verdict::{Core, Counterexample, Evidence, Judgement, Verdict, guarded};

/// The name of the checker in verdicts.
const NAME: &str = "specification";

/// The limit of the search for the expected result, which only adds a sentence.
const EXPECTED_STATES_MAX: u64 = 200_000;

/// Returns the history of records that were taken from one.
pub(super) fn rebuilt(records: Vec<EventRecord>) -> History {
    let options = BuildOptions {
        process_reuse: ProcessReuse::Allow,
        ..BuildOptions::default()
    };
    History::from_records(records, options).expect("it was a history before")
}

/// Returns the history that is judged. Parts are its keys only if all operations have one.
pub(super) fn by_parts(mut records: Vec<EventRecord>) -> History {
    let is_whole = |event: &EventRecord| event.process != Process::Nemesis && event.key.is_nil();
    if records.iter().any(is_whole) {
        records.iter_mut().for_each(|event| event.key = Value::Nil);
    }
    rebuilt(records)
}

/// Writes an operation with its result, if it has one: `Get(7) → None`.
pub(super) fn describe(history: &History, operation: &Operation) -> String {
    let (op, ret) = (
        history.value(operation.input),
        history.value(operation.output),
    );
    let op = op.as_name().unwrap_or_default();
    match ret.as_name() {
        Some(ret) if operation.outcome == Outcome::Ok && ret != "()" => format!("{op} → {ret}"),
        _ => op.to_owned(),
    }
}

/// Judges a history whose values are names of the tables.
pub(super) fn judge<S: Spec>(
    history: &History,
    tables: &SharedTables<S>,
    limits: Limits,
    stop: Stop<'_>,
) -> Verdict {
    let model = AnyModel::new(Typed::<S>(tables.clone()));
    let last_result = |names: &[Value]| {
        let op = |name: &Value| lock(tables).ops.named(name.as_name()?).cloned();
        let mut state = S::default();
        let results = names.iter().map(|name| Some(state.apply(&op(name)?)));
        Some(format!("{:?}", results.last()??))
    };
    judge_erased(&model, history, limits, stop, &last_result)
}

/// Applies named operations to the initial state, and returns the text of the last result.
type LastResult<'a> = &'a dyn Fn(&[Value]) -> Option<String>;

fn judge_erased(
    model: &AnyModel,
    history: &History,
    limits: Limits,
    stop: Stop<'_>,
    last_result: LastResult<'_>,
) -> Verdict {
    if history.is_empty() {
        return nothing_to_check(NAME);
    }

    let judged = guarded(NAME, || {
        let describe = |operation: &_| describe(history, operation);
        let mut verdict = judge_described(model, history, &request(limits), stop, &describe)?;
        if let Judgement::Invalid {
            counterexample: Counterexample::Core(core),
        } = &verdict.judgement
            && let Some(sentence) = expected(model, history, core, stop, last_result)
        {
            // The last sentence about a core says whether it is minimal.
            let place = verdict.sentences.len() - 1;
            verdict.sentences.insert(place, sentence);
        }
        Ok(verdict)
    });
    judged.unwrap_or_else(|error: CheckError| {
        Verdict::unknown(NAME, error.to_string(), vec!["the whole history".into()])
    })
}

fn request(limits: Limits) -> CheckRequest {
    CheckRequest {
        limits,
        ..CheckRequest::new(NAME)
    }
}

/// Says what the impossible operation of a core could have returned. For that, the history up to its completion is
/// linearized without its result.
fn expected(
    model: &AnyModel,
    history: &History,
    core: &Core,
    stop: Stop<'_>,
    last_result: LastResult<'_>,
) -> Option<String> {
    let wrong = history.operation(core.impossible)?;
    let mut records = Vec::new();
    for (position, event) in history.records().enumerate().take(wrong.returned? + 1) {
        let end = history.pair(position).map(|end| history.record(end).kind);
        let has_failed = event.kind == Kind::Fail || end == Some(Kind::Fail);
        if event.process != Process::Nemesis && event.key == core.key && !has_failed {
            records.push(event);
        }
    }
    records.last_mut()?.value = Value::Nil;
    let prefix = rebuilt(records);

    let limits = Limits {
        states_max: EXPECTED_STATES_MAX,
        ..Limits::default()
    };
    let verdict = judge_described(model, &prefix, &request(limits), stop, &|_| String::new());
    let Judgement::Valid {
        evidence: Evidence::Linearization { orders },
    } = verdict.ok()?.judgement
    else {
        return None;
    };

    let invoked = prefix.pair(prefix.len() - 1)?;
    let order = &orders.first()?.operations;
    let place = order.iter().position(|other| *other as usize == invoked)?;
    let name = |position: &u32| prefix.record(*position as usize).value;
    let expected = last_result(&order[..=place].iter().map(name).collect::<Vec<_>>())?;

    let (op, ret) = (history.value(wrong.input), history.value(wrong.output));
    Some(format!(
        "In a legal order of the operations so far, the Spec returns {expected} for {}, not {}.",
        op.as_name()?,
        ret.as_name()?
    ))
}
