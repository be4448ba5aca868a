//! Finds a smaller run that fails for the same reason, by leaving out operations and faults as long as the rest still
//! fails.
//!
//! For example, a run had 400 operations and three cuts, and a read was stale. The checker names a write and two reads
//! that contradict each other. So the first guess is these three operations with one cut, which also fails. Without the
//! first read, it still fails. Without the write, the other read or the cut, it does not. So two operations and a cut
//! remain.
//!
//! Each guess has its own world, so they run on all processors.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;

use tribunal_checkers::Answer;
use tribunal_checkers::verdict::Judgement;
use tribunal_engine::culprits::culprits;
use tribunal_engine::judge::{Outcomes, broken_isolation};
use tribunal_engine::quantity::counted;
use tribunal_report::pages::picture::JudgedHistory;

use super::attempts::Attempt;
use super::processes::TICK;
use super::script::Script;

/// Makes the run of a script. Returns `None` if it was stopped before its end.
pub(super) type RunOf<'a> = dyn Fn(&Script, &dyn Fn() -> bool) -> Option<Attempt> + Sync + 'a;

/// See the [module](self).
pub(super) struct Shrinker<'a> {
    pub(super) run: &'a RunOf<'a>,
    /// The original failing run.
    pub(super) like: &'a Outcomes,
    pub(super) stop: &'a dyn Fn() -> bool,
    /// Receives messages about the progress.
    pub(super) tell: &'a dyn Fn(&str),
    pub(super) tried: usize,
}

/// The smallest failing run so far.
pub(super) struct Smallest {
    pub(super) script: Script,
    pub(super) run: Attempt,
    /// True if nothing more can be left out.
    pub(super) is_minimal: bool,
}

impl Shrinker<'_> {
    /// Reduces a failing run as long as time remains. Returns `None` if no smaller run fails.
    pub(super) fn shrink(&mut self, whole: &Script) -> Option<Smallest> {
        let (mut script, mut smallest, mut is_minimal) = (whole.clone(), None, false);
        let mut lesser = guesses(whole, self.like);
        let mut size = whole.len();
        while !(self.stop)() {
            if let Some((place, run)) = self.first_failing(&lesser) {
                script = lesser.swap_remove(place);
                smallest = Some(run);
                let operations = counted(script.operations.len() as u64, "operation");
                let faults = counted(script.fault_starts().len() as u64, "fault");
                (self.tell)(&format!("it fails with {operations} and {faults} too"));
            } else if size <= 1 {
                is_minimal = !(self.stop)();
                break;
            } else {
                size /= 2;
            }
            // First leave out halves, then quarters, and so on down to single operations and faults.
            size = size.min(script.len().div_ceil(2)).max(1);
            lesser = script.without_runs_of(size);
        }

        smallest.map(|run| Smallest {
            script,
            run,
            is_minimal,
        })
    }

    /// Returns the first of these scripts that fails for the same reason, with its run. The runs of later scripts are
    /// stopped.
    fn first_failing(&mut self, scripts: &[Script]) -> Option<(usize, Attempt)> {
        let jobs = thread::available_parallelism().map_or(1, usize::from);
        let (next, found) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        let (is_over, run, like) = (AtomicBool::new(false), self.run, self.like);
        let (send, ended) = channel();
        let work = |send: Sender<(usize, Option<Attempt>)>| {
            let (next, found, is_over) = (&next, &found, &is_over);
            move || loop {
                let place = next.fetch_add(1, Ordering::Relaxed);
                let is_obsolete =
                    || is_over.load(Ordering::Relaxed) || found.load(Ordering::Relaxed) < place;
                let Some(script) = scripts.get(place).filter(|_| !is_obsolete()) else {
                    return;
                };
                let failing =
                    run(script, &is_obsolete).filter(|run| fails_like(&run.outcomes, like));
                if failing.is_some() {
                    found.fetch_min(place, Ordering::Relaxed);
                }
                // The receiver exists until all runs have ended.
                let _ = send.send((place, failing));
            }
        };

        thread::scope(|scope| {
            (0..jobs.min(scripts.len())).for_each(|_| drop(scope.spawn(work(send.clone()))));
            drop(send);
            let mut first: Option<(usize, Attempt)> = None;
            loop {
                match ended.recv_timeout(TICK) {
                    Ok((place, failing)) => {
                        self.tried += 1;
                        let is_first = first.as_ref().is_none_or(|(before, _)| place < *before);
                        let failing = failing.filter(|_| is_first);
                        first = failing.map(|run| (place, run)).or(first);
                        (self.tell)(&format!(
                            "shrinking seed {}: {} tried",
                            like.seed, self.tried
                        ));
                    }
                    Err(RecvTimeoutError::Timeout) if (self.stop)() => {
                        is_over.store(true, Ordering::Relaxed);
                    }
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return first,
                }
            }
        })
    }
}

/// Returns whether a run fails for the same reason as another.
fn fails_like(outcomes: &Outcomes, like: &Outcomes) -> bool {
    let broken = |outcomes: &Outcomes| {
        let parts = outcomes.verdict.parts.iter();
        parts.chain([&outcomes.verdict]).find_map(broken_isolation)
    };
    outcomes.verdict.answer() == Answer::Invalid
        && outcomes.violated == like.violated
        && broken(outcomes) == broken(like)
}

/// How many of the last updates each guess keeps, and whether it keeps only the last fault. A value that was wrongly
/// read was usually written shortly before.
const LEFT: [(usize, bool); 5] = [(0, true), (0, false), (8, true), (8, false), (32, false)];

/// Returns smaller scripts that may fail in the same way, beginning with the smallest. They contain the contradicting
/// operations, and some of the updates and faults before these. The last one contains all operations and faults up to
/// that point.
fn guesses(script: &Script, failing: &Outcomes) -> Vec<Script> {
    let wrong = contradicting(failing);
    let Some(last) = wrong
        .last()
        .copied()
        .filter(|last| *last < script.operations.len())
    else {
        return Vec::new();
    };
    let until_us = script.operations[last].at_us;
    let mut fault_starts = script.fault_starts();
    fault_starts.retain(|place| script.faults[*place].0 <= until_us);
    let last_start = &fault_starts[fault_starts.len().saturating_sub(1)..];

    let updates = (0..last)
        .rev()
        .filter(|place| script.operations[*place].is_update());
    let updates: Vec<usize> = updates.collect();
    let some = LEFT.map(|(count, is_last_fault)| {
        let before = updates.iter().take(count).copied();
        let kept: BTreeSet<usize> = before.chain(wrong.iter().copied()).collect();
        let fault_starts = if is_last_fault {
            last_start
        } else {
            &*fault_starts
        };
        script.with(&kept.into_iter().collect::<Vec<_>>(), fault_starts)
    });
    let all: Vec<usize> = (0..=last).collect();
    let mut guesses: Vec<Script> = some
        .into_iter()
        .chain([script.with(&all, &fault_starts)])
        .collect();
    guesses.dedup();
    guesses
}

/// Returns the positions of the operations that show the error, among all operations of the run.
fn contradicting(outcomes: &Outcomes) -> Vec<usize> {
    let history = &outcomes.history;
    let wrong = JudgedHistory::of_run("", history, &outcomes.verdict);
    let Some(Judgement::Invalid { counterexample }) = wrong.map(|wrong| &wrong.verdict.judgement)
    else {
        return Vec::new();
    };
    let invoked = culprits(history, counterexample);
    let operations = history.operations().enumerate();
    let wrong = operations.filter(|(_, operation)| invoked.contains(&operation.invoked));
    wrong.map(|(place, _)| place).collect()
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use tribunal_engine::nemesis::{Fault, Grudge};
    use tribunal_histories::Value;

    use super::super::outcomes;
    use super::super::script::ScriptedOperation;
    use super::*;
    use crate::ending::invalid;

    /// Returns a run that is either wrong or has no result.
    fn run(is_wrong: bool) -> Outcomes {
        let mut outcomes = outcomes::none(7, "nothing".to_owned());
        if is_wrong {
            outcomes.verdict = invalid("stale", Vec::new(), vec!["a read was stale".to_owned()]);
            outcomes.violated = "stale".to_owned();
        }
        outcomes
    }

    /// Returns a script with four clients that write the numbers up to 40, and with three cuts.
    fn script() -> Script {
        let write = |number: i64| {
            ScriptedOperation::new(1_000 * number as u64, number as usize % 4, number)
        };
        let cut = |at_us| {
            [
                (at_us, Fault::Partition(Grudge::default())),
                (at_us + 9_000, Fault::Heal),
            ]
        };
        Script {
            operations: (0..40).map(write).collect(),
            faults: [1_000, 11_000, 21_000].into_iter().flat_map(cut).collect(),
        }
    }

    #[test]
    fn what_a_failure_does_not_need_is_left_out() {
        let fails = |script: &Script| {
            let has = |number: i64| {
                let mut operations = script.operations.iter();
                operations.any(|operation| operation.value == Value::Int(number))
            };
            has(5) && has(17) && script.faults.iter().any(|(at_us, _)| *at_us == 11_000)
        };
        let run_of = |script: &Script, _: &dyn Fn() -> bool| {
            let folder = PathBuf::new();
            Some(Attempt {
                outcomes: run(fails(script)),
                folder,
            })
        };
        let like = run(true);
        let mut shrinker = Shrinker {
            run: &run_of,
            like: &like,
            stop: &|| false,
            tell: &|_| {},
            tried: 0,
        };

        let Smallest {
            script, is_minimal, ..
        } = shrinker.shrink(&script()).unwrap();

        assert!(is_minimal && fails(&script));
        assert_eq!(
            (script.operations.len(), script.faults.len()),
            (2, 2),
            "{script:?}"
        );
        assert!(shrinker.tried < 60, "{}", shrinker.tried);
    }

    #[test]
    fn whoever_stops_it_has_the_smallest_so_far() {
        let run_of = |script: &Script, _: &dyn Fn() -> bool| {
            let outcomes = run(script.operations.len() >= 10);
            let folder = PathBuf::new();
            Some(Attempt { outcomes, folder })
        };
        let (like, told) = (run(true), AtomicUsize::new(0));
        let stop = || told.load(Ordering::Relaxed) >= 1;
        let tell = |_: &str| {
            told.fetch_add(1, Ordering::Relaxed);
        };
        let mut shrinker = Shrinker {
            run: &run_of,
            like: &like,
            stop: &stop,
            tell: &tell,
            tried: 0,
        };
        let smallest = shrinker.shrink(&script()).unwrap();
        assert!(!smallest.is_minimal && smallest.script.len() < script().len());
    }
}
