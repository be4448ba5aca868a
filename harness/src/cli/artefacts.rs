//! Writes the files that a sweep leaves in its directory.

use std::fs;
use std::io;
use std::path::Path;

use chrono::SecondsFormat;
use serde::Serialize;
use tribunal_checkers::Verdict;
use tribunal_engine::command;
use tribunal_engine::finding::{Finding, RunRecord};
use tribunal_engine::judge::Outcomes;
use tribunal_histories::{Format, History, Trace};
use tribunal_report::directory::{write_json, write_text, write_whole};
use tribunal_report::pages::picture::{self, JudgedHistory};

use super::{Exit, Failure, Resolved};

/// `run.json`: what was run, and whether it was completed. It is written first, and again at the end.
#[derive(Serialize)]
pub(crate) struct RunJson<'a> {
    pub(crate) tool_version: &'static str,
    pub(crate) command: Vec<String>,
    config: &'a Resolved,
    host: String,
    started: String,
    ended: Option<String>,
    complete: bool,
    runs: u64,
    exit_code: Option<u8>,
}

impl<'a> RunJson<'a> {
    pub(crate) fn begun(config: &'a Resolved) -> Self {
        Self {
            tool_version: env!("CARGO_PKG_VERSION"),
            command: std::env::args().collect(),
            config,
            host: format!("{} {}", std::env::consts::OS, std::env::consts::ARCH),
            started: now(),
            ended: None,
            complete: false,
            runs: 0,
            exit_code: None,
        }
    }

    pub(crate) fn end(&mut self, runs: u64, exit: Exit) {
        self.ended = Some(now());
        self.complete = exit != Exit::Interrupted;
        self.runs = runs;
        self.exit_code = Some(exit.code());
    }
}

/// Returns the current time in the format of RFC 3339.
fn now() -> String {
    chrono::Utc::now().to_rfc3339_opts(SecondsFormat::Nanos, true)
}

/// Writes `failures/<fingerprint>/`, with everything that is known about a failing run. If the run has steps, that
/// includes its traces, both shrunk and original.
pub(crate) fn failure(
    directory: &Path,
    finding: &Finding,
    outcomes: &Outcomes,
    traces: Option<(&Trace, &Trace)>,
    (shown, verdict): (&History, &Verdict),
) -> Result<(), Failure> {
    history(directory, &outcomes.history)?;
    let write = |name: &str, text: &str| write_text(&directory.join(name), text);
    write("README.txt", &format!("{}\n", finding.text()))?;
    if let Some((shown, full)) = traces {
        trace(&directory.join("trace.jsonl"), shown)?;
        trace(&directory.join("trace.full.jsonl"), full)?;
    }

    let name = format!("seed {}", outcomes.seed);
    if let Some(wrong) = JudgedHistory::of_run(&name, shown, verdict) {
        write("history.html", &picture::page(&wrong))?;
    }

    let evidence = (&finding, &outcomes.verdict);
    write_json(&directory.join("counterexample.json"), &evidence)?;
    let seeds = finding.seeds.iter().map(|seed| format!("{seed}\n"));
    write("seeds.txt", &seeds.collect::<String>())?;
    let script = script(finding);
    write(
        "replay.sh",
        &format!("#!/bin/sh\n# TRIBUNAL=path/to/tribunal sh replay.sh\n{script}\n"),
    )
}

/// Returns a shell command that reproduces a failure, wherever its folder is.
fn script(finding: &Finding) -> String {
    let command = finding.replay_command.as_ref();
    let command = command.unwrap_or(&finding.seed_command);
    let (RunRecord::Trace(path) | RunRecord::History(path)) = &finding.record;
    let name = path.file_name().unwrap_or_default().display();
    let here = format!("\"$(dirname \"$0\")/{name}\"");
    let (program, arguments) = command.split_once(' ').unwrap_or((command, ""));
    let path = command::quoted(&path.display().to_string());
    let arguments = arguments.replacen(&path, &here, 1);
    format!("exec \"${{TRIBUNAL:-{program}}}\" {arguments} \"$@\"")
}

pub(crate) fn trace(path: &Path, trace: &Trace) -> Result<(), Failure> {
    folder(path.parent().unwrap_or(Path::new("")))?;
    write_whole(path, |out| trace.write(out))
}

/// Creates a folder, and writes `history.jsonl` and, for Knossos or Elle, `history.edn`.
pub(crate) fn history(directory: &Path, history: &History) -> Result<(), Failure> {
    folder(directory)?;
    for (name, format) in [
        ("history.jsonl", Format::Jsonl),
        ("history.edn", Format::Edn),
    ] {
        write_whole(&directory.join(name), |out| {
            let mut writer = format.writer(out).map_err(io::Error::other)?;
            { history.records() }.try_for_each(|event| writer.write(&event))?;
            writer.finish()
        })?;
    }
    Ok(())
}

fn folder(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(Failure::cannot("make the folder", path))
}
