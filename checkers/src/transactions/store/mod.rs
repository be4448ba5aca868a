//! The committed transactions of a history, with what each one read, and the order of writes to each key.
//!
//! For example, the longest read of the list x is `[1 2]`, T1 appended 1, T2 appended 2, and T3 appended 3, which
//! nobody read. The *chain* of x is T1, T2, because every read of a list is a prefix of the longest one. T3 is a
//! *loose* writer: it comes after the chain. No read of a register shows an order, so all its writers are loose.
mod chains;
mod halves;
mod reads;
mod recorded;
mod versions;

use std::ops::Range;

use tribunal_histories::{History, Operation, Process, Value};

use super::anomaly::Anomaly;
use super::graph::TxnId;
use super::objects::Objects;
use crate::model::Misfit;
use crate::model::any::AnyModel;
use recorded::{NIL, TransactionReader, narrowed};

/// A committed transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct Txn {
    pub(super) process: Process,
    invoked: u32,
    /// The position of its completion. [`NIL`] if it crashed, but others have seen its writes.
    returned: u32,
    /// Where its keys end in the list of written keys.
    writes_end: u32,
}

impl Txn {
    /// Returns the position of its invocation.
    pub(super) fn invoked(&self) -> usize {
        self.invoked as usize
    }

    /// Returns the position of its completion. `None` if it crashed, but others have seen its writes.
    pub(super) fn returned(&self) -> Option<usize> {
        (self.returned != NIL).then_some(self.returned as usize)
    }
}

/// The version that a read saw.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Source {
    /// The state after this many writers of the chain; 0 is the initial state.
    Chain(u32),
    /// What a loose writer wrote.
    Loose(TxnId),
}

/// A read of a state that other transactions left.
#[derive(Clone, Copy, Debug)]
pub(super) struct ExternalRead {
    pub(super) txn: TxnId,
    pub(super) key: u32,
    pub(super) source: Source,
}

/// The writers of a key.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyWriters {
    /// The writers whose order is known from reads.
    pub(super) chain: Vec<TxnId>,
    /// The writers after these. Their order is unknown.
    pub(super) loose: Vec<TxnId>,
}

impl KeyWriters {
    /// Returns the writer of a version, or `None` for the initial state.
    pub(super) fn writer(&self, source: Source) -> Option<TxnId> {
        match source {
            Source::Chain(0) => None,
            Source::Chain(place) => Some(self.chain[place as usize - 1]),
            Source::Loose(txn) => Some(txn),
        }
    }
}

/// All committed transactions of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct CommittedStore {
    /// The transactions, sorted by invocation.
    pub(super) txns: Vec<Txn>,
    /// For all transactions, the keys that they wrote.
    writes: Vec<u32>,
    /// For all transactions, their reads in the order of their steps.
    pub(super) reads: Vec<ExternalRead>,
    pub(super) keys: Vec<KeyWriters>,
    pub(super) names: Vec<Value>,
    /// Anomalies that show without an order of transactions.
    pub(super) anomalies: Vec<Anomaly>,
    /// Why some reads were left out, if any were. Such a store can violate a level, but cannot prove one.
    pub(super) incomplete: Option<String>,
}

impl CommittedStore {
    /// Returns the number of transactions, reads and writes.
    pub(super) fn size(&self) -> usize {
        self.txns.len() + self.reads.len() + self.writes.len()
    }

    /// Returns the keys that a transaction wrote, sorted.
    pub(super) fn writes(&self, txn: TxnId) -> &[u32] {
        &self.writes[self.write_numbers(txn)]
    }

    /// Returns the positions of a transaction's written keys among those of all transactions.
    pub(super) fn write_numbers(&self, txn: TxnId) -> Range<usize> {
        let end = |txn: TxnId| self.txns[txn as usize].writes_end as usize;
        txn.checked_sub(1).map_or(0, end)..end(txn)
    }

    /// Returns the index of each transaction's first read, and the end of the last one.
    pub(super) fn starts_of_reads(&self) -> Vec<u32> {
        let mut starts = vec![0; self.txns.len() + 1];
        for read in &self.reads {
            starts[read.txn as usize + 1] += 1;
        }
        for txn in 1..starts.len() {
            starts[txn] += starts[txn - 1];
        }
        starts
    }

    /// Returns the transactions in the order of their completions, and then those that crashed.
    pub(super) fn by_end(&self) -> Vec<TxnId> {
        // Plain numbers are sorted several times as fast as pairs.
        let joined = |(txn, id): (&Txn, u64)| u64::from(txn.returned) << u32::BITS | id;
        let mut ends: Vec<_> = self.txns.iter().zip(0..).map(joined).collect();
        ends.sort_unstable();
        ends.into_iter().map(|joined| joined as TxnId).collect()
    }

    /// Returns, for each transaction, whether it is one of these, or one of these has read from it.
    pub(super) fn with_sources(&self, is_chosen: &[bool]) -> Vec<bool> {
        let mut is_kept = is_chosen.to_vec();
        for read in self
            .reads
            .iter()
            .filter(|read| is_chosen[read.txn as usize])
        {
            if let Some(writer) = self.keys[read.key as usize].writer(read.source) {
                is_kept[writer as usize] = true;
            }
        }
        is_kept
    }

    /// Returns a store with only some transactions, and the old number of each of them. A read of a register is left
    /// out with its writer.
    pub(super) fn among(&self, is_kept: &[bool]) -> (Self, Vec<TxnId>) {
        let kept: Vec<TxnId> = (0..)
            .zip(is_kept)
            .filter(|(_, kept)| **kept)
            .map(|(txn, _)| txn)
            .collect();
        let renamed = |txn: &TxnId| {
            let place = is_kept[*txn as usize].then(|| kept.partition_point(|other| other < txn));
            place.map(narrowed)
        };

        let mut few = Self {
            names: self.names.clone(),
            anomalies: self.anomalies.clone(),
            ..Self::default()
        };
        for txn in &kept {
            few.writes.extend(self.writes(*txn));
            few.txns.push(Txn {
                writes_end: TxnId::try_from(few.writes.len()).expect("not more than there were"),
                ..self.txns[*txn as usize]
            });
        }
        few.keys = { self.keys.iter() }
            .map(|key| KeyWriters {
                chain: key.chain.iter().filter_map(renamed).collect(),
                loose: key.loose.iter().filter_map(renamed).collect(),
            })
            .collect();
        for read in &self.reads {
            let Some(txn) = renamed(&read.txn) else {
                continue;
            };
            let source = match read.source {
                Source::Loose(writer) => renamed(&writer).map(Source::Loose),
                Source::Chain(place) => {
                    // For example, the state after T1, T2 and T3 becomes the state after two writers if T2 is left out.
                    let seen = self.keys[read.key as usize]
                        .chain
                        .iter()
                        .take(place as usize);
                    let seen = seen.filter(|writer| is_kept[**writer as usize]).count();
                    TxnId::try_from(seen).ok().map(Source::Chain)
                }
            };
            few.reads.extend(source.map(|source| ExternalRead {
                txn,
                source,
                ..*read
            }));
        }
        (few, kept)
    }
}

/// Why a history cannot be judged.
pub(super) enum NotJudged {
    /// The checker does not know an operation.
    Misfit(Operation, Misfit),
    /// A value was written twice, so a read does not show which write it saw.
    NotUnique { key: Value, value: Value },
    /// An operation is not a read, a write, or both.
    NotPlain,
    /// The user stopped the check.
    Stopped,
}

/// After how many operations `stop` is called again.
const CANCEL_CHECK_INTERVAL: usize = 4096;

/// The results by which a read shows the initial state of a register.
#[derive(Clone, Copy)]
pub(super) struct Start<'a> {
    pub(super) value: &'a Value,
    /// True if nil is not among them, but means that the value has vanished.
    pub(super) excludes_nil: bool,
}

impl<'a> Start<'a> {
    /// Accepts this value, and nil.
    pub(super) fn of(value: &'a Value) -> Self {
        Self {
            value,
            excludes_nil: false,
        }
    }
}

/// Collects the transactions of a history.
pub(super) fn read(
    history: &History,
    objects: Objects,
    start: Start<'_>,
    stop: &dyn Fn() -> bool,
) -> Result<CommittedStore, NotJudged> {
    let mut reader = match objects == Objects::Registers && history.len() >= halves::EVENTS_MIN {
        true => TransactionReader::of_halves(history, stop)?,
        false => TransactionReader::of_part(history, objects, 0..history.len(), stop)?,
    };
    if start.excludes_nil {
        reader.take_nil_for_a_value();
    }

    reader.index(None)?;
    Ok(reader.store(start.value))
}

/// Collects the transactions of a history without the reads that repeated values make ambiguous.
pub(super) fn read_unambiguous(
    history: &History,
    objects: Objects,
    start: Start<'_>,
    stop: &dyn Fn() -> bool,
) -> Result<CommittedStore, NotJudged> {
    let mut reader = TransactionReader::of_part(history, objects, 0..history.len(), stop)?;
    if start.excludes_nil {
        reader.take_nil_for_a_value();
    }

    reader.forget_repeated();
    reader.index(None)?;
    Ok(reader.store(start.value))
}

/// Collects the operations on registers, each as a transaction of its own.
pub(super) fn read_plain(
    history: &History,
    model: &AnyModel,
    initial: &Value,
    stop: &dyn Fn() -> bool,
) -> Result<CommittedStore, NotJudged> {
    let mut reader = TransactionReader::new(history, Objects::Registers);
    for (count, operation) in history.operations().enumerate() {
        if count.is_multiple_of(CANCEL_CHECK_INTERVAL) && stop() {
            return Err(NotJudged::Stopped);
        }
        let effect = model.interpret(history, &operation);
        let effect = effect.map_err(|misfit| NotJudged::Misfit(operation, misfit))?;
        if let Some(op) = effect {
            reader.plain(operation, model.compact_op(&op), initial)?;
        }
    }

    reader.index(Some(initial))?;
    Ok(reader.store(initial))
}
