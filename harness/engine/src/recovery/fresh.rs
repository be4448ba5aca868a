//! Examines a fresh copy of a system: each operation and key at each node, its workers and locks, and each outage.
//!
//! One copy is enough for a system that survives every outage. A failure may be due to an earlier outage, so it counts only
//! on a new copy. For example, a restart leaves any node stuck. The first copy survives the kill of n1, and fails that of
//! n2. The second survives that of n2, and the third that of n3.

use tribunal_histories::{Kind, NodeSet};

use super::background;
use super::baseline::Baseline;
use super::census::Census;
use super::probes::{self, client_nodes};
use super::progress::pursue_for;
use super::reliability;
use super::survival::{Method, OutagePlan, Survival};
use super::system::Recoverable;
use super::trial::{self, QUICK_US, Trial};
use super::work::{Blame, Part, Work};
use crate::plan::generator::Call;
use crate::run::warm::FIRST_SERVICE_MAX_US;

/// The time for a new copy to settle before its outage, and the wait for an update, unless failover is promised.
const SETTLE_US: u64 = 5_000_000;
const FAILOVER_US: u64 = 60_000_000;

/// Returns the baseline of a system. `on_new_copy` starts a copy, [examines](examine) it with the results so far, and
/// returns what that has saved last.
pub fn baseline(
    mut on_new_copy: impl FnMut(Option<&Baseline>) -> Option<Baseline>,
) -> Option<Baseline> {
    let mut baseline = on_new_copy(None)?;
    while baseline.outages.iter().any(|it| it.next().is_some()) {
        match on_new_copy(Some(&baseline)) {
            Some(further) if further != baseline => baseline = further,
            _ => break,
        }
    }
    Some(baseline)
}

/// Examines a copy that has just started, or continues the `earlier` exam of another. `finals` are the user's final
/// operations. The results are saved after each step, because the copy may crash.
pub fn examine(
    system: &mut dyn Recoverable,
    earlier: Option<Baseline>,
    plans: &[OutagePlan],
    finals: &[Call],
    save: &mut dyn FnMut(&Baseline),
) {
    let mut census = Census::default();
    census.add_upcoming(system);
    if !await_service(system) {
        return;
    }

    let is_new = earlier.is_some();
    if let Some(baseline) = earlier {
        census.round(system);
        system.record_mut().baseline = baseline;
    } else {
        census.add_finals(system, finals);
        system.record_mut().baseline = Baseline {
            outages: plans.iter().copied().map(Survival::new).collect(),
            ..census.count(system)
        };
        background::measure(system);
        reliability::measure(system);
        system.record_mut().baseline.reporting =
            system.replicas().iter().map(|it| it.node).collect();
    }

    if system.can_probe() {
        save(&system.record().baseline);
        examine_outages(system, is_new, save);
    }
}

/// Makes the first operations of the workload, each at one node after another, until an update succeeds. Returns whether
/// anything has.
fn await_service(system: &mut dyn Recoverable) -> bool {
    let nodes = client_nodes(system);
    let mut is_first = true;
    let limit_us = FIRST_SERVICE_MAX_US.max(system.limit_us());
    pursue_for(system, limit_us, |system| {
        for node in nodes.iter() {
            // The user's first operation may prepare the others.
            let takes_any = std::mem::take(&mut is_first);
            let ended = probes::call(system, node, |workload, it| {
                takes_any || workload.is_update(it)
            });
            let ended = ended.or_else(|| {
                probes::call(system, node, |_, _| true).filter(|it| it.kind != Kind::Ok)
            });
            if ended.is_none() || system.record().last_update_us().is_some() {
                return Vec::new();
            }
        }
        Vec::from_iter(
            (!nodes.is_empty())
                .then(|| Work::new(Part::FinalReads, NodeSet::EMPTY, Blame::Deferred)),
        )
    });
    nodes.is_empty() || system.record().has_served()
}

/// Tries outages until one fails. That counts only if it is the first of a copy that `is_new`.
fn examine_outages(
    system: &mut dyn Recoverable,
    mut is_new: bool,
    save: &mut dyn FnMut(&Baseline),
) {
    for index in 0..system.record().baseline.outages.len() {
        let plan = system.record().baseline.outages[index].plan;
        let mut has_restarted = false;
        while let Some(away) = system.record().baseline.outages[index].next() {
            let limit_us = system.limit_us();
            let (settle_us, wait_us) = match away.len() <= plan.tolerates {
                _ if !is_new => (0, QUICK_US.min(limit_us)),
                true => (limit_us, limit_us),
                false => (SETTLE_US.min(limit_us), FAILOVER_US.min(limit_us)),
            };
            if is_new {
                trial::rest(system, settle_us);
            } else {
                trial::await_rejoin(system, &plan);
            }

            let mut loses_keys = system.record().baseline.outages[index].loses_keys;
            let trial = trial::try_outage(system, &plan, away, wait_us, |system| {
                loses_keys = loses_keys
                    || plan.tolerates == 0 && !trial::serves_each_key(system, &plan, away);
                (!loses_keys).then(|| trial::keep_up_load(system, &plan, away))?
            });

            let has_failed =
                matches!(trial, Trial::Failed(_) | Trial::Refused(_)) || !system.can_probe();
            let survival = &mut system.record_mut().baseline.outages[index];
            match trial {
                Trial::Survived { took_us } => {
                    survival.survived.push(away);
                    survival.loses_keys = loses_keys;
                    survival.slowest_us = survival.slowest_us.max(took_us);
                }
                _ if is_new && has_failed => {
                    survival.failed.push(away);
                    survival.waited_us = wait_us;
                }
                _ if has_restarted && has_failed => survival.failed_after_restart.push(away),
                _ => return,
            }

            save(&system.record().baseline);
            if has_failed {
                return;
            }
            (is_new, has_restarted) = (false, plan.method == Method::Kill);
        }

        if has_restarted && !survives_last_restart(system, index) {
            return save(&system.record().baseline);
        }
    }
}

/// Repeats the first outage of a plan, which needs the nodes that were restarted last. Returns whether the copy serves.
fn survives_last_restart(system: &mut dyn Recoverable, index: usize) -> bool {
    let Survival {
        plan, ref survived, ..
    } = system.record().baseline.outages[index];
    let [first, _, ..] = survived[..] else {
        return true;
    };

    trial::await_rejoin(system, &plan);
    let wait_us = QUICK_US.min(system.limit_us());
    let has_failed = matches!(
        trial::try_outage(system, &plan, first, wait_us, |_| None),
        Trial::Failed(_)
    );
    let survival = &mut system.record_mut().baseline.outages[index];
    survival
        .failed_after_restart
        .extend(has_failed.then_some(first));
    !has_failed
}
