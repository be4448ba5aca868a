//! What the runs of every subject must cover, and the topics under which a user can waive that.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use super::Coverage;
use crate::plan::nemesis::{Catalog, Family};
use crate::plan::workload;

/// An operation may fail by chance. But if it fails this many times and never succeeds, it does not work.
pub const TRIES: u64 = 20;

/// What an obligation is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// Some node does not serve its clients, or no longer does after the faults.
    Nodes,
    /// Some operation that the property depends on never succeeds.
    Operations,
    /// Some kind of fault never happened, or ended before the other nodes could continue without the missing one.
    Faults,
    /// Faults that were meant for the leader did not hit it.
    Leaders,
}

impl Topic {
    /// All topics, most important first.
    pub const ALL: [Self; 4] = [Self::Nodes, Self::Operations, Self::Faults, Self::Leaders];
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nodes => "nodes",
            Self::Operations => "operations",
            Self::Faults => "faults",
            Self::Leaders => "leaders",
        })
    }
}

impl FromStr for Topic {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut topics = Self::ALL.into_iter();
        let named = topics.find(|topic| topic.to_string() == text.trim());
        named.ok_or_else(|| "expected nodes, operations, faults or leaders".to_owned())
    }
}

/// What the runs of a subject have to cover, and the advice to print if they do not.
#[derive(Clone, Debug)]
pub struct Demands {
    /// The workload of the clients.
    pub workload: &'static workload::Entry,
    /// The faults that were selected by name.
    pub families: Vec<&'static Family>,
    /// All faults that the subject has.
    pub catalog: Catalog,
    /// True if each client stays with one node, which must then answer it. Otherwise, clients look for the leader.
    pub clients_stay: bool,
    /// True if the system may lack operations. Then it may always reject one.
    pub may_refuse: bool,
    /// How often an operation that the property needs must have been tried before its absence counts.
    pub tries_min: u64,
    /// How many faults of a kind there must be before they can be reported as too short.
    pub faults_min: u64,
    /// What to do if faults are too short: `run more seeds`.
    pub longer_faults: &'static str,
    /// What to do if nobody knew the leader for which faults were meant.
    pub known_leaders: Option<&'static str>,
}

impl Demands {
    /// Returns the demands on many short runs in simulated time, in which clients look for the leader.
    pub fn of_simulation(workload: &'static workload::Entry) -> Self {
        Self {
            workload,
            families: Vec::new(),
            catalog: Catalog::default(),
            clients_stay: false,
            may_refuse: false,
            tries_min: 0,
            faults_min: TRIES,
            longer_faults: "run more seeds",
            known_leaders: None,
        }
    }
}

/// For a seed and a node: the node's name, and where to find what it did in that run.
pub type DescribeNode<'a> = &'a dyn Fn(u64, NodeId) -> (String, String);

impl Coverage {
    /// Lists the operations that the system always rejected, if it may lack operations.
    pub fn refused(&self, demands: &Demands) -> Vec<&'static str> {
        let is_refused = |name: &&'static str| {
            let ended = self.ended(&[name]);
            demands.may_refuse && ended.fail + ended.unsent > 0 && ended.fail == ended.total()
        };
        let expected = demands.workload.expected.iter().copied();
        expected.filter(is_refused).collect()
    }
}
