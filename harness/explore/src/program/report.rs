//! Describes the searches of a program for the report.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_maelstrom::PROTOCOL;
use tribunal_maelstrom::explore::{
    Cause, Excuse, HORIZON, Halt, Merge, Operations, Statistics, waits_of,
};
use tribunal_report::claim::{Coverage, Extent, Property};
use tribunal_report::exit::Exit;
use tribunal_report::summary::events;
use tribunal_report::{Checked, Fact, Report};
use tribunal_session::invocation::CommandLine;
use tribunal_simulator::explore::plan::Unanswered;

use super::obligations;
use super::silent::SilentNodes;
use super::target::{Attempt, Program, Results, Sample};
use crate::options::Options;
use crate::report::{Reporter, Violation};

/// The flags that the next command leaves open. It keeps the user's faults and conditions.
const RAISED_FLAGS: [&str; 11] = [
    "client",
    "timeouts",
    "terms",
    "begin",
    "actors",
    "asks",
    "grain",
    "contacts",
    "breaks",
    "max-states",
    "deep-states",
];

pub(super) fn finish(
    mut reporter: Reporter<'_>,
    workload: &str,
    program: &mut Program<'_>,
    results: &Results,
) -> anyhow::Result<Exit> {
    let args = reporter.args;
    let elapsed = program.watcher.finish();
    let witnesses = program.witnesses(&args.sometimes, results)?;
    program.watcher.finish();

    let (explorer, sample) = (&program.explorer, &program.sample);
    let searches = &results.searches;
    let statistics = explorer.statistics();
    let silent = SilentNodes::of(args.bounds.nodes.into(), searches);
    let found = results
        .failed()
        .and_then(|it| it.explored.counterexample.as_ref());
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
        doubts.extend(obligations::doubts(args, workload, program, results)?);
        doubts.extend_from_slice(&witnesses.doubts);
    }

    let halt = explorer.halt().filter(|_| counterexample.is_none());
    if let Some(halt) = &halt {
        doubts = vec![Doubt::Incomplete(why_halted(halt))];
    }
    let mut report = reporter.conclude(
        &violations,
        searches.iter().map(Attempt::states).sum::<usize>() + sample.states as usize,
        doubts,
    );

    report.facts.extend(work(args, workload, results));
    report.statistics.push(executed(&statistics, elapsed));
    if let Some(halt) = &halt {
        report.table = executions(halt);
    } else if let Some((trace, _)) = doubtful {
        report.facts.extend(reporter.store_doubtful(trace)?);
    } else if found.is_none() {
        describe_pass(args, workload, program, results, &mut report);
        report.add_link("next", next_command(args, reporter.command.clone()));
    }

    let trace = counterexample.or(doubtful.map(|(trace, _)| trace));
    let mut json = json!({
        "protocol": args.protocol,
        "workload": workload,
        "answer": report.status.answer(),
        "searches": Vec::from_iter(searches.iter().map(json_of)),
        "unanswered": Vec::from_iter(results.unanswered.iter().map(|it| json_of(&it.attempt))),
        "sample": sample,
        "program": statistics,
        "assumed": assumptions(args, searches),
        "halt": halt,
        "violated": trace.map(|it| &it.end.violated),
        "steps": trace.map(|it| it.end.steps),
        "depends_on_clocks": trace.map(|_| matches!(doubtful, Some((_, Excuse::ClockDrift)))),
        "elapsed_ms": elapsed.as_millis() as u64,
    });
    if !args.sometimes.is_empty() && halt.is_none() {
        json["sometimes"] = witnesses.publish(&reporter, &mut report).into();
    }
    Ok(reporter.finish(report, &json))
}

fn json_of(attempt: &Attempt) -> serde_json::Value {
    let (budget, explored) = (attempt.budget(), &attempt.explored);
    json!({
        "budget": budget,
        "breaks": budget.grain.can_break_off().then_some(budget.breaks),
        "turns": budget.turns,
        "progress": explored.progress,
        "cut": explored.cut,
        "events": explored.events,
        "reached": explored.reached,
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

/// Names the program, and the searches that have gone wrong.
fn work(args: &Options, workload: &str, results: &Results) -> Vec<Fact> {
    let nodes = counted(args.bounds.nodes.into(), "node");
    let ran = format!(
        "{}, {nodes}, workload {workload}",
        args.program.command.join(" ")
    );
    let mut facts = vec![Fact::new("ran", ran)];

    if let Some(failed) = results.failed() {
        facts.push(if failed.notes.is_sample {
            Fact::new("found by", "a random run with faults")
        } else {
            Fact::new("searched", describe(failed))
        });
        return facts;
    }

    for Unanswered { attempt, .. } in &results.unanswered {
        let text = format!(
            "`{}` in {}",
            attempt.unanswered().join("`, `"),
            describe(attempt)
        );
        facts.push(Fact::new("no success", text));
    }
    facts
}

/// Returns the size of a search, and its flags.
fn describe(attempt: &Attempt) -> String {
    let states = counted(attempt.states() as u64, "state");
    format!("{states}: {}", attempt.summary().bounds().flags())
}

/// Says what searches without a violation have checked and assumed, and how to go further.
fn describe_pass(
    args: &Options,
    workload: &str,
    program: &Program<'_>,
    results: &Results,
    report: &mut Report<'_>,
) {
    let (searches, statistics) = (&results.searches, program.explorer.statistics());
    let mut overview = results.overview();
    overview.claim.cover(random_runs(workload, &program.sample));
    for assertion in program.explorer.assertions().iter() {
        if !assertion.kind.is_goal() && assertion.held.runs > 0 {
            let property = Property {
                name: format!("“{}”", assertion.message),
                meaning: "an assertion of the program".to_owned(),
                applied: assertion.held.runs,
            };
            overview.claim.properties.insert(0, property);
        }
    }
    report.checked = checked(workload, searches);
    overview.describe(report);
    report.facts.extend(sampled(&program.sample));

    report.add_fact("assumed", assumptions(args, searches).join("\n"));
    report
        .statistics
        .extend(details(workload, results, &statistics));

    if !statistics.prints_state {
        report.add_fact(
            "tip",
            "to search further, print each node's state (docs/guides/exploration.md)",
        );
    }
}

fn next_command(args: &Options, mut command: CommandLine) -> String {
    let minutes = args
        .budget
        .unwrap_or_default()
        .as_secs()
        .div_ceil(60)
        .max(3)
        * 10;
    for flag in RAISED_FLAGS {
        command.remove(flag);
    }
    command.with(&[("budget", format!("{minutes}m"))])
}

/// Returns the coverage by random runs, if the workload has any.
fn random_runs(workload: &str, sample: &Sample) -> Option<Coverage> {
    let (extent, detail) = match sample.runs {
        0 => (Extent::Untested, "needs --deep-states 20"),
        _ => (Extent::Sampled, "with all operations and two keys"),
    };
    (!Operations::of(workload).templates.is_empty()).then(|| Coverage {
        aspect: "long runs".to_owned(),
        extent,
        detail: detail.to_owned(),
    })
}

fn sampled(sample: &Sample) -> Option<Fact> {
    let mut text = format!("{} with faults", counted(sample.runs, "random run"));
    if sample.deep_states > 0 {
        text += &format!(
            ", and {} around {} of them",
            counted(sample.states, "state"),
            sample.deep_states
        );
    }
    (sample.runs > 0).then(|| Fact::new("also", text))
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

/// Describes the timers, the check of the history, the events and the largest search.
fn details(workload: &str, results: &Results, statistics: &Statistics) -> Vec<Fact> {
    let timers = Vec::from_iter(statistics.timers.iter().cloned()).join(", ");
    let history = if Operations::of(workload).final_read.is_some() {
        "nodes must converge from each state, under one schedule; there are no other reads"
    } else {
        "checked in each state"
    };
    let mut facts = vec![Fact::new("timers", timers), Fact::new("history", history)];

    if let Some(largest) = results.largest() {
        facts.extend(largest.explored.events.iter().flat_map(events::facts));
        facts.extend(largest.summary().sizes());
    }
    facts.retain(|fact| !fact.text.is_empty() && fact.label != "checked");
    facts
}

fn assumptions(args: &Options, searches: &[Attempt]) -> Vec<String> {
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

    if searches.iter().any(|it| it.budget().crashes > 0) {
        assumed.push("nodes crash between inputs, and keep their files".to_owned());
    }
    if searches
        .iter()
        .all(|it| waits_of(&it.budget().timeouts) == Some(0))
    {
        assumed.push("no time passes between timeouts".to_owned());
    }
    if searches
        .iter()
        .any(|it| it.explored.events.is_none() && it.explored.reached.leaders > 1)
    {
        assumed.push("a write that completes without the first leader has a second one".to_owned());
    }
    if searches.iter().any(|it| it.notes.has_cut_loop) {
        assumed.push("a message that is forwarded in a loop is lost after two rounds".to_owned());
    }
    if searches.iter().any(|it| it.notes.has_skipped_timers) {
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
    for merge in BTreeSet::from_iter(searches.iter().flat_map(|it| &it.notes.merged_by)) {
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
    let coverage = searches.iter().flat_map(|it| &it.explored.events);
    let rules = coverage
        .flat_map(|it| it.rules())
        .filter(|(_, checks)| *checks > 0);
    let names = BTreeSet::from_iter(rules.map(|(rule, _)| (rule.property.id, rule.property.name)));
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
