//! A series of searches of a program, each with one bound higher than the last.
//!
//! For example, a Raft needs one timeout to elect n0. It then has three series:
//!
//! | series | first bounds | finds |
//! |---|---|---|
//! | after the election | n0 leads, n1 may time out too, exchanges with a bare majority | mistakes in a change of leader |
//! | exchanges | one timeout, one active node, one exchange that breaks off | mistakes in first elections and partial writes |
//! | single packets | the same | races within an exchange |

use tribunal_audit::maelstrom::explore::{Opening, Operations, SILENT, Statistics};
use tribunal_exploration::{Atomicity, Budget, Programs, Strategy, Timeouts};
use tribunal_simulator::explore::ExploreRequest;

use super::super::flags::operations_of;
use crate::cli::Resolved;

const TIMEOUTS_MAX: usize = 8;

/// The number of exchanges that break off on a path. Each multiplies the executions.
const BREAKS: u8 = 1;

/// With fixed bounds, such a search gets this many times the states of the one with whole exchanges, or this many states.
const BROKEN_FACTOR: usize = 2;
const BROKEN_STATES_MIN: usize = 1_000;

/// If operations do not succeed with this many timeouts, more nodes become active first.
const TIMEOUTS_TO_ANSWER: usize = 3;

/// The series after the election gets this many times the time of another.
const FAILOVER_WEIGHT: u32 = 6;

#[derive(Clone, Copy)]
enum Bound {
    Actors,
    Timeouts,
    Clients,
    Waits,
}

/// The bounds that the user has left open.
pub(super) struct OpenBounds {
    given: Budget,
    nodes: usize,
    /// The clients of larger and larger searches.
    clients: Vec<Vec<Vec<String>>>,
    pub(super) timeouts: bool,
    actors: bool,
    grain: bool,
    /// The value of `--breaks`.
    breaks: Option<u8>,
}

/// The next search of a series.
#[derive(Clone, Default)]
pub(super) struct Series {
    /// Its place among all series. The finest comes last.
    pub(super) index: usize,
    pub(super) weight: u32,
    /// The bounds that are the same in all its searches.
    fixed: Budget,
    /// The most exchanges that break off on a path.
    pub(super) breaks: u8,
    /// Its own limit of states, if the verdict does not need it to be complete.
    pub(super) states_max: Option<usize>,
    /// The number of times that each [`Bound`] was raised.
    raised: [usize; 4],
    /// The timeouts that it reaches before it raises anything else.
    timeouts_first: usize,
    successes: usize,
    needs_timeouts: bool,
    /// True if it begins after an election, and is to reach a second leader.
    pub(super) is_failover: bool,
}

/// Returns whether any timeout had a visible effect.
pub(super) fn has_timers(statistics: &Statistics) -> bool {
    statistics.timers.iter().any(|name| name != SILENT)
}

impl OpenBounds {
    pub(super) fn new(
        request: &ExploreRequest,
        breaks: Option<u8>,
        workload: &str,
        resolved: &Resolved,
    ) -> Self {
        let mut clients = vec![request.budget.operations.clone()];
        if request.budget.operations.is_empty() {
            let defaults = Operations::of(workload).defaults.iter();
            clients = defaults
                .map(|clients| clients.iter().map(|it| operations_of(it)).collect())
                .collect();
        }

        // Random walks never end, so they get the largest clients and the usual timeouts at once.
        let is_walk = matches!(request.strategy, Strategy::RandomWalks { .. });
        if is_walk {
            clients.drain(..clients.len() - 1);
        }

        let timeouts = resolved.is_default("timeouts") && !is_walk;
        let deepens = timeouts || clients.len() > 1;
        Self {
            given: request.budget.clone(),
            nodes: request.nodes,
            clients,
            breaks,
            timeouts,
            actors: deepens && request.budget.actors.is_none(),
            grain: deepens && resolved.is_default("grain") && request.nodes > 1,
        }
    }

    /// Returns whether there is more than one search.
    pub(super) fn are_any(&self) -> bool {
        self.timeouts || self.clients.len() > 1
    }

    /// Returns the first search of each series.
    pub(super) fn series(&self, opening: Option<Opening>) -> Vec<Series> {
        let timeouts = opening.map_or(0, |it| it.election_timeouts + it.operation_timeouts);
        let finest = Series {
            weight: 1,
            breaks: self
                .breaks
                .unwrap_or(if self.are_any() { BREAKS } else { 0 }),
            fixed: self.given.clone(),
            raised: [0, timeouts, 0, 0],
            needs_timeouts: timeouts > 0,
            ..Series::default()
        };

        let mut all = vec![finest.clone()];
        if self.grain {
            all[0].fixed.grain = Atomicity::Exchanges;
            all.push(finest);
        }
        let failover = opening.and_then(|opening| self.failover(&all[0], opening));
        all.splice(..0, failover);
        (0..)
            .zip(all)
            .map(|(index, series)| Series { index, ..series })
            .collect()
    }

    /// Returns the series after the election, if the bounds allow a second leader.
    fn failover(&self, coarsest: &Series, opening: Opening) -> Option<Series> {
        let leader = opening.leader()?;
        if self.nodes < 3
            || !self.actors
            || !self.given.begin.is_empty()
            || self.given.term.is_some_and(|term| term < 2)
        {
            return None;
        }

        let mut fixed = Budget {
            begin: opening.election(),
            ..coarsest.fixed.clone()
        };
        if fixed.grain == Atomicity::Exchanges {
            fixed.contacts = fixed.contacts.or(u8::try_from(self.nodes / 2).ok());
        }
        let mut raised = coarsest.raised;
        raised[Bound::Actors as usize] = leader.index().max(1);

        Some(Series {
            weight: FAILOVER_WEIGHT,
            breaks: self.breaks.unwrap_or(0),
            fixed,
            raised,
            // A write, an election, and a read.
            timeouts_first: opening.election_timeouts.max(1) + 2 * opening.operation_timeouts,
            is_failover: true,
            ..coarsest.clone()
        })
    }

    /// Returns the search with a broken exchange that follows a complete one of this size, if the bounds are fixed.
    pub(super) fn break_off(&self, whole: &Series, states: usize) -> Option<Series> {
        let is_wanted =
            self.breaks.is_none() && whole.breaks == 0 && whole.fixed.grain.can_break_off();
        (is_wanted && !self.are_any()).then(|| Series {
            breaks: BREAKS,
            states_max: Some(BROKEN_STATES_MIN.max(BROKEN_FACTOR * states)),
            ..whole.clone()
        })
    }

    /// Returns the bounds of the next search of a series.
    pub(super) fn budget(&self, series: &Series) -> Budget {
        let [actors, timeouts, clients, waits] = series.raised;
        let mut budget = Budget {
            operations: self.clients[clients].clone(),
            ..series.fixed.clone()
        };
        if self.actors {
            budget.actors = Some(1 + actors).filter(|count| *count < self.nodes);
        }
        if self.timeouts {
            budget.timeouts = Timeouts::of(timeouts as u8);
            if waits > 0 {
                budget
                    .timeouts
                    .named
                    .push((Programs::WAIT.to_owned(), Some(waits as u8)));
            }
        }
        budget
    }

    /// Returns the series after a search that visited every state, unless all its bounds are at their limits.
    pub(super) fn raise(
        &self,
        mut series: Series,
        has_succeeded: bool,
        statistics: &Statistics,
    ) -> Option<Series> {
        use Bound::{Actors, Clients, Timeouts, Waits};

        let has_timers = has_timers(statistics);
        let [actors, timeouts, clients, waits] = series.raised;
        let can_raise = |bound: &&Bound| match bound {
            Actors => self.actors && actors + 1 < self.nodes,
            Timeouts if has_timers => self.timeouts && timeouts < TIMEOUTS_MAX,
            Timeouts => self.timeouts && timeouts == 0 && !statistics.timers.is_empty(),
            Clients => clients + 1 < self.clients.len(),
            Waits => self.timeouts && timeouts > 0 && waits == 0,
        };

        series.needs_timeouts |= !has_succeeded && has_timers;
        let is_early = timeouts < series.timeouts_first;
        let order: &[Bound] = match (has_succeeded, series.needs_timeouts) {
            _ if is_early => &[Timeouts],
            (false, true) if timeouts < TIMEOUTS_TO_ANSWER => &[Timeouts, Actors],
            (false, _) => &[Actors, Timeouts],
            _ if series.is_failover => &[Timeouts, Clients, Actors, Waits],
            (true, true) => &[Actors, Timeouts, Waits, Timeouts, Actors, Clients],
            (true, false) => &[Actors, Clients, Actors, Timeouts, Waits],
        };

        let turn = if has_succeeded { series.successes } else { 0 };
        let bound = order
            .iter()
            .cycle()
            .skip(turn)
            .take(order.len())
            .find(can_raise)?;
        series.raised[*bound as usize] += 1;
        series.successes += usize::from(has_succeeded && !is_early);
        Some(series)
    }
}
