//! Requires a majority to serve while a minority is away.
//!
//! For example, n3 is cut off, and n1 leads but never sends n2 the snapshot that it needs. No update succeeds. Healing
//! would hide that, because n3 returns with a higher term and forces an election. So a rotation keeps the cut, and the run
//! fails at the usual limit.
//!
//! Not every system promises this. A fresh copy must have survived such outages, and the majority must have a leader,
//! unless the subject states `tolerates` or `down_max`. A correct cluster may wait for the only node that can be elected.

use std::sync::atomic::Ordering;

use tribunal_engine::plan::nemesis::{Fault, Grudge};
use tribunal_engine::recovery::outages::Demand;
use tribunal_engine::recovery::{Blame, Part, Stall, Work, text_of};
use tribunal_histories::{NodeId, NodeSet};

use super::patience::{LIVELOCK_US, can_prove_stall, limit_us, livelock_limit_us};
use crate::server::cluster::Cluster;
use crate::server::cluster::faults::bootstrap::fault_for_operator;

/// The number of updates that each node must fail after the limit. The first may meet a connection that has timed out.
const LATE_FAILURES_MIN: usize = 2;

/// The time after the limit within which they are expected.
const GRACE_US: u64 = 120_000_000;

/// Returns the replicas that have no link with a majority, in either direction.
pub(super) fn isolated(grudge: &Grudge, replicas: NodeSet) -> NodeSet {
    let is_isolated = |node: &NodeId| {
        let cut = replicas
            .iter()
            .filter(|it| grudge.drops(*node, *it) && grudge.drops(*it, *node));
        replicas.has_majority_in(cut.collect())
    };
    replicas.iter().filter(is_isolated).collect()
}

impl Cluster {
    /// Returns the nodes that are away, if they are a minority and the others have no fault.
    fn absent_minority(&self, replicas: NodeSet) -> Option<NodeSet> {
        let (mut cut, mut ends) = (&Grudge::default(), Vec::new());
        for (_, fault) in self.run.log.injected() {
            ends.retain(|end| end != fault);
            ends.extend(
                fault
                    .remedy()
                    .filter(|_| !matches!(fault, Fault::ClockBump { .. }))
                    .filter(|_| fault.member_change().is_none()),
            );
            if let Fault::Partition(grudge) = fault {
                cut = grudge;
            }
        }

        let stopped = self.nodes.iter().filter(|it| it.is_paused || !it.is_up());
        let mut away = NodeSet::from_iter(stopped.map(|it| it.id));
        if !ends.is_empty() {
            away = away.or(isolated(cut, replicas));
            let present = replicas.without(away);
            let is_clean = cut
                .links()
                .all(|(at, from)| !present.contains(at) || !present.contains(from));
            if !is_clean || ends.iter().any(|it| *it != Fault::Heal) {
                return None;
            }
        }
        let away = away.and(replicas);
        (!away.is_empty() && 2 * away.len() < replicas.len()).then_some(away)
    }

    /// Returns the replicas of the cluster, if it has one set of them, and no change of members is undecided.
    fn known_replicas(&self) -> Option<NodeSet> {
        let (plan, membership) = (&self.run.plan, &self.run.membership);
        let is_known = plan.routes_operations()
            && plan.schedule.is_empty()
            && plan.replica_sets(NodeSet::EMPTY).len() == 1
            && plan.settings.tables.bootstrap.is_none()
            && !membership.members().is_changing;
        is_known.then(|| NodeSet::all(plan.nodes).without(membership.outside()))
    }

    /// Returns the work of the majority, if it must serve now.
    fn work_of_majority(&self) -> Option<Work> {
        let Self { run, nodes, .. } = self;
        let plan = &run.plan;
        let is_damaged = nodes.has_crashed()
            || !nodes.with_damaged_data().is_empty()
            || fault_for_operator(run, nodes).is_some();
        if is_damaged || !can_prove_stall(run) {
            return None;
        }

        let replicas = self.known_replicas()?;
        let away = self.absent_minority(replicas)?;
        let present = replicas.without(away);
        if !run.membership.is_sure_majority(present, replicas) {
            return None;
        }

        let outages = *plan.outage_plans(replicas).first()?;
        let demand = Demand::new(&outages, &run.recovery.baseline);
        let was_survived = away.len() <= demand.size
            && demand.needed.len() <= 1
            && demand.needed.and(away).is_empty();

        let has_leader = nodes.leaders(run).iter().any(|it| present.contains(*it));
        let promises_failover =
            away.len() <= outages.tolerates || outages.has_down_max && demand.needed.is_empty();
        // With slow disks, a correct majority may never finish an election. Nor may one that has missed a change of members.
        let can_elect = promises_failover
            && run.profile.timing.rare_work_us == 0
            && run.membership.roster.earlier.is_empty();

        (was_survived && (has_leader || can_elect))
            .then(|| Work::new(Part::Quorum(away), present, Blame::Certain))
    }

    /// Returns whether a rotation should wait for its majority, which has stalled.
    pub(in crate::server::cluster) fn awaits_majority(&self) -> bool {
        let run = &self.run;
        let last_fault_us = run.log.injected().last().map_or(0, |it| it.0);
        run.plan.search.shortens
            && self.steering.warm_up.is_some()
            && run.now_us() < last_fault_us + limit_us(run) + GRACE_US
            && self.work_of_majority().is_some()
    }

    /// Ends the run if a majority has failed its updates for too long.
    pub(in crate::server::cluster) fn check_majority(&mut self) {
        let run = &self.run;
        let [first, .., last] = &run.waiting.failed_updates[..] else {
            return;
        };
        let is_current = last.faults == run.log.injected().len()
            && !run.recovery.has_begun()
            && run.recovery.stalls.is_empty();
        if !is_current || last.at_us - first.at_us < limit_us(run).min(LIVELOCK_US) {
            return;
        }
        let Some(mut work) = self.work_of_majority() else {
            return;
        };

        let is_looping = |node| {
            livelock_limit_us(
                run,
                &self.nodes,
                &Work::new(work.part.clone(), NodeSet::of(node), Blame::Certain),
            )
            .is_some()
        };
        let limit_us = if work.nodes.iter().any(is_looping) {
            LIVELOCK_US
        } else {
            limit_us(run)
        };
        let late = run
            .waiting
            .failed_updates
            .iter()
            .filter(|it| it.at_us >= first.at_us + limit_us);
        if work
            .nodes
            .iter()
            .any(|node| late.clone().filter(|it| it.node == node).count() < LATE_FAILURES_MIN)
        {
            return;
        }

        work.detail = Some(text_of(&last.value));
        let stall = Stall {
            work,
            since_us: first.at_us,
            limit_us: Some(limit_us),
        };
        self.run.recovery.stalls.push(stall);
        self.run.is_over.store(true, Ordering::Relaxed);
        self.capture_threads();
    }
}
