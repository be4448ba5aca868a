//! What the scanner needs to know about a format.

use super::super::layout::Usage;
use super::super::operations::record::OneOrTwo;
use crate::fields::role_in_event;
use crate::role::FieldRole;
use crate::value::{Value, ValueId, Values};

/// The deepest nesting of maps whose fields get holes of their own.
pub(super) const STRUCTURE_DEPTH_MAX: usize = 8;

/// A value other than nil, as far as it was scanned.
#[derive(Clone, Copy, Debug)]
pub(super) enum Token<'a> {
    Int(i64),
    Text(&'a str),
    /// Any other value, with a spelling that the reader may still reject.
    Other(&'a [u8]),
    /// A transaction, which is in the values of the block.
    Stored(ValueId),
}

/// A record that the reader has parsed.
pub(super) struct Record {
    /// Its events, if it has any.
    pub(super) events: Option<OneOrTwo>,
    /// Its length, including the line break or the comma that ends it.
    pub(super) length: usize,
    /// The number of line breaks before its first event.
    pub(super) lines_before: u32,
}

/// A part of a record that may differ in other records of the same shape.
pub(super) type Hole<'a> = (&'a str, Usage);

/// A format. Each function looks at the head of a text, and returns `None` if the reader has to decide what is there.
pub(super) trait Syntax {
    /// What is around a text in a record.
    const QUOTE: &str;

    /// Skips what is between two records, and counts its lines.
    fn gap<'a>(&self, text: &'a [u8], line: u32) -> (&'a [u8], u32) {
        (text, line)
    }

    /// Parses a record as the reader does. It begins on this line of its chunk.
    fn record(&self, text: &[u8], line: u32) -> Option<Record>;

    /// Parses a record that is not in the file.
    fn probe(&self, text: &[u8]) -> Option<OneOrTwo> {
        self.record(text, 1)?.events
    }

    /// Returns the values of a record with their usages, in any order.
    fn holes<'a>(&self, record: &'a str) -> Option<Vec<Hole<'a>>>;

    /// Scans a value, and returns what follows it.
    fn token<'a>(&self, text: &'a [u8], values: &mut Values) -> Option<(Token<'a>, &'a [u8])>;

    /// Parses a value as the reader does.
    fn value(&self, spelling: &[u8]) -> Option<Value>;

    /// Returns the start and the end of an operation, given one of them and its duration.
    fn span(&self, _time: Value, _duration: Value) -> Option<(u64, u64)> {
        None
    }
}

/// Splits a map into the names and the spellings of its fields.
pub(super) type Split = fn(&str) -> Option<Vec<(&str, &str)>>;

/// Returns the holes of an event in Jepsen's style, given its fields.
pub(super) fn holes_of_event<'a>(fields: &[(&str, &'a str)], split: Split) -> Vec<Hole<'a>> {
    let roles = Vec::from_iter(fields.iter().map(|(name, _)| role_in_event(name)));
    let is_best = |role, rank| {
        let rivals = roles.iter().flatten();
        rivals.filter(|it| it.0 == role && it.1 < rank).count() == 0
    };

    let mut holes = Vec::new();
    for ((_, text), role) in fields.iter().zip(&roles) {
        match *role {
            Some((FieldRole::Type, _)) => {}
            Some((FieldRole::Function, rank)) if is_best(FieldRole::Function, rank) => {}
            Some((role @ (FieldRole::Process | FieldRole::Time), rank)) if is_best(role, rank) => {
                // Of two fields with the same rank, the reader takes one, and it depends on their values which.
                if roles.iter().filter(|it| **it == Some((role, rank))).count() == 1 {
                    holes.push((*text, Usage::Own(role)));
                }
            }
            Some(_) => holes.push((*text, Usage::Unexamined)),
            None => add_leaves(text, split, STRUCTURE_DEPTH_MAX, &mut holes),
        }
    }
    holes
}

/// Adds a hole for a value, or for each value inside it if it is a map.
pub(super) fn add_leaves<'a>(text: &'a str, split: Split, depth: usize, holes: &mut Vec<Hole<'a>>) {
    match split(text).filter(|_| depth > 0) {
        Some(fields) => {
            for (_, value) in fields {
                add_leaves(value, split, depth - 1, holes);
            }
        }
        None => holes.push((text, Usage::Unexamined)),
    }
}
