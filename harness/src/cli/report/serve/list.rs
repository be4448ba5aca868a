//! The list of runs.

use std::path::{Path, PathBuf};

use maud::{Html, html};
use serde_json::Value as Json;
use tribunal_engine::util::quantity::grouped;
use tribunal_report::folder::{check_version, is_in_use};
use tribunal_report::pages::page as pages;

use super::unfinished::Unfinished;
use super::{command_of, link_to, read};
use crate::cli::files::clean::runs;

const SCRIPT: &str = include_str!("list.js");

/// The picture of the failure, in the folder of a run.
const PICTURE: &str = "failure.svg";

pub(super) fn page(root: &Path) -> String {
    let runs = runs(root).unwrap_or_default();
    let records = Vec::from_iter(runs.iter().map(|run| read(run, "run.json")));
    let is_running = |(run, record): (&PathBuf, &Json)| record["ended"].is_null() && is_in_use(run);
    let is_running = runs.iter().zip(&records).any(is_running);

    let body = html! {
        nav {
            input #filter type="search" placeholder="filter" aria-label="filter"; " "
            button #compare form="runs" { "Compare two" }
            span #count .facts aria-live="polite" {}
        }
        form #runs action="compare" data-running[is_running] {
            table.runs.list {
                tr { th {} th { "Started" } th { "Verdict" } th { "Summary" } th {} th { "Runs" } th { "Duration" } }
                @for (run, record) in runs.iter().zip(&records) { (row(root, run, record)) }
            }
        }
        script { (Html::from_already_escaped_const(SCRIPT)) }
    };
    pages::plain("Runs", &body)
}

/// Returns the word for a run that has ended. One that could not be made has the answer `unknown`, and an exit code of
/// `sysexits.h`.
pub(super) fn answer_of(verdict: &Json) -> Option<&str> {
    let answer = verdict["conclusion"]["answer"].as_str()?;
    let is_error = answer == "unknown" && matches!(verdict["exit_code"].as_u64(), Some(64..=78));
    Some(if is_error { "error" } else { answer })
}

fn row(root: &Path, run: &Path, record: &Json) -> Html {
    if let Err(newer) = check_version(run) {
        return html! { tr { td colspan="7" { (newer.message) } } };
    }

    let (name, verdict) = (link_to(root, run), read(run, "verdict.json"));
    let answer = answer_of(&verdict);
    let unfinished = answer.is_none().then(|| Unfinished::of(run, record));
    let is_running = unfinished.as_ref().is_some_and(|it| it.is_running);
    let answer = answer.unwrap_or(if is_running { "running" } else { "unfinished" });

    let (conclusion, finding) = (&verdict["conclusion"], &verdict["findings"][0]);
    let finding = finding["sentence"]
        .as_str()
        .or(finding["headline"].as_str());
    let command = format!("tribunal {}", command_of(record));
    let lines = [finding, conclusion["what"].as_str(), Some(&command)];
    let mut lines = lines.into_iter().flatten();

    let runs = unfinished.as_ref().map(|it| it.runs.len() as u64);
    let runs = runs.or(record["runs"].as_u64()).unwrap_or_default();
    let ms = unfinished
        .as_ref()
        .and_then(|it| Some(it.elapsed?.as_millis() as f64));
    let ms = ms.or(conclusion["elapsed_ms"].as_f64());
    let started = record["started"].as_str().unwrap_or_default();

    html! {
        tr class=(answer) {
            td { input type="checkbox" name="run" value=(name) aria-label="compare"; }
            td { (started.chars().take(19).collect::<String>()) }
            td { b { (answer) } }
            td {
                a href={ (name) "/index.html" } { (lines.next().unwrap_or_default()) }
                @for line in lines { " " p.facts { (line) } }
                @if let Some(unfinished) = &unfinished { " " p.facts { (unfinished.status) } }
            }
            td {
                @if run.join(PICTURE).exists() {
                    a href={ (name) "/index.html" } {
                        img.thumbnail src={ (name) "/" (PICTURE) } loading="lazy" alt="diagram of the failure";
                    }
                }
            }
            td { (grouped(runs)) }
            td { (ms.map_or_else(String::new, |ms| format!("{:.1} s", ms / 1e3))) }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tribunal_report::directory::run_directory;
    use tribunal_report::folder::RunFolder;

    use super::*;

    #[test]
    fn the_runs_of_tests_are_listed() {
        let root = tempfile::tempdir().unwrap();
        let test = root.path().join("test");
        let run = run_directory(&test, "a").unwrap();
        let name = run.file_name().unwrap().display();
        let link = format!("href=\"test/{name}/index.html");
        drop(RunFolder::at(&test, run, &[], Default::default()));

        assert!(page(root.path()).contains(&link));
    }

    #[test]
    fn a_refused_check_is_an_error_as_on_its_page() {
        for (code, word) in [(2, "unknown"), (64, "error"), (130, "unknown")] {
            let verdict = json!({"conclusion": {"answer": "unknown"}, "exit_code": code});
            assert_eq!(answer_of(&verdict), Some(word));
        }
    }
}
