//! Replays kept failures on today's programs, by running their tests with nothing but the regression file.

use std::cmp::max_by_key;
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_audit::world::recorded_audit;
use tribunal_engine::investigate::regression::file;
use tribunal_explore::is_exploration;
use tribunal_explore::traces::{Replay, is_audit};
use tribunal_histories::Trace;
use tribunal_report::exit::{Exit, Failure};
use tribunal_session::files::REGRESSION_FILE;
use tribunal_session::options::ReportOptions;

use crate::cli::plan::profile::Resolved;
use crate::cli::run::job::{EXITS, Job};

pub(super) struct Rerun<'a> {
    pub(super) args: &'a super::Args,
    pub(super) resolved: &'a Resolved,
}

impl Rerun<'_> {
    /// Runs the failure of a recorded world.
    pub(super) fn world(&self, folder: &Path) -> anyhow::Result<Exit> {
        let (job, process) = Job::of_world(recorded_audit(folder)?, self.resolved)?;
        self.run(
            job,
            process,
            &folder.join(REGRESSION_FILE),
            &self.args.report,
        )
    }

    /// Runs all failures in a file.
    pub(super) fn file(&self, path: &Path) -> anyhow::Result<Exit> {
        let args = self.args;
        if args.inspect.is_given() || args.original || args.until.is_some() || args.html.is_some() {
            return Err(Failure::usage("these flags need a recorded run; replay the file without them, and then name the new run's folder").into());
        }

        let mut entries = file::read(path).map_err(|error| Failure::usage(format!("{error:#}")))?;
        if entries.is_empty() || entries.iter().any(|it| it.command.is_empty()) {
            let why = "each failure needs a `command` line; those of Rust tests have none, and run with `cargo test`";
            return Err(Failure::usage(format!("{}: {why}", path.display())).into());
        }
        entries.sort_by(|one, other| one.command.cmp(&other.command));
        entries.dedup_by(|one, other| one.command == other.command);

        let (mut worst, mut report) = (Exit::Valid, args.report.clone());
        for entry in entries {
            let (job, process) = Job::of_entry(&entry, path, self.resolved)?;
            let exit = self.run(job, process, path, &report)?;
            worst = max_by_key(worst, exit, |exit| EXITS.iter().position(|it| it == exit));
            // The pass of a later test must not replace the report of one that has failed.
            report.junit.take_if(|_| exit != Exit::Valid);
        }
        Ok(worst)
    }

    /// Has a test run only the failures in a file.
    fn run(
        &self,
        mut job: Job,
        process: Command,
        file: &Path,
        report: &ReportOptions,
    ) -> anyhow::Result<Exit> {
        let args = self.args;
        job.only_kept(file)?;
        job.report_to(report)?;
        job.verdict.regressions.replaying = keeps_latest(&args.report.out, file);
        job.verdict.regressions.nearby_runs =
            args.nearby_runs.or(job.verdict.regressions.nearby_runs);
        job.verdict
            .accept_untested
            .clone_from(&args.accept_untested);
        if self.resolved.is_typed("set") {
            job.parameters.extend_from_slice(&args.plan.set);
        }
        job.run_in(process)
    }
}

/// Returns whether the latest run in `out` must stay the latest, so that the next `replay` finds the same failure.
/// The failure of a run folder elsewhere does not depend on it.
fn keeps_latest(out: &Path, file: &Path) -> bool {
    let (Ok(out), Ok(file)) = (out.canonicalize(), file.canonicalize()) else {
        return false;
    };
    file.starts_with(&out) || !file.ends_with(REGRESSION_FILE) && out.join("latest").exists()
}

/// Returns the entry beside the trace of a Maelstrom program, if that program is newer and no longer takes its steps.
pub(super) fn entry_if_changed(trace: &Trace, path: &Path) -> Option<PathBuf> {
    let file = path.with_file_name(REGRESSION_FILE);
    let entry = file::read(&file)
        .ok()?
        .pop()
        .filter(|it| is_audit(trace) && !is_exploration(it))?;
    let modified = |path: &Path| {
        path.metadata()
            .ok()
            .filter(|it| it.is_file())?
            .modified()
            .ok()
    };
    let words = shell_words::split(&entry.command).ok()?;

    let is_newer = words
        .iter()
        .any(|word| modified(Path::new(word)) > modified(path));
    (is_newer && !Replay::of(trace).is_ok_and(|it| it.difference.is_none())).then_some(file)
}
