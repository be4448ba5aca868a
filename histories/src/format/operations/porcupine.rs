//! Reads Porcupine's events: a call and a return with the same `Id` are one operation.
//!
//! ```text
//! {"ClientId": 0, "Kind": false, "Value": {"Op": "get", "Key": "a"}, "Id": 7}
//! {"ClientId": 0, "Kind": true, "Value": {"Value": "x"}, "Id": 7}
//! ```
//!
//! Events have no times, so their positions take that role.

use std::collections::BTreeMap;

use super::record::{OneOrTwo, OperationFields};
use crate::event::EventRecord;
use crate::role::{FieldRole, normalized};
use crate::value::Value;

/// An event of Porcupine.
pub(super) struct PorcupineEvent {
    id: Value,
    is_return: bool,
    value: Value,
    /// The other fields, such as the client.
    others: Vec<(Value, Value)>,
}

impl PorcupineEvent {
    /// Parses an object, if it is such an event.
    pub(super) fn of(object: &Value) -> Option<Self> {
        let Value::Map(fields) = object else {
            return None;
        };
        let place = |wanted: &str| {
            let mut names = fields
                .iter()
                .map(|(name, _)| name.as_name().unwrap_or_default());
            names.position(|name| name.eq_ignore_ascii_case(wanted))
        };
        let places @ [kind, id, value] = [place("kind")?, place("id")?, place("value")?];
        let kind = &fields[kind].1;
        let is_return = match (kind, kind.as_name().map(normalized).as_deref()) {
            (Value::Bool(false) | Value::Int(0), _) | (_, Some("call" | "callevent")) => false,
            (Value::Bool(true) | Value::Int(1), _) | (_, Some("return" | "returnevent")) => true,
            _ => return None,
        };

        // With a start or a type, `kind` is the name of an operation.
        let has_role = |role| {
            let mut roles = fields
                .iter()
                .filter_map(|(name, _)| FieldRole::of(name.as_name()?));
            roles.any(|(other, _)| other == role)
        };
        if [FieldRole::Start, FieldRole::Type, FieldRole::Outcome]
            .into_iter()
            .any(has_role)
        {
            return None;
        }
        let others = fields
            .iter()
            .enumerate()
            .filter(|(place, _)| !places.contains(place));
        Some(Self {
            id: fields[id].1.clone(),
            is_return,
            value: fields[value].1.clone(),
            others: others.map(|(_, field)| field.clone()).collect(),
        })
    }
}

/// The calls that have not returned yet.
#[derive(Default)]
pub(super) struct OpenCalls {
    /// By their ids: the line, the position and the event.
    calls: BTreeMap<Value, (u64, i64, PorcupineEvent)>,
    position: i64,
}

impl OpenCalls {
    /// Adds an event. Returns the operation that it completes.
    pub(super) fn add(
        &mut self,
        event: PorcupineEvent,
        line: u64,
    ) -> Result<Option<OneOrTwo>, String> {
        self.position += 1;
        let id = event.id.clone();
        if !event.is_return {
            return match self.calls.insert(id.clone(), (line, self.position, event)) {
                Some((first, ..)) => Err(format!(
                    "the call with the id {id} in line {first} has not returned yet"
                )),
                None => Ok(None),
            };
        }

        let call = self
            .calls
            .remove(&id)
            .ok_or_else(|| format!("the return with the id {id} has no call"))?;
        let end = [
            ("output".into(), event.value),
            ("end".into(), self.position.into()),
        ];
        let (begin, end) = operation(call, end)?;
        Ok(Some((begin, end.map(|end| EventRecord { line, ..end }))))
    }

    /// Takes a call that never returned, and returns its line with its events.
    pub(super) fn unreturned(&mut self) -> Option<(u64, Result<OneOrTwo, String>)> {
        let (_, call) = self.calls.pop_first()?;
        Some((call.0, operation(call, [])))
    }
}

fn operation(
    (line, position, call): (u64, i64, PorcupineEvent),
    end: impl IntoIterator<Item = (Value, Value)>,
) -> Result<OneOrTwo, String> {
    let start = [
        ("input".into(), call.value),
        ("start".into(), position.into()),
    ];
    let object = Value::map(call.others.into_iter().chain(start).chain(end));
    OperationFields::of_object(&object)?.events(line)
}
