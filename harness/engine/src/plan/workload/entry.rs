//! The description of a workload, and the options for its size.

use tribunal_histories::Value;

use super::probe::Probe;
use super::transactions::TransactionShape;
use crate::plan::generator::{Generator, seq};

/// How much clients do, and how fast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Options {
    /// The most operations, not counting the final ones.
    pub operations: usize,
    /// The number of concurrent clients.
    pub concurrency: usize,
    /// The number of objects, for workloads over several.
    pub keys: u32,
    /// The average number of operations per second, of all clients together.
    pub rate_per_s: u32,
    /// After how long no operation begins any more, except the final ones.
    pub time_limit_us: u64,
    /// The most processes. When an operation ends in `info`, a new process begins, and the checker has to consider that
    /// operation to the end.
    pub processes: usize,
    /// The number of nodes, for workloads that change the members.
    pub nodes: usize,
    /// The shape of transactions, for workloads that have them.
    pub transactions: TransactionShape,
}

impl Default for Options {
    /// Returns options for a run of a second and a half of simulated time. If faults hold it up, it ends early.
    fn default() -> Self {
        Self {
            operations: 150,
            concurrency: 5,
            keys: 3,
            rate_per_s: 100,
            time_limit_us: 3_000_000,
            processes: 40,
            nodes: 5,
            transactions: TransactionShape::USUAL,
        }
    }
}

impl Options {
    /// The most operations of a simulated run, which keeps its history and its steps in memory.
    pub const SIMULATED_MAX: usize = 100_000;

    /// Returns how long the operations take at their rate, if no client has to wait.
    pub fn duration_us(&self) -> u64 {
        (self.operations as u64).saturating_mul(1_000_000) / u64::from(self.rate_per_s.max(1))
    }

    /// Returns whether there are more operations or clients than by default. The default limit of processes would end
    /// such a run early, or before its first operation.
    pub fn is_large(&self) -> bool {
        let usual = Self::default();
        self.operations > usual.operations || self.concurrency > usual.concurrency
    }
}

/// A kind of system. Each has its own workloads and its own names for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    /// A cluster of nodes of a protocol, simulated or live.
    Cluster,
    /// Programs that speak Maelstrom's protocol.
    Maelstrom,
    /// Servers, which are used through a client program.
    Program,
}

/// A workload.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Its name on the command line. The same name may exist for several kinds of systems.
    pub name: &'static str,
    /// The kinds of systems that it is for.
    pub systems: &'static [System],
    /// The model that judges its histories.
    pub model: &'static str,
    /// What clients do, and which bugs that finds. `tribunal list workloads` prints this.
    pub about: &'static str,
    /// Facts that many runs should show.
    pub probes: &'static [Probe],
    /// What a valid answer needs: in each group, one of the operations must have succeeded.
    pub evidence: &'static [&'static [&'static str]],
    /// Operations that should succeed now and then. If one never does, it was not tested.
    pub expected: &'static [&'static str],
    /// Operations that even a cluster without faults need not answer, or that its client may lack.
    pub optional: &'static [&'static str],
    /// True if clients remove members from the cluster. Removed nodes continue as if they were members.
    pub changes_members: bool,
    /// Makes the operations, without a pace or an end.
    pub operations: Operations,
    /// The keys of its objects.
    pub keys: fn(&Options) -> Vec<Value>,
    /// The operation with which every client reads every object after the faults. A `final-read` must have seen
    /// everything.
    pub final_read: &'static str,
    /// How long the cluster has between the end of the faults and these reads; 0 if the reads themselves wait.
    pub settles_us: u64,
    /// Makes the final operations of each client, if they are not reads of all keys.
    pub final_operations: Option<Operations>,
}

impl Entry {
    /// Returns whether a subject file defines it. Such a workload has no description.
    pub(crate) fn is_user_defined(&self) -> bool {
        self.about.is_empty() && self.systems == [System::Program]
    }
}

/// Makes a generator of operations.
pub type Operations = fn(&Options) -> Box<dyn Generator>;

/// Defaults for most entries: a single object of a cluster, with linearizable reads.
pub const USUAL: Entry = Entry {
    name: "",
    systems: &[System::Cluster],
    model: "",
    about: "",
    probes: &[],
    evidence: &[],
    expected: &[],
    optional: &[],
    changes_members: false,
    operations: |_| seq([]),
    keys: |_| vec![Value::Nil],
    final_read: "read",
    settles_us: 0,
    final_operations: None,
};

/// How long nodes have to exchange updates before the final reads, as in Maelstrom.
pub(super) const MAELSTROM_SETTLES_US: u64 = 10_000_000;
