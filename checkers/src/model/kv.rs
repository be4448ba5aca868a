//! A key-value store. Each key is an object of its own.

use std::fmt;

use tribunal_histories::Value;

use super::cas_register::{CAS, from_and_to};
use super::prefixes::Prefixes;
use super::{
    Calls, CompactOp, FailedCas, Misfit, Model, NilRead, ObjectKind, OpKind, Recorded, Semantics,
    Shape, value_bytes,
};

/// What a key holds.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Entry {
    /// This value; nil if the key is absent.
    Value(Value),
    /// A value that no operation can see, not even after appends. Only a reduced model has this.
    Unobserved,
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => value.fmt(f),
            Self::Unobserved => f.write_str("an unobserved value"),
        }
    }
}

/// An operation on one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum KvOp {
    /// Returned this value.
    Get(Value),
    /// Stored this value.
    Put(Value),
    /// Appended this text.
    Append(Value),
    /// Found the first value, and stored the second.
    Cas(Value, Value),
    /// Found another value than this one.
    FoundOther(Value),
    /// Deleted the key.
    Delete,
}

/// A key-value store. The key is that of the event.
#[derive(Clone, Debug)]
pub struct Kv {
    initial: Value,
    /// The value of a key after a delete.
    deleted: Value,
    semantics: Semantics,
    observed: Option<Prefixes>,
}

impl Kv {
    fn entry(&self, value: Value) -> Entry {
        match &self.observed {
            Some(observed) if !covered(observed, &value) => Entry::Unobserved,
            _ => Entry::Value(value),
        }
    }
}

/// Returns a value as the text that others are appended to. An absent value is the empty text, and a number its digits.
fn as_text(value: &Value) -> String {
    match value {
        Value::Nil => String::new(),
        _ => value
            .as_name()
            .map_or_else(|| value.to_string(), str::to_owned),
    }
}

/// Returns whether some operation sees this value, or one that it can grow into.
fn covered(observed: &Prefixes, value: &Value) -> bool {
    observed.covers(value)
        || !matches!(value, Value::Text(_)) && observed.covers(&as_text(value).as_str().into())
}

impl Model for Kv {
    const NAME: &'static str = "kv";
    const ALIASES: &'static [&'static str] = &["key-value"];
    const ABOUT: &'static str = "A map from keys to values. The key is the event's `key`. A key that was never \
                                 written, or was deleted, is absent (nil), unless an initial value is given. `append` \
                                 concatenates text, where an absent key counts as the empty text.";
    const OPERATIONS: &'static [Shape] = &[
        Shape::new(&["get", "read", "r"], "", "value"),
        Shape::new(&["put", "write", "w", "set"], "value", ""),
        Shape::new(&["append"], "text", ""),
        CAS,
        Shape::new(&["delete", "del"], "", ""),
    ];

    type State = Entry;
    type Op = KvOp;

    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str> {
        // If nil is declared to mean "absent", an initial value is data, unless it is a zero value.
        let is_data = semantics.nil_read == NilRead::Absent
            && ![Value::Int(0), Value::text("")].contains(initial);
        Ok(Self {
            initial: initial.clone(),
            deleted: if is_data { Value::Nil } else { initial.clone() },
            semantics,
            observed: None,
        })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<KvOp>, Misfit> {
        Ok(match recorded.function {
            "get" | "read" | "r" => recorded.read(self.semantics).map(KvOp::Get),
            "put" | "write" | "w" | "set" => {
                recorded.written()?;
                Some(KvOp::Put(recorded.input.clone()))
            }
            "append" => {
                recorded.input.as_name().ok_or(Misfit::Input)?;
                recorded.done()?;
                Some(KvOp::Append(recorded.input.clone()))
            }
            "cas" => {
                // If it was rejected, the value was another one.
                let (from, to) = from_and_to(recorded)?;
                if recorded.refused() {
                    return Ok(Some(KvOp::FoundOther(from)));
                }
                recorded.done()?;
                Some(KvOp::Cas(from, to))
            }
            "delete" | "del" => {
                recorded.done()?;
                Some(if self.deleted.is_nil() {
                    KvOp::Delete
                } else {
                    KvOp::Put(self.deleted.clone())
                })
            }
            _ => return Err(Misfit::Function),
        })
    }

    fn failed(&self, recorded: &Recorded<'_>) -> Result<Option<KvOp>, Misfit> {
        if recorded.function != "cas" || self.semantics.failed_cas == FailedCas::DidNotHappen {
            return Ok(None);
        }
        Ok(Some(KvOp::FoundOther(from_and_to(recorded)?.0)))
    }

    fn initial(&self) -> Entry {
        self.entry(self.initial.clone())
    }

    fn step(&self, state: &Entry, op: &KvOp) -> Option<Entry> {
        let found = |value: &Value| matches!(state, Entry::Value(held) if held == value);
        match op {
            KvOp::Get(value) => found(value).then(|| state.clone()),
            KvOp::Put(value) => Some(self.entry(value.clone())),
            KvOp::Append(end) => Some(match state {
                Entry::Value(start) => {
                    let grown = as_text(start) + &as_text(end);
                    self.entry(grown.as_str().into())
                }
                Entry::Unobserved => Entry::Unobserved,
            }),
            KvOp::Cas(from, to) => found(from).then(|| self.entry(to.clone())),
            KvOp::FoundOther(value) => (!found(value)).then(|| state.clone()),
            KvOp::Delete => Some(Entry::Value(Value::Nil)),
        }
    }

    fn bytes(&self, state: &Entry) -> usize {
        match state {
            Entry::Value(value) => value_bytes(value),
            Entry::Unobserved => size_of::<Entry>(),
        }
    }

    fn discipline(&self) -> Option<ObjectKind> {
        Some(ObjectKind::Register(self.initial.clone()))
    }

    fn compact_op<'a>(&self, op: &'a KvOp) -> CompactOp<'a> {
        match op {
            KvOp::Get(value) => CompactOp::Read(value),
            KvOp::Put(value) => CompactOp::Write(value),
            KvOp::Cas(from, to) => CompactOp::Cas(from, to),
            KvOp::Delete => CompactOp::Write(&Value::Nil),
            KvOp::Append(_) | KvOp::FoundOther(_) => CompactOp::Other,
        }
    }

    fn op_kind(&self, function: &str) -> Option<OpKind> {
        match function {
            "get" | "read" | "r" => Some(OpKind::read(self.semantics)),
            "put" | "write" | "w" | "set" => Some(OpKind::Write),
            _ => None,
        }
    }

    fn after(&self, op: &KvOp) -> Option<Self> {
        let initial = match op {
            KvOp::Get(value) | KvOp::Put(value) | KvOp::Cas(_, value) => value.clone(),
            KvOp::Delete => Value::Nil,
            KvOp::Append(_) | KvOp::FoundOther(_) => return None,
        };
        Some(Self {
            initial,
            ..self.clone()
        })
    }

    fn observes_only(&self, op: &KvOp) -> bool {
        match op {
            KvOp::Get(_) | KvOp::FoundOther(_) => true,
            KvOp::Cas(from, to) => from == to,
            KvOp::Put(_) | KvOp::Append(_) | KvOp::Delete => false,
        }
    }

    fn reduce(&self, calls: &mut Calls<KvOp>) -> Self {
        let observed = calls.iter().filter_map(|(op, _)| match op {
            KvOp::Get(value) | KvOp::FoundOther(value) | KvOp::Cas(value, _) => Some(value.clone()),
            KvOp::Put(_) | KvOp::Append(_) | KvOp::Delete => None,
        });
        // An absent key reads as nil, and grows like an empty text.
        let observed = Prefixes::new(observed.chain([Value::Nil]));
        merge_unobserved(calls, &observed);
        Self {
            observed: Some(observed),
            ..self.clone()
        }
    }
}

/// Makes all operations equal that always lead to [`Entry::Unobserved`].
fn merge_unobserved(calls: &mut Calls<KvOp>, observed: &Prefixes) {
    let mut stored: Option<Value> = None;
    for op in calls.ops_mut() {
        if let KvOp::Put(value) | KvOp::Cas(_, value) = op
            && !covered(observed, value)
        {
            let first = stored.get_or_insert_with(|| value.clone());
            value.clone_from(first);
        }
    }

    let mut appended: Option<u32> = None;
    for (op, call) in calls.iter_mut() {
        // To look for a text inside all others is worth it only for appends that may not have happened.
        if let KvOp::Append(value) = op
            && !call.required
            && !occurs(value, observed)
        {
            call.op = *appended.get_or_insert(call.op);
        }
    }
}

fn occurs(part: &Value, observed: &Prefixes) -> bool {
    let part = part.as_name().unwrap_or_default();
    observed
        .longest()
        .any(|value| value.as_name().is_some_and(|text| text.contains(part)))
}
