//! Workloads of transactions over a few lists or registers, for databases that promise an isolation level.
//!
//! These are Elle's `list-append` and `rw-register`. A transaction has one to four steps, the first keys are used most,
//! and no value is written to a key twice. After some writes, a key is replaced by a new one, so that lists stay short
//! and conflicts continue.

use tribunal_histories::{History, Value};

use super::entry::{Entry, Options, System, USUAL};
use super::operations::retried;
use super::probe::{self, Probe};
use crate::plan::declarations::{Declarations, Returns, defaults};
use crate::plan::generator::{Call, Generator, calls, deferred};
use crate::util::quantity::counted;

pub(super) const LISTS: Entry = Entry {
    name: "txn-list-append",
    systems: &[System::Cluster, System::Maelstrom, System::Program],
    model: "txn-list-append",
    about: "Transactions that append to lists and read whole lists. A list shows the order of its appends, so this \
            workload finds the most per transaction: dirty and fractured reads, lost updates, write skew, and long \
            forks. --level says which isolation level must hold. The default is strict serializability.",
    probes: &[
        probe::succeeded("a transaction committed", "txn"),
        Probe::new("a transaction read what another wrote", has_read),
    ],
    evidence: &[&["txn"], &[WRITING_TRANSACTION]],
    operations: |options| transactions("append", options),
    keys: |_| Vec::new(),
    // If every client reads every key, the order of the last writes is known.
    final_operations: Some(last_reads),
    ..USUAL
};

pub(super) const LIST_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(read_first_key),
    needs_transactions: true,
    ..Declarations::new(&[defaults::TXN.returning(Returns::ListSteps)])
};

pub(super) const REGISTERS: Entry = Entry {
    name: "txn-rw-register",
    model: "txn-rw-register",
    about: "Transactions that write and read registers. Reads do not show the order of writes, so an anomaly is found \
            only if no order of the writes explains the reads. For databases without lists: txn-list-append finds \
            more.",
    operations: |options| transactions("w", options),
    ..LISTS
};

pub(super) const REGISTER_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(read_first_key),
    needs_transactions: true,
    ..Declarations::new(&[defaults::TXN.returning(Returns::RegisterSteps)])
};

pub(super) const PHANTOMS: Entry = Entry {
    name: "txn-phantoms",
    systems: &[System::Program],
    about: "Transactions that insert each key once, and read keys that are about to be inserted. Every conflict is one \
            between a search and a new row, so this finds phantoms: Hermitage's PMP and G2.",
    operations: phantoms,
    ..REGISTERS
};

/// Few steps write, because every client reads every key in the end.
const PHANTOM_WRITES_PPM: u32 = 150_000;

fn phantoms(options: &Options) -> Box<dyn Generator> {
    let (length, reach) = (
        options.transactions.max_txn_length,
        u64::from(options.keys.max(1)),
    );
    let mut next: i64 = 0;
    calls(move |draw| {
        let steps = (0..=draw.below(length.into())).map(|_| {
            if draw.chance(PHANTOM_WRITES_PPM) {
                next += 1;
                return step("w", next - 1, Value::Int(1));
            }
            let offset = draw.below(2 * reach).cast_signed() - reach.cast_signed();
            step("r", (next + offset).max(0), Value::Nil)
        });
        Call::new("txn", Value::Nil, Value::list(steps.collect::<Vec<_>>()))
    })
}

/// The shape of transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::Args))]
pub struct TransactionShape {
    /// Maximum number of steps in a transaction
    #[cfg_attr(feature = "clap", arg(long, value_name = "N", default_value_t = Self::USUAL.max_txn_length, value_parser = clap::value_parser!(u32).range(1..=1_000)))]
    pub max_txn_length: u32,

    /// Retire a key of a transactional workload after N writes
    #[cfg_attr(feature = "clap", arg(long, value_name = "N", default_value_t = Self::USUAL.max_writes_per_key, value_parser = clap::value_parser!(u32).range(1..)))]
    pub max_writes_per_key: u32,
}

/// The name under which coverage counts transactions that write something.
pub const WRITING_TRANSACTION: &str = "writing txn";

impl TransactionShape {
    /// The shape of the transactions in Jepsen's workloads.
    pub const USUAL: Self = Self {
        max_txn_length: 4,
        max_writes_per_key: 32,
    };

    /// Returns the flags that select this shape, if it is not the default.
    pub fn flags(self) -> Option<String> {
        let (length, writes) = (self.max_txn_length, self.max_writes_per_key);
        (self != Self::USUAL)
            .then(|| format!("--max-txn-length {length} --max-writes-per-key {writes}"))
    }
}

fn transactions(write: &'static str, options: &Options) -> Box<dyn Generator> {
    let shape = options.transactions;
    // The keys in use, each with its last value, and the next new key.
    let mut next = i64::from(options.keys.max(1));
    let mut keys: Vec<(i64, i64)> = (0..next).map(|key| (key, 0)).collect();
    calls(move |draw| {
        let steps = 1 + draw.below(shape.max_txn_length.into());
        let steps = (0..steps).map(|_| {
            // Each key is twice as likely as the next.
            let mut place = 0;
            while place + 1 < keys.len() && draw.chance(500_000) {
                place += 1;
            }
            let (key, last) = &mut keys[place];
            if draw.chance(500_000) {
                return step("r", *key, Value::Nil);
            }
            *last += 1;
            let written = step(write, *key, (*last).into());
            if *last == i64::from(shape.max_writes_per_key) {
                (*key, *last) = (next, 0);
                next += 1;
            }
            written
        });
        Call::new("txn", Value::Nil, Value::list(steps.collect::<Vec<_>>()))
    })
}

pub(super) fn read_first_key() -> Call {
    Call::new(
        "txn",
        Value::Nil,
        Value::list([step("r", Value::Int(0), Value::Nil)]),
    )
}

pub(super) fn step(function: &str, key: impl Into<Value>, value: Value) -> Value {
    Value::list([function.into(), key.into(), value])
}

/// Returns the keys that a transaction writes: `[["r" 1 nil] ["append" 2 3]]` writes 2.
pub(super) fn written(steps: &Value) -> Vec<Value> {
    let steps = steps.as_items().unwrap_or_default().iter();
    let written = steps.filter_map(|step| match step.as_items()? {
        [function, key, _] if function.as_name() != Some("r") => Some(key.clone()),
        _ => None,
    });
    written.collect()
}

/// Makes reads of all keys that were written or, if that is not known, of all that may have been.
fn last_reads(options: &Options) -> Box<dyn Generator> {
    let (options, length) = (*options, options.transactions.max_txn_length);
    deferred(move |context| {
        let mut keys: Vec<Value> = match context.written() {
            Some(written) => written.iter().cloned().collect(),
            None => (0..keys_in_use(&options)).map(Value::Int).collect(),
        };
        if keys.is_empty() {
            keys.push(Value::Int(0));
        }
        let reads = keys.chunks(length as usize).map(|keys| {
            let steps = keys.iter().map(|key| step("r", key.clone(), Value::Nil));
            Call::new("txn", Value::Nil, Value::list(steps))
        });
        retried(reads)
    })
}

/// Returns an upper limit for the number of keys in use.
fn keys_in_use(options: &Options) -> i64 {
    let shape = options.transactions;
    let operations = match options.operations {
        // Such a run ends by time.
        usize::MAX => 10_000,
        operations => operations.min(Options::SIMULATED_MAX),
    };

    // Half of the steps are writes.
    let steps = operations as i64 * i64::from(shape.max_txn_length);
    i64::from(options.keys.max(1)) + steps / 2 / i64::from(shape.max_writes_per_key)
}

fn has_read(history: &History) -> bool {
    let is_read = |step: &Value| match step.as_items() {
        Some([function, _, found]) => {
            let is_empty = found.is_nil() || found.as_items() == Some(&[]);
            function.as_name() == Some("r") && !is_empty
        }
        _ => false,
    };
    history.operations().any(|operation| {
        let output = history.value(operation.output);
        let mut steps = output.as_items().unwrap_or_default().iter();
        steps.any(is_read)
    })
}

/// Checks that an answer has the same steps as the request.
///
/// # Errors
/// The difference, if there is one.
pub fn answered(asked: &Value, answer: &Value, is_list: bool) -> Result<(), String> {
    let asked = asked.as_items().unwrap_or_default();
    let answer = answer
        .as_items()
        .ok_or("a transaction must be a list of steps")?;
    if asked.len() != answer.len() {
        return Err(format!(
            "the request has {}, but the reply has {}",
            counted(asked.len() as u64, "step"),
            answer.len()
        ));
    }

    for (asked, answer) in asked.iter().zip(answer) {
        let (Some([function, key, value]), Some([other, of, found])) =
            (asked.as_items(), answer.as_items())
        else {
            return Err(format!(
                "a step must be [function, key, value], not {answer}"
            ));
        };
        let is_read = function.as_name() == Some("r");
        // Only the result of a read may differ: `[r x nil]` is answered by `[r x 5]`.
        if (function, key) != (other, of) || !is_read && value != found {
            return Err(format!(
                "step {answer} does not match the requested {asked}"
            ));
        }
        if is_read && is_list && !found.is_nil() && found.as_items().is_none() {
            return Err(format!("a read must return a list or null, not {found}"));
        }
    }
    Ok(())
}
