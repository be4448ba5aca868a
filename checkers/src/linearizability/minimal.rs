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

use tribunal_histories::{History, SortByIndex, Value};

use super::bounds;
use super::brute_force::{EveryOrder, try_every_order};
use super::partition::known_at;
use super::search::{Outcome, search, search_from_any};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};
use crate::request::{Limits, Stop};
use crate::verdict::Core;

/// The most states of each search for a core. If one reaches this limit, the core is not known to be minimal.
const STATES_MAX: u64 = 100_000;

/// The same limit for long histories, for each call.
const STATES_PER_CALL_MAX: u64 = 50;

/// How many of the last calls are tried first, on their own.
const WINDOW_FIRST: usize = 64;

/// The most steps of the brute force that confirms a core.
pub(super) const BRUTE_FORCE_STEPS_MAX: usize = 1_000_000;

/// Below this many calls, a core gets all of these steps.
const BRUTE_FORCE_CALLS: usize = 50;

/// Finds the core of a partition that has no linearization.
pub(super) struct Minimizer<'a> {
    model: &'a AnyModel,
    history: &'a History,
    limits: Limits,
    stop: Stop<'a>,
    /// True if only bounds decide whether calls have an order, because a search takes too long.
    by_bounds: bool,
    /// False once a search has reached its limit.
    minimal: bool,
    /// How many configurations were looked at.
    pub(super) states: u64,
}

/// A prefix of a history that has no legal order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Prefix {
    /// The position of its last event.
    pub(super) end: usize,
    /// True if every shorter one is known to have a legal order.
    pub(super) is_earliest: bool,
}

/// A core that has a legal order after all: either the search or the brute force is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Disagreement(pub(super) Core);

impl<'a> Minimizer<'a> {
    pub(super) fn new(
        model: &'a AnyModel,
        history: &'a History,
        limits: Limits,
        stop: Stop<'a>,
    ) -> Self {
        // A small core is easier to read, but not worth more states than this.
        let states_max = STATES_MAX.max(STATES_PER_CALL_MAX * history.len() as u64 / 2);
        let states_max = limits.states_max.min(states_max);
        Self {
            model,
            history,
            limits: Limits {
                states_max,
                ..limits
            },
            stop,
            by_bounds: false,
            minimal: true,
            states: 0,
        }
    }

    /// Returns the position at which the search finds no order of these calls. Returns `None` if there is an order, or
    /// at the limit.
    pub(super) fn stuck(&mut self, calls: &Calls<AnyOp>) -> Option<usize> {
        let found = search(self.model, calls.clone(), self.limits, self.stop);
        self.states += found.states;
        match found.outcome {
            Outcome::Stuck(position) => Some(position),
            Outcome::Order(_) | Outcome::GivenUp { .. } => None,
        }
    }

    /// Returns the earliest prefix without a legal order, given the return at which the search found none.
    ///
    /// Operations in flight at the end of a prefix have not returned yet. So that prefix may have an order after all,
    /// although the search, which knew their results, found none. And a search that is not exact may have noticed the
    /// failure late.
    pub(super) fn earliest(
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
        returns.order_fast();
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

    /// Returns the core of calls that violate a bound at a return. It is not known to be minimal or the earliest.
    pub(super) fn core_by_bounds(
        &mut self,
        key: &Value,
        calls: &Calls<AnyOp>,
        stuck: usize,
    ) -> Result<Core, Disagreement> {
        self.by_bounds = true;
        self.minimal = false;
        let end = self.earliest_end(calls, stuck, false);
        self.core(
            key,
            calls,
            Prefix {
                end,
                is_earliest: false,
            },
            |_| true,
        )
    }

    /// Returns the core of these calls, which have no legal order at the end of the prefix. If there are suspects, by
    /// the positions of their invocations, all other calls are free from the beginning.
    pub(super) fn core(
        &mut self,
        key: &Value,
        calls: &Calls<AnyOp>,
        prefix: Prefix,
        is_suspect: impl Fn(usize) -> bool,
    ) -> Result<Core, Disagreement> {
        let Prefix { end, is_earliest } = prefix;
        let calls = self.prefix(calls, end);
        let calls = calls.map(|call| call.required_if(is_suspect(call.invoked())));
        let calls = if self.by_bounds {
            calls
        } else {
            self.narrow(calls, end)
        };
        let strict = self.shrink(&calls, end);
        let core: Vec<_> = strict.iter().map(|call| calls.as_slice()[*call]).collect();

        // If brute force finds an order of the core, the search has a bug.
        // Its steps take longer the more calls there are, so a large core gets fewer of them.
        let steps_max = BRUTE_FORCE_STEPS_MAX / (core.len() / BRUTE_FORCE_CALLS + 1).pow(2);
        let tried = try_every_order(self.model, &calls.with(core.clone()), steps_max);
        let impossible = core.iter().find(|call| call.returned() == Some(end));
        let core = Core {
            key: key.clone(),
            operations: core.iter().map(Call::invoked).collect(),
            impossible: impossible.map_or(end, Call::invoked),
            prefix: end + 1,
            earliest: is_earliest,
            minimal: self.minimal,
            confirmed: tried == EveryOrder::None,
        };

        match tried {
            EveryOrder::Order(_) => Err(Disagreement(core)),
            EveryOrder::None | EveryOrder::TooMany => Ok(core),
        }
    }

    /// Returns the calls up to a position, with what was known of them by then.
    fn prefix(&self, calls: &Calls<AnyOp>, end: usize) -> Calls<AnyOp> {
        known_at(self.model, self.history, calls, end + 1)
    }

    /// Frees the calls that returned long before, if the others alone have no legal order from any state.
    fn narrow(&mut self, calls: Calls<AnyOp>, end: usize) -> Calls<AnyOp> {
        const STRIDE: usize = 4;
        // A stale read at event 90,000 mostly contradicts the last few writes. To search 64 operations from any state
        // is cheaper than to search all of them from the beginning.
        let mut window = WINDOW_FIRST;
        while window < calls.len() {
            if let Some(from) = self.window(&calls, window) {
                let is_within = |call: &Call| call.invoked() > from || call.returned() == Some(end);
                return calls.map(|call| call.required_if(is_within(call)));
            }
            window *= STRIDE;
        }
        calls
    }

    /// Tests whether the last `window` calls to return have no legal order, whatever state the others left. If so,
    /// returns the position from which on calls belong to this window.
    fn window(&mut self, calls: &Calls<AnyOp>, window: usize) -> Option<usize> {
        let returns = calls.as_slice().iter().filter_map(Call::returned);
        let mut returns: Vec<_> = returns.collect();
        let index = returns
            .len()
            .checked_sub(window)
            .filter(|index| *index > 0)?;
        let (_, from, _) = returns.select_nth_unstable(index);
        let from = *from;
        let within = calls.as_slice().iter();
        let within = within.filter(|call| call.returned().is_none_or(|returned| returned >= from));
        // A call that began before the window may have taken effect before it.
        let within = within.map(|call| call.required_if(call.invoked() > from));
        let within = calls.with(within.collect());
        let found = search_from_any(self.model, within, self.limits, self.stop);
        self.states += found.states;
        matches!(found.outcome, Outcome::Stuck(_)).then_some(from)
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
                let rest = strict.chunks(size).skip(index + 1).flatten();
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
        strict.order_fast();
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
    pub(super) fn fails(&mut self, calls: &Calls<AnyOp>) -> Option<bool> {
        let before = std::mem::replace(&mut self.minimal, true);
        let is_impossible = self.is_impossible(calls);
        let is_known = std::mem::replace(&mut self.minimal, before);
        (is_impossible || is_known).then_some(is_impossible)
    }

    /// Returns whether the calls are known to have no legal order.
    fn is_impossible(&mut self, calls: &Calls<AnyOp>) -> bool {
        if self.by_bounds {
            return bounds::violated(self.model, calls).is_some();
        }
        if self.window(calls, WINDOW_FIRST).is_some() {
            return true;
        }
        let found = search(self.model, calls.clone(), self.limits, self.stop);
        self.states += found.states;
        self.minimal &= !matches!(found.outcome, Outcome::GivenUp { .. });
        matches!(found.outcome, Outcome::Stuck(_))
    }
}
