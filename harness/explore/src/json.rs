//! The JSON result of `tribunal explore`. Protocols and programs have the same fields.

use std::time::Duration;

use serde::Serialize;
use serde_json::{Map, Value, json};
use tribunal_exploration::{Budget, Exploration, Reached, WorkerShare};
use tribunal_maelstrom::explore::{Halt, Statistics};
use tribunal_report::Report;
use tribunal_report::claim::Claim;
use tribunal_simulator::claim::left_out;
use tribunal_simulator::explore::Conclusion;
use tribunal_simulator::explore::plan::{Attempt, Failed, Sample};

/// All fields but those of the report.
#[derive(Default, Serialize)]
pub(super) struct Json<'a> {
    protocol: &'a str,
    pub(super) workload: Option<&'a str>,
    pub(super) violated: Option<&'a str>,
    pub(super) steps: Option<usize>,
    found_by: Option<&'static str>,
    pub(super) depends_on_clocks: Option<bool>,
    pub(super) halt: Option<Halt>,
    /// The limit of time or memory that was reached.
    limit: Option<&'a str>,

    reached: Reached,
    pub(super) scope: Scope,
    pub(super) assumed: Vec<String>,
    /// The searches on which the verdict rests. One with a violation comes last.
    searches: Vec<Value>,
    side_searches: Vec<Value>,
    unanswered: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    broken_exchanges: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sometimes: Option<Vec<Value>>,
    sample: Sample,
    pub(super) program: Option<Statistics>,

    /// The details of the main search.
    exploration: Option<&'a Exploration>,
    resumed_from: Option<usize>,
    workers: &'a [WorkerShare],
    elapsed_ms: u128,
    cpu_ms: u128,
    peak_bytes: usize,
}

/// The differences between the main search and one of the default protocol, packet by packet, that tests every property.
#[derive(Default, Serialize)]
pub(super) struct Scope {
    pub(super) settings: Map<String, Value>,
    pub(super) disabled: Vec<&'static str>,
    pub(super) unexercised: Vec<&'static str>,
    left_out: Option<&'static str>,
}

impl<'a> Json<'a> {
    pub(super) fn of(protocol: &'a str, conclusion: &Conclusion<'a>) -> Self {
        let results = conclusion.results;
        let (failed, main) = (results.failed.as_ref(), results.main());
        let searches = results
            .searches
            .iter()
            .chain(failed.and_then(Failed::attempt));
        let mut reached = results.reached();
        reached.add(main.map(|it| it.explored.reached).unwrap_or_default());

        let cpu = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
        Self {
            protocol,
            violated: failed.map(Failed::violated),
            steps: failed.and_then(Failed::trace).map(|it| it.end.steps),
            found_by: failed.map(|it| match it {
                Failed::Search(_) => "search",
                Failed::Sample(_) | Failed::Run(_) => "sample",
            }),
            limit: results.limit.as_deref(),

            reached,
            scope: Scope {
                left_out: main.and_then(|it| left_out(it.budget().grain, it.budget().turns)),
                ..Scope::default()
            },
            searches: Vec::from_iter(searches.map(of_search)),
            side_searches: Vec::from_iter(results.sides.iter().map(of_search)),
            unanswered: Vec::from_iter(results.unanswered.iter().map(|it| of_search(&it.attempt))),
            broken_exchanges: results.broken.as_ref().map(|it| {
                let breaks = Some(it.budget().breaks).filter(|it| *it != Budget::ANY_BREAKS);
                json!({"breaks": breaks, "states": it.states(), "is_complete": it.summary().is_complete})
            }),
            sample: results.sample.clone(),

            exploration: main.map(|it| &it.explored),
            resumed_from: main.and_then(|it| it.explored.resumed_from),
            workers: main.map_or(&[], |it| &it.explored.workers),
            elapsed_ms: results.elapsed.as_millis(),
            cpu_ms: Duration::try_from(cpu).unwrap_or_default().as_millis(),
            peak_bytes: results.peak_bytes,
            ..Self::default()
        }
    }

    /// Adds the verdict and the claim of a report.
    pub(super) fn with(&self, report: &Report<'_>) -> Value {
        let mut json = json!(self);
        json["answer"] = json!(report.status.answer());
        json["headline"] = json!(report.headline);
        json["claim"] = json!(Some(&report.claim).filter(|it| **it != Claim::default()));
        json
    }
}

fn of_search(attempt: &Attempt) -> Value {
    let (budget, explored) = (attempt.budget(), &attempt.explored);
    json!({
        "name": attempt.name.as_ref().map(ToString::to_string),
        "flags": attempt.bounds().flags(),
        "nodes": attempt.request.nodes,
        "budget": budget,
        "progress": explored.progress,
        "cut": explored.cut,
        "events": explored.events,
        "reached": explored.reached,
    })
}
