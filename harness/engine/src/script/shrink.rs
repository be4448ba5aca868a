//! Shrinks a run by removing operations and faults from its script.
//!
//! For example, a run had 400 operations and three partitions, and a read was stale. The checker names a write and two
//! reads. The first guess is these three operations with the last partition, and it fails too.
//! [Delta debugging](crate::delta) then removes the first read, which leaves two operations and one fault.
//!
//! Candidates run on all cores. The result does not depend on the number of cores.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_checkers::transactions::level::Isolation;

use super::{Attempt, Part, Script, Scripted};
use crate::anomaly::involved;
use crate::delta::DeltaDebugging;
use crate::judge::{Outcomes, broken_isolation};
use crate::shrinking::{LesserRun, Shrinking};

/// How often the calling thread checks whether to stop.
const TICK: Duration = Duration::from_millis(50);

/// For each first guess: how many of the last updates it keeps, and whether it keeps only the last fault. A value that
/// was wrongly read was usually written shortly before.
const GUESSES: [(usize, bool); 5] = [(0, true), (0, false), (8, true), (8, false), (32, false)];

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

struct Shrinker<'a> {
    subject: &'a dyn Scripted,
    script: &'a Script,
    original: &'a Outcomes,
    /// True if the failure is about operations, so that a script without any need not be tried.
    needs_operations: bool,
    stop: &'a dyn Fn() -> bool,
    progress: &'a dyn Fn(ShrinkProgress),
    state: ShrinkProgress,
    /// The variation that failed last. It is tried first.
    variation: u64,
    /// How many attempts have begun.
    attempts: AtomicUsize,
}

struct Failing {
    parts: Vec<Part>,
    /// `None` for the original run.
    run: Option<(Attempt, Outcomes)>,
}

/// Shrinks a failing run until it is minimal or `stop` returns true. Returns `None` if no smaller run failed.
pub fn shrink(
    subject: &dyn Scripted,
    original: &Outcomes,
    stop: &dyn Fn() -> bool,
    progress: &dyn Fn(ShrinkProgress),
) -> Option<(Outcomes, Shrinking)> {
    let script = subject.script(original)?;
    let parts = script.parts();
    let (operations, faults) = count(&parts);
    let culprits = culprits(original);
    let mut shrinker = Shrinker {
        subject,
        script: &script,
        original,
        needs_operations: !culprits.is_empty(),
        stop,
        progress,
        state: ShrinkProgress {
            operations,
            faults,
            tried: 0,
        },
        variation: 0,
        attempts: AtomicUsize::new(0),
    };

    let mut best = Failing { parts, run: None };
    shrinker.attempt_first(&mut best, &guesses(&script, &culprits));
    let minimal = shrinker.without_runs(&mut best);

    let command = subject.keep(
        original.seed,
        best.run.as_ref().map(|(attempt, _)| *attempt),
    );
    let (_, run) = best.run?;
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
    Some((run, shrinking))
}

impl DeltaDebugging for Shrinker<'_> {
    type Step = Part;
    type Failing = Failing;

    fn steps(failing: &Failing) -> &[Part] {
        &failing.parts
    }

    fn is_stopped(&self) -> bool {
        self.state.tried >= self.subject.attempts_max() || (self.stop)()
    }

    fn batch_size(&self) -> usize {
        // With more candidates than cores, a core need not wait for the slowest run of a batch.
        4 * cores()
    }

    fn fails(&mut self, parts: &[Part]) -> Option<Failing> {
        self.first_failing(&[parts.to_vec()])
            .map(|(_, failing)| failing)
    }

    fn attempt_first(&mut self, best: &mut Failing, candidates: &[Vec<Part>]) -> Option<usize> {
        let found = self.first_failing(candidates).map(|(index, failing)| {
            *best = failing;
            index
        });

        (self.state.operations, self.state.faults) = count(&best.parts);
        (self.progress)(self.state);
        found
    }
}

impl Shrinker<'_> {
    /// Runs candidates in parallel, and returns the first one that fails. Runs of later candidates are cancelled.
    fn first_failing(&mut self, candidates: &[Vec<Part>]) -> Option<(usize, Failing)> {
        let others = (0..self.subject.variations()).filter(|other| *other != self.variation);
        let variations: Vec<_> = [self.variation].into_iter().chain(others).collect();
        let is_useful = |index: &usize| !self.needs_operations || count(&candidates[*index]).0 > 0;
        let trials = (0..candidates.len()).filter(is_useful);
        let trials =
            trials.flat_map(|index| variations.iter().map(move |variation| (index, *variation)));
        let left = self.subject.attempts_max() - self.state.tried;
        let trials: Vec<_> = trials.take(left).collect();

        let (subject, script, original, attempts) =
            (self.subject, self.script, self.original, &self.attempts);
        let found = first_in_parallel(trials.len(), self.stop, &|trial, cancelled| {
            let (index, variation) = trials[trial];
            let number = attempts.fetch_add(1, Ordering::Relaxed);
            let attempt = Attempt { number, variation };
            let run = subject.run_script(
                original,
                &script.with(&candidates[index]),
                attempt,
                cancelled,
            )?;
            fails_like(&run, original).then_some((attempt, run))
        });

        // Cancelled runs are not counted, so the count is the same on every machine.
        self.state.tried += found.as_ref().map_or(trials.len(), |(trial, _)| trial + 1);
        let (trial, run) = found?;
        let (index, variation) = trials[trial];
        self.variation = variation;
        let parts = candidates[index].clone();
        Some((
            index,
            Failing {
                parts,
                run: Some(run),
            },
        ))
    }
}

/// Runs a numbered trial unless it is cancelled, and returns the run if it fails.
type Trial<'a> = dyn Fn(usize, &dyn Fn() -> bool) -> Option<(Attempt, Outcomes)> + Sync + 'a;

/// Runs `count` trials on all cores, and returns the lowest one that has a result.
fn first_in_parallel(
    count: usize,
    stop: &dyn Fn() -> bool,
    run: &Trial<'_>,
) -> Option<(usize, (Attempt, Outcomes))> {
    let (next, lowest) = (&AtomicUsize::new(0), &AtomicUsize::new(count));
    let is_stopped = &AtomicBool::new(stop());

    thread::scope(|scope| {
        let (sender, receiver) = channel();
        for _ in 0..cores().min(count) {
            let sender = sender.clone();
            scope.spawn(move || {
                loop {
                    let trial = next.fetch_add(1, Ordering::Relaxed);
                    let is_cancelled = || {
                        is_stopped.load(Ordering::Relaxed)
                            || lowest.load(Ordering::Relaxed) <= trial
                    };
                    if is_cancelled() {
                        return;
                    }
                    if let Some(result) = run(trial, &is_cancelled) {
                        lowest.fetch_min(trial, Ordering::Relaxed);
                        // The receiver outlives the workers.
                        let _ = sender.send((trial, result));
                    }
                }
            });
        }
        drop(sender);

        let mut results = Vec::new();
        loop {
            match receiver.recv_timeout(TICK) {
                Ok(result) => results.push(result),
                Err(RecvTimeoutError::Timeout) => is_stopped.store(stop(), Ordering::Relaxed),
                Err(RecvTimeoutError::Disconnected) => {
                    return results.into_iter().min_by_key(|(trial, _)| *trial);
                }
            }
        }
    })
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Counts the operations and the faults.
fn count(parts: &[Part]) -> (usize, usize) {
    let operations = parts
        .iter()
        .filter(|part| matches!(part, Part::Operation(_)))
        .count();
    let faults = parts.iter().filter(|part| matches!(part, Part::Fault(_)));
    (operations, faults.count())
}

/// Returns whether a run fails for the same reason as the original one.
fn fails_like(run: &Outcomes, original: &Outcomes) -> bool {
    fn isolation(run: &Outcomes) -> Option<Isolation> {
        run.verdict
            .parts
            .iter()
            .chain([&run.verdict])
            .find_map(broken_isolation)
    }

    run.verdict.answer() == Answer::Invalid
        && run.violated == original.violated
        && isolation(run) == isolation(original)
}

/// Returns the indexes of the operations in the counterexample, among all operations of the run.
fn culprits(run: &Outcomes) -> Vec<usize> {
    let involved = involved(&run.history, &run.verdict);
    let invocations = run.history.invocations().enumerate();
    let culprits = invocations.filter(|(_, invoked)| involved.contains(invoked));
    culprits.map(|(index, _)| index).collect()
}

/// Returns candidates that are likely to fail, smallest first. Each has the operations of the counterexample, and some
/// of the updates and faults before them. The last one has everything up to that point.
fn guesses(script: &Script, culprits: &[usize]) -> Vec<Vec<Part>> {
    let Some(&last) = culprits
        .last()
        .filter(|last| **last < script.operations.len())
    else {
        return Vec::new();
    };
    let until_us = script.operations[last].at_us;
    let faults: Vec<_> = script
        .fault_starts()
        .filter(|start| script.faults[*start].0 <= until_us)
        .collect();
    let guess = |operations: BTreeSet<usize>, faults: &[usize]| {
        let operations = operations.into_iter().map(Part::Operation);
        let since_us = faults.first().map_or(0, |first| script.faults[*first].0);
        let holds = (0..script.holds.len()).filter(|index| {
            let hold = &script.holds[*index];
            let end_us = hold.within_us.1 + hold.thread_us.max(hold.connection_us);
            hold.within_us.0 <= until_us && since_us <= end_us
        });
        operations
            .chain(faults.iter().copied().map(Part::Fault))
            .chain(holds.map(Part::Hold))
            .collect()
    };

    let mut guesses: Vec<Vec<Part>> = Vec::new();
    for (count, only_last_fault) in GUESSES {
        let updates = (0..last)
            .rev()
            .filter(|index| script.operations[*index].is_update());
        let operations = updates.take(count).chain(culprits.iter().copied());
        let first_fault = if only_last_fault {
            faults.len().saturating_sub(1)
        } else {
            0
        };
        guesses.push(guess(operations.collect(), &faults[first_fault..]));
    }
    guesses.push(guess((0..=last).collect(), &faults));

    let whole = script.parts().len();
    guesses.retain(|guess| guess.len() < whole);
    guesses.dedup();
    guesses
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tribunal_checkers::{Counterexample, Judgement, Verdict};
    use tribunal_histories::{History, Value};

    use super::*;
    use crate::nemesis::{Fault, Grudge};
    use crate::script::ScriptedOperation;

    /// Forty writes and three partitions. A run fails if the function says so.
    struct Fake(fn(&Script, u64) -> bool);

    fn failing_run() -> Outcomes {
        let counterexample = Counterexample::Cluster {
            step: 0,
            nodes: Vec::new(),
        };
        let verdict = Verdict::new("stale", Judgement::Invalid { counterexample }, Vec::new());
        Outcomes {
            violated: "stale".to_owned(),
            ..Outcomes::new(7, History::default(), verdict)
        }
    }

    impl Scripted for Fake {
        fn script(&self, _: &Outcomes) -> Option<Script> {
            let write = |number: i64| ScriptedOperation {
                at_us: 1_000 * number as u64,
                thread: number as usize % 4,
                function: "write".to_owned(),
                key: Value::Nil,
                value: number.into(),
                is_last: false,
            };
            let partition = |at_us| {
                [
                    (at_us, Fault::Partition(Grudge::default())),
                    (at_us + 9_000, Fault::Heal),
                ]
            };
            Some(Script {
                operations: (0..40).map(write).collect(),
                holds: Vec::new(),
                faults: [1_000, 11_000, 21_000]
                    .into_iter()
                    .flat_map(partition)
                    .collect(),
            })
        }

        fn run_script(
            &self,
            _: &Outcomes,
            script: &Script,
            attempt: Attempt,
            _: &dyn Fn() -> bool,
        ) -> Option<Outcomes> {
            self.0(script, attempt.variation).then(failing_run)
        }

        fn variations(&self) -> u64 {
            3
        }
    }

    #[test]
    fn only_the_needed_operations_and_faults_remain() {
        let subject = Fake(|script, variation| {
            let has = |number: i64| {
                script
                    .operations
                    .iter()
                    .any(|operation| operation.value == Value::Int(number))
            };
            let times: Vec<_> = script.faults.iter().map(|(at_us, _)| *at_us).collect();
            has(5)
                && has(17)
                && times.contains(&11_000)
                && times.contains(&20_000)
                && variation == 2
        });

        let (_, shrinking) = shrink(&subject, &failing_run(), &|| false, &|_| {}).unwrap();

        assert!(shrinking.minimal);
        assert_eq!((shrinking.from, shrinking.to), (40, 2));
        assert_eq!(shrinking.run.unwrap().faults, (3, 1));
    }

    #[test]
    fn stopping_keeps_the_smallest_run_so_far() {
        let subject = Fake(|script, _| script.operations.len() >= 10);
        let left = Cell::new(40);

        let shrunk = shrink(&subject, &failing_run(), &|| left.get() < 40, &|progress| {
            left.set(progress.operations)
        });

        let (_, shrinking) = shrunk.unwrap();
        assert!(
            !shrinking.minimal && (11..40).contains(&shrinking.to),
            "{shrinking:?}"
        );
    }
}
