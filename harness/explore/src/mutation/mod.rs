//! Mutation testing: checks that the planted bugs are found.
//!
//! Each bug lists the methods that should find it. A hunt tries one method, within the bug's own budget
//! ([`Hunt`](tribunal_protocols::bugs::Hunt)). It counts only violations that the registry lists for the bug. The
//! results of all hunts together are the mutation score.

pub mod score;

use std::fmt::Display;
use std::time::Duration;

use anyhow::anyhow;
use tribunal_checkers::{Answer, Limits};
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS, RunResult, takes_time};
use tribunal_engine::subject::Subject;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Progress, Reductions, SearchOptions};
use tribunal_histories::Trace;
use tribunal_protocols::any::Implementation;
use tribunal_protocols::bugs::{Bug, FoundBy};
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::scenario::{SCENARIOS, Scenario};
use tribunal_report::explain::violation_label;
use tribunal_simulator::explore::{ExploreRequest, explore_protocol_with};
use tribunal_simulator::plan::Plan;
use tribunal_simulator::replay::replay;
use tribunal_simulator::runner::{PlanError, runner};
use tribunal_simulator::spread::cases::hunt_by_statistics;
use tribunal_simulator::{scenario, shrink};

use crate::Options;

/// The methods that can be tried, in the order in which they are listed.
pub const WAYS: &[FoundBy] = &[
    FoundBy::Simulation,
    FoundBy::Exploration,
    FoundBy::Searches,
    FoundBy::History,
    FoundBy::Liveness,
    FoundBy::Statistics,
    FoundBy::Scenario,
];

/// A bug that was found.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Detection {
    /// Where it was found: a seed or a scenario.
    pub at: String,
    /// The property that it violated.
    pub violated: String,
    /// The number of steps that it took.
    pub steps: usize,
    /// The number of steps after shrinking.
    pub shrunk: Option<usize>,
    /// The exploration that found it, if it was one.
    pub search: Option<Searched>,
}

/// An exploration that found a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Searched {
    /// The number of actions in the counterexample. An action may consist of many steps.
    #[serde(rename = "moves")]
    pub actions: usize,
    /// The number of distinct states that were visited before that.
    pub distinct: usize,
    /// The number of states that were generated, including repeated ones. This is also the number of actions that were
    /// tried.
    pub generated: usize,
    /// The processor time that it took, in milliseconds.
    pub cpu_ms: u64,
}

/// The outcome of one way to look for a bug.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Attempt {
    /// The way.
    pub way: FoundBy,
    /// The budget as text: `100 seeds`.
    pub budget: String,
    /// What was found. `None` if the bug was missed.
    pub found: Option<Detection>,
    /// A violation that was found and that the registry does not list for this bug.
    pub instead: Option<String>,
}

impl Attempt {
    /// Returns an attempt that has found nothing yet.
    fn new(way: FoundBy, budget: String) -> Self {
        Self {
            way,
            budget,
            found: None,
            instead: None,
        }
    }
}

/// Returns the plan for finding a bug by simulation.
///
/// # Errors
///
/// If the plan cannot run, because the bug's registry entry is wrong.
///
/// # Panics
///
/// If the entry names a workload or nemesis that does not exist, which a test rules out.
pub fn plan(protocol: &'static Protocol, bug: &Bug) -> Result<Plan, PlanError> {
    let hunt = bug.hunt;
    let runner = runner(protocol);
    let workload = match hunt.workload {
        "" => runner.workloads[0],
        named => named,
    };
    let field = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let plan = Plan {
        nodes: hunt.nodes,
        bugs: protocol
            .bugs_named([bug.id])
            .expect("the bug belongs to this protocol"),
        set: hunt.set.iter().map(field).collect(),
        nemesis: hunt
            .nemesis
            .parse()
            .expect("the registry names valid faults"),
        ..Plan::named(protocol.name, workload)
    };
    runner.check(&plan)?;
    Ok(plan)
}

/// Looks for a bug in one way. Returns `None` if this build does not support it, or if the bug is not expected to be
/// found that way.
///
/// # Errors
///
/// If the hunt cannot run, because the bug's registry entry is wrong.
pub fn hunt(
    protocol: &'static Protocol,
    bug: &'static Bug,
    way: FoundBy,
    shrink: bool,
    stop: &dyn Fn() -> bool,
) -> anyhow::Result<Option<Attempt>> {
    let is_expected = bug.found_by.contains(&way);
    match way {
        FoundBy::Exploration => by_exploration(protocol, bug, None, stop),
        FoundBy::Searches => by_searches(protocol, bug, stop).map(Some),
        FoundBy::Scenario => Ok(by_scenario(protocol, bug)),
        FoundBy::Statistics if is_expected => Ok(Some(by_statistics(protocol, bug))),
        FoundBy::Simulation | FoundBy::History | FoundBy::Liveness if is_expected => {
            Ok(Some(by_simulation(protocol, bug, way, shrink, stop)?))
        }
        _ => Ok(None),
    }
}

/// Returns the scenarios that switch this bug on and that end in a violation.
fn scenarios_of(
    protocol: &Protocol,
    bug: &Bug,
) -> impl Iterator<Item = &'static Scenario<'static>> {
    let (name, id) = (protocol.name, bug.id);
    SCENARIOS.iter().filter(move |scenario| {
        scenario.protocol == name
            && scenario.verdict.starts_with("invalid")
            && scenario.bugs().any(|on| on == id)
    })
}

fn by_simulation(
    protocol: &'static Protocol,
    bug: &'static Bug,
    way: FoundBy,
    shrink: bool,
    stop: &dyn Fn() -> bool,
) -> Result<Attempt, PlanError> {
    let plan = Plan {
        properties: way != FoundBy::History,
        ..plan(protocol, bug)?
    };

    let mut attempt = Attempt::new(way, counted(bug.hunt.seeds, "seed"));
    for seed in (0..bug.hunt.seeds).take_while(|_| !stop()) {
        let outcomes = plan.run(seed, false, stop);
        if outcomes.verdict.answer() != Answer::Invalid {
            continue;
        }
        let violated = &*outcomes.violated;

        // Each way must find the bug by its own means: by a property of the cluster, by liveness, or by what clients
        // saw.
        let is_of_way = match way {
            FoundBy::Simulation => violated != LIVENESS && violated != LINEARIZABILITY,
            FoundBy::Liveness => violated == LIVENESS,
            _ => violated != LIVENESS,
        };
        if is_of_way && bug.breaks.contains(&violated) {
            attempt.found = Some(detection(&plan, &outcomes, shrink, stop));
            break;
        }
        let instead = format!("{} at seed {seed}", violation_label(violated));
        attempt.instead.get_or_insert(instead);
    }
    Ok(attempt)
}

/// Repeats the run of a failing seed with a trace.
fn detection(
    plan: &Plan,
    outcomes: &RunResult,
    shrink: bool,
    stop: &dyn Fn() -> bool,
) -> Detection {
    let trace = plan.run(outcomes.seed, true, stop).trace;
    // A violation of liveness depends on time, which a trace does not have, so it cannot be shrunk.
    let shrinks = shrink && !takes_time(&outcomes.violated);
    let shrunk = || {
        let protocol = runner(plan.protocol).protocol().filter(|_| shrinks)?;
        shrink::shrink(protocol, trace.as_ref()?, plan.limits, stop).ok()
    };

    Detection {
        at: format!("seed {}", outcomes.seed),
        violated: outcomes.violated.clone(),
        steps: trace.as_ref().map_or(0, |trace| trace.end.steps),
        shrunk: shrunk().map(|shrunk| shrunk.to),
        search: None,
    }
}

fn exploration_error(error: impl Display) -> anyhow::Error {
    anyhow!("cannot run the exploration for a planted bug: {error}")
}

/// The time between two checks of a search.
const TICK: Duration = Duration::from_millis(5);

/// The most processor time for a search for a planted bug.
const CPU_MAX: Duration = Duration::from_secs(60);

/// The most processor time for one of the small searches.
const SEARCH_CPU_MAX: Duration = Duration::from_secs(10);

/// Explores with the flags of the bug's registry entry, and with these reductions if there are any. A result counts
/// only if its trace can be replayed. Returns `None` if the bug is not expected to be found by exploration.
///
/// # Errors
///
/// If the flags are invalid, because the bug's registry entry is wrong.
pub fn by_exploration(
    protocol: &'static Protocol,
    bug: &'static Bug,
    reductions: Option<Reductions>,
    stop: &dyn Fn() -> bool,
) -> anyhow::Result<Option<Attempt>> {
    let Some(flags) = bug.explored else {
        return Ok(None);
    };
    let (mut request, options) = request(protocol, bug, flags)?;
    request.reductions = reductions.unwrap_or(request.reductions);
    search(protocol, bug, &request, &options, CPU_MAX, stop).map(Some)
}

/// Makes the small searches of the protocol and its default search, until one finds the bug.
fn by_searches(
    protocol: &'static Protocol,
    bug: &'static Bug,
    stop: &dyn Fn() -> bool,
) -> anyhow::Result<Attempt> {
    let default = runner(protocol).grid().first();
    let rows = Vec::from_iter(runner(protocol).quick().iter().chain(default));
    let mut attempt = Attempt::new(FoundBy::Searches, format!("{} searches", rows.len()));
    for row in rows {
        let (request, options) = request(protocol, bug, row.flags)?;
        let one = search(protocol, bug, &request, &options, SEARCH_CPU_MAX, stop)?;
        if let Some(found) = one.found {
            let at = row.name.to_owned();
            attempt.found = Some(Detection { at, ..found });
            break;
        }
        attempt.instead = attempt.instead.or(one.instead);
    }
    Ok(attempt)
}

/// Returns the search that `tribunal explore` makes with these flags, with the bug switched on.
fn request(
    protocol: &'static Protocol,
    bug: &Bug,
    flags: &str,
) -> anyhow::Result<(ExploreRequest, SearchOptions)> {
    let args = Options::of_words(protocol.name, &format!("--bugs {} {flags}", bug.id));
    let request = args.and_then(|args| Ok((args.request(protocol)?, args.options()?)));
    request.map_err(exploration_error)
}

/// Makes a search for a bug.
fn search(
    protocol: &'static Protocol,
    bug: &'static Bug,
    request: &ExploreRequest,
    options: &SearchOptions,
    cpu_max: Duration,
    stop: &dyn Fn() -> bool,
) -> anyhow::Result<Attempt> {
    let mut watch = |progress: &Progress| {
        #[expect(
            clippy::disallowed_methods,
            reason = "the search runs on other threads, which this one polls"
        )]
        std::thread::sleep(TICK);
        let ended = stop() || progress.cpu >= cpu_max;
        ended.then(|| "the time limit was reached".to_owned())
    };

    let protocol = runner(protocol).stepped().map_err(exploration_error)?;
    let explored =
        explore_protocol_with(protocol, request, options, &mut watch).map_err(exploration_error)?;
    let progress = explored.progress;
    let budget = counted(progress.distinct as u64, "state");
    let mut attempt = Attempt::new(FoundBy::Exploration, budget);
    let (Some(trace), Some(violated)) = (&explored.counterexample, &explored.violated) else {
        return Ok(attempt);
    };

    let actions = explored.actions.unwrap_or_default();

    // A counterexample counts only if the simulator finds the same violation in its steps.
    if bug.breaks.contains(&&**violated) && replays(protocol, trace) {
        attempt.found = Some(Detection {
            at: format!("move {actions}"),
            violated: violated.clone(),
            steps: trace.end.steps,
            shrunk: None,
            search: Some(Searched {
                actions,
                distinct: progress.distinct,
                generated: progress.generated,
                cpu_ms: u64::try_from(progress.cpu.as_millis()).unwrap_or(u64::MAX),
            }),
        });
    } else {
        attempt.instead = Some(format!("{} at move {actions}", violation_label(violated)));
    }
    Ok(attempt)
}

/// Returns whether a trace can be replayed and leads to the same violation.
fn replays(protocol: &'static dyn Implementation, trace: &Trace) -> bool {
    replay(protocol, trace, Limits::default(), &mut |_| ()).is_ok_and(|again| {
        let same = again.violated == trace.end.violated;
        same && again.faithful && again.verdict.answer() == Answer::Invalid
    })
}

/// Looks for a bug by statistics. That works only for gossip, because no other protocol here makes promises about many
/// runs.
fn by_statistics(protocol: &'static Protocol, bug: &'static Bug) -> Attempt {
    let mut attempt = Attempt::new(FoundBy::Statistics, "6,600 trials".to_owned());
    let bugs = protocol
        .bugs_named([bug.id])
        .expect("the bug belongs to this protocol");
    if let Some(row) = hunt_by_statistics(bugs) {
        let violated = row.property.to_owned();
        if bug.breaks.contains(&row.property) {
            attempt.found = Some(Detection {
                at: format!("{}, {} nodes", row.name, row.nodes),
                violated,
                ..Detection::default()
            });
        } else {
            attempt.instead = Some(format!("{} by {}", violation_label(&violated), row.name));
        }
    }
    attempt
}

fn by_scenario(protocol: &'static Protocol, bug: &'static Bug) -> Option<Attempt> {
    let mut attempt = Attempt::new(FoundBy::Scenario, "its scenarios".to_owned());
    for scenario in scenarios_of(protocol, bug) {
        attempt.instead = Some(match scenario::trace_of(scenario, Limits::default()) {
            Ok(trace) if bug.breaks.contains(&&*trace.end.violated) => {
                attempt.found = Some(Detection {
                    at: scenario.id.to_owned(),
                    violated: trace.end.violated,
                    steps: trace.end.steps,
                    ..Detection::default()
                });
                return Some(attempt);
            }
            Ok(trace) => format!(
                "{} in {}",
                violation_label(&trace.end.violated),
                scenario.id
            ),
            Err(error) => format!("{}: {error}", scenario.id),
        });
    }
    attempt.instead.is_some().then_some(attempt)
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::registry::PROTOCOLS;

    use super::*;

    #[test]
    fn every_hunt_can_be_run_and_every_bug_has_a_way_to_be_found() {
        for protocol in PROTOCOLS {
            for bug in protocol.bugs {
                plan(protocol, bug).unwrap_or_else(|error| panic!("{}: {error}", bug.id));
                let ways = bug.found_by.iter().filter(|way| WAYS.contains(way));
                let scenarios = scenarios_of(protocol, bug).count();
                assert!(ways.count() + scenarios > 0, "{} cannot be found", bug.id);
                let says = bug.found_by.contains(&FoundBy::Scenario);
                assert!(!says || scenarios > 0, "{} has no scenario", bug.id);
                if let Some(flags) = bug.explored {
                    request(protocol, bug, flags)
                        .unwrap_or_else(|error| panic!("{}: {error}", bug.id));
                }
                let says = bug.found_by.contains(&FoundBy::Exploration);
                let id = bug.id;
                assert_eq!(says, bug.explored.is_some(), "{id}: how is it explored?");
            }
        }
    }
}
