//! Judges histories with a checker that is given by name.

mod registry;

use tribunal_histories::{History, Outcome, ProcessReuse};

use crate::linearizability::follow::Follow;
use crate::linearizability::{self, Describe, describe};
use crate::model::Model;
use crate::model::any::AnyModel;
use crate::request::nothing_to_check;
use crate::verdict::{Answer, Core, Counterexample, Judgement, Verdict, guarded};

pub use crate::entry::CheckerEntry;
pub use crate::request::{CheckError, CheckRequest, Limits, Stop};
use registry::entry_of;
pub use registry::registry;

/// Judges linearizability while a history grows.
///
/// # Errors
/// If there is no such checker, if it can only judge complete histories, or if the initial value does not fit.
pub fn follower(
    request: &CheckRequest,
    process_reuse: ProcessReuse,
) -> Result<Box<dyn Follow>, CheckError> {
    let entry = entry_of(request)?;
    let follow = entry.follow.filter(|_| request.isolation.is_none());
    let follow = follow.ok_or(CheckError::WholeOnly {
        checker: entry.name,
    })?;
    follow(request, process_reuse)
}

/// Judges a history.
///
/// # Errors
/// If there is no such checker, or if operations or the initial value do not fit.
pub fn check_history(
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let entry = entry_of(request)?;
    if history.operations().next().is_none() {
        return Ok(nothing_to_check(entry.name));
    }
    guarded(entry.name, || entry.judge(history, request, stop))
}

/// Returns the state of an object after each wanted operation of an order, as text. The order has operations on one
/// key, by the positions of their invocations. Returns nothing if the checker has no model.
pub fn states_along(
    history: &History,
    request: &CheckRequest,
    order: &[usize],
    is_wanted: &dyn Fn(usize) -> bool,
) -> Vec<(usize, String)> {
    let make = entry_of(request).ok().and_then(|entry| entry.model);
    let model = make.and_then(|make| make(request).ok());
    model.map_or_else(Vec::new, |model| {
        linearizability::states::along(&model, history, order, is_wanted)
    })
}

/// Judges a history with your own model, and ignores the checker of the request.
///
/// ```
/// use std::collections::BTreeSet;
///
/// use tribunal_checkers::model::{Misfit, Model, Recorded, Semantics, Shape};
/// use tribunal_checkers::{Answer, CheckRequest, check_by};
/// use tribunal_histories::{BuildOptions, EventRecord, History, Kind, Process, Value};
///
/// /// Lamps that are switched on and off.
/// #[derive(Clone)]
/// struct Lamps;
///
/// impl Model for Lamps {
///     const NAME: &'static str = "lamps";
///     const ABOUT: &'static str = "Lamps by name. All are dark in the beginning.";
///     const OPERATIONS: &'static [Shape] = &[Shape { names: &["on", "off"], input: "lamp", output: "" }];
///     type State = BTreeSet<Value>;
///     type Op = (Value, bool);
///
///     fn new(_: &Value, _: Semantics) -> Result<Self, &'static str> {
///         Ok(Self)
///     }
///     fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Self::Op>, Misfit> {
///         Ok(Some((recorded.input.clone(), recorded.function == "on")))
///     }
///     /// The lamps that are on.
///     fn initial(&self) -> Self::State {
///         BTreeSet::new()
///     }
///     fn step(&self, on: &Self::State, (lamp, goes_on): &Self::Op) -> Option<Self::State> {
///         let mut on = on.clone();
///         let changes = if *goes_on { on.insert(lamp.clone()) } else { on.remove(lamp) };
///         changes.then_some(on)
///     }
///     fn observes_only(&self, _: &Self::Op) -> bool {
///         false
///     }
///     /// The partition: operations on different lamps have nothing to do with each other.
///     fn part<'a>(&self, op: &'a Self::Op) -> Option<&'a Value> {
///         Some(&op.0)
///     }
/// }
///
/// let switch = |function, lamp: &str| {
///     [Kind::Invoke, Kind::Ok]
///         .map(|kind| EventRecord::new(Process::Client(0), kind, function, Value::Nil, lamp.into()))
/// };
/// let judge = |records: Vec<EventRecord>| {
///     let history = History::from_records(records, BuildOptions::default()).unwrap();
///     let verdict = check_by::<Lamps>(&history, &CheckRequest::new(Lamps::NAME), &|| false);
///     verdict.unwrap().answer()
/// };
/// let right = [switch("on", "hall"), switch("on", "stairs"), switch("off", "hall")];
/// assert_eq!(judge(right.concat()), Answer::Valid);
/// let wrong = [switch("on", "hall"), switch("on", "hall")];
/// assert_eq!(judge(wrong.concat()), Answer::Invalid);
/// ```
///
/// # Errors
/// If operations or the initial value do not fit the model.
pub fn check_by<M: Model + 'static>(
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    if history.operations().next().is_none() {
        return Ok(nothing_to_check(M::NAME));
    }
    guarded(M::NAME, || {
        linearizability::check::<M>(history, request, stop)
    })
}

/// Judges a history by this model. [`check_by`] makes the model from the initial value of the request.
///
/// # Errors
/// If operations do not fit the model.
pub fn check_with<M: Model + 'static>(
    model: M,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    if history.operations().next().is_none() {
        return Ok(nothing_to_check(M::NAME));
    }
    let model = AnyModel::new(model);
    guarded(M::NAME, || {
        linearizability::judge(&model, history, request, stop)
    })
}

/// Panics unless a history is linearizable with respect to a model of the [`registry`](registry()). For tests.
///
/// ```
/// use tribunal_checkers::assert_linearizable;
/// use tribunal_histories::{Recorder, Value};
///
/// let recorder = Recorder::new();
/// recorder.invoke("write", Value::Nil, 5).ok(Value::Nil);
/// recorder.invoke("read", Value::Nil, Value::Nil).ok(5);
/// assert_linearizable(&recorder.history(), "register");
/// ```
///
/// # Panics
/// If the history is not linearizable: with the operations that no order explains. If that is unknown: with the reason.
#[track_caller]
pub fn assert_linearizable(history: &History, model: &str) {
    let verdict = match check_history(history, &CheckRequest::new(model), &|| false) {
        Ok(verdict) => unless_idle(history, verdict),
        Err(error) => panic!("{error}"),
    };
    assert_valid(history, &verdict, &|operation| describe(history, operation));
}

/// Makes a valid verdict Unknown if no operation has succeeded, so that a test which never reached its system fails.
pub(crate) fn unless_idle(history: &History, verdict: Verdict) -> Verdict {
    let has_success = || {
        history
            .operations()
            .any(|operation| operation.outcome == Outcome::Ok)
    };
    if verdict.answer() != Answer::Valid || has_success() {
        return verdict;
    }
    Verdict::unknown(verdict.checker, "no operation succeeded", Vec::new())
        .with_statistics(verdict.statistics)
}

/// Panics unless a verdict is valid: with its sentences, and the operations of its core.
#[track_caller]
pub(crate) fn assert_valid(history: &History, verdict: &Verdict, describe: Describe<'_>) {
    let sentences = verdict.sentences.join("\n  ");
    match &verdict.judgement {
        Judgement::Valid { .. } => {}
        Judgement::Unknown { .. } => {
            panic!("could not decide whether the history is linearizable: {sentences}")
        }
        Judgement::Invalid {
            counterexample: Counterexample::Core(core),
        } => {
            panic!("{sentences}\n{}", operations_of(history, core, describe));
        }
        Judgement::Invalid { .. } => panic!("not linearizable: {sentences}"),
    }
}

/// Lists the operations of a core, one per line.
fn operations_of(history: &History, core: &Core, describe: Describe<'_>) -> String {
    let operations = core.operations.iter();
    let operations = operations.filter_map(|position| history.operation(*position));
    let lines = operations.map(|operation| {
        let end = match (operation.returned, operation.outcome) {
            (Some(returned), Outcome::Ok) => format!("completed at event {}", returned + 1),
            (Some(returned), Outcome::Fail) => format!("failed at event {}", returned + 1),
            _ => "outcome unknown".to_owned(),
        };
        format!(
            "  client {}: {} (invoked at event {}, {end})",
            operation.process,
            describe(&operation),
            operation.invoked + 1,
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}
