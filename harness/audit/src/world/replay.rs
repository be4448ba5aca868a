//! Repeats a whole run from its recipe.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_engine::run::events::{TIMELINE_VERSION, Timeline};
use tribunal_engine::util::command;
use tribunal_engine::util::log;
use tribunal_histories::{EventRecord, History, NodeId, Value, file};
use tribunal_report::directory::refuse_newer;
use tribunal_report::exit::Failure;
use tribunal_virtual_time::machine::Lack;
use tribunal_virtual_time::{Difference, Ending, FIRST_DIFFERENCE, machine_lacks};

use super::inputs::LISTING;
use super::outcomes::{self, JudgedRun};
use super::processes::{LOG, run_and_judge};
use super::recipe::Recipe;
use crate::platform::hosts::node_on;
use crate::{Sources, timeline};

/// A run that was repeated.
#[derive(Debug)]
pub struct Replay {
    pub judged: JudgedRun,
    pub calls: u64,
    /// Whether every system call was the same, at the same time and with the same result. `None` if the run was
    /// stopped.
    pub is_identical: Option<bool>,
    /// The first call that differs, with the node that made it, if the recording has checksums.
    pub difference: Option<(Difference, Option<NodeId>)>,
    /// The variables and files that the run depends on and that have changed.
    pub changes: Vec<String>,
    pub has_changed_files: bool,
}

/// Repeats the run whose recipe is in a folder.
pub fn replay(folder: &Path, stop: &dyn Fn() -> bool) -> Result<Replay, Failure> {
    let recipe = Recipe::read(folder)?;
    let mut again = recipe.clone();
    // If this world has no outcome, that of the original run must not stand for it.
    again.outcome = None;
    let has_changed_files = recipe.has_changed_files();
    if has_changed_files {
        again.forget_fresh_copy();
    }

    let (judged, difference) = in_scratch(&recipe, |scratch| {
        again.hide_foreign_home(&scratch.with_file_name("home"));
        let judged = run_and_judge(&mut again, scratch, stop);
        let text = fs::read(scratch.with_file_name(FIRST_DIFFERENCE)).unwrap_or_default();
        (judged, serde_json::from_slice::<Difference>(&text).ok())
    })?;
    let (judged, outcome) = match (judged, &again.outcome) {
        (Ok(judged), Some(outcome)) => (judged, outcome),
        // The world did not reach its end, which may be just what the original run did.
        (Err(why), Some(outcome)) => (outcomes::none(recipe.seed, why), outcome),
        (Err(why), None) => return Err(Failure::unavailable(why)),
        (Ok(_), None) => unreachable!("a judged run has an outcome"),
    };
    let then = recipe.outcome.as_ref();
    let is_identical = then.map(|then| then.digest == outcome.digest);
    let mut changes = recipe.changed(is_identical == Some(true));
    if is_identical != Some(false) {
        // Most programs never list their folders.
        changes.retain(|it| !Path::new(it).ends_with(LISTING));
    }
    Ok(Replay {
        judged,
        calls: outcome.calls,
        is_identical,
        difference: difference.map(|difference| {
            let node = node_on(difference.host);
            (difference, node)
        }),
        has_changed_files,
        changes,
    })
}

/// Returns the timeline of the run whose recipe is in a folder. The first time, this repeats the run with a journal.
pub fn timeline(folder: &Path, stop: &dyn Fn() -> bool) -> Result<Timeline, Failure> {
    timeline_with(folder, None, stop)
}

/// Does the same with the `sources` of the audit that has made the run, if that is this process.
pub(super) fn timeline_with(
    folder: &Path,
    sources: Option<&Sources>,
    stop: &dyn Fn() -> bool,
) -> Result<Timeline, Failure> {
    if let Ok(stored) = timeline::read(folder) {
        return Ok(stored);
    }
    refuse_newer::<TIMELINE_VERSION>(&folder.join(timeline::FILE))?;

    let recipe = Recipe::read(folder)?;
    let mut again = recipe.clone();
    again.listens = true;
    if let Some(sources) = sources {
        again.sources = sources.clone();
    }
    let made = in_scratch(&recipe, |scratch| {
        again.hide_foreign_home(&scratch.with_file_name("home"));
        run_and_judge(&mut again, scratch, stop)?;
        let digest = |recipe: &Recipe| recipe.outcome.as_ref().map(|it| it.digest.clone());
        if digest(&recipe).is_some() && digest(&recipe) != digest(&again) {
            let hint = if machine_lacks().contains(&Lack::CounterTrap) {
                ". Programs that read the processor's counter replay only on Linux 6.12 or later"
            } else {
                ""
            };
            let changed = match &*recipe.changed(false).join(", ") {
                "" => String::new(),
                changes => format!(" (changed since then: {changes})"),
            };
            return Err(format!(
                "the replay differs from the recorded run{changed}; `{}` says where{hint}",
                replay_command(folder)
            ));
        }

        // In a folder that is read-only, the run is repeated each time.
        let _ = file::copy(&scratch.join(timeline::FILE), &folder.join(timeline::FILE));
        timeline::read(scratch).map_err(|error| error.to_string())
    })?;
    made.map_err(|why| {
        Failure::unavailable(format!(
            "cannot build the timeline of {}: {why}",
            folder.display()
        ))
    })
}

/// A run that was repeated with other parameters.
#[derive(Debug)]
pub struct Variant {
    pub judged: JudgedRun,
    /// The folder with its recipe, its logs and the data of its nodes.
    pub folder: PathBuf,
    pub likeness: Likeness,
}

/// The comparison of the history of a [`Variant`] with that of the recorded run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Likeness {
    Same,
    /// The programs have changed, so the recorded history is not known.
    Unknown,
    /// The same events in the same order, but at other times.
    Shifted,
    /// The histories differ from the event at this position on.
    DiffersFrom(usize),
}

impl Likeness {
    fn of(one: &History, other: &History) -> Self {
        let pairs = || one.records().zip(other.records());
        let untimed = |event| EventRecord {
            time_ns: None,
            // Earlier releases recorded a fault only as a sentence.
            extra: Value::Nil,
            ..event
        };
        let same = pairs().map(|(one, other)| untimed(one) == untimed(other));
        let same = same.take_while(|is_same| *is_same).count();
        if same < one.len().max(other.len()) {
            Self::DiffersFrom(same)
        } else if pairs().all(|(one, other)| one.time_ns == other.time_ns) {
            Self::Same
        } else {
            Self::Shifted
        }
    }
}

/// Repeats the run whose recipe is in a folder with other parameters of its subject file. The new run gets a folder in
/// `parent`.
pub fn replay_with(
    folder: &Path,
    parameters: &[(String, String)],
    parent: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<Variant, Failure> {
    let mut recipe = Recipe::read(folder)?;
    recipe.set(parameters);
    recipe.forget_fresh_copy();
    recipe.listens = true;
    let variant_dir = parent.join(recipe.seed.to_string());
    let judged = in_scratch(&recipe.clone(), |scratch| {
        recipe.hide_foreign_home(&scratch.with_file_name("home"));
        run_and_judge(&mut recipe, &variant_dir, stop)
    })?;
    let judged = match (judged, recipe.outcome.map(|outcome| outcome.ending)) {
        (Ok(judged), _) => judged,
        (Err(_), Some(Ending::Exited { code: 1.., .. })) => {
            return Err(refusal(
                &fs::read(variant_dir.join(LOG)).unwrap_or_default(),
            ));
        }
        (Err(why), Some(_)) => outcomes::none(recipe.seed, why),
        (Err(why), None) => return Err(Failure::unavailable(why)),
    };

    // The recorded history is known only if a replay reproduces it.
    let mut likeness = Likeness::Unknown;
    if !parameters.is_empty() {
        let recorded = replay(folder, stop)?;
        if recorded.is_identical != Some(false) {
            likeness = Likeness::of(
                &recorded.judged.run.outcomes.history,
                &judged.run.outcomes.history,
            );
        }
    }
    Ok(Variant {
        likeness,
        judged,
        folder: variant_dir,
    })
}

/// Returns the error of an audit that has not started in its world, for example because of an unknown parameter.
pub(super) fn refusal(stderr: &[u8]) -> Failure {
    let stderr = String::from_utf8_lossy(stderr);
    let why = stderr.trim().trim_start_matches("error: ");
    Failure::usage(format!("the run cannot be repeated: {why}"))
}

/// Repeats a run in a temporary folder.
pub(super) fn in_scratch<T>(recipe: &Recipe, run: impl FnOnce(&Path) -> T) -> Result<T, Failure> {
    let _span = log::enter_run(recipe.full_seed.unwrap_or(recipe.seed));
    recipe.secrets()?;

    let scratch =
        tempfile::tempdir().map_err(Failure::cannot("write to", &std::env::temp_dir()))?;
    Ok(run(&scratch.path().join(recipe.seed.to_string())))
}

/// Returns the command that repeats the run whose recipe is in a folder.
pub(super) fn replay_command(folder: &Path) -> String {
    let folder = command::quoted(&folder.display().to_string());
    format!("tribunal replay {folder}")
}
