//! Describes the searches of a program for the report.

use std::collections::BTreeSet;

use tribunal_engine::conclude::Doubt;
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_maelstrom::PROTOCOL;
use tribunal_maelstrom::explore::{
    Excuse, HORIZON, Halt, Merge, Notes, Operations, Statistics, waits_of,
};
use tribunal_report::claim::{Coverage, Extent, Property};
use tribunal_report::exit::Exit;
use tribunal_report::{Checked, Fact, NEXT, Report};
use tribunal_session::invocation::CommandLine;
use tribunal_simulator::explore::Conclusion;
use tribunal_simulator::explore::plan::{Plan, Results, Sample};

use super::obligations;
use super::target::Program;
use crate::json::Json;
use crate::options::Options;
use crate::report::{Reporter, Violation};

/// The flags that the next command leaves open. It keeps the user's faults and conditions, and also the
/// clients, because the program may serve no other operations.
const RAISED_FLAGS: [&str; 10] = [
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
    program: &Program,
    plan: &Plan,
    results: &Results,
) -> anyhow::Result<Exit> {
    let options = reporter.options;
    let conclusion = Conclusion::of(plan, results, &options.accept_untested, |doubts| {
        obligations::add_doubts(options, workload, program, results, doubts)
    })?;

    let violations = Vec::from_iter(Violation::of(results)?);
    let mut report = reporter.report(&violations, &conclusion.decision);
    let ran = format!("{}, workload {workload}", options.program.command.join(" "));
    conclusion.describe(&ran, &mut report);
    let names = [workload, PROTOCOL].map(|name| Checked {
        id: name.to_owned(),
        name: name.to_owned(),
    });
    report.checked.splice(..0, names);

    let (explorer, mut json) = (&program.explorer, Json::of(&options.protocol, &conclusion));
    report
        .statistics
        .insert(0, executed(&explorer.statistics(), results));
    (json.workload, json.program) = (Some(workload), Some(explorer.statistics()));
    json.assumed = assumptions(options, program, results);

    if results.failed.is_some() {
        json.depends_on_clocks = Some(false);
    } else if let Some(halt) = explorer.halt() {
        report.table = executions(&halt);
        json.halt = Some(halt);
    } else if let Some((trace, excuse)) = explorer.doubtful() {
        report.facts.extend(reporter.store_doubtful(trace)?);
        (json.violated, json.steps) = (Some(trace.end.violated.as_str()), Some(trace.end.steps));
        json.depends_on_clocks = Some(*excuse == Excuse::ClockDrift);
    } else {
        report.add_fact("assumed", json.assumed.join("\n"));
        describe_pass(workload, program, results, &mut report);

        // Larger bounds do not make a program serve what it has refused within open ones.
        let needs_time = |doubt: &Doubt| matches!(doubt.topic(), None | Some(Topic::Leaders));
        if plan.open.is_none() || conclusion.decision.doubts().iter().all(needs_time) {
            report.add_link(NEXT, next_command(results, reporter.command.clone()));
        }
    }
    reporter.finish_plan(report, &conclusion, json)
}

/// Adds the assertions and the timers of a program to a report without a violation, and says how to search further.
fn describe_pass(workload: &str, program: &Program, results: &Results, report: &mut Report<'_>) {
    report.claim.cover(random_runs(workload, &results.sample));
    for assertion in program.explorer.assertions().iter() {
        if !assertion.kind.is_goal() && assertion.held.runs > 0 {
            let property = Property {
                name: format!("“{}”", assertion.message),
                meaning: "an assertion of the program".to_owned(),
                applied: assertion.held.runs,
            };
            report.claim.properties.insert(0, property);
        }
    }

    let statistics = program.explorer.statistics();
    if !statistics.timers.is_empty() {
        report.statistics.push(Fact::new(
            "timers",
            Vec::from_iter(statistics.timers).join(", "),
        ));
    }
    if program.checks_convergence {
        let history =
            "nodes must converge from each state, under one schedule; there are no other reads";
        report.statistics.push(Fact::new("history", history));
    }

    if let Some(halt) = program.explorer.incomplete_state() {
        let tip = format!(
            "the printed state of {} is incomplete, so it was not used: two histories (-v) print the same, and then behave \
             differently; print all of it to search further",
            halt.node
        );
        report.add_fact("tip", tip);
        report
            .statistics
            .push(Fact::new("histories", executions(&halt).join("\n")));
    } else if !statistics.prints_state {
        report.add_fact(
            "tip",
            "to search further, print each node's state (docs/guides/exploration.md)",
        );
    }
}

fn next_command(results: &Results, mut command: CommandLine) -> String {
    let minutes = results.elapsed.as_secs().div_ceil(60).max(3) * 10;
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

fn executed(statistics: &Statistics, results: &Results) -> Fact {
    let mut text = format!(
        "{} in {:.1} s, {} told apart by {}",
        counted(statistics.executions, "time"),
        results.elapsed.as_secs_f64(),
        counted(statistics.node_states, "node state"),
        if statistics.prints_state && !statistics.refuted.contains(&Merge::Printed) {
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

fn assumptions(options: &Options, program: &Program, results: &Results) -> Vec<String> {
    let searches = Vec::from_iter(results.all().chain(results.main()));
    let notes = Vec::from_iter(searches.iter().map(|it| program.notes(it)));
    let mut assumed = vec![
        "a node gets one input at a time, so the threads of two requests never overlap".to_owned(),
        format!(
            "one schedule of threads and one stream of random numbers in each node (--seed {})",
            options.seed
        ),
        format!(
            "independent clocks, which a timeout advances until the node acts, or by {} s",
            HORIZON.as_secs()
        ),
    ];

    let has_restarts = results.sample.runs > 0 && program.restarts() > 0;
    if has_restarts || searches.iter().any(|it| it.budget().crashes > 0) {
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
    if notes.iter().any(|it| it.has_cut_loop) {
        assumed.push("a message that is forwarded in a loop is lost after two rounds".to_owned());
    }
    if notes.iter().any(|it| it.has_skipped_timers) {
        assumed
            .push("on the way to a rare timer, the messages of frequent ones are lost".to_owned());
    }

    assumed.extend(guesses(&notes));
    assumed
}

/// Describes the merges that were guessed, and checked only by a sample.
fn guesses(notes: &[&Notes]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut ignored = Vec::new();
    let mut renamed = Vec::new();
    for merge in BTreeSet::from_iter(notes.iter().flat_map(|it| &it.merged_by)) {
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
