//! Runs the seeds of a test in parallel until one fails, and concludes from them.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use tribunal_checkers::{Answer, Spec};
use tribunal_engine::coverage::outcomes;
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::nemesis::{Capability, Family, Selection};

use super::covered::Covered;
use super::plan::Plan;
use super::ran::Ran;
use super::story;
use crate::testing::{Failure, Reason};

/// One seed in this many is run twice, and both runs must be the same.
const TWICE_EVERY: u64 = 16;

/// After this many undecided runs no other begins. Each would take as long, and the answer would be the same.
const UNDECIDED_MAX: usize = 3;

/// Runs a seed, or what was kept of it.
#[cfg(madsim)]
pub(super) use super::world::run as run_seed;

/// Runs nothing: the plan was refused.
#[cfg(not(madsim))]
pub(super) fn run_seed<S: Spec>(_: &Plan<S>, _: u64, _: Option<&super::plan::Kept>) -> Ran {
    unreachable!("without madsim the plan is refused")
}

/// The runs that are over.
#[derive(Debug, Default)]
struct Swept {
    covered: Covered,
    /// The first seed that fails.
    failing: Option<(u64, Ran)>,
    /// The first seed whose second run differed, with both.
    differing: Option<(u64, [Ran; 2])>,
    /// The reasons why runs were not decided.
    undecided: Vec<(u64, String)>,
    /// The last reason why an operation had no result.
    error: Option<String>,
    /// True if a node has written to a disk that can lose something.
    has_disk: bool,
}

/// Runs all seeds of a plan that was checked.
pub(super) fn run<S: Spec>(
    plan: &Plan<S>,
    seeds: Range<u64>,
    trace_dir: Option<&Path>,
) -> Result<Covered, Failure> {
    let (next, is_enough) = (AtomicU64::new(seeds.start), AtomicBool::new(false));
    let swept = Mutex::new(Swept::default());
    let work = || {
        while !is_enough.load(Ordering::Relaxed) {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if !seeds.contains(&seed) {
                break;
            }
            let ran = run_seed(plan, seed, None);
            let again = seed
                .is_multiple_of(TWICE_EVERY)
                .then(|| run_seed(plan, seed, None));

            let mut swept = swept.lock().unwrap_or_else(PoisonError::into_inner);
            swept.add(seed, ran, again);
            is_enough.fetch_or(swept.is_enough(), Ordering::Relaxed);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });

    let swept = swept.into_inner().unwrap_or_else(PoisonError::into_inner);
    swept.conclude(plan, trace_dir)
}

impl Swept {
    fn add(&mut self, seed: u64, ran: Ran, again: Option<Ran>) {
        self.covered.add(&ran);
        self.has_disk |= ran.has_disk;
        self.error = ran.error.clone().or(self.error.take());
        if let Some(again) = again {
            let is_first = self
                .differing
                .as_ref()
                .is_none_or(|(first, _)| seed < *first);
            if again.digest == ran.digest {
                self.covered.repeated += 1;
            } else if is_first {
                self.differing = Some((seed, [ran.clone(), again]));
            }
        }

        // Several seeds may fail before the sweep ends. The least is told, so that the test says the same each time.
        match ran.verdict.answer() {
            Answer::Invalid if self.failing.as_ref().is_none_or(|(first, _)| seed < *first) => {
                self.failing = Some((seed, ran));
            }
            Answer::Unknown => {
                let why = ran.verdict.sentences.into_iter().next();
                self.undecided.push((seed, why.unwrap_or_default()));
            }
            Answer::Invalid | Answer::Valid => {}
        }
    }

    /// Returns whether no other seed needs to be run.
    fn is_enough(&self) -> bool {
        self.failing.is_some() || self.differing.is_some() || self.undecided.len() >= UNDECIDED_MAX
    }

    fn conclude<S: Spec>(
        self,
        plan: &Plan<S>,
        trace_dir: Option<&Path>,
    ) -> Result<Covered, Failure> {
        let unknown = |why: String| Err(Failure::new(Reason::Unknown, format!(" UNKNOWN  {why}")));
        let operations = self.covered.operations;
        let error = self
            .error
            .map(|error| format!("; the last one said: {error}"));

        if let Some((seed, runs)) = self.differing {
            return Err(story::not_deterministic(seed, &runs));
        }
        match self.failing {
            // Where nothing ever worked, the test is more likely to be wrong than what it tests.
            Some((_, ran)) if ran.violated() == Some(LIVENESS) && operations.ok == 0 => {}
            Some((seed, ran)) => return Err(story::of(plan, seed, ran, trace_dir)),
            None => {}
        }
        if operations.ok == 0 {
            let (outcomes, error) = (outcomes(operations), error.unwrap_or_default());
            return unknown(format!("no operation succeeded: {outcomes}{error}"));
        }
        if let Some((seed, why)) = self.undecided.first() {
            return unknown(format!("{why}   seed {seed}"));
        }
        match missing_faults(&plan.faults, &self.covered, self.has_disk) {
            Some(why) => unknown(why),
            None => Ok(self.covered),
        }
    }
}

/// Says which faults were asked for and never struck.
fn missing_faults(faults: &Selection, covered: &Covered, has_disk: bool) -> Option<String> {
    let advice = "run more seeds, or more operations in each";
    if !matches!(faults, Selection::None) && covered.faults.is_empty() {
        return Some(format!("faults were asked for, and none struck: {advice}"));
    }
    let families = faults.families();
    let is_for_disks = |family: &&&Family| {
        let mut needs = family.needs.iter();
        needs.any(|need| [Capability::Disk, Capability::Space].contains(need))
    };
    if let Some(family) = families.iter().find(is_for_disks).filter(|_| !has_disk) {
        let name = family.name;
        return Some(format!(
            "no fault of `{name}` struck: no node has written to a file of `tribunal_simulator::asynchronous::fs`"
        ));
    }
    let has_struck = |kind: &&str| covered.faults.contains_key(*kind);
    let mut missing = families
        .iter()
        .filter(|family| !family.strikes.iter().any(has_struck));
    let missing = missing.next()?;
    Some(format!("no fault of `{}` struck: {advice}", missing.name))
}
