//! The answer of a search with all its numbers, for `--verbose`.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use tribunal_checkers::Limits;
use tribunal_engine::command;
use tribunal_engine::quantity::grouped;
use tribunal_engine::verdict::word;
use tribunal_exploration::Cut;
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::explore::why_cut;
use tribunal_simulator::steps::narrate;

use super::bounds;
use super::flags::Args;
use super::searched::FinishedSearch;
use crate::cli::wrapped;

/// The most steps that are listed. For a longer counterexample, use `tribunal replay`.
const STEPS_MAX: usize = 60;

/// The longest line of the reason.
const COLUMNS: usize = 118;

pub(super) fn text_of(args: &Args, searched: &FinishedSearch) -> String {
    let (request, explored) = (&searched.request, &searched.explored);
    let mut text = headline(searched);
    if let Some(trace) = &explored.counterexample
        && trace.end.steps <= STEPS_MAX
        && let Ok((_, table, _)) = narrate(searched.steps, trace, Limits::default())
    {
        let _ = write!(text, "\n\n{}\n", table.join("\n"));
    }

    let because = explored.because.iter().skip(1);
    let because = because.flat_map(|sentence| wrapped(sentence, COLUMNS));
    let progress = &explored.progress;
    let rate = progress.generated as f64 / searched.cpu.as_secs_f64().max(0.001);
    let budget = bounds::describe(&request.budget);
    let left_out = bounds::left_out(request, explored.renamings);
    let chance = explored.collision_chance;
    let facts = [
        format!(
            "{}, {} nodes; {budget}",
            searched.protocol.name, request.nodes
        ),
        format!(
            "{} distinct states, {} generated, depth {}; {:.1} s, {:.1} s of processors, {} a processor second; {} MiB",
            grouped(progress.distinct as u64),
            grouped(progress.generated as u64),
            progress.depth,
            searched.elapsed.as_secs_f64(),
            searched.cpu.as_secs_f64(),
            grouped(rate as u64),
            searched.peak_bytes >> 20,
        ),
        format!("left out  {left_out}"),
        format!("chance that a fingerprint hid a state: {chance:.1e}"),
    ];
    for line in because.chain(facts).chain(coverage(searched)) {
        let _ = write!(text, "\n  {line}");
    }

    if explored.counterexample.is_some() {
        text += &places(&args.output);
    }
    text
}

fn headline(searched: &FinishedSearch) -> String {
    let word = word(searched.answer());
    let explored = &searched.explored;
    match (&explored.counterexample, &explored.cut) {
        (Some(trace), _) => {
            let (violated, steps) = (&trace.end.violated, trace.end.steps);
            let mut properties = searched.properties().iter();
            let info = properties.find(|info| info.id == violated);
            let name = info.map_or_else(String::new, |info| format!(" ({})", info.name));
            let actions = explored.actions.filter(|actions| *actions != steps);
            let actions =
                actions.map_or_else(String::new, |actions| format!(" ({actions} actions)"));
            format!("{word}  {violated}{name} is violated after {steps} steps{actions}")
        }
        (None, Some(cut)) => format!("{word}  nothing wrong so far, but {}", why(cut)),
        (None, None) => format!("{word}  complete: every state within the bounds was visited"),
    }
}

/// Returns the probes of a protocol that were never hit, if there are any.
pub(super) fn not_seen(protocol: &Protocol, hit: &[&str]) -> Option<String> {
    let mut probes = protocol.probes.to_vec();
    probes.retain(|probe| !hit.contains(probe));
    (!probes.is_empty()).then(|| format!("not seen  {}", probes.join("; ")))
}

/// Returns what the search covered, and what is missing.
pub(super) fn coverage(searched: &FinishedSearch) -> Vec<String> {
    let explored = &searched.explored;
    let steps = explored.steps.iter();
    let steps = steps.map(|(kind, count)| format!("{kind} {}", grouped(*count)));
    let mut lines = vec![format!(
        "steps     {}",
        steps.collect::<Vec<_>>().join(", ")
    )];
    lines.extend(not_seen(searched.protocol, &explored.probes));
    if let Some(operation) = &searched.request.budget.finally {
        lines.push(format!(
            "liveness  `{operation}`, asked of {} clusters of which nothing went wrong any more",
            grouped(explored.healed as u64)
        ));
    }

    let mut untested: Vec<_> = searched.properties().iter().map(|info| info.id).collect();
    untested.retain(|id| !explored.tested.contains(id));
    if !untested.is_empty() {
        lines.push(format!("never put to the test: {}", untested.join(", ")));
    }
    lines
}

/// Says why a search was not complete, and what to do about it.
pub(super) fn why(cut: &Cut) -> String {
    let why = why_cut(cut);
    match cut {
        Cut::Unjudged => {
            format!("{why}: give clients something to do (--op), or timers to fire (--timeouts)")
        }
        Cut::Unanswered(_) => {
            format!("{why}: allow more timeouts (--timeouts) or retries (--resends)")
        }
        _ => why,
    }
}

/// Returns the page that shows the trace in a file. Returns `None` if the file is a device.
pub(super) fn page_of(output: &Path) -> Option<PathBuf> {
    let is_named = output.extension().is_some_and(|name| name == "jsonl");
    is_named.then(|| output.with_extension("html"))
}

/// Returns where the counterexample is, and how to look at it.
pub(super) fn places(output: &Path) -> String {
    let (trace, replay) = (output.display(), command::of_trace(output));
    let mut places = format!("\n  trace     {trace}\n  replay    {replay} -v");
    if let Some(page) = page_of(output) {
        let _ = write!(places, "\n  page      {}", page.display());
    }
    places
}
