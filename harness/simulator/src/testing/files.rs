//! Files about a failure: a page that shows it, its steps, and what clients saw.

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use tribunal_histories::{Format, History, Trace, file};
#[cfg(feature = "html")]
use tribunal_report::pages::{Html, html};
use tribunal_report::{Fact, Report, marks};

use super::{Failure, Simulate};
use crate::runner::runner;
use crate::steps::narrate;

impl Simulate {
    /// Writes files about a failing run into this folder: `trace.jsonl` has its steps, which can be
    /// [replayed](Self::replay), and `history.jsonl` what clients saw. With the feature `html`, `failure.html` shows it
    /// in a browser.
    #[must_use]
    pub fn trace_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.trace_dir = Some(folder.into());
        self
    }

    /// Replays the steps of a `trace.jsonl`, and returns a line for each. No other run is made, so the
    /// nodes' output and a debugger show only this one.
    ///
    /// # Errors
    /// If the file is not a trace of this protocol, or a step is not possible any more.
    pub fn replay(self, trace: impl AsRef<Path>) -> Result<String, Failure> {
        let path = trace.as_ref();
        let refused = |error: &dyn std::fmt::Display| {
            Failure::refused(format!("{}: {error}", path.display()))
        };
        let file = File::open(path).map_err(|error| refused(&error))?;
        let trace = Trace::read(BufReader::new(file)).map_err(|error| refused(&error))?;

        if let (Some(calls), Some(seed)) = (&self.plan.conditions.calls, trace.header.seed) {
            calls.name_all(seed, self.plan.options.operations);
        }

        let protocol = runner(self.plan.protocol).stepped();
        let protocol = protocol.map_err(|error| refused(&error))?;
        let replayed = narrate(protocol, &trace, self.plan.limits);
        let (replayed, mut lines, _) = replayed.map_err(|error| refused(&error))?;
        lines.extend(replayed.verdict.sentences);
        Ok(lines.join("\n"))
    }
}

/// Writes the files of a failure. Returns the links to them, or the reason why they are missing.
pub(super) fn write(
    folder: &Path,
    report: &Report<'_>,
    history: &History,
    trace: Option<&Trace>,
) -> Vec<Fact> {
    let warning = |error| {
        vec![Fact::new(
            "warning",
            format!("cannot write to {} ({error})", folder.display()),
        )]
    };
    try_to_write(folder, report, history, trace).unwrap_or_else(warning)
}

fn try_to_write(
    folder: &Path,
    report: &Report<'_>,
    history: &History,
    trace: Option<&Trace>,
) -> io::Result<Vec<Fact>> {
    fs::create_dir_all(folder)?;
    write_history(&folder.join("history.jsonl"), history)?;
    let mut links = vec![Fact::new("report", write_page(folder, report)?)];

    if let Some(trace) = trace {
        let path = folder.join("trace.jsonl");
        marks::TRACE.check(&path)?;
        file::write_with(&path, |out| trace.write(out))?;
        links.push(Fact::new("replay", format!(".replay({path:?})")));
    }
    Ok(links)
}

#[cfg(feature = "html")]
fn write_page(folder: &Path, report: &Report<'_>) -> io::Result<String> {
    let page = folder.join("failure.html");
    marks::PAGE.check(&page)?;
    file::write(&page, html::render(report, &Html::default()))?;
    Ok(page.display().to_string())
}

#[cfg(not(feature = "html"))]
fn write_page(_: &Path, _: &Report<'_>) -> io::Result<String> {
    Ok("enable the feature `html` for a page that draws this failure".to_owned())
}

fn write_history(path: &Path, history: &History) -> io::Result<()> {
    marks::HISTORY.check(path)?;
    file::write_with(path, |out| {
        let mut writer = Format::Jsonl.writer(out).map_err(io::Error::other)?;
        history.records().try_for_each(|it| writer.write(&it))?;
        writer.finish()
    })
}
