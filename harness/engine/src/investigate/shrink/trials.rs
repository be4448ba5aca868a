//! Runs variants of a failing run's script in parallel.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use tracing::debug;
use tribunal_checkers::Answer;
use tribunal_checkers::transactions::level::Isolation;

use crate::investigate::regression::FailureKind;
use crate::judge::anomaly::Anomaly;
use crate::judge::{RunResult, broken_isolation};
use crate::plan::script::Script;
use crate::subject::{Attempt, Scripted};
use crate::util::log::SHRINKER;

/// The interval at which the calling thread checks whether to stop.
const TICK: Duration = Duration::from_millis(50);

/// The first wait that is tried, and the factor between one and the next.
const WAIT_MIN_US: u64 = 15_000_000;
const WAIT_FACTOR: u64 = 4;

/// The work that a run without a verdict counts as. It has usually reached a time limit.
const ABORTED_WORK: u64 = 100_000;

/// A failing run, and the means to vary it.
pub(crate) struct Trials<'a> {
    pub(crate) subject: &'a dyn Scripted,
    pub(crate) script: Script,
    pub(crate) original: &'a RunResult,
    /// The number of attempts that have begun.
    pub(crate) attempts: AtomicUsize,
    /// A short wait after the faults that is enough to show the failure.
    pub(crate) wait_us: Option<u64>,
}

impl Trials<'_> {
    /// Runs a script, and adds its cost to `work`. Returns `None` if there is no verdict.
    pub(crate) fn run(
        &self,
        script: &Script,
        variation: u64,
        shared_us: u64,
        work: &AtomicU64,
        stop: &dyn Fn() -> bool,
    ) -> Option<(Attempt, RunResult)> {
        let attempt = Attempt {
            number: self.attempts.fetch_add(1, Ordering::Relaxed),
            variation,
            shared_us,
        };
        let run = self
            .subject
            .run_script(self.original, script, attempt, stop);
        work.fetch_add(
            run.as_ref().map_or(ABORTED_WORK, |it| it.feedback.work),
            Ordering::Relaxed,
        );
        Some((attempt, run?.outcomes))
    }

    /// Runs a script, and returns the run if it fails like the original. If there is a short wait, a run with it
    /// comes first, and can reject the script. Only a run with the full wait can accept it.
    pub(crate) fn failing(
        &self,
        script: &Script,
        variation: u64,
        shared_us: u64,
        work: &AtomicU64,
        stop: &dyn Fn() -> bool,
    ) -> Option<(Attempt, RunResult)> {
        let fails = |script: &Script| {
            let run = self.run(script, variation, shared_us, work, stop);
            run.filter(|(_, run)| self.fails_alike(run))
        };
        if let Some(wait_us) = self.wait_us {
            fails(&script.with_wait(wait_us))?;
        }
        fails(script)
    }

    /// Looks for a much shorter wait after the faults with which the original run still fails.
    pub(crate) fn shorten_wait(&mut self, stop: &dyn Fn() -> bool) {
        let RunResult {
            history,
            verdict,
            simulated_us,
            ..
        } = self.original;
        // Runs that do not hang end early anyway.
        let hangs = matches!(Anomaly::of(history, verdict), Some(Anomaly::Stuck { .. }));
        if hangs || !self.subject.has_real_programs() || self.script.healed_us == 0 {
            return;
        }

        let is_worthwhile = |length_us: u64| length_us * WAIT_FACTOR <= *simulated_us;
        let mut wait_us = WAIT_MIN_US;
        while is_worthwhile(self.script.healed_us + wait_us) {
            let Some((_, run)) = self.run(
                &self.script.with_wait(wait_us),
                0,
                0,
                &AtomicU64::new(0),
                stop,
            ) else {
                return;
            };
            if 2 * run.simulated_us > *simulated_us {
                return;
            }
            if self.fails_alike(&run) {
                debug!(target: SHRINKER, wait_us, "shorten the wait");
                self.wait_us = Some(wait_us);
                return;
            }
            wait_us *= WAIT_FACTOR;
        }
    }

    pub(crate) fn violates_the_same(&self, run: &RunResult) -> bool {
        if self.subject.has_real_programs() {
            // Without the update that overwrote it, a write that looked stale may turn out to be lost.
            let symptoms = FailureKind::of_run(run).zip(FailureKind::of_run(self.original));
            return symptoms.is_some_and(|(it, original)| it.is_at_least(&original));
        }
        run.verdict.answer() == Answer::Invalid && run.violated == self.original.violated
    }

    /// Returns whether a run fails for the same reason as the original one.
    pub(crate) fn fails_alike(&self, run: &RunResult) -> bool {
        fn isolation(run: &RunResult) -> Option<Isolation> {
            let mut verdicts = run.verdict.parts.iter().chain([&run.verdict]);
            verdicts.find_map(broken_isolation)
        }

        self.violates_the_same(run) && isolation(run) == isolation(self.original)
    }
}

/// Runs a numbered trial unless it is cancelled, and returns the run if it fails.
type Trial<'a> = dyn Fn(usize, &dyn Fn() -> bool) -> Option<(Attempt, RunResult)> + Sync + 'a;

/// Runs `count` trials, `jobs` at a time, and returns the lowest one that has a result.
pub(crate) fn in_parallel(
    jobs: usize,
    count: usize,
    stop: &dyn Fn() -> bool,
    run: &Trial<'_>,
) -> Option<(usize, (Attempt, RunResult))> {
    let (next, lowest) = (&AtomicUsize::new(0), &AtomicUsize::new(count));
    let is_stopped = &AtomicBool::new(stop());

    thread::scope(|scope| {
        let (sender, receiver) = channel();
        for _ in 0..jobs.min(count) {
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
