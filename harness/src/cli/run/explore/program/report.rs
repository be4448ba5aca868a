//! Describes the searches of a program for the report.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use tribunal_audit::maelstrom::PROTOCOL;
use tribunal_audit::maelstrom::explore::{
    Cause, Excuse, Explorer, HORIZON, Halt, Merge, Operations, Statistics, waits_of,
};
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_exploration::{Atomicity, Cut, Programs};
use tribunal_report::summary::events;
use tribunal_report::{Checked, Fact};
use tribunal_simulator::explore;

use super::super::flags::Args;
use super::super::report::{Reporter, Violation, why_incomplete};
use super::super::scope::left_out;
use super::super::{bounds, reached};
use super::deepening::{Attempt, Results, Sample};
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
    let mut halt = None;
    let mut doubtful = None;
    if let Some(trace) = counterexample {
        violations.push(Violation::of_trace(trace, Vec::new())?);
    } else {
        halt = explorer.halt();
        doubtful = explorer.doubtful();
    }
    let doubts = match (&halt, doubtful) {
        (Some(halt), _) => vec![Doubt::Incomplete(why_halted(halt))],
        (_, Some((trace, excuse))) => vec![Doubt::Incomplete(why_doubtful(
            &trace.end.violated,
            *excuse,
        ))],
        _ if unproven.is_some() => Vec::from_iter(unproven),
        _ => [
            Vec::from_iter(silent.as_ref().map(SilentNodes::doubt)),
            doubts(searches, &statistics),
            missing(args, results),
        ]
        .concat(),
    };
    let mut report = reporter.conclude(&violations, doubts);

    let command = args.program.command.join(" ");
    let nodes = counted(args.bounds.nodes.into(), "node");
    report.add_fact("ran", format!("{command}, {nodes}, workload {workload}"));
    report.facts.extend(searches.iter().flat_map(describe));
    report.facts.extend(sampled(&results.sample));
    report.facts.push(executed(&statistics, results.elapsed));
    if let Some(halt) = &halt {
        report.table = executions(halt);
    } else if let Some((trace, _)) = doubtful {
        report.facts.extend(reporter.store_doubtful(trace)?);
    } else if found.is_none() {
        report.checked = checked(workload, searches);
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
        budget, searched, ..
    }: &Attempt,
) -> serde_json::Value {
    json!({
        "budget": budget,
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

/// Lists what the command as a whole has not done.
fn missing(args: &Args, results: &Results) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    if results.searches.is_empty() {
        doubts.push(Doubt::Incomplete(
            "no search was completed; allow more time (--budget)".to_owned(),
        ));
    }

    let done = results.sample.deep_states;
    if let Some(wanted) = args.deep_states.filter(|wanted| done < *wanted as u64) {
        doubts.push(Doubt::Incomplete(format!(
            "only {done} of {wanted} deep states were searched (--budget)"
        )));
    }

    // Fixed bounds may end with the second election, but random runs go on after it.
    let furthest = results.furthest();
    if results.expects_failover || results.sample.reached.leaders > 1 {
        doubts.extend(reached::no_failover(furthest));
    }
    doubts
}

fn doubts(searches: &[Attempt], statistics: &Statistics) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    for Attempt {
        budget, searched, ..
    } in searches
    {
        for (name, count) in &budget.timeouts.named {
            if *count != Some(0) && name != Programs::WAIT && !statistics.timers.contains(name) {
                doubts.push(Doubt::Incomplete(format!(
                    "no node had a timer `{name}`; a timer is named after the type of its first message"
                )));
            }
        }
        if budget.term.is_some() && searched.details.events.is_none() {
            doubts.push(Doubt::Incomplete(
                "--terms needs protocol events; print them, or use --timeouts".to_owned(),
            ));
        }

        let cut = searched.found.cut.as_ref();
        if cut.is_none() {
            doubts.extend(reached::unread_write(budget, searched.details.reached));
        }
        doubts.extend(explore::doubts(cut, &searched.details, |cut| match cut {
            Cut::Unanswered(operations) => format!(
                "`{}` never succeeded; allow more timeouts (--timeouts)",
                operations.join("`, `")
            ),
            _ => why_incomplete(cut),
        }));
    }
    doubts.dedup();
    doubts
}

fn describe(attempt: &Attempt) -> Vec<Fact> {
    let Attempt {
        budget,
        searched,
        is_sample,
    } = attempt;
    if *is_sample {
        return vec![Fact::new("found by", "a random run with partitions")];
    }

    let states = counted(searched.found.progress.distinct as u64, "state");
    let label = if attempt.is_complete() {
        "exhausted"
    } else {
        "searched"
    };
    let mut facts = vec![Fact::new(
        label,
        format!("{states}: {}", bounds::describe(budget)),
    )];
    if searched.counterexample.is_none() {
        facts.push(Fact::new(
            "reached",
            reached::describe(searched.details.reached),
        ));
    }
    facts
}

fn sampled(sample: &Sample) -> Option<Fact> {
    let text = format!(
        "{} with partitions, and {} around {} of them, which is no proof; reached {}",
        counted(sample.runs, "random run"),
        counted(sample.states, "state"),
        sample.deep_states,
        reached::describe(sample.reached)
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
            .flat_map(events::facts),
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
        lines.push("longer random runs beyond these bounds (--deep-states 20)");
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
