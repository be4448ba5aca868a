//! Wing-Gong-Lowe: a depth-first search that orders one call after the other, and remembers what it has tried.
//!
//! For example, `write 1` and `write 2` overlap, and then `read → 1` begins and returns:
//!
//! 1. `write 1` comes first, then `write 2`. The read is impossible in state 2, so the search goes back.
//! 2. `write 2` comes first, then `write 1`, then the read: this is an order.
//!
//! If there is an order, this search may find it without the many others that the search from left to right keeps. If
//! there is none, it has to remember everything that it tried. So it only gets a budget, and the other search
//! has the last word.
//!
//! A call can come next if it began before any of the remaining calls returned. These rules reduce the choices:
//!
//! - A call that changes nothing comes next as soon as it can. In an order that has it later, it can be moved here.
//! - If several equal calls can come next, the one that returns first does. In an order with another one here, the two
//!   can change places, because all calls between them began before the first of the two returned.
//! - A crashed call comes after equal calls that return, and never where it changes nothing. Equal crashed calls come
//!   in the order in which they began, so only their number is remembered.
//! - A branch is skipped if an earlier one reached the same state with the same calls and no more crashed ones: it can
//!   do everything that this one can.
//!
//! After Wing and Gong, *Testing and Verifying Concurrent Objects*, JPDC 17, 1993, with the memory of Lowe, *Testing
//! for Linearizability*, CCPE 29(4), 2017.

use rustc_hash::FxHashMap;

use super::automaton::{Class, StateId};
use super::configuration::{COMPARED_PER_STATE, Slots, Usages};
use super::prepared::{Outcome, Search};

/// The name of this method in reports.
pub(crate) const NAME: &str = "wing-gong-lowe";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct OrderProgress {
    /// The index of the first returning call that is not ordered yet.
    base: u32,
    state: StateId,
    /// The calls from there on that are ordered, as bits.
    placed: Slots,
}

/// A step that the search can go back to, to make another choice.
#[derive(Debug)]
struct BacktrackPoint {
    reached: OrderProgress,
    used: u32,
    /// The index of its first choice.
    choices: usize,
}

/// A call that can come next.
#[derive(Clone, Copy, Debug)]
struct NextCall {
    call: u32,
    /// Its index, counted from `base`; `None` if it crashed.
    slot: Option<u32>,
    state: StateId,
}

/// A depth-first search for an order of calls.
pub(crate) struct WingGongLowe<'s, 'a> {
    search: &'s mut Search<'a>,
    /// The calls that return, sorted by invocation.
    returning: Vec<u32>,
    /// For each class, its crashed calls, sorted by invocation.
    crashed: Vec<(Class, Vec<u32>)>,
    usages: Usages,
    /// For each progress that was reached, the last entry of `crashed_used`.
    seen: FxHashMap<OrderProgress, u32>,
    /// The crashed calls that were used to reach a progress, and the previous entry for the same progress.
    crashed_used: Vec<(u32, u32)>,
    backtrack_points: Vec<BacktrackPoint>,
    /// The remaining choices of all backtracking points.
    choices: Vec<NextCall>,
    /// The order so far: one call for each backtracking point except the first.
    order: Vec<u32>,
    /// For each class, the last step that tried it.
    tried: Vec<u64>,
    states: u64,
    /// How many sets of crashed calls were compared.
    compared: u64,
    /// The latest return that no order got past.
    stuck: usize,
}

impl<'s, 'a> WingGongLowe<'s, 'a> {
    /// Prepares the search. Returns `None` if a call is optional, or if there are several initial states.
    pub(crate) fn new(search: &'s mut Search<'a>) -> Option<Self> {
        let is_plain = |call: &u32| {
            let call = &search.calls[*call as usize];
            call.required || call.returned().is_none()
        };
        let calls = 0..u32::try_from(search.calls.len()).ok()?;
        if search.start.len() != 1 || !calls.clone().all(|call| is_plain(&call)) {
            return None;
        }

        let returns = |call: &u32| search.calls[*call as usize].returned().is_some();
        let (returning, rest): (Vec<_>, Vec<_>) = calls.partition(returns);
        let mut crashed: Vec<(Class, Vec<u32>)> = Vec::new();
        for call in rest {
            let class = search.calls[call as usize].op;
            // Crashed calls are counted by class, because it makes no difference which of three crashed `write 5` took
            // effect.
            match crashed.iter_mut().find(|(other, _)| *other == class) {
                Some((_, calls)) => calls.push(call),
                None => crashed.push((class, vec![call])),
            }
        }

        Some(Self {
            tried: vec![0; search.automaton.classes()],
            search,
            returning,
            crashed,
            usages: Usages::new(),
            seen: FxHashMap::default(),
            crashed_used: Vec::new(),
            backtrack_points: Vec::new(),
            choices: Vec::new(),
            order: Vec::new(),
            states: 0,
            compared: 0,
            stuck: 0,
        })
    }

    /// Returns how many states were looked at. Many comparisons count as one more.
    pub(crate) fn states(&self) -> u64 {
        self.states + self.compared / COMPARED_PER_STATE
    }

    /// Looks for an order, in at most `states_max` states.
    pub(crate) fn run(&mut self, states_max: u64) -> Outcome {
        let start = OrderProgress {
            base: 0,
            state: self.search.start[0],
            placed: 0,
        };
        if let Err(why) = self.enter(start, Usages::NONE) {
            return self.given_up(why);
        }

        while let Some(point) = self.backtrack_points.last() {
            if point.reached.base as usize == self.returning.len() {
                let invoked = |call: &u32| self.search.calls[*call as usize].name();
                return Outcome::Order(self.order.iter().map(invoked).collect());
            }
            // All choices of this point were tried, so go back to the one before.
            if self.choices.len() == point.choices {
                self.backtrack_points.pop();
                self.order.pop();
                continue;
            }
            let (from, used) = (point.reached, point.used);
            let Some(choice) = self.choices.pop() else {
                break;
            };
            let (reached, used) = self.place(from, used, choice);
            // The same calls led to the same state in another order, which was no success.
            if !self.is_new(reached, used) {
                continue;
            }
            if let Err(why) = self.count(states_max) {
                return self.given_up(why);
            }
            self.order.push(choice.call);
            if let Err(why) = self.enter(reached, used) {
                return self.given_up(why);
            }
        }
        Outcome::Stuck(self.stuck)
    }

    fn given_up(&self, why: String) -> Outcome {
        // Some order has all calls that returned before the latest return that blocked the search.
        let decided = self.stuck;
        Outcome::GivenUp { why, decided }
    }

    fn count(&mut self, states_max: u64) -> Result<(), String> {
        const ASK_EVERY: u64 = 256;
        self.states += 1;
        if self.states() > states_max || self.search.is_over_budget(self.states()) {
            return Err(format!(
                "the search reached its limit of {states_max} states"
            ));
        }

        if self.states % ASK_EVERY == 1 {
            // Asking the clock takes longer than looking at a state.
            if (self.search.stop)() {
                return Err("the search was stopped".to_owned());
            }
            if self.bytes() > self.search.limits.memory_bytes_max {
                return Err(format!(
                    "the search reached its limit of {} MiB of memory",
                    self.search.limits.memory_bytes_max >> 20
                ));
            }
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.search.automaton.bytes()
            + self.usages.bytes()
            + 2 * self.seen.len() * size_of::<(OrderProgress, u32)>()
            + self.crashed_used.len() * size_of::<(u32, u32)>()
            + self.backtrack_points.len() * size_of::<BacktrackPoint>()
            + self.choices.len() * size_of::<NextCall>()
    }

    /// Returns the progress after a choice.
    fn place(&mut self, from: OrderProgress, used: u32, choice: NextCall) -> (OrderProgress, u32) {
        let mut reached = OrderProgress {
            state: choice.state,
            ..from
        };
        let Some(slot) = choice.slot else {
            let class = self.search.calls[choice.call as usize].op;
            return (reached, self.usages.and(used, class));
        };
        reached.placed |= 1 << slot;
        let done = reached.placed.trailing_ones();
        reached.placed = reached.placed.checked_shr(done).unwrap_or(0);
        reached.base += done;
        (reached, used)
    }

    /// Returns whether nothing as good has been reached before, and remembers it.
    fn is_new(&mut self, reached: OrderProgress, used: u32) -> bool {
        const NONE: u32 = u32::MAX;
        let last = self.seen.entry(reached).or_insert(NONE);
        let mut entry = *last;
        while entry != NONE {
            self.compared += 1;
            let (other, before) = self.crashed_used[entry as usize];
            if self.usages.is_within(other, used) {
                return false;
            }
            entry = before;
        }
        let entry = u32::try_from(self.crashed_used.len()).expect("fewer than 2^32 fit in memory");
        self.crashed_used
            .push((used, std::mem::replace(last, entry)));
        true
    }

    /// Adds a backtracking point with all its choices, best last.
    fn enter(&mut self, reached: OrderProgress, used: u32) -> Result<(), String> {
        let first = self.choices.len();
        self.backtrack_points.push(BacktrackPoint {
            reached,
            used,
            choices: first,
        });
        let deadline = self.deadline(&reached)?;
        self.stuck = self.stuck.max(deadline);

        // The number of this step. Each backtracking point except the first was counted.
        let step = self.states + 1;
        for (slot, place) in (0..Slots::BITS).zip(reached.base as usize..self.returning.len()) {
            let call = self.returning[place];
            if self.search.calls[call as usize].invoked() > deadline {
                break;
            }
            if reached.placed & (1 << slot) != 0 {
                continue;
            }
            let class = self.search.calls[call as usize].op;
            let state = self.search.automaton.step(reached.state, class);
            self.tried[class as usize] = step;
            let Some(state) = state else { continue };
            let choice = NextCall {
                call,
                slot: Some(slot),
                state,
            };
            // A read that finds its value takes effect at once. No other choice can be better.
            if self.search.observers[class as usize] {
                self.choices.truncate(first);
                self.choices.push(choice);
                return Ok(());
            }
            self.choose(first, class, choice);
        }

        let calls = &self.search.calls;
        let returned = |choice: &NextCall| calls[choice.call as usize].returned();
        self.choices[first..].sort_by_key(|choice| std::cmp::Reverse(returned(choice)));
        let returning = self.choices.len();
        for (class, crashed) in &self.crashed {
            if self.tried[*class as usize] == step {
                continue;
            }
            let next = crashed.get(self.usages.count(used, *class));
            let next = next.filter(|call| calls[**call as usize].invoked() < deadline);
            let Some(call) = next.copied() else { continue };
            let state = self.search.automaton.step(reached.state, *class);
            if let Some(state) = state.filter(|state| *state != reached.state) {
                let slot = None;
                self.choices.push(NextCall { call, slot, state });
            }
        }

        // Crashed calls are tried last.
        self.choices[first..].rotate_left(returning - first);
        Ok(())
    }

    /// Adds a choice, or replaces an equal one that returns later.
    fn choose(&mut self, first: usize, class: Class, choice: NextCall) {
        let calls = &self.search.calls;
        let mut others = self.choices[first..].iter_mut();
        match others.find(|other| calls[other.call as usize].op == class) {
            Some(other) => {
                let returned = |call: u32| calls[call as usize].returned();
                if returned(choice.call) < returned(other.call) {
                    *other = choice;
                }
            }
            None => self.choices.push(choice),
        }
    }

    /// Returns the first return of a call that is not ordered yet.
    fn deadline(&self, reached: &OrderProgress) -> Result<usize, String> {
        let mut deadline = usize::MAX;
        for (slot, call) in self.returning[reached.base as usize..].iter().enumerate() {
            let call = &self.search.calls[*call as usize];
            // Calls are sorted by invocation, so all that follow return after the deadline as well.
            if call.invoked() > deadline {
                break;
            }
            let slot = u32::try_from(slot).unwrap_or(u32::MAX);
            if slot >= Slots::BITS {
                return Err(format!(
                    "an operation is in flight while more than {} others begin",
                    Slots::BITS
                ));
            }
            if reached.placed & (1 << slot) == 0 {
                deadline = deadline.min(call.returned().unwrap_or(usize::MAX));
            }
        }
        Ok(deadline)
    }
}
