//! Finds the workers and locks that have stopped, by the lines that the properties in `[output]` match.
//!
//! For example, n2 and n3 took turns at finishing jobs before the first fault. So neither is a standby, and each must
//! finish a job after the faults. n3 is blamed only if jobs were waiting while it was idle.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::judge::evidence::Omission;
use tribunal_histories::{NodeId, NodeSet};

use super::{Blame, Part, Work};
use crate::output::shown;
use crate::server::keyed::exclusive::Taken;
use crate::server::logs::lines::Line;

/// Jobs were waiting if they were finished at this many different times after the last order.
const BACKLOG_MIN: usize = 3;

/// The number of releases after which a lock is in regular use.
const RELEASES_MIN: usize = 2;

/// A fault may have stopped a lock if it came within this many of the lock's longest intervals of its last use.
const IDLE_INTERVALS: u64 = 2;

/// A regular holder may have stopped if others have taken its lock this many times since.
const MISSED_TURNS: usize = 10;

/// The beginning of the first fault, and the end of the last.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FaultPeriod {
    pub(crate) first_us: u64,
    pub(crate) healed_us: u64,
}

/// Returns whether these jobs were finished one after another, well after the last order.
pub(crate) fn shows_backlog(jobs: &[&Line], ordered_us: u64) -> bool {
    let later = jobs.iter().filter(|it| it.at_us >= ordered_us);
    BTreeSet::from_iter(later.map(|it| it.until_us)).len() >= BACKLOG_MIN
}

/// Lists the workers that have finished jobs, but none after the faults, each with the time of its last.
pub(crate) fn idle_workers(jobs: &[&Line], period: FaultPeriod) -> BTreeMap<NodeId, u64> {
    let mut last_us = BTreeMap::from_iter(jobs.iter().map(|it| (it.node, it.at_us)));
    last_us.retain(|_, at_us| *at_us < period.healed_us);
    last_us
}

/// Returns the workers that took turns with others before the first fault, if fewer have worked since the faults.
pub(crate) fn expected_workers(jobs: &[&Line], period: FaultPeriod) -> NodeSet {
    let mut turns = Vec::from_iter(
        jobs.iter()
            .filter(|it| it.at_us < period.first_us)
            .map(|it| it.node),
    );
    turns.dedup();
    let before = NodeSet::from_iter(turns.iter().copied());
    let after = NodeSet::from_iter(
        jobs.iter()
            .filter(|it| it.at_us >= period.healed_us)
            .map(|it| it.node),
    );

    if turns.len() > before.len() && after.len() < before.len() {
        before
    } else {
        NodeSet::EMPTY
    }
}

/// Lists the keys of an `exclusive` property that changed hands regularly, and that nobody has taken after the faults.
/// Also returns an omission for a key that may only have no more users, or for a holder that may only be unlucky.
pub(crate) fn idle_locks(
    property: &str,
    holds: &[Taken],
    faults_us: &[u64],
    period: FaultPeriod,
) -> (Vec<Work>, Option<Omission>) {
    let mut by_key: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for hold in holds {
        by_key.entry(&hold.key).or_default().push(hold);
    }
    let newest_key_us = by_key
        .values()
        .map(|it| it[0].at_us)
        .max()
        .unwrap_or_default();

    let not_retaken = || Omission::LockNotRetaken {
        property: property.to_owned(),
    };
    let (mut pending, mut omission) = (Vec::new(), None);
    for (key, holds) in by_key {
        let last = holds[holds.len() - 1];
        let (earlier, latest) = holds.split_at(holds.len().saturating_sub(MISSED_TURNS));
        if let Some(idle) = earlier
            .iter()
            .find(|hold| latest.iter().all(|it| it.node != hold.node))
        {
            omission = Some(Omission::HolderIdle {
                node: idle.node.to_string(),
                property: property.to_owned(),
            });
        }

        // A key such as the number of a batch is replaced by later ones.
        if last.at_us >= period.healed_us || last.at_us < newest_key_us {
            continue;
        }

        let holders = NodeSet::from_iter(holds.iter().map(|it| it.node));
        // A leader keeps its lock, and loses it only to faults.
        let releases = holds.iter().filter(|it| {
            it.released_us
                .is_some_and(|at_us| !last.is_held || at_us < period.first_us)
        });
        let interval_us = holds
            .windows(2)
            .map(|it| it[1].at_us.saturating_sub(it[0].at_us))
            .max()
            .unwrap_or_default();
        let is_near = |at_us: &u64| at_us.abs_diff(last.at_us) <= IDLE_INTERVALS * interval_us;
        // Otherwise its users may simply have finished their work.
        let is_suspect = last.released_us.is_none() || faults_us.iter().any(is_near);
        let is_regular =
            releases.count() >= RELEASES_MIN && holds.len() > holders.len() && holders.len() > 1;

        if is_regular && (is_suspect || is_near(&period.healed_us)) {
            let part = Part::Lock {
                property: shown(property),
                key: shown(key),
            };
            let end = if last.released_us.is_some() {
                ""
            } else {
                ", and never released it"
            };
            pending.push(Work {
                detail: Some(format!("{} took it last{end}", last.node)),
                worked_us: Some(last.at_us),
                ..Work::new(
                    part,
                    holders,
                    if is_suspect {
                        Blame::Certain
                    } else {
                        Blame::Gap(not_retaken())
                    },
                )
            });
        } else if is_regular || last.released_us.is_none() && !last.is_held {
            omission = Some(not_retaken());
        }
    }
    (pending, omission)
}
