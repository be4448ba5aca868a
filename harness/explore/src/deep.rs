//! Runs the searches around deep states, and reports what they find.

use serde_json::json;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::Exploration;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::{Exit, Failure};
use tribunal_simulator::explore::deep::{DeepCoverage, DeepEnd, DeepSearch};
use tribunal_simulator::runner::runner;

use super::options::Options;
use super::report::{Reporter, Violation};
use super::watch::Watcher;

pub(super) fn prepare(
    args: &Options,
    protocol: &'static Protocol,
    sizes: &[usize],
    checks_liveness: bool,
) -> Result<DeepSearch, Failure> {
    let steps = runner(protocol).stepped().map_err(Failure::usage)?;
    let request = args.request(protocol)?;
    DeepSearch::new(steps, &request, sizes, checks_liveness, args.seed).map_err(Failure::usage)
}

/// Searches around this many more deep states.
pub(super) fn round(
    deep: &mut DeepSearch,
    count: usize,
    watcher: &mut Watcher,
) -> anyhow::Result<Option<DeepEnd>> {
    let last = deep.coverage.deep_states + count;
    deep.round(count, &mut |coverage| {
        let runs = counted(coverage.runs, "guided run");
        let number = coverage.deep_states;
        watcher.check(&format!("{runs}, deep state {number}/{last}"))
    })
}

/// Reports a violation in a guided run or around a deep state.
pub(super) fn report_violation(
    mut reporter: Reporter<'_>,
    protocol: &Protocol,
    end: &DeepEnd,
    coverage: &DeepCoverage,
) -> anyhow::Result<Exit> {
    let of_run;
    let (violation, explored, found_by, text) = match end {
        DeepEnd::InNeighbourhood(explored) => {
            let violation = Violation::of_search(explored)?;
            let text = "the search around a deep state";
            (violation, &**explored, "neighbourhood", text)
        }
        DeepEnd::InRun(finding) => {
            of_run = Exploration {
                violated: Some(finding.run.violated.clone()),
                because: finding.verdict.sentences.clone(),
                counterexample: finding.trace.clone(),
                ..Exploration::default()
            };
            let violation = Violation::InRun(finding, coverage.runs);
            let text = "a guided run, on the way to deep states";
            (Some(violation), &of_run, "guided-run", text)
        }
        DeepEnd::Stopped(_) => unreachable!("a search that was stopped has no violation"),
    };

    let mut report = reporter.conclude(violation.as_slice(), 0, Vec::new());
    report.add_fact("found by", text);
    report.statistics.push(coverage.fact());
    let json = json!({
        "protocol": protocol.name,
        "exploration": explored,
        "violated": explored.violated,
        "steps": explored.counterexample.as_ref().map(|trace| trace.end.steps),
        "found_by": found_by,
        "deep": coverage,
    });
    Ok(reporter.finish(report, &json))
}
