//! Lets the [series](super::series) of a subject take turns, which grow with each round.

use std::collections::BTreeMap;

use tribunal_exploration::{Cut, SearchOptions};

use super::results::{Attempt, Results, Unanswered};
use super::series::{Kind, OpenBounds, Opening, Series, Timers};
use super::widening::Widening;
use crate::claim::reached::unread_write;
use crate::explore::ExploreRequest;

/// The reason why a search has ended, if it was not complete.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// Its turn was over.
    Turn,
    /// The time or memory for all searches is used up.
    Limit,
    /// A violation, or a problem that puts smaller searches in doubt too.
    Failure,
}

/// A user's code. It decides how long a turn is: by time for a program, and by states for an actor.
pub trait Target {
    /// The details that it adds to the result of a search.
    type Notes;

    /// Returns whether there is to be this round, in which this many series are left.
    fn wants_round(&self, round: u64, series: usize) -> bool;

    /// Begins a turn of a series with this weight, one of so many. `label` begins its lines of progress.
    fn begin_turn(&mut self, round: u64, weight: u32, series: usize, label: String);

    /// Returns why no further search may begin in this turn.
    fn must_stop(&mut self) -> Option<Stop>;

    /// Makes a search.
    fn search(
        &mut self,
        request: ExploreRequest,
        options: &SearchOptions,
    ) -> anyhow::Result<(Attempt<Self::Notes>, Stop)>;

    /// Returns the timers that nodes have had, up to this search.
    fn timers(&self, latest: &Attempt<Self::Notes>) -> Timers;

    /// Returns false if a complete search has relied on a guess that turned out to be wrong.
    fn still_holds(&self, _attempt: &Attempt<Self::Notes>) -> bool {
        true
    }

    /// Makes the random runs of a round, in which this many series are left. Returns the one that ends all searches.
    fn sample(
        &mut self,
        _round: u64,
        _series: usize,
    ) -> anyhow::Result<Option<(Attempt<Self::Notes>, Stop)>> {
        Ok(None)
    }
}

/// The series of one subject, and what they have achieved.
pub struct Deepening<'a, T: Target> {
    target: &'a mut T,
    open: &'a OpenBounds,
    /// The number of series that have not ended.
    running: usize,
    /// The complete searches, in the order in which they were made.
    completed: Vec<(Series, Attempt<T::Notes>)>,
    /// By the index of their series.
    unanswered: BTreeMap<usize, Unanswered<T::Notes>>,
    /// The last other search that was not complete.
    last: Option<Attempt<T::Notes>>,
    /// The reason to end all series.
    stop: Option<Stop>,
}

impl<'a, T: Target> Deepening<'a, T> {
    /// Makes all searches. Without an `opening`, there are only the series of exchanges and packets.
    pub fn run(
        target: &'a mut T,
        open: &'a OpenBounds,
        opening: Option<&Opening>,
    ) -> anyhow::Result<Results<T::Notes>> {
        let mut deepening = Self {
            target,
            open,
            running: 0,
            completed: Vec::new(),
            unanswered: BTreeMap::new(),
            last: None,
            stop: None,
        };

        let series = open.series(opening);
        let expects_failover = series.iter().any(|it| it.kind == Kind::Failover);
        deepening.run_rounds(series)?;
        Ok(deepening.into_results(expects_failover))
    }

    fn into_results(mut self, expects_failover: bool) -> Results<T::Notes> {
        let mut searches = self.largest_searches();
        let mut unanswered = Vec::from_iter(self.unanswered.into_values().rev());
        unanswered.dedup_by_key(|it| it.attempt.clients());
        unanswered.retain(|it| {
            let mut complete = searches.iter();
            complete.all(|done| done.clients() != it.attempt.clients())
        });

        let mut cut_off = None;
        let last = self.last.as_ref();
        if last.is_some_and(|it| it.explored.counterexample.is_some()) {
            searches.extend(self.last);
        } else if self.stop == Some(Stop::Failure) || searches.is_empty() {
            searches = Vec::from_iter(self.last);
        } else if !self.open.are_any() {
            cut_off = self.last;
        }
        if searches.is_empty() && !unanswered.is_empty() {
            searches.push(unanswered.remove(0).attempt);
        }

        Results {
            searches,
            unanswered,
            cut_off,
            expects_failover,
        }
    }

    /// Returns the complete searches that no other includes, the finest and latest first.
    fn largest_searches(&mut self) -> Vec<Attempt<T::Notes>> {
        let mut completed = std::mem::take(&mut self.completed);
        completed.retain(|(_, attempt)| self.target.still_holds(attempt));
        completed.sort_by_key(|(series, _)| series.index);

        let mut searches = Vec::<Attempt<_>>::new();
        for (_, attempt) in completed.into_iter().rev() {
            if !searches.iter().any(|larger| attempt.is_within(larger)) {
                searches.retain(|smaller| !smaller.is_within(&attempt));
                searches.push(attempt);
            }
        }
        searches
    }

    /// Runs the next search of a series. Returns the series if it goes on.
    fn advance(&mut self, mut series: Series) -> anyhow::Result<Option<Series>> {
        // A search that relied on a wrong guess is made again.
        let is_void = |(of, attempt): &mut (Series, Attempt<_>)| {
            of.index == series.index && !self.target.still_holds(attempt)
        };
        if let Some((earlier, _)) = self.completed.extract_if(.., is_void).last() {
            series = earlier;
        }

        let request = self.open.search(&series);
        let (attempt, stop) = self.target.search(request, &self.open.options)?;
        Ok(self.record(series, attempt, stop))
    }

    /// Keeps the result of a search. Returns its series if that goes on.
    fn record(&mut self, series: Series, attempt: Attempt<T::Notes>, stop: Stop) -> Option<Series> {
        let (timers, reached) = (self.target.timers(&attempt), attempt.explored.reached);
        let is_read = unread_write(attempt.budget(), reached).is_none();
        if attempt.is_complete() && is_read {
            let has_succeeded = series.kind != Kind::Failover || reached.leaders > 1;
            self.unanswered.remove(&series.index);
            let broken = self.open.break_off(&series, attempt.states());
            self.completed.push((series.clone(), attempt));
            return broken.or_else(|| self.open.raise(series, has_succeeded, timers));
        }

        if !attempt.unanswered().is_empty() {
            // Coarse steps may skip the only runs in which an operation succeeds.
            let is_decisive = matches!(series.kind, Kind::Plain | Kind::Failover)
                && (self.open.timeouts || timers != Timers::Visible);
            let index = series.index;
            let next = self.open.raise(series, false, timers);
            let is_final = next.is_none() && is_decisive;
            self.unanswered
                .insert(index, Unanswered { attempt, is_final });
            return next;
        }

        let next = match attempt.explored.cut {
            None if attempt.explored.counterexample.is_none() => {
                self.open.raise(series, is_read, timers)
            }
            // More timeouts do not help clients that only write.
            Some(Cut::Unjudged) => self.open.raise(series, is_read && reached.write, timers),
            Some(_) if stop == Stop::Turn => Some(series),
            Some(Cut::States | Cut::Depth(_) | Cut::Endless(_)) => None,
            _ => {
                self.stop = Some(stop);
                None
            }
        };
        self.last = Some(attempt);
        next
    }
}

impl<T: Target> Widening for Deepening<'_, T> {
    type Search = Series;

    fn begin_round(&mut self, round: u64, pending: &mut Vec<Series>) -> anyhow::Result<bool> {
        self.running = pending.len();
        Ok(self.target.wants_round(round, self.running))
    }

    fn attempt(
        &mut self,
        series: Series,
        round: u64,
        label: String,
    ) -> anyhow::Result<Option<Series>> {
        self.target
            .begin_turn(round, series.weight(), self.running, label);

        let mut next = Some(series);
        while let Some(series) = next.take() {
            next = self.advance(series)?;
            match self.stop.or_else(|| self.target.must_stop()) {
                None => continue,
                Some(Stop::Turn) => {}
                stop => self.stop = stop,
            }
            break;
        }
        self.running -= usize::from(next.is_none());
        Ok(next)
    }

    fn sample(&mut self, round: u64) -> anyhow::Result<()> {
        if let Some((attempt, stop)) = self.target.sample(round, self.running)? {
            self.stop = Some(stop);
            if stop == Stop::Failure {
                self.last = Some(attempt);
            }
        }
        self.stop = self.stop.or_else(|| {
            let stop = self.target.must_stop();
            stop.filter(|it| *it != Stop::Turn)
        });
        Ok(())
    }

    fn has_ended(&self) -> bool {
        self.stop.is_some()
    }
}
