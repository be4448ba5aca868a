//! Creates the entry for a failure of `tribunal replay`, which has only the recipe of its world.
//!
//! The audit of that world runs once more, with the parameters of the replay. It writes an entry as for any failure.

use std::path::Path;

use anyhow::Result;
use tribunal_audit::world::recorded_audit;
use tribunal_engine::investigate::Effort;
use tribunal_report::exit::Failure;
use tribunal_session::files::keepable::{Keepable, REPLAYED};
use tribunal_session::files::scratch::scratch_folder;
use tribunal_session::files::{REGRESSION_FILE, WORLD_FILE};
use tribunal_session::options::VerdictOptions;

use crate::cli::Resolved;
use crate::cli::run::job::Job;

/// Writes the entry to a folder, if that is a replay's failure and has none yet.
pub(super) fn add_entry(folder: &Path, resolved: &Resolved) -> Result<()> {
    let has = |name| folder.join(name).is_file();
    if has(REGRESSION_FILE) || !has(WORLD_FILE) || !has("replay.sh") {
        return Ok(());
    }

    let recorded = recorded_audit(folder)?;
    let (seed, workload) = (recorded.seed, recorded.run.plan);
    let (mut job, mut process) = Job::of_world(recorded, resolved)?;
    let out = scratch_folder()?;
    job.workload = Some(workload);
    job.verdict = VerdictOptions {
        shrink: Some(Effort::Off),
        ..VerdictOptions::default()
    };

    // The seed alone would not repeat a shrunk run.
    let replayed = Keepable::read(&folder.join(REPLAYED));
    if replayed.is_some() {
        job.only_kept(&folder.join(REPLAYED).join(REGRESSION_FILE))?;
    } else {
        job.seeds.seed = Some(seed);
    }
    process.env_remove("GITHUB_STEP_SUMMARY");
    let (output, outcome) = job.run_quietly(process, out.path())?;
    let mut failures = outcome.into_iter().flat_map(|it| it.findings);
    let mut found = failures.find_map(|it| it.regression).ok_or_else(|| {
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        Failure::usage(format!(
            "{}: its audit shows no new failure: {}",
            folder.display(),
            printed.lines().next().unwrap_or_default()
        ))
    })?;
    if let Some(replayed) = replayed {
        found.destination = replayed.destination;
    }
    Ok(found.write(folder)?)
}
