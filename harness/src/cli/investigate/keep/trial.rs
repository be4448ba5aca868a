//! Runs an entry once before it is kept. A regression test that does not fail on the broken program tests nothing.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use tribunal_checkers::Answer;
use tribunal_engine::investigate::Effort;
use tribunal_engine::investigate::regression::{Regression, State, file};
use tribunal_explore::is_exploration;
use tribunal_session::files::keepable::REFINED_FILE;
use tribunal_session::files::scratch::scratch_folder;
use tribunal_session::options::VerdictOptions;

use crate::cli::Resolved;
use crate::cli::run::job::Job;

/// The number of runs near an entry. The first is its exact run, which usually fails.
const RUNS: u16 = 4;

/// The result of running an entry.
pub(super) struct Trial {
    pub(super) state: State,
    /// The entry with the faults that it needs, if the trial has found these out.
    pub(super) refined: Option<String>,
}

/// Runs the `text` of an entry with its own command. `destination` is its regression file.
pub(super) fn run(
    entry: &Regression,
    text: &str,
    destination: &Path,
    finds_needs: bool,
    resolved: &Resolved,
) -> Result<Trial> {
    if entry.command.is_empty() {
        bail!("only its test can run it");
    }
    let scratch = scratch_folder()?;
    let path = scratch.path().join(file::NAME);
    tribunal_histories::file::write(&path, text)?;

    let (mut job, mut process) = Job::of_entry(entry, destination, resolved)?;
    job.verdict = VerdictOptions {
        shrink: Some(if finds_needs { Effort::On } else { Effort::Off }),
        // Only a run that fails in another way would be shrunk.
        shrink_runs: Some(1),
        ..VerdictOptions::default()
    };
    job.verdict.regressions.nearby_runs = Some(RUNS);
    job.verdict.regressions.replaying = true;
    job.only_kept(&path)?;

    // The trial is no result of a job in CI.
    process.env_remove("GITHUB_STEP_SUMMARY");
    let (_, outcome) = job.run_quietly(process, scratch.path())?;
    let conclusion = outcome.map_err(anyhow::Error::msg)?.conclusion;

    if is_exploration(entry) {
        let state = match conclusion.answer {
            Some(Answer::Invalid) => State::Fails,
            Some(Answer::Valid) => State::SeedPasses,
            _ => bail!("its search has no verdict"),
        };
        return Ok(Trial {
            state,
            refined: None,
        });
    }

    let standing = conclusion.regressions.into_iter().next();
    let standing = standing.context("its command has not run it")?;
    let stored = standing.logs.as_ref().map(|it| it.join(REFINED_FILE));
    let refined = stored.and_then(|it| fs::read_to_string(it).ok());
    Ok(Trial {
        state: standing.state,
        refined,
    })
}
