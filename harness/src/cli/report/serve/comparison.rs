//! The page that compares two runs: their results, and the numbers that differ.

use std::path::Path;

use maud::html;
use serde_json::Value as Json;
use tribunal_audit::server::server_faults;
use tribunal_engine::plan::nemesis::recorded::is_end_name;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::SortedMap;
use tribunal_report::explain::violation_label;
use tribunal_report::pages::page as pages;
use tribunal_report::summary::faults::noun;

use super::list::answer_of;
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
    let mut numbers: SortedMap<String, [u64; 2]> = SortedMap::new();
    for (place, run) in found.iter().enumerate() {
        let totals = &read(run, "verdict.json")["conclusion"]["totals"];
        for (name, count) in counts(totals) {
            numbers.entry(name).or_default()[place] = count;
        }
    }

    let numbers = numbers
        .into_iter()
        .map(|(name, counts)| (name, counts.map(grouped)));
    let mut rows: Vec<_> = outcomes.chain(numbers).collect();
    let all = rows.len();
    rows.retain(|(_, [one, other])| one != other);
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
        ("verdict", answer_of(&verdict).unwrap_or("none").to_owned()),
        ("failures", wrong.collect::<Vec<_>>().join("; ")),
        (
            "configuration",
            conclusion["what"].as_str().unwrap_or_default().to_owned(),
        ),
        ("command", command_of(&record)),
        ("duration", format!("{seconds:.1} s")),
    ]
}

/// The counts among the totals of a run, by their JSON pointers.
const COUNTS: [(&str, &str); 9] = [
    ("/runs", "runs"),
    ("/valid", "runs: valid"),
    ("/operations/ok", "operations: ok"),
    ("/operations/fail", "operations: failed"),
    ("/operations/info", "operations: indeterminate"),
    ("/operations/unsent", "operations: not sent"),
    ("/packets", "messages: delivered"),
    ("/packets_lost", "messages: lost"),
    ("/packets_duplicated", "messages: duplicated"),
];

/// Lists the counts of a run, under the names that its report has for them.
fn counts(totals: &Json) -> Vec<(String, u64)> {
    let entries = |field: &str| totals[field].as_object().into_iter().flatten();
    let fixed = COUNTS
        .iter()
        .filter_map(|(pointer, name)| Some(((*name).to_owned(), totals.pointer(pointer)?)));
    let faults = entries("faults").filter(|(kind, _)| !is_end_name(kind));
    let faults =
        faults.map(|(kind, count)| (format!("faults: {}s", noun(kind, server_faults())), count));
    let checks = entries("exercised")
        .map(|(id, count)| (format!("checks of {}", violation_label(id)), count));

    let probes = totals["probes"].as_array().into_iter().flatten();
    let probes = probes.filter_map(|it| {
        let (probe, workload) = (it["probe"].as_str()?, it["workload"].as_str()?);
        Some((format!("runs in which {probe} ({workload})"), &it["runs"]))
    });
    let reached = entries("notes").map(|(probe, runs)| (format!("runs in which {probe}"), runs));

    let all = fixed
        .chain(faults)
        .chain(checks)
        .chain(probes)
        .chain(reached);
    all.filter_map(|(name, count)| Some((name, count.as_u64()?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn counts_have_the_names_of_the_report() {
        let totals = json!({
            "runs": 2,
            "faults": { "clock bump": 3, "heal": 1 },
            "exercised": { "RI4": 9 },
            "coverage": { "kv": { "aimed_well": 1 } },
        });

        let names = Vec::from_iter(counts(&totals).into_iter().map(|(name, _)| name));

        assert_eq!(
            names,
            [
                "runs",
                "faults: clock jumps",
                "checks of log-matching (RI4)"
            ]
        );
    }
}
