//! Decides once per file what each field of its records means.
//!
//! ```text
//! {"op":"write","value":1,"result":"ok","start":0,"end":5}
//! {"op":"read", "seen":1, "result":"ok","start":6,"end":9}
//! ```
//!
//! By its name, `result` would be what the read returned. But it only holds outcomes, and `seen` holds values that were
//! written. So the layout is `op=op,value=value,seen=output,start=start,end=end,result=status`.
//!
//! If the sample allows several readings, [`infer`] returns a layout for each. A field that first occurs after the
//! sample gets the role that its name suggests, and [`surprises`] watches for outcomes that the sample lacks.

mod column;
mod discarded;
mod infer;
mod outcomes;
mod results;
mod sample;
mod steps;
mod surprises;
mod unnamed;
mod values;
pub(crate) mod vocabulary;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHashMap;

pub(crate) use column::Rule;
pub use column::{Column, Mapping};
pub(super) use discarded::confirmed;
pub use discarded::{DiscardedAnswer, GrowingAnswers};
pub(super) use infer::infer;
use sample::Field;
pub(super) use sample::flattened;
pub(super) use surprises::Surprise;
use surprises::Surprises;
use vocabulary::{Class, Meaning, role_at, side, truth};

use crate::function_names::FunctionNames;
use crate::role::FieldRole;
use crate::value::Value;

/// The prefix of the names of fields that the user has excluded.
pub(super) const IGNORED: &str = "ignored:";

/// The options that affect how fields are read.
#[derive(Clone, Debug, Default)]
pub struct Hints {
    /// The part of the mapping that the user has stated.
    pub columns: Vec<Column>,
    /// The names that the operations will get.
    pub names: FunctionNames,
    /// The value of an object that was never written, if it is known.
    pub initial: Option<Value>,
    /// A field that the caller reads itself.
    pub reserved: Option<String>,
}

impl Hints {
    /// Returns the stated role of a field, or else the one that its name suggests.
    pub(super) fn role(&self, path: &str) -> Option<(FieldRole, usize)> {
        let stated = self
            .columns
            .iter()
            .filter(|it| it.names(path))
            .find_map(Column::role);
        stated
            .map(|role| (role, 0))
            .or_else(|| role_at(path, false))
    }

    /// Turns the lists whose items are named, as in `args.0=op`, into maps by index. `name` is that of the value.
    pub(super) fn indexed<'a>(&self, name: &str, value: &'a Value) -> Cow<'a, Value> {
        let steps = self
            .columns
            .iter()
            .flat_map(|it| it.path.split('.').zip(it.path.split('.').skip(1)));
        let mut lists = steps.filter(|(_, item)| item.parse::<usize>().is_ok());
        let entry = |name: Value, value| {
            let value = self
                .indexed(name.as_name().unwrap_or_default(), value)
                .into_owned();
            (name, value)
        };
        match value {
            Value::Map(fields) if lists.next().is_some() => Cow::Owned(Value::map(
                fields
                    .iter()
                    .map(|(name, value)| entry(name.clone(), value)),
            )),
            Value::List(items) if lists.any(|(list, _)| list == name) => Cow::Owned(Value::map(
                items
                    .iter()
                    .enumerate()
                    .map(|(index, item)| entry(Value::text(&index.to_string()), item)),
            )),
            _ => Cow::Borrowed(value),
        }
    }

    /// Returns the result of a read that has found nothing.
    pub fn absent(&self) -> Value {
        self.initial
            .clone()
            .filter(vocabulary::is_zero)
            .unwrap_or_default()
    }

    pub(super) fn class(&self, op: &str) -> Class {
        Class::of(self.names.of(op).map_or(op, |name| name))
    }
}

/// The trust that a layout deserves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Confidence {
    /// The manual describes this reading, although there may be others.
    #[default]
    Documented,
    /// It is one of several equally good readings.
    Guessed,
    /// Only the user can confirm it.
    Proposed,
}

/// A mapping, prepared for reading records.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) hints: Hints,
    pub(super) confidence: Confidence,
    /// True if a larger sample is not worth its time.
    pub(super) is_obvious: bool,
    /// True if the search for other layouts ended early.
    pub(super) has_unlisted_rivals: bool,
    /// Present in the preferred layout of a file that is longer than the sample.
    pub(super) surprises: Option<Surprises>,
    columns: Vec<Column>,
    fields: FxHashMap<String, Known>,
    /// The names inside written values. A result such as `{"Int": 1}` is unwrapped unless its name is one of them.
    stored_names: BTreeSet<Value>,
    /// The fields that the sample lacks, each with whether any record has it unset.
    late: Mutex<BTreeMap<String, (Column, bool)>>,
}

/// A field that occurs in the sample, or that the user has named.
#[derive(Debug, Default)]
struct Known {
    /// The indices of its roles among the columns.
    roles: Vec<usize>,
    /// True if the fields inside it have roles of their own.
    is_open: bool,
    /// True if it holds the request or the response.
    is_side: bool,
}

/// The way in which the reader uses a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Usage {
    /// Its value can change the meaning of the record.
    Interpreted,
    /// The fields inside it have their own usages.
    Structure,
    /// It alone is the client, a time or the duration.
    Own(FieldRole),
    /// Integers other than 0 are only copied. With `texts`, so are other numbers, and texts that are not empty.
    Copied { texts: bool },
    /// Any value other than nil is only copied.
    Unexamined,
}

/// A field of a record, with its role.
pub(super) struct Cell<'a> {
    pub(super) column: Cow<'a, Column>,
    pub(super) name: &'a Value,
    pub(super) value: Value,
}

impl Layout {
    fn new(columns: Vec<Column>, sample: &[Field], hints: &Hints, confidence: Confidence) -> Self {
        let mut fields: FxHashMap<String, Known> = FxHashMap::default();
        let paths = sample
            .iter()
            .flat_map(|field| field.data_paths.iter().chain([&field.path]));
        for path in paths
            .cloned()
            .chain(columns.iter().map(|it| it.path.clone()))
        {
            for (end, _) in path.match_indices('.') {
                let outer = fields.entry(path[..end].to_owned()).or_default();
                outer.is_open = true;
                outer.is_side = path[..end].split('.').any(|name| side(name).is_some());
            }
            fields.entry(path).or_default();
        }
        for (index, column) in columns.iter().enumerate() {
            if column.role().is_some_and(|role| role != FieldRole::Ignore) {
                fields
                    .entry(column.path.clone())
                    .or_default()
                    .roles
                    .push(index);
            }
        }
        Self {
            hints: hints.clone(),
            confidence,
            stored_names: values::stored_names(&columns, sample),
            columns,
            fields,
            ..Self::default()
        }
    }

    fn late(&self) -> MutexGuard<'_, BTreeMap<String, (Column, bool)>> {
        self.late.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn mapping(&self) -> Mapping {
        let mut columns = self.columns.clone();
        columns.extend(self.late().values().map(|(column, _)| column.clone()));
        columns.sort_by_key(|it| (it.role().is_none(), it.role()));
        Mapping(columns)
    }

    /// Returns a flag that was not in the sample and is never false. Its absence may have meant false all along.
    pub(super) fn overlooked(&self) -> Option<String> {
        let late = self.late();
        let mut flags = late
            .values()
            .filter(|(column, _)| column.role() == Some(FieldRole::Swapped));
        flags
            .find(|(_, is_ever_unset)| !is_ever_unset)
            .map(|(column, _)| column.path.clone())
    }

    /// Iterates over the fields that have a role in an operation.
    pub(super) fn with_role(&self, role: FieldRole, op: &str) -> impl Iterator<Item = &Column> {
        self.columns
            .iter()
            .filter(move |it| it.role() == Some(role) && it.applies_to(op))
    }

    pub(super) fn has(&self, role: FieldRole, op: &str) -> bool {
        self.with_role(role, op).next().is_some()
    }

    /// Returns the meaning that the mapping gives to a value of a field.
    pub(super) fn meaning(&self, path: &str, op: &str, value: &Value) -> Option<Meaning> {
        column::meaning_of(&self.columns, path, op, value)
    }

    /// Returns whether an entry for this operation alone says what an empty field means.
    pub(super) fn has_own_rule_for_empty(&self, op: &str) -> bool {
        let mut own = self
            .columns
            .iter()
            .filter(|it| it.op.is_some() && it.applies_to(op));
        own.any(|it| matches!(&it.rule, Rule::Word(word, Meaning::Absent) if word.is_empty()))
    }

    /// Returns the field with a role, if there is only one.
    pub(super) fn only(&self, role: FieldRole) -> Option<&Column> {
        let mut columns = self.columns.iter().filter(|it| it.role() == Some(role));
        columns.next().filter(|_| columns.next().is_none())
    }

    /// Returns how the reader uses a field, for a scanner that wants to skip it.
    pub(super) fn usage(&self, path: &str) -> Usage {
        use FieldRole::{Duration, End, Input, Key, New, Old, Output, Process, Start};

        let Some(known) = self.fields.get(path) else {
            return Usage::Interpreted;
        };
        let encloses = |it: &&Column| {
            path.strip_prefix(&it.path)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let has_word = |is_such: fn(&str) -> bool| {
            self.columns
                .iter()
                .filter(encloses)
                .any(|it| matches!(&it.rule, Rule::Word(word, _) if is_such(word)))
        };
        let roles = Vec::from_iter(
            known
                .roles
                .iter()
                .filter_map(|index| self.columns[*index].role()),
        );
        let is_alone = |role| self.only(role).is_some();
        let has_both_times = is_alone(Start) && is_alone(End);
        let is_data = |role: FieldRole| {
            matches!(
                role,
                Key | FieldRole::Value | Input | Output | Old | New | FieldRole::Ignore
            )
        };

        match roles[..] {
            _ if has_word(|word| !word.is_empty() && word != "0") => Usage::Interpreted,
            _ if known.is_open => Usage::Structure,
            [role @ (Process | Start | End)] if is_alone(role) && !has_word(|_| true) => {
                Usage::Own(role)
            }
            [Duration] if has_both_times && !has_word(|_| true) => Usage::Copied { texts: true },
            [Duration] if is_alone(Duration) && !has_word(|_| true) => Usage::Own(Duration),
            [] if self.surprises.as_ref().is_some_and(|it| it.watches(path)) => Usage::Interpreted,
            [] if (self.columns.iter().filter(encloses))
                .all(|it| it.role() == Some(FieldRole::Ignore)) =>
            {
                Usage::Unexamined
            }
            _ if self
                .columns
                .iter()
                .filter(encloses)
                .filter_map(Column::role)
                .all(is_data) =>
            {
                Usage::Copied {
                    texts: !has_word(|word| word == "0"),
                }
            }
            _ => Usage::Interpreted,
        }
    }

    /// Gives a role to a field that the sample lacks.
    fn late_column(&self, path: &str, value: &Value) -> Option<Column> {
        let mut stated = self.hints.columns.iter();
        let column = if let Some(stated) = stated.find(|it| it.names(path) && it.role().is_some()) {
            Column {
                path: path.to_owned(),
                ..stated.clone()
            }
        } else {
            let (role, _) = role_at(path, matches!(value, Value::Bool(_)))?;
            let is_single = role.is_time()
                || matches!(
                    role,
                    FieldRole::Process | FieldRole::Function | FieldRole::Key
                );
            let is_count = role.is_flag() && value.as_int().is_some();
            let is_data = matches!(role, FieldRole::Input | FieldRole::Output)
                && path
                    .rsplit_once('.')
                    .is_some_and(|(outer, _)| outer.split('.').all(|it| side(it).is_none()));
            if is_single && self.has(role, "") || is_count || is_data {
                return None;
            }
            let is_result =
                role == FieldRole::Outcome && path.contains('.') && truth(value).is_some();
            Column::with_role(path, if is_result { FieldRole::Swapped } else { role })
        };

        let mut late = self.late();
        late.entry(path.to_owned())
            .or_insert_with(|| (column.clone(), false))
            .1 |= truth(value) == Some(false);
        Some(column)
    }

    /// Adds the fields of a structure at `path` to `cells`, and returns those without a role.
    pub(super) fn sort<'a>(
        &'a self,
        fields: &'a [(Value, Value)],
        path: &mut String,
        cells: &mut Vec<Cell<'a>>,
        surprises: &mut Vec<Surprise>,
    ) -> Vec<(Value, Value)> {
        let (mut unused, length) = (Vec::new(), path.len());
        for (name, value) in fields {
            path.truncate(length);
            path.push_str(name.as_name().unwrap_or_default());
            let known = self.fields.get(path);
            let roles = known.map_or(&[][..], |known| &known.roles);
            let late = known
                .is_none()
                .then(|| self.late_column(path, value))
                .flatten();
            let mut columns = roles
                .iter()
                .map(|index| Cow::Borrowed(&self.columns[*index]))
                .chain(late.map(Cow::Owned))
                .peekable();

            let mut value = Cow::Borrowed(value);
            if let Cow::Borrowed(Value::Map(inside)) = value
                && known.map_or_else(|| sample::is_open(path, &self.hints), |known| known.is_open)
            {
                path.push('.');
                let (before, role) = (cells.len(), columns.peek().and_then(|it| it.role()));
                let mut rest = self.sort(inside, path, cells, surprises);
                let is_replaced = cells[before..]
                    .iter()
                    .any(|cell| cell.column.role() == role);
                let is_spread = role.is_none() && known.is_some_and(|known| known.is_side);
                if rest.is_empty() || is_replaced || is_spread {
                    unused.append(&mut rest);
                    continue;
                }
                value = Cow::Owned(match &rest[..] {
                    [(name, only)]
                        if role == Some(FieldRole::Output) && !self.stored_names.contains(name) =>
                    {
                        only.clone()
                    }
                    _ => Value::map(rest),
                });
            } else if let Some(watch) = &self.surprises
                && columns.peek().is_none()
            {
                surprises.extend(watch.in_field(path, known.is_some(), &value));
            }

            if columns.peek().is_none() {
                unused.push((name.clone(), (*value).clone()));
            }
            cells.extend(columns.map(|column| Cell {
                column,
                name,
                value: (*value).clone(),
            }));
        }
        unused
    }
}
