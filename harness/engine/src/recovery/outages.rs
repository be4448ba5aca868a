//! Takes minorities away after the faults, so that the cluster depends on each of the other nodes.
//!
//! For example, n1 leads, and n3 has stopped copying the log. n3 forwards requests, so its clients still succeed. But no
//! write succeeds without n2, unlike in a fresh copy.

use std::collections::VecDeque;

use tribunal_histories::NodeSet;

use super::baseline::Baseline;
use super::probes::client_nodes;
use super::survival::{OutagePlan, Survival, neighbours};
use super::system::Recoverable;
use super::trial::{QUICK_US, Trial, await_rejoin, keep_up_load, rest, try_outage};
use super::work::Blame;
use crate::judge::omission::kinds::{FRESH_COPY_FAILED, outages_untested};
use crate::util::text::listed;

/// The first try of an outage waits at least this many times the slowest failover of the fresh copy.
const QUICK_FACTOR: u64 = 3;

/// Hints that put the most telling outage first. An election or a restart may repair a follower.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hints {
    pub leaders: NodeSet,
    /// The nodes that the last fault hit, which are the most likely to be stuck.
    pub victims: NodeSet,
    /// True if the exam ends with the first outage that the system survives.
    pub is_sample: bool,
}

/// The outages that a system must survive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Demand {
    /// The number of nodes that may be away at once. With 0, nothing is demanded.
    pub size: usize,
    /// The nodes that a fresh copy could not do without. The system may need as many, under any names.
    pub needed: NodeSet,
    /// An outage that even a fresh copy has failed, in spite of `tolerates` or `down_max`.
    broken: Option<NodeSet>,
    /// True if a fresh copy has survived all that `tolerates` promises. Otherwise each run must test that.
    pub is_promise_kept: bool,
    quick_us: u64,
    /// True if restarted nodes count as down until they have had the full time to recover.
    is_slow_to_rejoin: bool,
}

impl Demand {
    pub fn new(plan: &OutagePlan, baseline: &Baseline) -> Self {
        let unexamined = Survival::new(*plan);
        let examined = baseline
            .outages
            .iter()
            .filter(|it| !it.plan.replicas.and(plan.replicas).is_empty())
            .find(|it| it.plan.method == plan.method);
        let fresh = examined.unwrap_or(&unexamined);

        let mut demand = Self {
            size: fresh.size().max(plan.tolerates).min(plan.size),
            needed: fresh.needed(),
            broken: None,
            is_promise_kept: fresh.size() >= plan.tolerates && fresh.broken_promise().is_none(),
            quick_us: QUICK_US.max(QUICK_FACTOR * fresh.slowest_us),
            is_slow_to_rejoin: fresh.is_slow_to_rejoin(),
        };
        if plan.tolerates > 0 {
            (demand.needed, demand.broken) = (NodeSet::EMPTY, fresh.broken_promise());
        } else if plan.has_down_max && demand.needed.len() > 1 {
            (demand.size, demand.needed, demand.broken) =
                (1, fresh.failed[0], Some(fresh.failed[1]));
        }
        demand
    }
}

/// Lists the outages to try, the most telling first.
fn in_order(
    system: &dyn Recoverable,
    plan: &OutagePlan,
    demand: &Demand,
    hints: Hints,
) -> Vec<NodeSet> {
    let mut outages = neighbours(plan.replicas, demand.size);
    outages
        .retain(|it| Some(*it) != demand.broken && !client_nodes(system).without(*it).is_empty());
    outages.sort_by_key(|it| {
        [demand.needed, hints.victims, hints.leaders].map(|nodes| it.and(nodes).len())
    });

    let broken = demand
        .broken
        .filter(|it| it.without(plan.replicas).is_empty());
    broken.into_iter().chain(outages).collect()
}

/// Requires a system to survive the outages that its fresh copy did, and those that it promises to.
pub fn examine(system: &mut dyn Recoverable, plan: &OutagePlan, hints: Hints) {
    let demand = Demand::new(plan, &system.record().baseline);
    if demand.size == 0 || system.record().failures().next().is_some() {
        return;
    }

    let outages = in_order(system, plan, &demand, hints);

    // A needed node is part of this many outages.
    let failures_max = demand.needed.len() * demand.size;
    let (mut stalls, mut is_patient) = (
        Vec::new(),
        demand.broken.is_some() || demand.is_slow_to_rejoin,
    );
    let (mut left, limit_us) = (VecDeque::from(outages.clone()), system.limit_us());
    while stalls.len() + left.len() > failures_max
        && let Some(away) = left.pop_front()
    {
        // The fresh copy has borne the load in every outage, so a run does in its most telling one.
        let has_load = !demand.is_promise_kept || Some(&away) == outages.first();
        let load =
            |system: &mut dyn Recoverable| has_load.then(|| keep_up_load(system, plan, away))?;
        let quick = (!is_patient)
            .then(|| try_outage(system, plan, away, demand.quick_us.min(limit_us), load));
        // The end of a failed outage may move the leader to any node. So all are tried again, without quick tries.
        if matches!(quick, Some(Trial::Failed(_))) && failures_max == 0 {
            (left, is_patient) = (
                outages.iter().copied().filter(|it| *it != away).collect(),
                true,
            );
        }
        // A backup may have to catch up before it can take over.
        let trial = quick
            .filter(|it| !matches!(it, Trial::Failed(_)))
            .unwrap_or_else(|| {
                rest(system, limit_us);
                try_outage(system, plan, away, limit_us, load)
            });

        match trial {
            Trial::Survived { .. } if hints.is_sample && !is_patient && stalls.is_empty() => return,
            Trial::Survived { .. } => {}
            Trial::Failed(stall) => stalls.push(*stall),
            Trial::Refused(stall) => {
                note_undecided(system, demand);
                return system.report(vec![*stall]);
            }
            Trial::Undecided => return note_undecided(system, demand),
        }
        if stalls.len() > failures_max {
            // Several indispensable roles may have shared a node in the fresh copy.
            stalls[0].work.blame = Blame::certain_if(
                demand.needed.len() <= 1 && !system.record().workload.lacks_clients,
            );
            stalls.truncate(1);
            return system.report(stalls);
        }
        if !left.is_empty() {
            await_rejoin(system, plan);
        }
    }

    if let Some(absent) = demand.broken.filter(|_| plan.tolerates > 0) {
        system.record_mut().omissions.push(
            FRESH_COPY_FAILED
                .with(format!(
                    "a fresh copy completed no update without {absent}, in spite of `tolerates`, but a run did: run \
                     more seeds, or raise faults.recovery_ms",
                    absent = listed(absent.iter())
                ))
                .into(),
        );
    }
}

fn note_undecided(system: &mut dyn Recoverable, demand: Demand) {
    let is_own = system.record().workload.is_own;
    let remedy = if is_own {
        "give it one that lasts until the end of a run"
    } else {
        "add another workload"
    };
    if system.can_probe() {
        system.record_mut().omissions.push(
            outages_untested(
                &format!("the workload had no update left that must succeed; {remedy}"),
                is_own && !demand.is_promise_kept,
            )
            .into(),
        );
    }
}
