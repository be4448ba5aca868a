//! A replicated store in memory, with selectable habits and mistakes. It models who answers and when, but no log.

use std::collections::BTreeMap;

use tribunal_checkers::properties::events::ReplicaPosition;
use tribunal_core::draw::{Domain, Draw};
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::SECOND;
use crate::plan::declarations::Effect;
use crate::plan::generator::Call;
use crate::recovery::{Hold, Job, Lock};

/// The time between two steps of elections, replication, workers and locks.
const TICK_US: u64 = SECOND / 4;

/// The error of a call without a reply.
pub(super) const TIMEOUT: &str = "no answer in time";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Followers {
    #[default]
    Refuse,
    ServeReads,
    Forward,
    Ignore,
}

/// What a correct store may do. Durations are in seconds, and 0 turns a habit off.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Habits {
    pub(super) voters: usize,
    pub(super) followers: Followers,
    /// One more node serves only reads, and does not vote.
    pub(super) has_read_replica: bool,
    /// The last voter serves nothing and never leads.
    pub(super) has_witness: bool,
    /// The second voter serves reads in any role.
    pub(super) has_fixed_reader: bool,
    pub(super) has_fixed_primary: bool,
    pub(super) needs_all: bool,
    pub(super) has_events: bool,
    pub(super) election_s: u64,
    /// After an outage, a node refuses requests and stays behind for this long.
    pub(super) loading_s: u64,
    /// Followers refuse requests for this long after the first start.
    pub(super) warm_up_s: u64,
    /// A leader resigns after this time.
    pub(super) term_s: u64,
    pub(super) busy_percent: u64,
    pub(super) limit_per_s: u64,
    /// The number of updates, and the age, after which it refuses further ones.
    pub(super) stock: u64,
    pub(super) closes_s: u64,
    /// It sleeps while it loads, so that its timeout can be seen.
    pub(super) sleeps: bool,
    /// The first nodes finish a job for each update.
    pub(super) workers: usize,
    /// The age until which the leader keeps taking a lock.
    pub(super) locks_s: u64,
}

/// What stops for good when a node returns from an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mistake {
    NodeHangs,
    NodeRefuses,
    NodeRefusesWrites,
    NodeLosesKey,
    NodeRefusesCas,
    FollowerStuck,
    NeverVotes,
    WorkerStuck,
    ReadOnly,
    WritesHang,
    KeyLocked,
    CasRefused,
    LockLeaks,
    /// Nine of ten reads fail.
    ReadsFail,
    /// These need no outage to end. Updates are refused after 20, or once 40 wait for an absent node.
    BuffersLeak,
    QueueFills,
    /// Every sixth read fails.
    HandleDies,
}

impl Mistake {
    pub(super) const ALL: [Self; 14] = [
        Self::NodeHangs,
        Self::NodeRefuses,
        Self::NodeRefusesWrites,
        Self::NodeLosesKey,
        Self::NodeRefusesCas,
        Self::FollowerStuck,
        Self::NeverVotes,
        Self::WorkerStuck,
        Self::ReadOnly,
        Self::WritesHang,
        Self::KeyLocked,
        Self::CasRefused,
        Self::LockLeaks,
        Self::ReadsFail,
    ];
}

#[derive(Clone, Copy, Default)]
struct Node {
    ready_us: u64,
    applied: u64,
    is_broken: bool,
}

pub(super) struct Store {
    habits: Habits,
    mistake: Option<Mistake>,
    draw: Draw,
    pub(super) now_us: u64,
    nodes: Vec<Node>,
    away: NodeSet,
    pub(super) leader: Option<NodeId>,
    last_leader: usize,
    /// The time of the last election, or of the loss of the leader.
    changed_us: u64,
    values: BTreeMap<Value, Value>,
    pub(super) updates: u64,
    /// The number of reads.
    reads: u64,
    /// The current second, and the operations in it.
    window: (u64, u64),
    pub(super) jobs: Vec<Job>,
    pub(super) holds: Vec<Hold>,
}

impl Habits {
    pub(super) fn nodes(&self) -> usize {
        self.voters + usize::from(self.has_read_replica)
    }
}

impl Store {
    pub(super) fn new(habits: Habits, mistake: Option<Mistake>, seed: u64) -> Self {
        Self {
            habits,
            mistake,
            draw: Draw::keyed(seed, Domain::Choice, 0, 0),
            now_us: 0,
            nodes: vec![Node::default(); habits.nodes()],
            away: NodeSet::EMPTY,
            leader: None,
            last_leader: habits.voters - 1,
            changed_us: 0,
            values: BTreeMap::new(),
            updates: 0,
            reads: 0,
            window: (0, 0),
            jobs: Vec::new(),
            holds: Vec::new(),
        }
    }

    /// Takes these nodes away, and lets all others return.
    pub(super) fn set_away(&mut self, away: NodeSet) {
        for node in std::mem::replace(&mut self.away, away).without(away).iter() {
            // These hit only one voter, so the cluster still serves while all nodes are there.
            let is_single = matches!(
                self.mistake,
                Some(Mistake::NeverVotes | Mistake::FollowerStuck)
            );
            let breaks = !is_single
                || self.nodes[..self.habits.voters]
                    .iter()
                    .all(|it| !it.is_broken);
            let node = &mut self.nodes[node.index()];
            node.is_broken |= breaks;
            node.ready_us = self.now_us + self.habits.loading_s * SECOND;
        }
        self.elect();
    }

    pub(super) fn timeouts_us(&self) -> Vec<u64> {
        let sleeping = self.nodes.iter().filter(|_| self.habits.sleeps);
        sleeping
            .filter_map(|it| it.ready_us.checked_sub(self.now_us))
            .collect()
    }

    pub(super) fn advance(&mut self, duration_us: u64) {
        let end_us = self.now_us + duration_us;
        for tick in self.now_us / TICK_US + 1..=end_us / TICK_US {
            self.now_us = tick * TICK_US;
            self.elect();
            self.replicate();
            self.work();
        }
        self.now_us = end_us;
    }

    fn has_at(&self, node: NodeId, mistake: Mistake) -> bool {
        self.mistake == Some(mistake) && self.nodes[node.index()].is_broken
    }

    fn has(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake) && self.nodes.iter().any(|it| it.is_broken)
    }

    fn is_witness(&self, node: NodeId) -> bool {
        self.habits.has_witness && node.index() + 1 == self.habits.voters
    }

    fn is_ready(&self, node: NodeId) -> bool {
        !self.away.contains(node) && self.now_us >= self.nodes[node.index()].ready_us
    }

    fn replicates(&self, node: NodeId) -> bool {
        let stops = [
            Mistake::NodeHangs,
            Mistake::NodeRefuses,
            Mistake::FollowerStuck,
        ];
        self.is_ready(node) && !stops.iter().any(|it| self.has_at(node, *it))
    }

    fn elect(&mut self) {
        let Habits {
            voters,
            term_s,
            election_s,
            ..
        } = self.habits;
        let voting = NodeSet::from_iter(NodeId::all(voters).filter(|it| self.replicates(*it)));
        let has_quorum = if self.habits.needs_all {
            voting.len() == voters
        } else {
            2 * voting.len() > voters
        };
        let votes = voting
            .iter()
            .filter(|it| !self.has_at(*it, Mistake::NeverVotes))
            .count();
        let age_us = self.now_us - self.changed_us;

        let is_due = match self.leader {
            Some(_) => term_s > 0 && age_us >= term_s * SECOND,
            None => age_us >= election_s * SECOND,
        };
        if !has_quorum || self.leader.is_some_and(|it| !voting.contains(it)) {
            (self.leader, self.changed_us) = (None, self.now_us);
        } else if is_due && 2 * votes > voters {
            // If only the witness has the newest entry, nobody can lead.
            let mut candidates =
                (1..=voters).map(|it| NodeId::from_index((self.last_leader + it) % voters));
            self.leader = candidates.find(|it| {
                let may_lead = !self.has_at(*it, Mistake::NeverVotes)
                    && !self.is_witness(*it)
                    && (!self.habits.has_fixed_primary || it.index() == 0);
                may_lead && voting.contains(*it) && self.nodes[it.index()].applied == self.updates
            });
            self.changed_us = self.now_us;
            self.last_leader = self.leader.map_or(self.last_leader, NodeId::index);
        }
    }

    fn replicate(&mut self) {
        for node in NodeId::all(self.nodes.len()) {
            if self.leader.is_some() && self.replicates(node) {
                self.nodes[node.index()].applied = self.updates;
            }
        }
    }

    fn work(&mut self) {
        let at_us = self.now_us;
        for node in NodeId::all(self.habits.workers) {
            if (self.jobs.len() as u64) < self.updates
                && self.is_ready(node)
                && !self.has_at(node, Mistake::WorkerStuck)
            {
                self.jobs.push(Job {
                    node,
                    at_us,
                    until_us: at_us,
                });
            }
        }

        let is_due = at_us < self.habits.locks_s * SECOND && at_us.is_multiple_of(SECOND);
        if let Some(node) = self
            .leader
            .filter(|_| is_due && !self.has(Mistake::LockLeaks))
        {
            let lock = Lock {
                property: "turn".to_owned(),
                key: String::new(),
            };
            self.holds.push(Hold {
                lock,
                node,
                at_us,
                is_released: true,
                is_abandoned: false,
            });
        }
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = ReplicaPosition> {
        let reporting = NodeId::all(self.nodes.len())
            .zip(&self.nodes)
            .filter(|it| self.habits.has_events && it.1.applied > 0);
        reporting.map(|(node, it)| ReplicaPosition {
            group: None,
            node,
            is_applied: true,
            keeps_commands: false,
            entry: (0, it.applied),
            time: 0,
            repeats: 0,
        })
    }

    /// Returns why a node does not handle an operation in its role.
    fn objection_of_role(&self, node: NodeId, is_read: bool) -> Option<&'static str> {
        let is_replica = node.index() >= self.habits.voters;
        let is_reader = is_replica || self.habits.has_fixed_reader && node.index() == 1;
        match self.habits.followers {
            _ if self.away.contains(node) || self.has_at(node, Mistake::NodeHangs) => Some(TIMEOUT),
            _ if !self.is_ready(node) || self.has_at(node, Mistake::NodeRefuses) => Some("loading"),
            _ if self.leader.is_none() => Some("no leader"),
            _ if self.leader == Some(node) || is_reader && is_read => None,
            _ if self.now_us < self.habits.warm_up_s * SECOND => Some("warming up"),
            _ if is_replica || self.is_witness(node) => Some("not leader"),
            Followers::Forward => None,
            Followers::ServeReads if is_read => None,
            Followers::Ignore => Some(TIMEOUT),
            _ => Some("not leader"),
        }
    }

    fn objection_to_update(
        &self,
        node: NodeId,
        effect: Effect,
        key: &Value,
    ) -> Option<&'static str> {
        let Habits {
            stock, closes_s, ..
        } = self.habits;
        let has_either = |everywhere, here| self.has(everywhere) || self.has_at(node, here);
        let objections = [
            (self.has(Mistake::WritesHang), TIMEOUT),
            (
                has_either(Mistake::ReadOnly, Mistake::NodeRefusesWrites),
                "read-only",
            ),
            (
                has_either(Mistake::KeyLocked, Mistake::NodeLosesKey) && key.as_name() == Some("y"),
                "locked",
            ),
            (
                has_either(Mistake::CasRefused, Mistake::NodeRefusesCas)
                    && effect == Effect::CompareAndSet,
                "differs",
            ),
            (stock > 0 && self.updates >= stock, "sold out"),
            (
                self.mistake == Some(Mistake::BuffersLeak) && self.updates >= 20,
                "sold out",
            ),
            (
                self.mistake == Some(Mistake::QueueFills)
                    && self
                        .away
                        .iter()
                        .any(|it| self.updates > self.nodes[it.index()].applied + 40),
                "queue full",
            ),
            (closes_s > 0 && self.now_us >= closes_s * SECOND, "closed"),
        ];
        objections.into_iter().find(|it| it.0).map(|it| it.1)
    }

    fn is_overloaded(&mut self) -> bool {
        let second = self.now_us / SECOND;
        self.window = (
            second,
            if self.window.0 == second {
                self.window.1 + 1
            } else {
                1
            },
        );
        (1..self.window.1).contains(&self.habits.limit_per_s)
            || self.draw.below(100) < self.habits.busy_percent
    }

    pub(super) fn answer(&mut self, node: NodeId, effect: Effect, call: &Call) -> (Kind, Value) {
        let is_read = effect == Effect::Read;
        let objection = self
            .objection_of_role(node, is_read)
            .or_else(|| self.is_overloaded().then_some("busy"));
        self.reads += u64::from(is_read && objection.is_none());
        let is_unlucky = is_read
            && (self.has(Mistake::ReadsFail) && !self.reads.is_multiple_of(10)
                || self.has(Mistake::HandleDies) && self.reads.is_multiple_of(6));
        let objection = objection.or(is_unlucky.then_some("internal error"));
        if let Some(error) = objection.or(self
            .objection_to_update(node, effect, &call.key)
            .filter(|_| !is_read))
        {
            return (
                if error == TIMEOUT && !is_read {
                    Kind::Info
                } else {
                    Kind::Fail
                },
                error.into(),
            );
        }

        let value = self.values.entry(call.key.clone()).or_default();
        match call.value.as_items() {
            _ if is_read => return (Kind::Ok, value.clone()),
            Some([old, _]) if old != value => return (Kind::Fail, "differs".into()),
            Some([_, new]) => *value = new.clone(),
            _ => *value = call.value.clone(),
        }
        self.updates += 1;
        self.replicate();
        (Kind::Ok, call.value.clone())
    }
}
