//! Finds the version that each read saw.
//!
//! For example, the list of x is `[1 2 3]`, where T1 appended 1 and T2 appended 2 and 3. Between its two appends, T2
//! reads `[1 2]`. That is T1's version, with an element of its own. If it reads `[1 2 3]` there, it has seen the
//! future, and if it reads `[1]`, its own append is missing. If another transaction reads `[1 2]`, it has seen only
//! half of T2.

use std::hint::black_box;

use super::recorded::{NIL, TransactionReader, TxnStep, narrowed};
use super::{ExternalRead, Source};
use crate::transactions::anomaly::AnomalyKind;
use crate::transactions::objects::Objects;

/// What is known about all keys before the reads are examined.
#[derive(Clone, Copy)]
pub(super) struct Seen<'a> {
    /// For each recorded transaction, its number among the committed ones; [`NIL`] if it did not commit.
    pub(super) ids: &'a [u32],
    /// For each key and each length of its list, how many writers of the chain such a list has.
    pub(super) lengths: &'a [Vec<u32>],
    /// The initial value of registers.
    pub(super) initial: Option<u32>,
}

/// What the current transaction has done with a key so far.
#[derive(Clone, Copy)]
struct Touched {
    by: u32,
    /// True if some step of the transaction writes the key, even a later one.
    is_written: bool,
    /// Its last write so far, or [`NIL`].
    last_write: u32,
    /// Its first read, and how many reads there were by then.
    first_read: Option<(Source, usize)>,
}

impl Touched {
    fn new(by: u32) -> Self {
        Self {
            by,
            is_written: false,
            last_write: NIL,
            first_read: None,
        }
    }
}

/// How the transaction's own writes appear in one of its reads.
enum OwnPart {
    /// The read has all its writes so far, as it should.
    Right,
    /// The read lacks one of its writes.
    Missing,
    /// The read has a write that the transaction makes only later.
    Future,
}

/// Finds the versions that reads saw, and anomalies that a single read shows.
pub(super) struct ReadSources<'a, 'h> {
    reader: &'a mut TransactionReader<'h>,
    seen: Seen<'a>,
    /// For each key, what the current transaction has done with it.
    touched: Vec<Touched>,
}

impl<'a, 'h> ReadSources<'a, 'h> {
    pub(super) fn new(reader: &'a mut TransactionReader<'h>, seen: Seen<'a>) -> Self {
        Self {
            touched: vec![Touched::new(NIL); reader.keys.names.len()],
            reader,
            seen,
        }
    }

    /// Looks up the writers of some reads. In a loop that does nothing else, the processor fetches many at once.
    pub(super) fn fetch<'s>(&self, steps: impl Iterator<Item = &'s (u32, TxnStep)>) {
        let writers = steps.filter_map(|(key, step)| match step {
            TxnStep::Read { found } => self.reader.writes[*key as usize].get(found),
            _ => None,
        });
        if self.reader.objects == Objects::Registers {
            black_box(writers.fold(0, |all, it| all ^ self.seen.ids[it.by as usize]));
        }
    }

    /// Records what a transaction read from others, and compares the rest with its own writes.
    pub(super) fn find(
        &mut self,
        me: u32,
        steps: &[(u32, TxnStep)],
        reads: &mut Vec<ExternalRead>,
    ) {
        for (key, step) in steps {
            // The first pass marks all keys that the transaction writes. A read before the transaction's own write must
            // not have seen that write.
            let touched = &mut self.touched[*key as usize];
            if touched.by != me {
                *touched = Touched::new(me);
            }
            touched.is_written |= matches!(step, TxnStep::Write { .. });
        }

        for (key, step) in steps {
            let found = match *step {
                TxnStep::Write { value } => {
                    self.touched[*key as usize].last_write = value;
                    continue;
                }
                TxnStep::Read { found } => found,
                TxnStep::Unread => continue,
            };
            let (own, others) = match self.touched[*key as usize].is_written {
                true => self.without_own(me, *key, found),
                false => (OwnPart::Right, Some(found)),
            };
            let name = &self.reader.keys.names[*key as usize];
            let wrong = match own {
                OwnPart::Right => None,
                OwnPart::Missing => Some((
                    AnomalyKind::Internal,
                    format!("a read of key {name} missed the transaction's own write"),
                )),
                OwnPart::Future => Some((
                    AnomalyKind::FutureRead,
                    format!("a transaction read a value of key {name} that it wrote only later"),
                )),
            };
            if let Some((kind, why)) = wrong {
                self.reader.anomalies.push((kind, *key, vec![me], why));
            }
            if let Some(source) = others.and_then(|others| self.source(me, *key, others)) {
                self.add(me, *key, source, reads);
            }
        }
    }

    /// Adds a read, unless the transaction has already read the same.
    fn add(&mut self, me: u32, key: u32, source: Source, reads: &mut Vec<ExternalRead>) {
        let touched = &mut self.touched[key as usize];
        let (first, count) = *touched.first_read.get_or_insert((source, reads.len() + 1));
        let is_again = reads.len() + 1 > count;
        if is_again && first != source {
            let name = &self.reader.keys.names[key as usize];
            let why =
                format!("two reads of key {name} in one transaction returned different values");
            let anomaly = (AnomalyKind::Internal, key, vec![me], why);
            self.reader.anomalies.push(anomaly);
        }
        // A transaction from which it has read in between may also have written this key.
        if !is_again || first != source || reads.len() > count {
            reads.push(ExternalRead {
                txn: self.seen.ids[me as usize],
                key,
                source,
            });
        }
    }

    /// Removes the transaction's own writes from what it read. Returns `None` if nothing else is left.
    fn without_own(&self, me: u32, key: u32, found: u32) -> (OwnPart, Option<u32>) {
        let last = self.touched[key as usize].last_write;
        let writes = &self.reader.writes[key as usize];
        let is_own = |value: &u32| writes.get(value).is_some_and(|written| written.by == me);
        let some = |value: u32| Some(value).filter(|value| *value != NIL);
        // The transaction's writes so far, last one first.
        let so_far = || std::iter::successors(some(last), |value| some(writes[value].before));

        let (own, others) = match self.reader.objects {
            Objects::Registers if is_own(&found) => (std::slice::from_ref(&found), None),
            Objects::Registers => (&[][..], Some(found)),
            Objects::Lists => {
                let list = &self.reader.longest[key as usize].elements[..found as usize];
                let others = list.iter().rposition(|value| !is_own(value));
                let others = others.map_or(0, |last| last + 1);
                (&list[others..], Some(narrowed(others)))
            }
        };
        let is_right = match self.reader.objects {
            Objects::Registers => own.first().copied().unwrap_or(NIL) == last,
            Objects::Lists => so_far().eq(own.iter().rev().copied()),
        };
        let is_future = || {
            own.iter()
                .any(|value| !so_far().any(|other| other == *value))
        };
        let own = match is_right {
            true => OwnPart::Right,
            false if is_future() => OwnPart::Future,
            false => OwnPart::Missing,
        };
        (own, others)
    }

    /// Returns the version that a read saw, or `None` if no committed transaction left it, which is an anomaly.
    fn source(&mut self, me: u32, key: u32, found: u32) -> Option<Source> {
        let reader = &mut *self.reader;
        let last = match reader.objects {
            Objects::Registers => Some(found).filter(|found| *found != NIL),
            Objects::Lists => {
                let before = (found as usize).checked_sub(1);
                before.map(|before| reader.longest[key as usize].elements[before])
            }
        };
        // An empty list, or a register that nobody has written yet.
        let Some(last) = last else {
            return Some(Source::Chain(0));
        };

        let name = &reader.keys.names[key as usize];
        let written = reader.writes[key as usize].get(&last).copied();
        // For example, one transaction has `append 1` and then `append 2`. No other transaction may read a list that
        // ends with 1.
        if let Some(written) = written.filter(|written| written.is_intermediate) {
            let value = reader.values.numbered(last);
            let why = format!(
                "a read of key {name} returned {value}, which its writer overwrote before committing"
            );
            let anomaly = (
                AnomalyKind::IntermediateRead,
                key,
                vec![written.by, me],
                why,
            );
            reader.anomalies.push(anomaly);
        }
        if reader.objects == Objects::Lists {
            let places = &self.seen.lengths[key as usize];
            return Some(Source::Chain(places[found as usize]));
        }

        let value = || reader.values.numbered(last);
        match written.map(|written| written.by) {
            Some(raw) => match self.seen.ids[raw as usize] {
                NIL => {
                    let why = format!(
                        "a read returned {} for key {name}, but its writer aborted",
                        value()
                    );
                    let anomaly = (AnomalyKind::AbortedRead, key, vec![raw, me], why);
                    reader.anomalies.push(anomaly);
                    None
                }
                writer => Some(Source::Loose(writer)),
            },
            None if self.seen.initial == Some(last) => Some(Source::Chain(0)),
            None => {
                let why = format!("no transaction wrote {} to key {name}", value());
                let anomaly = (AnomalyKind::UnwrittenRead, key, vec![me], why);
                reader.anomalies.push(anomaly);
                None
            }
        }
    }
}
