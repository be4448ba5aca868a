//! Chooses the series of a user's code. Each search of a series has one bound higher than the last.
//!
//! For example, a Raft needs one timeout to elect its first node, and stores its log. It then has these series:
//!
//! | series | first bounds | finds |
//! |---|---|---|
//! | races | two writers, each at a node of its own, packet by packet; only if no first leader is known | mistakes between rival proposers |
//! | crash | the first node leads, a node crashes and restarts, and the second takes a turn | what is not stored |
//! | turns | the first node leads, and two nodes take two turns with a bare majority | mistakes that need three leaders |
//! | failover | the first node leads, the second may time out too, exchanges with a bare majority | mistakes in a change of leader |
//! | exchanges | one timeout, one active node, one exchange that breaks off | mistakes in first elections and partial writes |
//! | packets | the same, packet by packet | races within an exchange |

use tribunal_exploration::{Asked, Atomicity, Budget, Programs, SearchOptions, Timeouts};
use tribunal_histories::NodeId;

use super::{Growth, Series};
use crate::explore::ExploreRequest;

const TIMEOUTS_MAX: usize = 8;

/// The number of exchanges that break off on a path. Each multiplies the states.
const BREAKS: u8 = 1;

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

/// The kinds of series, as in the [module](self). They take their turns in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Races,
    Crash,
    Turns,
    Failover,
    Exchanges,
    /// Packets, or the user's own grain.
    Finest,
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
}

/// The user's search, and the bounds that it leaves open.
#[derive(Clone)]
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
    /// The way in which the code completes its first write. Without it, there are no series of several leaders.
    pub opening: Option<Opening>,
    /// The allowance of a series in each round.
    pub allowances: Vec<usize>,
    /// True if it is multiplied by the weight of the series, because work is too dear to give all the same.
    pub is_weighted: bool,
}

/// The bounds of the next search of a series.
#[derive(Clone, Debug)]
pub struct Raised {
    pub(super) kind: Kind,
    /// The bounds that are the same in all its searches.
    fixed: Budget,
    /// The number of times that each [`Bound`] was raised.
    raised: [usize; 5],
    /// The timeouts that it reaches before it raises anything else.
    timeouts_first: usize,
    successes: usize,
    needs_timeouts: bool,
}

impl Kind {
    /// Returns its share of the work.
    fn weight(self) -> usize {
        match self {
            Self::Races => 10,
            Self::Turns => 4,
            Self::Failover | Self::Crash => 3,
            Self::Exchanges | Self::Finest | Self::Single => 1,
        }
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

    /// Returns the first search of each series but that of a crash, in the order of their kinds.
    pub(super) fn series(&self) -> Vec<Series> {
        let finest = self.finest();
        let single = self.single.clone().map(|fixed| Raised {
            kind: Kind::Single,
            fixed,
            ..finest.clone()
        });
        let all = [
            self.races(),
            self.turns(),
            self.failover(),
            self.exchanges(),
            Some(finest),
            single,
        ];
        Vec::from_iter(all.into_iter().flatten().map(|it| self.series_of(it)))
    }

    /// Returns the series with these bounds.
    pub(super) fn series_of(&self, raised: Raised) -> Series {
        let weight = if self.is_weighted {
            raised.kind.weight()
        } else {
            1
        };
        Series {
            allowances: Vec::from_iter(self.allowances.iter().map(|it| it * weight)),
            growth: Growth::Raised(raised.clone()),
            ..Series::main(self.search(&raised), self.options.clone())
        }
    }

    fn finest(&self) -> Raised {
        let opening = self.opening.as_ref();
        let timeouts = opening.map_or(0, |it| it.election_timeouts + it.operation_timeouts);
        Raised {
            kind: Kind::Finest,
            fixed: self.given().clone(),
            raised: [0, timeouts, 0, 0, BREAKS.into()],
            timeouts_first: 0,
            successes: 0,
            needs_timeouts: timeouts > 0,
        }
    }

    fn exchanges(&self) -> Option<Raised> {
        let mut series = Raised {
            kind: Kind::Exchanges,
            ..self.finest()
        };
        series.fixed.grain = Atomicity::Exchanges;
        (self.grain && self.request.nodes > 1).then_some(series)
    }

    fn coarsest(&self) -> Raised {
        self.exchanges().unwrap_or_else(|| self.finest())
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

    /// Returns a series of turns with this many timeouts, if the grain is open. If the code elects a leader and may have
    /// another, the series begins after that election, which is one of the timeouts.
    fn of_turns(&self, kind: Kind, actors: usize, timeouts: usize) -> Option<Raised> {
        let opening = self.opening.as_ref().filter(|_| self.grain)?;
        let mut series = Raised {
            kind,
            fixed: Budget {
                grain: Atomicity::Exchanges,
                turns: true,
                contacts: self.contacts(),
                ..self.given().clone()
            },
            raised: [actors - 1, timeouts + opening.operation_timeouts, 0, 0, 0],
            ..self.finest()
        };

        if let Some((leader, steps)) = &opening.election {
            series.raised[Bound::Actors as usize] = leader.index();
            if self.allow_leaders(2) {
                series.fixed.begin.clone_from(steps);
                series.raised[Bound::Actors as usize] = leader.index().max(1);
                series.raised[Bound::Timeouts as usize] =
                    (timeouts - 1).max(1) + opening.operation_timeouts;
            }
        }
        Some(series)
    }

    fn turns(&self) -> Option<Raised> {
        self.of_turns(Kind::Turns, 2, TERMS)
            .filter(|_| self.allow_leaders(TERMS))
    }

    /// Returns the series after the election, if the bounds allow a second leader.
    fn failover(&self) -> Option<Raised> {
        let opening = self.opening.as_ref()?;
        let (leader, steps) = opening.election.as_ref()?;
        if !self.allow_leaders(2) || !self.are_actors_open() {
            return None;
        }

        let mut series = Raised {
            kind: Kind::Failover,
            // A write, an election, and a read.
            timeouts_first: opening.election_timeouts.max(1) + 2 * opening.operation_timeouts,
            ..self.coarsest()
        };
        series.fixed.begin.clone_from(steps);
        if series.fixed.grain == Atomicity::Exchanges {
            series.fixed.contacts = self.contacts();
        }
        series.raised[Bound::Actors as usize] = leader.index().max(1);
        series.raised[Bound::Breaks as usize] = 0;
        Some(series)
    }

    /// Returns the series in which two nodes compete from the start. With an election, it would not get beyond that.
    fn races(&self) -> Option<Raised> {
        let opening = self.opening.as_ref().filter(|it| it.election.is_none())?;
        let mut series = Raised {
            kind: Kind::Races,
            ..self.finest()
        };
        series.fixed.asked = Asked::Own;
        series.raised[Bound::Actors as usize] = 1;
        series.raised[Bound::Clients as usize] = 1;

        let has_two_writers = self.clients_of_turns.len() > 1 && self.are_actors_open();
        (self.grain && has_two_writers && self.allow_leaders(2) && opening.election_timeouts == 0)
            .then_some(series)
    }

    /// Returns whether the bounds are chosen to reach a second leader.
    pub(super) fn expects_failover(&self) -> bool {
        self.failover().is_some()
    }

    /// Returns the series for code that stores something, unless the user has said what happens in a search.
    pub(super) fn crash(&self) -> Option<Series> {
        let mut series = self.of_turns(Kind::Crash, 1, 1).unwrap_or_else(|| {
            let mut series = Raised {
                kind: Kind::Crash,
                ..self.coarsest()
            };
            series.raised[Bound::Breaks as usize] = 0;
            series
        });
        series.fixed.crashes = 1;
        series.fixed.crash_within_steps = !self.waits;
        (self.crashes && self.timeouts).then(|| self.series_of(series))
    }

    fn clients_of(&self, series: &Raised) -> &[Clients] {
        match series.kind {
            Kind::Turns | Kind::Races => &self.clients_of_turns,
            _ => &self.clients,
        }
    }

    /// Returns the next search of a series.
    fn search(&self, series: &Raised) -> ExploreRequest {
        let [actors, timeouts, clients, waits, breaks] = series.raised;
        let mut request = self.request.clone();
        request.budget = series.fixed.clone();
        request.budget.breaks = self.breaks.unwrap_or(breaks as u8);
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
        mut series: Raised,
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
            Breaks => {
                self.breaks.is_none()
                    && breaks < BREAKS.into()
                    && series.fixed.grain.can_break_off()
            }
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
            (Kind::Races, ..) => &[Timeouts, Timeouts, Clients],
            (Kind::Crash, ..) => &[Timeouts, Actors, Breaks, Clients],
            (_, true, true) => &[Actors, Timeouts, Waits, Timeouts, Actors, Clients],
            (_, true, false) => &[Actors, Clients, Actors, Timeouts, Waits],
        };

        let turn = if has_succeeded { series.successes } else { 0 };
        let mut bounds = order.iter().cycle().skip(turn).take(order.len());
        series.raised[*bounds.find(can_raise)? as usize] += 1;
        series.successes += usize::from(has_succeeded && !is_early);
        Some(self.series_of(series))
    }
}
