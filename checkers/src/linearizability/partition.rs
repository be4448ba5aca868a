//! Splits a history by key, and translates its operations for a model.
//!
//! For example, `write ["x" "red"]` becomes the record of a put on the object `"x"`, with a number for `"red"`. A
//! monitor never sees keys or texts.

use std::ops::Range;

use rustc_hash::FxHashMap;
use tribunal_histories::{History, Operation, Outcome, Process, Value, ValueId};

use super::numbers::Numbers;
use super::record::{NEVER, OpRecord, OpRecords, RecordKind};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls, CompactOp, Misfit, ObjectKind, OpKind};
use crate::request::CheckError;

/// A history, split by key.
#[derive(Debug)]
pub(crate) struct Split {
    /// Sorted by key.
    pub(crate) partitions: Vec<Partition>,
    /// The operations of all partitions, one partition after the other, each sorted by invocation. Operations that
    /// neither change anything nor tell anything are left out.
    op_records: Vec<OpRecord>,
    /// The number of client operations.
    pub(crate) operations: u64,
}

/// The operations on one object.
#[derive(Clone, Debug)]
pub(crate) struct Partition {
    /// The key of the object; nil if the history has only one object.
    pub(crate) key: Value,
    op_records: Range<usize>,
    /// How many values there are, numbered from 0, if a monitor may judge the partition.
    values: usize,
}

impl Split {
    /// Returns the operations of a partition.
    pub(crate) fn op_records(&self, partition: &Partition) -> &[OpRecord] {
        &self.op_records[partition.op_records.clone()]
    }

    /// Returns the number of operations that change or tell something.
    pub(crate) fn marks_len(&self) -> usize {
        self.op_records.len()
    }

    /// Returns the operations of a partition for a monitor.
    pub(crate) fn records(&self, partition: &Partition) -> OpRecords<'_> {
        OpRecords {
            op_records: self.op_records(partition),
            values: partition.values,
            end: NEVER,
        }
    }
}

/// Splits a history by the key of its events.
pub(crate) fn split(model: &AnyModel, history: &History) -> Result<Split, CheckError> {
    let mut reader = HistorySplitter::new(model, history);
    let SplitOperations {
        mut op_records,
        ranges,
        keys,
        operations,
    } = match reader.one_object(history)? {
        Some(read) => read,
        None => reader.objects(history)?,
    };

    let counts = match &model.discipline() {
        Some(ObjectKind::Register(initial)) => {
            let initial = reader.numbers.number(initial);
            reader.numbers.pack(&mut op_records, &ranges, Some(initial))
        }
        Some(ObjectKind::Fifo | ObjectKind::Lifo | ObjectKind::Pool) => {
            reader.numbers.pack(&mut op_records, &ranges, None)
        }
        Some(ObjectKind::Priority) => reader.numbers.rank(&mut op_records, &ranges),
        None => vec![0; ranges.len()],
    };

    let mut partitions: Vec<_> = keys
        .iter()
        .zip(ranges.into_iter().zip(counts))
        .map(|(key, (op_records, values))| Partition {
            key: history.value(*key),
            op_records,
            values,
        })
        .collect();
    partitions.sort_by(|a, b| a.key.cmp(&b.key));
    Ok(Split {
        partitions,
        op_records,
        operations,
    })
}

/// The operations of a history, sorted by object.
struct SplitOperations {
    op_records: Vec<OpRecord>,
    /// For each object, the range of its operations.
    ranges: Vec<Range<usize>>,
    /// For each object, its key.
    keys: Vec<ValueId>,
    operations: u64,
}

/// The keys, in the order in which they appear.
struct KeyOrder {
    ids: Vec<ValueId>,
    places: FxHashMap<ValueId, u32>,
    /// A cache of indexes, by the last bits of the key's number. If there are few keys, all of them are found here.
    near: Vec<(ValueId, u32)>,
}

impl KeyOrder {
    const NEAR: usize = 1024;

    fn new() -> Self {
        Self {
            ids: Vec::new(),
            places: FxHashMap::default(),
            near: vec![(ValueId::NIL, NEVER); Self::NEAR],
        }
    }

    #[inline]
    fn place(&mut self, key: ValueId) -> u32 {
        let near = &mut self.near[key.number() as usize % Self::NEAR];
        if near.0 != key || near.1 == NEVER {
            let place = *self.places.entry(key).or_insert_with(|| {
                self.ids.push(key);
                position_of(self.ids.len() - 1)
            });
            *near = (key, place);
        }
        near.1
    }
}

/// Translates the operations of a history, and sorts them by object.
struct HistorySplitter<'a> {
    meanings: Interpretations<'a>,
    verbs: Verbs,
    numbers: Numbers<'a>,
}

impl<'a> HistorySplitter<'a> {
    fn new(model: &'a AnyModel, history: &'a History) -> Self {
        Self {
            meanings: Interpretations::new(model, history),
            verbs: Verbs::new(model, history),
            numbers: Numbers::new(history),
        }
    }

    /// Returns the operations, if all of them are on one object.
    fn one_object(&mut self, history: &History) -> Result<Option<SplitOperations>, CheckError> {
        let mut op_records = Vec::with_capacity(history.len() / 2);
        let mut key = None;
        let mut operations = 0;
        for invoked in history.invocations() {
            let Some(operation) = history.operation(invoked) else {
                continue;
            };
            // There is a second object. Start again, and count the operations of each object first.
            if *key.get_or_insert(operation.key) != operation.key {
                return Ok(None);
            }
            operations += 1;
            match self.plain(&operation) {
                Some(op_record) => op_records.push(op_record),
                None => op_records.extend(self.interpreted(invoked)?),
            }
        }

        let keys = Vec::from_iter(key);
        let all = 0..op_records.len();
        Ok(Some(SplitOperations {
            ranges: keys.iter().map(|_| all.clone()).collect(),
            op_records,
            keys,
            operations,
        }))
    }

    fn objects(&mut self, history: &History) -> Result<SplitOperations, CheckError> {
        let mut keys = KeyOrder::new();
        let mut ends: Vec<usize> = Vec::new();
        let mut operations = 0;
        for invoked in history.invocations() {
            let place = keys.place(history.events()[invoked].key) as usize;
            if place == ends.len() {
                ends.push(0);
            }
            ends[place] += 1;
            operations += 1;
        }

        // Three objects with 2, 5 and 3 operations begin at indexes 0, 2 and 7. Each index then moves on as operations
        // are added.
        let mut sum = 0;
        for end in &mut ends {
            sum += std::mem::replace(end, sum);
        }

        let starts = ends.clone();
        let mut op_records = vec![OpRecord::NOTHING; sum];
        for invoked in history.invocations() {
            let Some(operation) = history.operation(invoked) else {
                continue;
            };
            let op_record = match self.plain(&operation) {
                Some(op_record) => Some(op_record),
                None => self.interpreted(invoked)?,
            };
            if let Some(op_record) = op_record {
                let end = &mut ends[keys.place(operation.key) as usize];
                op_records[*end] = op_record;
                *end += 1;
            }
        }

        let ranges = starts.into_iter().zip(ends).map(|(start, end)| start..end);
        Ok(SplitOperations {
            op_records,
            ranges: ranges.collect(),
            keys: keys.ids,
            operations,
        })
    }

    /// Returns the record of an operation, if its name says enough.
    #[inline(always)]
    fn plain(&self, operation: &Operation) -> Option<OpRecord> {
        let (record_kind, value) = self.verbs.plain(operation)?;
        // A dequeue that found nothing has no element. But nil may also be an element like any other.
        let is_of_nothing =
            value.is_nil() && matches!(record_kind, RecordKind::TakeNone | RecordKind::TakeSome);
        let value = if is_of_nothing { NEVER } else { value.number() };
        Some(at(operation, OpRecord::new(record_kind, value)))
    }

    /// Returns the record of the operation that was invoked at a position. Returns `None` if it neither changes
    /// anything nor tells anything.
    #[inline(never)]
    fn interpreted(&mut self, invoked: usize) -> Result<Option<OpRecord>, CheckError> {
        let Interpretations { model, history, .. } = self.meanings;
        let Some(operation) = history.operation(invoked) else {
            return Ok(None);
        };
        let op = self.meanings.of(&operation).map_err(|misfit| {
            CheckError::misfit(
                (model.name(), model.operations()),
                history,
                &operation,
                misfit,
            )
        })?;
        Ok(op.map(|op| op_record(&operation, model.compact_op(&op), &mut self.numbers)))
    }
}

/// Translates operations for a model. Each distinct operation is translated once.
pub(crate) struct Interpretations<'a> {
    model: &'a AnyModel,
    history: &'a History,
    places: FxHashMap<(Process, usize, Outcome, ValueId, ValueId), usize>,
    ops: Vec<Option<AnyOp>>,
}

/// What an operation means to the model.
enum Interpretation<Op> {
    /// The same as an earlier operation, at this index.
    Known(usize),
    /// Something new. If there are many different operations, this is not looked up.
    New(Option<Op>),
}

impl<'a> Interpretations<'a> {
    /// How many operations are looked up. If there are more, hardly any is repeated.
    const OPS_MAX: usize = 1024;

    pub(crate) fn new(model: &'a AnyModel, history: &'a History) -> Self {
        Self {
            model,
            history,
            places: FxHashMap::default(),
            ops: Vec::new(),
        }
    }

    /// Translates an operation: see [`AnyModel::interpret`].
    #[inline]
    pub(crate) fn of(&mut self, operation: &Operation) -> Result<Option<AnyOp>, Misfit> {
        Ok(match self.find(operation)? {
            Interpretation::Known(place) => self.ops[place].clone(),
            Interpretation::New(op) => op,
        })
    }

    #[inline]
    fn find(&mut self, operation: &Operation) -> Result<Interpretation<AnyOp>, Misfit> {
        let Self { model, history, .. } = *self;
        if self.ops.len() >= Self::OPS_MAX {
            return Ok(Interpretation::New(model.interpret(history, operation)?));
        }

        let Operation {
            process,
            function,
            outcome,
            input,
            output,
            ..
        } = *operation;
        // For a lock, it matters who releases it. For other models, `write 1` means the same whoever calls it.
        let process = if model.knows_process() {
            process
        } else {
            Process::Nemesis
        };
        let key = (process, function.number(), outcome, input, output);
        if let Some(index) = self.places.get(&key) {
            return Ok(Interpretation::Known(*index));
        }

        let op = model.interpret(history, operation)?;
        let index = self.ops.len();
        self.places.insert(key, index);
        self.ops.push(op);
        Ok(Interpretation::Known(index))
    }
}

/// What operations do whose names say enough.
#[derive(Debug)]
pub(crate) struct Verbs {
    /// For each name and outcome, what the operation does. This is a table because a branch would be mispredicted
    /// often.
    plans: Vec<[Option<FunctionPlan>; Outcome::COUNT]>,
}

/// What operations with a certain name and outcome do.
#[derive(Clone, Copy, Debug)]
struct FunctionPlan {
    record_kind: RecordKind,
    /// True if the value is the result, not the argument.
    is_of_output: bool,
    /// What they do if that value is nil; `None` if the name does not say.
    of_nil: Option<RecordKind>,
}

impl FunctionPlan {
    fn new(op_kind: OpKind, outcome: Outcome) -> Option<Self> {
        // A failed operation did nothing, and a crashed read tells nothing. Neither becomes a record.
        let (record_kind, is_of_output, of_nil) = match (op_kind, outcome) {
            (OpKind::Read, Outcome::Ok) => (RecordKind::Read, true, Some(RecordKind::Read)),
            (OpKind::ReadUnlessNil, Outcome::Ok) => (RecordKind::Read, true, None),
            (OpKind::Write, Outcome::Ok | Outcome::Info) => {
                (RecordKind::Write, false, Some(RecordKind::Write))
            }
            (OpKind::Put, Outcome::Ok | Outcome::Info) => (RecordKind::Put, false, None),
            (OpKind::Take, Outcome::Ok) => (RecordKind::Take, true, Some(RecordKind::TakeNone)),
            (OpKind::Take, Outcome::Info) => {
                (RecordKind::TakeSome, true, Some(RecordKind::TakeSome))
            }
            _ => return None,
        };
        Some(Self {
            record_kind,
            is_of_output,
            of_nil,
        })
    }
}

impl Verbs {
    pub(crate) fn new(model: &AnyModel, history: &History) -> Self {
        let names = history.functions().iter();
        let plans = names.map(|name| {
            let op_kind = model.op_kind(name);
            Outcome::ALL.map(|outcome| FunctionPlan::new(op_kind?, outcome))
        });
        Self {
            plans: plans.collect(),
        }
    }

    /// Returns what an operation does, and its value, if the model is not needed for that.
    #[inline(always)]
    pub(crate) fn plain(&self, operation: &Operation) -> Option<(RecordKind, ValueId)> {
        let Operation { input, output, .. } = *operation;
        let plan = self.plans[operation.function.number()][operation.outcome as usize]?;
        // There is a result where none is expected, so the model has to judge it.
        if !(plan.is_of_output | output.is_nil() | (output == input)) {
            return None;
        }
        let value = if plan.is_of_output { output } else { input };
        let record_kind = if value.is_nil() {
            plan.of_nil?
        } else {
            plan.record_kind
        };
        Some((record_kind, value))
    }
}

fn op_record(operation: &Operation, record: CompactOp<'_>, numbers: &mut Numbers<'_>) -> OpRecord {
    let mut about = |record_kind, value| OpRecord::new(record_kind, numbers.number(value));
    let op_record = match record {
        CompactOp::Read(value) => about(RecordKind::Read, value),
        CompactOp::Write(value) => about(RecordKind::Write, value),
        CompactOp::Put(element) => about(RecordKind::Put, element),
        CompactOp::Take(element) => about(RecordKind::Take, element),
        CompactOp::Cas(found, stored) => {
            OpRecord::cas(numbers.number(found), numbers.number(stored))
        }
        CompactOp::TakeSome => OpRecord::new(RecordKind::TakeSome, NEVER),
        CompactOp::TakeNone => OpRecord::new(RecordKind::TakeNone, NEVER),
        CompactOp::Other => OpRecord::NOTHING,
    };
    at(operation, op_record)
}

/// Makes a record with the positions of an operation.
#[inline]
fn at(operation: &Operation, op_record: OpRecord) -> OpRecord {
    let returned = operation.returned.map_or(NEVER, position_of);
    op_record.between(position_of(operation.invoked), returned)
}

/// Converts a position to 32 bits.
pub(crate) fn position_of(position: usize) -> u32 {
    u32::try_from(position).expect("histories are bounded so")
}

/// Converts an operation for the search, which names it by the position of its invocation.
fn call(operation: &Operation) -> Call {
    let is_required = operation.outcome != Outcome::Info;
    Call::new(operation.invoked, operation.returned, is_required)
}

/// Converts operations for the search, given the positions of their invocations.
pub(crate) fn calls(model: &AnyModel, history: &History, positions: &[usize]) -> Calls<AnyOp> {
    calls_at(model, history, &mut positions.iter().copied())
}

/// Does the same for positions that are not stored in a list.
pub(crate) fn calls_at(
    model: &AnyModel,
    history: &History,
    positions: &mut dyn ExactSizeIterator<Item = usize>,
) -> Calls<AnyOp> {
    let mut meanings = Interpretations::new(model, history);
    // For each interpretation, its index among the operations of the calls.
    let mut places: Vec<Option<u32>> = Vec::new();
    let mut calls = Calls::default().with(Vec::with_capacity(positions.len()));

    for operation in positions.filter_map(|position| history.operation(position)) {
        let op = match meanings.find(&operation) {
            Ok(Interpretation::Known(place)) => {
                if place == places.len() {
                    let op = meanings.ops[place].clone();
                    places.push(op.map(|op| calls.add_op(op)));
                }
                places[place]
            }
            Ok(Interpretation::New(op)) => op.map(|op| calls.add_op(op)),
            Err(_) => None,
        };
        if let Some(op) = op {
            calls.push(op, call(&operation));
        }
    }
    calls
}

/// Returns a call as if it were still in flight at the end of the history: it may have taken effect, and its result is
/// unknown. Returns `None` if it then tells nothing.
pub(crate) fn unreturned(model: &AnyModel, history: &History, of: &Call) -> Option<(AnyOp, Call)> {
    let operation = history
        .operation(of.invoked())
        .filter(|operation| operation.outcome != Outcome::Fail)?;
    in_doubt(model, history, &operation)
}

/// Translates an operation as if it had ended in `info`: it may have taken effect at any time since it began. Returns
/// `None` if it then tells nothing.
pub(crate) fn in_doubt(
    model: &AnyModel,
    history: &History,
    operation: &Operation,
) -> Option<(AnyOp, Call)> {
    let operation = Operation {
        outcome: Outcome::Info,
        returned: None,
        ..*operation
    };
    let op = model.interpret(history, &operation).ok()??;
    Some((op, call(&operation)))
}

/// Returns the calls that began before a position, with what was known by then: calls in flight count as crashed.
pub(crate) fn known_at(
    model: &AnyModel,
    history: &History,
    calls: &Calls<AnyOp>,
    end: usize,
) -> Calls<AnyOp> {
    let mut known = calls.with(Vec::new());
    let begun = calls.as_slice().iter();
    for call in begun.take_while(|call| call.invoked() < end) {
        // A call that returned later was still in flight: its result was not known, and it may not have taken effect.
        if call.returned().is_none_or(|returned| returned < end) {
            known.push(call.op, *call);
        } else if let Some((op, call)) = unreturned(model, history, call) {
            let op = known.add_op(op);
            known.push(op, call);
        }
    }
    known
}
