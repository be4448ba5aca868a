//! The outcomes of one kind of operation, before and after the end of the faults.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use crate::server::recovery::Ended;

/// The number of nodes that must serve one key under faults to count as peers. Two may be a leader and its successor.
const PEERS_MIN: usize = 3;

/// The number of exact compare-and-sets that must fail. A read may be stale for a while.
const WRONG_REFUSALS_MIN: u32 = 3;

/// Parts of the messages with which clients report that they did not reach a node.
const NETWORK_ERRORS: [&str; 6] = [
    "connection",
    "not connect",
    "to connect",
    "econnre",
    "timeout",
    "timed out",
];

/// The attempts at one node or one key, after the faults.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    pub(super) count: u32,
    pub(super) successes: u32,
    timeouts: u32,
    /// The attempts without a known outcome.
    pub(super) unknown: u32,
    /// The failures that a healthy system may have too.
    pub(super) refusals: u32,
    pub(super) error: Value,
    /// The key of the last attempt, if that succeeded.
    served_key: Option<Value>,
    /// True if the node answered the last attempt with a definite failure.
    has_declined: bool,
}

/// Returns whether the node itself has answered.
fn is_answered(ended: &Ended) -> bool {
    let error = ended
        .value
        .as_name()
        .filter(|_| ended.kind != Kind::Ok)
        .unwrap_or_default()
        .to_ascii_lowercase();
    !ended.is_timeout && !NETWORK_ERRORS.iter().any(|it| error.contains(it))
}

impl Attempts {
    pub(super) fn add(&mut self, ended: &Ended, is_refusal: bool) {
        self.count += 1;
        self.served_key = (ended.kind == Kind::Ok).then(|| ended.call.key.clone());
        self.has_declined = ended.kind == Kind::Fail && is_answered(ended);
        if ended.kind == Kind::Ok {
            self.successes += 1;
            return;
        }

        self.refusals += u32::from(is_refusal);
        self.unknown += u32::from(ended.kind == Kind::Info);
        self.timeouts += u32::from(ended.is_timeout);
        self.error.clone_from(&ended.value);
    }

    pub(super) fn is_silent(&self) -> bool {
        self.timeouts == self.count
    }

    pub(super) fn is_turned_away(&self) -> bool {
        self.successes == 0 && self.has_declined
    }
}

#[derive(Debug, Default)]
pub(super) struct Record {
    pub(super) is_update: bool,
    pub(super) refusable: Option<bool>,
    /// True if the subject file has a table for it.
    pub(super) is_described: bool,

    /// Its last success at each node before the faults ended, and the number of faults before the last of all.
    pub(super) worked_us: BTreeMap<NodeId, u64>,
    pub(super) faults: usize,
    pub(super) keys: BTreeSet<Value>,
    /// Its errors before the first fault, and those among them that a working node gave.
    pub(super) early_errors: BTreeSet<Value>,
    pub(super) usual_errors: BTreeSet<Value>,
    /// The nodes that answered with an error before the first fault.
    refusing: NodeSet,

    /// The nodes that have served one key at the same time.
    pub(super) sharing: NodeSet,
    /// The keys that each node has served since its last failure and the last fault.
    streaks: BTreeMap<NodeId, BTreeSet<Value>>,
    first_server: Option<NodeId>,

    pub(super) attempts: BTreeMap<NodeId, Attempts>,
    pub(super) keys_after: BTreeSet<Value>,
    pub(super) wrong_refusals: u32,
}

impl Record {
    /// Adds an operation of the workload.
    pub(super) fn add(&mut self, ended: &Ended) {
        self.track_sharing(ended);
        if ended.kind == Kind::Ok {
            if ended.faults == 0 && self.worked_us.is_empty() && self.refusable == Some(true) {
                self.usual_errors.clone_from(&self.early_errors);
            }
            self.worked_us.insert(ended.node, ended.at_us);
            self.keys.insert(ended.call.key.clone());
            self.faults = ended.faults;
        } else if ended.faults == 0 && !ended.is_timeout {
            self.refusing.insert(ended.node);
            self.early_errors.insert(ended.value.clone());
            if self.worked_us.contains_key(&ended.node) {
                self.usual_errors.insert(ended.value.clone());
            }
        }
    }

    pub(super) fn track_sharing(&mut self, ended: &Ended) {
        if ended.faults != self.faults {
            self.streaks.clear();
        }
        if ended.kind != Kind::Ok || ended.spans_fault {
            self.streaks.remove(&ended.node);
            return;
        }

        let key = &ended.call.key;
        let servers = self.streaks.iter().filter(|it| it.1.contains(key));
        let servers = NodeSet::from_iter(servers.map(|it| *it.0)).or(NodeSet::of(ended.node));
        // Before the first fault, it is enough that a node serves again after one that began later.
        let has_returned =
            ended.faults == 0 && servers.len() > 1 && self.first_server == Some(ended.node);
        if servers.len() >= PEERS_MIN || has_returned {
            self.sharing = self.sharing.or(servers);
        }
        self.first_server.get_or_insert(ended.node);
        self.streaks
            .entry(ended.node)
            .or_default()
            .insert(key.clone());
    }

    /// Returns whether it has succeeded after the faults.
    pub(super) fn works(&self) -> bool {
        self.attempts.values().any(|it| it.successes > 0)
    }

    fn served_keys(&self) -> impl Iterator<Item = &Value> {
        self.attempts
            .values()
            .filter_map(|it| it.served_key.as_ref())
    }

    /// Returns whether the last attempts of several nodes have succeeded.
    pub(super) fn has_several_servers(&self) -> bool {
        self.served_keys().count() > 1
    }

    /// Returns whether two of them had the same key, so that they are not the leaders of different shards.
    pub(super) fn has_servers_of_one_key(&self) -> bool {
        BTreeSet::from_iter(self.served_keys()).len() < self.served_keys().count()
    }

    /// Returns whether a node has answered before, and nodes that do not serve are known to answer too.
    pub(super) fn expects_answer_from(&self, node: NodeId) -> bool {
        let others_answer =
            self.has_several_servers() || self.attempts.values().any(Attempts::is_turned_away);
        let has_answered = self.worked_us.contains_key(&node) || self.refusing.contains(node);
        has_answered && (others_answer || self.attempts.len() == 2 && !self.refusing.is_empty())
    }

    pub(super) fn is_wrongly_refused(&self) -> bool {
        self.wrong_refusals >= WRONG_REFUSALS_MIN
    }

    /// Returns the attempts with the most telling error. That of the last primary says more than that of a standby.
    pub(super) fn telling_attempts(&self) -> Option<&Attempts> {
        let best = self
            .attempts
            .iter()
            .max_by_key(|(node, _)| self.worked_us.get(node));
        best.map(|it| it.1)
    }
}
