//! Collects the records after the sample that might have changed the layout.
//!
//! For example, record 50,000 is the first write with `"state": "in doubt"`. The reader keeps one record of each new
//! kind. At the end of the file, the layouts are inferred again from the sample and these records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use rustc_hash::FxHashMap;

use super::infer::{Inference, first_set};
use super::sample::family;
use super::unnamed::may_be_outcome;
use super::vocabulary::{Class, Meaning, is_empty, word};
use crate::role::FieldRole;
use crate::value::Value;

/// The most topics for which records are kept, and the most records for each.
const TOPICS_MAX: usize = 64;
const EXAMPLES_MAX: usize = 64;

/// The part of a record that is new. The first topics are the last to be dropped.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) enum Topic {
    Result(Class, Shape),
    Field { depth: usize, family: String },
}

/// A topic, and the word that a record has for it.
pub(in super::super) type Surprise = (Topic, String);

/// What matters about the result of a write or a compare-and-set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) enum Shape {
    Empty,
    Flag(bool),
    Other,
}

impl Shape {
    fn of(result: &Value) -> Self {
        match result {
            Value::Bool(flag) => Self::Flag(*flag),
            _ if is_empty(result) => Self::Empty,
            _ => Self::Other,
        }
    }
}

/// What the sample had, and the records that differ from it.
#[derive(Debug)]
pub(in super::super) struct Surprises {
    /// The values of the unused fields that have few.
    values: FxHashMap<String, BTreeSet<Value>>,
    results: BTreeSet<(Class, Shape)>,
    examples: Mutex<BTreeMap<Topic, BTreeMap<String, Value>>>,
}

impl Inference<'_> {
    pub(super) fn surprises(&self) -> Surprises {
        let endings = self.endings();
        let results = self.having(&[FieldRole::Swapped, FieldRole::Output]);
        let successes = self.rows_where(|row| endings[row] <= Meaning::Ok);

        let mut unused = [self.free(), self.having(&[FieldRole::Ignore])].concat();
        unused.retain(|field| {
            !self.is_stated(field) && may_be_outcome(field) && field.groups().is_some()
        });

        Surprises {
            values: unused
                .iter()
                .map(|field| (field.path.clone(), field.values.iter().cloned().collect()))
                .collect(),
            results: successes
                .iter()
                .map(|row| (self.class(*row), Shape::of(first_set(&results, *row))))
                .collect(),
            examples: Mutex::default(),
        }
    }
}

impl Surprises {
    /// Returns whether a new value in a field of the sample is a surprise.
    pub(super) fn watches(&self, path: &str) -> bool {
        self.values.contains_key(path)
    }

    /// Looks at a field without a role. `is_sampled` says that the sample has the field.
    pub(super) fn in_field(&self, path: &str, is_sampled: bool, value: &Value) -> Option<Surprise> {
        let is_new = if is_sampled {
            !self.values.get(path)?.contains(value)
        } else {
            !is_empty(value)
        };
        is_new.then(|| {
            (
                Topic::Field {
                    depth: path.matches('.').count(),
                    family: family(path),
                },
                word(value),
            )
        })
    }

    /// Looks at the result of an operation that seems to have succeeded.
    pub(in super::super) fn in_result(&self, class: Class, result: &Value) -> Option<Surprise> {
        let shape = Shape::of(result);
        let is_new =
            matches!(class, Class::Write | Class::Cas) && !self.results.contains(&(class, shape));
        is_new.then_some((Topic::Result(class, shape), String::new()))
    }

    /// Keeps a record. Threads report in any order, so the smallest entries stay, not the first.
    pub(in super::super) fn keep(&self, (topic, word): Surprise, record: &Value) {
        let mut topics = self.examples.lock().unwrap_or_else(PoisonError::into_inner);
        let examples = topics.entry(topic).or_default();
        if examples.get(&word).is_none_or(|kept| record < kept) {
            examples.insert(word, record.clone());
        }

        if examples.len() > EXAMPLES_MAX {
            examples.pop_last();
        }
        if topics.len() > TOPICS_MAX {
            topics.pop_last();
        }
    }

    pub(in super::super) fn into_records(self) -> BTreeSet<Value> {
        let topics = self
            .examples
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        topics
            .into_values()
            .flat_map(BTreeMap::into_values)
            .collect()
    }
}
