//! The script of a run: its operations and faults, each with its time. Any of them can be removed.
//!
//! For example, a run had 400 operations and three partitions. A shrunk script repeats two of the operations and the
//! second partition, each at its original time and by its original client:
//!
//! ```text
//!  9.1 s  partition n1 | n2 n3
//!  9.9 s  client 1 writes 7
//! 10.2 s  client 3 reads
//! ```

mod layout;
pub(crate) mod parts;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, Value};

pub use self::layout::Layout;
use super::affinity::Affinity;
use super::declarations::Declarations;
use super::nemesis::{Fault, RoundScript, ServerFaults};

/// The time between the end of all faults and an added final operation.
const SETTLE_US: u64 = 3_000_000;

/// The operations and faults of a run. Recorded worlds store it as JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Script {
    /// The operations, in the order of their invocations.
    pub operations: Vec<ScriptedOperation>,
    /// The faults and the events that end them, with their times in microseconds.
    pub faults: Vec<(u64, Fault)>,
    /// The threads and connections that are held at a call.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<Hold>,
    /// When all faults had ended. If that is earlier in another run, so are the final operations. 0 if they stay.
    #[serde(default)]
    pub healed_us: u64,
    /// True if the files of the first start are synced before anything else happens.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub starts_synced: bool,
    /// True if connections back off in a partition, and stay half-open after a power failure. Scripts of earlier releases
    /// need them to continue, or to close, at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_tcp_timers: bool,
    /// The faults go on at least until this time, and until their ends. Scripts of earlier releases have no such time, and
    /// end all faults after their last operation and the start of their last fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasts_us: Option<u64>,
    /// The end of the warm-up, if the run had one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warm_up: Option<WarmUpEnd>,
    /// If clients run their usual workload instead of the operations: until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload_until_us: Option<u64>,
    /// The rounds that replace the operations and faults, in an attempt at shrinking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rounds: Option<RoundScript>,
    /// The number of clients, if it is not that of the subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<usize>,
    /// The values that its runs take from the lists of parameters, if they are not those of their seed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parameters: Vec<(String, String)>,
    /// A shorter limit for everything that must happen eventually. A failure under it proves nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_us: Option<u64>,
    /// If this is only the first part of a script: when the second begins, and the index of the branch that has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continues: Option<(u64, usize)>,
}

/// The moment from which a [warm run](crate::run::warm) differs from others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WarmUpEnd {
    pub at_us: u64,
    /// The seed of the speed of disks and threads after it.
    pub seed: u64,
}

/// Waits until a node first makes a certain call within a period, and may then hold the thread or the connection. A fault
/// that is aimed at the call follows it, even if a shrunk run makes the call earlier or later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub node: NodeId,
    /// The digest of the call's context.
    pub point: u64,
    /// When the call was made in the original run.
    #[serde(default)]
    pub at_us: u64,
    /// When the fault that is aimed at it began there.
    #[serde(default)]
    pub strikes_us: Option<u64>,
    /// The period, in microseconds.
    pub within_us: (u64, u64),
    /// True if the thread is held after the call, and not before it.
    pub is_after: bool,
    pub thread_us: u64,
    pub connection_us: u64,
}

/// An operation of a script.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScriptedOperation {
    /// When it is invoked, in microseconds.
    pub at_us: u64,
    /// The index of its client among the concurrent ones.
    pub thread: usize,
    /// Its name.
    pub function: String,
    /// Its key.
    pub key: Value,
    /// Its argument.
    pub value: Value,
    /// True if it is invoked after all faults have ended.
    pub is_last: bool,
}

impl ScriptedOperation {
    pub(crate) fn is_read(&self, declarations: Declarations) -> bool {
        declarations.of(&self.function).is_read(&self.value)
    }
}

impl Script {
    /// Gives their traits to the faults of a script that was read from a file.
    #[must_use]
    pub fn resolved(mut self, faults: ServerFaults) -> Self {
        for (_, fault) in &mut self.faults {
            faults.resolve(fault);
        }
        self.rounds = self.rounds.map(|it| it.resolved(faults));
        self
    }

    /// Returns the number of clients that its operations need.
    pub fn client_count(&self) -> usize {
        let threads = self.operations.iter().map(|it| it.thread);
        threads.max().map_or(0, |it| it.saturating_add(1))
    }

    /// Returns the number of nodes that its crashes, pauses and holds need.
    pub fn node_count(&self) -> usize {
        let struck = self.faults.iter().filter_map(|it| nodes_of(&it.1));
        let nodes = struck.flatten().chain(self.holds.iter().map(|it| &it.node));
        nodes.max().map_or(0, |it| it.index() + 1)
    }

    /// Returns the script with these parts, whose faults last as long as they do in this one.
    pub(crate) fn as_long_with(&self, parts: &[parts::Part]) -> Self {
        let last_us = self.faults.last().map_or(0, |it| it.0);
        Self {
            lasts_us: self.lasts_us.map(|it| it.max(last_us)),
            ..self.with(parts)
        }
    }

    /// Returns whether a fault goes on after the last operation and the start of the last fault.
    pub(crate) fn outlasts_its_steps(&self) -> bool {
        let starts = self
            .faults
            .iter()
            .filter(|it| !it.1.is_end())
            .map(|it| it.0);
        let load = self.operations.iter().filter(|it| !it.is_last);
        let last_us = starts.chain(load.map(|it| it.at_us)).max().unwrap_or(0);
        self.lasts_us
            .is_some_and(|it| it > last_us || self.faults.iter().any(|end| end.0 > last_us))
    }

    /// Repeats an operation at the very end, when the system has had time to recover.
    pub(crate) fn add_final(&mut self, operation: Option<&ScriptedOperation>) {
        let finals = self.operations.iter().filter(|it| it.is_last);
        let at_us = finals.map(|it| it.at_us).fold(self.healed_us, u64::max) + SETTLE_US;
        self.operations
            .extend(operation.map(|it| ScriptedOperation {
                at_us,
                is_last: true,
                ..it.clone()
            }));
    }

    /// Returns the same script, but waits only this long after the faults.
    pub(crate) fn with_wait(&self, wait_us: u64) -> Self {
        let mut script = self.clone();
        script.wait_us = Some(wait_us);
        for operation in script.operations.iter_mut().filter(|it| it.is_last) {
            operation.at_us = operation.at_us.min(self.healed_us + wait_us);
        }
        script
    }

    /// Returns the clients and nodes of its runs on a subject that has these.
    pub(crate) fn affinity(&self, of_subject: Affinity) -> Affinity {
        Affinity {
            // Spare clients do not count as clients.
            clients: self
                .clients
                .filter(|it| *it >= self.client_count())
                .unwrap_or(of_subject.clients),
            ..of_subject
        }
    }

    /// Splits each crash or pause of several nodes into one for each node, so that they can be removed separately.
    #[must_use]
    pub fn split_by_node(mut self) -> Self {
        let split = |(at_us, fault): (u64, Fault)| {
            let Some(nodes) = nodes_of(&fault) else {
                return vec![(at_us, fault)];
            };
            let of_node = |node: &NodeId| {
                let nodes = BTreeSet::from([*node]);
                let fault = match fault {
                    Fault::Kill { loss, .. } => Fault::Kill { nodes, loss },
                    Fault::Restart { .. } => Fault::Restart { nodes },
                    Fault::Pause { .. } => Fault::Pause { nodes },
                    _ => Fault::Resume { nodes },
                };
                (at_us, fault)
            };
            nodes.iter().map(of_node).collect()
        };

        self.faults = self.faults.into_iter().flat_map(split).collect();
        self
    }
}

/// Returns the nodes of a crash, a pause, or the end of one.
fn nodes_of(fault: &Fault) -> Option<&BTreeSet<NodeId>> {
    match fault {
        Fault::Kill { nodes, .. }
        | Fault::Restart { nodes }
        | Fault::Pause { nodes }
        | Fault::Resume { nodes } => Some(nodes),
        _ => None,
    }
}
