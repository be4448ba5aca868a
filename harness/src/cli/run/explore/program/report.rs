//! Describes the searches of a program for the report.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use tribunal_audit::maelstrom::PROTOCOL;
use tribunal_audit::maelstrom::explore::{
    Cause, Excuse, Explorer, HORIZON, Halt, Merge, Operations, Statistics, waits_of,
};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::run::events::words::FamilyWords;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::{Atomicity, Reached};
use tribunal_report::claim::{Claim, smoke_test};
use tribunal_report::summary::events;
use tribunal_report::{Checked, Fact, Report};

use super::super::flags::Args;
use super::super::reached;
use super::super::report::{Reporter, Violation};
use super::super::scope::left_out;
use super::obligations;
use super::results::{Attempt, Results, Sample, Unanswered};
use super::silent::SilentNodes;
use crate::cli::Exit;

pub(super) fn finish(
    mut reporter: Reporter<'_>,
    workload: &str,
    explorer: &Explorer,
    results: &Results,
) -> anyhow::Result<Exit> {
    let args = reporter.args;
    let searches = &results.searches;
    let statistics = explorer.statistics();
    let silent = SilentNodes::of(args.bounds.nodes.into(), searches);
    let found = searches
        .iter()
        .find_map(|it| it.searched.counterexample.as_ref());
    let unproven = found.and_then(|trace| silent.as_ref()?.explains(&trace.end.violated));
    let counterexample = if unproven.is_some() { None } else { found };

    let mut violations = Vec::new();
    let mut doubts = Vec::new();
    let doubtful = explorer.doubtful().filter(|_| counterexample.is_none());
    if let Some(trace) = counterexample {
        violations.push(Violation::of_trace(trace, Vec::new())?);
    } else if let Some((trace, excuse)) = doubtful {
        doubts.push(Doubt::Incomplete(why_doubtful(
            &trace.end.violated,
            *excuse,
        )));
    } else if let Some(doubt) = unproven {
        doubts.push(doubt);
    } else {
        doubts.extend(silent.as_ref().map(SilentNodes::doubt));
        doubts.extend(obligations::doubts(args, workload, explorer, results)?);
    }

    let halt = explorer.halt().filter(|_| counterexample.is_none());
    if let Some(halt) = &halt {
        doubts = vec![Doubt::Incomplete(why_halted(halt))];
    }
    let mut report = reporter.conclude(
        &violations,
        searches.iter().map(Attempt::states).sum::<usize>() + results.sample.states as usize,
        doubts,
    );

    report.facts.extend(work(args, workload, results));
    report.facts.push(executed(&statistics, results.elapsed));
    if let Some(halt) = &halt {
        report.table = executions(halt);
    } else if let Some((trace, _)) = doubtful {
        report.facts.extend(reporter.store_doubtful(trace)?);
    } else if found.is_none() {
        report.checked = checked(workload, searches);
        add_claim(&mut report, args.bounds.nodes.into(), results);
        report
            .facts
            .extend(scope(args, workload, searches, &statistics));
        report.facts.extend(untested(args, workload, results));
    }

    let trace = counterexample.or(doubtful.map(|(trace, _)| trace));
    let json = json!({
        "protocol": args.protocol,
        "workload": workload,
        "answer": report.status.answer(),
        "searches": Vec::from_iter(searches.iter().map(json_of)),
        "unanswered": Vec::from_iter(results.unanswered.iter().map(|it| json_of(&it.attempt))),
        "sample": results.sample,
        "program": statistics,
        "assumed": assumptions(args, searches),
        "halt": halt,
        "violated": trace.map(|it| &it.end.violated),
        "steps": trace.map(|it| it.end.steps),
        "depends_on_clocks": trace.map(|_| matches!(doubtful, Some((_, Excuse::ClockDrift)))),
        "elapsed_ms": results.elapsed.as_millis() as u64,
    });
    Ok(reporter.finish(report, &json))
}

fn json_of(
    Attempt {
        budget,
        breaks,
        searched,
        ..
    }: &Attempt,
) -> serde_json::Value {
    json!({
        "budget": budget,
        "breaks": budget.grain.can_break_off().then_some(breaks),
        "progress": searched.found.progress,
        "cut": searched.found.cut,
        "events": searched.details.events,
        "reached": searched.details.reached,
    })
}

fn why_doubtful(violated: &str, excuse: Excuse) -> String {
    match excuse {
        Excuse::ClockDrift => format!(
            "a counterexample to {violated} depends on clocks: its steps do not fail if all run at the same rate. That is a bug \
             unless the program may rely on bounded drift, as a lease does; test it with `tribunal audit maelstrom`"
        ),
        Excuse::Horizon => format!(
            "the nodes need longer to converge than a search waits, which is {} s; shorten their timers, or use `tribunal audit \
             maelstrom`",
            HORIZON.as_secs()
        ),
    }
}

/// Lists the searches and random runs.
fn work(args: &Args, workload: &str, results: &Results) -> Vec<Fact> {
    let nodes = usize::from(args.bounds.nodes);
    let ran = format!(
        "{}, {}, workload {workload}",
        args.program.command.join(" "),
        counted(nodes as u64, "node")
    );
    let mut facts = vec![Fact::new("ran", ran)];

    let searches = &results.searches;
    if let Some(failed) = searches
        .iter()
        .find(|it| it.searched.counterexample.is_some())
    {
        facts.push(if failed.is_sample {
            Fact::new("found by", "a random run with faults")
        } else {
            Fact::new("searched", describe(failed, nodes))
        });
        return facts;
    }

    let mut reached = Reached::default();
    for attempt in searches.iter().filter(|it| !it.is_sample) {
        reached.add(attempt.searched.details.reached);
        let label = if attempt.is_complete() {
            "exhausted"
        } else {
            "searched"
        };
        facts.push(Fact::new(label, describe(attempt, nodes)));
    }

    facts.extend(
        results
            .cut_off
            .iter()
            .map(|it| Fact::new("cut off at", describe(it, nodes))),
    );

    let with_events = searches
        .iter()
        .find(|it| it.searched.details.events.is_some());
    let words = with_events.map_or(FamilyWords::of("raft"), |it| it.summary(nodes).words());
    if !searches.is_empty() {
        facts.push(Fact::new("reached", reached::in_words(reached, words)));
    }

    for Unanswered { attempt, .. } in &results.unanswered {
        let text = format!(
            "`{}` in {}",
            attempt.unanswered().join("`, `"),
            describe(attempt, nodes)
        );
        facts.push(Fact::new("no success", text));
    }
    facts.extend(sampled(&results.sample, words));
    facts
}

/// Returns the size of a search, and its flags.
fn describe(attempt: &Attempt, nodes: usize) -> String {
    let states = counted(attempt.states() as u64, "state");
    format!("{states}: {}", attempt.bounds(nodes).flags())
}

/// Adds the properties and the coverage of all searches, and the bounds of the largest.
fn add_claim(report: &mut Report<'_>, nodes: usize, results: &Results) {
    let mut searches = Vec::from_iter(results.searches.iter().filter(|it| !it.is_sample));
    searches.sort_by_key(|it| Reverse(it.states()));
    let Some(largest) = searches.first() else {
        return;
    };

    let mut claim = Claim::default();
    for attempt in &searches {
        claim.add(attempt.summary(nodes).claim());
    }
    claim.searches = vec![largest.bounds(nodes)];
    if searches.len() > 1 {
        "bounds of the largest search".clone_into(&mut claim.searches[0].heading);
    }

    report.claim = claim;
    report.statistics.extend(largest.summary(nodes).sizes());
    if report.status.answer() == Answer::Valid {
        report.headline += &smoke_test(largest.states());
    }
}

fn sampled(sample: &Sample, words: &FamilyWords) -> Option<Fact> {
    let mut text = format!("{} with faults", counted(sample.runs, "random run"));
    if sample.deep_states > 0 {
        text += &format!(
            ", and {} around {} of them",
            counted(sample.states, "state"),
            sample.deep_states
        );
    }
    text += &format!(
        ", which is no proof; reached {}",
        reached::in_words(sample.reached, words)
    );
    (sample.runs > 0).then(|| Fact::new("sampled", text))
}

fn executed(statistics: &Statistics, elapsed: Duration) -> Fact {
    let mut text = format!(
        "{} in {:.1} s, {} told apart by {}",
        counted(statistics.executions, "time"),
        elapsed.as_secs_f64(),
        counted(statistics.node_states, "node state"),
        if statistics.prints_state {
            "what they print"
        } else {
            "their inputs"
        },
    );
    if statistics.merges > 0 {
        text += &format!(
            "; {} of {} checked",
            grouped(statistics.merges_checked),
            counted(statistics.merges, "merge")
        );
    }
    if statistics.restarts > 0 {
        text += &format!(
            "; {} with other guesses",
            counted(statistics.restarts, "restart")
        );
    }
    Fact::new("executed", text)
}

/// Says what was checked, assumed and left out.
fn scope(args: &Args, workload: &str, searches: &[Attempt], statistics: &Statistics) -> Vec<Fact> {
    let mut facts = Vec::new();
    if !statistics.timers.is_empty() {
        facts.push(Fact::new(
            "timers",
            Vec::from_iter(statistics.timers.iter().cloned()).join(", "),
        ));
    }

    let history = if Operations::of(workload).final_read.is_some() {
        "nodes must converge from each state, under one schedule; there are no other reads"
    } else {
        "checked in each state"
    };
    facts.push(Fact::new("history", history));
    let last = searches.last();
    facts.extend(
        last.and_then(|it| it.searched.details.events.as_ref())
            .into_iter()
            .flat_map(events::facts)
            .filter(|fact| fact.label != "checked"),
    );

    facts.push(Fact::new("assumed", assumptions(args, searches).join("\n")));
    if searches
        .iter()
        .all(|it| it.budget.grain != Atomicity::Packets)
    {
        facts.extend(
            last.and_then(|it| left_out(it.budget.grain))
                .map(|text| Fact::new("left out", text)),
        );
    }
    if !statistics.prints_state {
        facts.push(Fact::new(
            "next",
            "to search further, print each node's state, or use --begin (docs/guides/exploration.md)",
        ));
    }
    facts
}

/// Names the kinds of runs that a user may expect, but has not asked for.
fn untested(args: &Args, workload: &str, results: &Results) -> Option<Fact> {
    let (sample, furthest) = (&results.sample, results.furthest());
    let mut lines = Vec::new();
    if furthest.leaders > 1 && !furthest.served_after_failover {
        lines.push("operations after a change of leader: none succeeded");
    }
    if args.bounds.crashes == 0 {
        lines.push("restarts, and so durability (--crashes 1)");
    }
    if sample.runs == 0 && !Operations::of(workload).templates.is_empty() {
        lines.push("longer random runs, with all operations and two keys (--deep-states 20)");
    }
    (!lines.is_empty()).then(|| Fact::new("untested", lines.join("\n")))
}

fn assumptions(args: &Args, searches: &[Attempt]) -> Vec<String> {
    let mut assumed = vec![
        format!(
            "one schedule of threads and one stream of random numbers in each node (--seed {})",
            args.seed
        ),
        format!(
            "independent clocks, which a timeout advances until the node acts, or by {} s",
            HORIZON.as_secs()
        ),
    ];
    if args.bounds.crashes > 0 {
        assumed.push("nodes crash between inputs, and keep their files".to_owned());
    }
    if searches
        .iter()
        .all(|it| waits_of(&it.budget.timeouts) == Some(0))
    {
        assumed.push("no time passes between timeouts".to_owned());
    }
    if searches
        .iter()
        .any(|it| it.searched.details.events.is_none() && it.searched.details.reached.leaders > 1)
    {
        assumed.push("a write that completes without the first leader has a second one".to_owned());
    }
    if searches.iter().any(|it| it.searched.has_cut_loop) {
        assumed.push("a message that is forwarded in a loop is lost after two rounds".to_owned());
    }
    if searches.iter().any(|it| it.searched.has_skipped_timers) {
        assumed
            .push("on the way to a rare timer, the messages of frequent ones are lost".to_owned());
    }
    assumed.extend(guesses(searches));
    assumed
}

/// Describes the merges that were guessed, and checked only by a sample.
fn guesses(searches: &[Attempt]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut ignored = Vec::new();
    let mut renamed = Vec::new();
    for merge in BTreeSet::from_iter(searches.iter().flat_map(|it| &it.searched.merged_by)) {
        match merge {
            Merge::Ignored(kind) => ignored.push(kind.as_str()),
            Merge::Renamed(kind) => renamed.push(kind.as_str()),
            Merge::Waited => lines.push(
                "a wait that changes neither the next step nor the next timeout changes nothing"
                    .to_owned(),
            ),
            Merge::Printed | Merge::Folder => {}
        }
    }

    if !ignored.is_empty() {
        lines.push(format!(
            "these change nothing if the node seems to ignore them (--reduce=-moot): {}",
            ignored.join(", ")
        ));
    }
    if !renamed.is_empty() {
        lines.push(format!(
            "the msg_id of these only names their reply (--reduce=-inert): {}",
            renamed.join(", ")
        ));
    }
    lines
}

/// Lists the properties for JUnit.
fn checked(workload: &str, searches: &[Attempt]) -> Vec<Checked> {
    let coverage = searches
        .last()
        .and_then(|it| it.searched.details.events.as_ref());
    let rules = coverage
        .into_iter()
        .flat_map(|it| it.rules())
        .filter(|(_, checks)| *checks > 0);
    let names = rules.map(|(rule, _)| (rule.property.id, rule.property.name));
    let names = [(workload, workload), (PROTOCOL, PROTOCOL)]
        .into_iter()
        .chain(names);
    names
        .map(|(id, name)| Checked {
            id: id.to_owned(),
            name: name.to_owned(),
        })
        .collect()
}

fn why_halted(Halt { node, cause, .. }: &Halt) -> String {
    match cause {
        Cause::Failure(why) => why.clone(),
        Cause::Nondeterminism => {
            format!("{node} is not deterministic: the same inputs had different effects")
        }
        Cause::Merge => format!(
            "the printed state of {node} is incomplete: two histories print the same, and then behave differently"
        ),
    }
}

/// Lists the inputs that show why a program cannot be searched.
fn executions(halt: &Halt) -> Vec<String> {
    let mut lines = Vec::new();
    for run in &halt.runs {
        lines.push(format!("inputs of {}:", halt.node));
        lines.extend(run.inputs.iter().map(|input| format!("  {input}")));
        if let Some(effects) = &run.effects {
            lines.push(format!(
                "effects of the last one:{}",
                if effects.is_empty() { " none" } else { "" }
            ));
            lines.extend(effects.iter().map(|effect| format!("  {effect}")));
        }
        lines.push(String::new());
    }
    lines.pop();
    lines
}
