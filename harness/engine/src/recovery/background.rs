//! Examines the work that only the nodes' output shows: that of workers and of locks.
//!
//! For example, two workers finish jobs in a fresh copy, so neither is a standby. After the faults, only n2 does. n3 is
//! blamed if jobs were waiting while it was idle.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_histories::{Kind, NodeSet};

use super::probes::{self, client_nodes};
use super::progress::{pursue, require};
use super::system::{Hold, Pool, Recoverable};
use super::work::{Blame, Lock, Part, Question, Topic, Work};
use crate::judge::omission::kinds::{HOLDER_IDLE, WORKER_IDLE, lock_not_retaken};
use crate::util::text::shown;

/// Limit on the orders of one burst, for each worker.
const BURST_MAX: usize = 4;

/// Jobs were waiting if they were finished at this many different times after the last order.
const BACKLOG_MIN: usize = 3;

/// The time for which a copy's workers and locks are watched, and the number of updates meanwhile.
const WATCH_US: u64 = 10_000_000;
const WATCH_UPDATES: u64 = 20;

/// The number of such periods if no lock is in regular use before.
const WATCHES_MAX: usize = 4;

/// The number of holds after which a lock is in regular use.
const HOLDS_MIN: usize = 3;

/// Counts the workers and finds the locks of a fresh copy.
pub(super) fn measure(system: &mut dyn Recoverable) {
    for index in 0..system.pools().len() {
        let (end_us, mut bursts) = (system.now_us() + WATCH_US, 0);
        pursue(system, |system| {
            let pool = system.pools().swap_remove(index);
            let active = active_workers(&pool, 0..u64::MAX);
            if active == pool.workers
                || bursts > BURST_MAX && (active.is_empty() || system.now_us() >= end_us)
            {
                return Vec::new();
            }
            order_burst(system, &pool, &mut bursts);
            vec![Work::new(Part::Worker, NodeSet::EMPTY, Blame::Deferred)]
        });
    }

    let (began_us, locks) = (system.now_us(), watch_locks(system));
    let (holds, watched) = (
        system.holds().unwrap_or_default(),
        began_us..system.now_us(),
    );
    let baseline = &mut system.record_mut().baseline;
    (baseline.holders, baseline.locks) = (regular_holders(&holds, &locks, watched), locks);
    system.record_mut().baseline.workers = system
        .pools()
        .iter()
        .map(|it| active_workers(it, 0..u64::MAX).len())
        .collect();
}

/// Requires as many workers to finish jobs as in the baseline, and its locks to be taken again.
pub fn examine(system: &mut dyn Recoverable) {
    let (pools, holds) = (system.pools(), system.holds().unwrap_or_default());
    let record = system.record_mut();
    let healed_us = record.healed_us.unwrap_or_default();
    if !record.baseline.is_fresh {
        let early = 0..record.first_fault_us.unwrap_or(healed_us);
        record.baseline.workers = pools
            .iter()
            .map(|it| active_workers(it, early.clone()).len())
            .collect();
        record.baseline.locks = regular_locks(&holds, early.clone());
        record.baseline.holders = regular_holders(&holds, &record.baseline.locks, early);
    }

    for (index, count) in record
        .baseline
        .workers
        .clone()
        .into_iter()
        .enumerate()
        .take(pools.len())
    {
        if count > 1 {
            await_workers(system, index, count, healed_us);
        }
        report_unused_workers(system, index, count);
    }
    await_locks(system, healed_us);
}

/// Names the workers that have never finished a job, if a fresh copy had only this many that did. Each may be a standby, or
/// may be unable to reach its queue.
fn report_unused_workers(system: &mut dyn Recoverable, index: usize, count: usize) {
    let pool = system.pools().swap_remove(index);
    let active = active_workers(&pool, 0..u64::MAX);
    if !system.record().baseline.is_fresh || !(1..=count).contains(&active.len()) {
        return;
    }

    let unused = pool.workers.and(system.members()).without(active);
    if let Some(node) = unused.iter().next().filter(|_| count < pool.workers.len()) {
        let symptom = WORKER_IDLE.with(format!(
            "{node} finished no job in a run, and not all workers did when newly started: see its log"
        ));
        system.record_mut().omissions.push(symptom.into());
    }
}

fn active_workers(pool: &Pool, period_us: Range<u64>) -> NodeSet {
    pool.jobs
        .iter()
        .filter(|it| period_us.contains(&it.at_us))
        .map(|it| it.node)
        .collect()
}

/// Orders more jobs than one worker can take, unless enough are waiting.
fn order_burst(system: &mut dyn Recoverable, pool: &Pool, bursts: &mut usize) {
    if pool.missing >= pool.workers.len() as u64 {
        return;
    }
    *bursts += 1;
    // This finds the leader.
    if system
        .record()
        .after_heal
        .last()
        .is_some_and(|it| it.kind != Kind::Ok)
    {
        probes::update(system);
    }

    let record = system.record();
    let mut nodes = record.by_last_update(client_nodes(system));
    nodes.truncate(record.baseline.serving(&pool.order).max(1));
    let turns = nodes
        .iter()
        .cycle()
        .take(pool.workers.len() * BURST_MAX.min(*bursts));
    let orders = turns.enumerate().filter_map(|(index, node)| {
        let (_, order) = probes::draw(system, *node, |_, it| it.function == pool.order)?;
        let threads = system.threads_at(*node);
        Some((threads[index / nodes.len() % threads.len()], order))
    });
    let orders = orders.collect();
    system.call(orders);
}

fn await_workers(system: &mut dyn Recoverable, index: usize, count: usize, healed_us: u64) {
    let (mut bursts, mut had_backlog) = (0, false);
    require(system, |system| {
        let pool = system.pools().swap_remove(index);
        let active = active_workers(&pool, healed_us..u64::MAX);
        let idle = pool.workers.and(system.members()).without(active);
        let standbys = pool.workers.len().saturating_sub(count);
        // If all workers have stopped, the check of the jobs says so.
        if idle.len() <= standbys
            || active.is_empty() && system.now_us() >= healed_us + pool.limit_us
        {
            return Vec::new();
        }

        let last_order = system
            .record()
            .after_heal
            .iter()
            .rfind(|it| it.call.function == pool.order);
        let later = pool
            .jobs
            .iter()
            .filter(|it| it.at_us >= last_order.map_or(healed_us, |it| it.at_us));
        had_backlog |= BTreeSet::from_iter(later.map(|it| it.until_us)).len() >= BACKLOG_MIN;
        order_burst(system, &pool, &mut bursts);

        let work = |node| {
            let gap = Blame::gap(WORKER_IDLE.with(format!(
                "{node} finished no job at the end of a run, but other workers left none waiting: see its log"
            )));
            let blame = if had_backlog {
                Blame::certain_if(standbys == 0)
            } else {
                gap
            };
            Work {
                detail: Some("jobs were waiting for other workers".to_owned()),
                worked_us: pool
                    .jobs
                    .iter()
                    .rfind(|it| it.node == node)
                    .map(|it| it.at_us),
                ..Work::new(Part::Worker, NodeSet::of(node), blame)
            }
        };
        idle.iter().map(work).collect()
    });
}

fn by_lock(holds: &[Hold]) -> BTreeMap<&Lock, Vec<&Hold>> {
    let mut locks: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for hold in holds {
        locks.entry(&hold.lock).or_default().push(hold);
    }
    locks
}

/// Lists the locks that are taken throughout a period. A leader takes its lock once, and the lock of a batch is replaced.
fn regular_locks(holds: &[Hold], period_us: Range<u64>) -> BTreeSet<Lock> {
    let mut locks = by_lock(holds);
    locks.retain(|_, holds| {
        holds.retain(|it| period_us.contains(&it.at_us));
        holds.len() >= HOLDS_MIN
            && 2 * holds[holds.len() - 1].at_us.abs_diff(holds[0].at_us)
                >= period_us.end - period_us.start
    });
    locks.into_keys().cloned().collect()
}

/// Counts for each property the nodes that keep taking one of these locks in a period.
fn regular_holders(
    holds: &[Hold],
    locks: &BTreeSet<Lock>,
    period_us: Range<u64>,
) -> BTreeMap<String, usize> {
    let mut turns: BTreeMap<_, usize> = BTreeMap::new();
    for hold in holds
        .iter()
        .filter(|it| locks.contains(&it.lock) && period_us.contains(&it.at_us))
    {
        *turns.entry((&hold.lock.property, hold.node)).or_default() += 1;
    }

    let mut holders = BTreeMap::new();
    for ((property, _), _) in turns.into_iter().filter(|it| it.1 >= HOLDS_MIN) {
        *holders.entry(property.clone()).or_default() += 1;
    }
    holders
}

/// Returns the locks that a copy takes regularly from now on. A lock may be taken only for a request.
pub(super) fn watch_locks(system: &mut dyn Recoverable) -> BTreeSet<Lock> {
    let (began_us, mut locks) = (system.now_us(), BTreeSet::new());
    for _ in 0..WATCHES_MAX {
        if !locks.is_empty() || system.holds().is_none() {
            break;
        }
        for _ in 0..WATCH_UPDATES {
            probes::update(system);
            system.pause(WATCH_US / WATCH_UPDATES);
        }
        locks = regular_locks(
            &system.holds().unwrap_or_default(),
            began_us..system.now_us(),
        );
    }
    locks
}

fn await_locks(system: &mut dyn Recoverable, healed_us: u64) {
    let mut idle = system.record().baseline.locks.clone();
    let (began_us, mut rounds) = (system.now_us(), 0);
    require(system, |system| {
        for _ in 0..BURST_MAX.min(rounds) {
            probes::update(system);
        }
        rounds += 1;

        let holds = system.holds().unwrap_or_default();
        for hold in holds.iter().filter(|it| it.at_us >= healed_us) {
            idle.remove(&hold.lock);
        }
        let mut pending =
            Vec::from_iter(idle.iter().map(|lock| work_of_lock(lock, &holds, began_us)));
        if pending.is_empty() {
            pending.extend(abandoned_locks(&holds));
            pending.extend(idle_holders(system, &holds, healed_us));
        }
        pending
    });
}

fn part_of(lock: &Lock) -> Part {
    Part::Lock {
        property: shown(&lock.property),
        key: shown(&lock.key),
    }
}

/// Lists the locks whose last holder has died with them. Nobody may want them any more.
fn abandoned_locks(holds: &[Hold]) -> Vec<Work> {
    let mut locks = by_lock(holds);
    locks.retain(|_, holds| holds.last().is_some_and(|it| it.is_abandoned));

    let work = |lock: &Lock| {
        let property = lock.property.clone();
        Work::new(
            part_of(lock),
            NodeSet::EMPTY,
            Blame::gap(lock_not_retaken(&property)),
        )
    };
    locks.into_keys().map(work).collect()
}

/// Names a node that has stopped taking a lock, for each property that has fewer holders than in the baseline.
fn idle_holders(system: &dyn Recoverable, holds: &[Hold], healed_us: u64) -> Vec<Work> {
    let holders = &system.record().baseline.holders;
    let idle = holders.iter().filter_map(|(property, count)| {
        let holds = holds.iter().filter(|it| it.lock.property == *property);
        let active = NodeSet::from_iter(
            holds
                .clone()
                .filter(|it| it.at_us >= healed_us)
                .map(|it| it.node),
        );
        let idle = holds.filter(|_| active.len() < *count);
        let hold = idle
            .rev()
            .find(|it| system.members().without(active).contains(it.node))?;

        let (node, property) = (hold.node.to_string(), property.clone());
        Some(Work::new(
            part_of(&hold.lock),
            NodeSet::of(hold.node),
            Blame::gap(HOLDER_IDLE.with(format!(
                "in a run, {node} stopped taking “{property}”, so it had fewer holders than without faults: see its \
                 log"
            ))),
        ))
    });
    idle.collect()
}

/// Returns the work of a lock that nobody has taken since the faults. Its users may simply have finished.
fn work_of_lock(lock: &Lock, holds: &[Hold], age_us: u64) -> Work {
    let mut holds = holds.iter().filter(|it| it.lock == *lock);
    let (holders, last) = (holds.clone().map(|it| it.node).collect(), holds.next_back());

    let blame = Blame::Certain.unless_worn(Question {
        age_us,
        topic: Topic::Lock(lock.clone()),
    });
    Work {
        detail: last.map(|it| {
            format!(
                "{} took it last{}",
                it.node,
                if it.is_released {
                    ""
                } else {
                    ", and never released it"
                }
            )
        }),
        worked_us: last.map(|it| it.at_us),
        ..Work::new(part_of(lock), holders, blame)
    }
}
