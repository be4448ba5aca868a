//! A series of searches, each with one bound higher than the last.
//!
//! For example, a Raft needs one timeout to elect its first node, and stores its log. It then has these series:
//!
//! | series | first bounds | finds |
//! |---|---|---|
//! | turns | the first node leads, and two nodes take two turns with a bare majority | mistakes that need three leaders |
//! | failover | the first node leads, the second may time out too, exchanges with a bare majority | mistakes in a change of leader |
//! | crash | one turn, and a restart | what is not stored |
//! | exchanges | one timeout, one active node, one exchange that breaks off | mistakes in first elections and partial writes |
//! | packets | the same, packet by packet | races within an exchange |

use tribunal_exploration::{Atomicity, Budget, Programs, SearchOptions, Timeouts};
use tribunal_histories::NodeId;

use crate::explore::ExploreRequest;

const TIMEOUTS_MAX: usize = 8;

/// The number of exchanges that break off on a path. Each multiplies the states.
const BREAKS: u8 = 1;

/// With fixed bounds, such a search gets this many times the states of the one with whole exchanges, or this many states.
const BROKEN_FACTOR: usize = 2;
const BROKEN_STATES_MIN: usize = 1_000;

/// If operations do not succeed with this many timeouts, more nodes become active first.
const TIMEOUTS_TO_ANSWER: usize = 3;

/// The fewest nodes among which a majority can replace a leader.
const FAILOVER_NODES: usize = 3;

/// The number of leaders, one after another, that the classic mistakes need.
const TERMS: usize = 3;

/// The operations of each client.
pub type Clients = Vec<Vec<String>>;

#[derive(Clone, Copy)]
enum Bound {
    Actors,
    Timeouts,
    Clients,
    Waits,
    Breaks,
}

/// The kinds of series, as in the [module](self).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Turns,
    Failover,
    Crash,
    /// Exchanges, packets, or the user's own grain.
    Plain,
    /// One search, whose bounds are not raised.
    Single,
}

/// The timers that the nodes have shown so far.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Timers {
    /// There are none.
    None,
    /// No timeout had a visible effect.
    Silent,
    /// Some timeout had one.
    Visible,
}

/// The facts about a subject that a first run has shown.
#[derive(Clone, Debug, Default)]
pub struct Opening {
    /// The node that a first election makes leader, and the steps of that election.
    pub election: Option<(NodeId, Vec<String>)>,
    /// The timeouts before the first write.
    pub election_timeouts: usize,
    /// The timeouts that a write needs.
    pub operation_timeouts: usize,
    /// True if a node has written to its disk.
    pub stores: bool,
}

/// The user's search, and the bounds that it leaves open.
pub struct OpenBounds {
    /// The search with the user's bounds and limits.
    pub request: ExploreRequest,
    /// Its options.
    pub options: SearchOptions,
    /// The clients of larger and larger searches.
    pub clients: Vec<Clients>,
    /// The same for turns. A client waits for its answer, so each operation has a client of its own.
    pub clients_of_turns: Vec<Clients>,
    /// The number of exchanges that may break off, if the user has set it.
    pub breaks: Option<u8>,
    /// True if the number of timeouts is open.
    pub timeouts: bool,
    /// True if the grain is open.
    pub grain: bool,
    /// True if the number of crashes is open.
    pub crashes: bool,
    /// True if nodes have clocks, so that time can pass without a timeout.
    pub waits: bool,
    /// One more search, with fixed bounds.
    pub single: Option<Budget>,
}

/// The next search of a series.
#[derive(Clone)]
pub struct Series {
    /// Its place among all series. The finest comes last.
    pub(super) index: usize,
    pub(super) kind: Kind,
    /// The bounds that are the same in all its searches.
    fixed: Budget,
    /// Its own limit of states, if the verdict does not need it to be complete.
    states_max: Option<usize>,
    /// The number of times that each [`Bound`] was raised.
    raised: [usize; 5],
    /// The timeouts that it reaches before it raises anything else.
    timeouts_first: usize,
    successes: usize,
    needs_timeouts: bool,
}

impl Series {
    /// Returns its share of the time.
    pub(super) fn weight(&self) -> u32 {
        match self.kind {
            Kind::Turns => 6,
            Kind::Failover => 4,
            Kind::Crash => 2,
            Kind::Plain | Kind::Single => 1,
        }
    }

    fn has_turns(&self) -> bool {
        matches!(self.kind, Kind::Turns | Kind::Crash)
    }
}

impl OpenBounds {
    /// Returns whether there is more than one search.
    pub fn are_any(&self) -> bool {
        self.timeouts || self.clients.len() > 1
    }

    fn given(&self) -> &Budget {
        &self.request.budget
    }

    fn are_actors_open(&self) -> bool {
        self.are_any() && self.given().actors.is_none()
    }

    /// Returns the first search of each series.
    pub(super) fn series(&self, opening: Option<&Opening>) -> Vec<Series> {
        let timeouts = opening.map_or(0, |it| it.election_timeouts + it.operation_timeouts);
        let breaks = if self.are_any() { BREAKS } else { 0 };
        let finest = Series {
            index: 0,
            kind: Kind::Plain,
            fixed: self.given().clone(),
            states_max: None,
            raised: [0, timeouts, 0, 0, breaks.into()],
            timeouts_first: 0,
            successes: 0,
            needs_timeouts: timeouts > 0,
        };

        let mut all = vec![finest.clone()];
        if self.grain && self.are_any() && self.request.nodes > 1 {
            all[0].fixed.grain = Atomicity::Exchanges;
            all.push(finest.clone());
        }
        if let Some(opening) = opening {
            let coarse = [
                self.turns(&finest, opening),
                self.failover(&all[0], opening),
                self.crash(&finest, opening),
            ];
            all.splice(..0, coarse.into_iter().flatten());
        }
        all.extend(self.single.clone().map(|fixed| Series {
            kind: Kind::Single,
            fixed,
            ..finest
        }));

        let numbered = (0..).zip(all);
        Vec::from_iter(numbered.map(|(index, series)| Series { index, ..series }))
    }

    /// Returns whether the bounds allow this many leaders.
    fn allow_leaders(&self, terms: usize) -> bool {
        self.request.nodes >= FAILOVER_NODES
            && self.given().term.is_none_or(|term| term >= terms as u64)
    }

    /// Returns the number of peers that make a bare majority, unless the user has set one.
    fn contacts(&self) -> Option<u8> {
        let majority = u8::try_from(self.request.nodes / 2).ok();
        self.given().contacts.or(majority)
    }

    /// Returns a series of turns between two nodes, if the grain is open.
    fn of_turns(&self, kind: Kind, finest: &Series, timeouts: usize) -> Option<Series> {
        self.grain.then(|| Series {
            kind,
            fixed: Budget {
                grain: Atomicity::Exchanges,
                contacts: self.contacts(),
                ..self.given().clone()
            },
            raised: [1, timeouts, 0, 0, 0],
            ..finest.clone()
        })
    }

    fn turns(&self, finest: &Series, opening: &Opening) -> Option<Series> {
        let mut series = self.of_turns(Kind::Turns, finest, TERMS + opening.operation_timeouts)?;
        if let Some((leader, steps)) = &opening.election {
            series.fixed.begin.clone_from(steps);
            series.raised[Bound::Actors as usize] = leader.index().max(1);
            series.raised[Bound::Timeouts as usize] -= 1;
        }
        self.allow_leaders(TERMS).then_some(series)
    }

    /// Returns the series after the election, if the bounds allow a second leader.
    fn failover(&self, coarsest: &Series, opening: &Opening) -> Option<Series> {
        let (leader, steps) = opening.election.as_ref()?;
        if !self.allow_leaders(2) || !self.are_actors_open() {
            return None;
        }

        let mut series = Series {
            kind: Kind::Failover,
            // A write, an election, and a read.
            timeouts_first: opening.election_timeouts.max(1) + 2 * opening.operation_timeouts,
            ..coarsest.clone()
        };
        series.fixed.begin.clone_from(steps);
        if series.fixed.grain == Atomicity::Exchanges {
            series.fixed.contacts = self.contacts();
        }
        series.raised[Bound::Actors as usize] = leader.index().max(1);
        series.raised[Bound::Breaks as usize] = 0;
        Some(series)
    }

    fn crash(&self, finest: &Series, opening: &Opening) -> Option<Series> {
        let mut series = self.of_turns(Kind::Crash, finest, 1 + opening.operation_timeouts)?;
        series.raised[Bound::Actors as usize] =
            opening.election.as_ref().map_or(0, |it| it.0.index());
        series.fixed.crashes = 1;
        series.fixed.crash_within_steps = !self.waits;
        (self.crashes && opening.stores).then_some(series)
    }

    /// Returns the search with a broken exchange that follows a complete one of this size, if the bounds are fixed.
    pub(super) fn break_off(&self, whole: &Series, states: usize) -> Option<Series> {
        let mut broken = whole.clone();
        broken.raised[Bound::Breaks as usize] = BREAKS.into();
        broken.states_max = Some(BROKEN_STATES_MIN.max(BROKEN_FACTOR * states));

        let is_wanted = self.breaks.is_none() && whole.fixed.grain.can_break_off();
        (is_wanted && whole.states_max.is_none() && !self.are_any()).then_some(broken)
    }

    fn clients_of(&self, series: &Series) -> &[Clients] {
        match series.kind {
            Kind::Turns => &self.clients_of_turns,
            _ => &self.clients,
        }
    }

    /// Returns the next search of a series.
    pub(super) fn search(&self, series: &Series) -> ExploreRequest {
        let [actors, timeouts, clients, waits, breaks] = series.raised;
        let mut request = self.request.clone();
        request.budget = series.fixed.clone();
        request.limits.states = request.limits.states.or(series.states_max);
        request.budget.breaks = self.breaks.unwrap_or(breaks as u8);
        request.budget.turns |= series.has_turns();
        if series.kind == Kind::Single {
            return request;
        }

        let budget = &mut request.budget;
        budget.operations = self.clients_of(series)[clients].clone();
        if self.are_actors_open() {
            budget.actors = Some(1 + actors).filter(|count| *count < self.request.nodes);
        }
        if self.timeouts {
            budget.timeouts = Timeouts::of(timeouts as u8);
            let waits = (waits > 0).then(|| (Programs::WAIT.to_owned(), Some(waits as u8)));
            budget.timeouts.named.extend(waits);
        }
        request
    }

    /// Returns the series after a search that visited every state, unless all its bounds are at their limits.
    pub(super) fn raise(
        &self,
        mut series: Series,
        has_succeeded: bool,
        timers: Timers,
    ) -> Option<Series> {
        use Bound::{Actors, Breaks, Clients, Timeouts, Waits};

        let [actors, timeouts, clients, waits, breaks] = series.raised;
        let client_sets = self.clients_of(&series).len();
        let can_raise = |bound: &&Bound| match bound {
            Actors => self.are_actors_open() && actors + 1 < self.request.nodes,
            Timeouts if timers == Timers::Visible => self.timeouts && timeouts < TIMEOUTS_MAX,
            Timeouts => self.timeouts && timeouts == 0 && timers == Timers::Silent,
            Clients => clients + 1 < client_sets,
            Waits => self.waits && self.timeouts && timeouts > 0 && waits == 0,
            Breaks => self.breaks.is_none() && breaks < BREAKS.into(),
        };

        series.needs_timeouts |= !has_succeeded && timers == Timers::Visible;
        let is_early = timeouts < series.timeouts_first;
        let order: &[Bound] = match (series.kind, has_succeeded, series.needs_timeouts) {
            (Kind::Single, ..) => return None,
            _ if is_early => &[Timeouts],
            (_, false, true) if timeouts < TIMEOUTS_TO_ANSWER => &[Timeouts, Actors],
            (_, false, _) => &[Actors, Timeouts],
            (Kind::Turns, ..) => &[Timeouts, Clients, Actors, Timeouts, Clients, Breaks],
            (Kind::Failover, ..) => &[Timeouts, Clients, Actors, Waits],
            (Kind::Crash, ..) => &[Timeouts, Actors, Breaks, Clients],
            (Kind::Plain, true, true) => &[Actors, Timeouts, Waits, Timeouts, Actors, Clients],
            (Kind::Plain, true, false) => &[Actors, Clients, Actors, Timeouts, Waits],
        };

        let turn = if has_succeeded { series.successes } else { 0 };
        let mut bounds = order.iter().cycle().skip(turn).take(order.len());
        series.raised[*bounds.find(can_raise)? as usize] += 1;
        series.successes += usize::from(has_succeeded && !is_early);
        Some(series)
    }
}
