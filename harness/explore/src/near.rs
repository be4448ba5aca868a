//! `--near`: finds the shortest trace that leads to a known failure.
//!
//! It begins with the trace's own messages, allows more step by step, and reports the widest scope that it has completed.

use std::path::{Path, PathBuf};

use serde_json::{Value as Json, json};
use tribunal_checkers::Limits;
use tribunal_engine::conclude::Findings;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::Cut;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::now;
use tribunal_report::{Fact, Report};
use tribunal_session::{Invocation, interrupt};
use tribunal_simulator::claim::Subject;
use tribunal_simulator::explore::why_incomplete;
use tribunal_simulator::nearest::{SearchReport, shorten, shortest_within};
use tribunal_simulator::shrink::Shrunk;

use super::options::Options;
use super::report::{Reporter, Violation};
use crate::traces::{Replay, is_audit, protocol_of, read_trace};

/// Returns the error for an argument of `--near` that is not the trace of a built-in protocol.
pub fn unsupported(argument: &Path) -> Failure {
    let path = argument.display();
    Failure::usage(format!(
        "{path}: --near needs a trace of a built-in protocol; use `shrink` for an audit"
    ))
}

pub(super) fn run(
    options: &Options,
    invocation: &Invocation,
    path: PathBuf,
) -> anyhow::Result<Exit> {
    let trace = Some(read_trace(&path)?)
        .filter(|trace| !is_audit(trace))
        .ok_or_else(|| unsupported(&path))?;
    Replay::of(&trace)?.require_failure(&path)?;
    interrupt::listen()?;
    let mut reporter = Reporter::begin(options, invocation, &[path]);

    let (began, mut watcher) = (now(), options.watcher(options.time));
    let mut watch = |progress: &_| watcher.look(progress);
    let shrunk = shorten(
        protocol_of(&trace)?,
        &trace,
        Limits::default(),
        options.max_states,
        &interrupted,
        &mut watch,
    );
    let shrunk = shrunk.map_err(Failure::usage)?;
    watcher.finish();
    let seconds = began.elapsed().as_secs_f64();

    let violations = [Violation::of_trace(&shrunk.trace, Vec::new())?];
    let mut report = reporter.report(&violations, &Findings::of_violation().decide(&[]));
    let from = counted(shrunk.from as u64, "step");
    let removed = grouped(shrunk.shrunk as u64);
    let sizes = format!(
        "{from}, {removed} after removing steps, {} after searching, in {seconds:.1} s",
        shrunk.to
    );
    report.add_fact("shrunk", sizes);
    describe_searches(&shrunk, &mut report);

    let mut json = json(&shrunk);
    json["seconds"] = seconds.into();
    json["answer"] = json!(report.status.answer());
    json["headline"] = json!(report.headline);
    Ok(reporter.finish(report, &json))
}

pub fn json(shrunk: &Shrunk) -> Json {
    json!({
        "protocol": shrunk.trace.header.protocol,
        "violated": shrunk.trace.end.violated,
        "steps": { "found": shrunk.from, "shrunk": shrunk.shrunk, "shortest": shrunk.to },
        "minimal": shrunk.minimal,
        "complete": shortest_within(&shrunk.searches),
        "searches": shrunk.searches,
    })
}

/// Adds to a report what the searches around a trace have shown.
pub fn describe_searches(shrunk: &Shrunk, report: &mut Report<'_>) {
    let cut = shrunk
        .searches
        .iter()
        .find_map(|search| search.cut.as_ref());
    let complete = shortest_within(&shrunk.searches).map(|scope| scope.text());
    let result = match (cut.map(why_cut_short), complete) {
        (None, None) => {
            "none: convergence is only checked at the end, so a search would stop too early"
                .to_owned()
        }
        (None, Some(_)) => "no similar run is shorter".to_owned(),
        (Some(why), Some(scope)) => format!("no run with {scope} is shorter; beyond that, {why}"),
        (Some(why), None) => format!("no shorter run was found, but {why}"),
    };
    report.add_fact("search", result);

    if !shrunk.searches.is_empty() {
        let scopes: Vec<_> = shrunk.searches.iter().map(describe_search).collect();
        let text = format!(
            "at most the same timers, crashes and requests, and these messages:\n{}",
            scopes.join("\n")
        );
        report.statistics.push(Fact::new("searched", text));
    }
}

fn describe_search(search: &SearchReport) -> String {
    let found = match (search.found, &search.cut) {
        (Some(steps), _) => format!("found {}", counted(steps as u64, "step")),
        (None, None) => "nothing shorter".to_owned(),
        (None, Some(cut)) => why_cut_short(cut),
    };
    let states = counted(search.progress.distinct as u64, "state");
    format!(
        "{}: depth {}, {states}, {found}",
        search.scope.text(),
        search.depth
    )
}

fn why_cut_short(cut: &Cut) -> String {
    why_incomplete(cut, Subject::Protocol(""))
}
