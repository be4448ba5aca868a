//! Describes one search of a protocol for the report.

use std::path::Path;

use tribunal_engine::judge::{LIVENESS, violated_by};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::{Engine, Fairness};
use tribunal_protocols::registry::Protocol;
use tribunal_report::explain::labelled;
use tribunal_report::{Checked, Fact, Report};
use tribunal_simulator::names::shown_name;

use super::bounds;
use super::searched::FinishedSearch;

/// Adds the size and the assumptions of a search to a report. Other searches have exercised the properties in
/// `elsewhere`.
pub(super) fn describe(searched: &FinishedSearch, elsewhere: &[&str], report: &mut Report<'_>) {
    let explored = &searched.explored;
    report.elapsed = searched.elapsed;
    report.checked = checked(searched, elsewhere);
    report.statistics.extend(statistics(searched));
    report.statistics.extend(searched.summary().sizes());

    let covered = format!(
        "{}, depth {}, in {:.1} s",
        counted(searched.states() as u64, "distinct state"),
        explored.progress.depth,
        searched.elapsed.as_secs_f64(),
    );
    report.add_fact("ran", ran(searched));
    if searched.summary().is_complete {
        report.statistics.push(Fact::new("covered", covered));
    } else {
        report.add_fact("covered", covered);
    }
    if explored.counterexample.is_none() {
        report.facts.extend(searched.scope.disabled());
    } else {
        report.add_fact("bounds", searched.bounds().flags());
    }
    report.facts.extend(workers(searched));
    if let Some(folder) = checkpoint_folder(searched) {
        let start = match searched.explored.resumed_from {
            Some(states) => format!("resumed at {}", counted(states as u64, "state")),
            None => "started from the initial state".to_owned(),
        };
        let text = format!("{}, {start}", folder.display());
        report.add_fact("checkpoint", text);
    }
    report.facts.extend(fairness(searched));
}

fn ran(searched: &FinishedSearch) -> String {
    let nodes = counted(searched.request.nodes as u64, "node");
    let mut text = format!("{}, {nodes}", shown_name(searched.protocol.name));
    for bug in searched.protocol.bugs_in(searched.request.bugs) {
        text += &format!(", planted bug {}", labelled(bug.name, bug.id));
    }
    text
}

pub(super) fn checkpoint_folder(searched: &FinishedSearch) -> Option<&Path> {
    let storage = searched.options.storage.as_ref()?;
    storage.checkpoint_every.map(|_| &*storage.folder)
}

/// Says how evenly the workers have shared a search.
fn workers(searched: &FinishedSearch) -> Option<Fact> {
    let shares = &searched.explored.workers;
    let busiest = shares.iter().map(|it| it.generated).max()?;
    let percent = 100.0 * busiest as f64 / searched.explored.progress.generated.max(1) as f64;
    Some(Fact::new(
        "workers",
        format!(
            "{}; the busiest generated {percent:.0}% of the states",
            shares.len()
        ),
    ))
}

/// States what a check for fair cycles has assumed and, if it found none, what it has covered.
fn fairness(searched: &FinishedSearch) -> Vec<Fact> {
    let (Some(fairness), Some(operation)) =
        (searched.options.fairness, &searched.request.budget.finally)
    else {
        return Vec::new();
    };
    let timers = if fairness == Fairness::SingleLeader {
        "timers fire only while no packet is in flight, in an order that their durations allow; followers do not \
         interrupt candidates forever"
    } else {
        "every timer fires, unless packets of its own node are in flight"
    };
    let assumed = format!(
        "faults end, though a minority may stay down; every later packet arrives; {timers}; the client retries; \
         counters that are far apart matter only by their order"
    );
    let mut facts = vec![Fact::new("assumed", assumed)];
    if searched.explored.counterexample.is_none() {
        let states = counted(searched.explored.fair_states as u64, "further state");
        facts.push(Fact::new(
            "fair cycles",
            format!("none in {states} before `{operation}` completes"),
        ));
    }
    facts
}

fn statistics(searched: &FinishedSearch) -> Vec<Fact> {
    let explored = &searched.explored;
    let engine = match searched.explored.engine {
        Engine::Stateright => "stateright",
        Engine::LevelsOnDisk => "Tribunal's own search, on disk",
        Engine::Workers => "Tribunal's own search, on timely dataflow",
        Engine::RandomWalks => "random walks",
        _ => "Tribunal's own search",
    };

    let cpu = searched.cpu.as_secs_f64();
    let generated = format!(
        "{} in {cpu:.1} s of CPU time ({} states/s)",
        counted(explored.progress.generated as u64, "state"),
        grouped((explored.progress.generated as f64 / cpu.max(0.001)) as u64),
    );
    let reductions = bounds::describe_reductions(&searched.request, explored.renamings);
    let collisions = format!(
        "probability that a hash collision hid a state: {:.1e}",
        explored.collision_chance
    );
    let steps = explored.steps.iter();
    let steps = steps.map(|(kind, count)| format!("{kind} {}", grouped(*count)));

    vec![
        Fact::new("engine", engine),
        Fact::new("generated", generated),
        Fact::new("memory", format!("{} MiB", searched.peak_bytes >> 20)),
        Fact::new("reductions", reductions),
        Fact::new("collisions", collisions),
        Fact::new("steps", steps.collect::<Vec<_>>().join(", ")),
    ]
}

/// Lists the probes of a protocol that were never hit, if there are any.
pub(super) fn not_reached(protocol: &Protocol, hit: &[&str]) -> Option<Fact> {
    let mut probes = protocol.probes.to_vec();
    probes.retain(|probe| !hit.contains(probe));
    (!probes.is_empty()).then(|| Fact::new("not reached", probes.join("; ")))
}

/// Lists the properties that a search has checked.
fn checked(searched: &FinishedSearch, elsewhere: &[&str]) -> Vec<Checked> {
    let mut checked = Vec::new();
    for info in searched.properties() {
        let is_tested = searched.explored.tested.contains(&info.id) || elsewhere.contains(&info.id);
        if is_tested || searched.violated() == Some(info.id) {
            checked.push(Checked::of(info));
        }
    }

    let history = searched.explored.history_model.as_deref().map(violated_by);
    let liveness = searched.request.budget.finally.as_ref().map(|_| LIVENESS);
    checked.extend(history.into_iter().chain(liveness).map(|name| Checked {
        id: name.to_owned(),
        name: name.to_owned(),
    }));
    checked
}
