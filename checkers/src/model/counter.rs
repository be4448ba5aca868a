//! A counter: a number with additions and reads.

use std::fmt;

use tribunal_histories::Value;

use super::acknowledged::says_done;
use super::{Calls, Misfit, Model, Recorded, Semantics, Shape, SumOp};

/// An operation on a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// Added this number, which may be negative. The answer may report the sum.
    Add(i64, ReportedSum),
    /// Returned this number.
    Read(i64),
}

/// What the answer to an addition says about the sum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ReportedSum {
    /// Nothing.
    Nothing,
    /// The sum is this number.
    Number(i64),
    /// This number is the sum or just the repeated argument, which is equal.
    NumberOrArgument(i64),
}

impl ReportedSum {
    fn by(recorded: &Recorded<'_>) -> Result<Self, Misfit> {
        match &recorded.output {
            Some(Value::Int(number)) if recorded.input == Value::Int(*number) => {
                Ok(Self::NumberOrArgument(*number))
            }
            Some(Value::Int(number)) => Ok(Self::Number(*number)),
            Some(other) if !says_done(&recorded.input, other) => Err(Misfit::Output),
            Some(_) | None => Ok(Self::Nothing),
        }
    }
}

/// Parses a recorded operation. Returns `None` for a read that tells nothing.
///
/// # Errors
/// How it does not fit.
pub(crate) fn change(recorded: &Recorded<'_>) -> Result<Option<Change>, Misfit> {
    // `inc` without an argument adds 1. `add` needs an argument.
    let amount = || match &recorded.input {
        Value::Nil => Ok(1),
        value => value.as_int().ok_or(Misfit::Input),
    };
    match recorded.function {
        "add" => {
            let amount = recorded.input.as_int().ok_or(Misfit::Input)?;
            Ok(Some(Change::Add(amount, ReportedSum::by(recorded)?)))
        }
        "inc" | "increment" => Ok(Some(Change::Add(amount()?, ReportedSum::by(recorded)?))),
        "dec" | "decrement" => {
            let amount = amount()?.checked_neg().ok_or(Misfit::Input)?;
            Ok(Some(Change::Add(amount, ReportedSum::by(recorded)?)))
        }
        "read" | "r" => match &recorded.output {
            None | Some(Value::Nil) => Ok(None),
            Some(value) => Ok(Some(Change::Read(value.as_int().ok_or(Misfit::Output)?))),
        },
        _ => Err(Misfit::Function),
    }
}

/// Parses the initial number.
pub(crate) fn first(initial: &Value) -> Result<i64, &'static str> {
    match initial {
        Value::Nil => Ok(0),
        value => value.as_int().ok_or("an integer"),
    }
}

/// The operations of both checkers, the linearizable and the plain one.
pub(crate) const OPERATIONS: &[Shape] = &[
    Shape::new(&["add"], "integer", ""),
    Shape::new(&["inc", "increment"], "integer, or nil for 1", ""),
    Shape::new(&["dec", "decrement"], "integer, or nil for 1", ""),
    Shape::new(&["read", "r"], "", "integer"),
];

/// A counter, and what the results of its additions may still mean.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Tally {
    sum: i64,
    /// A set of [`BEFORE`], [`AFTER`] and [`ARGUMENT`], which is never empty.
    returned: u8,
}

impl fmt::Debug for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sum.fmt(f)
    }
}

/// Additions return the sum before them.
const BEFORE: u8 = 1;

/// Additions return the sum after them.
const AFTER: u8 = 2;

/// Additions return their argument.
const ARGUMENT: u8 = 4;

/// A counter with `add`, `inc`, `dec` and `read`, each atomic.
///
/// Libraries differ in what an addition returns, and a history does not name its library. But a library always does the
/// same. So all additions of a counter must return the same kind of number.
#[derive(Clone, Debug)]
pub struct LinearizableCounter {
    initial: i64,
}

impl Model for LinearizableCounter {
    const NAME: &'static str = "linearizable-counter";
    const ABOUT: &'static str = "A number that is updated and read atomically. It starts at 0, or at the initial \
                                 value. A read of nil is unconstrained. If additions return numbers, they must all be \
                                 the previous sum, the new sum, or the argument. (`counter` is Jepsen's weaker check \
                                 of each read's bounds.)";
    const OPERATIONS: &'static [Shape] = OPERATIONS;

    type State = Tally;
    type Op = Change;

    fn new(initial: &Value, _semantics: Semantics) -> Result<Self, &'static str> {
        let initial = first(initial)?;
        Ok(Self { initial })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Change>, Misfit> {
        change(recorded)
    }

    fn initial(&self) -> Tally {
        Tally {
            sum: self.initial,
            returned: BEFORE | AFTER | ARGUMENT,
        }
    }

    fn step(&self, tally: &Tally, op: &Change) -> Option<Tally> {
        let (amount, answered) = match op {
            Change::Add(amount, answered) => (*amount, *answered),
            Change::Read(seen) => return (*seen == tally.sum).then_some(*tally),
        };
        let sum = tally.sum.checked_add(amount)?;
        let is = |number: i64| {
            let before = if number == tally.sum { BEFORE } else { 0 };
            let after = if number == sum { AFTER } else { 0 };
            before | after
        };
        let possible = match answered {
            ReportedSum::Nothing => tally.returned,
            ReportedSum::Number(number) => is(number),
            ReportedSum::NumberOrArgument(number) => is(number) | ARGUMENT,
        };
        let returned = tally.returned & possible;
        (returned != 0).then_some(Tally { sum, returned })
    }

    fn has_sums(&self) -> bool {
        true
    }

    fn sum_op(&self, op: &Change) -> Option<SumOp> {
        match op {
            Change::Add(amount, ReportedSum::Nothing) => {
                Some(SumOp::Add(vec![(Value::Nil, *amount)]))
            }
            Change::Add(..) => None,
            Change::Read(seen) => {
                let sum = seen.checked_sub(self.initial)?;
                Some(SumOp::Read(vec![(Value::Nil, sum)]))
            }
        }
    }

    fn after(&self, op: &Change) -> Option<Self> {
        match *op {
            Change::Read(initial) => Some(Self { initial }),
            Change::Add(..) => None,
        }
    }

    fn observes_only(&self, op: &Change) -> bool {
        matches!(op, Change::Read(_) | Change::Add(0, ReportedSum::Nothing))
    }

    /// Drops the results of additions if each of them equals its argument. Then they may all be repeated arguments,
    /// which allows every order.
    fn reduce(&self, calls: &mut Calls<Change>) -> Self {
        if !calls
            .iter()
            .any(|(op, _)| matches!(op, Change::Add(_, ReportedSum::Number(_))))
        {
            for op in calls.ops_mut() {
                if let Change::Add(_, seen) = op {
                    *seen = ReportedSum::Nothing;
                }
            }
        }
        self.clone()
    }
}
