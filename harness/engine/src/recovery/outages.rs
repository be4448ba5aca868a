//! Takes minorities away after the faults, so that the cluster depends on each of the other nodes.
//!
//! For example, n1 leads, and n3 has stopped copying the log. n3 forwards requests, so its clients still succeed. But no
//! write succeeds without n2, unlike in a fresh copy.

use tribunal_histories::{Kind, NodeSet};

use super::baseline::Baseline;
use super::probes::{self, FLAKY_TRIES, client_nodes};
use super::progress::{pursue, pursue_for};
use super::record::{Record, Service};
use super::survival::{Method, OutagePlan, Survival, neighbours};
use super::system::Recoverable;
use super::work::{Blame, Part, Question, Stall, Topic, Work, stored, text_of};
use crate::judge::evidence::Omission;

/// The wait at the first try of an outage. It only saves time: a failure is tried again with the full limit.
pub(super) const QUICK_US: u64 = 20_000_000;

/// That wait is at least this many times the slowest failover of the fresh copy.
const QUICK_FACTOR: u64 = 3;

/// The time for a node to catch up before the next one is taken away, and the same after a kill.
const REJOIN_US: u64 = 300_000;
const RESTART_US: u64 = 3_000_000;

/// The number of updates during a rest. A follower may notice only by a new entry that it is behind.
const REST_UPDATES: u64 = 3;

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
}

impl Demand {
    pub fn new(plan: &OutagePlan, baseline: &Baseline) -> Self {
        let unexamined = Survival::new(*plan);
        let examined = baseline
            .outages
            .iter()
            .find(|it| !it.plan.replicas.and(plan.replicas).is_empty());
        let fresh = examined.unwrap_or(&unexamined);

        let mut demand = Self {
            size: fresh.size().max(plan.tolerates).min(plan.size),
            needed: fresh.needed(),
            broken: None,
            is_promise_kept: fresh.size() >= plan.tolerates && fresh.broken_promise().is_none(),
            quick_us: QUICK_US.max(QUICK_FACTOR * fresh.slowest_us),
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

/// The result of one outage.
pub(super) enum Trial {
    Survived {
        took_us: u64,
    },
    Failed(Box<Stall>),
    /// Updates also fail after the outage, so the workload may be used up.
    Refused(Box<Stall>),
    /// The workload has no update that must succeed, or the run has ended.
    Undecided,
}

/// Requires a system to survive the outages that its fresh copy did, and those that it promises to.
pub fn examine(system: &mut dyn Recoverable, plan: &OutagePlan, hints: Hints) {
    let demand = Demand::new(plan, &system.record().baseline);
    if demand.size == 0 || system.record().failures().next().is_some() {
        return;
    }

    let mut outages = neighbours(plan.replicas, demand.size);
    outages
        .retain(|it| Some(*it) != demand.broken && !client_nodes(system).without(*it).is_empty());
    outages.sort_by_key(|it| {
        [demand.needed, hints.victims, hints.leaders].map(|nodes| it.and(nodes).len())
    });
    outages.splice(
        ..0,
        demand
            .broken
            .filter(|it| it.without(plan.replicas).is_empty()),
    );

    // A needed node is part of this many outages.
    let failures_max = demand.needed.len() * demand.size;
    let (mut stalls, mut is_patient) = (Vec::new(), demand.broken.is_some());
    for (index, &away) in outages.iter().enumerate() {
        if stalls.len() + outages.len() - index <= failures_max {
            break;
        }
        if index > 0 {
            await_rejoin(system, plan);
        }

        let limit_us = system.limit_us();
        let trial = match (!is_patient)
            .then(|| try_outage(system, plan, away, demand.quick_us.min(limit_us)))
        {
            // A backup may have to catch up before it can take over. From now on there is no quick try, because the end
            // of a failed outage may move the leader out of the next one.
            None | Some(Trial::Failed(_)) => {
                is_patient |= failures_max == 0;
                rest(system, limit_us);
                try_outage(system, plan, away, limit_us)
            }
            Some(trial) => trial,
        };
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
    }

    if let Some(absent) = demand.broken.filter(|_| plan.tolerates > 0) {
        system
            .record_mut()
            .omissions
            .push(Omission::FreshCopyFailed {
                absent: absent.to_string(),
            });
    }
}

fn note_undecided(system: &mut dyn Recoverable, demand: Demand) {
    let is_own = system.record().workload.is_own;
    let remedy = if is_own {
        "list enough of one with `refusable = false`"
    } else {
        "add another workload"
    };
    if system.can_probe() {
        system
            .record_mut()
            .omissions
            .push(Omission::OutagesUntested {
                why: format!("the workload had no update that must succeed; {remedy}"),
                is_promised: is_own && !demand.is_promise_kept,
            });
    }
}

/// Lists the updates that work now, and that the state of the data cannot prevent. A promise covers each key.
pub(super) fn reliable_updates(record: &Record, plan: &OutagePlan) -> Vec<Service> {
    let workload = &record.workload;
    let working = record
        .after_heal
        .iter()
        .filter(|it| it.kind == Kind::Ok && workload.is_update(&it.call));

    // An update that often fails may need another kind before it.
    let has_several = record
        .baseline
        .kinds
        .iter()
        .filter(|it| it.is_update)
        .count()
        > 1;

    let mut services: Vec<Service> = Vec::new();
    for ended in working {
        let (kind, operation) = (
            workload.kind_of(&ended.call),
            workload.declarations.of(ended.call.function),
        );
        let counts = record.baseline.of(kind);
        let may_be_refused = if workload.is_own {
            operation
                .refusable
                .unwrap_or(counts.is_none_or(|it| it.is_flaky && has_several))
        } else {
            // Some transfer can always succeed, unlike the acquisition of a lock.
            operation.may_be_refused()
                && workload
                    .declarations
                    .any(|it| it != operation && !it.never_updates())
        };
        if may_be_refused
            || counts.is_some_and(|it| it.is_final)
            || services.iter().any(|it| it.kind == kind)
        {
            continue;
        }

        match counts
            .map(|it| &it.keys)
            .filter(|it| plan.tolerates > 0 && !it.is_empty())
        {
            Some(keys) => services.extend(keys.iter().map(|it| Service::new(kind, Some(&it.0)))),
            None => services.push(Service::new(kind, None)),
        }
    }
    services
}

/// Takes nodes away until the others have completed each reliable update, but at most for `limit_us`.
pub(super) fn try_outage(
    system: &mut dyn Recoverable,
    plan: &OutagePlan,
    away: NodeSet,
    limit_us: u64,
) -> Trial {
    let updates = reliable_updates(system.record(), plan);
    if updates.is_empty() || !system.can_probe() {
        return Trial::Undecided;
    }

    let [fault, end] = plan.faults(away);
    system.inject(&fault);
    let trial = await_updates(system, plan, updates.clone(), away, limit_us);
    system.inject(&end);

    let (workload, limit_us) = (&system.record().workload, system.limit_us());
    let may_be_used_up = workload.is_own
        && updates
            .iter()
            .any(|it| workload.declarations.of(&it.kind).refusable.is_none());
    match trial {
        Trial::Failed(mut stall) if may_be_used_up => {
            match await_updates(system, plan, updates, NodeSet::EMPTY, limit_us) {
                Trial::Survived { .. } => Trial::Failed(stall),
                Trial::Failed(_) => {
                    let last = system.record().after_heal.last();
                    let topic = Topic::Calls {
                        calls: Vec::from_iter(last.map(|it| stored(0, 0, &it.call))),
                        nodes: 1,
                    };
                    stall.work.blame = Blame::Certain.unless_worn(Question {
                        age_us: system.now_us(),
                        topic,
                    });
                    Trial::Refused(stall)
                }
                _ => Trial::Undecided,
            }
        }
        _ => trial,
    }
}

fn await_updates(
    system: &mut dyn Recoverable,
    plan: &OutagePlan,
    mut updates: Vec<Service>,
    away: NodeSet,
    limit_us: u64,
) -> Trial {
    let (began_us, nodes) = (system.now_us(), client_nodes(system).without(away));
    let mut has_succeeded = false;
    let mut error = None;
    let stalls = pursue_for(system, limit_us, |system| {
        while let Some(update) = updates.last() {
            let is_flaky = system.record().baseline.is_flaky(&update.kind);
            let tries = if is_flaky { FLAKY_TRIES } else { 1 };
            let nodes = system.record().by_last_update(nodes).into_iter();
            let mut attempts =
                nodes.filter_map(|node| probes::attempt(system, node, update, tries));

            match attempts.next() {
                Some(first) if first.kind == Kind::Ok || attempts.any(|it| it.kind == Kind::Ok) => {
                    (has_succeeded, error) = (true, None);
                }
                Some(first) => {
                    error = Some(text_of(&first.value));
                    let work = Work::new(
                        Part::Quorum(away),
                        plan.replicas.without(away),
                        Blame::Certain,
                    );
                    return vec![Work {
                        detail: error.clone(),
                        ..work
                    }];
                }
                // The workload has no more of an update that was failing.
                None if error.is_some() => break,
                None => {}
            }
            updates.pop();
        }
        Vec::new()
    });

    match stalls.map(|mut it| it.pop()) {
        Some(Some(stall)) => Trial::Failed(stall.into()),
        Some(None) if has_succeeded && error.is_none() => Trial::Survived {
            took_us: system.now_us() - began_us,
        },
        _ => Trial::Undecided,
    }
}

/// Waits until the nodes of the last outage serve again, as far as clients can tell.
pub(super) fn await_rejoin(system: &mut dyn Recoverable, plan: &OutagePlan) {
    system.pause(if plan.method == Method::Kill {
        RESTART_US
    } else {
        REJOIN_US
    });
    let Some(update) = reliable_updates(system.record(), plan).pop() else {
        return;
    };

    let (nodes, mut serving) = (client_nodes(system), NodeSet::EMPTY);
    let quota =
        system
            .record()
            .baseline
            .serving_quota(&update.kind, update.key.as_ref(), nodes.len());
    pursue(system, |system| {
        for node in system.record().by_last_update(nodes.without(serving)) {
            if probes::attempt(system, node, &update, 1).is_none_or(|it| it.kind == Kind::Ok) {
                serving.insert(node);
            }
            if serving.len() >= quota.nodes {
                return Vec::new();
            }
        }
        vec![Work::new(
            Part::Quorum(NodeSet::EMPTY),
            NodeSet::EMPTY,
            Blame::Deferred,
        )]
    });
}

/// Gives all nodes time to catch up.
pub(super) fn rest(system: &mut dyn Recoverable, duration_us: u64) {
    for _ in 0..REST_UPDATES {
        probes::update(system);
        system.pause(duration_us / REST_UPDATES);
    }
}
