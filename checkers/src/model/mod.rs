//! Sequential specifications: what an object does if its operations come one after another.
//!
//! Each model has a file, and a line in the registry of [`check`](crate::check). It defines the operations, what an
//! operation with an unknown outcome may have done, and how the state changes. A history of many objects is split by
//! key first, because it is linearizable exactly if it is for each object (Herlihy and Wing 1990, theorem 1; as
//! partitioning, Horn and Kroening, FORTE 2015).

mod acknowledged;
pub(crate) mod any;
mod bank;
mod calls;
mod cas_register;
mod compact_op;
mod consensus;
mod container;
mod counter;
mod deque;
mod etcd;
mod fenced_lock;
mod fifo_queue;
mod holders;
mod kv;
mod list_append;
mod lock_answer;
mod log;
mod multi_register;
mod multiset;
mod mutex;
mod nondeterministic;
mod priority_queue;
mod reentrant_lock;
mod register;
mod semaphore;
pub(crate) mod sequence;
mod set;
mod shared_list;
mod shared_map;
mod shared_queue;
mod snapshot;
mod stack;
mod unordered_queue;
mod versioned_register;

use std::fmt::Debug;
use std::hash::Hash;
use std::ops::RangeInclusive;

use tribunal_histories::{History, Operation, Process, Value};

pub use bank::{Accounts, Bank};
pub use calls::{Call, Calls};
pub use cas_register::CasRegister;
pub use compact_op::{
    Collection, CollectionOp, CompactOp, GrowingSetOp, ObjectKind, OpKind, RegistersOp, Sequence,
    SequenceOp, SumOp,
};
pub use consensus::Consensus;
pub use container::ContainerOp;
pub use counter::LinearizableCounter;
pub use deque::{Deque, DequeOp, End};
pub use etcd::Etcd;
pub(crate) use etcd::{EtcdOp, EtcdState, InformedEtcd, Watch, Witnesses};
pub use fenced_lock::{Fence, FencedLock, FencedLockOp};
pub use fifo_queue::FifoQueue;
pub use kv::Kv;
pub use list_append::ListAppend;
pub use log::{Entries, Log, LogOp};
pub use multi_register::MultiRegister;
pub use multiset::{Multiset, MultisetOp};
pub use mutex::Mutex;
pub use nondeterministic::{NondeterministicModel, Possible, PowerSet};
pub use priority_queue::PriorityQueue;
pub use reentrant_lock::{Owner, ReentrantLock, ReentrantLockOp};
pub use register::Register;
pub use semaphore::{Semaphore, SemaphoreOp};
pub use set::LinearizableSet;
pub use shared_list::SharedList;
pub use shared_map::{SharedBag, SharedMap, SharedSet};
pub use shared_queue::SharedQueue;
pub use snapshot::Snapshot;
pub use stack::Stack;
pub use unordered_queue::UnorderedQueue;
pub use versioned_register::{VersionedOp, VersionedRegister};

pub(crate) use acknowledged::acknowledged;
pub(crate) use bank::{
    Banking, OPENING_BALANCE, OPERATIONS as BANK_OPERATIONS, Opening, banking, missing_balance,
};
pub(crate) use counter::{Change, OPERATIONS as COUNTER_OPERATIONS, change, first};
pub use counter::{ReportedSum, Tally};

/// What a read of nil means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NilRead {
    /// The object was absent (etcd, Dragonboat). The default if objects are absent at first.
    Absent,
    /// Nothing: the client did not record what it read (Knossos). The default if there is an initial value.
    Unconstrained,
}

/// What a failed compare-and-set means.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum FailedCas {
    /// It did not happen (Knossos, and what `fail` means everywhere else).
    #[default]
    DidNotHappen,
    /// It found another value than it expected (Porcupine's model of etcd).
    ObservedOther,
}

/// Options about which tools disagree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Semantics {
    /// What a read of nil means.
    pub nil_read: NilRead,
    /// What a failed compare-and-set means.
    pub failed_cas: FailedCas,
    /// True if the accounts of a bank may be overdrawn.
    pub negative_balances: bool,
}

/// An operation of a model, described for messages and documentation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Its names, the most common one first.
    pub names: &'static [&'static str],
    /// The shape of its argument; empty if that is ignored.
    pub input: &'static str,
    /// The shape of its result; empty if that is ignored.
    pub output: &'static str,
}

impl Shape {
    /// Describes an operation by its names, and by the shapes of its argument and its result.
    pub const fn new(
        names: &'static [&'static str],
        input: &'static str,
        output: &'static str,
    ) -> Self {
        Self {
            names,
            input,
            output,
        }
    }
}

/// An operation as a history records it.
#[derive(Clone, Debug)]
pub struct Recorded<'a> {
    /// The client. If the model does not care, this may be any process: see [`Model::KNOWS_PROCESS`].
    pub process: Process,
    /// Its name.
    pub function: &'a str,
    /// Its argument, from the invocation.
    pub input: Value,
    /// Its result, from the completion; `None` if the outcome is unknown.
    pub output: Option<Value>,
}

impl<'a> Recorded<'a> {
    /// Returns an operation of a history. If `is_known` is false, its result is left out.
    pub(crate) fn of(history: &'a History, operation: &Operation, is_known: bool) -> Self {
        Self {
            process: operation.process,
            function: history.function(operation.function),
            input: history.value(operation.input),
            output: is_known.then(|| history.value(operation.output)),
        }
    }

    /// Returns what a read found. Returns `None` if the read tells nothing, because its result is unknown, or because
    /// it is nil and nil means nothing.
    fn read(&self, semantics: Semantics) -> Option<Value> {
        self.output
            .clone()
            .filter(|value| !value.is_nil() || semantics.nil_read == NilRead::Absent)
    }

    /// Checks that the result says no more than that the operation was done: see
    /// [`says_done`](acknowledged::says_done).
    fn done(&self) -> Result<(), Misfit> {
        let output = self.output.as_ref();
        let is_done = output.is_none_or(|output| acknowledged::says_done(&self.input, output));
        is_done.then_some(()).ok_or(Misfit::Output)
    }

    /// Returns whether the result says that the operation did nothing, because a condition did not hold.
    fn refused(&self) -> bool {
        self.output == Some(Value::Bool(false)) && self.input != Value::Bool(false)
    }

    /// Checks the result of a write, which may also be 0: Go's zero value, as in Porcupine's own example.
    pub(crate) fn written(&self) -> Result<(), Misfit> {
        if self.output == Some(Value::Int(0)) {
            Ok(())
        } else {
            self.done()
        }
    }
}

/// How an operation does not fit a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misfit {
    /// The model has no operation with this name.
    Function,
    /// The argument has another shape.
    Input,
    /// The result has another shape.
    Output,
}

/// Returns the items of a list or a set. Nil has none.
pub(crate) fn items(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Nil => Some(&[]),
        _ => value.as_items(),
    }
}

/// Returns the field of a map whose key is this text or keyword.
pub(crate) fn field<'a>(map: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(fields) = map else {
        return None;
    };
    let found = fields.iter().find(|(key, _)| key.as_name() == Some(name));
    found.map(|(_, value)| value)
}

/// Estimates the size of a value in bytes.
fn value_bytes(value: &Value) -> usize {
    let held = match value {
        Value::Text(text) | Value::Keyword(text) | Value::Number(text) => text.len(),
        Value::List(items) | Value::Set(items) => size_of_val(&**items),
        Value::Map(entries) => size_of_val(&**entries),
        Value::Nil | Value::Bool(_) | Value::Int(_) => 0,
    };
    size_of::<Value>() + held
}

/// A deterministic sequential specification. [`PowerSet`] makes one of a nondeterministic specification.
pub trait Model: Clone + Send + Sync {
    /// The name in the registry.
    const NAME: &'static str;
    /// Other names for it.
    const ALIASES: &'static [&'static str] = &[];
    /// A paragraph for `tribunal list models`.
    const ABOUT: &'static str;
    /// Its operations.
    const OPERATIONS: &'static [Shape];
    /// True if it matters which process does something.
    const KNOWS_PROCESS: bool = false;

    /// The state of the object.
    type State: Clone + Eq + Hash + Debug + Send;
    /// An operation with its arguments and, if known, its result. Equal operations are interchangeable.
    type Op: Clone + Eq + Hash + Debug + Send + Sync;

    /// Returns the specification of an object with this initial value. Nil means absent or empty.
    ///
    /// # Errors
    /// The expected shape of the initial value.
    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str>;

    /// Parses an operation that took effect (`ok`) or may have (`info`). Returns `None` if it neither changes anything
    /// nor tells anything.
    ///
    /// # Errors
    /// How it does not fit.
    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Self::Op>, Misfit>;

    /// Parses an operation that failed. By default, it tells nothing, because it did not take effect.
    ///
    /// # Errors
    /// How it does not fit.
    fn failed(&self, _recorded: &Recorded<'_>) -> Result<Option<Self::Op>, Misfit> {
        Ok(None)
    }

    /// Returns the initial state.
    fn initial(&self) -> Self::State;

    /// Returns the state after an operation, or `None` if the operation is not possible in this state with its result.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Does the same in place. Returns false if the operation is not possible; the state must not be used any more
    /// then.
    fn advance(&self, state: &mut Self::State, op: &Self::Op) -> bool {
        let after = self.step(state, op);
        let happens = after.is_some();
        if let Some(after) = after {
            *state = after;
        }
        happens
    }

    /// Returns the part of the object that an operation is about, if it neither sees nor changes any other part. If all
    /// operations have one, each part can be judged as an object of its own (Herlihy and Wing 1990, theorem 1).
    fn part<'a>(&self, _op: &'a Self::Op) -> Option<&'a Value> {
        None
    }

    /// Returns all parts that an operation is about, or none if it is about the whole object. Parts that no operation
    /// connects can be judged as separate objects.
    fn parts<'a>(&self, op: &'a Self::Op) -> Vec<&'a Value> {
        self.part(op).into_iter().collect()
    }

    /// Returns the kind of object, if a monitor can judge it.
    fn discipline(&self) -> Option<ObjectKind> {
        None
    }

    /// Translates an operation for monitors.
    fn compact_op<'a>(&self, _op: &'a Self::Op) -> CompactOp<'a> {
        CompactOp::Other
    }

    /// Returns what operations with this name do if they do not fail, if the name tells.
    fn op_kind(&self, _function: &str) -> Option<OpKind> {
        None
    }

    /// Restricts the specification to some parts of the object. A linearizable history stays linearizable. Returns
    /// `None` if the object has no parts.
    fn within(&self, _parts: &[Value]) -> Option<Self> {
        None
    }

    /// Returns the initial elements, if this is a set from which nothing is ever removed.
    fn growing_set(&self) -> Option<Vec<Value>> {
        None
    }

    /// Returns what an operation does with such a set, or `None` if it does something else.
    fn growing_set_op<'a>(&self, _op: &'a Self::Op) -> Option<GrowingSetOp<'a>> {
        None
    }

    /// Returns the initial elements, if this is a set or a multiset.
    fn collection(&self) -> Option<Collection<'_>> {
        None
    }

    /// Returns what an operation does with such an object, or `None` if it does something else.
    fn collection_op<'a>(&self, _op: &'a Self::Op) -> Option<CollectionOp<'a>> {
        None
    }

    /// Returns the initial value, if this is a list or a text that is appended to and read as a whole.
    fn sequence(&self) -> Option<Sequence<'_>> {
        None
    }

    /// Returns what an operation does with such an object, or `None` if it does something else.
    fn sequence_op<'a>(&self, _op: &'a Self::Op) -> Option<SequenceOp<&'a Value>> {
        None
    }

    /// Returns the stage that an operation needs, if the object passes through stages, such as versions or lengths. No
    /// operation of a lower stage can follow it without a [reset](Self::resets_to).
    fn stage(&self, _op: &Self::Op) -> Option<i64> {
        None
    }

    /// Returns a range with the stages of all operations that are possible in a state, or after further operations other
    /// than [resets](Self::resets_to).
    fn stages_ahead(&self, _state: &Self::State) -> RangeInclusive<i64> {
        i64::MIN..=i64::MAX
    }

    /// Returns the state after an operation that can lead back to an earlier stage, such as a delete.
    fn resets_to(&self, _op: &Self::Op) -> Option<Self::State> {
        None
    }

    /// Returns whether the object consists of sums.
    fn has_sums(&self) -> bool {
        false
    }

    /// Returns what an operation does with these sums, or `None` if it does something else.
    fn sum_op(&self, _op: &Self::Op) -> Option<SumOp> {
        None
    }

    /// Returns the lowest possible value of a sum, if there is one.
    fn least_sum(&self, _name: &Value) -> Option<i64> {
        None
    }

    /// Returns the effect on an object that is a number of registers; `None` if this is none, or if the operation has
    /// another. An object that is one register has it under the name nil.
    fn registers_op(&self, op: &Self::Op) -> Option<RegistersOp> {
        let Some(ObjectKind::Register(_)) = self.discipline() else {
            return None;
        };
        let (found, stored) = match self.compact_op(op) {
            CompactOp::Read(found) => (Some(found), None),
            CompactOp::Write(stored) => (None, Some(stored)),
            CompactOp::Cas(found, stored) => (Some(found), Some(stored)),
            _ => return None,
        };
        let of_nil = |value: Option<&Value>| value.map(|value| (Value::Nil, value.clone()));
        Some(RegistersOp {
            found: of_nil(found).into_iter().collect(),
            found_elsewhere: None,
            stored: of_nil(stored).into_iter().collect(),
        })
    }

    /// Returns what a register of such an object holds at first.
    fn first_held(&self, _register: &Value) -> Option<Value> {
        match self.discipline() {
            Some(ObjectKind::Register(initial)) => Some(initial),
            _ => None,
        }
    }

    /// Returns the specification of the object from right after an operation, if the operation alone determines the
    /// state, as a read of the whole object does. A search can then begin there.
    fn after(&self, _op: &Self::Op) -> Option<Self> {
        None
    }

    /// Looks for calls that contradict each other by a short argument, in every order and with any subset of the optional
    /// calls. Returns the position of their last return. The calls are sorted by invocation.
    fn contradiction(&self, _calls: &mut dyn Iterator<Item = (&Self::Op, &Call)>) -> Option<usize> {
        None
    }

    /// Returns whether the operation never changes the state.
    fn observes_only(&self, op: &Self::Op) -> bool;

    /// Estimates the size of a state in bytes, for the memory limit.
    fn bytes(&self, state: &Self::State) -> usize {
        size_of_val(state)
    }

    /// Simplifies the specification for a given set of calls, so that there are fewer states or fewer distinct
    /// operations. For example, if no read returned 3 or 4, a register can treat them as one value. It may merge values
    /// that nobody sees, drop optional calls that nobody can notice, and make calls required that must have taken
    /// effect. The calls must be linearizable exactly if they were before. A prefix of them must not become
    /// linearizable if it was not.
    fn reduce(&self, _calls: &mut Calls<Self::Op>) -> Self {
        self.clone()
    }
}
