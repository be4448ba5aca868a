//! The first records of a file, arranged by field.

use std::collections::{BTreeMap, BTreeSet};

use super::Hints;
use super::vocabulary::{is_zero, word};
use crate::role::FieldRole;
use crate::value::Value;

/// The most fields that are compared. A file with more uses data as names, such as the accounts of a bank.
const FIELDS_MAX: usize = 256;

/// The values of one field.
#[derive(Debug)]
pub(super) struct Field {
    pub(super) path: String,
    /// The value in each record, or nil.
    pub(super) values: Vec<Value>,
}

impl Field {
    pub(super) fn name(&self) -> &str {
        self.path.rsplit('.').next().unwrap_or_default()
    }

    pub(super) fn filled(&self) -> impl Iterator<Item = &Value> {
        self.values.iter().filter(|value| !value.is_nil())
    }

    /// Returns whether it has values, and all of them meet a condition.
    pub(super) fn is_all(&self, condition: impl Fn(&Value) -> bool) -> bool {
        self.filled().next().is_some() && self.filled().all(condition)
    }

    pub(super) fn is_boolean(&self) -> bool {
        self.is_all(|value| matches!(value, Value::Bool(_)))
    }

    /// Iterates over its values in some records, without zero values.
    pub(super) fn set_in(&self, rows: &[usize]) -> impl Iterator<Item = &Value> {
        rows.iter()
            .map(|row| &self.values[*row])
            .filter(|value| !is_zero(value))
    }

    pub(super) fn is_set_in(&self, rows: &[usize]) -> bool {
        self.set_in(rows).next().is_some()
    }

    /// Returns its distinct words, unless there are more than `most`.
    pub(super) fn words(&self, most: usize) -> Option<BTreeSet<String>> {
        let mut distinct = BTreeSet::new();
        for value in &self.values {
            if distinct.insert(value) && distinct.len() > most {
                return None;
            }
        }
        Some(distinct.into_iter().map(word).collect())
    }
}

/// Returns whether the fields inside a structure are looked at one by one.
pub(super) fn is_open(path: &str, hints: &Hints) -> bool {
    use FieldRole::{Error, Ignore, Key, New, Old, Value};

    let name = path.rsplit('.').next().unwrap_or(path);
    let is_entered = hints
        .columns
        .iter()
        .any(|it| it.path.rsplit('.').skip(1).any(|outer| outer == name));
    let stated = hints
        .columns
        .iter()
        .filter(|it| it.names(path))
        .find_map(super::Column::role);
    let roles = [stated, FieldRole::of(name).map(|(role, _)| role)];
    is_entered
        || !roles
            .iter()
            .any(|role| matches!(role, Some(Value | Key | Old | New | Error | Ignore)))
}

/// Returns the fields of a record with their paths. An empty structure has one field without a name.
pub(in super::super) fn flattened<'a>(
    record: &'a Value,
    hints: &Hints,
) -> Vec<(String, &'a Value)> {
    let (mut leaves, mut open) = (Vec::new(), vec![(String::new(), record)]);
    while let Some((prefix, Value::Map(fields))) = open.pop() {
        if fields.is_empty() {
            leaves.push((prefix.clone(), &Value::Nil));
        }
        for (name, value) in fields.iter() {
            let path = [&prefix, name.as_name().unwrap_or_default()].concat();
            if matches!(value, Value::Map(_)) && is_open(&path, hints) {
                open.push((path + ".", value));
            } else {
                leaves.push((path, value));
            }
        }
    }
    leaves
}

pub(super) fn fields(records: &[&Value], hints: &Hints) -> Vec<Field> {
    let mut fields: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (row, record) in records.iter().enumerate() {
        for (path, value) in flattened(&hints.indexed("", record), hints) {
            if fields.len() < FIELDS_MAX || fields.contains_key(&path) {
                fields
                    .entry(path)
                    .or_insert_with(|| vec![Value::Nil; records.len()])[row] = value.clone();
            }
        }
    }

    // A structure that is null in some records is no field of its own.
    let outer: BTreeSet<_> = fields
        .keys()
        .filter_map(|path| Some(path.rsplit_once('.')?.0.to_owned()))
        .collect();
    fields.retain(|path, values| !outer.contains(path) || !values.iter().all(Value::is_nil));
    fields
        .into_iter()
        .map(|(path, values)| Field { path, values })
        .collect()
}
