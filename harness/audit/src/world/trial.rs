//! Finds out whether virtual time works for a subject for which this is unknown, by making the first run.
//!
//! For example, a server may make a system call that worlds do not support. Its first run then has no result, or no client
//! of `n2` succeeds in it. Only such a limit of the simulation is a reason for real time, where runs cannot be replayed.
//!
//! If a program has failed to leave its world, or one of the user's scripts has failed, the same would happen in real
//! time. Both are reported instead. Any other first run counts like the later ones, even if a checker cannot judge what
//! clients saw.
//!
//! A run that stalls may be bad luck. Real time is tried only if the next seeds stall too.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::PoisonError;
use std::time::Duration;

use tribunal_checkers::verdict::Judgement;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::{LIVENESS, RunResult};
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::subject::{Observed, Subject};
use tribunal_histories::{History, Kind, NodeId, Process};
use tribunal_report::progress::note;
use tribunal_session::files::{WORLD_FILE, read_json, subfolders};
use tribunal_virtual_time::{Blocked, Ending, REFUSED_CALLS};

use super::copies::FreshCopy;
use super::recipe::Recipe;
use super::{Extras, InVirtualTime, NODES, outcomes};
use crate::ending::{NO_DATA, SCRIPTS, STARTUP_SCRIPTS};
use crate::hindrance::REFUSED;
use crate::interference::is_interference;
use crate::neighbours;

/// How long a thread may compute without a system call before its run is given up.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);

/// The number of other seeds that are tried after a stall, and the patience with them.
const PROBES: u64 = 3;
const PROBE_PATIENCE: Duration = Duration::from_secs(2);

/// The folder beside the runs with the logs of the last first run that failed in virtual time.
const FAILED_WORLD: &str = "virtual-time-logs";

/// The first run in virtual time.
pub struct FirstRun {
    observed: Observed,
    fresh_copy: FreshCopy,
}

/// The reason why an audit cannot go on in virtual time.
#[derive(Debug, PartialEq, Eq)]
pub enum Unfit {
    /// A limit of the simulation, which real time does not have.
    Limit(String),
    /// A mistake in the subject, with its remedy.
    Mistake(String),
}

impl FirstRun {
    /// Returns whether the run was unknown without a single success, so that a search would learn nothing.
    pub fn is_hopeless(&self) -> bool {
        let outcomes = &self.observed.outcomes;
        self.has_script_error()
            || outcomes.verdict.answer() == Answer::Unknown && !serves(&outcomes.coverage)
    }

    /// Returns whether one of the user's scripts has failed.
    fn has_script_error(&self) -> bool {
        self.error_of(SCRIPTS).or(self.startup_error()).is_some()
    }

    /// Returns the error of a script that has prevented the run from beginning.
    pub fn startup_error(&self) -> Option<&str> {
        self.error_of(STARTUP_SCRIPTS)
    }

    fn error_of(&self, name: &str) -> Option<&str> {
        let verdict = &self.observed.outcomes.verdict;
        let mut parts = verdict.parts.iter().chain([verdict]);
        parts.find_map(|part| match &part.judgement {
            Judgement::Unknown { why, .. } if part.checker == name => Some(&**why),
            _ => None,
        })
    }
}

impl<E: Subject> InVirtualTime<E> {
    fn first_run(&self, seed: u64, stop: &dyn Fn() -> bool) -> FirstRun {
        let observed = self.run_with(seed, Extras::default(), stop);
        FirstRun {
            observed,
            fresh_copy: self.with_fresh_copy(self.drawn_parameters(seed), |it| it.clone()),
        }
    }

    /// If the first run has stalled, returns one of the next seeds that does not. It does not count.
    fn replace_stalled(&self, run: &FirstRun, stop: &dyn Fn() -> bool) -> Option<Observed> {
        let (seed, verdict) = (run.observed.outcomes.seed, &run.observed.outcomes.verdict);
        if verdict.answer() != Answer::Unknown || !has_stalled(&self.folder, seed) {
            return None;
        }

        let folder = self.attempts_folder(seed);
        let other = (1..=PROBES).find_map(|step| {
            let seed = seed.wrapping_add(step);
            let extras = Extras {
                patience: Some(PROBE_PATIENCE),
                ..Extras::default()
            };
            let run = self.run_and_judge(seed, extras, &folder, stop);
            (!has_stalled(&folder, seed))
                .then(|| run.unwrap_or_else(|why| outcomes::none(seed, why).run))
        });
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(folder);
        other
    }

    /// Makes the run of a seed. Unless `needs_successes`, it only has to begin: clients say nothing about the subject,
    /// or it cannot run in real time.
    ///
    /// # Errors
    ///
    /// If the audit cannot go on in virtual time.
    pub fn try_out(
        &self,
        seed: u64,
        needs_successes: bool,
        stop: &dyn Fn() -> bool,
    ) -> Result<FirstRun, Unfit> {
        let run = self.first_run(seed, stop);
        let other = self.replace_stalled(&run, stop);
        let outcomes = &other.as_ref().unwrap_or(&run.observed).outcomes;
        if stop() || has_flooded(&self.folder, seed) {
            return Ok(run);
        }

        let refused = fs::read_to_string(self.folder.join(REFUSED_CALLS)).unwrap_or_default();
        let signs = Signs {
            has_met_limit: other.is_none()
                && ending_of(&self.folder, seed).is_some_and(|it| is_limit(&it)),
            has_refusals: refused.lines().any(|it| !it.contains(": rdrand: ")),
            blocked: Blocked::read(&self.folder),
            complaint: neighbours::complaint_in(&self.folder.join(seed.to_string())),
            has_script_error: run.has_script_error(),
            needs_successes,
        };
        signs.judge(outcomes).map(|()| run)
    }

    /// Keeps a run until the run of its seed is asked for.
    pub fn keep(&self, run: FirstRun) {
        self.with_fresh_copy(self.drawn_parameters(run.observed.outcomes.seed), |it| {
            *it = run.fresh_copy
        });
        *self.tried.lock().unwrap_or_else(PoisonError::into_inner) = Some(run.observed);
    }
}

/// Moves the logs of a first run out of its `directory`, because the audit starts again in real time. It goes on even if
/// that fails.
pub fn keep_logs(directory: &Path) {
    let mut logs = directory.with_file_name(FAILED_WORLD);
    let is_world = |folder: &PathBuf| read_json(&folder.join(WORLD_FILE))["program"].is_string();
    if !logs.is_symlink() && subfolders(&logs).iter().any(is_world) {
        let _ = fs::remove_dir_all(&logs);
    }

    if logs.symlink_metadata().is_err() && fs::rename(directory.join(NODES), &logs).is_ok() {
        let _ = fs::remove_dir_all(directory);
    } else {
        logs = directory.join(NODES);
    }
    note(&format!(
        "note: switching to real time; the logs from virtual time are in {}",
        logs.display()
    ));
}

/// What a first run has shown besides its verdict.
#[derive(Debug, Default)]
struct Signs {
    /// True if the world has ended at a limit of the simulation.
    has_met_limit: bool,
    /// True if a system call was refused, which programs often do without.
    has_refusals: bool,
    blocked: Blocked,
    /// A line in which a program says that it could not write.
    complaint: Option<String>,
    has_script_error: bool,
    needs_successes: bool,
}

impl Signs {
    /// Decides whether the audit can go on in virtual time.
    fn judge(self, outcomes: &RunResult) -> Result<(), Unfit> {
        let has_begun = outcomes.simulated_us > 0;
        let is_served = serves(&outcomes.coverage);
        let is_one_sided = is_one_sided(&outcomes.history);
        let silent = silent_node(&outcomes.coverage).filter(|_| self.needs_successes);
        let why = match &outcomes.verdict.judgement {
            Judgement::Unknown { why, .. }
                if outcomes.verdict.checker == REFUSED && self.needs_successes =>
            {
                return Err(Unfit::Limit(why.clone()));
            }
            Judgement::Unknown { why, .. } if is_interference(why) || why.starts_with(NO_DATA) => {
                return Ok(());
            }
            Judgement::Unknown { why, .. }
                if !has_begun || self.needs_successes && !was_complete(&outcomes.verdict) =>
            {
                why.clone()
            }
            Judgement::Unknown { why, .. } if self.needs_successes && !is_served => why.clone(),
            Judgement::Invalid { .. } => return Ok(()),
            _ if is_one_sided && !self.blocked.paths.is_empty() => {
                "only one kind of operation has succeeded".to_owned()
            }
            _ => match silent {
                Some(node) => format!("no client of {node} succeeded in virtual time"),
                None => return Ok(()),
            },
        };

        if self.has_met_limit && !self.has_script_error {
            return Err(Unfit::Limit(why));
        }
        match neighbours::advice(&self.blocked, self.complaint.as_deref()) {
            // Nodes that serve have done without whatever they wanted outside.
            Some(_) if is_served && !is_one_sided => Ok(()),
            Some(advice) => Err(Unfit::Mistake(format!("{why}\n{advice}"))),
            None if self.has_refusals && !self.has_script_error => Err(Unfit::Limit(why)),
            None if has_begun || self.has_script_error => Ok(()),
            None => Err(Unfit::Mistake(format!("{why}\n{}", neighbours::WAY_OUT))),
        }
    }
}

fn is_limit(ending: &Ending) -> bool {
    !matches!(ending, Ending::Exited { .. } | Ending::TimeLimit)
}

/// Returns whether clients have tried several kinds of operations, but only one of them works, such as reads.
fn is_one_sided(history: &History) -> bool {
    count_kinds(history, Kind::Invoke) > 1 && count_kinds(history, Kind::Ok) == 1
}

/// Counts the different operations of clients that have an event of this kind.
pub(super) fn count_kinds(history: &History, kind: Kind) -> usize {
    let events = history
        .records()
        .filter(|it| it.kind == kind && matches!(it.process, Process::Client(_)));
    BTreeSet::from_iter(events.map(|it| it.function)).len()
}

fn serves(covered: &Coverage) -> bool {
    covered
        .nodes
        .values()
        .any(|operations| operations.all.ok > 0)
}

fn ending_of(parent: &Path, seed: u64) -> Option<Ending> {
    let recipe = Recipe::read(&parent.join(seed.to_string())).ok()?;
    Some(recipe.outcome?.ending)
}

fn has_stalled(parent: &Path, seed: u64) -> bool {
    matches!(ending_of(parent, seed), Some(Ending::Computes { .. }))
}

/// Returns whether the run reached its limit of work. Real time would only hide that.
fn has_flooded(parent: &Path, seed: u64) -> bool {
    ending_of(parent, seed).is_some_and(|it| it.as_busy().is_some())
}

/// Returns whether the run went on until its recovery was judged. A system that does not recover would not in real time
/// either.
fn was_complete(verdict: &Verdict) -> bool {
    verdict.parts.iter().any(|part| part.checker == LIVENESS)
}

/// Returns the first node whose clients never succeeded.
pub(super) fn silent_node(covered: &Coverage) -> Option<NodeId> {
    let mut nodes = covered.nodes.iter();
    let silent = nodes.find(|(_, operations)| operations.all.ok == 0 && !operations.is_standby);
    silent.map(|(node, _)| *node)
}
