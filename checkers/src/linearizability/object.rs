//! The interface between an object and the methods that check it. [`methods`](super::methods) lists them.

use std::cell::OnceCell;

use tribunal_histories::History;

use super::partition::{Partition, calls_at};
use super::record::OpRecords;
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
#[derive(Clone, Copy)]
pub(crate) struct Row {
    pub(crate) method: &'static dyn Method,
    /// The fewest calls for which it is tried. For fewer, the search is faster, and has better evidence.
    pub(super) calls_min: usize,
    /// The most steps: this many, plus some for each call. Both are 0 for a method that ends by itself.
    pub(super) work: u64,
    pub(super) work_per_call: u64,
}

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
    /// The name of the current method, for the verdict. A method may replace it by a more specific one.
    pub(super) method: &'static str,
    /// The number of configurations that the searches have visited.
    pub(super) states: u64,
    /// A search has found an order up to this position.
    pub(super) decided: usize,
}

impl<'a> Object<'a> {
    pub(super) fn new(
        judge: &'a Judge<'a>,
        partition: &'a Partition,
        rows: &'static [Row],
    ) -> Self {
        Self {
            judge,
            partition,
            calls: OnceCell::new(),
            part: None,
            rest: rows,
            method: "",
            states: 0,
            decided: 0,
        }
    }

    /// Returns a part of this object, for the remaining methods.
    pub(super) fn part(&self, calls: Calls<AnyOp>) -> Self {
        Self {
            part: Some(calls.as_slice().iter().map(Call::invoked).collect()),
            calls: calls.into(),
            ..Self::new(self.judge, self.partition, self.rest)
        }
    }

    /// Asks the remaining methods until one decides.
    pub(super) fn decide(mut self) -> Judged {
        let calls = self.len();
        while let [row, rest @ ..] = self.rest {
            self.rest = rest;
            self.method = row.method.name();
            if calls < row.calls_min {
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
            .object_kind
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
    pub(super) fn calls(&self, partition: &Partition) -> Calls<AnyOp> {
        calls_at(&self.model, self.history, &mut self.positions(partition))
    }
}
