//! Tries every order, one after the other. This is slow, but short enough to be trusted: it confirms minimal cores, and
//! the search is tested against it.

use crate::model::Calls;
use crate::model::any::{AnyModel, AnyOp, AnyState};

/// The result of trying every order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EveryOrder {
    /// This order is legal: positions of invocations.
    Order(Vec<usize>),
    /// No order is legal.
    None,
    /// The limit of steps was reached.
    TooMany,
}

/// Tries every order of the required calls, with every subset of the others.
pub(crate) fn try_every_order(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
    steps_max: usize,
) -> EveryOrder {
    let mut trial = Trial {
        model,
        calls,
        placed: vec![false; calls.len()],
        order: Vec::new(),
        steps_left: steps_max,
    };
    match trial.go_on(&model.initial()) {
        Some(true) => EveryOrder::Order(trial.order),
        Some(false) => EveryOrder::None,
        None => EveryOrder::TooMany,
    }
}

struct Trial<'a> {
    model: &'a AnyModel,
    calls: &'a Calls<AnyOp>,
    placed: Vec<bool>,
    order: Vec<usize>,
    steps_left: usize,
}

impl Trial<'_> {
    /// Returns whether the order so far can be completed, or `None` at the limit of steps.
    fn go_on(&mut self, state: &AnyState) -> Option<bool> {
        let waiting = |trial: &Self| -> Vec<usize> {
            let calls = 0..trial.calls.len();
            calls.filter(|call| !trial.placed[*call]).collect()
        };

        let waiting = waiting(self);
        let calls = self.calls.as_slice();
        // The call that returned first must come before all that began after its return.
        let Some(deadline) = waiting
            .iter()
            .filter(|call| calls[**call].required)
            .filter_map(|call| calls[*call].returned())
            .min()
        else {
            return Some(true);
        };

        for call in waiting {
            // An operation that began after another returned cannot come before it.
            let returned = calls[call].returned().unwrap_or(usize::MAX);
            let too_late = self.order.iter().any(|placed| returned < *placed);
            if calls[call].invoked() > deadline || too_late {
                continue;
            }
            self.steps_left = self.steps_left.checked_sub(1)?;
            let Some(after) = self.model.step(state, self.calls.op(&calls[call])) else {
                continue;
            };
            self.placed[call] = true;
            self.order.push(calls[call].invoked());
            if self.go_on(&after)? {
                return Some(true);
            }
            // That leads nowhere. Take the call back, and try the next one.
            self.order.pop();
            self.placed[call] = false;
        }
        Some(false)
    }
}
