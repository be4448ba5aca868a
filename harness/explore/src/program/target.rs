//! A program as the target of the recommended searches. Its turns are measured in time, and double with each round.
//!
//! A search that is cut short loses little, because its executions are kept. Random runs take a turn after each round.

use std::time::{Duration, Instant};

use serde::Serialize;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Cut, Progress, Reached, SearchOptions};
use tribunal_maelstrom::explore::{Explorer, Notes, Operations, SILENT, Searched, Watch};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::progress::now;
use tribunal_simulator::claim::{Subject, Witness};
use tribunal_simulator::explore::ExploreRequest;
use tribunal_simulator::explore::plan::{self, OpenBounds, Opening, Stop, Target, Timers};

use crate::options::{Options, Setting};
use crate::sometimes::Witnesses;
use crate::watch::Watcher;

/// The default time for open bounds, and the same if they must grow to three leaders.
const BUDGET: Duration = Duration::from_secs(60);
const BUDGET_WITH_ELECTIONS: Duration = Duration::from_secs(180);

/// The first turn of a series with weight 1, and the number of rounds in which turns double.
const FIRST_TURN: Duration = Duration::from_secs(1);
const DOUBLINGS_MAX: u64 = 16;

/// The weight of the random runs.
const SAMPLE_WEIGHT: u32 = 2;

/// The random runs for each deep state. The search around one costs about as much as these.
const RUNS_PER_DEEP_STATE: u64 = 8;

/// Random runs would exceed the bounds that these settings give, so they need `--deep-states` then.
const RESTRICTING: [Setting; 10] = [
    Setting::Client,
    Setting::Timeouts,
    Setting::Asks,
    Setting::Actors,
    Setting::Terms,
    Setting::Begin,
    Setting::Delivery,
    Setting::Contacts,
    Setting::Strategy,
    Setting::SilentStart,
];

pub(super) type Attempt = plan::Attempt<Notes>;
pub(super) type Results = plan::Results<Notes>;

/// The random runs so far.
#[derive(Default, Serialize)]
pub(super) struct Sample {
    pub(super) runs: u64,
    pub(super) deep_states: u64,
    pub(super) states: u64,
    pub(super) reached: Reached,
}

pub(super) struct Program<'a> {
    pub(super) explorer: Explorer,
    pub(super) open: &'a OpenBounds,
    pub(super) watcher: Watcher,
    pub(super) sample: Sample,
    /// True if the user has set no time limit.
    has_default_budget: bool,
    /// The number of deep states; `None` for a share of the time.
    deep_states: Option<u64>,
    turn_end: Option<Instant>,
}

impl<'a> Program<'a> {
    pub(super) fn new(
        args: &Options,
        workload: &str,
        open: &'a OpenBounds,
        explorer: Explorer,
    ) -> Self {
        let has_default_budget = open.are_any() && args.budget.is_none();
        let usual = if has_default_budget {
            BUDGET
        } else {
            args.time
        };

        let is_plain = RESTRICTING.iter().all(|it| args.is_open(*it));
        let deep_states = match args.deep_states {
            _ if Operations::of(workload).templates.is_empty() => Some(0),
            None if is_plain => None,
            count => Some(count.unwrap_or(0) as u64),
        };

        Self {
            explorer,
            open,
            watcher: args.watcher(args.budget.unwrap_or(usual)),
            sample: Sample::default(),
            has_default_budget,
            deep_states,
            turn_end: None,
        }
    }

    /// Finds out how the program completes its first write. Returns that if the searches may begin there.
    pub(super) fn opening(&mut self) -> Option<Opening> {
        let starts_open = self.open.timeouts && self.open.request.budget.begin.is_empty();
        if !starts_open && self.deep_states == Some(0) {
            return None;
        }

        let opening = self.explorer.find_opening(&self.open.request, &mut |_, _| {
            self.watcher.wait("trying a first write")
        });
        let opening = opening.filter(|_| starts_open)?;
        if self.has_default_budget && opening.leader().is_some() {
            self.watcher.set_time(BUDGET_WITH_ELECTIONS);
        }

        Some(Opening {
            election: opening.leader().map(|leader| (leader, opening.election())),
            election_timeouts: opening.election_timeouts,
            operation_timeouts: opening.operation_timeouts,
            stores: self.explorer.stores(),
        })
    }

    /// Finds the shortest trace to each condition, within the first search that has met it.
    pub(super) fn witnesses(
        &mut self,
        conditions: &[String],
        results: &Results,
    ) -> Result<Witnesses, Failure> {
        let mut all = Witnesses::default();
        for name in conditions.iter().filter(|_| results.failed().is_none()) {
            let Some(attempt) = results
                .searches
                .iter()
                .find(|it| it.notes.met.contains(name))
            else {
                all.doubts.push(Witness::never_held(name));
                continue;
            };

            let options = self.open.options.clone();
            self.watcher.restart_clock();
            let watch = &mut |_: &Progress, _| self.watcher.wait(name);
            match self
                .explorer
                .trace_to(name, &attempt.request, options, watch)?
            {
                Some((trace, story)) => {
                    let witness = Witness::of(name, trace, &story, attempt.budget().grain);
                    all.found
                        .push((witness, attempt.summary().bounds().flags()));
                }
                None => all
                    .doubts
                    .push(Doubt::Incomplete(format!("no trace to “{name}” was found"))),
            }
        }
        Ok(all)
    }

    fn wants_sample(&self, series: usize) -> bool {
        self.deep_states
            .map_or(series > 0, |wanted| self.sample.deep_states < wanted)
    }

    /// Makes one random run. Returns it if it ends all searches.
    fn sample_once(&mut self) -> anyhow::Result<Option<(Attempt, Stop)>> {
        let number = self.sample.runs + 1;
        let is_deep = number.is_multiple_of(RUNS_PER_DEEP_STATE);
        let label = format!("random run {number}");
        let (attempt, stop) = watched(&mut self.watcher, &label, None, |watch| {
            self.explorer
                .sample(&self.open.request, number, is_deep, watch)
        })?;

        self.sample.runs = number;
        self.sample.reached.add(attempt.explored.reached);
        if is_deep {
            self.sample.deep_states += 1;
            self.sample.states += attempt.states() as u64;
        }

        let has_ended = attempt.explored.counterexample.is_some()
            || matches!(attempt.explored.cut, Some(Cut::Stopped(_) | Cut::Misfit(_)));
        Ok(has_ended.then_some((attempt, stop)))
    }
}

impl Target for Program<'_> {
    type Notes = Notes;

    fn wants_round(&self, _: u64, series: usize) -> bool {
        series > 0 || self.wants_sample(series)
    }

    fn begin_turn(&mut self, round: u64, weight: u32, series: usize, label: String) {
        if self.open.are_any() {
            self.watcher.begin_search(format!("{label}: "));
        }
        let is_shared = series > 1 || self.wants_sample(series);
        self.turn_end = is_shared.then(|| now() + turn(round) * weight);
    }

    /// A search of known executions may end before anybody looks at the clock.
    fn must_stop(&mut self) -> Option<Stop> {
        let turn = self
            .turn_end
            .filter(|end| now() >= *end)
            .map(|_| Stop::Turn);
        self.watcher.limit().map(|_| Stop::Limit).or(turn)
    }

    fn search(
        &mut self,
        request: ExploreRequest,
        options: &SearchOptions,
    ) -> anyhow::Result<(Attempt, Stop)> {
        let budget = &request.budget;
        let mut label = counted(budget.operations.concat().len() as u64, "operation");
        if self.open.timeouts
            && let Some(timeouts) = budget.timeouts.others
        {
            label = format!("{label}, {}", counted(timeouts.into(), "timeout"));
        }

        watched(&mut self.watcher, &label, self.turn_end, |watch| {
            let searched = self.explorer.search(&request, options, watch)?;
            Ok((request, searched))
        })
    }

    fn timers(&self, _: &Attempt) -> Timers {
        match self.explorer.statistics().timers {
            names if names.is_empty() => Timers::None,
            names if names.iter().all(|name| name == SILENT) => Timers::Silent,
            _ => Timers::Visible,
        }
    }

    fn still_holds(&self, attempt: &Attempt) -> bool {
        self.explorer.still_holds(&attempt.notes)
    }

    fn sample(&mut self, round: u64, series: usize) -> anyhow::Result<Option<(Attempt, Stop)>> {
        self.watcher.begin_search(format!("round {round}: "));
        self.turn_end = Some(now() + turn(round) * SAMPLE_WEIGHT);
        while self.wants_sample(series) && self.must_stop().is_none() {
            if let Some(ended) = self.sample_once()? {
                return Ok(Some(ended));
            }
        }
        Ok(None)
    }
}

fn turn(round: u64) -> Duration {
    FIRST_TURN * (1 << (round - 1).min(DOUBLINGS_MAX))
}

/// Makes a search that shows its progress. Also returns what it means if the search has ended early.
fn watched(
    watcher: &mut Watcher,
    label: &str,
    turn_end: Option<Instant>,
    search: impl FnOnce(&mut Watch<'_>) -> anyhow::Result<(ExploreRequest, Searched)>,
) -> anyhow::Result<(Attempt, Stop)> {
    let mut requested = None;
    let (request, searched) = search(&mut |progress: &Progress, executions| {
        let states = counted(progress.distinct as u64, "state");
        let executions = counted(executions, "execution");
        let why = watcher.wait(&format!(
            "{label}: {states}, depth {}, {executions}",
            progress.depth
        ));

        let turn = turn_end
            .filter(|end| now() >= *end)
            .map(|_| (Stop::Turn, "its turn was over".to_owned()));
        requested = why.map(|why| (Stop::Limit, why)).or(turn);
        requested.clone().map(|(_, why)| why)
    })?;

    // A search that was told to end may still have found a problem.
    let stop = match (requested, &searched.explored.cut) {
        (Some((stop, why)), Some(Cut::Stopped(cut))) if why == *cut => stop,
        (_, Some(_)) if interrupted() => Stop::Limit,
        _ => Stop::Failure,
    };
    let attempt = Attempt {
        subject: Subject::Program,
        request,
        explored: searched.explored,
        has_excused: searched.has_excused,
        notes: searched.notes,
    };
    Ok((attempt, stop))
}
