//! Runs an entry once before it is kept. A regression test that does not fail on the broken program tests nothing.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde_json::Value as Json;
use tribunal_engine::investigate::Effort;
use tribunal_engine::investigate::regression::{Regression, Standing, State, file};
use tribunal_report::exit::Exit;
use tribunal_session::files::keepable::REFINED_FILE;
use tribunal_session::files::scratch::scratch_folder;
use tribunal_session::files::{read_json, subfolders};
use tribunal_session::options::{MessageFormat, VerdictOptions};

use crate::cli::Resolved;
use crate::cli::run::explore::kept::is_exploration;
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
    let (path, out) = (scratch.path().join(file::NAME), scratch.path().join("out"));
    tribunal_histories::file::write(&path, text)?;

    let (mut job, mut process) = Job::of_entry(entry, destination, resolved)?;
    job.answer = VerdictOptions {
        shrink: if finds_needs { Effort::On } else { Effort::Off },
        // Only a run that fails in another way would be shrunk.
        shrink_runs: Some(1),
        ..VerdictOptions::default()
    };
    job.answer.report.out.clone_from(&out);
    job.answer.report.message_format = MessageFormat::Json;
    job.answer.regressions.nearby_runs = Some(RUNS);
    job.answer.regressions.replaying = true;
    job.only_kept(&path)?;

    // The trial is no result of a job in CI.
    process.env_remove("GITHUB_STEP_SUMMARY");
    let output = process.args(job.arguments()?).output()?;

    if is_exploration(entry) {
        let state = match output.status.code() {
            code if code == Some(Exit::Invalid.code().into()) => State::Fails,
            code if code == Some(Exit::Valid.code().into()) => State::SeedPasses,
            _ => bail!("its search ended with {}", output.status),
        };
        return Ok(Trial {
            state,
            refined: None,
        });
    }

    let standing = subfolders(&out).into_iter().find_map(|run| {
        let verdict = read_json(&run.join("verdict.json"));
        serde_json::from_value::<Standing>(verdict["conclusion"]["regressions"][0].clone()).ok()
    });
    let standing = standing.with_context(|| {
        let mut events = serde_json::Deserializer::from_slice(&output.stdout)
            .into_iter::<Json>()
            .map_while(Result::ok);
        let error = events.find_map(|it| Some(it["error"].as_str()?.to_owned()));
        error.unwrap_or(format!("its command ended with {}", output.status))
    })?;

    let stored = standing.logs.as_ref().map(|it| it.join(REFINED_FILE));
    let refined = stored.and_then(|it| fs::read_to_string(it).ok());
    Ok(Trial {
        state: standing.state,
        refined,
    })
}
