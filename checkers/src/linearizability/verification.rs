//! Verifies a linearization in one pass over it, with code that shares nothing with the search.
//!
//! For example, the order 4, 0 puts the operation invoked at position 4 before the one invoked at position 0. It is
//! rejected if the latter had returned at position 3.

mod pool;

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use tribunal_histories::{History, Operation, Outcome, ValueId};

use self::pool::Pool;
use super::partition::{Interpretations, Verbs, position_of};
use super::record::{NEVER, OpRecord, RecordKind};
use crate::model::ObjectKind;
use crate::model::any::{AnyModel, AnyOp, AnyState};

/// The reason why an order is not a linearization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum VerificationError {
    #[error("the operation at position {0} is repeated, or is not in the history")]
    NotACall(u32),
    #[error("the operation at position {0} took effect, but is missing")]
    Missing(u32),
    #[error("the operation at position {0} is placed before one that completed before it began")]
    RealTimeOrder(u32),
    #[error("the operation at position {0} is illegal at its place")]
    Illegal(u32),
}

/// Verifies orders of the operations of a history.
#[derive(Debug)]
pub(crate) struct Verifier<'a> {
    model: &'a AnyModel,
    history: &'a History,
    verbs: Verbs,
    /// For each position, whether its operation is still missing in the current order, as bits. Between two calls, all
    /// are 0.
    missing: Vec<u64>,
}

/// The operations of an object, and a supposed order of them, by the positions of their invocations.
pub(crate) type Claim<'a> = (&'a [OpRecord], &'a [u32]);

/// True if an order is a linearization.
pub(crate) type Verified = Result<(), VerificationError>;

impl<'a> Verifier<'a> {
    pub(crate) fn new(model: &'a AnyModel, history: &'a History) -> Self {
        Self {
            model,
            history,
            verbs: Verbs::new(model, history),
            missing: vec![0; history.len().div_ceil(64)],
        }
    }

    /// Verifies orders of different objects. An order must have every operation that certainly took effect, and none
    /// twice. An operation must not come before one that returned before it began. And the model must allow the order.
    pub(crate) fn verify_all(&mut self, claims: &[Claim<'_>]) -> Vec<Verified> {
        let Self {
            model,
            history,
            verbs,
            missing,
        } = self;
        let mut verified = vec![None; claims.len()];
        // Most histories are of registers and queues, whose operations can be recognised by name. Where names do not
        // say enough, the model verifies the order again.
        if let Some(object) = Plain::new(model, history) {
            let read = |operation: &Operation| verbs.plain(operation);
            let happens =
                |object: &mut Plain, (record_kind, value)| object.advance(record_kind, value);
            verified = walk(history, missing, claims, &object, read, happens);
        }

        let unknown = (0..claims.len()).filter(|claim| verified[*claim].is_none());
        let unknown: Vec<usize> = unknown.collect();
        let some: Vec<_> = unknown.iter().map(|claim| claims[*claim]).collect();
        let mut meanings = Interpretations::new(model, history);
        let read = |operation: &Operation| Some(meanings.of(operation).ok().flatten());
        let happens = |state: &mut AnyState, op: Option<AnyOp>| {
            Some(op.is_some_and(|op| model.advance(state, &op)))
        };
        let again = walk(history, missing, &some, &model.initial(), read, happens);
        for (claim, again) in unknown.into_iter().zip(again) {
            verified[claim] = again;
        }

        let known = verified.into_iter();
        known
            .map(|one| one.expect("a model knows whether an operation can happen"))
            .collect()
    }

    /// Verifies one order.
    #[cfg(test)]
    pub(crate) fn verify(&mut self, op_records: &[OpRecord], order: &[u32]) -> Verified {
        self.verify_all(&[(op_records, order)]).remove(0)
    }
}

/// How far an order has been verified.
struct OrderWalker<'a, Object> {
    /// The object of the operations.
    key: Option<ValueId>,
    rest: &'a [u32],
    latest_invocation: u32,
    object: Object,
    /// Why it stopped, if it did.
    stopped: Option<WalkStopped>,
}

/// Why the verification of an order stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WalkStopped {
    /// The order is wrong.
    Refused(VerificationError),
    /// Only the model can tell whether the next operation is possible.
    Unknown,
}

/// Verifies several orders side by side, because each of them is spread over the whole history. `read` returns what an
/// operation does, and `happens` whether the object allows it next. Returns `None` for an order if either cannot tell.
fn walk<Object: Clone, Op>(
    history: &History,
    missing: &mut [u64],
    claims: &[Claim<'_>],
    object: &Object,
    mut read: impl FnMut(&Operation) -> Option<Op>,
    mut happens: impl FnMut(&mut Object, Op) -> Option<bool>,
) -> Vec<Option<Verified>> {
    const EVENTS_AT_ONCE: u32 = 1 << 14;
    if claims.is_empty() {
        return Vec::new();
    }

    for (op_records, _) in claims {
        for op_record in *op_records {
            let (word, bit) = place(op_record.invoked);
            // The walk clears these bits. An operation that comes a second time is no longer missing, and is noticed.
            missing[word] |= bit;
        }
    }

    let mut walkers: Vec<_> = claims
        .iter()
        .map(|(op_records, order)| OrderWalker {
            key: key(history, op_records),
            rest: order,
            latest_invocation: 0,
            object: object.clone(),
            stopped: None,
        })
        .collect();
    let end = position_of(history.len());
    let mut until = 0;
    while until < end {
        let from = until;
        until = end.min(until.saturating_add(EVENTS_AT_ONCE));
        // All walkers read the same part of the history, one after the other, while it is in the processor's cache.
        history.fetch(from as usize..until as usize);
        for walker in &mut walkers {
            if walker.stopped.is_none() {
                let walked = walker.advance(until, history, missing, &mut read, &mut happens);
                walker.stopped = walked.err();
            }
        }
    }

    let walked = walkers.into_iter().zip(claims);
    walked
        .map(|(walker, (op_records, order))| {
            // The remaining operations do not begin anywhere in the history.
            let unheard = walker
                .rest
                .first()
                .map(|at| WalkStopped::Refused(VerificationError::NotACall(*at)));
            let stopped = walker.stopped.or(unheard);
            if stopped.is_none() && op_records.len() == order.len() {
                // The order has as many operations as there are, none of them twice. So it has them all.
                return Some(Ok(()));
            }
            let complete = left(history, missing, op_records);
            match stopped {
                None => Some(complete),
                Some(WalkStopped::Refused(refused)) => Some(Err(refused)),
                Some(WalkStopped::Unknown) => None,
            }
        })
        .collect()
}

/// Clears the remaining bits of some operations. Fails if one of them certainly took effect.
fn left(history: &History, missing: &mut [u64], op_records: &[OpRecord]) -> Verified {
    let mut left_out = None;
    for op_record in op_records {
        let (word, bit) = place(op_record.invoked);
        if missing[word] & bit != 0 {
            missing[word] ^= bit;
            let operation = history.operation(op_record.invoked as usize);
            let is_required = operation.is_some_and(|one| one.outcome != Outcome::Info);
            left_out = left_out.or(is_required.then_some(op_record.invoked));
        }
    }
    left_out.map_or(Ok(()), |position| Err(VerificationError::Missing(position)))
}

impl<Object> OrderWalker<'_, Object> {
    /// Verifies the next operations of an order, up to the first that begins after a position.
    fn advance<Op>(
        &mut self,
        until: u32,
        history: &History,
        missing: &mut [u64],
        mut read: impl FnMut(&Operation) -> Option<Op>,
        mut happens: impl FnMut(&mut Object, Op) -> Option<bool>,
    ) -> Result<(), WalkStopped> {
        // Reads several operations in a row, because a processor can fetch them in parallel.
        const READ: usize = 64;
        let mut some_read = Vec::with_capacity(READ);

        loop {
            let begun = self.rest.iter().take(READ);
            let begun = begun.take_while(|position| **position < until).count();
            if begun == 0 {
                return Ok(());
            }
            let (some, rest) = self.rest.split_at(begun);
            self.rest = rest;
            some_read.extend(some.iter().map(|position| {
                let operation = history.operation(*position as usize)?;
                // The operation is on another object.
                if Some(operation.key) != self.key {
                    return None;
                }
                let returned = operation.returned.map_or(NEVER, position_of);
                Some((returned, read(&operation)))
            }));
            for (position, known) in some.iter().zip(some_read.drain(..)) {
                let (word, bit) = place(*position);
                let is_missing = missing.get(word).is_some_and(|word| word & bit != 0);
                let Some((returned, op)) = known.filter(|_| is_missing) else {
                    return Err(WalkStopped::Refused(VerificationError::NotACall(*position)));
                };
                missing[word] ^= bit;
                self.latest_invocation = self.latest_invocation.max(*position);
                // An earlier operation of the order began after this one had returned.
                if returned < self.latest_invocation {
                    let refused = VerificationError::RealTimeOrder(self.latest_invocation);
                    return Err(WalkStopped::Refused(refused));
                }
                let happens = op.and_then(|op| happens(&mut self.object, op));
                if !happens.ok_or(WalkStopped::Unknown)? {
                    return Err(WalkStopped::Refused(VerificationError::Illegal(*position)));
                }
            }
        }
    }
}

/// Returns the key of the object that the operations are about.
fn key(history: &History, op_records: &[OpRecord]) -> Option<ValueId> {
    let first = history.operation(op_records.first()?.invoked as usize);
    first.map(|operation| operation.key)
}

/// Returns the word and the bit of a position.
fn place(position: u32) -> (usize, u64) {
    ((position / 64) as usize, 1 << (position % 64))
}

/// A register or an unordered queue that stores ids instead of values, for operations whose names say enough. It
/// behaves like its model.
#[derive(Clone)]
enum Plain {
    /// A register with its value; `None` for an initial value that no operation has.
    Register(Option<ValueId>),
    Fifo(VecDeque<ValueId>),
    Lifo(Vec<ValueId>),
    Priority(BinaryHeap<Reverse<ValueId>>),
    Pool(Pool),
}

impl Plain {
    fn new(model: &AnyModel, history: &History) -> Option<Self> {
        Some(match model.discipline()? {
            ObjectKind::Register(initial) => Self::Register(history.values().find(&initial)),
            ObjectKind::Fifo => Self::Fifo(VecDeque::new()),
            ObjectKind::Lifo => Self::Lifo(Vec::new()),
            ObjectKind::Priority => Self::Priority(BinaryHeap::new()),
            ObjectKind::Pool => Self::Pool(Pool::default()),
        })
    }

    /// Applies an operation, and returns whether it is possible. Returns `None` if only the model can tell.
    #[inline]
    fn advance(&mut self, record_kind: RecordKind, value: ValueId) -> Option<bool> {
        let taken = match (self, record_kind) {
            // A branch on read or write would be mispredicted often. After a successful read, storing its value changes
            // nothing.
            (Self::Register(held), RecordKind::Read | RecordKind::Write) => {
                let fits = (record_kind == RecordKind::Write) | (*held == Some(value));
                *held = Some(value);
                return Some(fits);
            }
            (Self::Fifo(elements), RecordKind::Put) => {
                elements.push_back(value);
                return Some(true);
            }
            (Self::Lifo(elements), RecordKind::Put) => {
                elements.push(value);
                return Some(true);
            }
            (Self::Priority(elements), RecordKind::Put) => {
                // Only the ids of integers are in the order of their values.
                elements.push(Reverse(
                    Some(value).filter(|value| value.is_small_integer())?,
                ));
                return Some(true);
            }
            (Self::Pool(pool), _) => return pool.advance(record_kind, value),
            (Self::Fifo(elements), _) => elements.pop_front(),
            (Self::Lifo(elements), _) => elements.pop(),
            (Self::Priority(elements), _) => elements.pop().map(|Reverse(element)| element),
            (Self::Register(_), _) => return None,
        };
        match record_kind {
            RecordKind::Take => Some(taken == Some(value)),
            RecordKind::TakeSome => Some(taken.is_some()),
            RecordKind::TakeNone => Some(taken.is_none()),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{BuildOptions, EventRecord, Kind, Process, Value};

    use super::*;
    use crate::linearizability::partition::split;
    use crate::model::{FailedCas, Model, NilRead, Register, Semantics};

    fn register() -> AnyModel {
        let semantics = Semantics {
            nil_read: NilRead::Absent,
            failed_cas: FailedCas::DidNotHappen,
            negative_balances: false,
        };
        AnyModel::new(Register::new(&Value::Nil, semantics).unwrap())
    }

    #[test]
    fn an_order_has_no_operation_of_another_object() {
        let write = |process, kind, key: i64| {
            let process = Process::Client(process);
            EventRecord::new(process, kind, "write", key.into(), 1.into())
        };
        let records = [
            write(0, Kind::Invoke, 7),
            write(1, Kind::Invoke, 8),
            write(0, Kind::Ok, 7),
            write(1, Kind::Ok, 8),
        ];
        let history = History::from_records(records, BuildOptions::default()).unwrap();
        let model = register();
        let split = split(&model, &history).unwrap();
        let op_records = [0, 1].map(|at| split.op_records(&split.partitions[at]));
        let mut verifier = Verifier::new(&model, &history);
        let mut verify = |one: &[u32], other: &[u32]| {
            verifier.verify_all(&[(op_records[0], one), (op_records[1], other)])
        };
        assert_eq!(verify(&[0], &[1]), [Ok(()), Ok(())]);
        let [one, other] = [0, 1].map(|at| Err(VerificationError::NotACall(at)));
        assert_eq!(verify(&[1], &[0]), [other, one]);
        assert_eq!(verify(&[0, 1], &[1]), [other, Ok(())]);
        assert_eq!(
            verify(&[0], &[]),
            [Ok(()), Err(VerificationError::Missing(1))]
        );
    }

    #[test]
    fn each_way_to_be_wrong_is_refused() {
        let model = register();
        let event = |process, kind, function: &str, value: i64| {
            EventRecord::new(
                Process::Client(process),
                kind,
                function,
                Value::Nil,
                value.into(),
            )
        };
        let records = [
            event(0, Kind::Invoke, "write", 1),
            event(1, Kind::Invoke, "write", 2),
            event(0, Kind::Ok, "write", 1),
            event(2, Kind::Invoke, "read", 1),
            event(1, Kind::Ok, "write", 2),
            event(2, Kind::Ok, "read", 1),
            event(3, Kind::Invoke, "write", 3),
        ];
        let history = History::from_records(records, BuildOptions::default()).unwrap();
        let split = split(&model, &history).unwrap();
        let op_records = split.op_records(&split.partitions[0]);
        let mut verifier = Verifier::new(&model, &history);
        let mut verify = |order: &[u32]| verifier.verify(op_records, order);
        assert_eq!(verify(&[0, 3, 1]), Ok(()));
        assert_eq!(verify(&[0, 3, 1, 6]), Ok(()));
        assert_eq!(verify(&[0, 3]), Err(VerificationError::Missing(1)));
        assert_eq!(verify(&[0, 3, 3]), Err(VerificationError::NotACall(3)));
        assert_eq!(verify(&[9]), Err(VerificationError::NotACall(9)));
        assert_eq!(verify(&[0, 1, 3]), Err(VerificationError::Illegal(3)));
        assert_eq!(verify(&[1, 6, 0]), Err(VerificationError::RealTimeOrder(6)));
    }
}
