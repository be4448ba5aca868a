//! Compares two reads of a sum, of which one returned before the other began.
//!
//! For example, a read returns 7, and a later one 5. Then decrements of at least 2 must have taken effect in between,
//! and more if increments did. A decrement can be in between only if it overlaps the time from the first read to the
//! second. The same holds with all signs reversed.

use rustc_hash::FxHashMap;
use tribunal_histories::Value;

use super::Moment;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Calls, SumOp};

/// The updates of one sum so far, as seen in one direction.
#[derive(Clone, Copy, Default)]
struct Totals {
    decrements_begun: i128,
    decrements_ended: i128,
    /// Only required increments count.
    increments_begun: i128,
    increments_ended: i128,
    /// The highest result of a read plus the decrements that had ended before it; and the same minus the increments that
    /// had begun by its return.
    floors: Option<[i128; 2]>,
}

impl Totals {
    fn update(&mut self, by: i128, is_return: bool, is_required: bool) {
        match (by < 0, is_return) {
            (true, false) => self.decrements_begun -= by,
            (true, true) => self.decrements_ended -= by,
            (false, _) if !is_required => {}
            (false, false) => self.increments_begun += by,
            (false, true) => self.increments_ended += by,
        }
    }

    /// Adds a read that returns now, given the totals at its invocation. Returns false if its result is too low.
    fn read(&mut self, found: i128, before: &Self) -> bool {
        let highest = found + self.decrements_begun;
        let is_possible = before.floors.is_none_or(|[plain, with_increments]| {
            highest >= plain && highest - before.increments_ended >= with_increments
        });
        let plain = found + before.decrements_ended;
        let floors = [plain, plain - self.increments_begun];
        self.floors = Some(
            self.floors
                .map_or(floors, |old| [old[0].max(floors[0]), old[1].max(floors[1])]),
        );
        is_possible
    }
}

const SIGNS: [i128; 2] = [1, -1];

pub(super) fn violated(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
    moments: &[Moment],
) -> Option<usize> {
    if !model.has_sums() {
        return None;
    }
    let effects: Vec<_> = calls
        .iter()
        .map(|(op, _)| model.sum_op(op))
        .collect::<Option<_>>()?;
    let mut sums: FxHashMap<&Value, [Totals; 2]> = FxHashMap::default();
    let mut at_invocation: FxHashMap<usize, Vec<[Totals; 2]>> = FxHashMap::default();

    for moment in moments {
        let is_required = calls.as_slice()[moment.call].required;
        match &effects[moment.call] {
            SumOp::Add(changes) => {
                for (name, by) in changes {
                    for (totals, sign) in sums.entry(name).or_default().iter_mut().zip(SIGNS) {
                        totals.update(sign * i128::from(*by), moment.is_return, is_required);
                    }
                }
            }
            SumOp::Read(_) if !is_required => {}
            SumOp::Read(found) if !moment.is_return => {
                let totals = found.iter().map(|(name, _)| *sums.entry(name).or_default());
                at_invocation.insert(moment.call, totals.collect());
            }
            SumOp::Read(found) => {
                for ((name, found), before) in found.iter().zip(at_invocation.remove(&moment.call)?)
                {
                    let mut directions = sums.get_mut(name)?.iter_mut().zip(before).zip(SIGNS);
                    if !directions.all(|((totals, before), sign)| {
                        totals.read(sign * i128::from(*found), &before)
                    }) {
                        return Some(moment.position);
                    }
                }
            }
        }
    }
    None
}
