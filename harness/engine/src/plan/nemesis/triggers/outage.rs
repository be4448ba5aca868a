//! Prolongs an outage until the other nodes have gone on without its targets.
//!
//! For example, the leader is cut off for 0.9 s, but the first election fails. Healing now would show nothing. So the cut
//! is prolonged in steps, until clients have made a few updates that the old leader does not know.

use super::allowed::AllowedFaults;
use crate::plan::nemesis::family::Plan;

/// The number of updates that an outage waits for.
const UPDATES: u64 = 3;

/// The longest outage, in time scales.
const SCALES_MAX: u64 = 3;

/// The time before its end at which an outage is prolonged. Clients and the next fault prepare for the end after that.
const LEAD_US: u64 = 55_000;

/// Planned faults that must happen later.
pub(crate) struct Postponement {
    pub(crate) faults: Plan,
    pub(crate) by_us: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Outage {
    begin_us: u64,
    deadline_us: u64,
    scale_us: u64,
    /// The events that end it, in order.
    ends: Plan,
    updates: u64,
}

impl Outage {
    /// Returns the outage of some rounds, unless it is too short for a failover.
    pub(super) fn of(
        rounds: &[Plan],
        begin_us: u64,
        deadline_us: u64,
        scale_us: u64,
    ) -> Option<Self> {
        let mut ends = rounds.concat();
        ends.retain(|it| it.0 >= begin_us + scale_us);
        ends.sort_by_key(|it| it.0);
        (!ends.is_empty()).then_some(Self {
            begin_us,
            deadline_us,
            scale_us,
            ends,
            updates: 0,
        })
    }

    /// Counts a successful update. An early one may have been committed before the outage.
    pub(super) fn note_update(&mut self, now_us: u64) {
        self.updates += u64::from(now_us > self.begin_us + self.scale_us / 2);
    }

    /// Moves the end if it is near and too few updates have succeeded.
    pub(super) fn prolong(&mut self, now_us: u64, allowed: &AllowedFaults) -> Option<Postponement> {
        let by_us = self.scale_us / 4;
        let latest_us = self.begin_us + allowed.limited(SCALES_MAX * self.scale_us, self.begin_us);
        let is_ending = (now_us + LEAD_US / 2..now_us + LEAD_US).contains(&self.ends.first()?.0);
        if !is_ending
            || self.updates >= UPDATES
            || self.ends.last()?.0 + by_us > latest_us.min(self.deadline_us)
        {
            return None;
        }

        let faults = self.ends.clone();
        for (at_us, _) in &mut self.ends {
            *at_us += by_us;
        }
        Some(Postponement { faults, by_us })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::Fault;

    #[test]
    fn an_outage_waits_for_updates_but_not_forever() {
        let end_ms = |serves_from_ms: u64| {
            let allowed = AllowedFaults::timed(Vec::new(), 3, 0, u64::MAX);
            let mut outage =
                Outage::of(&[vec![(1_250_000, Fault::Heal)]], 0, u64::MAX, 1_000_000).unwrap();
            for now_ms in (0..5_000).step_by(20) {
                if now_ms >= serves_from_ms {
                    outage.note_update(1_000 * now_ms);
                }
                outage.prolong(1_000 * now_ms, &allowed);
            }
            outage.ends[0].0 / 1_000
        };
        assert_eq!([0, 1_800, 9_000].map(end_ms), [1_250, 2_000, 3_000]);
    }
}
