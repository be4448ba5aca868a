//! Repeats a whole run from its recipe.

use std::fs;
use std::path::Path;

use tribunal_engine::command;
use tribunal_engine::judge::Outcomes;
use tribunal_engine::timeline::Timeline;
use tribunal_histories::NodeId;
use tribunal_report::exit::Failure;
use tribunal_virtual_time::{Difference, FIRST_DIFFERENCE};

use super::outcomes;
use super::places::node_on;
use super::processes::live;
use super::recipe::Recipe;
use crate::timeline;

/// A run that was repeated.
#[derive(Debug)]
pub struct Replay {
    pub outcomes: Outcomes,
    pub calls: u64,
    /// Whether every system call was the same, at the same time and with the same result. `None` if the run was
    /// stopped.
    pub is_identical: Option<bool>,
    /// The first call that differs, with the node that made it, if the recording has checksums.
    pub difference: Option<(Difference, Option<NodeId>)>,
    /// The variables and files that the run depends on and that have changed.
    pub changes: Vec<String>,
}

/// Repeats the run whose recipe is in a folder.
pub fn replay(folder: &Path, stop: &dyn Fn() -> bool) -> Result<Replay, Failure> {
    let recipe = Recipe::read(folder)?;
    let mut again = recipe.clone();
    // If this world has no outcome, that of the original run must not stand for it.
    again.outcome = None;
    let (lived, difference) = in_scratch(&recipe, |scratch| {
        again.hide_foreign_home(&scratch.with_file_name("home"));
        let lived = live(&mut again, scratch, stop);
        let text = fs::read(scratch.with_file_name(FIRST_DIFFERENCE)).unwrap_or_default();
        (lived, serde_json::from_slice::<Difference>(&text).ok())
    });
    let (outcomes, outcome) = match (lived, &again.outcome) {
        (Ok(outcomes), Some(outcome)) => (outcomes, outcome),
        // The world did not reach its end, which may be just what the original run did.
        (Err(why), Some(outcome)) => (outcomes::none(recipe.seed, why), outcome),
        (Err(why), None) => return Err(Failure::unavailable(why)),
        (Ok(_), None) => unreachable!("a judged run has an outcome"),
    };
    let then = recipe.outcome.as_ref();
    let is_identical = then.map(|then| then.digest == outcome.digest);
    Ok(Replay {
        outcomes,
        calls: outcome.calls,
        is_identical,
        difference: difference.map(|difference| {
            let node = node_on(difference.host);
            (difference, node)
        }),
        changes: recipe.changed(is_identical == Some(true)),
    })
}

/// Returns the timeline of the run whose recipe is in a folder. The first time, this repeats the run with a journal.
pub fn timeline(folder: &Path, stop: &dyn Fn() -> bool) -> Result<Timeline, Failure> {
    if let Ok(stored) = timeline::read(folder) {
        return Ok(stored);
    }

    let recipe = Recipe::read(folder)?;
    let mut again = recipe.clone();
    again.listens = true;
    let made = in_scratch(&recipe, |scratch| {
        again.hide_foreign_home(&scratch.with_file_name("home"));
        live(&mut again, scratch, stop)?;
        let digest = |recipe: &Recipe| recipe.outcome.as_ref().map(|it| it.digest.clone());
        if digest(&recipe).is_some() && digest(&recipe) != digest(&again) {
            return Err(format!(
                "the replay differs from the recorded run; `{}` says where",
                replay_command(folder)
            ));
        }

        // In a folder that is read-only, the run is repeated each time.
        let _ = fs::copy(scratch.join(timeline::FILE), folder.join(timeline::FILE));
        timeline::read(scratch).map_err(|error| error.to_string())
    });
    made.map_err(|why| {
        Failure::unavailable(format!(
            "cannot build the timeline of {}: {why}",
            folder.display()
        ))
    })
}

/// Repeats a run in a temporary folder.
fn in_scratch<T>(recipe: &Recipe, run: impl FnOnce(&Path) -> T) -> T {
    let own = format!("tribunal-replay-{}", std::process::id());
    let scratch = std::env::temp_dir().join(own);
    let done = run(&scratch.join(recipe.seed.to_string()));
    // If the folder cannot be removed, that does no harm.
    let _ = fs::remove_dir_all(&scratch);
    done
}

/// Returns the command that repeats the run whose recipe is in a folder.
pub(super) fn replay_command(folder: &Path) -> String {
    let folder = command::quoted(&folder.display().to_string());
    format!("tribunal replay {folder}")
}
