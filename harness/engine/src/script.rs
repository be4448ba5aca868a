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

mod shrink;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, Value};

pub use shrink::{ShrinkProgress, shrink};

use crate::judge::Outcomes;
use crate::nemesis::Fault;
use crate::story::Story;

/// A subject that can repeat a run from a script.
pub trait Scripted: Sync {
    /// Returns the script of a finished run. Its operations are in the order of the run's history.
    fn script(&self, run: &Outcomes) -> Option<Script>;

    /// Runs a part of the script of the `original` run. Returns `None` if there is no verdict.
    fn run_script(
        &self,
        original: &Outcomes,
        script: &Script,
        attempt: Attempt,
        stop: &dyn Fn() -> bool,
    ) -> Option<Outcomes>;

    /// Returns how many variations of a script are worth trying. More than one helps if removing an operation changes
    /// the random choices of the rest of the run.
    fn variations(&self) -> u64 {
        1
    }

    /// Returns the number of runs that shrinking may try. Unlike a deadline, this gives the same result on every machine.
    fn attempts_max(&self) -> usize {
        usize::MAX
    }

    /// Discards the recordings of all attempts but one, and returns the command that replays it.
    fn keep(&self, _seed: u64, _attempt: Option<Attempt>) -> Option<String> {
        None
    }

    /// Returns the messages and operations that led to the failure of the kept run.
    fn story(&self, _run: &Outcomes, _stop: &dyn Fn() -> bool) -> Option<Story> {
        None
    }
}

/// Identifies one run of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// A number that no other attempt on this seed has.
    pub number: usize,
    /// Selects the random choices that the script leaves open. The original run is variation 0.
    pub variation: u64,
}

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
}

/// Holds a thread or a connection when a node first makes a certain call within a period. An aimed fault strikes while
/// the thread is held, so it hits the same call even if a shrunk run makes that call a little earlier or later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub node: NodeId,
    /// The digest of the call's context.
    pub point: u64,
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
    fn is_update(&self) -> bool {
        !["read", "poll"].contains(&&*self.function)
    }
}

/// Something that can be removed from a script, by its index. A fault takes its end with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Operation(usize),
    Fault(usize),
    Hold(usize),
}

impl Script {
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

    fn parts(&self) -> Vec<Part> {
        let operations = (0..self.operations.len()).map(Part::Operation);
        operations
            .chain(self.fault_starts().map(Part::Fault))
            .chain((0..self.holds.len()).map(Part::Hold))
            .collect()
    }

    /// Returns the indexes of the faults, without the events that end them.
    fn fault_starts(&self) -> impl Iterator<Item = usize> {
        (0..self.faults.len()).filter(|index| !self.faults[*index].1.is_end())
    }

    /// Returns the indexes of the events that end a fault. The nodes of a crash may restart one by one.
    fn ends_of(&self, start: usize) -> Vec<usize> {
        let (_, fault) = &self.faults[start];
        let mut ends =
            (start + 1..self.faults.len()).filter(|index| self.faults[*index].1.ends(fault));
        let Some(nodes) = nodes_of(fault) else {
            return ends.next().into_iter().collect();
        };

        let end_for = |node: &NodeId| {
            let has_node = |index: &usize| {
                nodes_of(&self.faults[*index].1).is_some_and(|nodes| nodes.contains(node))
            };
            ends.clone().find(has_node)
        };
        nodes.iter().filter_map(end_for).collect()
    }

    /// Returns the script that has only these parts.
    fn with(&self, parts: &[Part]) -> Self {
        let (mut operations, mut faults, mut holds) = (Vec::new(), BTreeSet::new(), Vec::new());
        for part in parts {
            match *part {
                Part::Operation(index) => operations.push(self.operations[index].clone()),
                Part::Fault(start) => faults.extend(self.ends_of(start).into_iter().chain([start])),
                Part::Hold(index) => holds.push(self.holds[index]),
            }
        }

        let faults = faults.into_iter().map(|index| self.faults[index].clone());
        Self {
            operations,
            faults: faults.collect(),
            holds,
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_keeps_the_end_of_its_own_node() {
        let nodes = |indexes: &[usize]| indexes.iter().copied().map(NodeId::from_index).collect();
        let script = Script {
            operations: Vec::new(),
            holds: Vec::new(),
            faults: vec![
                (
                    1,
                    Fault::Pause {
                        nodes: nodes(&[0, 1]),
                    },
                ),
                (
                    2,
                    Fault::Resume {
                        nodes: nodes(&[0, 1]),
                    },
                ),
            ],
        };

        let second = script.split_by_node().with(&[Part::Fault(1)]);

        let expected = [
            (1, Fault::Pause { nodes: nodes(&[1]) }),
            (2, Fault::Resume { nodes: nodes(&[1]) }),
        ];
        assert_eq!(second.faults, expected);
    }
}
