//! Converts a record of an operation into two events, whatever format it comes from.

use super::super::error::ReadError;
use super::super::layout::vocabulary::{
    Class, Meaning, is_empty, is_error, is_timeout, is_zero, meaning, meaning_in, mentions_absence,
    truth, word,
};
use super::super::layout::{Cell, Layout, Surprise, confirmed};
use super::super::source::until_error;
use crate::event::{EventRecord, Kind, Process};
use crate::fields::{function_of, process_of, transfer};
use crate::role::FieldRole;
use crate::timestamp;
use crate::value::Value;

/// An example of an operation, for messages about something that is not one.
pub(super) const EXAMPLE: &str =
    r#"an operation looks like {"client":0,"op":"write","value":1,"start":100,"end":200}"#;

/// The end that Porcupine's users give to an operation that never returned.
pub(in super::super) const NEVER: u64 = i64::MAX.unsigned_abs();

impl Cell<'_> {
    fn is_result(&self) -> bool {
        matches!(
            self.column.role(),
            Some(FieldRole::Output | FieldRole::Swapped)
        )
    }

    fn unexplained(&self) -> String {
        format!(
            "the outcome is {}; say what it means with `--column {}:{}=info` (or ok, fail, absent)",
            self.value,
            self.column.path,
            word(&self.value)
        )
    }
}

/// Makes the invocation and the completion of the operation with these fields. Adds what the layout did not expect to
/// `surprises`.
///
/// # Errors
/// If a field is missing or wrong.
pub(super) fn events(
    layout: &Layout,
    fields: &[(Value, Value)],
    line: u64,
    surprises: &mut Vec<Surprise>,
) -> Result<OneOrTwo, String> {
    let mut cells = Vec::with_capacity(fields.len());
    let extra = layout.sort(fields, &mut String::new(), &mut cells, surprises);
    let mut record = Record {
        layout,
        cells,
        extra,
        op: String::new(),
        class: Class::Other,
    };
    record.take_name()?;
    record.events(line, surprises)
}

/// The fields of a record that are not used yet.
struct Record<'a> {
    layout: &'a Layout,
    cells: Vec<Cell<'a>>,
    /// The fields without a role.
    extra: Vec<(Value, Value)>,
    op: String,
    class: Class,
}

impl<'a> Record<'a> {
    /// Takes a field with a role, preferably one that is set.
    fn take_cell(&mut self, role: FieldRole) -> Option<Cell<'a>> {
        let of_role = self
            .cells
            .iter()
            .enumerate()
            .filter(|(_, cell)| cell.column.role() == Some(role));
        let (index, _) =
            of_role.min_by_key(|(_, cell)| (cell.value.is_nil(), is_zero(&cell.value)))?;
        Some(self.cells.remove(index))
    }

    /// Takes the value with a role.
    fn take(&mut self, role: FieldRole) -> Option<Value> {
        let cell = self.take_cell(role)?;
        Some(match self.meaning(&cell) {
            Some(Meaning::Absent) => self.layout.hints.absent(),
            // The word is an acknowledgement, and no result.
            Some(Meaning::Returned | Meaning::Ok)
                if role == FieldRole::Output && self.class != Class::Read =>
            {
                Value::Nil
            }
            _ => cell.value,
        })
    }

    fn meaning(&self, cell: &Cell<'_>) -> Option<Meaning> {
        self.layout
            .meaning(&cell.column.path, &self.op, &cell.value)
    }

    /// Returns what the word in a flag says about the outcome, if it is neither true nor false.
    fn flag_word(&self, cell: &Cell<'_>) -> Result<Option<Meaning>, String> {
        if is_empty(&cell.value)
            || matches!(cell.value, Value::Map(_))
            || truth(&cell.value).is_some()
        {
            return Ok(None);
        }
        let meaning = self.meaning(cell).or_else(|| meaning(&word(&cell.value)));
        meaning.map(Some).ok_or_else(|| cell.unexplained())
    }

    /// Takes a flag. If the file has it and this record does not, it is false.
    fn take_flag(&mut self, role: FieldRole) -> Option<bool> {
        let flag = self
            .take_cell(role)
            .map(|cell| match self.flag_word(&cell) {
                Ok(Some(meaning)) => meaning <= Meaning::Ok,
                _ => {
                    truth(&cell.value) == Some(true) && self.meaning(&cell) != Some(Meaning::Absent)
                }
            });
        flag.or_else(|| self.layout.has(role, &self.op).then_some(false))
    }

    /// Returns the result or the flag that stands for it, without taking it.
    fn result(&self) -> &Value {
        let cells = self.cells.iter().filter(|cell| cell.is_result());
        cells
            .map(|cell| &cell.value)
            .min_by_key(|value| (value.is_nil(), is_zero(value)))
            .unwrap_or(&Value::Nil)
    }

    /// Returns the outcome that the mapping gives to this operation for lacking a result.
    fn without_result(&self) -> Option<Meaning> {
        let columns = [FieldRole::Output, FieldRole::Swapped]
            .into_iter()
            .flat_map(|role| self.layout.with_role(role, &self.op));
        let meanings = columns.filter_map(|column| {
            let meaning = self.layout.meaning(&column.path, &self.op, &Value::Nil)?;
            let is_missing = self
                .cells
                .iter()
                .all(|cell| cell.column.path != column.path || is_empty(&cell.value));
            is_missing.then_some(meaning)
        });

        // `result:=absent` for all operations is about reads of an empty text.
        let is_mismatch =
            || self.class == Class::Cas && self.layout.has_own_rule_for_empty(&self.op);
        meanings.max().filter(|meaning| {
            *meaning >= Meaning::Fail || *meaning == Meaning::Absent && is_mismatch()
        })
    }

    /// Returns the outcome that words in fields other than the status and the error give, as in `result:timeout=info`.
    fn marked(&self) -> Result<Option<Meaning>, String> {
        let mut marked = None;
        for cell in &self.cells {
            let is_deciding_flag = match cell.column.role() {
                Some(FieldRole::Outcome | FieldRole::Error) => continue,
                _ if cell.is_result() && is_empty(&cell.value) => continue,
                Some(FieldRole::Swapped) => self.class == Class::Cas,
                Some(FieldRole::Found) => self.class == Class::Read,
                Some(FieldRole::Unknown | FieldRole::Failed) => cell.column.is_stated,
                _ => false,
            };
            let of_flag = if is_deciding_flag {
                self.flag_word(cell)?
            } else {
                None
            };

            let is_answer = (is_deciding_flag || cell.is_result()) && !is_zero(&cell.value);
            let least = if is_answer {
                Meaning::Absent
            } else {
                Meaning::Fail
            };
            marked = marked.max(
                of_flag
                    .or_else(|| self.meaning(cell))
                    .filter(|meaning| *meaning >= least),
            );
        }
        Ok(marked)
    }

    fn lacks(what: &str, role: &str) -> String {
        format!(
            "the operation has no {what}; name its field with `--column NAME={role}` ({EXAMPLE})"
        )
    }

    fn take_name(&mut self) -> Result<(), String> {
        let function = self
            .take(FieldRole::Function)
            .ok_or_else(|| Self::lacks("name", "op"))?;
        let name = function_of(&function).map_err(|_| match function {
            Value::Nil => {
                "the row has no operation; remove rows such as units or totals".to_owned()
            }
            function => format!(
                "the operation's name is {function}; expected a word, as in \"op\": \"write\""
            ),
        })?;

        self.op = spelled(&name);
        self.class = self.layout.hints.class(&self.op);
        self.cells.retain(|cell| cell.column.applies_to(&self.op));
        Ok(())
    }

    /// Returns the unused fields as a map, or nil if there are none.
    fn into_extra(mut self) -> Value {
        let left = self.cells.into_iter().filter(|cell| !is_zero(&cell.value));
        self.extra
            .extend(left.map(|cell| (cell.name.clone(), cell.value)));
        if self.extra.is_empty() {
            Value::Nil
        } else {
            Value::map(self.extra)
        }
    }

    /// Takes the start and the end of the operation.
    fn span(&mut self) -> Result<(u64, Option<u64>), String> {
        let start = self
            .take_cell(FieldRole::Start)
            .filter(|start| !start.value.is_nil());
        let Some(start) = start else {
            return self.span_from_end();
        };
        let end = self
            .take_cell(FieldRole::End)
            .or_else(|| self.take_cell(FieldRole::Duration));
        // Go writes a time that was never set as the year 1.
        let is_unset = |end: &Cell<'_>| {
            end.value
                .as_name()
                .is_some_and(|it| it.is_empty() || it.starts_with("0001-01-01"))
        };
        let Some(end) = end.filter(|end| !is_unset(end)) else {
            return Ok((start.time()?.unwrap_or_default(), None));
        };

        let (began, ended) = if end.column.role() == Some(FieldRole::Duration) {
            start.with_duration(&end)?
        } else if let (Some(first), Some(second)) = (start.column.unit(), end.column.unit())
            && first != second
        {
            let ended = end.nanoseconds(second)?;
            let ended = ended.map(|ended| timestamp::after(ended, end.uncertainty(second)));
            (start.nanoseconds(first)?, ended)
        } else {
            (start.time()?, end.time()?)
        };
        let began = began.ok_or("the operation has no start time")?;
        let ended = ended.filter(|ended| *ended != NEVER && (*ended > 0 || began == 0));
        if ended.is_some_and(|ended| timestamp::is_earlier(ended, began)) {
            return Err(format!(
                "the operation ends at {}, before it starts at {}",
                end.value, start.value
            ));
        }
        Ok((began, ended))
    }

    /// Takes the end and the duration of an operation that has no start.
    fn span_from_end(&mut self) -> Result<(u64, Option<u64>), String> {
        let lacks_start = || Self::lacks("start time", "start");
        let end = self.take_cell(FieldRole::End).ok_or_else(lacks_start)?;
        let duration = self.take_cell(FieldRole::Duration);

        let (began, ended) = end.with_duration(&duration.ok_or_else(lacks_start)?)?;
        Ok((began.ok_or_else(lacks_start)?, ended))
    }

    /// Takes the explicit status, if the record has one.
    fn status(&mut self, error: &Value) -> Result<Option<Meaning>, String> {
        // A flag cannot tell a timeout from a failure, but the error can.
        let of_flag = |meaning| match meaning {
            Meaning::Fail if is_timeout(error) => Meaning::Info,
            Meaning::Absent if !error.is_nil() => Meaning::Info,
            other => other,
        };
        let columns = self.layout.with_role(FieldRole::Outcome, &self.op);
        let omitted =
            columns.filter(|it| self.cells.iter().all(|cell| cell.column.path != it.path));
        let omitted = omitted.filter_map(|it| self.layout.meaning(&it.path, &self.op, &Value::Nil));
        let mut status = omitted.map(of_flag).max();

        while let Some(cell) = self.take_cell(FieldRole::Outcome) {
            let word = word(&cell.value);
            let meaning = self
                .meaning(&cell)
                .or_else(|| meaning_in(&cell.column.path, &word));
            if meaning.is_none() && !word.is_empty() {
                return Err(cell.unexplained());
            }
            let is_flag = word.is_empty() || truth(&cell.value).is_some();
            status = status.max(if is_flag {
                meaning.map(of_flag)
            } else {
                meaning
            });
        }
        Ok(status.filter(|status| *status > Meaning::Returned))
    }

    /// Returns whether the record has an error that the mapping explains, or that its status calls a timeout.
    fn is_error_explained(&self) -> bool {
        let with_role = |role| {
            self.cells
                .iter()
                .filter(move |cell| cell.column.role() == Some(role))
        };
        with_role(FieldRole::Error)
            .filter(|cell| is_error(&cell.value))
            .any(|error| match self.meaning(error) {
                Some(meaning) => meaning >= Meaning::Fail,
                None => {
                    with_role(FieldRole::Outcome).any(|it| is_timeout(&it.value))
                        && !mentions_absence(&error.value)
                }
            })
    }

    /// Takes all fields about the outcome. Returns it with the error.
    fn outcome(&mut self) -> Result<(Meaning, Value), String> {
        let marked = self.marked()?;
        let errors = self
            .cells
            .iter()
            .filter(|cell| cell.column.role() == Some(FieldRole::Error) && is_error(&cell.value));
        let explained = errors
            .filter_map(|cell| {
                let is_missing = self.class == Class::Read
                    && meaning(&word(&cell.value)) == Some(Meaning::Absent);
                self.meaning(cell).or(is_missing.then_some(Meaning::Absent))
            })
            .min();
        let error = self
            .take_cell(FieldRole::Error)
            .map(|cell| cell.value)
            .filter(is_error)
            .unwrap_or_default();
        let status = explained.or(marked).or(self.status(&error)?);

        let mut outcome = status.unwrap_or(if error.is_nil() {
            Meaning::Ok
        } else {
            Meaning::Info
        });
        for (role, meaning) in [
            (FieldRole::Failed, Meaning::Fail),
            (FieldRole::Unknown, Meaning::Info),
        ] {
            while let Some(flag) = self.take_cell(role) {
                if truth(&flag.value) == Some(true)
                    && (flag.column.is_stated || status != Some(Meaning::Ok))
                {
                    outcome = outcome.max(meaning);
                }
            }
        }
        Ok((outcome, error))
    }

    fn events(mut self, line: u64, surprises: &mut Vec<Surprise>) -> Result<OneOrTwo, String> {
        let process = match self.take(FieldRole::Process) {
            None => Process::Client(0),
            Some(value) => process_of(&value).map_err(|bad| bad.to_string())?,
        };
        let (began, ended) = self.span()?;
        let is_confirmed = self.is_error_explained();
        let (mut outcome, error) = self.outcome()?;
        let key = self.take(FieldRole::Key).unwrap_or_default();
        let is_success = outcome <= Meaning::Ok && ended.is_some();
        if is_success {
            let watch = self.layout.surprises.as_ref();
            surprises.extend(watch.and_then(|it| it.in_result(self.class, self.result())));
            outcome = self.without_result().unwrap_or(outcome);
        }

        let kind = match outcome {
            Meaning::Fail => Kind::Fail,
            // Nobody saw it succeed, so it may or may not have taken effect.
            _ if outcome == Meaning::Info || ended.is_none() => Kind::Info,
            Meaning::Absent if matches!(self.class, Class::Write | Class::Other) => Kind::Fail,
            _ => Kind::Ok,
        };
        let (input, output) = self.values(outcome == Meaning::Absent);

        let end = EventRecord {
            line,
            time_ns: ended.or(Some(began)),
            error,
            extra: if is_confirmed {
                confirmed(&Value::Nil)
            } else {
                Value::Nil
            },
            ..EventRecord::new(process, kind, &self.op, key, output)
        };
        let begin = EventRecord {
            kind: Kind::Invoke,
            time_ns: Some(began),
            value: input,
            error: Value::Nil,
            extra: self.into_extra(),
            ..end.clone()
        };
        Ok((begin, Some(end)))
    }

    /// Takes the argument and the result of the operation.
    fn values(&mut self, is_absent: bool) -> (Value, Value) {
        let single = self.take(FieldRole::Value);
        let input = self.take(FieldRole::Input);
        let input = input.or_else(|| (self.op == "transfer").then(|| self.transfer()).flatten());
        let input = input.or_else(|| single.clone()).unwrap_or_default();
        let output = self.take(FieldRole::Output);
        let (found, swapped) = (
            self.take_flag(FieldRole::Found),
            self.take_flag(FieldRole::Swapped),
        );

        let (input, output) = match self.class {
            Class::Read => {
                let output = output.or(single).unwrap_or_default();
                // If the initial value is not known, it may be the zero value that the read has recorded.
                let is_missing =
                    found == Some(false) && is_zero(&output) && self.layout.hints.initial.is_some();
                return (
                    Value::Nil,
                    if is_absent || is_missing {
                        self.layout.hints.absent()
                    } else {
                        output
                    },
                );
            }
            Class::Cas => {
                let swapped = if is_absent { Some(false) } else { swapped };
                let pair = self.pair(&input);
                let single =
                    single.filter(|single| pair.is_none() || matches!(single, Value::Bool(_)));
                (
                    pair.unwrap_or(input),
                    swapped.map(Value::Bool).or(output).or(single),
                )
            }
            Class::Write if input.is_nil() => (
                self.take(FieldRole::New).unwrap_or_default(),
                output.or(single),
            ),
            Class::Write | Class::Other => (input, output.or(single)),
        };

        // An operation without a result gets back its argument, as in Jepsen.
        let output = output.filter(|output| !is_empty(output) || is_empty(&input));
        (input.clone(), output.unwrap_or(input))
    }

    /// Takes the two values of a compare-and-set, if they are in separate fields. `argument` may be either of them.
    fn pair(&mut self, argument: &Value) -> Option<Value> {
        let (old, new) = (self.take(FieldRole::Old), self.take(FieldRole::New));
        let is_omitted = self.layout.has(FieldRole::Old, &self.op) && argument.as_items().is_none();
        match (
            old.or_else(|| is_omitted.then(|| self.layout.hints.absent())),
            new,
        ) {
            (Some(old), new) => Some(Value::list([old, new.unwrap_or_else(|| argument.clone())])),
            (None, Some(new)) if argument.as_items().is_none() => {
                Some(Value::list([argument.clone(), new]))
            }
            (None, _) => None,
        }
    }

    /// Takes the accounts and the amount of a transfer, which have a field each.
    fn transfer(&mut self) -> Option<Value> {
        let named = |name: &Value| name.as_name().unwrap_or_default().to_owned();
        let of_roles = self.cells.iter();
        let of_roles = of_roles.map(|field| (named(field.name), field.value.clone()));
        let others = self.extra.iter();
        let others = others.map(|(name, value)| (named(name), value.clone()));
        let mut all: Vec<_> = of_roles.chain(others).collect();

        let value = transfer(&mut all)?;
        let is_left = |name: &Value| {
            all.iter()
                .any(|(other, _)| Some(&**other) == name.as_name())
        };
        self.cells.retain(|field| is_left(field.name));
        self.extra.retain(|(name, _)| is_left(name));
        Some(value)
    }
}

/// Converts a name to the models' spelling: Go's `Put` and `GET` become `put` and `get`.
pub(in super::super) fn spelled(name: &str) -> String {
    if name.chars().skip(1).any(char::is_lowercase) && name.chars().skip(1).any(char::is_uppercase)
    {
        return name.to_owned();
    }
    name.to_lowercase()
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
