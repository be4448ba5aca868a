//! Replays, shrinks and narrates the traces of a plan, for the engine's investigation of a failure.
//!
//! A trace has no clock, so a liveness failure cannot be shrunk step by step. Instead, a smaller plan is searched for
//! that also fails.

pub mod changes;

use anyhow::Result;
use tribunal_checkers::Limits;
use tribunal_engine::investigate::finding::{Replay, Shrinking, SmallerRun};
use tribunal_engine::judge::{LIVENESS, RunResult, takes_time};
use tribunal_engine::run::events::Story;
use tribunal_engine::subject::shrinking::Budget;
use tribunal_engine::subject::steps::{Effort, Narration, Steps};
use tribunal_histories::{Kind, Trace, TraceLine};
use tribunal_protocols::any::Implementation;
use tribunal_report::table;

use crate::conditions::NOT_YET;
use crate::nearest::{STATES_MAX, search_shorter, until};
use crate::no_return::point_of_no_return;
use crate::plan::Plan;
use crate::replay::{ReplayError, Replayed, replay_until};
use crate::runner::runner;
use crate::shrink::shrink_within;
use crate::smaller::smaller;

/// The longest trace whose steps are replayed. Messages that nobody receives pile up, so each step takes longer than
/// the one before, and a cluster that never comes to rest would take hours.
const STEPS_MAX: usize = 100_000;

/// How many steps are kept after the last answer of a run that is not live. After that, its nodes only repeat
/// themselves.
const REPEATED: usize = 2_500;

/// The default limit on the steps of all candidates for a smaller failure.
const SHRINK_STEPS: u64 = 4_000_000;

impl Steps for Plan {
    fn replay(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Replay> {
        let is_replayable = is_short(trace) && !takes_time(&trace.end.violated);
        let Some(protocol) = runner(self.protocol).protocol().filter(|_| is_replayable) else {
            return Ok(Replay::NotTried);
        };

        Ok(
            match replay_until(protocol, trace, self.limits, None, stop)? {
                Some(replayed) if replayed.faithful => Replay::Identical,
                Some(_) => Replay::Different(None),
                None => Replay::NotTried,
            },
        )
    }

    fn shrink_work(&self) -> u64 {
        self.conditions.shrink_work.unwrap_or(SHRINK_STEPS)
    }

    fn shrink(
        &self,
        trace: &Trace,
        effort: Effort,
        Budget { work_max, stop, .. }: Budget<'_>,
    ) -> Result<Option<(Trace, Shrinking)>> {
        let protocol = runner(self.protocol).stepped()?;
        let mut shrunk = shrink_within(protocol, trace, self.limits, stop, work_max)?;
        if effort == Effort::Search && shrunk.minimal {
            let states = Some(STATES_MAX);
            shrunk = search_shorter(protocol, shrunk, self.limits, states, &mut until(stop))?;
        }
        Ok(shrunk.into_result())
    }

    fn narrate(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Option<Narration>> {
        let Some(protocol) = runner(self.protocol).protocol() else {
            return Ok(None);
        };
        let start = match until_last_change(trace) {
            None if !is_short(trace) => until_repeated(trace),
            start => start,
        };
        let shown = start.as_ref().unwrap_or(trace);
        if start.is_none() && !is_short(trace) {
            return Ok(None);
        }

        let Some((replayed, mut story)) = story_until(protocol, shown, self.limits, stop)? else {
            return Ok(None);
        };
        story.more = trace.end.steps.saturating_sub(story.steps.len());
        Ok(Some(Narration {
            story,
            history: replayed.history,
            verdict: replayed.verdict,
            is_identical: replayed.faithful,
        }))
    }

    fn smaller_run(
        &self,
        failing: &RunResult,
        budget: Budget<'_>,
    ) -> Option<(SmallerRun, RunResult)> {
        smaller(self, failing, budget)
    }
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

    let is_step = |line: &usize| matches!(trace.lines[*line], TraceLine::Step(_));
    let end = (0..trace.lines.len()).filter(is_step).nth(most);
    Some(Trace {
        lines: trace.lines[..end.unwrap_or(trace.lines.len())].to_vec(),
        ..trace.clone()
    })
}

/// The steps of a run in which an `eventually` condition stays false, up to the last change in why it is false. After
/// that, the nodes only repeat themselves.
fn until_last_change(trace: &Trace) -> Option<Trace> {
    let remark = format!("remark {NOT_YET}");
    let is_change =
        |line: &TraceLine| matches!(line, TraceLine::Step(name) if name.starts_with(&remark));
    let last = trace
        .lines
        .iter()
        .rposition(is_change)
        .filter(|last| *last < STEPS_MAX)?;

    (trace.end.violated == LIVENESS).then(|| Trace {
        lines: trace.lines[..=last].to_vec(),
        ..trace.clone()
    })
}

/// Replays a trace, and records the state of each node after each step.
///
/// # Errors
/// If a step is not possible.
pub fn story_of(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
) -> Result<(Replayed, Story), ReplayError> {
    let told = story_until(protocol, trace, limits, &|| false)?;
    Ok(told.expect("nothing has stopped it"))
}

/// Like [`story_of`], but returns `None` if `stop` returns true before the last step.
fn story_until(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
    stop: &dyn Fn() -> bool,
) -> Result<Option<(Replayed, Story)>, ReplayError> {
    let mut story = Story::default();
    let replayed = replay_until(
        protocol,
        trace,
        limits,
        Some(&mut |step| story.add(step)),
        stop,
    )?;
    Ok(replayed.map(|replayed| {
        story.no_return = point_of_no_return(protocol, trace, stop);
        (replayed, story)
    }))
}

/// Like [`story_of`], and also lays the steps out as a table.
///
/// # Errors
/// If a step is not possible.
pub fn narrate(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
) -> Result<(Replayed, Vec<String>, Story), ReplayError> {
    let (replayed, story) = story_of(protocol, trace, limits)?;
    let table = if story.steps.is_empty() {
        Vec::new()
    } else {
        table::of_story(&story)
    };
    Ok((replayed, table, story))
}

#[cfg(test)]
mod table_tests;

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tribunal_engine::investigate::Investigator;
    use tribunal_engine::judge::anomaly::Anomaly;
    use tribunal_engine::subject::Subject;

    use super::*;

    #[test]
    fn an_interrupted_investigation_ends_at_once_with_the_verdict() {
        let usual = Plan::named("raft", "register");
        let plan = Plan {
            bugs: usual.protocol.bugs_named(["RF10"]).unwrap(),
            nodes: 4,
            ..usual
        };
        let mut runs = (0..200).map(|seed| plan.run(seed, true, &|| false));
        let run = runs.find(|run| !run.violated.is_empty()).unwrap();
        let asked = Cell::new(0);
        let investigator = Investigator {
            effort: Effort::Off,
            progress: &|_| {},
            budget: Budget {
                interrupted: &|| asked.replace(asked.get() + 1) >= 3,
                ..Budget::until(&|| false)
            },
            earlier: None,
        };

        let finding = investigator.investigate(&plan, run, Vec::new()).unwrap();

        assert!(finding.story.is_none() && finding.trace.is_some());
        assert_eq!(finding.replay, Replay::NotTried);
        assert!(asked.get() < 10, "{}", asked.get());
    }

    #[test]
    fn shrinking_ends_after_the_same_work_each_time() {
        let usual = Plan::named("raft", "register");
        let plan = Plan {
            bugs: usual.protocol.bugs_named(["RD1"]).unwrap(),
            ..usual
        };
        let mut runs = (0..200).map(|seed| plan.run(seed, true, &|| false));
        let trace = runs.find(|run| !run.violated.is_empty()).unwrap().trace;
        let shrink = |work_max| {
            let budget = Budget {
                work_max,
                ..Budget::until(&|| false)
            };
            let shrunk = plan.shrink(trace.as_ref().unwrap(), Effort::On, budget);
            shrunk.unwrap().unwrap().1
        };

        let whole = shrink(plan.shrink_work());
        let work = 3 * whole.from as u64;
        let cut = shrink(work);

        assert!(whole.minimal && !cut.minimal, "{whole:?} {cut:?}");
        assert!(whole.to < cut.to && cut.tried < whole.tried);
        assert_eq!(cut, shrink(work));
    }

    #[test]
    fn a_liveness_failure_is_shown_by_a_smaller_run() {
        let usual = Plan::named("paxos", "consensus");
        let plan = Plan {
            bugs: usual.protocol.bugs_named(["BP19"]).unwrap(),
            nemesis: "kill".parse().unwrap(),
            nodes: 3,
            ..usual
        };
        let mut runs = (0..20).map(|seed| plan.run(seed, false, &|| false));
        let run = runs.find(|run| run.violated == LIVENESS).unwrap();
        let asked = Cell::new(0);
        let stop = || asked.replace(asked.get() + 1) > 40;
        let investigator = Investigator {
            effort: Effort::On,
            progress: &|_| {},
            budget: Budget {
                interrupted: &|| false,
                ..Budget::until(&stop)
            },
            earlier: None,
        };

        let finding = investigator.investigate(&plan, run, Vec::new()).unwrap();

        let (smaller, trace) = (finding.smaller.unwrap(), finding.trace.unwrap());
        assert!(smaller.to < smaller.from, "{smaller:?}");
        assert_eq!(
            (trace.end.steps, &*trace.end.violated),
            (smaller.to, LIVENESS)
        );
        assert_eq!(finding.story.unwrap().steps.len(), smaller.to);
        assert_eq!(finding.anomaly, Anomaly::Stuck { nodes: Vec::new() });
    }
}
