//! Finds the replicas that are behind, by their protocol events.
//!
//! For example, n1 has applied entry 267 after the probes, and n3 entry 213. n3 must reach 267. Clients add an entry in
//! each round, because a follower may learn of a commit only with the next one.

use std::collections::BTreeMap;

use tribunal_checkers::properties::events::{LAG_MAX, ReplicaPosition};
use tribunal_histories::NodeSet;

use super::probes;
use super::progress::{pursue_for, require};
use super::system::Recoverable;
use super::work::{Blame, Part, Work};
use crate::judge::omission::kinds::REPLICA_BEHIND;
use crate::util::text::shown;

/// The number of rounds in which a log must grow to show that its events are neither buffered nor batched.
const ADVANCES_MIN: u32 = 3;

/// The longest wait for a replica that stores commands to apply its first one.
const FIRST_APPLY_US: u64 = 30_000_000;

/// The applied or the stored entries of one group.
type LogId = (Option<String>, bool);

#[derive(Debug)]
struct Log {
    target: (u64, u64),
    newest: (u64, u64),
    advances: u32,
}

#[derive(Debug)]
pub struct Replicas {
    /// The nodes that must keep up.
    members: NodeSet,
    /// The nodes whose new version may report other events.
    upgraded: NodeSet,
    /// False if perhaps only leaders report entries.
    followers_report: bool,
    logs: BTreeMap<LogId, Log>,
}

/// Waits until each replica has reached the newest entry. The nodes of each of the `sets` run the same program.
pub fn examine(system: &mut dyn Recoverable, sets: &[NodeSet], upgraded: NodeSet) {
    await_first_applies(system);

    let record = system.record();
    let (reporting, members) = (record.baseline.reporting, system.members());
    let mut replicas = Replicas::new(
        members,
        upgraded,
        reporting.len() > 1 || record.first_fault_us.is_none(),
    );

    let mut rounds = 0;
    require(system, |system| {
        let mut positions = system.replicas();
        for set in sets
            .iter()
            .map(|it| it.and(members))
            .filter(|it| it.without(reporting).is_empty())
        {
            add_silent(&mut positions, set.without(upgraded));
        }

        let pending = replicas.pending(&positions);
        rounds += 1;
        if rounds > 1 && !pending.is_empty() {
            probes::update(system);
        }
        pending
    });
}

/// Waits for the replicas that store commands, but unlike a peer have applied none yet. The ledger judges one that never does.
fn await_first_applies(system: &mut dyn Recoverable) {
    let (members, limit_us) = (system.members(), FIRST_APPLY_US.min(system.limit_us()));
    pursue_for(system, limit_us, |system| {
        let positions = system.replicas();
        let is_late = |replica: &&ReplicaPosition| {
            let mut peers = positions.iter().filter(|it| it.group == replica.group);
            members.contains(replica.node)
                && replica.keeps_commands
                && !replica.is_applied
                && peers.any(|it| it.is_applied)
        };

        let late = positions.iter().filter(is_late);
        Vec::from_iter(
            late.map(|it| Work::new(Part::Replica(None), NodeSet::of(it.node), Blame::Deferred)),
        )
    });
}

/// Returns whether a replica is further behind than a healthy one would be.
pub fn is_any_behind(positions: &[ReplicaPosition]) -> bool {
    positions.iter().any(|replica| {
        let peers = positions.iter().filter(|it| log_of(it) == log_of(replica));
        let newest = peers.map(|it| it.entry).max().unwrap_or_default();
        lag(replica, newest) > LAG_MAX
    })
}

/// Puts the replicas that have reported nothing at the beginning of their peers' log.
fn add_silent(positions: &mut Vec<ReplicaPosition>, replicas: NodeSet) {
    if let Some(peer) = positions
        .iter()
        .find(|it| replicas.contains(it.node))
        .cloned()
    {
        let silent = replicas.without(positions.iter().map(|it| it.node).collect());
        positions.extend(silent.iter().map(|node| ReplicaPosition {
            node,
            entry: (0, 0),
            time: 0,
            repeats: 0,
            ..peer.clone()
        }));
    }
}

fn log_of(position: &ReplicaPosition) -> LogId {
    (position.group.clone(), position.is_applied)
}

impl Replicas {
    pub fn new(members: NodeSet, upgraded: NodeSet, followers_report: bool) -> Self {
        Self {
            members,
            upgraded,
            followers_report,
            logs: BTreeMap::new(),
        }
    }

    /// Returns whether any log has grown since the first round.
    pub fn have_advanced(&self) -> bool {
        self.logs.values().any(|it| it.advances > 0)
    }

    /// Takes the positions after a round, and lists the replicas that have not reached the newest entry of the first.
    pub fn pending(&mut self, positions: &[ReplicaPosition]) -> Vec<Work> {
        let is_first_round = self.logs.is_empty();
        let mut by_log: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for position in positions.iter().filter(|it| self.members.contains(it.node)) {
            by_log.entry(log_of(position)).or_default().push(position);
        }

        let mut pending = Vec::new();
        for (id, replicas) in by_log {
            let newest = replicas.iter().map(|it| it.entry).max().unwrap_or_default();
            let log = self.logs.entry(id.clone()).or_insert(Log {
                target: newest,
                newest,
                advances: 0,
            });
            log.advances += u32::from(newest > log.newest);
            log.newest = newest.max(log.newest);

            let log = &self.logs[&id];
            let (behind, current): (Vec<_>, Vec<_>) =
                replicas.into_iter().partition(|it| it.entry < log.target);
            let behind = behind
                .into_iter()
                .filter(|it| is_first_round || lag(it, log.newest) > 1);
            pending.extend(behind.map(|it| self.work(it, log, current.len() > 1)));
        }
        pending
    }

    /// Returns the work of a replica. `has_current_follower` is true if another follower has kept up.
    fn work(&self, replica: &ReplicaPosition, log: &Log, has_current_follower: bool) -> Work {
        let followers_report = has_current_follower || self.followers_report;
        let is_growing = log.advances >= ADVANCES_MIN;
        let blame = if is_growing || lag(replica, log.newest) > LAG_MAX {
            Blame::certain_if(
                is_growing && followers_report && !self.upgraded.contains(replica.node),
            )
        } else {
            Blame::gap(REPLICA_BEHIND.with(format!(
                "{node} stayed a few entries behind in a group that got no new ones",
                node = replica.node
            )))
        };

        let name = |(epoch, counter): (u64, u64)| {
            if replica.is_applied && epoch > 0 {
                format!("{epoch}:{counter}")
            } else {
                counter.to_string()
            }
        };
        let verb = if replica.is_applied {
            "applied"
        } else {
            "appended"
        };
        let part = Part::Replica(replica.group.as_deref().map(shown));
        Work {
            done: replica.entry,
            repeats: replica.repeats,
            detail: Some(format!(
                "it has {verb} entry {}, and others {}",
                name(replica.entry),
                name(log.newest)
            )),
            worked_us: (replica.time > 0).then_some(replica.time),
            ..Work::new(part, NodeSet::of(replica.node), blame)
        }
    }
}

fn lag(replica: &ReplicaPosition, newest: (u64, u64)) -> u64 {
    if replica.entry.0 == newest.0 {
        newest.1 - replica.entry.1
    } else {
        u64::MAX
    }
}
