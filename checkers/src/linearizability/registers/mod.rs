//! Searches for an order of operations on registers whose values repeat: registers, maps of them, sets, and
//! transactions over several.
//!
//! For example, a register holds 1 because `write 1` took effect a moment ago. `write 2` was in flight then, and
//! returns now. It need not leave 2 there: it may have taken effect right before `write 1`, so that nobody saw it.
//!
//! The history is read from left to right. When an operation returns, it takes effect
//!
//! - now,
//! - or in the past, right before a write that overwrites it;
//! - or after others in flight, or crashed ones, that store what it found.
//!
//! An operation that only reads takes effect as soon as it can. A branch is given up if it overwrites what somebody
//! still has to read and nobody is left to write ([`supplies`]). A few of the most likely branches are kept
//! ([`branching`]).

mod accesses;
mod branch;
mod round;
mod supplies;

use super::branching::{self, Branching, Effort, InFlight, Likelihoods, Orders, Slots};
use crate::model::Calls;
use crate::model::any::{AnyModel, AnyOp};
use crate::request::Stop;

pub(super) use accesses::Accesses;
use branch::{Branch, moment_of};
use round::Round;
use supplies::Supplies;

/// The name of the method.
pub(super) const NAME: &str = "registers";

/// The most steps that are tried, and so many more for each call.
const STEPS: u64 = 400_000;
const STEPS_PER_CALL: u64 = 100;

/// In place of a position that never comes.
const NEVER: u32 = u32::MAX;

struct Search<'a> {
    accesses: Accesses,
    supplies: Supplies,
    orders: Orders,
    steps: u64,
    steps_max: u64,
    stop: Stop<'a>,
}

/// Looks for an order of calls on an object that is a number of registers. `None` if it is no such object, or if none
/// is found.
pub(super) fn search(model: &AnyModel, calls: &Calls<AnyOp>, stop: Stop<'_>) -> Option<Vec<u32>> {
    let accesses = Accesses::of(model, calls)?;
    let times: Vec<_> = accesses.calls.iter().map(|(times, _)| *times).collect();
    let first = Branch::new(accesses.registers);
    let mut search = Search {
        supplies: Supplies::of(&accesses),
        orders: Orders::default(),
        steps: 0,
        steps_max: STEPS + STEPS_PER_CALL * accesses.calls.len() as u64,
        stop,
        accesses,
    };
    let branch = branching::run(&mut search, times.into_iter(), first)?;
    let order = search.orders.until(branch.order).into_iter();
    Some(order.map(|call| search.accesses.invoked(call)).collect())
}

impl Branching for Search<'_> {
    type Branch = Branch;

    fn begin(&mut self, branches: &mut [Branch], call: u32, slot: Slots) {
        let effect = self.accesses.effect(call);
        if !effect.stored.is_empty() {
            return;
        }
        let position = self.accesses.invoked(call);
        for branch in branches {
            if branch.allows(effect) {
                branch.moment = branch.moment.max(moment_of(position));
                branch.placed |= slot;
                branch.apply(effect);
                branch.order = self.orders.push(branch.order, call, branch.moment);
            }
        }
    }

    fn complete(
        &mut self,
        branches: Vec<Branch>,
        returning: u32,
        in_flight: InFlight<'_>,
        effort: Effort,
    ) -> Vec<Branch> {
        let matters = |call| {
            let effect = self.accesses.effect(call);
            let early = u32::from(!effect.stored.is_empty());
            let late = u32::from(!effect.found.is_empty());
            (self.accesses.times(call), early, late)
        };
        let mut round = Round {
            likelihoods: Likelihoods::of(in_flight, returning, matters),
            accesses: &self.accesses,
            supplies: &self.supplies,
            in_flight,
            returning,
            effort,
            orders: &mut self.orders,
            steps: &mut self.steps,
        };
        round.complete(branches)
    }

    fn is_over(&self) -> bool {
        self.steps > self.steps_max || (self.stop)()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Invalid, Synthesis, SyntheticModel};

    use super::search;
    use crate::linearizability::model_of;
    use crate::linearizability::partition::calls;
    use crate::model::{CasRegister, LinearizableSet, Model, Register};
    use crate::request::CheckRequest;

    /// Returns whether an order is found of what 40 clients did to an object with five values.
    fn is_found<M: Model + 'static>(seed: u64, invalid: Option<Invalid>) -> bool {
        let synthesis = Synthesis {
            concurrency: 40,
            unique: false,
            crashed: seed % 3 * 10,
            invalid,
            seed,
            ..Synthesis::new(SyntheticModel::named(M::NAME).unwrap(), 300)
        };
        let history = synthesis.history();
        let model = model_of::<M>(&CheckRequest::new(M::NAME)).unwrap();
        let positions: Vec<_> = history.invocations().collect();
        let calls = calls(&model, &history, positions.into_iter());
        search(&model, &calls, &|| false).is_some()
    }

    #[test]
    fn orders_of_many_clients_are_found_where_there_are_some() {
        for seed in 0..6 {
            assert!(is_found::<Register>(seed, None), "{seed}");
            assert!(is_found::<CasRegister>(seed, None), "{seed}");
            assert!(is_found::<LinearizableSet>(seed, None), "{seed}");
            assert!(!is_found::<Register>(seed, Some(Invalid::Late)), "{seed}");
        }
    }
}
