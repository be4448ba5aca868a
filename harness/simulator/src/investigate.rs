//! Investigates a failing seed: records the run, shrinks it, and explains it step by step.
//!
//! For example, seed 4 ends in a stale read:
//!
//! 1. The seed runs again with its steps recorded: 1,514 of them.
//! 2. The steps are replayed in a `Cluster`, which must give the same history.
//! 3. Steps are left out as long as the read stays stale. 26 are left.
//! 4. These are replayed once more, for the table and the sentences of the report.
//!
//! A trace has no clock, so a liveness failure cannot be shrunk step by step. Instead, a [smaller run](crate::smaller)
//! is searched for that fails as well, with fewer nodes, operations or faults.

use tribunal_checkers::{Answer, Limits, Verdict};
use tribunal_engine::command;
use tribunal_engine::finding::{Finding, RunRecord, Shrinking, SmallerRun};
use tribunal_engine::judge::{LIVENESS, Outcomes, takes_time};
use tribunal_engine::story::{NO_RETURN, Story, changes, heading, listed, row};
use tribunal_histories::{History, Kind, Trace, TraceLine};
use tribunal_protocols::any::Implementation;

use crate::nearest::{STATES_MAX, shorten, until};
use crate::no_return::point_of_no_return;
use crate::plan::Plan;
use crate::replay::{ReplayError, Replayed, replay};
use crate::runner::runner;
use crate::shrink::shrink;
use crate::smaller::{record, smaller};

pub use tribunal_engine::investigation::{Case, Effort, Investigation};

/// The longest trace that is listed completely if its steps cannot be replayed.
const LINES_MAX: usize = 60;

/// The longest trace whose steps are replayed. Messages that nobody receives pile up, so each step takes longer than
/// the one before, and a cluster that never comes to rest would take hours.
const STEPS_MAX: usize = 100_000;

/// How many steps are kept after the last answer of a run that is not live. After that, its nodes only repeat
/// themselves.
const REPEATED: usize = 2_500;

/// The smallest failure found so far.
struct Smallest {
    trace: Trace,
    /// The history that clients saw in it, and the verdict on that.
    shown: (History, Verdict),
    /// What shrinking did, if steps were left out.
    shrinking: Option<Shrinking>,
    /// The smaller run to which the trace belongs, if one was found.
    smaller: Option<SmallerRun>,
    /// True if a replay of the steps gave the same run; `None` if they were not replayed.
    replays: Option<bool>,
}

/// Investigates a failing run. `stop` ends the shrinking.
///
/// # Errors
/// If the run's own trace cannot be replayed, which would be a bug of this tool.
pub(crate) fn investigate(
    case: Case<'_, Plan>,
    stop: &dyn Fn() -> bool,
) -> Result<Investigation, ReplayError> {
    let plan = case.plan;
    let protocol = runner(plan.protocol).protocol();
    let (outcomes, full) = record(plan, case.seed);
    let mut smallest = Smallest {
        trace: full.clone(),
        shown: (outcomes.history.clone(), outcomes.verdict.clone()),
        shrinking: None,
        smaller: None,
        replays: None,
    };

    // Shrinking replays steps, so it needs a failure that shows without a clock, and a protocol that runs in a
    // `Cluster`. Otherwise a smaller run is searched for.
    let has_steps = !takes_time(&outcomes.violated) && is_short(&full);
    let stepped = protocol.filter(|_| has_steps);
    if let Some(protocol) = stepped {
        smallest.leave_out_steps(protocol, &case, &outcomes, stop)?;
    } else if case.shrink != Effort::Off {
        smallest.try_smaller_runs(plan, &outcomes, stop);
    }

    let (mut table, mut story) = (Vec::new(), None);
    if let Some(protocol) = protocol.filter(|_| is_short(&smallest.trace)) {
        let (replayed, rows, steps) = narrate(protocol, &smallest.trace, plan.limits)?;
        (table, story) = (rows, Some(steps));
        // The report must show what a replay will show.
        smallest.replays = { smallest.replays }.map(|replays| replays && replayed.faithful);
        // The report has the history of the 26 steps that are left, not of the 1,514.
        if stepped.is_some() && replayed.verdict.answer() == Answer::Invalid {
            smallest.shown = (replayed.history, replayed.verdict);
        }
    } else if let (Some(protocol), Some(first)) = (protocol, until_repeated(&smallest.trace)) {
        let (_, _, mut steps) = narrate(protocol, &first, plan.limits)?;
        steps.more = smallest.trace.end.steps - steps.steps.len();
        story = Some(steps);
    } else if smallest.smaller.is_some() && smallest.trace.lines.len() <= LINES_MAX {
        table = listed(&smallest.trace);
    }

    let record = RunRecord::Trace(case.trace.to_owned());
    let finding = Finding {
        seeds: case.seeds.to_vec(),
        shrinking: smallest.shrinking,
        smaller: smallest.smaller,
        replays: smallest.replays,
        table,
        replay_command: stepped.map(|_| command::of_trace(case.trace)),
        ..Finding::of(plan, &outcomes, &smallest.shown.1.sentences, record)
    };
    Ok(Investigation {
        finding,
        outcomes,
        full,
        trace: smallest.trace,
        story,
        shown: smallest.shown,
    })
}

/// Returns whether a trace is short enough to be replayed.
fn is_short(trace: &Trace) -> bool {
    trace.end.steps <= STEPS_MAX
}

/// The steps of a run that is not live, without those at its end in which nobody is answered and nodes repeat
/// themselves. `None` if there are too many without them.
fn until_repeated(trace: &Trace) -> Option<Trace> {
    let (mut steps, mut answered) = (0, 0);
    for line in &trace.lines {
        match line {
            TraceLine::Step(_) => steps += 1,
            TraceLine::Event(event) if event.kind == Kind::Ok => answered = steps,
            TraceLine::Event(_) | TraceLine::End(_) => {}
        }
    }
    let most = answered + REPEATED;
    if trace.end.violated != LIVENESS || most > STEPS_MAX {
        return None;
    }

    let is_step = |line: &&TraceLine| matches!(line, TraceLine::Step(_));
    let mut places = trace.lines.iter().enumerate();
    let mut places = places.by_ref().filter(|(_, line)| is_step(line));
    let end = places.nth(most).map(|(place, _)| place);
    Some(Trace {
        lines: trace.lines[..end.unwrap_or(trace.lines.len())].to_vec(),
        ..trace.clone()
    })
}

impl Smallest {
    /// Replays the steps, and leaves out those that are not needed.
    fn leave_out_steps(
        &mut self,
        protocol: &'static dyn Implementation,
        case: &Case<'_, Plan>,
        outcomes: &Outcomes,
        stop: &dyn Fn() -> bool,
    ) -> Result<(), ReplayError> {
        let limits = case.plan.limits;
        let is_faithful = replay(protocol, &self.trace, limits, &mut |_| {})?.faithful;
        self.replays = Some(is_faithful);
        // The same steps gave another history, so the protocol is not deterministic. Shrinking would end at another
        // failure.
        if !is_faithful {
            return Ok(());
        }

        let shrunk = match case.shrink {
            Effort::Off => return Ok(()),
            Effort::On => shrink(protocol, &self.trace, limits, stop)?,
            Effort::Search => {
                let (states, mut watch) = (Some(STATES_MAX), until(stop));
                shorten(protocol, &self.trace, limits, states, stop, &mut watch)?
            }
        };
        if shrunk.tried == 1 && !shrunk.minimal {
            // This failure depends on time, so only a smaller run can show it.
            self.try_smaller_runs(case.plan, outcomes, stop);
            return Ok(());
        }
        self.shrinking = Some(Shrinking::from(&shrunk));
        self.trace = shrunk.trace;
        Ok(())
    }

    /// Searches for a smaller run that fails for the same reason.
    fn try_smaller_runs(&mut self, plan: &Plan, outcomes: &Outcomes, stop: &dyn Fn() -> bool) {
        if let Some((run, failing, trace)) = smaller(plan, outcomes, stop) {
            self.smaller = Some(run);
            self.shown = (failing.history, failing.verdict);
            self.trace = trace;
        }
    }
}

/// Replays a trace and describes its steps: as lines of a table, and as a story to be drawn.
pub fn narrate(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
) -> Result<(Replayed, Vec<String>, Story), ReplayError> {
    let (mut table, mut story) = (Vec::new(), Story::default());
    let replayed = replay(protocol, trace, limits, &mut |report| {
        if table.is_empty() {
            table.push(heading(report.after.len()));
        }
        let changes = changes(report);
        table.push(row(report, &changes));
        story.add(report, changes);
    })?;

    story.no_return = point_of_no_return(protocol, trace);
    if let Some(step) = story.no_return {
        // The table begins with its heading.
        table[1 + step] += &format!("   ✗ {NO_RETURN}");
    }
    Ok((replayed, table, story))
}

#[cfg(test)]
mod table_tests;

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::path::Path;

    use tribunal_engine::experiment::Experiment;

    use super::*;

    #[test]
    fn a_liveness_failure_is_told_by_a_smaller_run() {
        let usual = Plan::named("paxos", "consensus");
        let plan = Plan {
            bugs: usual.protocol.bugs_named(["BP19"]).expect("it is planted"),
            nodes: 3,
            ..usual
        };
        let fails = |seed: &u64| plan.run(*seed, false, &|| false).violated == LIVENESS;
        let seed = (0..20).find(fails).expect("it is found");
        let case = Case {
            plan: &plan,
            seed,
            seeds: &[seed],
            trace: Path::new("trace.jsonl"),
            shrink: Effort::On,
        };
        let asked = Cell::new(0);
        let stop = || asked.replace(asked.get() + 1) > 1_000;

        let Investigation { finding, trace, .. } =
            investigate(case, &stop).expect("its steps can be taken again");

        let smaller = finding.smaller.as_ref().expect("there is a smaller run");
        assert!(smaller.to < smaller.from, "{smaller:?}");
        assert_eq!(
            (trace.end.steps, &*trace.end.violated),
            (smaller.to, LIVENESS)
        );
        assert_eq!(finding.table.len(), 1 + smaller.to);
        let text = finding.text();
        let last = finding.table.last().expect("it has lines");
        assert!(
            text.contains(last) && text.contains(&smaller.command),
            "{text}"
        );
        assert!(text.contains("Because all nodes were up"), "{text}");
    }
}
