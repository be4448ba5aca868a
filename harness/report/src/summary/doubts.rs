//! The reasons for an unknown verdict, as sentences.

use tribunal_engine::conclusion::Doubt;
use tribunal_engine::coverage::outcomes;
use tribunal_engine::quantity::{counted, grouped};
use tribunal_engine::sweep::Run;
use tribunal_histories::SortedSet;

use super::omissions;
use crate::explain::labelled;

/// Describes a doubt. Lines after the first have details.
pub fn reason(doubt: &Doubt) -> String {
    match doubt {
        Doubt::Interrupted { done: 0, .. } => "interrupted before the first run finished".to_owned(),
        Doubt::Interrupted { done, requested: None } => format!("interrupted after {}", counted(*done, "run")),
        Doubt::Interrupted { done, requested: Some(requested) } => {
            format!("interrupted after {} of {}", grouped(*done), counted(*requested, "run"))
        }
        Doubt::OutOfTime { done, requested } => {
            format!("the budget ran out after {} of {}", grouped(*done), counted(*requested, "run"))
        }
        Doubt::Undecided { why, runs } => with_runs(why, runs),
        Doubt::Panicked { message, runs } => with_runs(&format!("panicked: {message}"), runs),
        Doubt::Nondeterministic(runs) => with_runs("two runs of the same seed differ", runs),
        Doubt::NoSuccess(operations) => format!("no operation succeeded: {}", outcomes(*operations)),
        Doubt::NoFaults => {
            "faults were requested, but none was injected: run more seeds or longer runs, or set faults to `none`".to_owned()
        }
        Doubt::Gap(gap) => gap.text.clone(),
        Doubt::Omitted(omission) => omissions::describe(omission),
        Doubt::Incomplete(why) => why.clone(),
        Doubt::Unreached(probes) => {
            let probes: Vec<_> = probes.iter().map(|probe| format!("“{probe}”")).collect();
            format!("no run reached {}", probes.join(", "))
        }
        Doubt::ProbeNotHit { workload, probe } => format!("no run of {workload} reached “{probe}”"),
        Doubt::PropertyNotTested { id, name } => format!("no run exercised {}", labelled(name, id)),
    }
}

/// Names what a doubt says was not tested.
pub fn untested(doubt: &Doubt) -> String {
    match doubt {
        Doubt::ProbeNotHit { workload, probe } => format!("“{probe}” of {workload}"),
        Doubt::PropertyNotTested { id, name } => labelled(name, id),
        _ => reason(doubt),
    }
}

/// Adds to the first line of a text which runs it is about.
fn with_runs(text: &str, runs: &SortedSet<Run>) -> String {
    let seed = runs.first().map_or(0, |run| run.seed);
    let runs = match runs.len() {
        1 => format!("seed {seed}"),
        many => format!("{} runs, first: seed {seed}", grouped(many as u64)),
    };
    let (first, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
    format!("{first} ({runs}){rest}")
}
