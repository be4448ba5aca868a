//! Checks a generator of identifiers: no two calls may return the same one.
//!
//! After `jepsen.checker/unique-ids`.

use rustc_hash::FxHashMap;
use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape};
use crate::plain::by_key::walk;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording;

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).without_initial();
const NAME: &str = "unique-ids";
const ABOUT: &str = "An ID generator. No two results may be equal.";
const OPERATIONS: &[Shape] = &[Shape::new(&["generate"], "", "id")];

/// Judges all calls, whatever their keys are.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut given: FxHashMap<Value, Operation> = FxHashMap::default();
    let mut operations = 0;
    let ended = walk((NAME, OPERATIONS), history, stop, |operation| {
        if history.function(operation.function) != "generate" {
            return Err(Misfit::Function);
        }
        operations += 1;
        // An identifier that nobody received may be used again.
        if operation.outcome != Outcome::Ok {
            return Ok(None);
        }
        let id = history.value(operation.output);
        if id.is_nil() {
            return Err(Misfit::Output);
        }
        let first = given.insert(id.clone(), operation);
        Ok(first.map(|first| {
            let verdict = refuted(&id, &first, &operation);
            verdict.with_statistics(Statistics::of_object(operations))
        }))
    })?;
    if let Some(verdict) = ended {
        return Ok(verdict);
    }

    let verdict = match given.len() {
        0 => {
            let why = "no call succeeded, so there are no IDs to compare";
            Verdict::unknown(NAME, why, Vec::new())
        }
        count => {
            let sentence = format!("no duplicates among {}", wording::count(count, "ID"));
            Verdict::observed(NAME, count, vec![sentence])
        }
    };
    Ok(verdict.with_statistics(Statistics::of_object(operations)))
}

fn refuted(id: &Value, first: &Operation, second: &Operation) -> Verdict {
    let (one, two) = (first.process, second.process);
    let sentences = vec![
        format!("the ID {id} was generated twice"),
        format!("Client {one} and later client {two} both received {id}, but IDs must be unique."),
    ];
    let operations = vec![first.invoked, second.invoked];
    Verdict::contradiction(NAME, Value::Nil, operations, sentences)
}
