//! Histories: events in the order in which they happened, each completion paired with its invocation.

use std::hint::black_box;
use std::ops::Range;
use std::sync::Arc;

use rustc_hash::FxHashSet;

use crate::builder::{BuildOptions, HistoryBuilder};
use crate::event::{Event, EventRecord, FunctionId, Kind, Process};
use crate::extras::{ExtraId, Extras};
use crate::invocations::Invocations;
use crate::packed::Packed;
use crate::rule::RuleBroken;
use crate::value::{Value, ValueId, Values};

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// It happened.
    Ok,
    /// It did not happen and never will.
    Fail,
    /// Its outcome is unknown: it ended in `info`, or the history ends before the operation does.
    Info,
}

impl Outcome {
    /// All outcomes, each at the position of its number.
    pub const ALL: [Self; 3] = [Self::Ok, Self::Fail, Self::Info];
    /// The number of outcomes.
    pub const COUNT: usize = Self::ALL.len();
}

/// An invocation and its completion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The client.
    pub process: Process,
    /// The name of its function.
    pub function: FunctionId,
    /// The key of the object.
    pub key: ValueId,
    /// The invocation's value: the arguments.
    pub input: ValueId,
    /// The completion's value, or [`ValueId::NIL`] unless the outcome is [`Outcome::Ok`] or [`Outcome::Fail`].
    pub output: ValueId,
    /// How it ended.
    pub outcome: Outcome,
    /// The position of its invocation in the history.
    pub invoked: usize,
    /// The position of its `ok` or `fail`. `None` if the operation stays open.
    pub returned: Option<usize>,
}

/// Events in the order in which they happened. They are validated: see [`RuleBroken`] for the rules.
#[derive(Clone, Debug, Default)]
pub struct History {
    pub(crate) events: Vec<Event>,
    /// For each invocation, the position of its completion, and the other way round. `NO_PAIR` if there is none.
    pub(crate) pairs: Vec<u32>,
    /// The remarks, sorted by the positions of their events.
    pub(crate) remarks: Vec<(u32, Remark)>,
    pub(crate) functions: Vec<Arc<str>>,
    pub(crate) values: Values,
    pub(crate) extras: Extras,
    pub(crate) is_untimed: bool,
}

/// Details that an event may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Remark {
    /// Why the operation failed, or why its outcome is unknown.
    pub(crate) error: ValueId,
    /// Fields that the format has and this crate does not, as a map or nil.
    pub(crate) extra: ExtraId,
}

impl Remark {
    /// No remark.
    pub(crate) const NONE: Self = Self {
        error: ValueId::NIL,
        extra: ExtraId::NONE,
    };
}

/// The field of a completion whose error is known not to be an answer. `convert` keeps the user's choice in it.
pub(crate) const CONFIRMED: &str = "outcome-confirmed";

pub(crate) const NO_PAIR: u32 = u32::MAX;

/// Returns the remark on the event at a position.
pub(crate) fn remark_of(remarks: &[(u32, Remark)], position: u32) -> Remark {
    let index = remarks.binary_search_by_key(&position, |(at, _)| *at);
    index.map_or(Remark::NONE, |index| remarks[index].1)
}

impl History {
    /// Returns all events, including those of the nemesis.
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns the table that the value ids of the events refer to.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// Returns the value with this id.
    pub fn value(&self, id: ValueId) -> Value {
        self.values.value(id)
    }

    /// Returns the names of the operations, by [`FunctionId`].
    pub fn functions(&self) -> &[Arc<str>] {
        &self.functions
    }

    /// Returns the name of an operation.
    pub fn function(&self, id: FunctionId) -> &str {
        &self.functions[usize::from(id.0)]
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.events.len()
    }

    /// Returns whether it is unknown which operations of different processes overlapped. That is so if only completions
    /// were recorded. Each then has its invocation directly before it here.
    pub fn is_untimed(&self) -> bool {
        self.is_untimed
    }

    /// Returns whether the history has no events.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Returns the position of an invocation's completion, or of a completion's invocation.
    #[inline]
    pub fn pair(&self, position: usize) -> Option<usize> {
        self.pairs
            .get(position)
            .filter(|pair| **pair != NO_PAIR)
            .map(|pair| *pair as usize)
    }

    /// Returns the clients' operations, sorted by invocation.
    pub fn operations(&self) -> impl Iterator<Item = Operation> + '_ {
        let invocations = self.invocations();
        invocations.filter_map(|position| self.operation(position))
    }

    /// Returns the operations whose outcome is unknown. This is quicker than filtering all operations.
    pub fn indeterminate_operations(&self) -> Vec<Operation> {
        let mut found = Vec::new();
        for position in self.invocations() {
            match self.pair(position) {
                Some(pair) if self.events[pair].kind != Kind::Info => {}
                _ => found.extend(self.operation(position)),
            }
        }
        found
    }

    /// Returns the positions of the clients' invocations.
    pub fn invocations(&self) -> impl Iterator<Item = usize> + '_ {
        Invocations::new(&self.events)
    }

    /// Reads some events in order, which brings them into the processor's cache before they are used in another order.
    pub fn fetch(&self, positions: Range<usize>) {
        let events = self.events.get(positions).unwrap_or_default();
        let invocations = events
            .iter()
            .filter(|event| event.is_invocation_of_client());
        black_box(invocations.count());
    }

    /// Returns the client's operation that was invoked at a position.
    #[inline]
    pub fn operation(&self, position: usize) -> Option<Operation> {
        let event = self.events.get(position)?;
        if !event.is_invocation_of_client() {
            return None;
        }

        let completion = self.pair(position).map(|pair| (pair, &self.events[pair]));
        // An operation that ended in `info` has a pair but no return: it may take effect as late as the end of the
        // history.
        let (outcome, output, returned) = match completion {
            Some((pair, done)) if done.kind == Kind::Ok => (Outcome::Ok, done.value, Some(pair)),
            Some((pair, done)) if done.kind == Kind::Fail => {
                (Outcome::Fail, done.value, Some(pair))
            }
            Some(_) | None => (Outcome::Info, ValueId::NIL, None),
        };
        Some(Operation {
            process: event.process(),
            function: event.function,
            key: event.key,
            input: event.value,
            output,
            outcome,
            invoked: position,
            returned,
        })
    }

    /// Returns an event in the form that a writer needs, with values instead of ids.
    pub fn record(&self, position: usize) -> EventRecord {
        let event = &self.events[position];
        let remark =
            u32::try_from(position).map_or(Remark::NONE, |at| remark_of(&self.remarks, at));
        EventRecord {
            line: 0,
            time_ns: event.time_ns(),
            process: event.process(),
            kind: event.kind,
            function: self.functions[usize::from(event.function.0)].clone(),
            key: self.value(event.key),
            value: self.value(event.value),
            error: self.value(remark.error),
            extra: self.extras.get(remark.extra).value(),
        }
    }

    /// Returns an event whose values were added to the history's table.
    pub(crate) fn interned(
        &mut self,
        record: EventRecord,
        function: FunctionId,
    ) -> (Event, Remark) {
        let mut intern = |value| self.values.intern(value);
        let event = Event::new(record.process, record.kind, function)
            .at(record.time_ns)
            .with(intern(record.key), intern(record.value));
        let remark = Remark {
            error: intern(record.error),
            extra: self.extras.add(&record.extra),
        };
        (event, remark)
    }

    /// Returns a field that the event's format has and this crate does not, given its name in that format.
    pub fn other_field(&self, position: usize, name: &str) -> Option<Value> {
        let remark = remark_of(&self.remarks, u32::try_from(position).ok()?);
        let mut fields = self.extras.get(remark.extra).entries();
        let found = fields.find(|(other, _)| other.as_name() == Some(name));
        found.map(|(_, value)| value.value())
    }

    /// Returns such fields of the events at ascending positions, each as a map or nil.
    pub(crate) fn extras_at(
        &self,
        positions: impl Iterator<Item = usize>,
    ) -> impl Iterator<Item = Packed<'_>> {
        let mut remarks = self.remarks.iter().peekable();
        positions.map(move |position| {
            while remarks.next_if(|it| (it.0 as usize) < position).is_some() {}
            let remark = remarks.peek().filter(|it| it.0 as usize == position);
            remark.map_or(Packed::NIL, |it| self.extras.get(it.1.extra))
        })
    }

    /// Returns the names of all such fields in clients' events, sorted.
    pub fn other_fields(&self) -> Vec<Value> {
        let remarks = self.remarks.iter();
        let remarks = remarks.filter(|it| self.events[it.0 as usize].process() != Process::Nemesis);
        let fields = remarks.flat_map(|(_, remark)| self.extras.get(remark.extra).entries());
        let names = FxHashSet::from_iter(fields.filter(|it| !it.1.is_nil()).map(|it| it.0));

        let mut names = Vec::from_iter(names.into_iter().map(Packed::value));
        names.retain(|name| name.as_name() != Some(CONFIRMED));
        names.sort();
        names
    }

    /// Returns all events as records, in order.
    pub fn records(&self) -> impl Iterator<Item = EventRecord> + '_ {
        (0..self.events.len()).map(|position| self.record(position))
    }

    /// Builds a history from events.
    ///
    /// # Errors
    ///
    /// If an event breaks a rule. The error names the first one.
    pub fn from_records(
        records: impl IntoIterator<Item = EventRecord>,
        options: BuildOptions,
    ) -> Result<Self, RuleBroken> {
        let mut builder = HistoryBuilder::new(options);
        for record in records {
            builder.push(record)?;
        }
        Ok(builder.finish())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builder::ProcessReuse;

    fn event(line: u64, process: u32, kind: Kind, function: &str, value: i64) -> EventRecord {
        let record = EventRecord::new(
            Process::Client(process),
            kind,
            function,
            Value::Nil,
            Value::Int(value),
        );
        EventRecord { line, ..record }
    }

    fn build(records: impl IntoIterator<Item = EventRecord>) -> Result<History, RuleBroken> {
        History::from_records(records, BuildOptions::default())
    }

    #[test]
    fn completions_are_paired_with_their_invocations() {
        let history = build([
            event(1, 0, Kind::Invoke, "write", 1),
            event(2, 1, Kind::Invoke, "read", 0),
            event(3, 0, Kind::Ok, "write", 1),
            event(4, 1, Kind::Info, "read", 0),
            event(5, 2, Kind::Invoke, "write", 2),
        ])
        .unwrap();

        let outcomes: Vec<_> = history
            .operations()
            .map(|operation| (operation.outcome, operation.returned))
            .collect();
        assert_eq!(
            outcomes,
            [
                (Outcome::Ok, Some(2)),
                (Outcome::Info, None),
                (Outcome::Info, None)
            ]
        );

        assert_eq!(history.pair(3), Some(1));
    }

    #[test]
    fn each_broken_rule_names_its_line() {
        let twice = build([
            event(1, 0, Kind::Invoke, "read", 0),
            event(2, 0, Kind::Invoke, "read", 0),
        ]);
        assert!(
            twice
                .unwrap_err()
                .to_string()
                .starts_with("line 2: client 0 invokes `read` while its `read`")
        );

        let orphan = build([event(7, 0, Kind::Ok, "read", 0)]);
        assert!(
            orphan
                .unwrap_err()
                .to_string()
                .contains("line 7: client 0 completes `read` (ok) with no operation")
        );

        let other = build([
            event(1, 0, Kind::Invoke, "read", 0),
            event(2, 0, Kind::Ok, "write", 0),
        ]);
        assert!(matches!(
            other,
            Err(RuleBroken::OtherFunction {
                line: 2,
                pending_line: 1,
                ..
            })
        ));

        let done_twice = build([
            event(1, 0, Kind::Invoke, "read", 0),
            event(2, 0, Kind::Ok, "read", 0),
            event(3, 0, Kind::Ok, "read", 0),
        ]);
        assert!(matches!(
            done_twice,
            Err(RuleBroken::NotInvoked { line: 3, .. })
        ));
    }

    #[test]
    fn a_process_is_retired_by_info_unless_reuse_is_allowed() {
        let records = || {
            [
                event(1, 0, Kind::Invoke, "read", 0),
                event(2, 0, Kind::Info, "read", 0),
                event(3, 0, Kind::Invoke, "read", 0),
            ]
        };
        assert!(matches!(
            build(records()),
            Err(RuleBroken::Retired {
                line: 3,
                info_line: 2,
                ..
            })
        ));

        let options = BuildOptions {
            process_reuse: ProcessReuse::Allow,
            ..BuildOptions::default()
        };
        assert_eq!(
            History::from_records(records(), options)
                .unwrap()
                .operations()
                .count(),
            2
        );
    }
}
