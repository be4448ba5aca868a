//! The methods that can judge an object, in the order in which they are tried.
//!
//! For example, a queue has repeated values. The monitor cannot decide, and no bound is violated. Then the pairing
//! guesses which dequeue belongs to which enqueue, and finds an order. No later row of the table is asked.

use std::cell::OnceCell;
use std::sync::LazyLock;

use tribunal_histories::History;

use super::exact::windows::Windows;
use super::exact::{DepthFirst, EXACT, Frontier};
use super::heuristics::pairing::Pairing;
use super::heuristics::{Annealing, LikelyOrders, SerialOrder, SumBranches};
use super::monitors::{
    Bounds, EarlyBounds, GrowingSetMonitor, ImpossibleSums, Monitor, OpRecords, ZonesOfParts,
    ZonesOfUnique,
};
use super::partition::{Partition, calls_at};
use super::parts::Parts;
use super::{Found, Judge, Judged};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls, ObjectKind};
use crate::request::{Limits, Stop};

/// A way to decide whether the calls on an object have a legal order.
pub(crate) trait Method: Sync {
    /// Returns its name in verdicts and in `TRIBUNAL_SKIP_METHODS`.
    fn name(&self) -> &'static str;

    /// Returns `None` if the method does not apply, or has not decided after `work_max` of its steps.
    fn decide(&self, object: &mut Object<'_>, work_max: u64) -> Option<Found>;
}

/// A method with its budget.
pub(crate) struct Row {
    pub(crate) method: &'static dyn Method,
    /// The fewest calls for which it is tried. For fewer, the search is faster, and has better evidence.
    calls_min: usize,
    /// The most steps: this many, plus some for each call. Both are 0 for a method that ends by itself.
    work: u64,
    work_per_call: u64,
}

const fn row(method: &'static dyn Method, calls_min: usize, work: u64, work_per_call: u64) -> Row {
    Row {
        method,
        calls_min,
        work,
        work_per_call,
    }
}

/// More calls than a search always decides at once.
pub(crate) const SOME: usize = 41;

/// Cheap methods come first, and refutations before long attempts to find an order.
#[rustfmt::skip]
pub(crate) static METHODS: &[Row] = &[
    row(&Monitor,                          0,           0,      0),
    row(&GrowingSetMonitor,                0,           0,      0),
    row(&ImpossibleSums,                SOME,           0,      0),
    row(&ZonesOfParts,                  SOME,           0,      0),
    row(&EarlyBounds,                   SOME,      20_000,      0),
    row(&Pairing(ObjectKind::Fifo),        0,           0,      0),
    row(&Pairing(ObjectKind::Lifo),        0,           0,      0),
    row(&Pairing(ObjectKind::Priority),    0,           0,      0),
    row(&SumBranches,                   SOME,     500_000,     50),
    row(&Parts,                            0,           0,      0),
    row(&ZonesOfUnique::IfCrashed,    20_000,           0,      0),
    row(&Frontier,                         0,      60_000,     28),
    row(&ZonesOfUnique::Always,            0,           0,      0),
    row(&Bounds,                           0,           0,      0),
    row(&SerialOrder,                      0,           0,      0),
    row(&Annealing,                        0,   5_000_000,  2_000),
    row(&DepthFirst,                       0,     300_000,     40),
    row(&Windows,                          0,   1_500_000,    100),
    row(&Annealing,                        0, 200_000_000, 15_000),
    row(&Frontier,                         0,   1_000_000,     32),
    row(&SumBranches,                      0, 100_000_000,      0),
    row(&LikelyOrders,                     0,   2_000_000,    500),
    row(&DepthFirst,                       0,   5_000_000,    200),
    row(&Windows,                          0,   8_000_000,    100),
    row(&Frontier,                         0,    u64::MAX,      0),
];

/// The methods that `TRIBUNAL_SKIP_METHODS` switches off, to measure what they are good for.
static SKIPPED: LazyLock<Vec<String>> = LazyLock::new(|| {
    let names = std::env::var("TRIBUNAL_SKIP_METHODS").unwrap_or_default();
    let names = names.split(',').filter(|name| !name.is_empty());
    let known = |name: &str| {
        let is_known = name != EXACT && METHODS.iter().any(|row| row.method.name() == name);
        assert!(
            is_known,
            "TRIBUNAL_SKIP_METHODS: `{name}` is not a method that can be skipped"
        );
        name.to_owned()
    };
    names.map(known).collect()
});

/// An object that is being judged: a partition, or an independent part of one.
pub(crate) struct Object<'a> {
    pub(super) judge: &'a Judge<'a>,
    pub(super) partition: &'a Partition,
    /// The calls of a part. Those of a partition are made when the first method needs them, which no monitor does.
    calls: OnceCell<Calls<AnyOp>>,
    /// The positions of the invocations of a part.
    part: Option<Vec<usize>>,
    /// The rows after the current one.
    pub(super) rest: &'static [Row],
    /// The name of the method in the verdict.
    pub(super) method: &'static str,
    /// The number of configurations that the searches have visited.
    pub(super) states: u64,
    /// A search has found an order up to this position.
    pub(super) decided: usize,
}

impl<'a> Object<'a> {
    pub(super) fn new(judge: &'a Judge<'a>, partition: &'a Partition) -> Self {
        Self {
            judge,
            partition,
            calls: OnceCell::new(),
            part: None,
            rest: METHODS,
            method: EXACT,
            states: 0,
            decided: 0,
        }
    }

    /// Returns a part of this object, for the remaining methods.
    pub(super) fn part(&self, calls: Calls<AnyOp>) -> Self {
        Self {
            part: Some(calls.as_slice().iter().map(Call::invoked).collect()),
            calls: calls.into(),
            rest: self.rest,
            ..Self::new(self.judge, self.partition)
        }
    }

    /// Asks the remaining methods until one decides.
    pub(super) fn decide(mut self) -> Judged {
        let calls = self.len();
        while let [row, rest @ ..] = self.rest {
            self.rest = rest;
            self.method = row.method.name();
            if calls < row.calls_min || SKIPPED.iter().any(|name| name == self.method) {
                continue;
            }
            let work_max = row.work + row.work_per_call * calls as u64;
            if let Some(found) = row.method.decide(&mut self, work_max) {
                return (found, self.method, self.states);
            }
        }
        unreachable!("the last method decides or gives up")
    }

    pub(super) fn model(&self) -> &'a AnyModel {
        &self.judge.model
    }

    pub(super) fn history(&self) -> &'a History {
        self.judge.history
    }

    pub(super) fn limits(&self) -> Limits {
        self.judge.request.limits
    }

    pub(super) fn stop(&self) -> Stop<'a> {
        self.judge.stop
    }

    /// Returns the number of calls.
    pub(super) fn len(&self) -> usize {
        let whole = self.judge.positions(self.partition).len();
        self.part.as_ref().map_or(whole, Vec::len)
    }

    /// Returns the kind of object and its operations, if a monitor can read them.
    pub(super) fn records(&self) -> Option<(&'a ObjectKind, OpRecords<'a>)> {
        let kind = self
            .judge
            .discipline
            .as_ref()
            .filter(|_| self.part.is_none())?;
        Some((kind, self.judge.split.records(self.partition)))
    }

    pub(super) fn calls(&self) -> &Calls<AnyOp> {
        self.calls.get_or_init(|| self.judge.calls(self.partition))
    }

    /// Returns the calls without keeping a copy. No method can use them afterwards.
    pub(super) fn take_calls(&mut self) -> Calls<AnyOp> {
        let calls = self.calls.take();
        calls.unwrap_or_else(|| self.judge.calls(self.partition))
    }

    /// Returns the positions of the invocations.
    pub(super) fn positions(&self) -> Vec<usize> {
        let whole = || self.judge.positions(self.partition).collect();
        self.part.clone().unwrap_or_else(whole)
    }
}

impl Judge<'_> {
    /// Judges a partition by the first method that decides it.
    pub(super) fn decide(&self, partition: &Partition) -> Judged {
        Object::new(self, partition).decide()
    }

    pub(super) fn calls(&self, partition: &Partition) -> Calls<AnyOp> {
        calls_at(&self.model, self.history, &mut self.positions(partition))
    }
}
