//! Finds minimal cores: the few operations that already have no legal order. See [`Core`] for the meaning of minimal.
//!
//! For example, 400 operations have no order, and the search was stuck at event 212:
//!
//! 1. The prefix up to event 208 has no order either, and that up to event 207 has one. So the core is in the first 208
//!    events.
//! 2. Half of these operations are set *free*: they may take effect or not, with any result. There still is no order,
//!    so they are not needed. That goes on with smaller parts, as in delta debugging.
//! 3. Three operations are left: `write 1`, `write 2` and `read → 1`. Brute force tries all their orders and confirms
//!    that none is legal.

use tribunal_histories::{History, Value};

use super::brute_force::{EveryOrder, try_every_order};
use crate::linearizability::exact::{Found, Outcome, search, search_from_any};
use crate::linearizability::methods::NONTRIVIAL;
use crate::linearizability::monitors::bounds;
use crate::linearizability::partition::known_at;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};
use crate::request::{Limits, Stop};
use crate::verdict::Core;

/// The most work of each search for a core: this much, or so much for each event. If one reaches this limit, the core is
/// not known to be minimal.
const WORK: u64 = 400_000;
const WORK_PER_EVENT: u64 = 25;

/// The most work of all searches together, in units of that limit. The passes of the bounds get as much again.
const SEARCHES_MAX: u64 = 12;

/// In a long history, a search that reaches its limit counts this many times. The next ones mostly reach it too.
const GIVEN_UP_WEIGHT: u64 = 6;

/// How many of the last calls are tried first, on their own.
const WINDOW_FIRST: usize = 64;

/// The most steps of the brute force that confirms a core.
const BRUTE_FORCE_STEPS_MAX: usize = 1_000_000;

/// Below this many calls, a core gets all of these steps.
const BRUTE_FORCE_CALLS: usize = 50;

type Searcher = fn(&AnyModel, Calls<AnyOp>, Limits, u64, Stop<'_>) -> Found;

/// Finds the core of a partition that has no linearization.
pub(crate) struct Minimizer<'a> {
    model: &'a AnyModel,
    history: &'a History,
    limits: Limits,
    stop: Stop<'a>,
    /// The most work of one search, and the work that is left for all searches and for all passes of the bounds.
    work_max: u64,
    searches_left: u64,
    bounds_left: u64,
    /// True if the calls violate a bound. Then bounds are asked first, and one search that gives up is the last.
    by_bounds: bool,
    /// False once the object has turned out to have too many states for a search from all of them.
    has_windows: bool,
    /// False once a search has reached its limit.
    minimal: bool,
    /// How many configurations were looked at.
    pub(crate) states: u64,
}

/// A prefix of a history that has no legal order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Prefix {
    /// The position of its last event.
    pub(crate) end: usize,
    /// True if every shorter one is known to have a legal order.
    pub(crate) is_earliest: bool,
}

/// A core that has a legal order after all: either the search or the brute force is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Disagreement(pub(crate) Core);

impl<'a> Minimizer<'a> {
    pub(crate) fn new(
        model: &'a AnyModel,
        history: &'a History,
        limits: Limits,
        stop: Stop<'a>,
    ) -> Self {
        // A small core is easier to read, but not worth more work than this.
        let work_max = WORK.max(WORK_PER_EVENT * history.len() as u64);
        Self {
            model,
            history,
            limits,
            work_max,
            searches_left: SEARCHES_MAX * work_max,
            bounds_left: SEARCHES_MAX * work_max,
            stop,
            by_bounds: false,
            has_windows: true,
            minimal: true,
            states: 0,
        }
    }

    /// Returns the position at which the search finds no order of these calls. Returns `None` if there is an order, or
    /// at the limit.
    pub(crate) fn stuck(&mut self, calls: &Calls<AnyOp>) -> Option<usize> {
        match self.search(search, calls.clone()) {
            Some(Outcome::Stuck(position)) => Some(position),
            _ => None,
        }
    }

    /// Notes that the calls violate a bound.
    pub(crate) fn use_bounds(&mut self, may_search: bool) {
        self.by_bounds = true;
        if !may_search {
            self.searches_left = 0;
        }
    }

    /// Runs a search. Returns `None` if it gives up, or if no work is left for it.
    fn search(&mut self, search: Searcher, calls: Calls<AnyOp>) -> Option<Outcome> {
        if self.searches_left == 0 {
            return None;
        }
        let found = search(self.model, calls, self.limits, self.work_max, self.stop);
        self.states += found.states;

        let has_given_up = matches!(found.outcome, Outcome::GivenUp { .. });
        let mut work = found.work;
        if has_given_up {
            work += (GIVEN_UP_WEIGHT - 1) * work.saturating_sub(WORK);
        }
        self.searches_left = self.searches_left.saturating_sub(work);
        (!has_given_up).then_some(found.outcome)
    }

    /// Returns the earliest prefix without a legal order, given the return at which the search found none.
    ///
    /// Operations in flight at the end of a prefix have not returned yet. So that prefix may have an order after all,
    /// although the search, which knew their results, found none. And a search that is not exact may have noticed the
    /// failure late.
    pub(crate) fn earliest(
        &mut self,
        calls: &Calls<AnyOp>,
        stuck: usize,
        is_exact: bool,
    ) -> Prefix {
        // Whether this search reaches a limit is reported separately from the later ones.
        let minimal = std::mem::replace(&mut self.minimal, true);
        let end = self.earliest_end(calls, stuck, is_exact);
        let is_earliest = std::mem::replace(&mut self.minimal, minimal);
        Prefix { end, is_earliest }
    }

    fn earliest_end(&mut self, calls: &Calls<AnyOp>, stuck: usize, is_exact: bool) -> usize {
        let returns = calls.as_slice().iter().filter_map(Call::returned);
        let mut returns: Vec<_> = returns.collect();
        returns.sort_unstable();
        let Some(mut last) = returns.len().checked_sub(1) else {
            return stuck;
        };

        // There is an order up to the return `none`, and none up to the return `last`. Strides narrow this down.
        let mut none = 0;
        let mut ask = returns
            .partition_point(|returned| *returned < stuck)
            .min(last);
        let mut stride = 1;
        while none < last {
            if self.is_impossible(&self.prefix(calls, returns[ask])) {
                last = ask;
                // An exact search failed here and found an order before, so no shorter prefix fails.
                if is_exact && returns[ask] == stuck {
                    break;
                }
                ask = last.saturating_sub(stride).max(none);
            } else {
                none = ask + 1;
                ask = (ask + stride).min(last);
            }
            if ask == last {
                ask = none + (last - none) / 2;
            }

            stride *= 2;
        }
        returns[last]
    }

    /// Returns the core of these calls, which have no legal order at the end of the prefix. If there are suspects, by
    /// the positions of their invocations, all other calls are free from the beginning.
    pub(crate) fn core(
        &mut self,
        key: &Value,
        calls: &Calls<AnyOp>,
        prefix: Prefix,
        is_suspect: &dyn Fn(usize) -> bool,
    ) -> Result<Core, Disagreement> {
        let Prefix { end, is_earliest } = prefix;
        let calls = self.prefix(calls, end);
        let calls = calls.map(|call| call.required_if(is_suspect(call.invoked())));
        let narrowed = if self.by_bounds {
            None
        } else {
            self.narrow(&calls, end)
        };
        let mut calls = narrowed.unwrap_or_else(|| {
            self.by_bounds |=
                calls.len() >= NONTRIVIAL && bounds::violated(self.model, &calls).is_some();
            calls
        });

        // Bounds are cheap, so they remove what they can before any search.
        if self.by_bounds {
            let kept = (std::mem::take(&mut self.searches_left), self.minimal);
            let strict = self.shrink(&calls, end);
            calls = self.freed_but(&calls, &strict);
            (self.searches_left, self.minimal) = kept;
        }
        let strict = self.shrink(&calls, end);
        let core: Vec<_> = strict.iter().map(|call| calls.as_slice()[*call]).collect();

        let impossible = core.iter().find(|call| call.returned() == Some(end));
        let claimed = Core {
            key: key.clone(),
            operations: core.iter().map(Call::invoked).collect(),
            impossible: impossible.map_or(end, Call::invoked),
            prefix: end + 1,
            earliest: is_earliest,
            minimal: self.minimal,
            confirmed: false,
        };
        confirm(self.model, &calls.with(core), claimed)
    }

    /// Returns the calls up to a position, with what was known of them by then.
    fn prefix(&self, calls: &Calls<AnyOp>, end: usize) -> Calls<AnyOp> {
        known_at(self.model, self.history, calls, end + 1)
    }

    /// Frees the calls that returned long before, if the others alone have no legal order from any state.
    fn narrow(&mut self, calls: &Calls<AnyOp>, end: usize) -> Option<Calls<AnyOp>> {
        const STRIDE: usize = 4;
        // A stale read at event 90,000 mostly contradicts the last few writes. To search 64 operations from any state
        // is cheaper than to search all of them from the beginning.
        let mut window = WINDOW_FIRST;
        while window < calls.len() {
            if let Some(from) = self.window(calls, window) {
                let is_within = |call: &Call| call.invoked() > from || call.returned() == Some(end);
                return Some(calls.map(|call| call.required_if(is_within(call))));
            }
            window *= STRIDE;
        }
        None
    }

    /// Tests whether the last `window` calls to return have no legal order, whatever state the others left. If so,
    /// returns the position from which on calls belong to this window.
    fn window(&mut self, calls: &Calls<AnyOp>, window: usize) -> Option<usize> {
        let returns = calls.as_slice().iter().filter_map(Call::returned);
        let mut returns: Vec<_> = returns.collect();
        let index = returns
            .len()
            .checked_sub(window)
            .filter(|index| *index > 0 && self.has_windows)?;
        // Calls return in about the order of their invocations, so hardly any but the last ones matter.
        let last = &mut returns[index.saturating_sub(window)..];
        last.sort_unstable();
        let from = last[last.len() - window];
        let within = calls.as_slice().iter();
        let within = within.filter(|call| call.returned().is_none_or(|returned| returned >= from));
        // A call that began before the window may have taken effect before it.
        let within = within.map(|call| call.required_if(call.invoked() > from));
        let within = calls.with(within.collect());

        let states = self.states;
        let outcome = self.search(search_from_any, within);
        self.has_windows = outcome.is_some() || self.states > states;
        matches!(outcome?, Outcome::Stuck(_)).then_some(from)
    }

    /// Returns the calls that are needed for the failure: none can be freed while all others are. As in delta
    /// debugging, halves are tried, then quarters, and so on. To free a call can only add orders, so a call that was
    /// needed once stays needed.
    fn shrink(&mut self, calls: &Calls<AnyOp>, end: usize) -> Vec<usize> {
        let list = calls.as_slice();
        let returned = |call: &usize| list[*call].returned();
        let last = (0..list.len()).find(|call| returned(call) == Some(end));
        let mut strict: Vec<usize> = (0..list.len())
            .filter(|call| list[*call].required && Some(*call) != last)
            .collect();
        let mut size = strict.len().next_power_of_two();
        while size > 0 {
            let mut kept = Vec::new();
            for (index, chunk) in strict.chunks(size).enumerate() {
                if self.searches_left == 0 && (!self.by_bounds || self.bounds_left == 0) {
                    self.minimal = false;
                    kept.extend_from_slice(chunk);
                    continue;
                }
                let rest = strict.iter().skip((index + 1) * size);
                let without: Vec<usize> = kept.iter().chain(rest).chain(&last).copied().collect();
                // Without this chunk there is an order, so some of it is needed. The next round tries its halves.
                if !self.is_impossible(&self.freed_but(calls, &without)) {
                    kept.extend_from_slice(chunk);
                }
            }
            strict = kept;
            size /= 2;
        }

        strict.extend(last);
        strict.sort_unstable();
        strict
    }

    /// Frees all calls except these.
    fn freed_but(&self, calls: &Calls<AnyOp>, strict: &[usize]) -> Calls<AnyOp> {
        let mut freed: Vec<_> = calls
            .as_slice()
            .iter()
            .map(|call| call.required_if(false))
            .collect();
        for index in strict {
            freed[*index] = calls.as_slice()[*index];
        }
        calls.with(freed)
    }

    /// Returns whether the calls have no legal order, or `None` at the limit.
    pub(crate) fn fails(&mut self, calls: &Calls<AnyOp>) -> Option<bool> {
        let before = std::mem::replace(&mut self.minimal, true);
        let is_impossible = self.is_impossible(calls);
        let is_known = std::mem::replace(&mut self.minimal, before);
        (is_impossible || is_known).then_some(is_impossible)
    }

    /// Returns whether the calls are known to have no legal order.
    fn is_impossible(&mut self, calls: &Calls<AnyOp>) -> bool {
        if self.by_bounds {
            self.bounds_left = self.bounds_left.saturating_sub(calls.len() as u64);
            if bounds::violated(self.model, calls).is_some() {
                return true;
            }
        } else if self.window(calls, WINDOW_FIRST).is_some() {
            return true;
        }
        if self.has_order_near_end(calls) {
            return false;
        }

        let outcome = self.search(search, calls.clone());
        if outcome.is_none() {
            self.minimal = false;
            if self.by_bounds {
                self.searches_left = 0;
            }
        }
        matches!(outcome, Some(Outcome::Stuck(_)))
    }

    /// Looks for an order without the free calls that began long before the first required one. They need not take
    /// effect, so that is an order of all calls.
    fn has_order_near_end(&mut self, calls: &Calls<AnyOp>) -> bool {
        let list = calls.as_slice();
        let free = list.iter().take_while(|call| !call.required).count();
        let (omitted, recent) = list.split_at(free.saturating_sub(WINDOW_FIRST));

        // If it finds none, all calls are searched, so it must cost little in comparison.
        omitted.len() > 4 * recent.len()
            && matches!(
                self.search(search, calls.with(recent.to_vec())),
                Some(Outcome::Order(_))
            )
    }
}

/// Tries every order of the calls of a core. If one is legal, the method that refuted them has a bug.
pub(crate) fn confirm(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
    core: Core,
) -> Result<Core, Disagreement> {
    let tried = try_every_order(model, calls, brute_force_steps(calls));
    let core = Core {
        confirmed: tried == EveryOrder::None,
        ..core
    };
    match tried {
        EveryOrder::Order(_) => Err(Disagreement(core)),
        EveryOrder::None | EveryOrder::TooMany => Ok(core),
    }
}

/// Returns how many steps brute force may take. Each costs more if there are more calls.
pub(crate) fn brute_force_steps(calls: &Calls<AnyOp>) -> usize {
    BRUTE_FORCE_STEPS_MAX / (calls.len() / BRUTE_FORCE_CALLS + 1).pow(2)
}
