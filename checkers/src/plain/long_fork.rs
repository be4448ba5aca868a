//! Checks for long forks: two readers see two writes in opposite orders.
//!
//! For example, x and y are nil at first, and each is written once. One reader sees x = 1 and y = nil, another x = nil
//! and y = 1. For the first reader, x was written before y, and for the second one after it.
//!
//! After `jepsen.tests.long-fork`. Parallel snapshot isolation allows long forks, and snapshot isolation does not.
//! Every key is written only once, so a read shows which writes came before it. Of two reads of the same keys, one must
//! have seen everything that the other saw. If reads are sorted by how much they saw, it is enough to compare
//! neighbours.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape};
use crate::plain::by_key::walk;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::all;

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).without_initial();
const NAME: &str = "long-fork";
const ABOUT: &str = "Transactions that write one key, each key only once, and transactions that read a group of keys. \
                     No two reads of a group may see two writes in opposite orders. (After Jepsen's long-fork.)";
const OPERATIONS: &[Shape] = &[Shape::new(
    &["txn", "read", "write"],
    "[[w key value]] or [[r key nil] …]",
    "the same, with the values read",
)];

/// The keys for which a read found a value, with these values.
#[derive(Debug)]
struct ReadValues {
    read: Operation,
    values: BTreeMap<Value, Value>,
}

enum TransactionKind {
    Write(Value),
    /// Read these keys, with their values.
    Read(BTreeMap<Value, Value>),
}

impl TransactionKind {
    fn of(steps: &Value) -> Option<Self> {
        let mut reads = BTreeMap::new();
        let steps = steps.as_items()?;
        for step in steps {
            // A read may leave out its result if it found nothing: `[:r 3]`.
            let (function, key, value) = match step.as_items()? {
                [function, key] => (function, key, &Value::Nil),
                [function, key, value] => (function, key, value),
                _ => return None,
            };
            match function.as_name()? {
                "w" | "write" if steps.len() == 1 => return Some(Self::Write(key.clone())),
                "r" | "read" => _ = reads.insert(key.clone(), value.clone()),
                _ => return None,
            }
        }
        Some(Self::Read(reads))
    }
}

/// What all transactions did.
#[derive(Debug, Default)]
struct Transactions {
    written: FxHashSet<Value>,
    /// A key that was written more than once, if there is one.
    rewritten: Option<Value>,
    /// The reads, by the keys that they have.
    reads: BTreeMap<Vec<Value>, Vec<ReadValues>>,
    statistics: Statistics,
}

/// Judges the reads of every set of keys.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut all = Transactions::default();
    let stopped = walk((NAME, OPERATIONS), history, stop, |operation| {
        all.record(history, operation).map(|()| None)
    })?;
    if let Some(verdict) = stopped {
        return Ok(verdict);
    }

    all.statistics.partitions = all.reads.len() as u64;
    let statistics = all.statistics;
    let verdict = all.judge().unwrap_or_else(|why| {
        let left = vec!["the order of the writes".to_owned()];
        Verdict::unknown(NAME, why, left)
    });
    Ok(verdict.with_statistics(statistics))
}

impl Transactions {
    fn record(&mut self, history: &History, operation: Operation) -> Result<(), Misfit> {
        let name = history.function(operation.function);
        if !OPERATIONS[0].names.contains(&name) {
            return Err(Misfit::Function);
        }

        self.statistics.operations += 1;
        let asked = TransactionKind::of(&history.value(operation.input));
        match asked.ok_or(Misfit::Input)? {
            TransactionKind::Write(key) => {
                if !self.written.insert(key.clone()) {
                    self.rewritten = Some(key);
                }
            }
            TransactionKind::Read(_) if operation.outcome != Outcome::Ok => {}
            TransactionKind::Read(_) => {
                let seen = TransactionKind::of(&history.value(operation.output));
                let Some(TransactionKind::Read(mut values)) = seen else {
                    return Err(Misfit::Output);
                };
                let keys = values.keys().cloned().collect();
                // Each key is written only once, so it matters only which writes a read saw.
                values.retain(|_, value| !value.is_nil());
                let read = operation;
                self.reads
                    .entry(keys)
                    .or_default()
                    .push(ReadValues { read, values });
            }
        }
        Ok(())
    }

    /// Returns the verdict, or the reason why there is none.
    fn judge(mut self) -> Result<Verdict, String> {
        if let Some(key) = self.rewritten {
            return Err(format!(
                "key {key} is written more than once, so reads do not reveal the order of writes"
            ));
        }
        // Reads of x and y, and reads of x alone, may differ without a fork.
        let mut sizes = self.reads.keys().map(Vec::len);
        let size = sizes.next().ok_or("no read succeeded")?;
        if let Some(other) = sizes.find(|other| *other != size) {
            return Err(format!(
                "the reads cover different numbers of keys ({size} and {other}); only reads of the same keys can be \
                 compared"
            ));
        }
        let count = self.reads.values().map(Vec::len).sum();
        for reads in self.reads.values_mut() {
            if let Some(verdict) = fork(reads)? {
                return Ok(verdict);
            }
        }

        let sentence = format!("no long fork in {}", all(count, "read"));
        Ok(Verdict::observed(NAME, count, vec![sentence]))
    }
}

/// Finds two reads of the same keys that form a fork.
fn fork(reads: &mut [ReadValues]) -> Result<Option<Verdict>, String> {
    reads.sort_by_key(|read| read.values.len());
    for pair in reads.windows(2) {
        let [less, more] = pair else { continue };
        for (key, value) in &less.values {
            match more.values.get(key) {
                None => return Ok(Some(forked(less, more, key))),
                Some(other) if other != value => {
                    return Err(format!(
                        "reads of key {key} returned both {value} and {other}, but each key must be written only once"
                    ));
                }
                Some(_) => {}
            }
        }
    }
    Ok(None)
}

/// Returns the verdict for two reads, of which the one that saw at least as much has missed something that the other
/// saw.
fn forked(less: &ReadValues, more: &ReadValues, missed: &Value) -> Verdict {
    let seen = more
        .values
        .keys()
        .find(|key| !less.values.contains_key(key));
    let seen = seen.unwrap_or(missed);
    let sentences = vec![
        "long fork: two reads saw two writes in opposite orders".to_owned(),
        format!(
            "One read saw the write to key {missed} but not the one to key {seen}. The other saw the write \
             to key {seen} but not the one to key {missed}. So neither write can have come first."
        ),
    ];
    let operations = vec![less.read.invoked, more.read.invoked];
    Verdict::contradiction(NAME, Value::Nil, operations, sentences)
}
