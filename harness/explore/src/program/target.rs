//! A program as the target of a plan. Its work is counted in executions.
//!
//! A search that is cut short loses little, because its executions are kept.

use anyhow::Result;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Cut, Progress, SearchOptions};
use tribunal_maelstrom::explore::{Cause, Excuse, Explorer, HORIZON, Notes, SILENT, Searched};
use tribunal_simulator::claim::{Subject, Witness};
use tribunal_simulator::explore::plan::{Attempt, Failed, Sample, SampleEnd, Target, Timers};
use tribunal_simulator::explore::{ExploreRequest, Watcher, why_cut};

use super::silent::Reporting;

/// The random runs for each deep state. The search around one costs about as much as these.
const RUNS_PER_DEEP_STATE: u64 = 8;

/// The restarts of a random run if the program stores anything. The second shows what a recovery has destroyed.
const RESTARTS: u8 = 2;

/// A search may also have this many states for each execution of its allowance, or a program with few states of single
/// nodes would have no limit. A check of convergence runs a cluster from each state, and so gets the second number.
const STATES_PER_EXECUTION: usize = 200;
const CONVERGING_STATES_PER_EXECUTION: usize = 20;

pub(super) struct Program {
    pub(super) explorer: Explorer,
    /// The user's bounds, which the random runs obey.
    pub(super) request: ExploreRequest,
    /// True if the number of crashes is left to choose.
    pub(super) are_crashes_open: bool,
    pub(super) checks_convergence: bool,
    pub(super) reporting: Reporting,
    /// The notes of each search, by its number.
    pub(super) notes: Vec<Notes>,
}

impl Program {
    pub(super) fn notes(&self, attempt: &Attempt) -> &Notes {
        &self.notes[attempt.number]
    }

    /// Returns the most restarts of a random run.
    pub(super) fn restarts(&self) -> u8 {
        let budget = &self.request.budget;
        let crashes = if self.are_crashes_open && self.stores() {
            RESTARTS
        } else {
            budget.crashes
        };
        crashes.min(budget.restarts.unwrap_or(u8::MAX))
    }

    fn attempt(
        &mut self,
        request: ExploreRequest,
        options: SearchOptions,
        searched: Searched,
    ) -> Attempt {
        let mut attempt = Attempt {
            has_excused: searched.has_excused,
            number: self.notes.len(),
            ..Attempt::new(Subject::Program, request, options, searched.explored)
        };
        self.notes.push(searched.notes);

        self.reporting.add(&attempt.explored);
        if let Some(why) = self.reporting.explains(&attempt) {
            attempt.excuse(why);
        }
        attempt
    }
}

impl Target for Program {
    fn search(
        &mut self,
        request: &ExploreRequest,
        options: &SearchOptions,
        allowance: Option<usize>,
        watcher: &mut Watcher,
    ) -> Result<Attempt> {
        let per_execution = if self.checks_convergence {
            CONVERGING_STATES_PER_EXECUTION
        } else {
            STATES_PER_EXECUTION
        };
        let states = allowance.map(|it| it.saturating_mul(per_execution));
        let mut limited = request.clone();
        limited.limits.states = states.into_iter().chain(request.limits.states).min();

        let label = counted(request.budget.operations.concat().len() as u64, "operation");
        let before = self.explorer.executions();
        let executions = allowance.map(|it| it as u64);
        let searched =
            self.explorer
                .search(&limited, options, executions, &mut watch(watcher, &label))?;

        Ok(Attempt {
            spent: (self.explorer.executions() - before) as usize
                + searched.explored.progress.distinct / per_execution,
            ..self.attempt(request.clone(), options.clone(), searched)
        })
    }

    fn sample(
        &mut self,
        deep_states: usize,
        sample: &mut Sample,
        watcher: &mut Watcher,
    ) -> Result<Option<SampleEnd>> {
        sample.nodes = self.request.nodes;
        for _ in 0..deep_states as u64 * RUNS_PER_DEEP_STATE {
            if let Some(limit) = watcher.limit() {
                return Ok(Some(SampleEnd::Stopped(limit)));
            }

            sample.runs += 1;
            let (run, label) = (
                (sample.runs, self.restarts()),
                format!("random run {}", sample.runs),
            );
            let is_deep = sample.runs.is_multiple_of(RUNS_PER_DEEP_STATE);
            let (request, searched) =
                self.explorer
                    .sample(&self.request, run, is_deep, &mut watch(watcher, &label))?;
            let attempt = self.attempt(request, SearchOptions::default(), searched);

            sample.reached.add(attempt.explored.reached);
            match &attempt.explored.cut {
                _ if attempt.violated().is_some() => {
                    return Ok(Some(SampleEnd::Failed(Failed::Sample(Box::new(attempt)))));
                }
                Some(Cut::Stopped(why)) => return Ok(Some(SampleEnd::Stopped(why.clone()))),
                Some(cut @ Cut::Misfit(_)) => return Ok(Some(SampleEnd::Stopped(why_cut(cut)))),
                _ if is_deep => {
                    sample.deep_states += 1;
                    sample.states += attempt.states();
                }
                _ => {}
            }
        }
        Ok(None)
    }

    fn witness(
        &mut self,
        condition: &str,
        earlier: &Attempt,
        request: ExploreRequest,
        watcher: &mut Watcher,
    ) -> Result<Option<Result<Witness, Doubt>>> {
        if !self.notes(earlier).met.contains(condition) {
            return Ok(None);
        }

        let options = earlier.options.clone();
        let found =
            self.explorer
                .trace_to(condition, &request, options, &mut watch(watcher, "tracing"))?;
        Ok(Some(match found {
            Some((trace, story)) => Ok(Witness::of(condition, trace, &story, request.budget.grain)),
            None => Err(Doubt::Incomplete(format!(
                "no trace to “{condition}” was found"
            ))),
        }))
    }

    fn timers(&self, _: &Attempt) -> Timers {
        match self.explorer.statistics().timers {
            names if names.is_empty() => Timers::None,
            names if names.iter().all(|name| name == SILENT) => Timers::Silent,
            _ => Timers::Visible,
        }
    }

    fn stores(&self) -> bool {
        self.explorer.stores()
    }

    fn still_holds(&self, attempt: &Attempt) -> bool {
        self.explorer.still_holds(self.notes(attempt))
    }

    fn obstacle(&self) -> Option<String> {
        if let Some(halt) = self.explorer.halt() {
            return Some(match halt.cause {
                Cause::Failure(why) => why,
                _ => format!(
                    "{} is not deterministic: the same inputs had different effects",
                    halt.node
                ),
            });
        }

        Some(match self.explorer.doubtful()? {
            (trace, Excuse::ClockDrift) => format!(
                "a counterexample to {} depends on clocks: its steps do not fail if all run at the same rate. That is a bug \
                 unless the program may rely on bounded drift, as a lease does; test it with `tribunal audit maelstrom`",
                trace.end.violated
            ),
            (_, Excuse::Horizon) => format!(
                "the nodes need longer to converge than a search waits, which is {} s; shorten their timers, or use `tribunal \
                 audit maelstrom`",
                HORIZON.as_secs()
            ),
        })
    }
}

/// Returns a callback that shows the progress of a search after a label.
pub(super) fn watch(
    watcher: &mut Watcher,
    label: &str,
) -> impl FnMut(&Progress, u64) -> Option<String> {
    move |progress, executions| {
        let states = counted(progress.distinct as u64, "state");
        let executions = counted(executions, "execution");
        watcher.wait(&format!(
            "{label}: {states}, depth {}, {executions}",
            progress.depth
        ))
    }
}
