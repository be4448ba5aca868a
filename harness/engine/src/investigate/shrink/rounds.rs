//! Searches for the same violation in short rotations, and removes rounds from one that has it.
//!
//! A timed script is brittle: without one fault, the next election ends at another time, and all later faults miss. The
//! rounds of a rotation wait for the cluster instead. For example, a read is stale in round 17, after a warm-up:
//!
//! | step | what is left |
//! |---|---|
//! | Rounds 13 to 17 run on a new cluster, under other names of the nodes, until they fail. | 60 operations, 9 faults |
//! | Two rounds, a burst, three resets and a pause are removed. | 22 operations, 3 faults |
//!
//! Each run that fails hands its timed script to the other cuts. A failure without rounds gets new ones, which have only
//! its own families of faults.

mod candidates;
#[cfg(test)]
mod tests;

use tracing::debug;

use self::candidates::{Origin, cost, simpler};
use super::cuts::weight;
use super::{Failing, Shrinker, digest};
use crate::investigate::delta::DeltaDebugging;
use crate::plan::nemesis::RoundScript;
use crate::plan::script::parts::Part;
use crate::plan::script::{Script, WarmUpEnd};
use crate::plan::stream::Stream;
use crate::run::fault_coverage::longest_outage_us;
use crate::util::log::SHRINKER;

/// A run of this [`weight`] is left to the cuts of its timed script.
const LIGHT: usize = 64;

/// The number of candidates that are drawn at a time. It must not depend on the number of cores.
const BATCH: usize = 6;

/// The most batches of the search, and the percentage of the budget at which it ends: for a failure with rounds, and for
/// one without.
const SEARCH: (usize, u64) = (24, 55);
const SEARCH_WITHOUT_ROUNDS: (usize, u64) = (4, 25);

/// The same for simplifying, which counts only batches without progress.
const SIMPLIFY: (usize, u64) = (5, 75);

impl Shrinker<'_> {
    /// Replaces `best` by the script of a short rotation, if the subject can rotate. Returns whether it did.
    pub(super) fn cut_rounds(&mut self, best: &mut Failing, nodes: usize) -> bool {
        let before = weight(&best.parts);
        let Some(origin) = self.origin(best, nodes).filter(|_| before > LIGHT) else {
            return false;
        };
        let draw = &mut Stream::SHORT_ROTATION.of(digest(&best.parts).0);

        let (batches, percent) = if origin.recorded.rounds.is_empty() {
            SEARCH_WITHOUT_ROUNDS
        } else {
            SEARCH
        };
        let mut found = None;
        for batch in 0..batches {
            if found.is_some() || self.has_spent(percent) || self.is_stopped() {
                break;
            }
            debug!(target: SHRINKER, batch, "search short rotations");
            let candidates = Vec::from_iter((0..BATCH).map(|_| origin.draw(batch, draw)));
            found = self.try_rounds(best, &candidates);
        }
        let Some(mut current) = found else {
            return false;
        };

        let (mut stalls, (stalls_max, percent)) = (0, SIMPLIFY);
        let mut tried = Vec::new();
        while stalls < stalls_max
            && weight(&best.parts) > LIGHT
            && !self.has_spent(percent)
            && !self.is_stopped()
        {
            debug!(target: SHRINKER, rounds = current.rounds.len(), cost = cost(&current), "simplify rounds");
            let first = tried.len();
            for _ in 0..BATCH {
                tried.extend(simpler(&current, nodes, &tried, draw));
            }
            match self.try_rounds(best, &tried[first..]) {
                Some(rounds) => (current, stalls) = (rounds, 0),
                None => stalls += 1,
            }
        }
        weight(&best.parts) < before
    }

    /// Returns what the original run says about its failure.
    fn origin(&self, best: &Failing, nodes: usize) -> Option<Origin> {
        let mut recorded = self
            .trials
            .subject
            .rounds(self.trials.original.seed, None)?;
        let original = Failing::of(&self.trials.script, None);
        let culprits = self.culprits(&original);
        end_at(&mut recorded, culprits.end_us);
        recorded.has_holds = best.parts.iter().any(|it| matches!(it, Part::Hold(_)));

        for (_, fault) in best.script.faults.iter().filter(|it| !it.1.is_end()) {
            recorded
                .families
                .extend(fault.kind().family.split(':').next().map(str::to_owned));
        }
        recorded.families.sort();
        recorded.families.dedup();

        let times = culprits
            .indexes
            .iter()
            .map(|it| original.parts[*it].at_us());
        let suspects =
            times.filter_map(|at_us| recorded.times_us.iter().rposition(|it| *it <= at_us));
        let suspects = suspects.collect();
        (!recorded.families.is_empty()).then_some(Origin {
            recorded,
            suspects,
            nodes,
        })
    }

    /// Returns the first candidate that fails, up to its violation. Its script replaces `best` if that is smaller.
    fn try_rounds(
        &mut self,
        best: &mut Failing,
        candidates: &[RoundScript],
    ) -> Option<RoundScript> {
        let (trials, base) = (self.trials, best.script.with(&[]));
        let script = |index: usize| Script {
            rounds: Some(candidates[index].clone()),
            warm_up: base.warm_up.map(|it| WarmUpEnd { at_us: 0, ..it }),
            ..base.clone()
        };
        let (index, run) = self.run_batch(candidates.len(), &|index| (script(index), 0, 0))?;
        let mut recorded = trials.subject.rounds(trials.original.seed, Some(run.0))?;

        let mut live = Failing::of(&base, Some(run));
        self.settle(&mut live);
        end_at(&mut recorded, self.culprits(&live).end_us);
        let mut rounds = candidates[index].clone();
        if std::mem::take(&mut rounds.drawn_rounds) > 0 {
            rounds.rounds = recorded.rounds;
        } else {
            rounds.rounds.truncate(recorded.rounds.len());
        }
        debug!(target: SHRINKER, rounds = rounds.rounds.len(), weight = weight(&live.parts), "a rotation fails");

        // The rotation has kept its outages within the subject's limit.
        self.longest_us = self
            .longest_us
            .max(longest_outage_us(&base.with(&live.parts).faults));
        let mut timed = vec![self.until_failure(&live), live.parts];
        timed.retain(|it| weight(it) < weight(&best.parts));
        self.attempt_moved(best, &timed, 0);
        Some(rounds)
    }
}

/// Removes the recorded rounds that began after a time.
fn end_at(recorded: &mut RoundScript, end_us: Option<u64>) {
    recorded
        .times_us
        .retain(|at_us| end_us.is_none_or(|it| *at_us <= it));
    recorded.rounds.truncate(recorded.times_us.len());
}
