//! Draws small scripts from a large one whose failure depends on its exact timing.
//!
//! For example, a run has 1,200 operations and 12 faults, and passes if almost any of them is removed, because every
//! later election then ends differently. An excerpt has two of those faults and 24 operations, at the start of a run and
//! with the nodes in other roles. Few excerpts fail, but each is cheap, and one is enough.

use tracing::debug;
use tribunal_core::draw::Draw;

use self::Shape::{Ending, Sample};
use super::cuts::{AFTERMATH_US, renamings, weight};
use super::{Failing, Shrinker};
use crate::plan::affinity::Affinity;
use crate::plan::nemesis::Fault;
use crate::plan::script::parts::Part;
use crate::plan::stream::Stream;
use crate::util::log::SHRINKER;

#[derive(Clone, Copy, Debug)]
enum Shape {
    /// This many of the last faults, with the holds and operations around them as they were recorded.
    Ending(usize),
    /// This many random faults, and this many operations at an even pace.
    Sample(usize, usize),
}

/// The shapes that are tried in turn. Some bugs need a certain amount of data.
const SHAPES: [Shape; 12] = [
    Ending(1),
    Sample(1, 24),
    Ending(2),
    Sample(3, 24),
    Ending(4),
    Sample(2, 24),
    Sample(4, 48),
    Sample(2, 128),
    Ending(8),
    Sample(3, 48),
    Sample(8, 96),
    Ending(16),
];

/// The number of shapes that one pass tries.
const SHAPES_PER_PASS: usize = 4;

/// The least time for which the cluster runs before the first fault, and the most operations of an ending in that time.
const LEAD_US: u64 = 200_000;
const LEAD_OPERATIONS: usize = 12;

/// The time by which an aimed fault may be early or late. Its call may never come in an excerpt, and the fault must
/// still strike while clients are active.
const AIM_US: u64 = 200_000;

impl Shrinker<'_> {
    /// Tries excerpts of the next shapes that are much smaller than the run, with each node as the leader. Returns
    /// whether one fails.
    pub(super) fn try_excerpts(&mut self, best: &mut Failing, affinity: Affinity) -> bool {
        self.settle(best);
        let mut faults = best.parts.clone();
        faults.retain(|it| it.operation().is_none());
        faults.sort_by_key(Part::at_us);
        if faults.is_empty() {
            return false;
        }
        let culprits = self.culprits(best).indexes;
        let renamings = renamings(affinity.nodes);

        for _ in 0..SHAPES_PER_PASS {
            let shape = SHAPES[self.excerpts % SHAPES.len()];
            self.excerpts += 1;
            let draw = &mut Stream::EXCERPT.of(self.excerpts as u64);
            let orders = Vec::from_iter(renamings.chunks(affinity.nodes));

            let mut candidates = Vec::new();
            for names in *draw.pick(&orders) {
                let mut parts = match shape {
                    Ending(count) => ending(&best.parts, &culprits, &faults, count, draw),
                    Sample(count, operations) => {
                        self.under_load(sample(&faults, count, draw), operations)
                    }
                };
                for part in &mut parts {
                    part.rename(names, affinity);
                    part.narrow_aim(AIM_US);
                }
                if 4 * weight(&parts) <= 3 * weight(&best.parts) {
                    candidates.push(self.with_final_operations(parts));
                }
            }

            debug!(target: SHRINKER, ?shape, "try excerpts");
            if self.attempt_moved(best, &candidates, 0).is_some() {
                self.cut_end(best);
                return true;
            }
        }
        false
    }

    /// Spreads the last operations of the original run over these faults. Their recorded times have gaps where clients
    /// were blocked by other faults.
    fn under_load(&self, faults: Vec<Part>, count: usize) -> Vec<Part> {
        let end_us = faults.iter().map(Part::end_us).max().unwrap_or_default() + AFTERMATH_US / 2;
        let all = self.trials.script.operations.iter().rev();
        let mut operations = Vec::from_iter(all.filter(|it| !it.is_last).take(count).cloned());
        operations.reverse();

        let gap_us = end_us / operations.len().max(1) as u64;
        for (operation, number) in operations.iter_mut().zip(1..) {
            operation.at_us = gap_us * number;
        }
        let operations = operations.into_iter().map(Part::Operation);
        operations.chain(faults).collect()
    }
}

/// Returns the end of a run from shortly before its last `count` faults, moved to the start.
fn ending(
    parts: &[Part],
    culprits: &[usize],
    faults: &[Part],
    count: usize,
    draw: &mut Draw,
) -> Vec<Part> {
    let last = faults.iter().rev().filter(|it| it.is_fault()).take(count);
    let first_us = last.last().unwrap_or(&faults[0]).at_us();
    let since_us = first_us.saturating_sub(LEAD_US + draw.below(LEAD_US));
    let before = parts.partition_point(|it| it.is_load() && it.at_us() < first_us);

    let mut ending = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        let is_kept = match part {
            Part::Operation(_) => index + LEAD_OPERATIONS >= before || culprits.contains(&index),
            Part::Fault(..) => part.at_us() >= first_us,
            Part::Hold(_) => part.end_us() >= first_us,
        };
        if is_kept && !part.is_last() {
            let mut part = part.clone();
            part.retime(|at_us| at_us.saturating_sub(since_us));
            ending.push(part);
        }
    }
    ending
}

/// Returns the last fault and some others in their order, moved to the start.
fn sample(faults: &[Part], count: usize, draw: &mut Draw) -> Vec<Part> {
    let is_partition = |part: &Part| matches!(part, Part::Fault(events, _) if matches!(events[0].2, Fault::Partition(_)));
    let length_us = |part: &Part| part.end_us() - part.at_us();
    let partitions = faults.iter().filter(|it| is_partition(it));
    let longest_us = partitions.map(length_us).max().unwrap_or_default();

    let mut chosen = choose(faults, count, draw);
    for index in 0..chosen.len() {
        let (earlier, rest) = chosen.split_at_mut(index);
        // The time after a crash stays, because a system may tolerate only one at a time.
        if !earlier.iter().any(Part::needs_recovery) {
            let calm_us = earlier.iter().map(Part::end_us).max().unwrap_or_default();
            let latest_us = calm_us + LEAD_US + draw.below(LEAD_US);
            let skipped_us = rest[0].at_us().saturating_sub(latest_us);
            for fault in &mut *rest {
                fault.retime(|at_us| at_us.saturating_sub(skipped_us));
            }
        }

        // One long partition can do the work of several short ones, such as forcing an election.
        if is_partition(&rest[0]) {
            let end_us = rest[0].end_us();
            let extra_us = draw.below(longest_us - length_us(&rest[0]) + 1);
            if let Part::Fault(events, _) = &mut rest[0] {
                events[1..].iter_mut().for_each(|end| end.0 += extra_us);
            }
            for later in rest[1..].iter_mut().filter(|it| it.at_us() >= end_us) {
                later.retime(|at_us| at_us + extra_us);
            }
        }
    }
    chosen
}

/// Chooses up to `count` faults, including the last. They are of at most two kinds, because few bugs need more.
fn choose(faults: &[Part], count: usize, draw: &mut Draw) -> Vec<Part> {
    let mut chosen = faults.to_vec();
    if chosen.iter().any(Part::is_fault) {
        chosen.retain(Part::is_fault);
    }

    let kinds = [&chosen[chosen.len() - 1], draw.pick(&chosen)].map(Part::fault_kind);
    chosen.retain(|it| kinds.contains(&it.fault_kind()));
    while chosen.len() > count {
        chosen.remove(draw.below(chosen.len() as u64 - 1) as usize);
    }
    chosen
}
