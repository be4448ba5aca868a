//! Guesses which push belongs to which pop, in stacks that get some value more than once.
//!
//! For example, `push 1` and `push 2` overlap, and later `pop` returns 1, while 2 stays. So 2 was pushed first, by the
//! return of `push 1` at the latest.
//!
//! Once the pairs are known, every element can get a value of its own, and the monitor of stacks decides. The pairs are
//! guessed pop by pop, roughly in the order of time. The order of overlapping pushes stays open until a pop depends on
//! it.
//!
//! - An element blocks another one if it was certainly pushed later, and before the pop. Then a crashed pop must have
//!   removed it.
//! - If several elements have the value of a pop, the most likely one has the fewest others on top of it, given that
//!   operations probably take effect in the middle of their time.
//!
//! [`progress`] lists the guesses for the next pop. [`descent`] tries them depth first, and [`beam`] side by side. A
//! wrong guess cannot cause a wrong answer: an order is verified like any other, and if none is found, the monitor is
//! undecided.

mod beam;
mod descent;
mod progress;

use crate::linearizability::heuristics::pairing::apart;
use crate::linearizability::monitors::Question;
use crate::linearizability::record::OpRecords;
use progress::Operations;

/// How many steps are tried: this many, plus some for each operation. Where these do not suffice, annealing is faster.
const STEPS: usize = 10_000;
const STEPS_PER_OPERATION: usize = 2;

/// The same limit if only the existence of an order is asked for.
const FEW_STEPS: usize = 2_000;

/// Guesses which push belongs to which pop, and returns both invocations for each element that was removed. If only the
/// existence of an order is asked for, the search is shorter, because many prefixes are asked about.
pub(super) fn elements(records: OpRecords<'_>, question: Question) -> Option<Vec<apart::Element>> {
    let operations = Operations::of(records)?;
    match question {
        Question::Order => {
            let steps_max = STEPS + STEPS_PER_OPERATION * operations.pops.len();
            descent::elements(&operations, steps_max).or_else(|| beam::elements(&operations))
        }
        Question::Existence => descent::elements(&operations, FEW_STEPS),
    }
}
