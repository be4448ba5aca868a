//! Workloads: what clients do, and which model judges it.
//!
//! For example, the workload `register` has reads, writes and compare-and-sets of one register, and the model
//! `cas-register` judges its histories. Without a successful write, a valid history would show nothing. So its
//! [evidence](Entry::evidence) is a write and a read.
//!
//! Each workload is an [`Entry`] of the [`REGISTRY`]. Its operations are those of the model. They are translated for
//! each kind of [`System`]: by a protocol's `request_for`, or by a codec in `tribunal-audit`.

mod churn;
mod collections;
mod consensus;
mod dissemination;
mod entry;
pub mod kafka;
pub mod large_values;
mod locks;
mod long_fork;
mod operations;
mod probe;
mod registers;
pub mod retries;
mod services;
pub mod transactions;
mod transfers;
pub mod witnesses;

use tribunal_histories::{EventRecord, Kind, Process, SortedSet, Value};

use crate::plan::declarations::{Declarations, defaults};
use crate::plan::generator::{Call, Context, Generator, deferred, seq, sleep};
use crate::util::spelling;

pub use entry::{Entry, Operations, Options, System, USUAL};
pub use operations::retried;
pub use probe::Probe;
pub use transactions::TransactionShape;
pub use transfers::{ACCOUNTS, OPENING_BALANCE};

/// The generators for a run.
#[derive(Clone)]
pub struct Workload {
    /// Makes the operations while there are faults.
    pub generator: Box<dyn Generator>,
    /// Makes the final operations, after all faults have ended and all operations have completed.
    pub final_generator: Box<dyn Generator>,
}

/// Each workload, with the declarations of its operations.
const BUILT_IN: &[(Entry, Declarations)] = &[
    (collections::APPEND, collections::APPEND_OPERATIONS),
    (
        collections::TOTAL_ORDER,
        collections::TOTAL_ORDER_OPERATIONS,
    ),
    (churn::ENTRY, churn::OPERATIONS),
    (consensus::ENTRY, consensus::OPERATIONS),
    (dissemination::ENTRY, dissemination::OPERATIONS),
    (services::ECHO, services::ECHO_OPERATIONS),
    (services::UNIQUE_IDS, services::UNIQUE_IDS_OPERATIONS),
    (collections::BROADCAST, collections::BROADCAST_OPERATIONS),
    (collections::SET, collections::SET_OPERATIONS),
    (collections::G_SET, collections::SET_OPERATIONS),
    (collections::COUNTER, collections::COUNTER_OPERATIONS),
    (collections::G_COUNTER, collections::COUNTER_OPERATIONS),
    (collections::PN_COUNTER, collections::COUNTER_OPERATIONS),
    (locks::LOCK, locks::LOCK_OPERATIONS),
    (locks::FENCED_LOCK, locks::FENCED_LOCK_OPERATIONS),
    (long_fork::ENTRY, long_fork::OPERATIONS),
    (registers::KV, registers::KV_OPERATIONS),
    (registers::LIN_KV, registers::LIN_KV_OPERATIONS),
    (kafka::ENTRY, kafka::OPERATIONS),
    (registers::MEMBERSHIP, registers::MEMBERSHIP_OPERATIONS),
    (collections::QUEUE, collections::QUEUE_OPERATIONS),
    (registers::REGISTER, registers::REGISTER_OPERATIONS),
    (transactions::LISTS, transactions::LIST_OPERATIONS),
    (transactions::REGISTERS, transactions::REGISTER_OPERATIONS),
    (transactions::PHANTOMS, transactions::REGISTER_OPERATIONS),
    (transfers::ENTRY, transfers::OPERATIONS),
    (transfers::BANK, transfers::OPERATIONS),
];

/// The name that stands for all workloads of a simulated protocol.
pub const ANY: &str = "any";

/// All workloads.
pub const REGISTRY: &[Entry] = &{
    let mut entries = [USUAL; BUILT_IN.len()];
    let mut index = 0;
    while index < entries.len() {
        entries[index] = BUILT_IN[index].0;
        index += 1;
    }
    entries
};

/// Workloads that have different names for different kinds of systems. Either name finds the one that the system has.
const SYNONYMS: [[&str; 2]; 4] = [
    ["kv", "lin-kv"],
    ["set", "g-set"],
    ["counter", "pn-counter"],
    ["bank", "transfers"],
];

/// There is no workload with this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnknownWorkload(String);

impl Entry {
    /// Finds a workload for clusters by name.
    pub fn find(name: &str) -> Result<&'static Self, UnknownWorkload> {
        Self::find_for(System::Cluster, name)
    }

    /// Finds a workload for a kind of system, by its name or a synonym such as `lin-kv` for `kv`.
    pub fn find_for(system: System, name: &str) -> Result<&'static Self, UnknownWorkload> {
        let named = |name: &str| Self::all(system).find(|entry| entry.name == name);
        let found = named(name).or_else(|| {
            let pair = SYNONYMS.iter().find(|pair| pair.contains(&name))?;
            pair.iter().find_map(|name| named(name))
        });
        found.ok_or_else(|| {
            let names = Self::all(system).map(|entry| entry.name);
            UnknownWorkload(spelling::unknown("workload ", name, names))
        })
    }

    /// Returns all workloads for a kind of system.
    pub fn all(system: System) -> impl Iterator<Item = &'static Self> {
        REGISTRY
            .iter()
            .filter(move |entry| entry.systems.contains(&system))
    }

    /// Returns the generators for these options.
    pub fn workload(&self, options: &Options) -> Workload {
        let last = match self.final_operations {
            Some(operations) => operations(options),
            None => last_reads(self.final_read, (self.keys)(options)),
        };
        let last = seq([sleep(self.settles_us), last]);
        Workload::of((self.operations)(options), last, options)
    }
}

impl Declarations {
    /// Returns the declarations of a built-in workload. Any other entry has none, even if it has the same name.
    pub fn built_in(entry: &Entry) -> Self {
        let found = BUILT_IN
            .iter()
            .find(|(it, _)| (it.name, it.about) == (entry.name, entry.about));
        found.map_or_else(Self::default, |it| it.1)
    }
}

impl Workload {
    /// Returns a workload of these operations, with the size and pace of the options. At the end, each client does
    /// `last`.
    pub fn of(operations: Box<dyn Generator>, last: Box<dyn Generator>, options: &Options) -> Self {
        let gap_us = 1_000_000 / u64::from(options.rate_per_s.max(1));
        Self {
            generator: operations
                .process_limit(options.processes)
                .limit(options.operations)
                .stagger(gap_us)
                .time_limit(options.time_limit_us),
            final_generator: last.each_thread(),
        }
    }
}

/// Reads these keys. If it is known which were written, reads only those.
fn last_reads(function: &'static str, keys: Vec<Value>) -> Box<dyn Generator> {
    deferred(move |context| {
        let read = |key| Call::new(function, key, Value::Nil);
        retried(read_at_the_end(context, &keys).into_iter().map(read))
    })
}

/// Returns the keys that were written, if that is known. At least one key is always read, because it matters whether
/// any node answers.
fn read_at_the_end(context: &Context, keys: &[Value]) -> Vec<Value> {
    let is_written = |key: &&Value| {
        context
            .written()
            .is_none_or(|written| written.contains(*key))
    };
    let written: Vec<_> = keys.iter().filter(is_written).cloned().collect();
    if written.is_empty() {
        keys.iter().take(1).cloned().collect()
    } else {
        written
    }
}

/// Returns the keys that clients tried to write.
pub fn written(events: &[EventRecord]) -> SortedSet<Value> {
    let is_client = |event: &&EventRecord| matches!(event.process, Process::Client(_));
    let begun = events.iter().filter(|event| event.kind == Kind::Invoke);
    let keys = begun
        .filter(is_client)
        .flat_map(|event| match &*event.function {
            function if function == defaults::TXN.name => transactions::written(&event.value),
            function if defaults::is_named_read(function) => Vec::new(),
            _ => vec![event.key.clone()],
        });
    keys.collect()
}

#[cfg(test)]
mod tests;
