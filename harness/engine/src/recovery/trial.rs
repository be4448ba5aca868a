//! Tries one outage, in a fresh copy or after the faults of a run.
//!
//! An outage is survived if each kind of update that cannot be refused succeeds on some key. A fresh copy has 60 s for
//! that, and must then keep serving under load for 5 s.

use tribunal_histories::{Kind, NodeSet};

use super::probes::{self, FLAKY_TRIES, client_nodes};
use super::progress::{pursue, pursue_for};
use super::record::{Record, Service};
use super::survival::{Method, OutagePlan};
use super::system::Recoverable;
use super::work::{Acceptors, Blame, Part, Question, Stall, Work, text_of, with_rarest_error};
use super::workload::{Ended, Reply};

/// The wait at the first try of an outage. It only saves time: a failure is tried again with the full limit.
pub(super) const QUICK_US: u64 = 20_000_000;

/// The time for a node to catch up before the next one is taken away, and the same after a kill.
const REJOIN_US: u64 = 300_000;
const RESTART_US: u64 = 3_000_000;

/// The number of updates during a rest. A follower may notice only by a new entry that it is behind.
const REST_UPDATES: u64 = 3;

/// The number of updates in a long outage, which fill a queue for the absent nodes; and the same if they may run out.
const LOAD_UPDATES: u64 = 128;
const SCARCE_UPDATES: u64 = 2;

/// The length of such an outage after the first update, unless the time is real.
const LOAD_US: u64 = 5_000_000;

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

/// Lists the updates that work now, and that the state of the data cannot prevent.
fn reliable_updates(record: &Record, has_each_key: bool) -> Vec<Service> {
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
            .filter(|it| has_each_key && !it.is_empty())
        {
            Some(keys) => services.extend(keys.iter().map(|it| Service::new(kind, Some(&it.0)))),
            None => services.push(Service::new(kind, None)),
        }
    }

    let is_declared = |it: &Service| workload.declarations.of(&it.kind).refusable == Some(false);
    if services.iter().any(is_declared) {
        services.retain(is_declared);
    }
    services
}

/// Takes nodes away until the others have completed each reliable update, but at most for `limit_us`. If they have,
/// the outage lasts for `meanwhile`, which may fail it after all.
pub(super) fn try_outage(
    system: &mut dyn Recoverable,
    plan: &OutagePlan,
    away: NodeSet,
    limit_us: u64,
    meanwhile: impl FnOnce(&mut dyn Recoverable) -> Option<Box<Stall>>,
) -> Trial {
    let updates = reliable_updates(system.record(), plan.tolerates > 0);
    if updates.is_empty() || !system.can_probe() {
        return Trial::Undecided;
    }

    let [fault, end] = plan.faults(away);
    system.inject(&fault);
    let mut trial = await_updates(system, plan, updates.clone(), away, limit_us);
    if matches!(trial, Trial::Survived { .. })
        && let Some(stall) = meanwhile(system)
    {
        trial = Trial::Failed(stall);
    }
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
                Trial::Failed(later) => {
                    (stall.limit_us, stall.work.blame) = (later.limit_us, later.work.blame);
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
    let (mut error, mut blame) = (None, Blame::Certain);
    let stalls = pursue_for(system, limit_us, |system| {
        while let Some(update) = updates.last() {
            let is_flaky = system.record().baseline.is_flaky(&update.kind);
            let tries = if is_flaky { FLAKY_TRIES } else { 1 };
            let mut attempts: Vec<Ended> = Vec::new();
            for node in system.record().by_last_update(nodes) {
                if attempts.last().is_none_or(|it| it.kind != Kind::Ok) {
                    attempts.extend(probes::attempt(system, node, update, tries));
                }
            }

            match with_rarest_error(attempts.iter(), |it| &it.value) {
                _ if attempts.iter().any(|it| it.kind == Kind::Ok) => {
                    (has_succeeded, error) = (true, None)
                }
                Some(failure) => {
                    let is_refused =
                        system.record().workload.is_own && failure.reply() > Reply::Silent;
                    if is_refused {
                        blame = Blame::Certain.unless_worn(Question::about(
                            system.now_us(),
                            [&failure.call],
                            &failure.value,
                            Acceptors::Any(1),
                        ));
                        probes::change_data(system, nodes);
                    }

                    error = Some(text_of(&failure.value));
                    let work = Work::new(
                        Part::Quorum(away),
                        plan.replicas.without(away),
                        blame.clone(),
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

/// Keeps up the load during an outage. Returns the stall if the other nodes stop serving.
pub(super) fn keep_up_load(
    system: &mut dyn Recoverable,
    plan: &OutagePlan,
    away: NodeSet,
) -> Option<Box<Stall>> {
    let updates = reliable_updates(system.record(), plan.tolerates > 0);
    let is_plenty = updates
        .iter()
        .all(|it| probes::is_inexhaustible(system, &it.kind));
    let count = if is_plenty {
        LOAD_UPDATES
    } else {
        SCARCE_UPDATES
    };
    let length_us = if system.record().baseline.is_fresh {
        LOAD_US
    } else {
        0
    };

    for (index, update) in (1..=count).zip(updates.iter().cycle()) {
        if index % (count / 2) == 0 {
            system.pause(length_us / 2);
        }
        let limit_us = system.limit_us();
        match await_updates(system, plan, vec![update.clone()], away, limit_us) {
            Trial::Survived { .. } => {}
            Trial::Failed(stall) => return Some(stall),
            Trial::Refused(_) | Trial::Undecided => break,
        }
    }
    None
}

/// Returns whether the other nodes soon accept an update of each key. Without replicas, a shard is lost with its node.
pub(super) fn serves_each_key(
    system: &mut dyn Recoverable,
    plan: &OutagePlan,
    away: NodeSet,
) -> bool {
    let (updates, limit_us) = (
        reliable_updates(system.record(), true),
        QUICK_US.min(system.limit_us()),
    );
    updates.iter().all(|it| it.key.is_none())
        || !matches!(
            await_updates(system, plan, updates, away, limit_us),
            Trial::Failed(_)
        )
}

/// Waits until the nodes of the last outage serve again, as far as clients can tell.
pub(super) fn await_rejoin(system: &mut dyn Recoverable, plan: &OutagePlan) {
    system.pause(if plan.method == Method::Kill {
        RESTART_US
    } else {
        REJOIN_US
    });
    let Some(update) = reliable_updates(system.record(), plan.tolerates > 0).pop() else {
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
        if system.record().workload.is_own {
            probes::change_data(system, nodes);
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
