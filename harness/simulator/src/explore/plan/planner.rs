//! Runs the rounds of a plan on a target.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS};
use tribunal_engine::util::deadline::Deadline;
use tribunal_exploration::{Cut, SearchOptions, Strategy};

use super::open::{Kind, Raised};
use super::{
    Attempt, Failed, Growth, Name, Plan, Results, SampleEnd, Series, Target, Timers, Unanswered,
    wider,
};
use crate::claim::Witness;
use crate::claim::reached::unread_write;
use crate::explore::{ExploreRequest, Watcher, doubt_of, why_cut};

/// The violations that are a harm in themselves. Any other property restates a rule that prevents one.
const HARMS: [&str; 6] = ["RI1", "RI4", "RI5", "RI6", LINEARIZABILITY, LIVENESS];

/// The most deep states of a round that was not planned.
const DEEP_STATES_MAX: usize = 2_000;

/// The first allowance of a wider search is this many times the states of the narrower one, but at least so many.
const WIDER_FACTOR: usize = 4;
const WIDER_STATES_MIN: usize = 32_000;

/// The state of a series after one of its searches.
enum Next {
    /// This search follows in the same turn.
    Now(Series),
    /// This search has to wait for a larger allowance.
    Later(Series),
    Ended,
}

impl From<Option<Series>> for Next {
    fn from(series: Option<Series>) -> Self {
        series.map_or(Self::Ended, Self::Now)
    }
}

struct Planner<'a, T> {
    plan: &'a Plan,
    target: &'a mut T,
    watcher: &'a mut Watcher,
    round: usize,
    /// The series of the next round.
    pending: Vec<Series>,
    /// The series with a crash, until a node is seen to store something.
    crash: Option<Series>,
    /// The complete searches within open bounds, in the order in which they were made.
    completed: Vec<(Raised, Attempt)>,
    unanswered: BTreeMap<Kind, Unanswered>,
    /// The latest search within open bounds that was not complete for another reason.
    incomplete: Option<Attempt>,
    has_ended: bool,
    results: Results,
}

impl Plan {
    /// Makes the searches and random runs, until one finds a violation or a limit is reached.
    ///
    /// # Errors
    /// If the bounds do not fit the target, or it cannot be run.
    pub fn run(&self, target: &mut impl Target, watcher: &mut Watcher) -> Result<Results> {
        let (clock, open) = (Deadline::in_time(Duration::MAX), self.open.as_ref());
        let mut planner = Planner {
            plan: self,
            target,
            watcher,
            round: 0,
            pending: [
                self.series.clone(),
                open.map_or_else(Vec::new, |it| it.series()),
            ]
            .concat(),
            crash: open.and_then(|it| it.crash()),
            completed: Vec::new(),
            unanswered: BTreeMap::new(),
            incomplete: None,
            has_ended: false,
            results: Results {
                expects_failover: open.is_some_and(|it| it.expects_failover()),
                ..Results::default()
            },
        };

        while !planner.has_ended && planner.begin_round() {
            planner.run_round()?;
        }
        planner.look_for_harm()?;
        planner.keep_largest_searches();
        planner.find_witnesses()?;

        planner.watcher.finish();
        Ok(Results {
            elapsed: clock.elapsed(),
            peak_bytes: planner.watcher.peak_bytes,
            ..planner.results
        })
    }
}

impl<T: Target> Planner<'_, T> {
    /// Returns whether the round is one of those that the plan lists.
    fn is_planned(&self) -> bool {
        self.round <= self.plan.deep_states.len()
    }

    /// Returns the number of deep states of this round.
    fn deep_states(&self) -> usize {
        let planned = &self.plan.deep_states;
        planned.get(self.round - 1).copied().unwrap_or_else(|| {
            let factor = self
                .plan
                .growth
                .unwrap_or(0)
                .saturating_pow((self.round - planned.len()) as u32);
            planned[planned.len() - 1]
                .saturating_mul(factor)
                .min(DEEP_STATES_MAX)
        })
    }

    /// Returns false if there is to be no further round.
    fn begin_round(&mut self) -> bool {
        self.round += 1;
        if let Some(crash) = self.crash.take_if(|_| self.target.stores()) {
            let is_earlier =
                |it: &Series| matches!(&it.growth, Growth::Raised(it) if it.kind < Kind::Crash);
            self.pending
                .insert(self.pending.partition_point(is_earlier), crash);
        }

        // The random runs of a user's code only accompany its searches, whose bounds have an end.
        let has_work =
            !self.pending.is_empty() || self.plan.open.is_none() && self.deep_states() > 0;
        self.is_planned() || self.plan.growth.is_some() && has_work
    }

    fn run_round(&mut self) -> Result<()> {
        let (round, pending) = (self.round, std::mem::take(&mut self.pending));
        let count = pending.iter().filter(|it| it.first_round <= round).count();
        let mut number = 0;
        for series in pending {
            if series.first_round > round || self.has_ended {
                self.pending.push(series);
                continue;
            }

            number += 1;
            let name = series
                .name
                .as_ref()
                .map_or_else(String::new, |it| format!(" ({it})"));
            self.begin_turn(match (count, self.plan.deep_states.len()) {
                (1, 1) => String::new(),
                _ => format!("round {round}, search {number}/{count}{name}: "),
            });
            self.take_turn(series)?;
        }

        if !self.has_ended && self.deep_states() > 0 {
            self.begin_turn(format!("round {round}: "));
            self.sample()?;
        }
        Ok(())
    }

    fn begin_turn(&mut self, label: String) {
        self.watcher.begin_search(label);
        if self.plan.is_time_per_turn {
            self.watcher.restart_clock();
        }
    }

    /// Makes the searches of a series until it ends, or one needs more than its allowance.
    fn take_turn(&mut self, mut series: Series) -> Result<()> {
        let mut allowance = series.allowance(self.round, self.plan.growth.unwrap_or(1));
        loop {
            let is_required = matches!(series.growth, Growth::Main(_) | Growth::Side { .. });
            // A search of known executions may end before anybody looks at the clock.
            if let Some(limit) = self
                .watcher
                .limit()
                .filter(|_| !matches!(series.growth, Growth::Main(_)))
            {
                self.stop_at(limit, is_required);
                return Ok(());
            }

            series = self.repeat_if_void(series);
            let attempt = self.search(&series, allowance)?;
            allowance = allowance.map(|it| it.saturating_sub(attempt.spent));
            if attempt.violated().is_some() {
                self.fail(Failed::Search(Box::new(attempt)));
                return Ok(());
            }
            if let Some(Cut::Stopped(why)) = &attempt.explored.cut
                && self.watcher.has_stopped(why)
            {
                // The cut of a main search says the same, and that search still has a claim.
                let is_side = matches!(series.growth, Growth::Side { .. });
                self.stop_at(why.clone(), is_side);
            }

            match self.record(series, attempt) {
                Next::Now(next) if !self.has_ended && allowance != Some(0) => series = next,
                Next::Now(next) | Next::Later(next) => break self.pending.push(next),
                Next::Ended => break,
            }
        }
        Ok(())
    }

    fn search(&mut self, series: &Series, allowance: Option<usize>) -> Result<Attempt> {
        let mut request = series.request.clone();
        if let (Strategy::RandomWalks { seed }, Some(_)) = (&mut request.strategy, allowance) {
            *seed = seed.wrapping_add(self.round as u64);
        }

        self.watcher.has_peers = series.options.has_workers();
        let attempt = self
            .target
            .search(&request, &series.options, allowance, self.watcher)?;
        Ok(Attempt {
            name: series.name.clone(),
            ..attempt
        })
    }

    fn fail(&mut self, failed: Failed) {
        self.results.failed = Some(failed);
        self.has_ended = true;
    }

    /// Ends the plan at a limit. That prevents a pass if the work that `is_required` in this round is missing.
    fn stop_at(&mut self, limit: String, is_required: bool) {
        let lacks_sample = self.plan.needs_deep_states
            && self
                .plan
                .deep_states
                .iter()
                .skip(self.round - 1)
                .any(|it| *it > 0);
        if is_required && self.is_planned() || lacks_sample {
            self.results.obstacle = Some(limit.clone());
        }
        self.results.limit = Some(limit);
        self.has_ended = true;
    }

    fn sample(&mut self) -> Result<()> {
        let count = self.deep_states();
        match self
            .target
            .sample(count, &mut self.results.sample, self.watcher)?
        {
            None => {}
            Some(SampleEnd::Failed(failed)) => self.fail(failed),
            Some(SampleEnd::Stopped(why)) if self.watcher.has_stopped(&why) => {
                self.stop_at(why, false)
            }
            Some(SampleEnd::Stopped(why)) => {
                self.results.obstacle = Some(why);
                self.has_ended = true;
            }
        }
        Ok(())
    }

    /// Returns the latest search of this series that has relied on a wrong guess, or else its next one.
    fn repeat_if_void(&mut self, series: Series) -> Series {
        let (Growth::Raised(next), Some(open)) = (&series.growth, &self.plan.open) else {
            return series;
        };
        let is_void = |(of, attempt): &mut (Raised, Attempt)| {
            of.kind == next.kind && !self.target.still_holds(attempt)
        };
        let void = Vec::from_iter(self.completed.extract_if(.., is_void));
        void.into_iter()
            .next_back()
            .map_or(series, |(earlier, _)| open.series_of(earlier))
    }

    /// Keeps a search without a violation.
    fn record(&mut self, series: Series, attempt: Attempt) -> Next {
        let is_cut_off = matches!(attempt.explored.cut, Some(Cut::States | Cut::RandomWalks));
        let needs_more = is_cut_off
            && series
                .request
                .limits
                .states
                .is_none_or(|most| attempt.states() < most);

        match series.growth.clone() {
            Growth::Main(coarser) => self.record_main(series, coarser, attempt).into(),
            Growth::Broken => self.record_broken(series, attempt).into(),
            Growth::Raised(_) if needs_more => {
                self.incomplete = Some(attempt);
                Next::Later(series)
            }
            Growth::Raised(raised) => self.record_raised(raised, attempt).into(),
            Growth::Side { must_answer } => {
                self.record_side(&series, must_answer, attempt);
                if needs_more {
                    Next::Later(series)
                } else {
                    Next::Ended
                }
            }
        }
    }

    fn record_main(
        &mut self,
        series: Series,
        mut coarser: Vec<ExploreRequest>,
        attempt: Attempt,
    ) -> Option<Series> {
        if attempt.explored.cut == Some(Cut::States) && !coarser.is_empty() {
            self.results.too_large.push(attempt);
            return Some(Series {
                request: coarser.remove(0),
                growth: Growth::Main(coarser),
                ..series
            });
        }

        if attempt.is_complete() {
            self.widen(&series, attempt.states());
        }
        let (least, most) = self.plan.broken_states.clone().into_inner();
        let states = (2 * attempt.states()).clamp(least, most);
        let may_break = attempt.summary().is_complete && attempt.budget().grain.can_break_off();
        self.results.searches.push(attempt);

        let mut request = series.request;
        request.budget.breaks = *self.plan.breaks.first().filter(|_| may_break)?;
        request.limits.states = request.limits.states.or(Some(states));
        request.strategy = Strategy::BreadthFirst;

        let mut options = SearchOptions::default();
        (options.fairness, options.compares_values) =
            (series.options.fairness, series.options.compares_values);
        self.watcher.begin_search("broken exchanges: ".to_owned());
        Some(Series {
            growth: Growth::Broken,
            ..Series::main(request, options)
        })
    }

    /// Keeps a search with broken exchanges. If it has refuted a guess of the main search, that is made again.
    fn record_broken(&mut self, mut series: Series, attempt: Attempt) -> Option<Series> {
        let searches = &mut self.results.searches;
        if let Some(main) = searches.pop_if(|it| !self.target.still_holds(it)) {
            self.results.broken = None;
            return Some(Series::main(main.request, main.options));
        }

        if !attempt.summary().is_complete {
            self.results.broken.get_or_insert(attempt);
            return None;
        }

        self.results.broken = Some(attempt);
        let breaks = &mut series.request.budget.breaks;
        *breaks = *self.plan.breaks.iter().find(|more| **more > *breaks)?;
        Some(series)
    }

    fn record_side(&mut self, series: &Series, must_answer: bool, attempt: Attempt) {
        match (&attempt.explored.cut, &series.name) {
            (None, _) => self.widen(series, attempt.states()),
            (Some(cut @ (Cut::Unanswered(_) | Cut::Misfit(_) | Cut::Stopped(_))), Some(name))
                if must_answer && !self.has_ended =>
            {
                let why = format!("{} in search `{name}`", why_cut(cut));
                self.results.doubts.push(doubt_of(cut, why));
            }
            _ => {}
        }

        self.results
            .sides
            .retain(|earlier| earlier.name != attempt.name);
        self.results.sides.push(attempt);
    }

    /// Adds the searches next to a complete one to the rounds that are not planned. One that was widened before grows in
    /// the same bound.
    fn widen(&mut self, series: &Series, states: usize) {
        let Some(name) = series.name.as_ref().filter(|_| self.plan.growth.is_some()) else {
            return;
        };

        let requests = wider::requests(self.plan.series.iter().map(|it| &it.request.budget));
        for (direction, mut request) in wider::neighbours(&series.request, &requests) {
            let distance = match &name.wider {
                None => 1,
                Some((own, distance)) if *own == direction && *distance < u8::MAX => distance + 1,
                Some(_) => continue,
            };

            request.limits.states = self.plan.request.limits.states;
            if self.target.allows(&request) {
                self.pending.push(Series {
                    name: Some(Name {
                        wider: Some((direction, distance)),
                        ..name.clone()
                    }),
                    request,
                    options: series.options.clone(),
                    growth: Growth::Side { must_answer: false },
                    first_round: self.round.max(self.plan.deep_states.len()) + 1,
                    allowances: vec![(WIDER_FACTOR * states).max(WIDER_STATES_MIN)],
                });
            }
        }
    }

    fn record_raised(&mut self, raised: Raised, attempt: Attempt) -> Option<Series> {
        let (open, kind) = (self.plan.open.as_ref()?, raised.kind);
        let (timers, reached) = (self.target.timers(&attempt), attempt.explored.reached);
        let is_read = unread_write(attempt.budget(), reached).is_none();
        if attempt.is_complete() && is_read {
            self.unanswered.remove(&kind);
            self.completed.push((raised.clone(), attempt));
            return open.raise(
                raised,
                kind != Kind::Failover || reached.leaders > 1,
                timers,
            );
        }

        if !attempt.unanswered().is_empty() {
            // Coarse steps may skip the only runs in which an operation succeeds.
            let is_decisive = matches!(kind, Kind::Failover | Kind::Exchanges | Kind::Finest)
                && (open.timeouts || timers != Timers::Visible);
            let next = open.raise(raised, false, timers);
            let is_final = next.is_none() && is_decisive;
            // The clients of a race cannot choose a node that serves them.
            if kind != Kind::Races {
                self.unanswered
                    .insert(kind, Unanswered { attempt, is_final });
            }
            return next;
        }

        let next = match attempt.explored.cut {
            None => open.raise(raised, is_read, timers),
            // More timeouts do not help clients that only write.
            Some(Cut::Unjudged) => open.raise(raised, is_read && reached.write, timers),
            Some(Cut::States | Cut::Depth(_) | Cut::Endless(_)) => None,
            _ if self.has_ended => None,
            // Such a problem puts the smaller searches in doubt too.
            _ => {
                self.completed.clear();
                self.has_ended = true;
                None
            }
        };
        self.incomplete = Some(attempt);
        next
    }

    /// Replaces the violation of a rule by its harm, if an aimed search finds one. For example, a leader that commits an
    /// entry of an earlier term may lose a committed entry.
    fn look_for_harm(&mut self) -> Result<()> {
        let violated = self.results.failed.as_ref().map(Failed::violated);
        let Some(rule) = violated.filter(|id| !HARMS.contains(id)).map(str::to_owned) else {
            return Ok(());
        };

        for series in &self.plan.aimed {
            self.begin_turn(format!("{rule} is violated; looking for the harm: "));
            let attempt = self.search(series, series.allowances.first().copied())?;
            if attempt.violated().is_some() {
                self.fail(Failed::Search(Box::new(attempt)));
                self.results.broken_rule = Some(rule);
                break;
            }
        }
        Ok(())
    }

    /// Keeps the complete searches within open bounds that no other includes, the finest and latest first.
    fn keep_largest_searches(&mut self) {
        let Results {
            searches,
            unanswered,
            sides,
            obstacle,
            ..
        } = &mut self.results;
        sides.sort_by_key(|it| {
            (
                it.explored.cut.is_some(),
                it.is_random(),
                Reverse(it.states()),
            )
        });
        *obstacle = self.target.obstacle().or(obstacle.take());

        self.completed.retain(|(_, it)| self.target.still_holds(it));
        self.completed.sort_by_key(|(raised, _)| raised.kind);
        while let Some((_, attempt)) = self.completed.pop() {
            if !searches.iter().any(|larger| attempt.is_within(larger)) {
                searches.retain(|smaller| !smaller.is_within(&attempt));
                searches.push(attempt);
            }
        }

        unanswered.extend(std::mem::take(&mut self.unanswered).into_values().rev());
        unanswered.dedup_by_key(|it| it.attempt.clients());
        unanswered.retain(|it| {
            searches
                .iter()
                .all(|done| done.clients() != it.attempt.clients())
        });
        if searches.is_empty() {
            searches.extend(self.incomplete.take());
        }
        if searches.is_empty() && !unanswered.is_empty() {
            searches.push(unanswered.remove(0).attempt);
        }
    }

    /// Looks for each condition within the bounds of the first search in which it holds.
    fn find_witnesses(&mut self) -> Result<()> {
        if self.results.failed.is_some() || self.results.obstacle.is_some() {
            return Ok(());
        }

        for condition in &self.plan.conditions {
            self.watcher.restart_clock();
            self.watcher.begin_search(format!("{condition}: "));

            let mut found = Err(Witness::never_held(condition));
            for earlier in self.results.all() {
                let mut request = earlier.request.clone();
                request.limits.states = self.plan.request.limits.states;
                if let Some(witness) =
                    self.target
                        .witness(condition, earlier, request, self.watcher)?
                {
                    found = witness.map(|it| (it, earlier.bounds().flags()));
                    break;
                }
            }
            match found {
                Ok(witness) => self.results.witnesses.push(witness),
                Err(doubt) => self.results.doubts.push(doubt),
            }
        }
        Ok(())
    }
}
