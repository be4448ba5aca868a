//! The registers or lists of a history, and the states that their updates allow.
//!
//! For example, `write 1` and `write 2` complete in this order, `write 3` times out, and `write 4` is refused. A stale
//! read may return nil, 1, 2 or 3. The final state is 2 or 3.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::transactions::level::Precedence;
use tribunal_checkers::verdict::{Core, Counterexample, Judgement};
use tribunal_checkers::{CheckerEntry, Verdict};
use tribunal_histories::{History, Operation, Outcome, Value};

use super::INCONSISTENT;

const LISTS: &str = "list-append";
const MODELS: [&str; 4] = ["register", "cas-register", "kv", LISTS];

/// An update that may have taken effect.
struct Update {
    operation: Operation,
    /// The value that a compare-and-set replaces.
    expected: Option<Value>,
    /// The new value or element; nil for a delete.
    value: Value,
}

#[derive(Default)]
struct Object {
    updates: Vec<Update>,
    /// The successful reads.
    reads: Vec<Operation>,
}

/// The operations of a history, by their keys.
pub struct Objects<'a> {
    pub(super) history: &'a History,
    pub(super) model: &'static str,
    by_key: BTreeMap<Value, Object>,
    deletes: Vec<Operation>,
}

fn is_before(one: &Operation, other: &Operation) -> bool {
    one.returned.is_some_and(|end| end < other.invoked)
}

impl<'a> Objects<'a> {
    pub fn supports(model: &str) -> bool {
        CheckerEntry::named(model).is_some_and(|it| MODELS.contains(&it.name))
    }

    /// Sorts the operations of a history. Returns `None` if its model or one of them is not supported.
    pub fn of(history: &'a History, model: &str) -> Option<Self> {
        let model = CheckerEntry::named(model)
            .filter(|_| Self::supports(model))?
            .name;
        let (mut by_key, mut deletes) = (BTreeMap::<_, Object>::new(), Vec::new());
        for operation in history.operations() {
            let object = by_key.entry(history.value(operation.key)).or_default();
            let input = history.value(operation.input);
            let (expected, value) = match (history.function(operation.function), input.as_items()) {
                ("read" | "get" | "r", _) => {
                    object
                        .reads
                        .extend((operation.outcome == Outcome::Ok).then_some(operation));
                    continue;
                }
                ("write" | "put" | "set" | "w", _) => (None, input),
                ("append", _) if model == LISTS => (None, input),
                ("cas", Some([from, to])) => (Some(from.clone()), to.clone()),
                ("delete" | "del", _) => {
                    deletes.push(operation);
                    (None, Value::Nil)
                }
                _ => return None,
            };

            let is_mismatch =
                expected.is_some() && history.value(operation.output) == Value::Bool(false);
            if operation.outcome != Outcome::Fail && !is_mismatch {
                object.updates.push(Update {
                    operation,
                    expected,
                    value,
                });
            }
        }
        Some(Self {
            history,
            model,
            by_key,
            deletes,
        })
    }

    /// Lists the keys that may have changed, each with the position of its last update.
    pub fn updated_keys(&self) -> impl Iterator<Item = (&Value, usize)> {
        self.by_key
            .iter()
            .filter_map(|(key, it)| Some((key, it.updates.last()?.operation.invoked)))
    }

    /// Returns whether the replicas of a key agree on a state that its updates allow.
    pub fn has_converged(&self, key: &Value, states: &[Value], order: Precedence) -> bool {
        let is_empty =
            |it: &Value| it.is_nil() || self.model == LISTS && it.as_items() == Some(&[]);
        states.first().is_some_and(|first| {
            states
                .iter()
                .all(|it| it == first || is_empty(it) && is_empty(first))
                && self.missed_update(key, first, order).is_none()
        })
    }

    /// Returns an acknowledged update that a final state lacks. A value that nobody wrote is left to the checker.
    pub fn missed_update(
        &self,
        key: &Value,
        state: &Value,
        order: Precedence,
    ) -> Option<Operation> {
        let updates = &self.by_key.get(key)?.updates;
        let acknowledged = || {
            updates
                .iter()
                .filter(|it| it.operation.outcome == Outcome::Ok)
        };
        if self.model == LISTS {
            let elements = BTreeSet::from_iter(state.as_items().unwrap_or_default());
            return acknowledged()
                .find(|it| !elements.contains(&it.value))
                .map(|it| it.operation);
        }

        let writers = Vec::from_iter(updates.iter().filter(|it| it.value == *state));
        let is_unique = writers.len() == 1 && !state.is_nil();
        let replaces = |later: &Update, earlier: &Update| {
            let is_ordered = match order {
                Precedence::None => false,
                Precedence::Session => later.operation.process == earlier.operation.process,
                Precedence::RealTime => true,
            };
            let swaps_it = is_unique && later.expected.as_ref() == Some(state);
            later.value != *state
                && (swaps_it || is_ordered && is_before(&earlier.operation, &later.operation))
        };

        let mut missed = acknowledged().next_back().filter(|_| state.is_nil());
        for writer in writers {
            missed = Some(acknowledged().rfind(|it| replaces(it, writer))?);
        }
        missed.map(|it| it.operation)
    }

    /// Returns the objects with only the updates that began before an event.
    pub(super) fn before(&self, position: usize) -> Option<Self> {
        let mut earlier = Self::of(self.history, self.model)?;
        for object in earlier.by_key.values_mut() {
            object.updates.retain(|it| it.operation.invoked < position);
        }
        Some(earlier)
    }

    pub(super) fn has_acknowledged_updates(&self) -> bool {
        let mut updates = self.by_key.values().flat_map(|it| &it.updates);
        updates.any(|it| it.operation.outcome == Outcome::Ok)
    }

    pub(super) fn reads(&self) -> impl Iterator<Item = Operation> {
        self.by_key.values().flat_map(|it| &it.reads).copied()
    }

    pub(super) fn deletes(&self) -> impl Iterator<Item = Operation> {
        self.deletes.iter().copied()
    }

    /// Lists the deletes of a client that refuses them all. A checker would suspect them of each wrong read of nil.
    pub(super) fn unsupported_deletes(&self) -> impl Iterator<Item = Operation> {
        let are_refused = self.deletes().all(|it| it.outcome == Outcome::Fail);
        self.deletes().filter(move |_| are_refused)
    }

    /// Lists the reads that may have returned an earlier state. Also returns the verdict on the first two of them that
    /// cannot both have, if there are any.
    pub(super) fn possible_reads(&self) -> (Vec<Operation>, Option<Verdict>) {
        let (mut possible, mut fork) = (Vec::new(), None);
        for object in self.by_key.values() {
            let mut writers = Writers::new();
            for update in &object.updates {
                writers
                    .entry(&update.value)
                    .or_default()
                    .push(update.operation);
            }
            let mut reads = object.reads.clone();
            reads.sort_by_key(|it| it.returned);

            let mut longest = KnownList::default();
            for read in reads {
                let state = self.history.value(read.output);
                if self.model != LISTS || state.is_nil() {
                    let is_possible =
                        state.is_nil() || !sources(&writers, &state, &read).is_empty();
                    possible.extend(is_possible.then_some(read));
                } else if let Some(list) = state.as_items() {
                    match longest.extend(list, read, &writers) {
                        Extension::Impossible => continue,
                        Extension::Fork(earlier, index) if fork.is_none() => {
                            fork = Some(self.fork(earlier, read, index))
                        }
                        _ => {}
                    }
                    possible.push(read);
                }
            }
        }
        (possible, fork)
    }

    fn fork(&self, earlier: Operation, read: Operation, index: usize) -> Verdict {
        let key = self.history.value(read.key);
        let sentences = vec![
            format!("conflicting lists: two reads of key {key} differ at position {}", index + 1),
            "Neither list is a prefix of the other, so an append was lost or replicas disagree about the order.".to_owned(),
        ];
        self.refuted(INCONSISTENT, read, &[earlier], sentences)
    }

    /// Returns the verdict that a read contradicts other operations.
    pub(super) fn refuted(
        &self,
        signature: &str,
        read: Operation,
        others: &[Operation],
        sentences: Vec<String>,
    ) -> Verdict {
        let all = || others.iter().chain([&read]);
        let counterexample = Counterexample::Core(Core {
            key: self.history.value(read.key),
            operations: Vec::from_iter(BTreeSet::from_iter(all().map(|it| it.invoked))),
            impossible: read.invoked,
            prefix: all().filter_map(|it| it.returned).max().unwrap_or_default() + 1,
            earliest: false,
            minimal: false,
            confirmed: false,
        });
        Verdict::new(self.model, Judgement::Invalid { counterexample }, sentences)
            .with_signature(signature)
    }
}

/// The updates of one key by their values, in the order of their invocations.
type Writers<'a> = BTreeMap<&'a Value, Vec<Operation>>;

/// Returns the updates of a value that began before a read ended.
fn sources<'w>(writers: &'w Writers<'_>, value: &Value, read: &Operation) -> &'w [Operation] {
    let all = writers.get(value).map_or(&[][..], Vec::as_slice);
    &all[..all.partition_point(|it| !is_before(read, it))]
}

/// The longest list that has been read.
#[derive(Default)]
struct KnownList {
    /// Each element, with the latest invocation among the appends up to it.
    elements: Vec<(Value, usize)>,
    read: Option<Operation>,
}

enum Extension {
    Consistent,
    /// The list differs from that of this earlier read, at this index.
    Fork(Operation, usize),
    /// No order of the appends gives the list.
    Impossible,
}

impl KnownList {
    fn extend(&mut self, list: &[Value], read: Operation, writers: &Writers<'_>) -> Extension {
        let common = self
            .elements
            .iter()
            .zip(list)
            .take_while(|(known, it)| known.0 == **it)
            .count();
        if common == list.len() {
            return Extension::Consistent;
        }

        let mut latest = self.elements[..common].last().map_or(0, |it| it.1);
        let mut added = Vec::new();
        for (index, element) in list.iter().enumerate().skip(common) {
            let appends = sources(writers, element, &read);
            let copies = list[..=index].iter().filter(|it| *it == element).count();
            if copies > appends.len()
                || appends
                    .iter()
                    .all(|it| it.returned.is_some_and(|end| end < latest))
            {
                return Extension::Impossible;
            }
            latest = latest.max(appends[0].invoked);
            added.push((element.clone(), latest));
        }

        let earlier = self
            .read
            .replace(read)
            .filter(|_| common < self.elements.len());
        self.elements.splice(common.., added);
        earlier.map_or(Extension::Consistent, |it| Extension::Fork(it, common))
    }
}
