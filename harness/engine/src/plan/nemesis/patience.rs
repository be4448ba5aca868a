//! Prolongs faults in real time, until they have had a chance to show something.
//!
//! It is not known how long a server takes to elect a leader. A cut that ends earlier shows nothing, and neither does a
//! cut that begins before the nodes have recovered from the last one. For example, `n1` leads three nodes, and a cut of
//! six seconds is planned:
//!
//! | second | what happens |
//! |---|---|
//! | 1 | `n1` is cut off, and its clients go on asking it |
//! | 5 | a client of `n2` succeeds: the others have another leader |
//! | 7 | two seconds later, which is a third of six, the cut is healed |
//! | 8 | the next round is due, but no client of `n1` has succeeded since |
//! | 9 | a client of `n1` succeeds, and the next round begins |
//!
//! A run in real time has few rounds. So families take turns, beginning with cuts, and the first rounds of each hit the
//! leader. If the leader is unknown, each node is hit in turn. The first fault of disks is a power failure of all
//! nodes at once, because a node that kept its writes would send them to the others.

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use super::fault::DiskLoss;
use super::faults::disk::BLACKOUT;
use super::faults::partition::LEADERS_HALF;
use super::{Family, Fault, NemesisContext, Pace, Progress, Variant};

/// How long to wait for a node that does not recover.
const RECOVERED_WITHIN_US: u64 = 10_000_000;

/// How often a patient nemesis is asked.
pub(super) const TICK_US: u64 = 20_000;

/// The times of faults in a run of real processes, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RealTime {
    /// The time between rounds, and the duration of faults other than cuts.
    pub pace: Pace,
    /// The shortest and the longest cut. A node that is cut off needs time to do something wrong.
    pub cut_us: (u64, u64),
    /// By how much a fault may be prolonged.
    pub more_us: u64,
    /// When the phase with faults ends.
    pub end_us: u64,
}

impl RealTime {
    /// Shortens all times, so that each of `families` families has a turn before the end.
    fn shared_by(self, families: usize) -> Self {
        let turn_us = self.end_us / families.max(1) as u64;
        let at_most =
            |(shortest, longest): (u64, u64), us: u64| (shortest.min(us), longest.min(us));
        Self {
            pace: Pace {
                calm_us: at_most(self.pace.calm_us, turn_us / 5),
                fault_us: at_most(self.pace.fault_us, turn_us / 4),
            },
            cut_us: at_most(self.cut_us, turn_us / 2),
            more_us: self.more_us.min(turn_us / 4),
            end_us: self.end_us,
        }
    }
}

/// Families that take turns, each with its variants.
#[derive(Clone, Debug)]
pub(super) struct Turns {
    families: Vec<(&'static Family, Vec<&'static Variant>)>,
    time: RealTime,
    /// The time by which the whole phase with faults was delayed.
    pub(super) delay_us: u64,
}

/// A round that was chosen but not planned yet.
pub(super) struct Choice {
    pub(super) variant: &'static Variant,
    pub(super) duration_us: u64,
    /// The state of the cluster. If the leader is unknown, some node is assumed to be it.
    pub(super) context: NemesisContext,
}

impl Turns {
    pub(super) fn new(
        mut families: Vec<(&'static Family, Vec<&'static Variant>)>,
        time: RealTime,
    ) -> Self {
        families.sort_by_key(|(family, _)| !family.is_cut());
        let time = time.shared_by(families.len());
        Self {
            families,
            time,
            delay_us: 0,
        }
    }

    /// Returns the pace of the rounds.
    pub(super) fn pace(&self) -> Pace {
        self.time.pace
    }

    /// Chooses the round with this number, from 1.
    pub(super) fn choose(&self, number: u64, draw: &mut Draw, context: &NemesisContext) -> Choice {
        let count = self.families.len() as u64;
        let (turn, place) = ((number - 1) / count, (number - 1) % count);
        let (family, variants) = &self.families[place as usize];

        let (shortest, longest) = if family.is_cut() {
            self.time.cut_us
        } else {
            self.time.pace.fault_us
        };
        let duration_us = draw.between(shortest, longest).max(1);

        let mut context = context.clone();
        let is_known = !context.leaders.is_empty();
        if !is_known {
            // The leader is unknown. With three nodes, one of three such rounds hits it.
            let suspect = (number - 1) % context.nodes as u64;
            context.leaders.push(NodeId::from_index(suspect as usize));
        }

        let find =
            |is_wanted: fn(&Variant) -> bool| variants.iter().copied().find(|it| is_wanted(it));
        let at_leaders = || find(Variant::is_for_leaders);
        let halves = || find(|it| it.name == LEADERS_HALF.name).map(|_| &LEADERS_HALF);
        let blackout = || find(|it| it.loss() == Some(DiskLoss::All)).map(|_| &BLACKOUT);

        // The first two turns of a family are fixed, because a run may not have more of them. Then variants are drawn
        // at random.
        let first = match (family.is_cut(), turn) {
            (true, 0) if is_known => at_leaders(),
            (true, 0) => halves(),
            (true, 1) if is_known => halves(),
            (true, 1) => at_leaders(),
            (false, 0) => at_leaders().or_else(blackout),
            _ => None,
        };
        Choice {
            variant: first.unwrap_or_else(|| *draw.pick(variants)),
            duration_us,
            context,
        }
    }

    /// Returns when to inject a fault that was planned for `at_us`. Only the end of a fault is moved: to some time
    /// after the other nodes have continued.
    pub(super) fn moment_us(
        &self,
        at_us: u64,
        duration_us: u64,
        fault: &Fault,
        progress: &Progress,
    ) -> u64 {
        let mut lasting = progress.outlasted_us.iter();
        let ended = lasting.find(|(kind, _)| fault.is_end() && **kind == fault.kind().name);
        match ended {
            None => at_us,
            Some((_, Some(outlasted_us))) => at_us.max(outlasted_us + duration_us / 3),
            Some((_, None)) => at_us + self.time.more_us,
        }
    }

    /// Records that a fault was prolonged by `by_us`. If the other nodes did not continue in all that time, they never
    /// will, and later faults are not prolonged.
    pub(super) fn prolonged(&mut self, by_us: u64) {
        if by_us >= self.time.more_us {
            self.time.more_us = 0;
        }
    }

    /// Returns how long a round may wait for the cluster, so that each family still gets its turn.
    pub(super) fn longest_wait_us(&self) -> u64 {
        let turn_us = self.time.end_us / self.families.len() as u64;
        RECOVERED_WITHIN_US.min(turn_us / 2)
    }

    /// Returns whether there is too little time left for this round to show anything. The first round of each family is
    /// never too late.
    pub(super) fn is_late(&self, number: u64, now_us: u64) -> bool {
        let least_us = self.time.pace.fault_us.0.min(self.time.cut_us.0);
        number > self.families.len() as u64
            && now_us + least_us > self.time.end_us.saturating_add(self.delay_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::tests::{context, everything};
    use crate::plan::nemesis::{Nemesis, NextFault, Selection};

    const SECOND: u64 = 1_000_000;

    fn nemesis(selection: &str) -> Nemesis {
        let selection: Selection = selection.parse().unwrap();
        let time = RealTime {
            pace: Pace::even((SECOND, SECOND)),
            cut_us: (6 * SECOND, 6 * SECOND),
            more_us: 5 * SECOND,
            end_us: 60 * SECOND,
        };
        selection
            .nemesis_in_real_time(
                crate::plan::nemesis::Catalog::COMMON,
                &everything(),
                time,
                0,
            )
            .unwrap()
    }

    /// Returns the next fault, and its time in seconds. The context stays the same, so only faults come that are
    /// possible in it.
    fn next(nemesis: &mut Nemesis, context: &mut NemesisContext) -> (u64, Fault) {
        loop {
            match nemesis.poll(context) {
                NextFault::Inject(fault) => return (context.time_us / SECOND, fault),
                NextFault::Wait(until_us) => context.time_us = until_us.expect("there is more"),
            }
        }
    }

    /// Returns the state of a cluster whose clients are doing well.
    fn well(leaders: &[u16]) -> NemesisContext {
        let mut context = context(3);
        context.leaders = leaders.iter().copied().map(NodeId).collect();
        context.progress.is_recovered = true;
        context
    }

    #[test]
    fn a_cut_lasts_until_the_others_have_gone_on_for_a_while() {
        for (outlasted, second) in [(Some(2), 7), (Some(6), 8), (Some(9), 11), (None, 12)] {
            let (mut nemesis, mut context) = (nemesis("partition"), well(&[0]));
            let cut = next(&mut nemesis, &mut context);
            assert_eq!(
                (cut.0, cut.1.to_string()),
                (1, "partition n1 | n2 n3".into())
            );
            let outlasted_us = outlasted.map(|second| second * SECOND);
            context.progress.outlasted_us = [("partition", outlasted_us)].into();
            assert_eq!(
                next(&mut nemesis, &mut context),
                (second, Fault::Heal),
                "{outlasted:?}"
            );
        }
    }

    #[test]
    fn those_who_never_go_on_are_waited_for_once() {
        let (mut nemesis, mut context) = (nemesis("partition"), well(&[0]));
        let mut lasted = Vec::new();
        for _ in 0..3 {
            let (from, _) = next(&mut nemesis, &mut context);
            context.progress.outlasted_us = [("partition", None)].into();
            let (to, _) = next(&mut nemesis, &mut context);
            lasted.push(to - from);
        }
        assert_eq!(lasted, [11, 6, 6]);
    }

    #[test]
    fn the_next_round_waits_for_nodes_to_come_back() {
        let (mut nemesis, mut context) = (nemesis("partition"), well(&[0]));
        assert_eq!(next(&mut nemesis, &mut context).0, 1);
        assert_eq!(next(&mut nemesis, &mut context).0, 7);
        context.progress.is_recovered = false;
        let mut back = context.clone();
        assert_eq!(
            next(&mut nemesis.clone(), &mut context).0,
            18,
            "it is waited for so long"
        );
        back.time_us = 10 * SECOND;
        back.progress.is_recovered = true;
        assert_eq!(next(&mut nemesis, &mut back).0, 10);
    }

    #[test]
    fn cuts_come_first_and_are_for_whoever_may_lead() {
        let first = |leaders: &[u16], rounds| {
            let (mut nemesis, mut context) = (nemesis("kill,partition"), well(leaders));
            let mut faults = Vec::new();
            while faults.len() < rounds {
                let (_, fault) = next(&mut nemesis, &mut context);
                let is_end = matches!(fault, Fault::Heal | Fault::Restart { .. });
                if !is_end {
                    faults.push(fault.to_string());
                }
                context.up = NodeId::all(3).collect();
            }
            faults.join("; ")
        };
        assert_eq!(first(&[1], 2), "partition n1 n3 | n2; kill n2");
        assert_eq!(first(&[], 2), "partition n1 | n2 n3; kill n2");
    }

    #[test]
    fn disks_begin_with_a_power_failure_of_all_nodes() {
        let (mut nemesis, mut context) = (nemesis("disk"), well(&[1]));
        let (_, fault) = next(&mut nemesis, &mut context);
        assert_eq!(
            fault.to_string(),
            "kill n1 n2 n3, losing all unsynced writes"
        );
    }
}
