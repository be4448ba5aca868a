//! Reads histories of other isolation checkers: sessions of transactions, without times.
//!
//! [`plume`] is the format of Plume, PolySI and IsoVista, with one step on each line:
//! `w(key,value,session,transaction)`. The transaction is -1 if it was aborted. [`awdit`] is the format of AWDIT: `r
//! key value` and `w key value`, with `-----` between transactions and `=====` between sessions. In both, a register
//! has the value 0 until somebody writes it.

use std::io::BufRead;
use std::ops::Range;

use rustc_hash::FxHashMap;

use super::error::ReadError;
use super::scan::usual_integer;
use super::source::{LineSource, until_error};
use super::{Format, dbcop};
use crate::builder::HistoryBuilder;
use crate::event::{Event, EventRecord, Kind, Process};
use crate::history::Remark;
use crate::packed::{self, Packed};
use crate::rule::RuleBroken;
use crate::value::Value;

/// A transaction of a session, and the line on which it begins.
#[derive(Clone, Copy)]
pub(super) struct SessionTransaction {
    pub(super) line: u64,
    pub(super) session: u32,
    pub(super) is_aborted: bool,
}

impl SessionTransaction {
    /// Returns the kinds of its events. Both have the values that were read, because these files do not tell the
    /// invocation from the completion.
    fn kinds(self) -> [Kind; 2] {
        [
            Kind::Invoke,
            if self.is_aborted {
                Kind::Fail
            } else {
                Kind::Ok
            },
        ]
    }
}

/// All transactions of a file. They are collected before any event is made, because the steps of one may come after
/// those of others.
#[derive(Default)]
pub(super) struct Transactions {
    all: Vec<SessionTransaction>,
    /// Adjacent steps of a transaction: its index, and where they are packed.
    runs: Vec<(usize, Range<usize>)>,
    bytes: Vec<u8>,
}

impl Transactions {
    /// Parses a file, if its format is one of transactions.
    pub(super) fn parse(
        format: Format,
        input: &mut dyn BufRead,
    ) -> Option<Result<Self, ReadError>> {
        match format {
            Format::Plume => Some(parse_plume(input)),
            Format::Awdit => Some(parse_awdit(input)),
            Format::Dbcop => Some(dbcop::parse(input)),
            _ => None,
        }
    }

    /// Adds a transaction with these steps, and returns its index.
    pub(super) fn push(&mut self, transaction: SessionTransaction, steps: &[Value]) -> usize {
        let index = self.all.len();
        self.all.push(transaction);
        self.extend(index, |bytes| {
            steps.iter().for_each(|step| packed::pack(step, bytes));
        });
        index
    }

    /// Adds the steps that `pack` appends to a transaction.
    #[inline]
    fn extend(&mut self, index: usize, pack: impl FnOnce(&mut Vec<u8>)) {
        let begin = self.bytes.len();
        pack(&mut self.bytes);
        match self.runs.last_mut() {
            Some((last, run)) if *last == index => run.end = self.bytes.len(),
            _ => self.runs.push((index, begin..self.bytes.len())),
        }
    }

    /// Calls a function with each transaction and the list of its steps.
    fn try_for_each<E>(
        mut self,
        mut visit: impl FnMut(SessionTransaction, Packed<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.runs.sort_by_key(|(index, _)| *index);

        let mut list = Vec::new();
        for runs in self.runs.chunk_by(|one, next| one.0 == next.0) {
            list.clear();
            let begin = packed::open_list(&mut list);
            for (_, run) in runs {
                list.extend_from_slice(&self.bytes[run.clone()]);
            }
            packed::close(begin, &mut list);
            visit(self.all[runs[0].0], Packed::new(&list))?;
        }
        Ok(())
    }

    /// Appends the events to a history, and their lines to `lines`.
    pub(super) fn append_to(
        self,
        builder: &mut HistoryBuilder,
        lines: &mut Vec<u32>,
    ) -> Result<(), RuleBroken> {
        let function = builder.function_id(&"txn".into(), 1)?;
        builder.reserve(2 * self.all.len());
        builder.history.values.reserve_packed(self.all.len());

        self.try_for_each(|transaction, steps| {
            let value = builder.history.values.intern_bytes(steps);
            for kind in transaction.kinds() {
                let mut event = Event::new(Process::Client(transaction.session), kind, function);
                event.value = value;
                builder.push_event(event, Remark::NONE, transaction.line)?;
                lines.push(u32::try_from(transaction.line).unwrap_or(u32::MAX));
            }
            Ok(())
        })
    }

    fn into_events(self) -> Vec<EventRecord> {
        let mut events = Vec::with_capacity(2 * self.all.len());
        let Ok(()) = self.try_for_each(|transaction, steps| {
            let (client, steps) = (Process::Client(transaction.session), steps.value());
            events.extend(transaction.kinds().map(|kind| EventRecord {
                line: transaction.line,
                ..EventRecord::new(client, kind, "txn", Value::Nil, steps.clone())
            }));
            Ok::<_, std::convert::Infallible>(())
        });
        events
    }
}

/// Reads the events of Plume's format.
pub fn plume(mut input: impl BufRead) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    all_events(move || parse_plume(&mut input))
}

/// Reads the events of AWDIT's format.
pub fn awdit(mut input: impl BufRead) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    all_events(move || parse_awdit(&mut input))
}

/// Makes the events of the transactions that `parse` returns.
pub(super) fn all_events(
    parse: impl FnOnce() -> Result<Transactions, ReadError>,
) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let mut parse = Some(parse);
    let mut ready = Vec::new().into_iter();
    until_error(move || {
        if let Some(parse) = parse.take() {
            ready = parse()?.into_events().into_iter();
        }
        Ok(ready.next())
    })
}

/// A step of a transaction.
#[derive(Clone, Copy)]
struct Step<'a> {
    is_write: bool,
    key: &'a [u8],
    value: i64,
}

impl<'a> Step<'a> {
    fn new(function: &[u8], key: &'a [u8], value: &[u8]) -> Option<Self> {
        matches!(function, b"r" | b"w").then_some(Self {
            is_write: function == b"w",
            key,
            value: integer(value)?,
        })
    }

    fn pack(self, bytes: &mut Vec<u8>) {
        let key = integer(self.key);
        if let (Some(Ok(key)), Ok(value)) = (key.map(u64::try_from), u64::try_from(self.value))
            && packed::pack_step(self.is_write, key, Some(value), bytes).is_some()
        {
            return;
        }

        let begin = packed::open_list(bytes);
        packed::pack_text(if self.is_write { "w" } else { "r" }, bytes);
        match key {
            Some(key) => packed::pack_int(key, bytes),
            None => packed::pack_text(&String::from_utf8_lossy(self.key), bytes),
        }
        packed::pack_int(self.value, bytes);
        packed::close(begin, bytes);
    }
}

#[inline]
fn integer(text: &[u8]) -> Option<i64> {
    usual_integer(text).or_else(|| str::from_utf8(text).ok()?.parse().ok())
}

fn malformed(line: u64, format: &'static str, text: &[u8]) -> ReadError {
    let shown: String = String::from_utf8_lossy(text).chars().take(40).collect();
    ReadError::Malformed {
        line,
        format,
        problem: format!("`{shown}`"),
    }
}

/// The indices of a session's transactions, by their numbers. These mostly ascend, and then need no lookup.
#[derive(Default)]
struct Numbers {
    ascending: Vec<(u64, usize)>,
    others: FxHashMap<u64, usize>,
}

impl Numbers {
    /// Returns the index of a transaction. `begin` adds it if it is new.
    fn index(&mut self, number: u64, begin: impl FnOnce() -> usize) -> usize {
        if self.ascending.last().is_none_or(|(last, _)| *last < number) {
            let index = begin();
            self.ascending.push((number, index));
            return index;
        }

        match self.ascending.binary_search_by_key(&number, |it| it.0) {
            Ok(found) => self.ascending[found].1,
            Err(_) => *self.others.entry(number).or_insert_with(begin),
        }
    }
}

/// Parses Plume's format. Sessions and transactions are numbered in the order in which they come.
fn parse_plume(input: &mut dyn BufRead) -> Result<Transactions, ReadError> {
    const FORMAT: &str = "a step like w(key,value,session,transaction)";
    let (mut lines, mut all) = (LineSource::new(input, 1), Transactions::default());
    // For each session, the numbers of its transactions with their indices.
    let (mut sessions, mut last) = (FxHashMap::<u32, Numbers>::default(), None);

    while let Some(line) = lines.next()? {
        let text = line.bytes.trim_ascii();
        if text.is_empty() {
            continue;
        }
        let Some((step, session, number)) = plume_step(text) else {
            return Err(malformed(line.number, FORMAT, text));
        };

        // The steps of a transaction may be apart from each other. All aborted transactions have the number -1, so each
        // of their steps counts as a transaction of its own.
        let transaction = SessionTransaction {
            line: line.number,
            session,
            is_aborted: number.is_none(),
        };
        let mut begin = || all.push(transaction, &[]);
        let index = match (number, last) {
            (None, _) => begin(),
            (Some(_), Some((name, index))) if name == (session, number) => index,
            (Some(number), _) => sessions.entry(session).or_default().index(number, begin),
        };
        last = Some(((session, number), index));
        all.extend(index, |bytes| step.pack(bytes));
    }

    Ok(all)
}

/// Parses a step, its session, and its transaction, which is `None` if it was aborted.
fn plume_step(text: &[u8]) -> Option<(Step<'_>, u32, Option<u64>)> {
    let [function, b'(', inside @ .., b')'] = text else {
        return None;
    };
    let mut fields = inside.split(|it| *it == b',').map(<[u8]>::trim_ascii);
    let step = Step::new(&[*function], fields.next()?, fields.next()?)?;
    let session = u32::try_from(integer(fields.next()?)?).ok()?;

    let transaction = match fields.next()? {
        b"-1" => None,
        number if let Some(number) = usual_integer(number) => Some(u64::try_from(number).ok()?),
        number => Some(str::from_utf8(number).ok()?.parse().ok()?),
    };
    fields
        .next()
        .is_none()
        .then_some((step, session, transaction))
}

fn parse_awdit(input: &mut dyn BufRead) -> Result<Transactions, ReadError> {
    const FORMAT: &str = "a step like `r key value`";
    let (mut lines, mut all) = (LineSource::new(input, 1), Transactions::default());
    let (mut session, mut open) = (0, None);

    while let Some(line) = lines.next()? {
        let text = line.bytes.trim_ascii();
        match text.first() {
            None => {}
            Some(b'-') => open = None,
            Some(b'=') => (session, open) = (session + 1, None),
            Some(_) => {
                let step = awdit_step(text).ok_or_else(|| malformed(line.number, FORMAT, text))?;
                let transaction = SessionTransaction {
                    line: line.number,
                    session,
                    is_aborted: false,
                };
                let index = *open.get_or_insert_with(|| all.push(transaction, &[]));
                all.extend(index, |bytes| step.pack(bytes));
            }
        }
    }

    Ok(all)
}

fn awdit_step(text: &[u8]) -> Option<Step<'_>> {
    let mut fields = text
        .split(u8::is_ascii_whitespace)
        .filter(|it| !it.is_empty());
    let step = Step::new(fields.next()?, fields.next()?, fields.next()?);
    step.filter(|_| fields.next().is_none())
}

fn first_line(text: &str) -> Option<&[u8]> {
    let mut lines = text.lines().map(|line| line.as_bytes().trim_ascii());
    lines.find(|line| !line.is_empty())
}

/// Returns whether a text begins like Plume's format.
pub(super) fn is_plume(text: &str) -> bool {
    first_line(text).and_then(plume_step).is_some()
}

/// Returns whether a text begins like AWDIT's format.
pub(super) fn is_awdit(text: &str) -> bool {
    first_line(text).and_then(awdit_step).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(events: impl Iterator<Item = Result<EventRecord, ReadError>>) -> Vec<String> {
        let text = events.map(|event| match event {
            Ok(event) => format!("{} {:?} {}", event.process, event.kind, event.value),
            Err(error) => error.to_string(),
        });
        text.collect()
    }

    #[test]
    fn steps_of_a_transaction_are_put_together() {
        let text = "w(1,5,0,1)\nr(2,0,1,1)\nw(3,6,0,1)\nw(1,7,0,-1)\n";
        assert!(is_plume(text) && !is_awdit(text));
        assert_eq!(
            lines(plume(text.as_bytes())),
            [
                "0 Invoke [[\"w\" 1 5] [\"w\" 3 6]]",
                "0 Ok [[\"w\" 1 5] [\"w\" 3 6]]",
                "1 Invoke [[\"r\" 2 0]]",
                "1 Ok [[\"r\" 2 0]]",
                "0 Invoke [[\"w\" 1 7]]",
                "0 Fail [[\"w\" 1 7]]",
            ]
        );
    }

    #[test]
    fn lines_separate_transactions_and_sessions() {
        let text = "w 0 1\r\nr 1 0\r\n-----\r\nr 0 1\r\n=====\r\nw 1 2";
        assert!(is_awdit(text) && !is_plume(text));
        let events = lines(awdit(text.as_bytes()));
        assert_eq!(events.len(), 6);
        assert_eq!(events[1], "0 Ok [[\"w\" 0 1] [\"r\" 1 0]]");
        assert_eq!(events[5], "1 Ok [[\"w\" 1 2]]");
        let wrong = lines(awdit("r 0 1\nread 1".as_bytes()));
        assert_eq!(wrong.len(), 1);
        assert!(
            wrong[0].starts_with("line 2: this is not a step"),
            "{}",
            wrong[0]
        );
    }
}
