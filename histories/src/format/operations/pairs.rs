//! Joins the event of a call and that of its return into one record.
//!
//! ```text
//! {"ClientId": 0, "Kind": false, "Value": {"Op": "get", "Key": "a"}, "Id": 7}
//! {"ClientId": 0, "Kind": true, "Value": {"Value": "x"}, "Id": 7}
//! ```
//!
//! The record has these events in the fields `call` and `return`. If they have no times, their positions become its
//! `start` and `end`. The line of the return has the key nil, which no file can use.

use std::collections::BTreeMap;

use super::super::error::ReadError;
use super::super::layout::vocabulary::{Meaning, is_in, meaning, word};
use super::super::layout::{Hints, Rule, flattened};
use super::Records;
use crate::role::{FieldRole, normalized};
use crate::value::Value;

/// The fields that tell calls from returns, and that match them.
pub(super) struct Pairing {
    phase: String,
    call: String,
    /// The id of the operation, or else the client.
    id: Option<String>,
    has_times: bool,
}

fn at<'a>(record: &'a Value, path: &str) -> &'a Value {
    path.split('.').fold(record, super::etcd::field)
}

impl Pairing {
    /// Returns the pairing of a file that begins with these records, if they are events.
    pub(super) fn of(records: &[&Value], hints: &Hints) -> Option<Self> {
        let fields = flattened(records.first()?, hints);
        let with_role = |role| {
            let ranked = fields
                .iter()
                .filter_map(|(path, _)| Some((hints.role(path).filter(|it| it.0 == role)?, path)));
            ranked.min().map(|(_, path)| path.clone())
        };
        if with_role(FieldRole::Start).is_some() && with_role(FieldRole::End).is_some() {
            return None;
        }

        let has = |name: &str| {
            fields
                .iter()
                .any(|(path, _)| path.eq_ignore_ascii_case(name))
        };
        let is_porcupine = has("id")
            && has("value")
            && [FieldRole::Start, FieldRole::Type, FieldRole::Outcome].map(with_role)
                == [None, None, None];
        let (phase, call) = fields.iter().find(|(path, value)| {
            let word = word(value);
            let rule = Rule::Word(word.clone(), Meaning::Invoke);
            let is_phase = with_role(FieldRole::Type).as_ref() == Some(path)
                || is_in(
                    "kind event eventtype ev phase stage state status action",
                    &normalized(path),
                );
            hints
                .columns
                .iter()
                .any(|it| it.names(&format!("call.{path}")) && it.rule == rule)
                || is_phase && meaning(&word) == Some(Meaning::Invoke)
                || is_porcupine && path.eq_ignore_ascii_case("kind") && is_in("false 0", &word)
        })?;

        // An id may also number the events themselves.
        let (calls, returns): (Vec<&Value>, Vec<&Value>) =
            records.iter().partition(|it| at(it, phase) == *call);
        let is_shared = |path: &str| {
            returns
                .first()
                .is_none_or(|end| calls.iter().any(|it| at(it, path) == at(end, path)))
        };
        let is_unique = |path: &str| {
            calls
                .iter()
                .skip(1)
                .all(|it| at(it, path) != at(calls[0], path))
        };
        let id = fields.iter().map(|(path, _)| path).find(|path| {
            is_in(
                "id opid operationid callid requestid reqid",
                &normalized(path),
            ) && (is_porcupine && normalized(phase) == "kind" || is_shared(path) && is_unique(path))
        });
        let mut stated = hints
            .columns
            .iter()
            .filter(|it| it.role() == Some(FieldRole::Id));
        let stated = stated
            .next()
            .map(|it| it.path.trim_start_matches("call.").to_owned());
        Some(Self {
            phase: phase.clone(),
            call: word(call),
            id: stated
                .or(id.cloned())
                .or_else(|| with_role(FieldRole::Process)),
            has_times: with_role(FieldRole::Time)
                .or_else(|| with_role(FieldRole::Start))
                .is_some(),
        })
    }

    pub(super) fn is_like_jepsen(&self) -> bool {
        self.call == "invoke"
    }

    /// Returns a record for each call, with the line of the call.
    pub(super) fn join(self, mut events: Records<'_>) -> Records<'_> {
        let (mut open, mut position) = (BTreeMap::new(), 0);
        Box::new(std::iter::from_fn(move || {
            for event in events.by_ref() {
                let Ok((line, event)) = event else {
                    return Some(event);
                };
                position += 1;
                let id = self
                    .id
                    .as_ref()
                    .map(|id| at(&event, id).clone())
                    .unwrap_or_default();
                let problem = if word(at(&event, &self.phase)) == self.call {
                    let Some((first, ..)) = open.insert(id.clone(), (line, position, event)) else {
                        continue;
                    };
                    format!("the call with the id {id} in line {first} has not returned yet")
                } else if let Some((first, start, call)) = open.remove(&id) {
                    return Some(Ok((
                        first,
                        self.record((start, &call), Some((position, &event)), line),
                    )));
                } else {
                    format!("the return with the id {id} has no call")
                };
                let problem = problem
                    + "; name the field that matches calls with returns with `--column NAME=id`";
                return Some(Err(ReadError::NotAnOperation { line, problem }));
            }

            let (_, (line, start, call)) = open.pop_first()?;
            Some(Ok((line, self.record((start, &call), None, line))))
        }))
    }

    fn record(&self, call: (i64, &Value), end: Option<(i64, &Value)>, last_line: u64) -> Value {
        let mut record = vec![(Value::Nil, Value::Int(last_line.cast_signed()))];
        for ([side, time, payload], event) in [
            (["call", "start", "input"], Some(call)),
            (["return", "end", "output"], end),
        ] {
            if !self.has_times {
                record.push((
                    time.into(),
                    event
                        .map(|(position, _)| position.into())
                        .unwrap_or_default(),
                ));
            }
            let Some((_, Value::Map(fields))) = event else {
                continue;
            };
            let fields = fields
                .iter()
                .filter_map(|(name, value)| match name.as_name()? {
                    // Porcupine's kind is no outcome, and its value is the whole request or response.
                    name if name == self.phase
                        && is_in("false 0", &self.call)
                        && normalized(name) == "kind" =>
                    {
                        None
                    }
                    "value" | "Value" if matches!(value, Value::Map(_)) => {
                        Some((payload.into(), value.clone()))
                    }
                    _ => Some((name.clone(), value.clone())),
                });
            record.push((side.into(), Value::map(fields)));
        }
        Value::map(record)
    }
}
