//! Decides which object an operation is about: by the key of its events, or by a function that a user provides.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use crate::event::{EventRecord, Kind, Process};
use crate::history::History;
use crate::value::Value;

/// How to tell objects apart, as named on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PartitionBy {
    /// By the key of the event.
    #[default]
    Key,
    /// Not at all: all operations are about the same object.
    Nothing,
    /// By the first of the two items that each value has, as with `jepsen.independent`. The second item is the actual
    /// value.
    Tuple,
    /// By a field of the invocation, which may be a field that the format does not know, or a field of the value if
    /// that is a map.
    Field(Arc<str>),
}

impl fmt::Display for PartitionBy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Key => "key",
            Self::Nothing => "none",
            Self::Tuple => "tuple",
            Self::Field(name) => name,
        })
    }
}

impl FromStr for PartitionBy {
    type Err = Infallible;

    fn from_str(name: &str) -> Result<Self, Infallible> {
        Ok(match name {
            "key" => Self::Key,
            "none" => Self::Nothing,
            "tuple" => Self::Tuple,
            field => Self::Field(field.into()),
        })
    }
}

/// Why an invocation does not say which object it is about.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoObject {
    /// It does not have the field.
    #[error("`{function}` of {value} has no field `{field}` to partition by")]
    NoField {
        /// The field.
        field: Arc<str>,
        /// The operation.
        function: Arc<str>,
        /// Its value.
        value: Value,
    },
    /// Its value is not a pair.
    #[error("`{function}` of {value} does not have a [key value] pair")]
    NoPair {
        /// The operation.
        function: Arc<str>,
        /// Its value.
        value: Value,
    },
}

fn field<'a>(of: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(fields) = of else {
        return None;
    };
    let mut fields = fields.iter();
    let found = fields.find(|(key, _)| key.as_name() == Some(name));
    found.map(|(_, value)| value)
}

/// Splits a tuple into its key and its value. The two values of a compare-and-set may follow the key directly: `[key
/// old new]`.
fn pair(function: &str, value: &Value) -> Option<[Value; 2]> {
    match value.as_items() {
        Some([first, second]) => Some([first.clone(), second.clone()]),
        Some([first, values @ ..]) if values.len() == 2 && is_cas(function) => {
            Some([first.clone(), Value::list(values.iter().cloned())])
        }
        _ => None,
    }
}

/// Returns whether an operation with this name is a compare-and-set.
fn is_cas(function: &str) -> bool {
    function.starts_with("cas") || function.starts_with("compare")
}

/// Counts invocations to find out whether all values are tuples of `jepsen.independent`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tuples {
    /// The number of values that look like `[key value]`.
    pairs: u64,
    /// True if a value can only be a tuple: `[key nil]`, or a compare-and-set with two values after the key.
    is_sure: bool,
    /// The number of the other values. A few of them are damaged lines, and do not turn all keys into one.
    others: u64,
}

impl Tuples {
    /// Looks at an event.
    pub fn look(&mut self, function: &str, key: &Value, value: &Value) {
        let is_plain = |value: &Value| !value.is_nil() && value.as_items().is_none();
        let found = match pair(function, value) {
            Some([first, second]) if key.is_nil() && is_plain(&first) => Some(second),
            _ => None,
        };
        let Some(second) = found.filter(|_| function != "txn") else {
            self.others += 1;
            return;
        };
        self.pairs += 1;
        let has_two = second.as_items().is_some_and(|values| values.len() == 2);
        self.is_sure |= second.is_nil() || (has_two && is_cas(function));
    }

    /// Returns whether the values are meant as tuples. Returns `None` if the values seen so far allow both.
    pub fn are_keys(self) -> Option<bool> {
        if self.others > self.pairs + 1 {
            return Some(false);
        }
        (self.is_sure && self.pairs > self.others).then_some(true)
    }
}

impl PartitionBy {
    /// Sets the key of an event to the object that it is about.
    ///
    /// # Errors
    ///
    /// If an invocation does not say which object it is about.
    pub fn apply(&self, event: &mut EventRecord) -> Result<(), NoObject> {
        let invokes = event.kind == Kind::Invoke;
        match self {
            Self::Key => {}
            Self::Nothing => event.key = Value::Nil,
            Self::Tuple => match pair(&event.function, &event.value) {
                Some([key, value]) => (event.key, event.value) = (key, value),
                // A completion need not repeat the tuple.
                None if !invokes => {}
                None => {
                    let (function, value) = (event.function.clone(), event.value.clone());
                    return Err(NoObject::NoPair { function, value });
                }
            },
            Self::Field(name) if invokes => {
                let found = field(&event.extra, name).or_else(|| field(&event.value, name));
                let Some(found) = found.cloned() else {
                    return Err(NoObject::NoField {
                        field: name.clone(),
                        function: event.function.clone(),
                        value: event.value.clone(),
                    });
                };
                event.key = found;
            }
            Self::Field(_) => {}
        }

        Ok(())
    }
}

/// Gives clients' events the keys that a function chooses, one event after the other. A completion gets the key of its
/// invocation.
#[derive(Debug)]
pub struct Partitioner<F> {
    by: F,
    /// The keys of the operations in flight.
    open: BTreeMap<Process, Value>,
}

impl<E, F: FnMut(&mut EventRecord) -> Result<(), E>> Partitioner<F> {
    /// Returns a partitioner that uses this function. The function sets the key of an event, and may also set its
    /// value.
    pub fn new(by: F) -> Self {
        Self {
            by,
            open: BTreeMap::new(),
        }
    }

    /// Handles the next event.
    ///
    /// # Errors
    ///
    /// Those of the function.
    pub fn event(&mut self, event: &mut EventRecord) -> Result<(), E> {
        if event.process == Process::Nemesis {
            return Ok(());
        }
        (self.by)(event)?;
        if event.kind == Kind::Invoke {
            self.open.insert(event.process, event.key.clone());
        } else if let Some(key) = self.open.remove(&event.process) {
            event.key = key;
        }
        Ok(())
    }
}

impl History {
    /// Counts the invocations whose value is a `[key value]` tuple, as `jepsen.independent` creates them. Returns 0
    /// unless most values look like tuples and at least one can be nothing else.
    pub fn tuples(&self) -> u64 {
        let mut tuples = Tuples::default();
        for position in self.invocations() {
            let event = &self.events()[position];
            let (key, value) = (self.value(event.key), self.value(event.value));
            tuples.look(self.function(event.function), &key, &value);
            if tuples.are_keys() == Some(false) {
                return 0;
            }
        }
        if tuples.are_keys() == Some(true) {
            tuples.pairs
        } else {
            0
        }
    }

    /// Tells objects apart by a function, which sets the keys of events and may also set their values. If the function
    /// fails, the error includes the position of the event.
    ///
    /// ```
    /// use std::convert::Infallible;
    /// use tribunal_histories::{BuildOptions, EventRecord, History, Kind, Process, Value};
    ///
    /// // Accounts of banks: each bank is an object, and an account is named `bank/account`.
    /// let read = |kind| EventRecord::new(Process::Client(0), kind, "read", Value::Nil, "north/7".into());
    /// let records = [read(Kind::Invoke), read(Kind::Ok)];
    /// let history = History::from_records(records, BuildOptions::default()).unwrap();
    /// let by_bank = history.partitioned_by(|event| {
    ///     let bank = event.value.as_name().and_then(|name| name.split('/').next());
    ///     event.key = bank.unwrap_or_default().into();
    ///     Ok::<_, Infallible>(())
    /// });
    /// let keys: Vec<Value> = by_bank.unwrap().records().map(|event| event.key).collect();
    /// assert_eq!(keys, ["north".into(), "north".into()]);
    /// ```
    ///
    /// # Errors
    /// Those of the function.
    pub fn partitioned_by<E>(
        &self,
        by: impl FnMut(&mut EventRecord) -> Result<(), E>,
    ) -> Result<Self, (usize, E)> {
        let mut partitioner = Partitioner::new(by);
        // A function that does not suit the history mostly fails at once, before anything is copied.
        let mut history = Cow::Borrowed(self);
        for position in 0..self.len() {
            let mut record = self.record(position);
            let at = |error| (position, error);
            partitioner.event(&mut record).map_err(at)?;

            let history = history.to_mut();
            history.events[position].key = history.values.intern(record.key);
            history.events[position].value = history.values.intern(record.value);
        }
        Ok(history.into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builder::BuildOptions;

    fn keys_and_values(by: &str, events: [EventRecord; 2]) -> Result<Vec<String>, String> {
        let by: PartitionBy = by.parse().unwrap();
        let history = History::from_records(events, BuildOptions::default()).unwrap();
        let parted = history.partitioned_by(|event| by.apply(event));
        let parted = parted.map_err(|(position, error)| format!("{position}: {error}"))?;
        let shown = parted
            .records()
            .map(|event| format!("{} {}", event.key, event.value));
        Ok(shown.collect())
    }

    fn events(key: &str, invoked: Value, returned: Value) -> [EventRecord; 2] {
        [(Kind::Invoke, invoked), (Kind::Ok, returned)].map(|(kind, value)| {
            let process = Process::Client(3);
            EventRecord::new(process, kind, "read", key.into(), value)
        })
    }

    #[test]
    fn objects_are_told_apart_by_what_was_named() {
        let pair = |second: Value| Value::list([7.into(), second]);
        let tuples = || events("x", pair(Value::Nil), pair(1.into()));
        insta::assert_debug_snapshot!(
            ["key", "none", "tuple"].map(|by| keys_and_values(by, tuples()).unwrap().join(", ")),
            @r#"

        [
            "\"x\" [7 nil], \"x\" [7 1]",
            "nil [7 nil], nil [7 1]",
            "7 nil, 7 1",
        ]

        "#
        );
        let map = Value::map([("table".into(), 4.into())]);
        let in_value = events("x", map.clone(), 1.into());
        let partitioned = keys_and_values("table", in_value).unwrap();
        assert_eq!(partitioned[1], "4 1");

        let beside = events("x", 0.into(), 1.into()).map(|event| EventRecord {
            extra: map.clone(),
            ..event
        });
        assert_eq!(keys_and_values("table", beside).unwrap()[0], "4 0");
    }

    #[test]
    fn tuples_are_known_by_what_can_be_nothing_else() {
        let tuples = |values: &[(&str, &str)]| {
            let mut tuples = Tuples::default();
            for (function, value) in values {
                let value = serde_json::from_str(value).unwrap();
                tuples.look(function, &Value::Nil, &value);
            }
            tuples.are_keys()
        };
        assert_eq!(
            tuples(&[("write", "[7,3]"), ("read", "[7,null]")]),
            Some(true)
        );
        assert_eq!(tuples(&[("cas", "[7,[3,4]]")]), Some(true));
        assert_eq!(tuples(&[("cas", "[7,3,4]")]), Some(true));
        // Values that are lists themselves, and a compare-and-set of a single register.
        assert_eq!(tuples(&[("write", "[7,3]"), ("cas", "[3,4]")]), None);
        for other in [
            ("read", "null"),
            ("txn", "[[\"r\",1,null]]"),
            ("read", "[[1],null]"),
        ] {
            assert_eq!(tuples(&[other, other]), Some(false));
            // A single such line may be damaged.
            assert_eq!(tuples(&[other, ("write", "[7,3]")]), None);
            assert_eq!(
                tuples(&[other, ("write", "[7,3]"), ("read", "[7,null]")]),
                Some(true)
            );
        }
    }

    #[test]
    fn what_does_not_say_is_an_error_with_its_place() {
        let plain = || events("x", 5.into(), 5.into());
        insta::assert_snapshot!(
            keys_and_values("table", plain()).unwrap_err(),
            @"0: `read` of 5 has no field `table` to partition by"
        );
        insta::assert_snapshot!(
            keys_and_values("tuple", plain()).unwrap_err(),
            @"0: `read` of 5 does not have a [key value] pair"
        );
        let half = events("x", Value::list([7.into(), 5.into()]), Value::Nil);
        assert_eq!(keys_and_values("tuple", half).unwrap(), ["7 5", "7 nil"]);
    }
}
