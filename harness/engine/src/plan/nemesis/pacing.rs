//! Paces outages by the progress of the cluster, so that each has something at stake.
//!
//! For example, a node needs 2.5 s to serve after a restart, and a kill is due every 0.4 s:
//!
//! | second | what happens |
//! |---|---|
//! | 0.4 | The node is killed, and restarts at once. The next kill waits. |
//! | 1.4 | The wait is unusually long, so the clock of the faults stops. |
//! | 2.9 | A write is acknowledged. The clock goes on, and the run gets 1.5 s longer. |
//! | 3.3 | The node is killed. By chance, the next outage need not wait. |
//! | 3.7 | It is killed again, during its recovery. This kill has nothing at stake. |

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::draw::Draw;

use super::fault::Fault;
use crate::plan::stream::Stream;

/// The longest wait for an update, while no node is away.
const PATIENCE_US: u64 = 10_000_000;

/// The part of each wait that does not extend the run. Its length already allows for an ordinary failover.
const USUAL_WAIT_US: u64 = 1_000_000;

/// The share of outages after which the next does not wait, and so may hit an election or a recovery.
const HASTY_PPM: u32 = 250_000;

#[derive(Clone, Debug)]
pub struct Pacing {
    /// The rest of the current wait for an update, if there is one.
    wait_left_us: Option<u64>,
    patience_us: u64,
    /// True if a wait has run out since the last update. Another would, too.
    has_given_up: bool,
    has_update: bool,
    /// True if the wait for the first update may extend the run, like the others.
    extends_first_wait: bool,
    extension_us: u64,
    extension_max_us: u64,
    polled_us: Option<u64>,
    /// The kinds of faults since the last update.
    injected: BTreeSet<&'static str>,
    /// For each kind, the number of faults with an update since the last of that kind.
    at_stake: BTreeMap<&'static str, u64>,
    rng: Draw,
}

impl Pacing {
    /// The most time that waits add to a run.
    pub const EXTENSION_MAX_US: u64 = 2 * PATIENCE_US;

    /// Returns the pacing of a run whose long waits do not count towards its length.
    pub fn extending(seed: u64) -> Self {
        Self {
            wait_left_us: Some(PATIENCE_US),
            patience_us: PATIENCE_US,
            has_given_up: false,
            has_update: false,
            extends_first_wait: true,
            extension_us: 0,
            extension_max_us: Self::EXTENSION_MAX_US,
            polled_us: None,
            injected: BTreeSet::new(),
            at_stake: BTreeMap::new(),
            rng: Stream::PACING.of(seed),
        }
    }

    /// Returns the pacing of a run with a fixed length. No wait takes more than a third of that.
    pub fn within(length_us: u64, seed: u64) -> Self {
        let patience_us = PATIENCE_US.min(length_us / 3);
        Self {
            wait_left_us: Some(patience_us),
            patience_us,
            extension_max_us: 0,
            ..Self::extending(seed)
        }
    }

    /// Leaves it to the clients to extend the run until the first update.
    #[must_use]
    pub fn extending_after_first_update(self) -> Self {
        Self {
            extends_first_wait: false,
            ..self
        }
    }

    /// Returns whether the next outage must wait.
    pub(super) fn awaits_update(&self) -> bool {
        self.wait_left_us.is_some()
    }

    /// Returns the time by which waits have extended the run.
    pub(super) fn extension_us(&self) -> u64 {
        self.extension_us
    }

    /// Returns the number of faults of a kind that had something at stake.
    pub(crate) fn at_stake(&self, kind: &str) -> u64 {
        self.at_stake.get(kind).copied().unwrap_or(0)
    }

    pub(crate) fn note_update(&mut self) {
        (self.wait_left_us, self.has_given_up, self.has_update) = (None, false, true);
        self.injected.clear();
    }

    /// Records a fault that was injected, or the end of one.
    pub(super) fn note_fault(&mut self, fault: &Fault) {
        if fault.is_end() {
            return;
        }

        if self.has_update && self.injected.insert(fault.name()) {
            *self.at_stake.entry(fault.name()).or_default() += 1;
        }
        if fault.kind().outage.is_some() {
            let waits = !self.rng.chance(HASTY_PPM) && !self.has_given_up;
            self.wait_left_us = waits.then_some(self.patience_us);
        }
    }

    /// Lets time pass. A wait runs only while the cluster `is_whole`. Returns the time by which the run gets longer.
    pub(super) fn advance(&mut self, now_us: u64, is_whole: bool) -> u64 {
        let elapsed_us = now_us - self.polled_us.replace(now_us).unwrap_or(now_us);
        let Some(left_us) = self.wait_left_us.filter(|_| is_whole) else {
            return 0;
        };

        self.has_given_up = elapsed_us >= left_us;
        self.wait_left_us = (!self.has_given_up).then(|| left_us - elapsed_us);
        if !self.has_update && !self.extends_first_wait {
            return 0;
        }

        let waited_us = self.patience_us - left_us + elapsed_us;
        let added_us = (waited_us.saturating_sub(USUAL_WAIT_US))
            .min(elapsed_us)
            .min(self.extension_max_us - self.extension_us);
        self.extension_us += added_us;
        added_us
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::NodeId;

    use super::*;
    use crate::plan::nemesis::DiskLoss;

    const TICK_US: u64 = 100_000;

    /// Kills a node for a minute, whenever the pacing allows. The node accepts an update this long after each start.
    /// Returns the pacing and the number of kills.
    fn kills(mut pacing: Pacing, recovery_us: u64) -> (Pacing, u64) {
        let kill = Fault::Kill {
            nodes: [NodeId(0)].into(),
            loss: DiskLoss::Nothing,
        };
        let (mut started_us, mut count) = (0, 0);
        for now_us in (0..600).map(|it| it * TICK_US) {
            pacing.advance(now_us, true);
            if now_us - started_us >= recovery_us {
                pacing.note_update();
            }
            if !pacing.awaits_update() {
                pacing.note_fault(&kill);
                (started_us, count) = (now_us, count + 1);
            }
        }
        (pacing, count)
    }

    #[test]
    fn most_outages_wait_for_an_update_and_some_do_not() {
        let (pacing, count) = kills(Pacing::extending(1), 5 * TICK_US);

        let percent = 100 * pacing.at_stake("kill") / count;
        assert!((60..90).contains(&percent), "{percent} % of {count}");
        assert_eq!(pacing.extension_us(), 0);
    }

    #[test]
    fn a_slow_recovery_extends_the_run_up_to_a_limit() {
        let (pacing, _) = kills(Pacing::extending(1), 3 * USUAL_WAIT_US);

        assert_eq!(pacing.extension_us(), Pacing::EXTENSION_MAX_US);
    }

    #[test]
    fn a_cluster_that_never_serves_is_waited_for_once() {
        let (pacing, count) = kills(Pacing::extending(1), u64::MAX);
        assert_eq!(pacing.extension_us(), PATIENCE_US - USUAL_WAIT_US);
        assert_eq!(count, 500);
        assert_eq!(pacing.at_stake("kill"), 0);

        let (pacing, count) = kills(Pacing::within(3_000_000, 1), u64::MAX);
        assert_eq!((pacing.extension_us(), count), (0, 590));
    }

    #[test]
    fn an_outage_does_not_count_as_waiting() {
        let mut pacing = Pacing::extending(1);
        pacing.advance(0, true);

        assert_eq!(pacing.advance(2 * PATIENCE_US, false), 0);
        assert!(pacing.awaits_update());
    }
}
