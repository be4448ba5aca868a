//! The answer of a search in a few lines. `--verbose` shows all numbers.

use tribunal_checkers::{Answer, Limits};
use tribunal_engine::command;
use tribunal_engine::quantity::grouped;
use tribunal_engine::verdict::word;
use tribunal_histories::Trace;
use tribunal_report::brief::Brief;
use tribunal_report::explain::Glance;
use tribunal_report::terminal::columns;
use tribunal_simulator::steps::narrate;

use super::bounds;
use super::flags::Args;
use super::searched::FinishedSearch;
use super::text::{coverage, page_of, why};

/// Returns the answer, after lines about the earlier searches.
pub(super) fn text(args: &Args, searched: &FinishedSearch, before: Option<&str>) -> String {
    let mut brief = Brief::new(columns());
    let protocol = searched.protocol.name;
    let nodes = searched.request.nodes;
    if let Some(trace) = &searched.explored.counterexample {
        let glance = glance(searched, trace);
        let violated = match &*glance.headline.violated {
            "" => &trace.end.violated,
            violated => violated,
        };
        brief.verdict("INVALID", &glance.headline.what);
        let steps = trace.end.steps;
        brief.paragraph(&format!(
            "{violated} · {protocol}, {nodes} nodes, {steps} steps"
        ));
        brief.moments(&glance);
        brief.gap();
        brief.facts(&places(args));
        before.iter().for_each(|line| brief.paragraph(line));
        return brief.text();
    }

    let explored = &searched.explored;
    let headline = match &explored.cut {
        Some(cut) => format!("nothing wrong so far, but {}", why(cut)),
        None => "complete: every state within the bounds was visited".to_owned(),
    };
    brief.verdict(word(searched.answer()), &headline);
    let progress = &explored.progress;
    let covered = format!(
        "{} distinct states, up to {} actions deep, in {:.1} s",
        grouped(progress.distinct as u64),
        progress.depth,
        searched.elapsed.as_secs_f64(),
    );
    let budget = bounds::describe(&searched.request.budget);
    let facts = [
        ("ran", format!("{protocol}, {nodes} nodes; {budget}")),
        ("covered", covered),
        (
            "next",
            format!("{} explore {protocol} --budget 10m", command::program()),
        ),
    ];
    brief.facts(&facts);
    if searched.answer() == Answer::Unknown {
        // Missing coverage is the reason why the answer is unknown.
        let missing = coverage(searched);
        missing
            .iter()
            .skip(1)
            .for_each(|line| brief.paragraph(line));
    }
    brief.text()
}

fn glance(searched: &FinishedSearch, trace: &Trace) -> Glance {
    let narrated = narrate(searched.steps, trace, Limits::default()).ok();
    let glance = narrated
        .map(|(replayed, _, story)| Glance::of(Some(&story), &replayed.history, &replayed.verdict));
    glance.unwrap_or_default()
}

/// Returns where a counterexample is shown, and how to reproduce it.
fn places(args: &Args) -> Vec<(&'static str, String)> {
    let page = page_of(&args.output).map(|page| ("report", page.display().to_string()));
    let again = format!("{} -v", command::of_trace(&args.output));
    page.into_iter().chain([("again", again)]).collect()
}
