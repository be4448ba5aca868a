//! Tracks how far the paths of a search get: how many nodes lead, whether a write completes, and whether it is read.
//!
//! For example, every state of a Raft with one timeout may be correct. But no path has a second leader, so the search says
//! nothing about votes.
//!
//! Milestones are not part of a state. A state keeps those of the first path to it, so the result is a lower bound.

use serde::Serialize;
use tribunal_histories::{EventRecord, Kind, NodeId, NodeSet, Process, fingerprint};

use super::leadership::Leadership;

/// The bits of a [`Reached`]. From each shift on, there is one for each number of leaders, and of their terms.
const WRITE: u64 = 1;
const READ_AFTER_WRITE: u64 = 2;
const SERVED_AFTER_FAILOVER: u64 = 4;
const SERVED_AFTER_CRASH: u64 = 8;
const LEADERS_SHIFT: u32 = 4;
const TERMS_SHIFT: u32 = 56;

/// The number of terms up to which a path is followed. The bug in Figure 8 of the Raft paper needs four.
const TERMS_MAX: usize = 4;

/// The operations and micro-operations that write, and those that read.
const WRITES: [&str; 13] = [
    "write",
    "w",
    "cas",
    "append",
    "delete",
    "propose",
    "transfer",
    "add",
    "broadcast",
    "send",
    "join",
    "remove",
    "take",
];
const READS: [&str; 4] = ["read", "r", "local-read", "final-read"];

/// The furthest that the paths of a search got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Reached {
    /// The most different nodes that led on one path.
    pub leaders: u32,
    /// The most terms, ballots or epochs that had a leader on one path, up to four.
    pub terms_with_leader: u32,
    /// True if a write completed.
    pub write: bool,
    /// True if a read succeeded that began after a write of its key had completed.
    pub read_after_write: bool,
    /// True if an operation succeeded that began after a second node had become leader.
    pub served_after_failover: bool,
    /// True if an operation succeeded that began after a crash and, unless the path has no leader, under a second one.
    /// Only then has anybody had to rely on what the crashed node remembers.
    pub served_after_crash: bool,
}

impl Reached {
    pub(super) fn from_bits(bits: u64) -> Self {
        let highest = |bits: u64| bits.checked_ilog2().unwrap_or(0);
        Self {
            leaders: highest((bits % (1 << TERMS_SHIFT)) >> LEADERS_SHIFT),
            terms_with_leader: highest(bits >> TERMS_SHIFT),
            write: bits & WRITE != 0,
            read_after_write: bits & READ_AFTER_WRITE != 0,
            served_after_failover: bits & SERVED_AFTER_FAILOVER != 0,
            served_after_crash: bits & SERVED_AFTER_CRASH != 0,
        }
    }

    /// Adds what another search has reached.
    pub fn add(&mut self, other: Self) {
        self.leaders = self.leaders.max(other.leaders);
        self.terms_with_leader = self.terms_with_leader.max(other.terms_with_leader);
        self.write |= other.write;
        self.read_after_write |= other.read_after_write;
        self.served_after_failover |= other.served_after_failover;
        self.served_after_crash |= other.served_after_crash;
    }
}

/// The progress of one path. Sets of clients are bits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Milestones {
    /// See [`Programs::first_leader`](crate::Programs::first_leader).
    pub(super) first_leader: Option<NodeId>,
    /// The clients during whose operation the first leader has taken no step.
    bypassing: u64,
    /// True once a write has completed without the first leader, so another node must lead.
    has_successor: bool,
    leaders: NodeSet,
    /// The fingerprints of the first terms that had a leader.
    terms: [Option<u32>; TERMS_MAX],
    /// The fingerprints of the first keys that were written.
    written: [Option<u32>; 3],
    /// The clients that are reading one of those keys.
    readers: u64,
    has_read: bool,
    /// The clients whose operation began after a second node had become leader.
    after_failover: u64,
    has_served_after_failover: bool,
    has_crashed: bool,
    /// The clients whose operation began after a crash.
    after_crash: u64,
    has_served_after_crash: bool,
}

impl Milestones {
    /// Returns whether [`observe`](Self::observe) may change anything.
    pub(super) fn is_changed_by(&self, node: NodeId, leadership: Leadership) -> bool {
        let Leadership {
            leads,
            term,
            crashes,
        } = leadership;
        crashes && !self.has_crashed
            || leads && !self.leaders.contains(node)
            || term.is_some() && !self.terms.contains(&term)
            || self.first_leader == Some(node)
    }

    /// Notes a step of a node.
    pub(super) fn observe(&mut self, node: NodeId, leadership: Leadership) {
        self.has_crashed |= leadership.crashes;
        if leadership.leads {
            self.leaders.insert(node);
        }
        if let Some(term) = leadership.term {
            insert(&mut self.terms, term);
        }
        if self.first_leader == Some(node) {
            self.bypassing = 0;
        }
    }

    pub(super) fn client_event(&mut self, event: &EventRecord) {
        let Process::Client(client) = event.process else {
            return;
        };
        let client = 1_u64.unbounded_shl(client);

        if event.kind == Kind::Invoke {
            self.bypassing |= client;
            if self.leaders.len() > 1 {
                self.after_failover |= client;
            }
            if self.has_crashed {
                self.after_crash |= client;
            }

            self.readers &= !client;
            if keys(event, &READS).any(|key| self.written.contains(&Some(key))) {
                self.readers |= client;
            }
        } else if event.kind == Kind::Ok {
            self.has_served_after_failover |= self.after_failover & client != 0;
            self.has_read |= self.readers & client != 0;
            for key in keys(event, &WRITES) {
                self.has_successor |= self.bypassing & client != 0;
                insert(&mut self.written, key);
            }

            let is_other_leader = match self.first_leader {
                Some(_) => self.has_successor,
                None => self.leaders.is_empty() || self.after_failover & client != 0,
            };
            self.has_served_after_crash |= is_other_leader && self.after_crash & client != 0;
        }
    }

    /// Returns bits whose union over all paths is a [`Reached`].
    pub(super) fn bits(&self) -> u64 {
        let (leaders, has_served) = match self.first_leader {
            Some(_) => (1 + u32::from(self.has_successor), self.has_successor),
            None => (self.leaders.len() as u32, self.has_served_after_failover),
        };

        let served = if has_served { SERVED_AFTER_FAILOVER } else { 0 };
        let recovered = if self.has_served_after_crash {
            SERVED_AFTER_CRASH
        } else {
            0
        };
        let write = if self.written[0].is_some() { WRITE } else { 0 };
        let read = if self.has_read { READ_AFTER_WRITE } else { 0 };
        let terms = leaders.max(self.terms.iter().flatten().count() as u32);

        let leaders = 1 << (LEADERS_SHIFT + leaders).min(TERMS_SHIFT - 1);
        let terms = 1 << (TERMS_SHIFT + terms.min(TERMS_MAX as u32));
        leaders | terms | write | read | served | recovered
    }
}

/// Adds a value to a small set, unless that is full.
fn insert(set: &mut [Option<u32>], value: u32) {
    let mut slots = set.iter_mut();
    if let Some(slot) = slots.find(|slot| slot.is_none_or(|it| it == value)) {
        *slot = Some(value);
    }
}

/// Returns the fingerprints of the keys that an operation accesses with one of these functions.
fn keys(event: &EventRecord, functions: &[&str]) -> impl Iterator<Item = u32> {
    let parts = if &*event.function == "txn" {
        event.value.as_items()
    } else {
        None
    };
    let parts = parts
        .unwrap_or_default()
        .iter()
        .filter_map(|part| match part.as_items()? {
            [function, key, ..] => Some((function.as_name()?, key)),
            _ => None,
        });

    parts
        .chain([(&*event.function, &event.key)])
        .filter(|(function, _)| functions.contains(function))
        .map(|(_, key)| fingerprint(key) as u32)
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Value;

    use super::*;

    /// Follows a path: a digit is the node that leads, `x` a crash, `(` an invocation and `)` its success.
    fn serves_after_crash(path: &str) -> bool {
        let mut milestones = Milestones::default();
        for step in path.chars() {
            let node = step.to_digit(10);
            let leadership = Leadership {
                leads: node.is_some(),
                term: None,
                crashes: step == 'x',
            };
            milestones.observe(NodeId::from_index(node.unwrap_or(0) as usize), leadership);

            let kind = match step {
                '(' => Kind::Invoke,
                ')' => Kind::Ok,
                _ => continue,
            };
            milestones.client_event(&EventRecord::new(
                Process::Client(0),
                kind,
                "read",
                Value::Nil,
                Value::Nil,
            ));
        }
        Reached::from_bits(milestones.bits()).served_after_crash
    }

    #[test]
    fn a_crash_counts_once_another_leader_has_served_after_it() {
        for path in ["0x1()", "01x()", "x()"] {
            assert!(serves_after_crash(path), "{path}");
        }
        for path in ["0x()", "0x(1)", "01()x", "01(x)", "0x1(", "()"] {
            assert!(!serves_after_crash(path), "{path}");
        }
    }
}
