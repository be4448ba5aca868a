//! The rule of progress: wait while the remaining work shrinks, and stop as soon as it is done.
//!
//! For example, the limit is 150 s, and two followers must reach entry 900:
//!
//! | second | n2 | n3 | |
//! |--:|--:|--:|---|
//! | 0 | 20 | 20 | |
//! | 100 | 500 | 20 | n2 now has until second 250 |
//! | 200 | 900 | 20 | n2 is done, and n3 is stuck |

use std::collections::BTreeMap;

use tribunal_histories::{Kind, NodeSet};

use super::system::Recoverable;
use super::work::{Part, Stall, Work};

/// The number of rounds that must fail after a deadline. The first two may meet stale connections.
const LATE_ROUNDS: u32 = 3;

/// Progress extends a wait only within this many times its limit.
const EXTENSIONS_MAX: u64 = 4;

/// The limit for a part that [repeats](Work::is_repeating) its work. Each second of that is expensive.
pub const REPEATING_US: u64 = 10_000_000;

/// The time that a thread gets for its work after its timeout.
const AFTER_TIMEOUT_US: u64 = 10_000_000;

/// The shortest and the longest pause between two rounds.
const PAUSE_US: (u64, u64) = (100_000, 10_000_000);

/// A pause is the time waited so far, divided by this.
const PAUSE_DIVISOR: u64 = 4;

/// The shortest pause after an unknown outcome. Each restarts a client, and burdens the checker.
const UNKNOWN_PAUSE_US: u64 = 500_000;

/// Repeats a round of probes until it leaves no work, or until the rest has stalled. Returns `None` if the run ends first.
pub(super) fn pursue_for(
    system: &mut dyn Recoverable,
    limit_us: u64,
    mut round: impl FnMut(&mut dyn Recoverable) -> Vec<Work>,
) -> Option<Vec<Stall>> {
    Watch::new(system.now_us(), limit_us).follow(system, |it| it.can_probe(), |it| round(it))
}

/// Like [`pursue_for`], with the usual limit.
pub(super) fn pursue(
    system: &mut dyn Recoverable,
    round: impl FnMut(&mut dyn Recoverable) -> Vec<Work>,
) -> Option<Vec<Stall>> {
    let limit_us = system.limit_us();
    pursue_for(system, limit_us, round)
}

/// Like [`pursue`], but reports the stalls.
pub(super) fn require(
    system: &mut dyn Recoverable,
    round: impl FnMut(&mut dyn Recoverable) -> Vec<Work>,
) {
    if let Some(stalls) = pursue(system, round) {
        system.report(stalls);
    }
}

/// The result of a round.
#[derive(Debug)]
pub enum Step {
    /// Another round follows after a pause. `left_us` is the time until the last deadline.
    Wait { pause_us: u64, left_us: u64 },
    /// The wait is over. Without stalls, all work is done.
    End(Vec<Stall>),
}

#[derive(Clone, Copy, Debug)]
struct Progress {
    done: (u64, u64),
    since_us: u64,
    late_rounds: u32,
}

/// Follows the remaining work through the rounds of one wait.
#[derive(Debug)]
pub struct Watch {
    began_us: u64,
    limit_us: u64,
    /// The time after which progress no longer extends the wait.
    cutoff_us: u64,
    last_round_us: u64,
    parts: BTreeMap<(Part, NodeSet), Progress>,
}

impl Watch {
    /// Begins a wait in which each part must make progress within `limit_us`.
    pub fn new(began_us: u64, limit_us: u64) -> Self {
        let watch = Self {
            began_us,
            limit_us,
            cutoff_us: 0,
            last_round_us: began_us,
            parts: BTreeMap::new(),
        };
        watch.extensible_like(limit_us)
    }

    /// Lets progress extend the wait as far as one with this limit.
    #[must_use]
    pub fn extensible_like(self, limit_us: u64) -> Self {
        Self {
            cutoff_us: self.began_us + limit_us * EXTENSIONS_MAX,
            ..self
        }
    }

    /// Repeats a round until it leaves no work, or until the rest has stalled. Returns `None` if the wait is cut short.
    pub fn follow<S: Recoverable + ?Sized>(
        mut self,
        system: &mut S,
        goes_on: impl Fn(&S) -> bool,
        mut round: impl FnMut(&mut S) -> Vec<Work>,
    ) -> Option<Vec<Stall>> {
        let (mut may_outlast, usual_us) = (true, system.limit_us());
        while goes_on(system) {
            let (began_us, first) = (system.now_us(), system.record().after_heal.len());
            let pending = round(system);
            if !goes_on(system) {
                break;
            }

            if let Some(limit_us) = system.livelock_limit_us(&pending) {
                self.shorten(system.now_us(), limit_us);
            }
            match self.observe(began_us, system.now_us(), &pending) {
                Step::End(stalls) => {
                    let is_overdue = !stalls.is_empty() && self.limit_us >= usual_us;
                    if !(is_overdue && std::mem::take(&mut may_outlast) && self.outlast(system)) {
                        return Some(stalls);
                    }
                }
                Step::Wait { left_us: 1.., .. } if system.should_give_up() => break,
                Step::Wait { pause_us, .. } => {
                    let has_unknown = system.record().after_heal[first..]
                        .iter()
                        .any(|it| it.kind == Kind::Info);
                    system.pause(pause_us.max(if has_unknown { UNKNOWN_PAUSE_US } else { 0 }));
                }
            }
        }
        None
    }

    /// Raises the limit if a thread has slept through most of the wait, and wakes up in time. Returns whether it has.
    fn outlast<S: Recoverable + ?Sized>(&mut self, system: &mut S) -> bool {
        let now_us = system.now_us();
        let ends = system.timeouts_us(self.limit_us / 2).into_iter();
        let ends = ends.map(|it| now_us.saturating_add(it).saturating_add(AFTER_TIMEOUT_US));
        let Some(end_us) = ends.filter(|it| *it <= self.cutoff_us).max() else {
            return false;
        };

        self.limit_us = (end_us - self.began_us).next_multiple_of(AFTER_TIMEOUT_US);
        self.parts.values_mut().for_each(|it| it.late_rounds = 0);
        true
    }

    /// Lowers the limit if no part has made progress within a shorter one.
    fn shorten(&mut self, now_us: u64, limit_us: u64) {
        if !self.parts.is_empty()
            && self
                .parts
                .values()
                .all(|it| now_us >= it.since_us + limit_us)
        {
            self.limit_us = self.limit_us.min(limit_us);
        }
    }

    /// Takes the work that is left after a round, which lasted from `began_us` until `now_us`.
    pub fn observe(&mut self, began_us: u64, now_us: u64, pending: &[Work]) -> Step {
        let appeared_us = std::mem::replace(&mut self.last_round_us, now_us);
        let (mut latest_us, mut are_all_stuck) = (0, true);
        for work in pending {
            let fresh = |since_us| Progress {
                done: work.done,
                since_us,
                late_rounds: 0,
            };
            let progress = self
                .parts
                .entry((work.part.clone(), work.nodes))
                .or_insert(fresh(appeared_us));
            if work.done > progress.done {
                *progress = fresh(now_us);
            } else if began_us >= progress.since_us + self.limit_us {
                progress.late_rounds += 1;
            }
            latest_us = latest_us.max(progress.since_us);
            are_all_stuck &= progress.late_rounds >= LATE_ROUNDS;
        }
        if are_all_stuck || latest_us > self.cutoff_us {
            return Step::End(self.stalls(pending));
        }

        let left_us = (latest_us + self.limit_us).saturating_sub(now_us);
        let pause_us = now_us.saturating_sub(self.began_us) / PAUSE_DIVISOR;
        Step::Wait {
            pause_us: pause_us.min(left_us).clamp(PAUSE_US.0, PAUSE_US.1),
            left_us,
        }
    }

    /// Returns the work of the last round as stalls.
    fn stalls(&self, pending: &[Work]) -> Vec<Stall> {
        let stall = |work: &Work| {
            let progress = self.parts[&(work.part.clone(), work.nodes)];
            Stall {
                work: work.clone(),
                since_us: progress.since_us,
                limit_us: (progress.late_rounds >= LATE_ROUNDS).then_some(self.limit_us),
            }
        };
        pending.iter().map(stall).collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::NodeId;

    use super::*;
    use crate::recovery::Blame;

    const SECOND: u64 = 1_000_000;
    const TARGET: u64 = 10;

    /// Waits for replicas that each need this many seconds for an entry. Returns the second at which the wait ends, and
    /// whether each unfinished replica is stuck.
    fn wait(seconds_per_entry: &[u64]) -> (u64, Vec<bool>) {
        let (mut watch, mut now_us) = (Watch::new(0, 100 * SECOND), 0);
        loop {
            let replicas = NodeId::all(seconds_per_entry.len()).map(|node| Work {
                done: (0, now_us / SECOND / seconds_per_entry[node.index()]),
                ..Work::new(Part::Replica(None), NodeSet::of(node), Blame::Certain)
            });
            let pending = Vec::from_iter(replicas.filter(|it| it.done.1 < TARGET));
            match watch.observe(now_us, now_us, &pending) {
                Step::Wait { pause_us, .. } => now_us += pause_us,
                Step::End(stalls) => {
                    return (
                        now_us / SECOND,
                        stalls.iter().map(|it| it.limit_us.is_some()).collect(),
                    );
                }
            }
        }
    }

    #[test]
    fn a_wait_lasts_while_the_work_shrinks() {
        for (replicas, seconds, stuck) in [
            (&[][..], 0..1, &[][..]),
            (&[1], 10..13, &[]),
            (&[30], 300..311, &[]),
            (&[u64::MAX], 100..101, &[true]),
            (&[30, u64::MAX], 300..311, &[true]),
            (&[80, u64::MAX], 400..411, &[false, true]),
        ] {
            let (ended, stalls) = wait(replicas);
            assert!(seconds.contains(&ended), "{replicas:?} ended at {ended}");
            assert_eq!(stalls, stuck, "{replicas:?}");
        }
    }
}
