//! Converts a record of an operation into two events, whatever format it comes from.

use super::super::error::ReadError;
use super::super::source::until_error;
use crate::event::{EventRecord, Kind, Process};
use crate::fields::{function_of, process_of, transfer};
use crate::function_names::READS;
use crate::outcome_flags::{Flag, flag};
use crate::role::{FieldRole, normalized};
use crate::timestamp;
use crate::value::Value;

/// An example of an operation, for messages about something that is not one.
const EXAMPLE: &str =
    r#"an operation looks like {"client":0,"op":"write","value":1,"start":100,"end":200}"#;

/// A field whose meaning is known.
#[derive(Clone, Debug)]
struct OperationField {
    role: FieldRole,
    /// How well its name fits that meaning; 0 is best.
    rank: usize,
    name: Value,
    value: Value,
}

impl OperationField {
    fn unit(&self) -> Option<u64> {
        FieldRole::unit(self.name.as_name()?)
    }

    fn unreadable(&self) -> String {
        let time = &self.value;
        format!(
            "cannot read the time {time}; expected {}",
            timestamp::expected(time)
        )
    }

    /// Reads a time whose unit is that of the whole file.
    fn time(&self) -> Result<Option<u64>, String> {
        timestamp::read(&self.value).map_err(|()| self.unreadable())
    }

    /// Reads a number in a known unit.
    fn nanoseconds(&self, unit: u64) -> Result<Option<u64>, String> {
        timestamp::read_in(&self.value, unit).map_err(|()| self.unreadable())
    }

    /// Returns how many nanoseconds may have been cut off when the number was written.
    fn uncertainty(&self, unit: u64) -> u64 {
        if self.value.as_int().is_some() {
            unit - 1
        } else {
            0
        }
    }

    /// Returns the start and the latest possible end of an operation, given its duration.
    fn with_duration(&self, duration: &Self) -> Result<(Option<u64>, Option<u64>), String> {
        let is_date = timestamp::is_date(&self.value);
        let start_unit = if is_date { Some(1) } else { self.unit() };
        let (Some(start_unit), Some(unit)) = (start_unit, duration.unit()) else {
            let unknown = if start_unit.is_none() { self } else { duration };
            let (name, role) = (
                unknown.name.as_name().unwrap_or_default(),
                unknown.role.best_name(),
            );
            return Err(format!(
                "the unit of `{name}` is unknown; name it (s, ms, us or ns), as in `--column {name}={role}_ms`"
            ));
        };

        let began = if is_date {
            self.time()?
        } else {
            self.nanoseconds(start_unit)?
        };
        let slack = self.uncertainty(start_unit) + duration.uncertainty(unit);
        let ended = began.zip(duration.nanoseconds(unit)?);
        let ended = ended.map(|(began, took)| timestamp::after(began, took + slack));
        Ok((began, ended))
    }
}

/// The fields of a record, sorted by meaning.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct OperationFields {
    fields: Vec<OperationField>,
    /// Fields without a known meaning.
    extra: Vec<(Value, Value)>,
}

impl OperationFields {
    /// Sorts the fields of a JSON object.
    ///
    /// # Errors
    /// When it is no object.
    pub(super) fn of_object(object: &Value) -> Result<Self, String> {
        let Value::Map(fields) = object else {
            return Err(format!("expected an object; {EXAMPLE}"));
        };
        let mut record = Self::default();
        for (name, value) in fields.iter() {
            match (FieldRole::of(name.as_name().unwrap_or_default()), value) {
                (Some((FieldRole::Input, _)), Value::Map(inside)) => record.add_input(inside),
                (Some((FieldRole::Output, _)), Value::Map(inside)) => record.add_output(inside),
                (Some((role, rank)), value) => {
                    record.add(role, rank, name.clone(), value.clone());
                }
                (None, value) => record.extra.push((name.clone(), value.clone())),
            }
        }
        Ok(record)
    }

    /// Adds a field.
    pub(super) fn add(&mut self, role: FieldRole, rank: usize, name: Value, value: Value) {
        self.fields.push(OperationField {
            role,
            rank,
            name,
            value,
        });
    }

    /// Adds a field without a known meaning.
    pub(super) fn add_extra(&mut self, name: Value, value: Value) {
        self.extra.push((name, value));
    }

    /// Adds the fields of an input that is a structure.
    fn add_input(&mut self, inside: &[(Value, Value)]) {
        let mut others = Vec::new();
        let mut has_value = false;
        for (name, value) in inside {
            match FieldRole::of(name.as_name().unwrap_or_default()) {
                Some((FieldRole::Value | FieldRole::Input, rank)) => {
                    has_value = true;
                    self.add(FieldRole::Input, rank, name.clone(), value.clone());
                }
                Some((role @ (FieldRole::Function | FieldRole::Type | FieldRole::Key), rank)) => {
                    self.add(role, rank, name.clone(), value.clone());
                }
                _ => others.push((name.clone(), value.clone())),
            }
        }

        let role_of = |name: &Value| FieldRole::of(name.as_name().unwrap_or_default());

        // `{"key": "x", "from": 1, "to": 2}` is the input of a compare-and-set, whose parts are combined later. Any
        // other field is kept next to the value, or is the value itself.
        let is_of_cas = |(name, _): &(Value, Value)| {
            matches!(role_of(name), Some((FieldRole::Old | FieldRole::New, _)))
        };
        if others.iter().all(is_of_cas) {
            for (name, value) in others {
                if let Some((role, rank)) = role_of(&name) {
                    self.add(role, rank, name, value);
                }
            }
        } else if has_value {
            self.extra.extend(others);
        } else {
            let all = Value::map(others);
            self.add(FieldRole::Input, usize::MAX, "input".into(), all);
        }
    }

    /// Adds the fields of an output that is a structure. Without a field for the value, the whole structure is the
    /// value.
    fn add_output(&mut self, inside: &[(Value, Value)]) {
        let is_flag =
            |(name, value): &(Value, Value)| matches!(flag(name, value), Some(Flag::Says(_)));
        let (flags, inside): (Vec<_>, Vec<_>) = inside.iter().cloned().partition(is_flag);
        self.extra.extend(flags);

        let (mut value, mut others) = (None, Vec::new());
        for (name, field) in &inside {
            match FieldRole::of(name.as_name().unwrap_or_default()) {
                Some((FieldRole::Value | FieldRole::Output, _)) if value.is_none() => {
                    value = Some(field.clone());
                }
                Some((role @ FieldRole::Error, rank)) => {
                    self.add(role, rank, name.clone(), field.clone());
                }
                _ => others.push((name.clone(), field.clone())),
            }
        }

        let value = match (value, &inside[..]) {
            (Some(value), _) => {
                self.extra.extend(others);
                value
            }
            (None, []) => Value::Nil,
            (None, [(_, only)]) => only.clone(),
            (None, _) => Value::map(inside.iter().cloned()),
        };
        self.add(FieldRole::Output, 0, "output".into(), value);
    }

    /// Takes the value of the field that fits a meaning best.
    fn take(&mut self, role: FieldRole) -> Option<Value> {
        self.take_field(role).map(|field| field.value)
    }

    fn take_field(&mut self, role: FieldRole) -> Option<OperationField> {
        let fields = self.fields.iter().enumerate();
        let of_role = fields.filter(|(_, field)| field.role == role);
        let (index, _) = of_role.min_by_key(|(_, field)| field.rank)?;
        Some(self.fields.swap_remove(index))
    }

    /// Returns the fields without a known meaning as a map, or nil if there are none.
    fn into_extra(self) -> Value {
        let is_filled = |field: &OperationField| !field.value.is_nil();
        let left = self.fields.into_iter().filter(is_filled);
        let left = left.map(|field| (field.name, field.value));
        let extra: Vec<_> = self.extra.into_iter().chain(left).collect();
        match extra.is_empty() {
            true => Value::Nil,
            false => Value::map(extra),
        }
    }

    /// Returns whether the record has a start and an end, so that it is not a single event.
    pub(super) fn has_span(&self) -> bool {
        let has = |role| self.fields.iter().any(|field| field.role == role);
        has(FieldRole::Start)
            && (has(FieldRole::End) || has(FieldRole::Duration) && !self.is_event())
    }

    /// Returns whether the record has the type of an event, such as `invoke`.
    fn is_event(&self) -> bool {
        let mut types = self
            .fields
            .iter()
            .filter(|field| field.role == FieldRole::Type);
        types.any(|field| field.value.as_name() == Some(Kind::Invoke.name()))
    }

    /// Takes the start and the end of the operation.
    fn span(&mut self) -> Result<(u64, Option<u64>), String> {
        let start = self
            .take_field(FieldRole::Start)
            .filter(|start| !start.value.is_nil());
        let start = start.ok_or_else(|| format!("the operation has no start time; {EXAMPLE}"))?;
        let end = self.take_field(FieldRole::End);
        let Some(end) = end.or_else(|| self.take_field(FieldRole::Duration)) else {
            return Ok((start.time()?.unwrap_or_default(), None));
        };

        let (began, ended) = if end.role == FieldRole::Duration {
            start.with_duration(&end)?
        } else if let (Some(first), Some(second)) = (start.unit(), end.unit())
            && first != second
        {
            let ended = end.nanoseconds(second)?;
            let ended = ended.map(|ended| timestamp::after(ended, end.uncertainty(second)));
            (start.nanoseconds(first)?, ended)
        } else {
            (start.time()?, end.time()?)
        };
        let began = began.ok_or("the operation has no start time")?;
        if ended.is_some_and(|ended| timestamp::is_earlier(ended, began)) {
            return Err(format!(
                "the operation ends at {}, before it starts at {}",
                end.value, start.value
            ));
        }
        Ok((began, ended))
    }

    /// Takes the flags that say how the operation ended, and returns the outcome if it is not a success.
    fn flagged(&mut self) -> Option<Kind> {
        let mut outcome = None;
        self.extra.retain(|(name, value)| {
            let Some(Flag::Says(kind)) = flag(name, value) else {
                return true;
            };
            if kind != Kind::Ok && outcome != Some(Kind::Info) {
                outcome = Some(kind);
            }
            false
        });
        outcome
    }

    /// Takes the field of a structured output that says whether a compare-and-set succeeded.
    fn swapped(&mut self) -> Option<Value> {
        let is_it = |(name, value): &(Value, Value)| {
            let name = normalized(name.as_name().unwrap_or_default());
            matches!(value, Value::Bool(_))
                && ["ok", "success", "succeeded", "swapped"].contains(&&*name)
        };
        let place = self.extra.iter().position(is_it)?;
        Some(self.extra.remove(place).1)
    }

    /// Makes the invocation and the completion of the operation.
    ///
    /// # Errors
    /// What is missing or wrong.
    pub(super) fn events(mut self, line: u64) -> Result<OneOrTwo, String> {
        let kind = self.take(FieldRole::Type);
        let outcome = kind
            .as_ref()
            .and_then(|kind| Kind::from_name(kind.as_name()?));
        let named = kind.filter(|_| outcome.is_none());
        let function = self.take(FieldRole::Function).or(named);
        let function = function.ok_or_else(|| format!("the operation has no name; {EXAMPLE}"))?;
        let name = function_of(&function).map_err(|_| match function {
            Value::Nil => {
                "the row has no operation; remove rows such as units or totals".to_owned()
            }
            function => format!(
                "the operation's name is {function}; expected a word, as in \"op\": \"write\""
            ),
        })?;
        let name = spelled(&name);
        let process = match self.take(FieldRole::Process) {
            None => Process::Client(0),
            Some(value) => process_of(&value).map_err(|bad| bad.to_string())?,
        };
        let (began, ended) = self.span()?;

        let error = self
            .take(FieldRole::Error)
            .filter(is_error)
            .unwrap_or_default();
        let outcome = match self.take(FieldRole::Outcome) {
            Some(outcome) => outcome_of(&outcome)?,

            None => outcome
                .filter(|kind| *kind != Kind::Invoke)
                .unwrap_or(Kind::Ok),
        };
        let kind = match (outcome, self.flagged()) {
            // A timeout may be recorded as a failure as well, but it may still take effect.
            (_, Some(Kind::Info)) => Kind::Info,
            // Nobody saw it succeed, so it may or may not have taken effect.
            (Kind::Ok, _) if ended.is_none() || !error.is_nil() => Kind::Info,
            (Kind::Ok, Some(flagged)) => flagged,
            (outcome, _) => outcome,
        };
        let key = self.take(FieldRole::Key).unwrap_or_default();
        let (input, output) = self.values(&name);
        let begin = EventRecord {
            line,
            time_ns: Some(began),
            extra: self.into_extra(),
            ..EventRecord::new(process, Kind::Invoke, &name, key.clone(), input)
        };
        let end = EventRecord {
            line,
            time_ns: ended.or(Some(began)),
            error,
            ..EventRecord::new(process, kind, &name, key, output)
        };
        Ok((begin, Some(end)))
    }

    /// Returns the argument and the result of the operation.
    fn values(&mut self, name: &str) -> (Value, Value) {
        let is_cas = name.contains("cas") || name.starts_with("compare");
        let mut of_cas = |role| is_cas.then(|| self.take(role)).flatten();
        let (old, new) = (of_cas(FieldRole::Old), of_cas(FieldRole::New));
        let single = self.take(FieldRole::Value);
        let input = self.take(FieldRole::Input);
        let output = self.take(FieldRole::Output);
        let output = is_cas.then(|| self.swapped()).flatten().or(output);
        let input = input.or_else(|| (name == "transfer").then(|| self.transfer()).flatten());

        let input = match (
            old,
            new.or_else(|| input.clone()).or_else(|| single.clone()),
        ) {
            (Some(old), Some(new)) => Value::list([old, new]),
            _ => input.or_else(|| single.clone()).unwrap_or_default(),
        };
        let input = if is_read(name) { Value::Nil } else { input };
        let is_empty = |value: &Value| value.is_nil() || *value == Value::text("");
        let output = match output {
            // An operation without a result gets back its argument, as in Jepsen.
            Some(output) if is_empty(&output) && !is_empty(&input) => input.clone(),
            Some(output) => output,
            None => single.unwrap_or_else(|| input.clone()),
        };
        (input, output)
    }
}

impl OperationFields {
    /// Takes the accounts and the amount of a transfer, which have a field each.
    fn transfer(&mut self) -> Option<Value> {
        let named = |name: &Value| name.as_name().unwrap_or_default().to_owned();
        let of_roles = self.fields.iter();
        let of_roles = of_roles.map(|field| (named(&field.name), field.value.clone()));
        let others = self.extra.iter();
        let others = others.map(|(name, value)| (named(name), value.clone()));
        let mut all: Vec<_> = of_roles.chain(others).collect();

        let value = transfer(&mut all)?;
        let is_left = |name: &Value| {
            all.iter()
                .any(|(other, _)| Some(&**other) == name.as_name())
        };
        self.fields.retain(|field| is_left(&field.name));
        self.extra.retain(|(name, _)| is_left(name));
        Some(value)
    }
}

/// Returns whether operations with this name have no argument.
pub(in super::super) fn is_read(name: &str) -> bool {
    READS.contains(&name)
}

/// Converts a name to the models' spelling: Go's `Put` and `GET` become `put` and `get`.
pub(in super::super) fn spelled(name: &str) -> String {
    if name.chars().skip(1).any(char::is_lowercase) && name.chars().skip(1).any(char::is_uppercase)
    {
        return name.to_owned();
    }
    name.to_lowercase()
}

/// Returns whether this is a real error: Go programs write `""`, `nil` or `"OK"` after a success.
fn is_error(error: &Value) -> bool {
    let none = ["", "ok", "nil", "<nil>", "null", "none"];
    match error {
        Value::Nil | Value::Bool(false) | Value::Int(0) => false,
        other => !other
            .as_name()
            .is_some_and(|name| none.contains(&&*name.to_lowercase())),
    }
}

fn outcome_of(outcome: &Value) -> Result<Kind, String> {
    let name = match outcome {
        Value::Nil | Value::Bool(true) => return Ok(Kind::Ok),
        Value::Bool(false) => return Ok(Kind::Fail),
        other => other.as_name().map(str::to_lowercase),
    };
    match name.as_deref() {
        Some("" | "ok" | "success" | "succeeded" | "true") => Ok(Kind::Ok),
        Some("fail" | "failed" | "failure" | "false") => Ok(Kind::Fail),
        Some("info" | "unknown" | "timeout" | "timed-out" | "crashed") => Ok(Kind::Info),
        _ => Err(format!(
            "the outcome is {outcome}; expected ok, fail or info"
        )),
    }
}

/// The events of a record: a single event, or the invocation and the completion of an operation.
pub(in super::super) type OneOrTwo = (EventRecord, Option<EventRecord>);

/// Returns the events of the records that `next` reads, up to and including its first error.
pub(super) fn one_by_one(
    mut next: impl FnMut() -> Result<Option<OneOrTwo>, ReadError>,
) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let mut second = None;
    until_error(move || {
        if second.is_some() {
            return Ok(second.take());
        }
        let Some((event, after)) = next()? else {
            return Ok(None);
        };
        second = after;
        Ok(Some(event))
    })
}
