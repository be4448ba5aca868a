//! Cuts large pieces out of the script of a real cluster, where each attempt takes long and any change disturbs the timing.
//!
//! For example, a run has 40 faults in 10 s, and loses a write at 7 s:
//!
//! | cut | what is left |
//! |---|---|
//! | the end | everything up to 7 s, which runs exactly as before |
//! | [rounds](super::rounds) | a short rotation on a new cluster, if one fails in the same way |
//! | the last faults | those up to the moment after which the run fails anyway |
//! | [excerpts](super::excerpts) | a few faults and operations, if one of several such selections fails |
//! | groups | no pauses, only one key, only two clients |
//! | [gaps](super::gaps) | a partition of 1 s instead of 3 s |
//!
//! A changed run may damage another key or node than the original. So candidates end with the final reads, and these
//! are removed again from one that fails.

use std::collections::BTreeSet;

use tracing::debug;
use tribunal_histories::NodeId;

use super::{Failing, Shrinker, count};
use crate::investigate::delta::{DeltaDebugging, groups};
use crate::plan::affinity::Affinity;
use crate::plan::script::parts::Part;
use crate::plan::script::{Hold, ScriptedOperation};
use crate::util::log::SHRINKER;

/// The time for which operations continue after the last fault, if only a much later one shows the failure.
pub(crate) const AFTERMATH_US: u64 = 500_000;

/// The operations before a fault that are likely to be under way when it strikes.
const NEAR_OPERATIONS: usize = 8;

/// The numbers of faults that may stay after the first damaged operation.
const FAULTS_AFTER_CAUSE: [usize; 3] = [1, 3, 8];

/// The number of faults that are aimed at an earlier call, and of the operations that must lead to that call.
const EARLY_STRIKES: usize = 3;
const EARLY_OPERATIONS: usize = 200;

/// Delta debugging alone is quick enough for a run with this many operations, and this many faults and holds.
const FEW_OPERATIONS: usize = 12;
const FEW_FAULTS: usize = 3;

/// A warm-up with this many operations makes an attempt much slower than an excerpt.
pub(super) const LONG_WARM_UP: usize = 200;

/// The factors by which the operations of a warm-up are reduced, if it cannot be dropped.
const WARM_UP_DIVISORS: [usize; 5] = [32, 16, 8, 4, 2];

/// Gaps of this length are shortened first, because every attempt pays for them.
const LONG_GAP_US: u64 = 8_000_000;

/// The most groups in which clients are removed. A burst has dozens of threads with one operation each.
const CLIENT_GROUPS: usize = 8;

/// The number of rounds without progress after which the cuts end.
const STALLS_MAX: usize = 6;

/// The number of operations that make a run as hard to understand as one fault.
pub(super) const FAULT_WEIGHT: usize = 10;

/// Measures the size of a run without its final operations.
pub(super) fn weight(parts: &[Part]) -> usize {
    let operations = parts.iter().filter(|it| it.is_load()).count();
    operations + FAULT_WEIGHT * fault_times(parts).len()
}

fn is_small(parts: &[Part]) -> bool {
    count(parts).0 <= FEW_OPERATIONS && fault_times(parts).len() <= FEW_FAULTS
}

/// Returns the end of a long warm-up that is followed by faults.
fn long_warm_up_us(run: &Failing) -> Option<u64> {
    let end_us = run.warm_up_us();
    let early = run.parts.iter().filter(|it| it.at_us() < end_us);
    let has_faults = fault_times(&run.parts).last() > Some(&end_us);
    (has_faults && early.count() >= LONG_WARM_UP).then_some(end_us)
}

/// Returns the times at which the faults and holds begin, in order.
fn fault_times(parts: &[Part]) -> Vec<u64> {
    let faults = parts.iter().filter(|part| part.fault_kind().is_some());
    let mut times: Vec<_> = faults.map(Part::at_us).collect();
    times.sort();
    times
}

/// Returns the rotations of the nodes, and then their reflections. For three nodes, these are all permutations.
pub(crate) fn renamings(nodes: usize) -> Vec<Vec<NodeId>> {
    let renaming = |index: usize| {
        let step = if index < nodes { 1 } else { nodes - 1 };
        Vec::from_iter((0..nodes).map(|node| NodeId::from_index((index + step * node) % nodes)))
    };
    (0..if nodes > 2 { 2 * nodes } else { nodes })
        .map(renaming)
        .collect()
}

impl Shrinker<'_> {
    /// Makes all cuts, until none helps any more.
    pub(crate) fn cut(&mut self, best: &mut Failing, affinity: Affinity) {
        if long_warm_up_us(best).is_none() {
            self.cut_after_cause(best);
        }
        self.cut_end(best);
        if affinity.nodes > 1 && self.cut_rounds(best, affinity.nodes) {
            self.cut_operations(best);
            self.cut_end(best);
            self.cut_chunks(best, usize::MAX, |it| it.operation().is_none());
            return self.cut_end(best);
        }
        self.shorten_idle_time(best, LONG_GAP_US);
        self.shorten_faults(best, LONG_GAP_US);
        if let Some(end_us) = long_warm_up_us(best) {
            self.cut_warm_up(best, end_us, affinity);
        }
        self.guess(best);
        self.strike_earlier(best);

        let mut stalls = 0;
        while stalls < STALLS_MAX && !is_small(&best.parts) && !self.is_stopped() {
            let before = weight(&best.parts);
            self.cut_once(best, affinity, 2 << stalls.min(2));
            if weight(&best.parts) >= before {
                stalls += 1;
            }
        }
        self.cut_end(best);
        self.shorten_faults(best, 0);
    }

    /// Makes one round of cuts. Faults go first, because the fewer there are, the less the timing matters.
    fn cut_once(&mut self, best: &mut Failing, affinity: Affinity, chunks: usize) {
        let faults = |run: &Failing| fault_times(&run.parts).len();
        let before = faults(best);
        self.cut_last_faults(best);
        self.cut_kinds(best);
        if faults(best) > FEW_FAULTS && self.try_excerpts(best, affinity) {
            return;
        }
        self.cut_chunks(best, 2 * chunks, |it| it.operation().is_none());
        if (FEW_FAULTS + 1..before).contains(&faults(best)) {
            return;
        }

        self.cut_operations(best);
        self.cut_chunks(best, chunks, Part::is_load);
        self.cut_end(best);
    }

    /// Cuts a run whose damage shows only at its end, such as a lost job, shortly after the first damaged operation.
    fn cut_after_cause(&mut self, best: &mut Failing) {
        let culprits = self.culprits(best).indexes;
        let (Some(&first), Some(&last)) = (culprits.first(), culprits.last()) else {
            return;
        };
        let cause = &best.parts[first];
        let declarations = self.trials.subject.declarations();
        let is_update = cause
            .operation()
            .is_some_and(|it| !it.is_read(declarations));
        let shows_later = first == last || best.parts[last].is_last();
        if !is_update || cause.is_last() || !shows_later {
            return;
        }

        let times = fault_times(&best.parts);
        let next = times.partition_point(|at_us| *at_us <= cause.at_us());
        let select = |is_kept: &dyn Fn(&Part) -> bool| {
            let parts = best.parts.iter();
            let kept = parts.filter(|it| *it == cause || *it == &best.parts[last] || is_kept(it));
            Vec::from_iter(kept.cloned())
        };

        // Often one fault is enough: the next one, or the one before.
        let mut candidates = Vec::new();
        for at_us in times.get(next).into_iter().chain(times[..next].last()) {
            candidates.push(select(&|it| {
                it.fault_kind().is_some() && it.at_us() == *at_us
            }));
        }
        for end_us in FAULTS_AFTER_CAUSE
            .iter()
            .filter_map(|count| times.get(next + count))
        {
            candidates.push(select(&|it| !it.is_last() && it.at_us() < *end_us));
        }
        candidates.retain(|it| it.len() < best.parts.len());
        debug!(target: SHRINKER, "cut after the cause");
        self.attempt_first(best, &candidates);
    }

    /// Aims one of the last faults at the first call of its kind, and drops the others. A crash during the twentieth
    /// snapshot then hits the first one, and most of the operations come after the failure. Returns whether that fails.
    fn strike_earlier(&mut self, best: &mut Failing) -> bool {
        let operations = Vec::from_iter(
            best.parts
                .iter()
                .filter(|it| it.operation().is_some())
                .cloned(),
        );
        let early = &operations[..operations.len().min(EARLY_OPERATIONS)];
        if 2 * early.len() > operations.len() {
            return false;
        }

        let mut candidates = Vec::new();
        for part in best.parts.iter().rev() {
            if let Part::Fault(events, Some(hold)) = part {
                let hold = Hold {
                    within_us: (0, hold.within_us.1),
                    ..*hold
                };
                let fault = Part::Fault(events.clone(), Some(hold));
                candidates.push(self.with_final_operations([early, &[fault]].concat()));
            }
        }
        candidates.truncate(EARLY_STRIKES);
        debug!(target: SHRINKER, "strike earlier");
        let fails = self.attempt_first(best, &candidates).is_some();
        if fails {
            self.cut_end(best);
        }
        fails
    }

    /// Drops or shortens a long warm-up. The faults after it are cut first, because such attempts begin with a
    /// snapshot.
    fn cut_warm_up(&mut self, best: &mut Failing, end_us: u64, affinity: Affinity) {
        self.kept_until_us = end_us;
        self.cut_last_faults(best);
        self.cut_kinds(best);
        self.cut_end(best);
        self.kept_until_us = 0;

        if self.try_excerpts(best, affinity)
            || self.cut_far_operations(best, end_us)
            || self.strike_earlier(best)
        {
            return;
        }

        // Some bugs need a certain amount of data, so more and more of the warm-up stays.
        let mut early = groups(&best.parts, |it| it.is_load().then(|| it.at_us()));
        early.retain(|at_us| *at_us < end_us);
        for divisor in WARM_UP_DIVISORS {
            let removed = &early[early.len() / divisor..];
            let is_kept = |it: &Part| !it.is_load() || removed.binary_search(&it.at_us()).is_err();
            if self.try_excerpts(best, affinity) || self.retain(best, &is_kept) {
                return;
            }
        }
    }

    /// Adds the final operations of the original run to a candidate, each once for each node.
    pub(super) fn with_final_operations(&self, mut parts: Vec<Part>) -> Vec<Part> {
        let nodes = self
            .trials
            .subject
            .cluster()
            .map_or(usize::MAX, |it| it.nodes);
        let identity = |it: &ScriptedOperation| {
            (
                it.thread % nodes,
                it.function.clone(),
                it.key.clone(),
                it.value.clone(),
            )
        };
        let operations = parts.iter().filter_map(Part::operation);
        let mut present = BTreeSet::from_iter(operations.filter(|it| it.is_last).map(identity));

        let faults = parts.split_off(count(&parts).0);
        for operation in &self.trials.script.operations {
            if operation.is_last && present.insert(identity(operation)) {
                parts.push(Part::Operation(operation.clone()));
            }
        }
        parts.sort_by_key(|it| (it.is_last(), it.at_us()));
        parts.extend(faults);
        parts
    }

    /// Of the operations before `until_us`, keeps only the last few before each fault and before that time. Returns
    /// whether that fails.
    fn cut_far_operations(&mut self, best: &mut Failing, until_us: u64) -> bool {
        let operations = best.parts.iter().filter_map(Part::operation);
        let times: Vec<_> = operations.map(|it| it.at_us).collect();
        let mut near = BTreeSet::<u64>::new();
        for at_us in fault_times(&best.parts).into_iter().chain([until_us]) {
            near.extend(
                times
                    .iter()
                    .rev()
                    .filter(|it| **it <= at_us)
                    .take(NEAR_OPERATIONS),
            );
        }

        self.retain(best, &|part| {
            part.operation()
                .is_none_or(|it| it.at_us >= until_us || near.contains(&it.at_us))
        })
    }

    /// Returns the operations of the counterexample and these parts.
    fn select(&self, best: &Failing, is_kept: &dyn Fn(&Part) -> bool) -> Vec<Part> {
        let culprits = self.culprits(best).indexes;
        let parts = best.parts.iter().enumerate();
        let kept = parts.filter(|(index, part)| {
            is_kept(part) || part.at_us() < self.kept_until_us || culprits.contains(index)
        });
        kept.map(|(_, part)| part.clone()).collect()
    }

    /// Tries to keep only these parts, the counterexample and the final operations. Returns whether that is smaller and
    /// fails.
    fn retain(&mut self, best: &mut Failing, is_kept: &dyn Fn(&Part) -> bool) -> bool {
        if self.is_stopped() {
            return false;
        }
        let kept = self.select(best, &|part| part.is_last() || is_kept(part));
        if kept.len() == best.parts.len() {
            return false;
        }
        let candidate = self.with_final_operations(kept);
        self.attempt_first(best, &[candidate]).is_some()
    }

    /// Removes what comes after the failure.
    pub(super) fn cut_end(&mut self, best: &mut Failing) {
        self.settle(best);
        let kept = self.until_failure(best);
        if kept.len() < best.parts.len() {
            debug!(target: SHRINKER, "cut the end");
            self.attempt_first(best, &[kept]);
        }
    }

    /// Returns the parts up to the failure.
    pub(super) fn until_failure(&self, best: &Failing) -> Vec<Part> {
        let culprits = self.culprits(best);
        let needs_last = culprits
            .indexes
            .iter()
            .any(|index| best.parts[*index].is_last());
        let end_us = culprits.end_us.filter(|_| !needs_last).unwrap_or(u64::MAX);
        self.select(best, &|part| !part.is_last() && part.at_us() <= end_us)
    }

    /// Finds the last fault that the failure needs, and removes the later ones. They do not change the run before them.
    fn cut_last_faults(&mut self, best: &mut Failing) {
        self.settle(best);
        debug!(target: SHRINKER, "cut the last faults");
        let (mut count, mut grows) = (1, true);
        while count > 0 {
            let times = fault_times(&best.parts);
            let Some(&from_us) = times.get(times.len().saturating_sub(count)) else {
                return;
            };
            grows &= self.retain(best, &|part| {
                part.fault_kind().is_none() || part.at_us() < from_us
            });
            count = if grows { 2 * count } else { count / 2 };
        }

        if let Some(last_us) = fault_times(&best.parts).last() {
            self.retain(best, &|part| part.at_us() <= last_us + AFTERMATH_US);
        }
    }

    /// Removes each kind of fault.
    fn cut_kinds(&mut self, best: &mut Failing) {
        debug!(target: SHRINKER, "remove kinds of faults");
        for kind in groups(&best.parts, Part::fault_kind) {
            self.retain(best, &|part| part.fault_kind() != Some(kind));
        }
    }

    /// Divides some of the parts into this many periods, and removes each, beginning with the last.
    fn cut_chunks(&mut self, best: &mut Failing, chunks: usize, is_chosen: fn(&Part) -> bool) {
        let times = groups(&best.parts, |it| is_chosen(it).then(|| it.at_us()));
        let size = times.len().div_ceil(chunks).max(1);
        debug!(target: SHRINKER, size, steps = times.len(), "remove chunks");
        for chunk in times.rchunks(size) {
            self.retain(best, &|it| {
                !is_chosen(it) || chunk.binary_search(&it.at_us()).is_err()
            });
        }
    }

    /// Removes the operations that are far from faults, the other keys, the reads, and each client.
    fn cut_operations(&mut self, best: &mut Failing) {
        debug!(target: SHRINKER, "remove keys and clients");
        self.retain(best, &|part| !part.is_load());
        self.cut_far_operations(best, u64::MAX);

        let culprits = self.culprits(best).indexes;
        let operations = culprits
            .iter()
            .filter_map(|index| best.parts[*index].operation());
        let keys: Vec<_> = operations.map(|operation| operation.key.clone()).collect();
        self.retain(best, &|part| {
            part.operation().is_none_or(|it| keys.contains(&it.key))
        });
        let declarations = self.trials.subject.declarations();
        self.retain(best, &|part| {
            part.operation().is_none_or(|it| !it.is_read(declarations))
        });
        let threads = groups(&best.parts, |it| Some(it.operation()?.thread));
        for group in threads.chunks(threads.len().div_ceil(CLIENT_GROUPS).max(1)) {
            self.retain(best, &|part| {
                part.operation()
                    .is_none_or(|it| !group.contains(&it.thread))
            });
        }
    }
}
