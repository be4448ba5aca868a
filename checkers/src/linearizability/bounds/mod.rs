//! Refutes histories by counting, in one pass and without a search.
//!
//! For example, 40 enqueues have completed and only 35 dequeues have begun, so the queue cannot be empty, in whatever
//! order they took effect. A search would have to try all these orders to find that out.
//!
//! **Sound:** each bound holds in every legal order, with any subset of the optional calls. **Not complete.**

mod containers;
mod registers;
mod sums;

use tribunal_histories::SortByIndex;

use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};

/// The name of this method in reports.
pub(super) const NAME: &str = "bounds";

/// A bound. Returns the position of the return at which it is violated, or `None` if it holds or does not apply.
type Bound = fn(&AnyModel, &Calls<AnyOp>, &[Moment]) -> Option<usize>;

const BOUNDS: [Bound; 3] = [containers::violated, registers::violated, sums::violated];

/// Returns the position of a return that no order explains, if some bound shows that.
pub(super) fn violated(model: &AnyModel, calls: &Calls<AnyOp>) -> Option<usize> {
    // Only a reduced model knows that an addition which returns its argument says nothing about the sum.
    let mut calls = calls.clone();
    let model = if model.has_sums() {
        &model.reduce(&mut calls)
    } else {
        model
    };
    let moments = moments(calls.as_slice());
    BOUNDS
        .iter()
        .find_map(|bound| bound(model, &calls, &moments))
}

/// The invocation or the return of a call.
#[derive(Clone, Copy, Debug)]
struct Moment {
    position: usize,
    /// The index of the call.
    call: usize,
    is_return: bool,
}

fn moments(calls: &[Call]) -> Vec<Moment> {
    let mut moments = Vec::with_capacity(2 * calls.len());
    for (call, times) in calls.iter().enumerate() {
        let moment = |position, is_return| Moment {
            position,
            call,
            is_return,
        };
        moments.push(moment(times.invoked(), false));
        moments.extend(times.returned().map(|position| moment(position, true)));
    }
    moments.order_fast_by_key(|moment| moment.position);
    moments
}
