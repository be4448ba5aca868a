//! Shrinks a run by removing operations and faults from its script.
//!
//! For example, a run had 400 operations and three partitions, and a read was stale. The checker names a write and two
//! reads. The first guess is these three operations with the last partition, and it fails too.
//! [Delta debugging](crate::investigate::delta) then removes the first read, which leaves two operations and one fault.
//!
//! Runs of real servers are too slow for delta debugging alone, so they are first [cut](super::shrink::cuts) in larger pieces.
//! Candidates run in parallel. The result does not depend on the number of cores.

mod budget;
mod cuts;
mod excerpts;
mod gaps;
mod nearby;
mod odds;
mod pace;
mod rounds;
mod trials;

pub use crate::subject::shrinking::Budget;
pub use nearby::{Allowance, Nearby, search_near};

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use tracing::debug;
use tribunal_checkers::verdict::Incident;
use tribunal_histories::{Digest, Process};

use self::trials::Trials;
use crate::investigate::delta::DeltaDebugging;
use crate::investigate::regression::Needs;
use crate::judge::RunResult;
use crate::judge::anomaly::{Anomaly, involved};
use crate::plan::affinity::Affinity;
use crate::plan::script::Script;
use crate::plan::script::parts::Part;
use crate::run::events::Odds;
use crate::run::fault_coverage::longest_outage_us;
use crate::subject::shrinking::{LesserRun, Shrinking};
use crate::subject::{Attempt, Scripted};
use crate::util::deadline::Deadline;
use crate::util::log::SHRINKER;

/// For each first guess: how many of the last updates it keeps, and whether it keeps only the last fault. A value that
/// was wrongly read was usually written shortly before.
const GUESSES: [(usize, bool); 5] = [(0, true), (0, false), (8, true), (8, false), (32, false)];

/// Measuring the [odds](super::shrink::odds) may take a third as long as shrinking did, and at least this long.
const MEASURING_MIN: Duration = Duration::from_secs(15);

/// If shrinking is bounded by work, measuring may cost one in this many parts of that.
const MEASURING_SHARE: u64 = 5;

/// The state of shrinking a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkProgress {
    /// The operations in the smallest failing run so far.
    pub operations: usize,
    /// The faults in that run.
    pub faults: usize,
    /// How many runs were tried.
    pub tried: usize,
}

/// The results of [`shrink`].
#[derive(Debug, Default)]
pub struct Shrunk {
    /// The smallest run that fails, unless that is the original one.
    pub smaller: Option<(RunResult, Shrinking)>,
    /// The failure rates of continuations of that run.
    pub odds: Vec<Odds>,
    /// For real programs, its script and the faults that it needs.
    pub script: Option<Script>,
    pub needs: Option<Needs>,
}

pub(crate) struct Shrinker<'a> {
    pub(crate) trials: &'a Trials<'a>,
    /// The parts before this time stay for now.
    pub(crate) kept_until_us: u64,
    /// True if the failure is about operations, so that a script without any need not be tried.
    needs_operations: bool,
    attempts_max: usize,
    /// The work of the attempts so far, and its limit.
    work: u64,
    work_max: u64,
    /// The longest outage that the subject is known to tolerate.
    longest_us: u64,
    stop: &'a dyn Fn() -> bool,
    progress: &'a dyn Fn(ShrinkProgress),
    state: ShrinkProgress,
    /// The variation that failed last. It is tried first.
    variation: u64,
    /// The digests of the candidates that did not fail, if there is only one variation.
    passed: BTreeSet<Digest>,
    /// The number of shapes of excerpts that were drawn.
    excerpts: usize,
}

pub(crate) struct Failing {
    /// The operations come first, in order.
    pub(crate) parts: Vec<Part>,
    /// `None` for the original run.
    run: Option<(Attempt, RunResult)>,
    /// The script that this run was given.
    script: Script,
}

impl Failing {
    fn of(script: &Script, run: Option<(Attempt, RunResult)>) -> Self {
        Self {
            parts: script.parts(),
            run,
            script: script.clone(),
        }
    }

    /// Returns the length of its warm-up, or 0.
    fn warm_up_us(&self) -> u64 {
        self.script.warm_up.map_or(0, |it| it.at_us)
    }
}

/// The operations that show a failure.
pub(crate) struct Culprits {
    /// Their indexes among the parts, in order.
    pub(crate) indexes: Vec<usize>,
    /// When the last of them ended.
    pub(crate) end_us: Option<u64>,
}

/// Shrinks a failing run until it is minimal or the budget ends, and measures when it went wrong. Continues from the
/// result of an `earlier` call, if that still fails.
pub fn shrink(
    subject: &dyn Scripted,
    original: &RunResult,
    earlier: Option<&Script>,
    budget: Budget<'_>,
    progress: &dyn Fn(ShrinkProgress),
) -> Shrunk {
    let Some(script) = subject.script(original) else {
        return Shrunk::default();
    };
    let began = Deadline::in_time(Duration::ZERO);
    let (operations, faults) = count(&script.parts());
    let mut trials = Trials {
        subject,
        script,
        original,
        attempts: AtomicUsize::new(0),
        wait_us: None,
    };
    trials.shorten_wait(budget.stop);

    // The earlier result must not be lost to a small budget.
    let mut best = starting_point(&trials, earlier, budget.interrupted);
    let mut shrinker = Shrinker {
        trials: &trials,
        kept_until_us: 0,
        attempts_max: budget.attempts_max.min(subject.attempts_max()),
        work: 0,
        work_max: budget.work_max,
        longest_us: longest_outage_us(&trials.script.faults)
            .max(longest_outage_us(&best.script.faults)),
        needs_operations: !involved(&original.history, &original.verdict).is_empty(),
        stop: budget.stop,
        progress,
        state: ShrinkProgress {
            operations,
            faults,
            tried: 0,
        },
        variation: 0,
        passed: BTreeSet::new(),
        excerpts: 0,
    };

    match subject.cluster() {
        Some(affinity) => shrinker.cut(&mut best, trials.script.affinity(affinity)),
        None if subject.has_real_programs() => {
            // Nodes that differ keep their roles.
            let clients = trials.script.client_count().max(1);
            shrinker.cut(&mut best, Affinity { clients, nodes: 1 });
        }
        None => shrinker.guess(&mut best),
    }
    let minimal = shrinker.without_runs(&mut best);
    shrinker.without_padding(&mut best);

    let mut shrunk = shrinker.analyse(&mut best, began.elapsed(), budget);
    let command = subject.keep(original.seed, best.run.as_ref().map(|run| run.0));
    let (operations_left, faults_left) = count(&best.parts);
    let shrinking = Shrinking {
        from: operations,
        to: operations_left,
        tried: shrinker.state.tried,
        minimal,
        run: Some(LesserRun {
            faults: (faults, faults_left),
            command: command.unwrap_or_default(),
        }),
    };
    shrunk.smaller = best.run.map(|(_, run)| (run, shrinking));
    shrunk
}

/// Returns the run of an earlier result if that still fails, and otherwise the original run.
fn starting_point(
    trials: &Trials<'_>,
    earlier: Option<&Script>,
    stop: &dyn Fn() -> bool,
) -> Failing {
    let run = earlier.and_then(|script| trials.failing(script, 0, 0, &AtomicU64::new(0), stop));
    let script = match (earlier, &run) {
        (Some(script), Some(_)) => script,
        _ => &trials.script,
    };
    Failing::of(script, run)
}

impl DeltaDebugging for Shrinker<'_> {
    type Step = Part;
    type Failing = Failing;

    fn steps(failing: &Failing) -> &[Part] {
        &failing.parts
    }

    fn is_stopped(&self) -> bool {
        self.has_spent(100) || (self.stop)()
    }

    fn batch_size(&self) -> usize {
        // With more candidates than cores, a core need not wait for the slowest run of a batch.
        4 * self.trials.subject.jobs()
    }

    fn fails(&mut self, parts: &[Part]) -> Option<Failing> {
        let found = self.first_failing(&self.trials.script, &[], &[parts.to_vec()]);
        found.map(|(_, failing)| failing)
    }

    fn attempt_first(&mut self, best: &mut Failing, candidates: &[Vec<Part>]) -> Option<usize> {
        self.attempt_moved(best, candidates, best.warm_up_us())
    }
}

impl Shrinker<'_> {
    /// Replaces `best` by the first candidate that fails with a warm-up of this length, and returns its index.
    fn attempt_moved(
        &mut self,
        best: &mut Failing,
        candidates: &[Vec<Part>],
        warm_up_us: u64,
    ) -> Option<usize> {
        let mut base = best.script.with(&[]);
        if let Some(warm_up) = &mut base.warm_up {
            warm_up.at_us = warm_up_us;
        }
        let found = self.first_failing(&base, &best.parts, candidates);
        let found = found.map(|(index, failing)| {
            *best = failing;
            index
        });

        (self.state.operations, self.state.faults) = count(&best.parts);
        (self.progress)(self.state);
        found
    }

    /// Removes the last faults if they only make an earlier one last, which has no end of its own.
    fn without_padding(&mut self, best: &mut Failing) {
        while best.script.lasts_us.is_some() && count(&best.parts).1 > 1 && !(self.stop)() {
            let mut parts = best.parts.clone();
            let faults = (0..parts.len()).filter(|it| parts[*it].is_fault());
            let Some(last) = faults.max_by_key(|it| parts[*it].at_us()) else {
                return;
            };
            parts.remove(last);

            let base = best.script.as_long_with(&[]);
            // These parts have passed in a shorter run.
            self.passed.clear();
            match self.first_failing(&base, &best.parts, &[parts]) {
                Some((_, failing)) => *best = failing,
                None => return,
            }
        }
    }

    /// Finds out which faults the smallest run needs, and when it went wrong. Shrinking it `took` this long.
    fn analyse(&self, best: &mut Failing, took: Duration, budget: Budget<'_>) -> Shrunk {
        let interrupted = budget.interrupted;
        let (trials, mut shrunk) = (self.trials, Shrunk::default());
        if trials.subject.has_real_programs() {
            // A run that still fails with a weaker fault is the smaller one.
            let script = best.script.clone();
            let needs = Needs::find(script, &trials.subject.layout(), |weaker| {
                let run = trials.failing(weaker, 0, 0, &AtomicU64::new(0), interrupted);
                run.map(|run| *best = Failing::of(weaker, Some(run)))
                    .is_some()
            });
            shrunk.needs = (!interrupted()).then_some(needs);

            // Without any operation, the script could never show that a fixed program works.
            let script = shrunk.script.insert(best.script.clone());
            if script.operations.is_empty() {
                script.add_final(trials.script.operations.last());
            }
        }

        if trials.subject.cluster().is_some() {
            self.settle(best);
            let deadline = Deadline::in_time(MEASURING_MIN.max(took / 3));
            let end_us = self.culprits(best).end_us;
            let end_us = end_us.unwrap_or(self.run_of(best).simulated_us);
            let is_timed = self.attempts_max == usize::MAX && self.work_max == u64::MAX;
            let budget = Budget {
                attempts_max: self.attempts_max / 2,
                work_max: self.work_max / MEASURING_SHARE,
                stop: &|| (budget.is_spent)() || is_timed && deadline.is_over(),
                ..budget
            };
            shrunk.odds = odds::measure(trials, best, end_us, budget);
        }
        shrunk
    }

    /// Runs variants of `best` in parallel, and returns the first one that fails. Runs of later ones are cancelled.
    /// `base` has the settings of their scripts.
    fn first_failing(
        &mut self,
        base: &Script,
        best: &[Part],
        candidates: &[Vec<Part>],
    ) -> Option<(usize, Failing)> {
        let subject = self.trials.subject;
        let others = (0..subject.variations()).filter(|other| *other != self.variation);
        let variations: Vec<_> = [self.variation].into_iter().chain(others).collect();
        let digests: Vec<_> = candidates.iter().map(|parts| digest(parts)).collect();

        let mut chosen = Vec::new();
        for (index, parts) in candidates.iter().enumerate() {
            let is_new = !self.passed.contains(&digests[index])
                && !digests[..index].contains(&digests[index]);
            if is_new && (!self.needs_operations || count(parts).0 > 0) {
                chosen.extend(variations.iter().map(|variation| (index, *variation)));
            }
        }
        if chosen.is_empty() {
            return None;
        }

        let longest_us = self.longest_us;
        let script = |index: usize| {
            base.with(&candidates[index])
                .with_partitions_up_to(longest_us)
        };
        let found = self.run_batch(chosen.len(), &|trial| {
            let (index, variation) = chosen[trial];
            (
                script(index),
                variation,
                shared_us(best, &candidates[index]),
            )
        });

        let passed = found.as_ref().map_or(chosen.len(), |(trial, _)| *trial);
        if variations.len() == 1 {
            self.passed
                .extend(chosen[..passed].iter().map(|(index, _)| digests[*index]));
        }

        let (trial, run) = found?;
        let (index, variation) = chosen[trial];
        let (operations, faults) = count(&candidates[index]);
        debug!(target: SHRINKER, attempt = run.0.number, operations, faults, "accept");
        self.variation = variation;
        let parts = candidates[index].clone();
        Some((
            index,
            Failing {
                parts,
                run: Some(run),
                script: script(index),
            },
        ))
    }

    fn run_of<'b>(&'b self, failing: &'b Failing) -> &'b RunResult {
        failing
            .run
            .as_ref()
            .map_or(self.trials.original, |run| &run.1)
    }

    /// Gives the parts the times that they had in their run.
    pub(crate) fn settle(&self, failing: &mut Failing) {
        let Trials {
            subject,
            original,
            script: given,
            ..
        } = self.trials;
        let attempt = failing.run.as_ref().map(|run| run.0);
        if let Some(mut script) = attempt.and_then(|it| subject.script_of(original.seed, it)) {
            for operation in script.operations.iter_mut().filter(|it| it.is_last) {
                operation.at_us =
                    (operation.at_us + given.healed_us).saturating_sub(script.healed_us);
            }
            failing.parts = script.parts();
        }
    }

    pub(crate) fn culprits(&self, failing: &Failing) -> Culprits {
        let RunResult {
            history, verdict, ..
        } = self.run_of(failing);
        let mut involved = involved(history, verdict);
        if self.trials.subject.has_real_programs()
            && let Some(anomaly) = Anomaly::of(history, verdict)
        {
            involved.extend(anomaly.sources(history, &[]));
        }
        let ends = involved
            .iter()
            .filter_map(|invoked| history.events()[history.pair(*invoked)?].time_ns());

        // A busy client invokes its operations late, but in their order.
        let threads = self
            .trials
            .subject
            .cluster()
            .map_or(1, |it| self.trials.script.affinity(it).clients);
        let (mut next, mut indexes) = (BTreeMap::new(), Vec::new());
        for operation in history.operations() {
            let Process::Client(client) = operation.process else {
                continue;
            };
            let thread = client as usize % threads;
            // The operations that test recovery are not in the script.
            let function = history.function(operation.function);
            let is_own = |part: &Part| {
                part.operation()
                    .is_some_and(|it| it.thread % threads == thread && it.function == function)
            };
            let next = next.entry((thread, function)).or_insert(0);
            if let Some(skipped) = failing.parts[*next..].iter().position(is_own) {
                *next += skipped + 1;
                indexes.extend(involved.contains(&operation.invoked).then_some(*next - 1));
            }
        }

        indexes.sort();
        Culprits {
            indexes,
            end_us: ends.max().map(|ns| ns / 1_000),
        }
    }

    /// Tries candidates that are likely to fail, smallest first. Each has the operations of the counterexample, and some
    /// of the updates and faults before them. The last one has everything up to that point.
    pub(crate) fn guess(&mut self, best: &mut Failing) {
        let (Culprits { indexes, end_us }, parts) = (self.culprits(best), &best.parts);
        let Some(&last) = indexes.last() else {
            return;
        };
        // An update that was never processed is lost to a later fault.
        let is_incident = Incident::of(&self.run_of(best).verdict).is_some();
        let until_us = if parts[last].is_last() || is_incident {
            u64::MAX
        } else {
            end_us.unwrap_or_default().max(parts[last].at_us())
        };
        let is_fault = |part: &&Part| matches!(part, Part::Fault(..)) && part.at_us() <= until_us;
        let faults: Vec<_> = parts.iter().filter(is_fault).collect();
        let guess = |operations: BTreeSet<usize>, faults: &[&Part]| {
            let since_us = faults.first().map_or(0, |first| first.at_us());
            let overlaps = |part: &&Part| matches!(part, Part::Hold(hold) if hold.at_us <= until_us && since_us <= hold.at_us + hold.thread_us + hold.connection_us);
            let operations = operations.into_iter().map(|index| &parts[index]);
            let all = operations
                .chain(faults.iter().copied())
                .chain(parts.iter().filter(overlaps));
            all.cloned().collect()
        };

        let declarations = self.trials.subject.declarations();
        let mut guesses: Vec<Vec<Part>> = Vec::new();
        for (count, only_last_fault) in GUESSES {
            let is_update = |index: &usize| {
                parts[*index]
                    .operation()
                    .is_some_and(|it| !it.is_read(declarations))
            };
            let updates = (0..last).rev().filter(is_update).take(count);
            let first_fault = if only_last_fault {
                faults.len().saturating_sub(1)
            } else {
                0
            };
            guesses.push(guess(
                updates.chain(indexes.iter().copied()).collect(),
                &faults[first_fault..],
            ));
        }
        guesses.push(guess((0..=last).collect(), &faults));

        guesses.retain(|guess| guess.len() < parts.len());
        self.attempt_first(best, &guesses);
    }
}

fn digest(parts: &[Part]) -> Digest {
    let add = |digest: Digest, part: &Part| match part {
        Part::Operation(operation) => digest.then(&(
            operation.at_us,
            operation.thread,
            &operation.key,
            &operation.value,
        )),
        other => digest.then(&format!("{other:?}")),
    };
    parts.iter().fold(Digest::default(), add)
}

/// Returns for how long the run of a candidate is the same as that of `best`, of whose parts it has some.
fn shared_us(best: &[Part], candidate: &[Part]) -> u64 {
    let mut kept = candidate.iter().filter(|it| !it.is_last()).peekable();
    let removed = best
        .iter()
        .filter(|it| !it.is_last())
        .filter(|part| kept.next_if_eq(part).is_none());
    let first_us = removed.map(Part::earliest_us).min();
    if kept.peek().is_some() {
        return 0;
    }
    first_us
        .or(best.iter().map(Part::at_us).max())
        .unwrap_or_default()
}

/// Counts the operations and the faults.
fn count(parts: &[Part]) -> (usize, usize) {
    let operations = parts.iter().filter_map(Part::operation);
    let faults = parts.iter().filter(|part| part.is_fault());
    (operations.count(), faults.count())
}

#[cfg(test)]
mod tests;
