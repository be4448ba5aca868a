//! Recognizes the fields of an event, whatever names a program uses for them.
//!
//! ```text
//! {"process":0,   "type":"invoke",   "f":"write",  "value":3}
//! {"client":"ann","type":"invoke",   "op":"write", "value":3}
//! {"thread":4,    "status":"invoke", "type":"write","args":3}
//! ```
//!
//! These three are invocations of `write 3`. A field with the usual name always has its usual meaning; another name
//! counts only if the usual one is missing. Fields that have no known role are kept in [`EventRecord::extra`].

use std::sync::Arc;

use crate::event::{EventRecord, Kind, Process};
use crate::role::FieldRole;
use crate::timestamp;
use crate::value::Value;

/// What is wrong with a field of an event.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadField {
    /// A field is missing that every event must have.
    #[error("the event has no `{0}` field")]
    Missing(&'static str),
    /// A list has too many items to be an event.
    #[error("the list has {0} values; expected process, type, f, value and an optional error")]
    Columns(usize),
    /// The value of a field has the wrong type.
    #[error("`{field}` is {value}; expected {expected}")]
    Unexpected {
        /// The field.
        field: &'static str,
        /// The value of the field.
        value: Value,
        /// What the value should be.
        expected: &'static str,
    },
}

/// The name of the process of all operations that do not name one.
pub(crate) const UNSAID: &str = "(unnamed)";

/// The fields of an event, by their usual names.
#[derive(Debug, Default)]
struct UsualFields {
    process: Option<Value>,
    kind: Option<Value>,
    function: Option<Value>,
    time: Option<Value>,
    key: Option<Value>,
    value: Option<Value>,
    error: Option<Value>,
}

impl EventRecord {
    /// Reads an event from the fields of a JSON object or an EDN map. Names may be strings or keywords.
    ///
    /// Every format of the Jepsen family has the same fields: `process`, `type`, `f`, `value`, and perhaps `time`,
    /// `key`, `error` and `index` (which is ignored: the order of a file is the order of events). If one of them is
    /// missing, a field with another name for it takes its place. All other fields go to [`EventRecord::extra`]. A
    /// missing `f` is `txn`, as in Elle's histories. All operations that name no process belong to one unnamed process,
    /// as in the histories of Jepsen's tests.
    ///
    /// # Errors
    /// If a field is missing or wrong.
    pub fn from_fields(
        fields: impl IntoIterator<Item = (String, Value)>,
    ) -> Result<Self, BadField> {
        let mut usual = UsualFields::default();
        let mut others = Vec::new();
        for (name, value) in fields {
            match usual.field(&name) {
                Some(field) => *field = Some(value),
                None if name == "index" => {}
                None => others.push((name, value)),
            }
        }
        let mut others = OtherFields(others);
        usual.complete(&mut others);

        let kind = usual.kind.as_ref().map(kind_of).transpose()?;

        // `{:type :ok, :value [[:r :x 1]]}` names no process, but is an operation all the same.
        let is_operation = usual.function.is_some() || usual.value.is_some();
        let process = match &usual.process {
            Some(process) => process_of(process)?,
            None if is_operation => Process::named(UNSAID),
            None => return Err(BadField::Missing("process")),
        };
        let kind = kind.ok_or(BadField::Missing("type"))?;
        let function = usual.function.as_ref().map(function_of).transpose()?;
        let time_ns = usual.time.as_ref().map(time_of).transpose()?.flatten();

        Ok(Self {
            line: 0,
            time_ns,
            process,
            kind,
            function: function.unwrap_or_else(|| "txn".into()),
            key: usual.key.unwrap_or_default(),
            value: usual.value.unwrap_or_default(),
            error: usual.error.unwrap_or_default(),
            extra: others.into_extra(),
        })
    }

    /// Reads an event from its columns, as in Knossos and in Jepsen's logs: process, type, `f`, value, and perhaps an
    /// error.
    ///
    /// # Errors
    ///
    /// If a column is missing or wrong.
    pub fn from_columns(columns: &[Value]) -> Result<Self, BadField> {
        const NAMES: [&str; 5] = ["process", "type", "f", "value", "error"];
        if columns.len() > NAMES.len() {
            return Err(BadField::Columns(columns.len()));
        }
        let f = columns.get(2).ok_or(BadField::Missing("f"))?;
        function_of(f)?;
        let names = NAMES.iter().map(|name| (*name).to_owned());
        Self::from_fields(names.zip(columns.iter().cloned()))
    }
}

impl UsualFields {
    /// Returns the field with this name, if it is one of the usual names.
    fn field(&mut self, name: &str) -> Option<&mut Option<Value>> {
        Some(match name {
            "process" => &mut self.process,
            "type" => &mut self.kind,
            "f" => &mut self.function,
            "time" => &mut self.time,
            "key" => &mut self.key,
            "value" => &mut self.value,
            "error" => &mut self.error,
            // Programs in Go write `Type`.
            other if other.starts_with(|first: char| first.is_ascii_uppercase()) => {
                return self.field(&other.to_ascii_lowercase());
            }
            _ => return None,
        })
    }

    /// Fills missing fields with fields that have other names.
    fn complete(&mut self, others: &mut OtherFields) {
        if others.0.is_empty() {
            return;
        }

        let is_kind = |value: &Value| kind_of(value).is_ok();
        if !self.kind.as_ref().is_some_and(is_kind)
            && let Some(kind) = others.take_if(|name, value| is_of_kind(name) && is_kind(value))
        {
            // The field `type` then holds what is usually in `f`.
            let named = self.kind.replace(kind);
            self.function = self.function.take().or(named);
        }
        let mut fill = |field: &mut Option<Value>, role, fits: fn(&Value) -> bool| {
            if field.is_none() {
                *field = others.take(role, fits);
            }
        };
        fill(&mut self.process, FieldRole::Process, |value| {
            process_of(value).is_ok()
        });
        // A client field with an invalid value is a mistake. It must not count as a missing one.
        fill(&mut self.process, FieldRole::Process, |_| true);
        fill(&mut self.function, FieldRole::Function, |value| {
            function_of(value).is_ok()
        });
        fill(&mut self.time, FieldRole::Time, |value| {
            time_of(value).is_ok()
        });
        fill(&mut self.key, FieldRole::Key, |_| true);
        fill(&mut self.error, FieldRole::Error, |_| true);
        if self.value.as_ref().is_none_or(Value::is_nil) {
            self.fill_value(others);
        }
    }

    /// Finds the field that holds the value: for an invocation the argument, and for other events the result or, if
    /// there is none, the argument.
    fn fill_value(&mut self, others: &mut OtherFields) {
        let is_filled = |value: &Value| !value.is_nil();
        let begins = self.kind.as_ref().and_then(Value::as_name) == Some("invoke");
        let found = others.take(FieldRole::Value, is_filled).or_else(|| {
            let result = (!begins).then(|| others.take(FieldRole::Output, is_filled));
            result
                .flatten()
                .or_else(|| others.take(FieldRole::Input, is_filled))
        });
        let function = self.function.as_ref().and_then(Value::as_name);
        let is_cas =
            function.is_some_and(|name| name.starts_with("cas") || name.starts_with("compare"));
        let is_transfer = function == Some("transfer");
        self.value = found
            .or_else(|| is_cas.then(|| others.take_pair()).flatten())
            .or_else(|| is_transfer.then(|| transfer(&mut others.0)).flatten())
            .or(self.value.take());
    }
}

/// Takes the fields of a transfer between accounts (`from`, `to` and `amount`) and returns them as its value.
pub(crate) fn transfer(fields: &mut Vec<(String, Value)>) -> Option<Value> {
    const PARTS: [&str; 3] = ["from", "to", "amount"];
    let place = |fields: &[(String, Value)], part: &str| {
        let mut names = fields.iter().map(|(name, _)| name);
        names.position(|name| name.eq_ignore_ascii_case(part))
    };
    if PARTS.iter().any(|part| place(fields, part).is_none()) {
        return None;
    }
    let mut value = Vec::new();
    for part in PARTS {
        let place = place(fields, part)?;
        value.push((Value::text(part), fields.remove(place).1));
    }
    Some(Value::map(value))
}

/// Returns the role that a field of an event may have, and its rank. A usual name has the best rank, which is 0.
pub(crate) fn role_in_event(name: &str) -> Option<(FieldRole, usize)> {
    if is_of_kind(name) {
        return Some((FieldRole::Type, 0));
    }

    let is_usual = UsualFields::default().field(name).is_some();
    FieldRole::of(name).map(|(role, rank)| (role, if is_usual { 0 } else { rank + 1 }))
}

/// Returns whether a field with this name may say whether an operation begins or ends.
fn is_of_kind(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    [
        "type", "kind", "event", "phase", "stage", "state", "status", "outcome",
    ]
    .contains(&&*name)
}

/// The fields that have none of the usual names.
#[derive(Debug)]
struct OtherFields(Vec<(String, Value)>);

impl OtherFields {
    /// Takes the first field that meets a condition.
    fn take_if(&mut self, is_it: impl Fn(&str, &Value) -> bool) -> Option<Value> {
        let mut fields = self.0.iter();
        let place = fields.position(|(name, value)| is_it(name, value))?;
        Some(self.0.remove(place).1)
    }

    /// Takes the field whose name fits a role best, among those with a suitable value.
    fn take(&mut self, role: FieldRole, fits: fn(&Value) -> bool) -> Option<Value> {
        let ranked = self
            .0
            .iter()
            .enumerate()
            .filter_map(|(place, (name, value))| {
                let (other, rank) = FieldRole::of(name)?;
                (other == role && fits(value)).then_some((rank, place))
            });
        let (_, place) = ranked.min()?;
        Some(self.0.remove(place).1)
    }

    /// Takes the two values of a compare-and-set that has a field for each.
    fn take_pair(&mut self) -> Option<Value> {
        let has = |role| {
            let mut names = self.0.iter().map(|(name, _)| name);
            names.any(|name| FieldRole::of(name).is_some_and(|(other, _)| other == role))
        };
        if !has(FieldRole::Old) || !has(FieldRole::New) {
            return None;
        }
        let old = self.take(FieldRole::Old, |_| true)?;
        let new = self.take(FieldRole::New, |_| true)?;
        Some(Value::list([old, new]))
    }

    /// Returns the remaining fields as a map, or nil if there are none.
    fn into_extra(self) -> Value {
        if self.0.is_empty() {
            return Value::Nil;
        }
        let fields = self.0.into_iter();
        Value::map(fields.map(|(name, value)| (Value::text(&name), value)))
    }
}

/// Reads the process from a field's value.
pub(crate) fn process_of(value: &Value) -> Result<Process, BadField> {
    match value {
        Value::Int(number) if *number >= 0 => {
            Ok(Process::numbered(*number).unwrap_or_else(|| Process::named(&number.to_string())))
        }
        Value::Text(name) | Value::Keyword(name) if !name.is_empty() => Ok(Process::named(name)),
        _ => Err(BadField::Unexpected {
            field: "process",
            value: value.clone(),
            expected: "a non-negative integer, a name, or `nemesis`",
        }),
    }
}

fn kind_of(value: &Value) -> Result<Kind, BadField> {
    value
        .as_name()
        .and_then(|name| Kind::from_name(&name.trim().to_ascii_lowercase()))
        .ok_or_else(|| BadField::Unexpected {
            field: "type",
            value: value.clone(),
            expected: "invoke, ok, fail or info",
        })
}

/// Reads the name of an operation. Programs that number their operations write `0`, `1` and `2`.
pub(crate) fn function_of(value: &Value) -> Result<Arc<str>, BadField> {
    match value {
        Value::Text(name) | Value::Keyword(name) => Ok(name.clone()),
        Value::Int(number) => Ok(number.to_string().into()),
        _ => Err(BadField::Unexpected {
            field: "f",
            value: value.clone(),
            expected: "the operation's name",
        }),
    }
}

fn time_of(value: &Value) -> Result<Option<u64>, BadField> {
    timestamp::read(value).map_err(|()| BadField::Unexpected {
        field: "time",
        value: value.clone(),
        expected: timestamp::expected(value),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builder::BuildOptions;
    use crate::history::History;

    #[test]
    fn fields_are_known_by_other_names() {
        let expected = |line: &str| serde_json::from_str::<EventRecord>(line).unwrap();
        for (line, same) in [
            (
                r#"{"client":"ann","type":"invoke","op":"write","value":3}"#,
                r#"{"process":"ann","type":"invoke","f":"write","value":3}"#,
            ),
            (
                r#"{"Thread":4,"Status":"invoke","Type":"write","Args":3,"ts":7}"#,
                r#"{"process":4,"type":"invoke","f":"write","value":3,"time":7}"#,
            ),
            (
                r#"{"worker_id":1,"event":"ok","operation":"read","arg":null,"result":3}"#,
                r#"{"process":1,"type":"ok","f":"read","value":3,"arg":null}"#,
            ),
            (
                r#"{"session":1,"type":"ok","op":0,"register":"a","value":3}"#,
                r#"{"process":1,"type":"ok","f":"0","key":"a","value":3}"#,
            ),
            (
                r#"{"process":1,"type":"invoke","f":"cas","old":1,"new":2}"#,
                r#"{"process":1,"type":"invoke","f":"cas","value":[1,2]}"#,
            ),
            (
                r#"{"process":1,"type":"invoke","f":"transfer","from":0,"to":1,"amount":5}"#,
                r#"{"process":1,"type":"invoke","f":"transfer","value":{"from":0,"to":1,"amount":5}}"#,
            ),
            // A field with the usual name has the usual meaning, whatever other fields there are.
            (
                r#"{"process":1,"client":"ann","type":"ok","f":"read","op":"x","value":3,"result":4}"#,
                r#"{"process":1,"type":"ok","f":"read","value":3,"client":"ann","op":"x","result":4}"#,
            ),
            (
                r#"{"index":2,"type":"ok","value":[["append",5,1]]}"#,
                r#"{"process":"(unnamed)","type":"ok","f":"txn","value":[["append",5,1]]}"#,
            ),
        ] {
            assert_eq!(expected(line), expected(same), "{line}");
        }
    }

    #[test]
    fn a_wrong_field_is_named() {
        let wrong = |line: &str| {
            serde_json::from_str::<EventRecord>(line)
                .unwrap_err()
                .to_string()
        };
        assert!(
            wrong(r#"{"process":0,"type":"done","f":"read"}"#)
                .contains("`type` is \"done\"; expected invoke")
        );
        assert!(wrong(r#"{"process":-1,"type":"ok","f":"read"}"#).contains("`process` is -1"));
        assert!(wrong(r#"{"type":"ok"}"#).contains("the event has no `process` field"));
    }

    #[test]
    fn operations_that_do_not_say_whose_they_are_follow_each_other() {
        let history = |lines: &[&str]| {
            let records = lines.iter().map(|line| serde_json::from_str(line).unwrap());
            History::from_records(records, BuildOptions::default())
        };
        let (invoke, ok) = (
            r#"{"type":"invoke","f":"read"}"#,
            r#"{"type":"ok","f":"read"}"#,
        );
        assert_eq!(history(&[invoke, ok, invoke, ok]).unwrap().len(), 4);
        let both = history(&[invoke, invoke]).unwrap_err().to_string();
        assert!(both.contains("client (unnamed) invokes"), "{both}");
    }
}
