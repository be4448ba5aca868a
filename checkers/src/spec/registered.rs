//! A specification as a checker with a name, for histories that the simulator or an audit records.
//!
//! In such a history, the variant of an operation is its function, and the rest of its text is its argument:
//!
//! | operation | function | argument |
//! |---|---|---|
//! | `Put(1, 5)` | `Put` | `(1, 5)` |
//! | `Acquire { owner: 2 }` | `Acquire` | `{ owner: 2 }` |
//! | `Get` | `Get` | nil |
//! | `17` | `call` | `17` |

use std::any::{Any, type_name};
use std::sync::{Arc, Mutex};

use tribunal_histories::{Additions, EventRecord, History, Kind, Process, Value};

use super::Spec;
use super::typed::{CALL, SharedTables, lock};
use super::verdict::{by_parts, judge};
use crate::entry::{Check, CheckerEntry, REGISTERED};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::Verdict;

/// A registered specification, with all operations and results that this process has named.
#[derive(Debug)]
pub struct Registered<S: Spec> {
    model: &'static str,
    tables: SharedTables<S>,
}

/// The [`Registered`] value of each specification.
static SPECS: Additions<&'static (dyn Any + Sync)> = Additions::new();

/// Locked while a specification is registered.
static REGISTERING: Mutex<()> = Mutex::new(());

impl<S: Spec> Registered<S> {
    /// Returns the registration of the specification, and registers it first if necessary.
    pub fn get() -> &'static Self {
        let find = || {
            let mut all = SPECS.all().into_iter();
            all.find_map(|spec| (spec as &dyn Any).downcast_ref::<Self>())
        };
        if let Some(known) = find() {
            return known;
        }

        let _alone = lock(&REGISTERING);
        find().unwrap_or_else(|| {
            // A program has few specifications, so they may leak.
            let new = Box::leak(Box::new(Self {
                model: register(type_name::<S>(), check::<S>),
                tables: Arc::default(),
            }));
            SPECS.add([&*new as _]);
            new
        })
    }

    /// Returns the name of its checker.
    pub fn model(&self) -> &'static str {
        self.model
    }

    /// Returns the name of an operation.
    pub fn name_op(&self, op: S::Op) -> Arc<str> {
        lock(&self.tables).ops.name(op)
    }

    /// Returns the name of a result.
    pub fn name_ret(&self, ret: S::Ret) -> Arc<str> {
        lock(&self.tables).rets.name(ret)
    }

    /// Returns the operation with this name.
    pub fn op(&self, name: &str) -> Option<S::Op> {
        lock(&self.tables).ops.named(name).cloned()
    }
}

/// Adds a checker under the name of a type, or a longer one if that is taken. Returns the name.
fn register(type_name: &str, check: Check) -> &'static str {
    let mut name = type_name.to_owned();
    while CheckerEntry::named(&name).is_some() {
        name.push('\'');
    }

    let name = name.leak();
    let entry = CheckerEntry {
        is_linearizability: true,
        ..CheckerEntry::plain(name, "A user-defined object.", &[], check)
    };
    REGISTERED.add([&*Box::leak(Box::new(entry))]);
    name
}

fn check<S: Spec>(
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let spec = Registered::<S>::get();
    let history = with_names(history, &|name| S::part(&spec.op(name)?));
    Ok(judge::<S>(&history, &spec.tables, request.limits, stop))
}

/// Returns the history in the form of a recorder's: arguments are whole names, and keys are parts.
fn with_names(history: &History, part: &dyn Fn(&str) -> Option<Value>) -> History {
    let mut records: Vec<EventRecord> = history.records().collect();
    for position in 0..records.len() {
        let event = &mut records[position];
        if event.kind != Kind::Invoke || event.process == Process::Nemesis {
            continue;
        }

        let name = joined(&event.function, &event.value);
        let key = part(&name).unwrap_or_default();
        for position in [Some(position), history.pair(position)]
            .into_iter()
            .flatten()
        {
            let event = &mut records[position];
            (event.function, event.key) = (CALL.into(), key.clone());
            if event.kind != Kind::Ok {
                event.value = Value::text(&name);
            }
        }
    }
    by_parts(records)
}

/// Splits the name of an operation into its function and its argument.
pub fn split(name: &str) -> (&'static str, Value) {
    static FUNCTIONS: Mutex<Vec<&'static str>> = Mutex::new(Vec::new());

    let end = name.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let (variant, rest) = name.split_at(end.unwrap_or(name.len()));
    let argument = match rest.strip_prefix(' ').unwrap_or(rest) {
        "" => Value::Nil,
        rest => Value::text(rest),
    };
    if !variant.starts_with(char::is_uppercase) || joined(variant, &argument) != name {
        return (CALL, Value::text(name));
    }

    let mut functions = lock(&FUNCTIONS);
    let known = functions.iter().copied().find(|known| *known == variant);
    let function = known.unwrap_or_else(|| {
        let new = &*variant.to_owned().leak();
        functions.push(new);
        new
    });
    (function, argument)
}

/// Returns the name of an operation, given its function and its argument.
pub fn joined(function: &str, argument: &Value) -> String {
    match argument.as_name() {
        None => function.to_owned(),
        Some(whole) if function == CALL => whole.to_owned(),
        Some(fields) if fields.starts_with('(') => format!("{function}{fields}"),
        Some(fields) => format!("{function} {fields}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_survives_its_split() {
        for (name, function) in [
            ("Put(1, 5)", "Put"),
            ("Acquire { owner: 2 }", "Acquire"),
            ("Get", "Get"),
            ("Get #2", "Get"),
            ("17", CALL),
            ("()", CALL),
            ("\"Put\"", CALL),
            ("Put:1", CALL),
        ] {
            let (found, argument) = split(name);
            assert_eq!((found, &*joined(found, &argument)), (function, name));
        }
    }
}
