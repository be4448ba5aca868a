//! `tribunal keep`: adds a failure to a regression file.

mod replayed;
mod trial;

use std::path::{Path, PathBuf};

use serde_json::json;
use tribunal_engine::investigate::regression::{Regression, State, file};
use tribunal_explore::is_exploration;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::explain::violation_label;
use tribunal_report::progress::{Progress, note};
use tribunal_report::terminal::print;
use tribunal_session::files::keepable::Keepable;
use tribunal_session::files::{REGRESSION_FILE, subfolders};
use tribunal_session::options::{MessageFormat, OUT_DIR};

use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal keep", "keep the latest run's failures as tests"),
        (
            "tribunal keep 3fa2c1 --accept 'issue 12'",
            "let later runs pass in spite of this one",
        ),
    ],
    common: &["accept", "regressions"],
    notes: "Each failure is run once, to check that its entry fails. Commit the file. Audits run its failures first, and search near them if the program has changed. \
            `tribunal replay` of the file also repeats the searches of explorations. To remove a \
            failure or its `accepted` line, edit the file. See docs/guides/regressions.md.",
};

/// Keep a failure as a regression test, or accept it as known
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// A run folder, a failure's folder, or a failure's ID [default: the latest run]
    #[arg(value_name = "FAILURE")]
    failure: Option<PathBuf>,

    /// Accept the failure for this reason, so that only new ones fail a test
    #[arg(long, value_name = "REASON")]
    accept: Option<String>,

    /// The file to add it to [default: the one that its test reads]
    #[arg(long, value_name = "FILE")]
    regressions: Option<PathBuf>,

    /// The directory that holds the run folders
    #[arg(long, value_name = "DIR", default_value = OUT_DIR, env = "TRIBUNAL_OUT_DIR")]
    out_dir: PathBuf,

    /// Print text, or a line of JSON for each failure
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    #[arg(env = "TRIBUNAL_MESSAGE_FORMAT")]
    message_format: MessageFormat,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let place =
        crate::cli::files::recording::run_or_failure(args.failure.as_deref(), &args.out_dir);
    let folders = subfolders(&place.join("failures"))
        .into_iter()
        .chain([place.clone()]);
    for folder in folders.clone() {
        replayed::add_entry(&folder, resolved)?;
    }
    let failures: Vec<_> = folders
        .filter_map(|it| Some((Keepable::read(&it)?, it)))
        .collect();

    let why = match (&failures[..], &args.accept) {
        ([], _) => format!(
            "{} has no failure to keep; name a failure of an audit, a simulation, an exploration or a campaign",
            place.display()
        ),
        (_, Some(reason)) if reason.trim().is_empty() => {
            "--accept needs a reason, such as the number of an issue".to_owned()
        }
        ([_, _, ..], Some(_)) => {
            let folders = failures.iter().map(|it| format!("\n  {}", it.1.display()));
            format!(
                "the run has several failures; name the one to accept:{}",
                String::from_iter(folders)
            )
        }
        _ => {
            failures
                .iter()
                .try_for_each(|(failure, folder)| args.keep(failure, folder, resolved))?;
            return Ok(Exit::Valid);
        }
    };
    Err(Failure::usage(why).into())
}

impl Args {
    fn keep(&self, failure: &Keepable, folder: &Path, resolved: &Resolved) -> Result<(), Failure> {
        let entries = file::read(&folder.join(REGRESSION_FILE))
            .map_err(|error| Failure::usage(format!("{error:#}")))?;
        let path = self
            .regressions
            .as_deref()
            .filter(|it| *it != Path::new("off"))
            .unwrap_or(Path::new(&failure.destination));
        let [entry] = &entries[..] else {
            let why = format!(
                "{} must have one entry",
                folder.join(REGRESSION_FILE).display()
            );
            return Err(Failure::usage(why));
        };

        if self.accept.is_some() && is_exploration(entry) {
            let why = "a search ends at its first violation, so it cannot accept one; keep it without --accept";
            return Err(Failure::usage(why));
        }

        let finds_needs = self.accept.is_some() && entry.needs.is_none();
        let trial = Progress::during(&format!("running {}", entry.id), false, || {
            trial::run(entry, &failure.entry, path, finds_needs, resolved)
        });
        let refined = trial.as_ref().ok().and_then(|it| it.refined.as_ref());
        let has_changed = file::add(
            path,
            refined.unwrap_or(&failure.entry),
            self.accept.as_deref(),
        )
        .map_err(|error| {
            Failure::io(format!(
                "cannot add the failure to {}: {error:#}",
                path.display()
            ))
        })?;

        let already = if has_changed { "" } else { "already " };
        let verb = if self.accept.is_some() {
            "accepted"
        } else {
            "kept"
        };
        print(&match self.message_format {
            MessageFormat::Json => json!({
                "event": "kept",
                "id": entry.id,
                "symptom": entry.symptom.to_string(),
                "file": path.to_string_lossy(),
                "accepted": self.accept,
                "changed": has_changed,
                "trial": trial.as_ref().ok().map(|it| &it.state),
            })
            .to_string(),
            MessageFormat::Human => format!(
                "{already}{verb} {} in {} ({})",
                entry.id,
                path.display(),
                violation_label(&entry.symptom.to_string())
            ),
        });
        if finds_needs && refined.is_none() {
            note(breadth(entry));
        }

        warn_unless_it_fails(trial.map(|it| it.state), path);
        Ok(())
    }
}

fn warn_unless_it_fails(state: anyhow::Result<State>, path: &Path) {
    match state {
        Ok(State::Fails) => {}
        Ok(State::FailsDifferently) => note("warning: the entry now fails in another way"),
        Ok(State::Passes { .. } | State::SeedPasses) => note(
            "warning: the entry does not fail; unless you have fixed the bug, it will not catch it. Find the failure \
                 again, in virtual time and with shrinking",
        ),
        Ok(_) => note(&format!(
            "warning: the entry does not fail, and has no verdict; `tribunal replay {}` says why",
            path.display()
        )),
        Err(error) => note(&format!("note: the entry was not tried: {error:#}")),
    }
}

/// Says what is accepted with an entry whose needed faults are unknown.
fn breadth(entry: &Regression) -> &'static str {
    if entry.script.is_some() || entry.faults.is_some() {
        "note: the faults that it needs are unknown, so this accepts the symptom under each fault of its run"
    } else {
        "note: the faults that it needs are unknown, so this accepts the symptom under any faults"
    }
}
