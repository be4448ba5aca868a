//! The bounds of a search: what clients do, what may go wrong and how often, and when to give up.
//!
//! The [`Budget`] decides what can be found. For example, the schedule of Raft's Figure 8, in which a leader commits an
//! entry of an earlier term and loses it, needs four terms: a search with three is complete and finds nothing. Every
//! path ends when its budget is used up. A search that visits every path is complete within its budget. One that stops
//! at one of the [`Limits`] is not.

use std::time::Duration;

use serde::Serialize;
use tribunal_histories::NodeId;
use tribunal_protocols::any::AnyDatum;

/// What may happen on a path. Each count is for the whole path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Budget {
    /// The operations of each client, one after another, as the protocol writes its requests: `write x 1`.
    pub operations: Vec<Vec<String>>,
    /// The nodes that a client may ask.
    pub asked: Asked,
    /// The number of nodes, from n1 on, that clients ask and whose timeouts fire; `None` for all.
    pub actors: Option<usize>,
    /// How often clients send a request again, to any node that they may ask.
    pub resends: u8,
    /// The highest term, ballot or epoch of any node; `None` for any.
    pub term: Option<u64>,
    /// The number of timeouts.
    pub timeouts: Timeouts,
    /// The number of crashes.
    pub crashes: u8,
    /// The number of restarts; `None` for any.
    pub restarts: Option<u8>,
    /// True if a crash may come in the middle of a step, between two of its effects.
    pub crash_within_steps: bool,
    /// True if a crash may lose any of the unsynced writes, or tear one. Otherwise it loses all of them or none.
    #[serde(skip)]
    pub unordered_disks: bool,
    /// The number of packets that arrive twice.
    pub duplicates: u8,
    /// How many packets are lost where others wait for them: on a link that keeps its order, and answers within an
    /// exchange. Any other packet may stay in flight for ever, which is as good as lost.
    pub drops: u8,
    /// How often a link between two nodes is cut, in both directions. All cuts may heal at any time.
    pub cuts: u8,
    /// True if packets from one node to another arrive in the order in which they were sent.
    pub in_order: bool,
    /// The size of an action.
    pub grain: Atomicity,
    /// True to search only turns. The grain must be [`Exchanges`](Atomicity::Exchanges).
    #[serde(skip)]
    pub turns: bool,
    /// The most exchanges that break off after a delivery, or [`Self::ANY_BREAKS`].
    #[serde(skip)]
    pub breaks: u8,
    /// The most other nodes that take part in an exchange; `None` for any number.
    pub contacts: Option<u8>,
    /// How many lost packets of exchanges may be in flight at a time, and arrive later.
    pub late: u8,
    /// True if the messages that nodes send when they start are lost.
    pub silent_start: bool,
    /// The steps before the search, as a trace writes them: `fire n1 election` for a search that begins with a leader.
    /// Each is followed by the delivery of all packets. They use nothing of the budget but terms.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub begin: Vec<String>,
    /// The request that the cluster must be able to answer from every state, if no further fault happens. See
    /// [`recovery`](mod@super::recovery).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finally: Option<String>,
}

impl Budget {
    /// Allows any number of exchanges to break off. States do not count them then.
    pub const ANY_BREAKS: u8 = u8::MAX;

    /// Returns how many nodes are asked by clients and have timeouts, in a cluster of this size.
    pub(super) fn actors_of(&self, nodes: usize) -> usize {
        self.actors.unwrap_or(nodes).clamp(1, nodes)
    }
}

/// The number of oldest unsynced writes of which an unordered disk loses every subset.
pub(super) const UNORDERED_WRITES_MAX: usize = 4;

/// The rules for nodes that stand for external programs. A message of a node to itself may be late like any other, requests
/// of clients are never duplicated, and the final request checks that nodes converge.
#[derive(Clone, Copy, Debug)]
pub struct Programs {
    /// The node that hosts shared services. It has no faults, and its timers are choices, which use no budget.
    pub services: Option<NodeId>,
    /// The node that [`Budget::begin`] elects, if the programs do not report their roles.
    pub first_leader: Option<NodeId>,
}

impl Programs {
    /// The name of the timer that only lets time pass, until just before a deadline.
    pub const WAIT: &str = "wait";

    /// Returns whether a timer is [`WAIT`](Self::WAIT).
    pub fn is_wait(timer: &AnyDatum) -> bool {
        timer.to_string() == Self::WAIT
    }
}

/// The nodes that a client may ask.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Asked {
    /// Any node.
    #[default]
    Any,
    /// One node for each client: the first client asks n1, the second n2.
    Own,
    /// Another node for each operation: the first client n1, then n2; the second n2, then n3.
    InTurn,
}

/// How much happens in one action.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Atomicity {
    /// One packet arrives.
    #[default]
    Packets,
    /// A packet arrives, and the answer that its receiver sends at once. If the answer does not arrive with it, it is
    /// lost.
    Answers,
    /// One packet arrives, or a whole election takes place among some of the nodes, with the messages by which a new
    /// leader learns what was accepted before. The node may still learn late that it has won, because the votes might
    /// have been late.
    Elections,
    /// All messages among some of the nodes arrive, until none is left or the exchange breaks off. A message to
    /// another node is lost.
    Exchanges,
    /// Like `Exchanges`, but the messages after an election may reach other nodes than those that voted, or not even
    /// the new leader; and the answers to them may be lost.
    Rounds,
}

impl Atomicity {
    /// Returns whether an action may have many deliveries, and so can break off.
    pub fn can_break_off(self) -> bool {
        !matches!(self, Self::Packets | Self::Answers)
    }
}

/// How many timeouts may happen, by kind. The kind is the first word of a timer's name, such as `election`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Timeouts {
    /// The number of timeouts of all kinds that are not named; `None` for any number.
    pub others: Option<u8>,
    /// The number of timeouts of these kinds; `None` for any number.
    pub named: Vec<(String, Option<u8>)>,
}

/// The most kinds of timers that can be named.
pub const KINDS_MAX: usize = 7;

impl Default for Timeouts {
    /// Allows two of each kind.
    fn default() -> Self {
        Self::of(2)
    }
}

impl Timeouts {
    /// Allows this many timeouts of every kind.
    pub const fn of(others: u8) -> Self {
        Self {
            others: Some(others),
            named: Vec::new(),
        }
    }

    /// Returns the number of timeouts that are allowed for a kind, by its index; `None` for any number.
    pub(super) fn allowed(&self, kind: usize) -> Option<u8> {
        match kind.checked_sub(1) {
            None => self.others,
            Some(named) => self.named[named].1,
        }
    }

    /// Returns the index of a timer's kind; 0 for a kind that is not named.
    pub(super) fn kind_of(&self, timer: &str) -> usize {
        let kind = timer.split_whitespace().next().unwrap_or_default();
        let named = self.named.iter().position(|(name, _)| name == kind);
        named.map_or(0, |index| index + 1)
    }
}

/// The limits at which a search gives up. Its verdict is then Unknown, unless it has found a violation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Limits {
    /// The longest path, in actions; breadth-first only.
    pub depth: Option<usize>,
    /// The most distinct states.
    pub states: Option<usize>,
    /// The most memory that the process holds.
    pub memory_bytes: Option<usize>,
    /// The longest time.
    pub time: Option<Duration>,
}

/// The order in which states are visited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// Nearest states first: with one thread, a counterexample is as short as possible.
    #[default]
    BreadthFirst,
    /// Deepest states first: needs little memory.
    DepthFirst,
    /// Random walks until a limit is reached, for clusters that are too large to exhaust.
    RandomWalks {
        /// The seed, which names the walks.
        seed: u64,
    },
}

/// The states and actions that a search leaves out. The verdict is the same with and without each reduction, also for a
/// protocol with a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Reductions {
    /// Merges states that differ only in the names of nodes that are alike.
    pub nodes: bool,
    /// Delivers at once what a node sends to itself, the requests of clients, and their answers.
    pub absorb: bool,
    /// Does not deliver a packet that would change nothing.
    pub moot: bool,
    /// Leaves out counters that nodes only compare, or that only decide how long they wait.
    pub inert: bool,
    /// Keeps only the real-time order of the clients' history.
    pub history: bool,
    /// Deprecated, and without effect: a search takes independent actions in both orders.
    pub order: bool,
}

impl Reductions {
    /// All reductions.
    pub const ALL: Self = Self {
        nodes: true,
        absorb: true,
        moot: true,
        inert: true,
        history: true,
        order: true,
    };

    /// No reductions.
    pub const NONE: Self = Self {
        nodes: false,
        absorb: false,
        moot: false,
        inert: false,
        history: false,
        order: false,
    };

    /// The names of the reductions, in the order of the fields.
    pub const NAMES: [&'static str; 6] = ["nodes", "absorb", "moot", "inert", "history", "order"];

    /// Returns the switch of the reduction with this name.
    pub fn named(&mut self, name: &str) -> Option<&mut bool> {
        Some(match name {
            "nodes" => &mut self.nodes,
            "absorb" => &mut self.absorb,
            "moot" => &mut self.moot,
            "inert" => &mut self.inert,
            "history" => &mut self.history,
            "order" => &mut self.order,
            _ => return None,
        })
    }
}
