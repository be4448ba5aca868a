//! Decides whether calls have a legal order. It starts with an exact search, and if that takes long, it approximates
//! from two sides.
//!
//! For example, 30 enqueues have crashed. The exact search would have to consider every subset of them that may have
//! taken effect. So after a while it is replaced by two approximations:
//!
//! - *From above*, each crashed call can be used any number of times. That allows more orders. If there is still none,
//!   the history has none.
//! - *From below*, a *beam* looks for an order that uses few crashed calls. It is used when an order from above proves
//!   nothing, because it has `enqueue 5` twice although only one such call crashed.
//! - If the beam finds none, `enqueue 5` is counted exactly, and the search from above begins again.
//!
//! Each round counts at least one more class exactly. Once all are counted, the search is exact.

use std::collections::{BTreeSet, VecDeque};

use rustc_hash::FxHashMap;

use super::automaton::Class;
use super::paths::PathStep;
use super::prepared::{CrashedCalls, EXACT, Found, Outcome, Search, is_final};
use super::run::{CallEvent, CallEvents, FrontierRun, RunEnd};

/// The limit of the first, exact search: this many configurations, plus as many for each call.
const FIRST_STATES: u64 = 2_000;
const FIRST_STATES_PER_CALL: u64 = 4;

/// The same limit for a search from above.
const FROM_ABOVE_STATES: u64 = 20_000;
const FROM_ABOVE_STATES_PER_CALL: u64 = 64;

impl Search<'_> {
    /// Searches the history once, and looks at no more than `states_max` configurations.
    pub(crate) fn run(&mut self, supply: &CrashedCalls, states_max: u64) -> Outcome {
        let left = self.limits.states_max - self.states.min(self.limits.states_max);
        let mut run = FrontierRun::new(self, supply, states_max.min(left));
        let outcome = run.run();
        let states = run.spent();
        self.states += states;
        match outcome {
            RunEnd::Path(path) => match self.order(&path) {
                Ok(order) => Outcome::Order(order),
                Err(overdrawn) => {
                    self.overdrawn = overdrawn;
                    Outcome::Order(Vec::new())
                }
            },
            RunEnd::Stuck(position) => Outcome::Stuck(position),
            RunEnd::GivenUp { why, decided } => Outcome::GivenUp { why, decided },
        }
    }

    /// Completes an order. A path has only the calls that change something; the others take effect as soon as they can,
    /// as they did in the search. Fails if the path uses more crashed calls of a class than there are, and returns
    /// these classes.
    fn order(&mut self, path: &[PathStep]) -> Result<Vec<u32>, BTreeSet<Class>> {
        let mut order = Vec::with_capacity(self.calls.len());
        let mut waiting: Vec<u32> = Vec::new();
        let mut crashed: FxHashMap<Class, VecDeque<u32>> = FxHashMap::default();
        let mut overdrawn = BTreeSet::new();
        let mut state = self.start[0];
        let mut steps = path.iter().peekable();
        for (position, event) in CallEvents::new(&self.calls, &self.returns) {
            match event {
                CallEvent::Invoke(call) => {
                    let class = self.calls[call as usize].op;
                    if self.calls[call as usize].returned().is_none() {
                        crashed.entry(class).or_default().push_back(call);
                    } else if self.observers[class as usize] {
                        if self.automaton.step(state, class).is_some() {
                            order.push(self.calls[call as usize].name());
                        } else {
                            // For example, `read → 2` began while the register was 1. It comes right after the step
                            // that makes it 2.
                            waiting.push(call);
                        }
                    }
                }
                CallEvent::Return(_) => {
                    // These calls had to take effect before this one returned.
                    while let Some(step) = steps.next_if(|step| step.round as usize == position) {
                        let class = self.calls[step.call as usize].op;
                        state = self.automaton.step(state, class).unwrap_or(state);
                        if self.automaton.is_full() {
                            let live = std::iter::once(&mut state);
                            self.automaton.forget(self.start.len(), live);
                        }
                        // From above, a path may have `enqueue 5` three times although two such calls crashed. Each
                        // step takes the next call that is left.
                        let is_crashed = self.calls[step.call as usize].returned().is_none();
                        let call = if is_crashed {
                            crashed.entry(class).or_default().pop_front()
                        } else {
                            Some(step.call)
                        };
                        match call {
                            Some(call) => order.push(self.calls[call as usize].name()),
                            None => _ = overdrawn.insert(class),
                        }
                        waiting.retain(|call| {
                            let class = self.calls[*call as usize].op;
                            let waits = self.automaton.step(state, class).is_none();
                            if !waits {
                                order.push(self.calls[*call as usize].name());
                            }
                            waits
                        });
                    }
                }
            }
        }

        if overdrawn.is_empty() {
            Ok(order)
        } else {
            Err(overdrawn)
        }
    }

    /// Decides within the limits and the budget.
    pub(crate) fn decide(&mut self) -> Found {
        if self.start.is_empty() {
            let why = "the object has too many possible initial states".to_owned();
            let outcome = Outcome::GivenUp { why, decided: 0 };
            return self.found(outcome, EXACT);
        }

        let crashed = self.calls.iter().filter(|call| call.returned().is_none());
        let crashed: BTreeSet<_> = crashed.map(|call| call.op).collect();
        let all = self.limits.states_max;
        // Nearly always, crashed calls are what makes a history hard. Without any, one exact search does it.
        if crashed.is_empty() {
            let outcome = self.run(&CrashedCalls::Exact, all);
            return self.found(outcome, EXACT);
        }

        let first = FIRST_STATES + FIRST_STATES_PER_CALL * self.calls.len() as u64;
        let outcome = self.run(&CrashedCalls::Exact, first);
        if is_final(&outcome) {
            return self.found(outcome, EXACT);
        }

        let from_above = FROM_ABOVE_STATES + FROM_ABOVE_STATES_PER_CALL * self.calls.len() as u64;
        let mut counted = BTreeSet::new();
        let mut is_beam_tried = false;
        while counted.len() < crashed.len() && !self.is_spent() {
            let outcome = self.run(&CrashedCalls::Counting(counted.clone()), from_above);
            // If there is no order even when crashed calls can be used any number of times, there is none at all. If an
            // order uses none of them too often, it is legal.
            let overdrawn = match outcome {
                Outcome::Stuck(_) => return self.found(outcome, "search-from-above"),
                Outcome::Order(_) if self.overdrawn.is_empty() => {
                    return self.found(outcome, "search-from-above");
                }
                Outcome::Order(_) => std::mem::take(&mut self.overdrawn),
                Outcome::GivenUp { .. } => crashed.clone(),
            };
            // The beam does not depend on which classes are counted, so one try is enough.
            if !is_beam_tried && !self.is_spent() {
                is_beam_tried = true;
                let outcome = self.run(&CrashedCalls::Beam, all / 4);
                if matches!(outcome, Outcome::Order(_)) {
                    return self.found(outcome, "search-from-below");
                }
            }
            counted.extend(overdrawn);
        }

        // A search that has nothing left to spend would only lose what the first one has decided.
        if self.is_spent() {
            return self.found(outcome, EXACT);
        }
        let outcome = self.run(&CrashedCalls::Exact, all);
        self.found(outcome, EXACT)
    }
}
