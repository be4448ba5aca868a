//! A run without a report: whether it is still running, and how far it has come.

use std::fs;
use std::path::Path;
use std::time::Duration;

use maud::{Html, html};
use serde_json::Value as Json;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_report::explain::violation_label;
use tribunal_report::folder::is_in_use;
use tribunal_report::pages::page as pages;
use tribunal_session::files::status::STATUS_FILE;
use tribunal_session::sweep::RUNS;

use super::{command_of, name_of, read};

/// The number of finished runs that are listed.
const ROWS_MAX: usize = 20;

pub(super) struct Unfinished {
    /// False if its process has gone.
    pub(super) is_running: bool,
    /// The events of the runs that have ended.
    pub(super) runs: Vec<Json>,
    /// Its current activity.
    pub(super) status: String,
    pub(super) elapsed: Option<Duration>,
}

impl Unfinished {
    /// Reads the state of a run folder whose `run.json` has this content.
    pub(super) fn of(run: &Path, record: &Json) -> Self {
        let text = |name| fs::read_to_string(run.join(name)).unwrap_or_default();
        let events = text("events.jsonl.part");
        let events = events
            .lines()
            .filter_map(|line| serde_json::from_str::<Json>(line).ok());
        let is_running = record["ended"].is_null() && is_in_use(run);

        let status = match text(STATUS_FILE) {
            _ if !is_running => "it ended without a report".to_owned(),
            status if status.is_empty() => "starting".to_owned(),
            status => status,
        };
        let started = fs::metadata(run.join("run.json")).and_then(|file| file.modified());
        let elapsed = started.ok().and_then(|started| started.elapsed().ok());
        Self {
            is_running,
            runs: events.filter(|event| event["event"] == "run").collect(),
            status,
            elapsed: elapsed.filter(|_| is_running),
        }
    }

    /// Returns its page, which reloads itself while it is running.
    pub(super) fn page(&self, run: &Path) -> String {
        let failed = self.runs.iter().filter(|run| run["answer"] == "invalid");
        let body = html! {
            p { code { "tribunal " (command_of(&read(run, "run.json"))) } }
            p { (self.status) }
            p.facts {
                (counted(self.runs.len() as u64, "run")) " so far, " (grouped(failed.count() as u64)) " failed"
                @if let Some(elapsed) = self.elapsed { ", in " (elapsed.as_secs()) " s. The report is written at the end" }
                "."
            }
            (self.table(run))
            p { a href="/" { "All runs" } }
            @if self.is_running { script { (Html::from_already_escaped_const("setTimeout(() => location.reload(), 4000);")) } }
        };
        pages::plain(
            if self.is_running {
                "Running"
            } else {
                "Unfinished"
            },
            &body,
        )
    }

    /// Lists the seeds of an audit that have begun, and the last runs that have ended.
    fn table(&self, run: &Path) -> Html {
        let is_open =
            |seed: &String| seed.parse::<u64>().is_ok() && !run.join(RUNS).join(seed).exists();
        let open: Vec<_> = names_in(&run.join("nodes")).filter(is_open).collect();
        let state = if self.is_running {
            "running"
        } else {
            "unfinished"
        };
        html! {
            @if !open.is_empty() || !self.runs.is_empty() {
                table.runs {
                    tr { th { "Seed" } th { "Verdict" } th { "Successful operations" } th { "Logs" } }
                    @for seed in &open {
                        tr { td { (seed) } td { (state) } td {} td { (logs(run, seed)) } }
                    }
                    @for ended in self.runs.iter().rev().take(ROWS_MAX) {
                        @let (seed, verdict) = (ended["seed"].to_string(), ended["answer"].as_str().unwrap_or_default());
                        tr class=(verdict) {
                            td { (seed) }
                            td { b { (verdict) } " " (violation_label(ended["violated"].as_str().unwrap_or_default())) }
                            td { (grouped(ended["operations"]["ok"].as_u64().unwrap_or_default())) }
                            td { (logs(run, &seed)) }
                        }
                    }
                }
            }
        }
    }
}

fn names_in(folder: &Path) -> impl Iterator<Item = String> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| name_of(&entry.path()))
}

/// Links to the logs of a seed's nodes. In virtual time, they exist only when its run has ended.
fn logs(run: &Path, seed: &str) -> Html {
    let names =
        (0..=16).flat_map(|node| ["log", "stderr"].map(|suffix| format!("n{node}.{suffix}")));
    let folder = format!("nodes/{seed}");
    html! {
        @for name in names.filter(|name| run.join(&folder).join(name).exists()) {
            a href={ (folder) "/" (name) } { (name) } " "
        }
    }
}
