//! Describes the results of a plan in a report. Every subject has the same lines.
//!
//! | verdict | lines |
//! |---|---|
//! | invalid | `ran`, `found by`, `searched` |
//! | otherwise | the [claim](crate::claim), `ran`, `reached`, `also`, `stopped`, and what the searches have left out |

use std::cmp::Reverse;

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::judge::{LIVENESS, violated_by};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::{Atomicity, Budget, Cut, Engine, Fairness, Reductions, Shard};
use tribunal_report::claim::{Coverage, Extent, SMOKE_TEST_STATES};
use tribunal_report::explain::labelled;
use tribunal_report::summary::events;
use tribunal_report::{Checked, Fact, Report};

use super::Conclusion;
use super::plan::{Attempt, Failed, Results};
use crate::claim::{Overview, Subject, Witness, of_sample};

impl Conclusion<'_> {
    /// Adds the searches to a report. `ran` names the code.
    pub fn describe(&self, ran: &str, report: &mut Report<'_>) {
        let results = self.results;
        let main = results
            .main()
            .filter(|_| !matches!(results.failed, Some(Failed::Sample(_))));
        let nodes = main.map_or(self.plan.request.nodes, |it| it.request.nodes);
        let nodes = match &results.failed {
            Some(Failed::Run(_) | Failed::Sample(_)) if results.sample.nodes != nodes => {
                String::new()
            }
            _ => format!(", {}", counted(nodes as u64, "node")),
        };
        report.add_fact("ran", format!("{ran}{nodes}"));
        report.elapsed = results.elapsed;
        report.checked = checked(results);

        if let Some(main) = main {
            report.facts.extend(of_long_search(main));
            report.statistics.extend(statistics(main));
        }
        match &results.failed {
            Some(failed) => report
                .facts
                .extend(of_failure(failed, results.broken_rule.as_deref())),
            None => self.describe_pass(report),
        }
    }

    fn describe_pass(&self, report: &mut Report<'_>) {
        let results = self.results;
        if let Some(main) = results.main() {
            report.facts.extend(fairness(main));
            if !main.summary().is_complete {
                report.add_fact("covered", covered(main));
            }
        }
        self.overview().describe(report);
        report.table = Witness::table(results.witnesses.iter().map(|(witness, _)| witness));

        let shard = results.main().and_then(|it| it.options.shard);
        if let (Some(Shard { index, count }), Answer::Valid) = (shard, report.status.answer()) {
            report.headline =
                format!("shard {index}/{count} is complete; the search needs all {count}");
        }

        let broken = results.broken.iter().map(of_broken);
        match results.complete_broken() {
            Some(_) => report.statistics.extend(broken),
            None => report.facts.extend(broken),
        }
        for it in &results.unanswered {
            let operations = it.attempt.unanswered().join("`, `");
            report.add_fact(
                "no success",
                format!("`{operations}` in {}", size_and_flags(&it.attempt)),
            );
        }
        for attempt in &results.too_large {
            report.add_fact("stopped", format!("after {}", size_and_flags(attempt)));
        }

        report.facts.extend(also(results));
        if results.all().count() > 1 {
            for (witness, flags) in &results.witnesses {
                report.add_fact("sometimes", format!("“{}”, within {flags}", witness.name));
            }
        }
        if let Some(limit) = &results.limit {
            report.add_fact(
                "stopped",
                format!("{limit}, so another machine may search more or less"),
            );
        }
        report.statistics.extend(of_sides(&results.sides));
    }

    /// Lists the searches on which the verdict rests, and the complete side search with the most leaders in turn if that
    /// has more.
    fn overview(&self) -> Overview {
        let results = self.results;
        let mut listed = results
            .complete_broken()
            .map_or_else(|| Vec::from_iter(&results.searches), |it| vec![it]);
        listed.sort_by_key(|it| Reverse((it.is_complete(), it.states())));

        let terms = |it: &&Attempt| it.explored.reached.terms_with_leader;
        let complete = results.sides.iter().filter(|it| it.is_complete());
        let deepest = complete.clone().max_by_key(|it| (terms(it), it.states()));
        let deepest = deepest.filter(|it| Some(terms(it)) > listed.iter().map(terms).max());

        let mut overview = Overview::default();
        for attempt in listed.into_iter().chain(deepest) {
            overview.list(&attempt.summary(), attempt.bounds());
        }
        for attempt in complete.filter(|it| deepest.is_none_or(|listed| listed.name != it.name)) {
            overview.add(&attempt.summary());
        }
        overview
            .claim
            .cover(results.sides.iter().flat_map(coverage_of_side));
        overview.claim.cover(of_sample(&results.sample));

        // The report lists a property as untested if some of its checks were skipped.
        for doubt in self.decision.all_doubts() {
            if let Doubt::Unmet(unmet) = doubt
                && let Obligation::EventProperty { name } = unmet.obligation()
            {
                overview.withdraw(name);
            }
        }
        overview
    }
}

/// Returns the rows of a side search, which name it.
fn coverage_of_side(attempt: &Attempt) -> Vec<Coverage> {
    let name = attempt
        .name
        .as_ref()
        .map(ToString::to_string)
        .unwrap_or_default();
    let nodes = counted(attempt.request.nodes as u64, "node");
    let mut detail = format!(
        "in the smaller search `{name}` ({nodes}, {})",
        states(attempt)
    );
    if attempt.budget().grain != Atomicity::Packets {
        detail += ", which skips some message orders";
    }
    if attempt.states() < SMOKE_TEST_STATES {
        detail += "; a smoke test";
    }

    let mut rows = attempt.summary().coverage();
    for row in rows.iter_mut().filter(|it| it.extent != Extent::Untested) {
        row.detail.clone_from(&detail);
    }
    rows
}

fn states(attempt: &Attempt) -> String {
    counted(attempt.states() as u64, "state")
}

fn size_and_flags(attempt: &Attempt) -> String {
    format!("{}: {}", states(attempt), attempt.bounds().flags())
}

fn covered(attempt: &Attempt) -> String {
    let progress = attempt.explored.progress;
    let transitions = counted(progress.generated as u64, "transition");
    format!(
        "{}, {transitions}, depth {}",
        states(attempt),
        progress.depth
    )
}

fn of_failure(failed: &Failed, broken_rule: Option<&str>) -> Vec<Fact> {
    let found_by = |text: &str| vec![Fact::new("found by", text)];
    let attempt = match failed {
        Failed::Search(attempt) => attempt,
        Failed::Sample(it) if !matches!(it.subject, Subject::Program) => {
            return found_by("the search around a deep state");
        }
        Failed::Sample(_) | Failed::Run(_) => return found_by("a random run with faults"),
    };

    let mut facts = Vec::new();
    if let Some(name) = &attempt.name {
        let mut text = format!("{name} ({})", name.about);
        if let Some(id) = broken_rule {
            let rule = attempt.summary().property(id).map_or(id, |info| info.name);
            text += &format!("; a smaller search violates {}", labelled(rule, id));
        }
        facts = found_by(&text);
    }
    facts.push(Fact::new("searched", size_and_flags(attempt)));
    facts.extend(fairness(attempt));
    facts
}

/// Says how far a search with broken exchanges got.
fn of_broken(attempt: &Attempt) -> Fact {
    let (states, summary) = (states(attempt), attempt.summary());
    let text = match (
        &attempt.explored.cut,
        summary.is_complete,
        attempt.budget().breaks,
    ) {
        (Some(Cut::Stopped(why)), ..) => format!("sampled in {states}, until {why}"),
        (_, false, _) => format!(
            "sampled in {states}; to exhaust them, add {}",
            summary.flag("breaks", 1)
        ),
        (_, true, Budget::ANY_BREAKS) => format!("exhausted with any number: {states}"),
        (_, true, count) => format!("exhausted with {count} per path: {states}"),
    };
    Fact::new("broken exchanges", text)
}

/// Sums up the side searches and the random runs.
fn also(Results { sides, sample, .. }: &Results) -> Option<Fact> {
    let mut parts = Vec::new();
    if !sides.is_empty() {
        let complete = sides.iter().filter(|it| it.is_complete()).count();
        let states = counted(sides.iter().map(|it| it.states() as u64).sum(), "state");
        parts.push(format!(
            "{complete} of {} smaller searches to their end ({states})",
            sides.len()
        ));
    }
    if sample.runs > 0 {
        parts.push(format!(
            "{} with faults",
            counted(sample.runs, "random run")
        ));
    }
    if sample.deep_states > 0 {
        let deep_states = counted(sample.deep_states as u64, "deep state");
        parts.push(format!(
            "{} around {deep_states}",
            counted(sample.states as u64, "state")
        ));
    }
    (!parts.is_empty()).then(|| Fact::new("also", parts.join(", ")))
}

/// Lists the side searches that are complete, and the exhaustive ones that are not.
fn of_sides(sides: &[Attempt]) -> Vec<Fact> {
    let (mut complete, mut incomplete) = (Vec::new(), Vec::new());
    for (attempt, name) in sides.iter().filter_map(|it| Some((it, it.name.as_ref()?))) {
        if attempt.is_complete() {
            complete.push(format!("{name}: {}", size_and_flags(attempt)));
        } else if !attempt.is_random() && name.wider.is_none() {
            incomplete.push(name.preset);
        }
    }

    let facts = [
        Fact::new("completed", complete.join("\n")),
        Fact::new("incomplete", incomplete.join(", ")),
    ];
    Vec::from_iter(facts.into_iter().filter(|it| !it.text.is_empty()))
}

/// Says how evenly workers have shared a search, and where its checkpoint is.
fn of_long_search(attempt: &Attempt) -> Vec<Fact> {
    let (explored, mut facts) = (&attempt.explored, Vec::new());
    if let Some(busiest) = explored.workers.iter().map(|it| it.generated).max() {
        let percent = 100.0 * busiest as f64 / explored.progress.generated.max(1) as f64;
        let text = format!(
            "{}; the busiest generated {percent:.0}% of the states",
            explored.workers.len()
        );
        facts.push(Fact::new("workers", text));
    }

    if let Some(storage) = attempt
        .options
        .storage
        .as_ref()
        .filter(|it| it.checkpoint_every.is_some())
    {
        let start = match explored.resumed_from {
            Some(states) => format!("resumed at {}", counted(states as u64, "state")),
            None => "started from the initial state".to_owned(),
        };
        facts.push(Fact::new(
            "checkpoint",
            format!("{}, {start}", storage.folder.display()),
        ));
    }
    facts
}

/// States what a check for fair cycles has assumed and, if it found none, what it has covered.
fn fairness(attempt: &Attempt) -> Vec<Fact> {
    let (Some(fairness), Some(operation)) = (attempt.options.fairness, &attempt.budget().finally)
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
    if attempt.violated().is_none() {
        let states = counted(attempt.explored.fair_states as u64, "further state");
        facts.push(Fact::new(
            "fair cycles",
            format!("none in {states} before `{operation}` completes"),
        ));
    }
    facts
}

fn statistics(attempt: &Attempt) -> Vec<Fact> {
    let explored = &attempt.explored;
    let engine = match explored.engine {
        Engine::Stateright => "stateright",
        Engine::LevelsOnDisk => "Tribunal's own search, on disk",
        Engine::Workers => "Tribunal's own search, on timely dataflow",
        Engine::RandomWalks => "random walks",
        _ => "Tribunal's own search",
    };
    let collisions = format!(
        "probability that a hash collision hid a state: {:.1e}",
        explored.collision_chance
    );
    let steps = explored
        .steps
        .iter()
        .map(|(kind, count)| format!("{kind} {}", grouped(*count)));

    let mut facts = vec![
        Fact::new("covered", covered(attempt)),
        Fact::new("engine", engine),
        Fact::new("reductions", reductions(attempt)),
        Fact::new("collisions", collisions),
        Fact::new("steps", Vec::from_iter(steps).join(", ")),
    ];
    // The claim has the counts of the checks.
    let of_events = explored.events.iter().flat_map(events::facts);
    facts.extend(of_events.filter(|fact| fact.label == "events"));
    facts.extend(attempt.summary().sizes());
    facts
}

fn reductions(attempt: &Attempt) -> String {
    let Reductions {
        nodes,
        absorb,
        moot,
        inert,
        history,
        ..
    } = attempt.request.reductions;
    let (budget, renamings) = (attempt.budget(), attempt.explored.renamings);
    let once = budget.duplicates == 0 && budget.resends == 0;
    let absorbs_own = !matches!(attempt.subject, Subject::Program);

    let names = format!("node symmetry ({renamings} permutations per state)");
    let parts = [
        (nodes && renamings > 1, names.as_str()),
        (
            absorb && (once || !absorbs_own),
            "no delay for requests and replies",
        ),
        (absorb && absorbs_own, "no delay for messages to self"),
        (moot, "packets without effect are skipped"),
        (inert && absorbs_own, "counters are compared by rank"),
        (history, "concurrent client events are unordered"),
    ];
    match Vec::from_iter(
        parts
            .iter()
            .filter(|(is_on, _)| *is_on)
            .map(|(_, what)| *what),
    )[..]
    {
        [] => "none".to_owned(),
        ref parts => parts.join("; "),
    }
}

/// Lists the properties for JUnit.
fn checked(results: &Results) -> Vec<Checked> {
    let named = |name: &str| Checked {
        id: name.to_owned(),
        name: name.to_owned(),
    };
    let mut checked = Vec::new();
    for attempt in results
        .all()
        .chain(results.failed.iter().filter_map(Failed::attempt))
    {
        let (explored, summary) = (&attempt.explored, attempt.summary());
        let ids = explored.tested.iter().copied().chain(attempt.violated());
        checked.extend(ids.filter_map(|id| summary.property(id)).map(Checked::of));

        let rules = explored.events.iter().flat_map(|it| it.rules());
        for (rule, _) in rules.filter(|(_, checks)| *checks > 0) {
            checked.push(Checked {
                id: rule.property.id.to_owned(),
                ..named(rule.property.name)
            });
        }
        checked.extend(
            explored
                .history_model
                .as_deref()
                .map(violated_by)
                .map(named),
        );
        checked.extend(attempt.budget().finally.as_ref().map(|_| named(LIVENESS)));
    }

    let mut seen = std::collections::BTreeSet::new();
    checked.retain(|it| seen.insert(it.id.clone()));
    checked
}
