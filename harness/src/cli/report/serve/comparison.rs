//! The page that compares two runs: their results, and the numbers that differ.

use std::path::Path;

use maud::html;
use serde_json::Value as Json;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::SortedMap;
use tribunal_report::pages::page as pages;

use super::{command_of, decoded, link_to, read};
use crate::cli::files::clean::runs;

/// Returns `None` unless the query names exactly two runs.
pub(super) fn page(root: &Path, query: &str) -> Option<String> {
    let all = runs(root).unwrap_or_default();
    let named = |name: &str| all.iter().find(|run| link_to(root, run) == decoded(name));
    let parts = query.split('&');
    let wanted = parts.filter_map(|part| part.strip_prefix("run="));
    let found: Vec<_> = wanted.filter_map(named).collect();
    // The names come from the address, so only names of existing runs are accepted.
    let [one, other] = &*found else {
        return None;
    };

    let [first, second] = [one, other].map(|run| outcome(run));
    let outcomes = first.into_iter().zip(second);
    let outcomes = outcomes.map(|((name, one), (_, other))| (name.to_owned(), [one, other]));
    let mut numbers: SortedMap<String, [String; 2]> = SortedMap::new();
    for (place, run) in found.iter().enumerate() {
        let totals = &read(run, "verdict.json")["conclusion"]["totals"];
        flatten("", totals, &mut |path, text| {
            numbers.entry(path).or_default()[place] = text
        });
    }

    let mut rows: Vec<_> = outcomes.chain(numbers).collect();
    let all = rows.len();
    // If a run has no entry for something, it was never counted there.
    let is_zero = |text: &str| matches!(text, "" | "0");
    rows.retain(|(_, [one, other])| one != other && !(is_zero(one) && is_zero(other)));
    let same = counted((all - rows.len()) as u64, "row");

    let body = html! {
        p { a href="/" { "All runs" } }
        table.runs.compared {
            tr {
                th {}
                @for run in [one, other].map(|run| link_to(root, run)) { th { a href={ (run) "/index.html" } { (run) } } }
            }
            @for (name, [one, other]) in &rows {
                tr.differs { td { (name) } td { (one) } td { (other) } }
            }
        }
        p.facts { "Not shown: " (same) " with equal values." }
    };
    Some(pages::plain("Comparison", &body))
}

/// Returns the outcome of a run, with the most important facts first.
fn outcome(run: &Path) -> [(&'static str, String); 5] {
    let (record, verdict) = (read(run, "run.json"), read(run, "verdict.json"));
    let conclusion = &verdict["conclusion"];
    let findings = verdict["findings"].as_array().into_iter().flatten();
    let wrong = findings.filter_map(|finding| finding["sentence"].as_str());
    let seconds = conclusion["elapsed_ms"].as_f64().unwrap_or_default() / 1e3;
    [
        (
            "verdict",
            conclusion["answer"].as_str().unwrap_or("none").to_owned(),
        ),
        ("failures", wrong.collect::<Vec<_>>().join("; ")),
        (
            "configuration",
            conclusion["what"].as_str().unwrap_or_default().to_owned(),
        ),
        ("command", command_of(&record)),
        ("duration", format!("{seconds:.1} s")),
    ]
}

/// Calls `row` with every number and text in an object, and with its path.
fn flatten(path: &str, value: &Json, row: &mut dyn FnMut(String, String)) {
    let below = |name: &str| match path {
        "" => name.to_owned(),
        path => format!("{path} · {name}"),
    };
    match value {
        Json::Object(fields) => {
            for (name, value) in fields {
                flatten(&below(name), value, row);
            }
        }
        // Probes are compared by their names, not by their positions.
        Json::Array(entries) if entries.iter().all(|entry| entry["probe"].is_string()) => {
            for entry in entries {
                let probe = entry["probe"].as_str().unwrap_or_default();
                flatten(&below(probe), &entry["runs"], row);
            }
        }
        Json::String(text) => row(path.to_owned(), text.clone()),
        Json::Null => {}
        other => row(path.to_owned(), other.to_string()),
    }
}
