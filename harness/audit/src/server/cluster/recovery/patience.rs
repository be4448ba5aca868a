//! Decides how long a run waits after its faults, and when it need not wait at all.
//!
//! Unless the subject sets `recovery_ms`, a thread that has slept through half of the wait extends it until it wakes up, to
//! at most four times as long. A follower in a busy loop gets less time, unless the subject states any such limit.

use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};

use tribunal_checkers::Verdict;
use tribunal_engine::plan::generator::{Context, Generator, Next, Update};
use tribunal_engine::recovery::{Part, REPEATING_US, Stall, Work};

use crate::Time;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::faults::bootstrap::fault_for_operator;
use crate::server::cluster::nodes::Nodes;
use crate::server::judge::is_violated_so_far;

/// Time limit for a recovery if the file sets none, and a stall would prove nothing.
pub(super) const SHORT_WAIT_US: u64 = 15_000_000;

/// The default limit for a follower in a busy loop. It is not backing off, and each second of it is expensive.
pub(super) const LIVELOCK_US: u64 = 30_000_000;

/// A run that still waits this long after its last fault checks whether it has failed already.
const CHECK_AFTER_US: u64 = 10_000_000;

/// Returns whether a system that does not recover in time is certainly wrong.
pub(crate) fn can_prove_stall(run: &RunContext) -> bool {
    run.plan.time == Time::Virtual && run.plan.trial.is_none()
}

/// Returns the time within which each part must make progress.
pub(crate) fn limit_us(run: &RunContext) -> u64 {
    let settings = &run.plan.settings;
    if can_prove_stall(run) {
        return settings.recovery_limit_us();
    }

    let faults = &settings.tables.faults;
    let short_us = faults
        .declared_recovery_us()
        .unwrap_or(SHORT_WAIT_US + faults.settle_us());
    short_us.max(settings.declared_recovery_us().unwrap_or_default())
}

/// Returns a shorter limit if some work waits for a follower in a loop, and the file asks for no particular patience.
pub(super) fn livelock_limit_us(run: &RunContext, nodes: &Nodes, work: &Work) -> Option<u64> {
    let settings = &run.plan.settings;
    let may_hurry = matches!(work.part, Part::Replica(_) | Part::Quorum(_))
        && !run.is_copy()
        && !work.nodes.is_empty()
        && settings.declared_recovery_us().is_none()
        && settings.tables.faults.timers_ms.is_empty();
    if may_hurry && work.is_repeating() {
        return Some(REPEATING_US);
    }

    let since_us = run.now_us().saturating_sub(LIVELOCK_US);
    let is_looping = |node| nodes.is_looping(run, node, since_us);
    (may_hurry && work.nodes.iter().all(is_looping)).then_some(LIVELOCK_US)
}

/// Returns whether a violation has ended the run, so that only its final reads are left.
pub(super) fn is_over(run: &RunContext, nodes: &Nodes) -> bool {
    run.waiting.is_abandoned || nodes.has_crashed() || run.is_over.load(Ordering::Relaxed)
}

/// Returns whether a wait should end, because the run is invalid anyway. A failure that may be accepted does not count.
pub(crate) fn should_give_up(run: &mut RunContext, nodes: &mut Nodes) -> bool {
    let healed_us = run.recovery.healed_us.or(run.membership.roster.healed_us);
    let is_due = healed_us.is_some_and(|it| run.now_us() >= it + CHECK_AFTER_US);
    if !is_due || run.is_copy() || run.plan.has_accepted_failures || run.plan.trial.is_some() {
        return false;
    }

    let has_stalled = run.recovery.stalls.iter().any(Stall::is_proven);
    run.waiting.is_abandoned |= is_over(run, nodes)
        || has_stalled && can_prove_stall(run) && fault_for_operator(run, nodes).is_none()
        || !std::mem::replace(&mut run.waiting.was_checked, true)
            && is_violated_so_far(&run.plan, run.log.events(), &nodes.lines(run));
    run.waiting.is_abandoned
}

/// Ends the final operations early if they take long, and the run was invalid before them. At a node that hangs, their
/// retries alone would take minutes.
pub(super) fn until_hopeless(run: &RunContext, finals: Box<dyn Generator>) -> Box<dyn Generator> {
    if run.plan.has_accepted_failures || run.plan.trial.is_some() {
        return finals;
    }

    let (plan, events) = (run.plan.clone(), run.log.events().to_vec());
    Box::new(UntilHopeless {
        finals,
        check_at_us: run.now_us() + plan.settings.tables.faults.settle_us() + CHECK_AFTER_US,
        is_invalid: Arc::new(LazyLock::new(Box::new(move || {
            is_violated_so_far(&plan, &events, &[])
        }))),
    })
}

type LazyCheck = LazyLock<bool, Box<dyn FnOnce() -> bool + Send>>;

#[derive(Clone)]
struct UntilHopeless {
    finals: Box<dyn Generator>,
    check_at_us: u64,
    is_invalid: Arc<LazyCheck>,
}

impl Generator for UntilHopeless {
    fn op(&mut self, context: &mut Context) -> Next {
        if context.time_us >= self.check_at_us && **self.is_invalid {
            return Next::Done;
        }
        self.finals.op(context)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.finals.update(context, event);
    }
}

/// Waits until all nodes are healthy after the last fault. Returns the failure of a health check, if clients should
/// still find out whether the whole cluster hangs.
pub(crate) fn await_health(
    run: &mut RunContext,
    nodes: &mut Nodes,
    stop: &dyn Fn() -> bool,
) -> Option<Verdict> {
    let deadline_us = run.now_us() + limit_us(run);
    let is_patient = run.has_begun
        && run.failure.is_none()
        && (can_prove_stall(run) || run.plan.settings.declared_recovery_us().is_some());

    loop {
        nodes.ids().for_each(|node| nodes.retry_health_check(node));
        nodes.wait_until_healthy(run, stop);
        let has_timed_out = nodes
            .iter()
            .filter(|it| !run.membership.outside().contains(it.id))
            .any(|it| matches!(it.health.get(), Some(Err(_))));
        if !is_patient || !has_timed_out || nodes.has_crashed() || stop() {
            return None;
        }

        let failure = run.failure.take();
        if run.now_us() >= deadline_us
            || fault_for_operator(run, nodes).is_some()
            || should_give_up(run, nodes)
        {
            return failure;
        }
    }
}
