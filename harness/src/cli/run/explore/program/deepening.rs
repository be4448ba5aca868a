//! Shares the time of a program among its [series](super::series) of searches, and its random runs.
//!
//! They take turns, which double in length with each round. A search that is cut short loses little, because its
//! executions are kept.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tribunal_audit::maelstrom::explore::{Explorer, Operations, Watch};
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Cut, Progress, SearchOptions};
use tribunal_report::progress::now;
use tribunal_simulator::explore::ExploreRequest;

use super::super::flags::Args;
use super::super::reached::unread_write;
use super::super::watch::Watcher;
use super::super::widening::Widening;
use super::results::{Attempt, Results, Sample, Unanswered};
use super::series::{OpenBounds, Series, has_timers};
use crate::cli::{Resolved, interrupted};

const DEFAULT_BUDGET: Duration = Duration::from_secs(60);

/// The first turn of a series with weight 1, and the number of rounds in which turns double.
const FIRST_TURN: Duration = Duration::from_secs(1);
const DOUBLINGS_MAX: u64 = 16;

/// The weight of the random runs.
const SAMPLE_WEIGHT: u32 = 2;

/// The random runs for each deep state. The search around one costs about as much as these.
const RUNS_PER_DEEP_STATE: u64 = 8;

/// Random runs would exceed the bounds that these flags set, so they need `--deep-states` then.
const RESTRICTING_FLAGS: [&str; 10] = [
    "client",
    "timeouts",
    "asks",
    "actors",
    "terms",
    "begin",
    "delivery",
    "contacts",
    "strategy",
    "silent-start",
];

/// The reason why a search has ended early.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stop {
    Turn,
    Limit,
    /// A violation, or a problem that puts smaller searches in doubt too.
    Failure,
}

pub(super) struct Deepening<'a> {
    explorer: &'a mut Explorer,
    options: SearchOptions,
    request: ExploreRequest,
    open: OpenBounds,
    watcher: Watcher,
    /// The number of deep states; `None` for a share of the time.
    deep_states: Option<u64>,
    sample: Sample,
    /// The number of series that have not ended.
    running: usize,
    /// The complete searches, in the order in which they were made.
    completed: Vec<(Series, Attempt)>,
    /// By the index of their series.
    unanswered: BTreeMap<usize, Unanswered>,
    /// The last other search that was not complete.
    last: Option<Attempt>,
    /// The reason to end all series.
    stop: Option<Stop>,
}

impl<'a> Deepening<'a> {
    pub(super) fn new(
        args: &Args,
        resolved: &Resolved,
        workload: &str,
        request: ExploreRequest,
        options: SearchOptions,
        explorer: &'a mut Explorer,
    ) -> Self {
        let open = OpenBounds::new(&request, args.bounds.breaks, workload, resolved);
        let usual = if open.are_any() && resolved.is_default("time") {
            DEFAULT_BUDGET
        } else {
            args.time
        };

        let is_plain = RESTRICTING_FLAGS
            .iter()
            .all(|flag| resolved.is_default(flag));
        let deep_states = match args.deep_states {
            _ if Operations::of(workload).templates.is_empty() => Some(0),
            None if is_plain => None,
            count => Some(count.unwrap_or(0) as u64),
        };

        Self {
            explorer,
            options,
            request,
            open,
            watcher: args.watcher(args.budget.unwrap_or(usual)),
            deep_states,
            sample: Sample::default(),
            running: 0,
            completed: Vec::new(),
            unanswered: BTreeMap::new(),
            last: None,
            stop: None,
        }
    }

    pub(super) fn run(mut self) -> anyhow::Result<Results> {
        let starts_open = self.open.timeouts && self.request.budget.begin.is_empty();
        let mut opening = None;
        if starts_open || self.deep_states != Some(0) {
            opening = self.explorer.find_opening(&self.request, &mut |_, _| {
                self.watcher.wait("trying a first write")
            });
        }

        let series = self.open.series(if starts_open { opening } else { None });
        let expects_failover = series.iter().any(|it| it.is_failover);
        self.run_rounds(series)?;

        let has_failed = self.stop == Some(Stop::Failure) || self.explorer.halt().is_some();
        let mut searches = self.largest_searches();
        let mut unanswered = Vec::from_iter(self.unanswered.into_values().rev());
        unanswered.dedup_by_key(|it| it.attempt.clients());
        unanswered.retain(|it| {
            searches
                .iter()
                .all(|done| done.clients() != it.attempt.clients())
        });

        let mut cut_off = None;
        if self
            .last
            .as_ref()
            .is_some_and(|it| it.searched.counterexample.is_some())
        {
            searches.extend(self.last);
        } else if has_failed || searches.is_empty() {
            searches = Vec::from_iter(self.last);
        } else if !self.open.are_any() {
            cut_off = self.last;
        }
        if searches.is_empty() && !unanswered.is_empty() {
            searches.push(unanswered.remove(0).attempt);
        }

        Ok(Results {
            unanswered,
            cut_off,
            searches,
            sample: self.sample,
            expects_failover,
            elapsed: self.watcher.finish(),
        })
    }

    /// Returns the complete searches that no other includes, the finest and latest first.
    fn largest_searches(&mut self) -> Vec<Attempt> {
        let mut completed = std::mem::take(&mut self.completed);
        completed.retain(|(_, attempt)| self.explorer.still_holds(&attempt.searched));
        completed.sort_by_key(|(series, _)| series.index);
        completed.reverse();

        let mut searches = Vec::new();
        for (_, attempt) in completed {
            if !searches.iter().any(|larger| attempt.is_within(larger)) {
                searches.push(attempt);
            }
        }
        searches
    }

    /// Runs the next search of a series. Returns the series if it goes on.
    fn advance(
        &mut self,
        mut series: Series,
        turn_end: Option<Instant>,
    ) -> anyhow::Result<Option<Series>> {
        // A search that relied on a wrong guess is made again.
        let is_void = |(of, attempt): &mut (Series, Attempt)| {
            of.index == series.index && !self.explorer.still_holds(&attempt.searched)
        };
        if let Some((earlier, _)) = self.completed.extract_if(.., is_void).last() {
            series = earlier;
        }

        let budget = self.open.budget(&series);
        let mut request = ExploreRequest {
            budget: budget.clone(),
            ..self.request.clone()
        };
        request.limits.states = request.limits.states.or(series.states_max);
        let mut options = self.options.clone();
        options.breaks = series.breaks;

        let mut label = counted(budget.operations.concat().len() as u64, "operation");
        if self.open.timeouts
            && let Some(timeouts) = budget.timeouts.others
        {
            label = format!("{label}, {}", counted(timeouts.into(), "timeout"));
        }
        let (attempt, stop) = watched(&mut self.watcher, &label, turn_end, |watch| {
            let searched = self.explorer.search(&request, &options, watch)?;
            Ok(Attempt {
                budget,
                searched,
                breaks: options.breaks,
                is_sample: false,
            })
        })?;

        Ok(self.record(series, attempt, stop))
    }

    /// Keeps the result of a search. Returns its series if that goes on.
    fn record(&mut self, series: Series, attempt: Attempt, stop: Stop) -> Option<Series> {
        let statistics = self.explorer.statistics();
        let reached = attempt.searched.details.reached;
        let is_read = unread_write(&attempt.budget, reached).is_none();
        if attempt.is_complete() && is_read {
            let has_succeeded = !series.is_failover || reached.leaders > 1;
            self.unanswered.remove(&series.index);
            let broken = self.open.break_off(&series, attempt.states());
            self.completed.push((series.clone(), attempt));
            return broken.or_else(|| self.open.raise(series, has_succeeded, &statistics));
        }

        if !attempt.unanswered().is_empty() {
            let index = series.index;
            let next = self.open.raise(series, false, &statistics);
            let is_final = next.is_none() && (self.open.timeouts || !has_timers(&statistics));
            self.unanswered
                .insert(index, Unanswered { attempt, is_final });
            return next;
        }

        let next = match attempt.searched.found.cut {
            None if attempt.searched.counterexample.is_none() => {
                self.open.raise(series, is_read, &statistics)
            }
            Some(Cut::Unjudged) => self.open.raise(series, false, &statistics),
            Some(Cut::States | Cut::Depth(_) | Cut::Endless(_)) => None,
            _ if stop == Stop::Turn => return Some(series),
            _ => {
                self.stop = Some(stop);
                None
            }
        };
        self.last = Some(attempt);
        next
    }

    /// Makes one random run.
    fn sample_once(&mut self) -> anyhow::Result<()> {
        let number = self.sample.runs + 1;
        let is_deep = number.is_multiple_of(RUNS_PER_DEEP_STATE);
        let (attempt, stop) = watched(
            &mut self.watcher,
            &format!("random run {number}"),
            None,
            |watch| {
                let (budget, searched) =
                    self.explorer
                        .sample(&self.request, number, is_deep, watch)?;
                Ok(Attempt {
                    budget,
                    searched,
                    breaks: 0,
                    is_sample: true,
                })
            },
        )?;

        let searched = &attempt.searched;
        self.sample.runs = number;
        self.sample.reached.add(searched.details.reached);
        if is_deep {
            self.sample.deep_states += 1;
            self.sample.states += searched.found.progress.distinct as u64;
        }

        if searched.counterexample.is_some()
            || matches!(searched.found.cut, Some(Cut::Stopped(_) | Cut::Misfit(_)))
        {
            self.stop = Some(stop);
            if stop == Stop::Failure {
                self.last = Some(attempt);
            }
        }
        Ok(())
    }

    fn wants_sample(&self) -> bool {
        self.deep_states
            .map_or(self.running > 0, |wanted| self.sample.deep_states < wanted)
    }

    /// Ends all searches if the time is over. A search of known executions may end before anybody looks.
    fn check_limits(&mut self) {
        if self.stop.is_none() && self.watcher.limit().is_some() {
            self.stop = Some(Stop::Limit);
        }
    }
}

impl Widening for Deepening<'_> {
    type Search = Series;

    fn begin_round(&mut self, _: u64, pending: &mut Vec<Series>) -> anyhow::Result<bool> {
        self.running = pending.len();
        Ok(self.running > 0 || self.wants_sample())
    }

    fn attempt(
        &mut self,
        series: Series,
        round: u64,
        label: String,
    ) -> anyhow::Result<Option<Series>> {
        if self.open.are_any() {
            self.watcher.begin_search(format!("{label}: "));
        }
        let is_shared = self.running > 1 || self.wants_sample();
        let turn_end = is_shared.then(|| now() + turn(round) * series.weight);

        let mut next = Some(series);
        while !self.has_ended()
            && turn_end.is_none_or(|end| now() < end)
            && let Some(series) = next.take()
        {
            next = self.advance(series, turn_end)?;
            self.check_limits();
        }
        self.running -= usize::from(next.is_none());
        Ok(next)
    }

    fn sample(&mut self, round: u64) -> anyhow::Result<()> {
        self.watcher.begin_search(format!("round {round}: "));
        let turn_end = now() + turn(round) * SAMPLE_WEIGHT;
        while !self.has_ended() && self.wants_sample() && now() < turn_end {
            self.sample_once()?;
            self.check_limits();
        }
        Ok(())
    }

    fn has_ended(&self) -> bool {
        self.stop.is_some()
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
    search: impl FnOnce(&mut Watch<'_>) -> anyhow::Result<Attempt>,
) -> anyhow::Result<(Attempt, Stop)> {
    let mut requested = None;
    let attempt = search(&mut |progress: &Progress, executions| {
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
    let stop = match (requested, &attempt.searched.found.cut) {
        (Some((stop, why)), Some(Cut::Stopped(cut))) if why == *cut => stop,
        (_, Some(_)) if interrupted() => Stop::Limit,
        _ => Stop::Failure,
    };
    Ok((attempt, stop))
}
