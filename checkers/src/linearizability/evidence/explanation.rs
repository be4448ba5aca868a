//! Explains in sentences why the operations of a core have no linearization.
//!
//! For example: "client 1's read returned 0 after client 0's write 1 had completed".

use std::collections::BTreeSet;

use tribunal_histories::{History, Operation, Outcome, Value};

use crate::verdict::Core;
use crate::wording::{capitalized, count, listed, short};

/// The most real-time relations that a sentence lists.
const RELATIONS_MAX: usize = 6;

/// The most possible values that a sentence lists.
const VALUES_MAX: usize = 6;

/// The most failed operations that a sentence names.
const CULPRITS_MAX: usize = 3;

/// Writes an operation with its argument and its result, as [`describe`] does.
pub(crate) type Describe<'a> = &'a dyn Fn(&Operation) -> String;

/// Says whether a read could have returned a value, if that is known.
pub(crate) type CouldReturn<'a> = &'a dyn Fn(&Operation, &Value) -> Option<bool>;

/// Returns the headline, the reason, the failed operations that would allow a linearization, and whether the core is
/// minimal.
pub(crate) fn sentences(
    history: &History,
    core: &Core,
    culprits: &[Operation],
    describe: Describe<'_>,
    could_return: CouldReturn<'_>,
) -> Vec<String> {
    let story = CoreStory::new(history, core, culprits, describe);
    let mut sentences = vec![
        format!("not linearizable{}: {}", on(&core.key), story.headline()),
        story.because() + &story.possible_values(could_return).unwrap_or_default(),
    ];
    sentences.extend(blame(culprits, describe));
    sentences.push(core.minimality());
    sentences
}

impl Core {
    /// Says whether the core is minimal. This is the last sentence of its verdict.
    pub fn minimality(&self) -> String {
        match (self.operations.len(), self.minimal) {
            (1, _) => "A minimal counterexample has one operation.".to_owned(),
            (count, true) => format!("A minimal counterexample has {count} operations."),
            (count, false) => format!(
                "A counterexample has {count} operations; the search for a smaller one reached its limit."
            ),
        }
    }
}

/// Names the failed operations that would allow a linearization, if there are any.
pub(crate) fn blame(culprits: &[Operation], describe: Describe<'_>) -> Option<String> {
    let pronoun = match culprits.len() {
        0 => return None,
        1 => "it",
        _ => "they",
    };
    let mut names: Vec<_> = culprits
        .iter()
        .take(CULPRITS_MAX)
        .map(|one| name(one, describe))
        .collect();
    if culprits.len() > CULPRITS_MAX {
        names.push(count(culprits.len() - CULPRITS_MAX, "other operation"));
    }
    Some(format!(
        "{} ended in `fail`. Had {pronoun} taken effect, a linearization would exist.",
        capitalized(listed(names))
    ))
}

fn on(key: &Value) -> String {
    if key.is_nil() {
        String::new()
    } else {
        format!(" (key {})", short(key))
    }
}

/// The operations of a core, prepared for its explanation.
struct CoreStory<'a> {
    history: &'a History,
    operations: Vec<Operation>,
    /// The operation whose return left no order.
    last: Operation,
    /// Failed operations that would make an order possible.
    culprits: &'a [Operation],
    describe: Describe<'a>,
}

/// How an operation stores a value.
#[derive(Clone, Copy, Debug)]
enum StoredBy {
    Argument,
    /// The second part of its argument is stored, as in a compare-and-set.
    Second,
    Nil,
    EmptyRemoval,
}

impl StoredBy {
    fn by(name: &str) -> Self {
        match name {
            "write" | "w" | "put" => Self::Argument,
            "cas" => Self::Second,
            "delete" | "del" => Self::Nil,
            _ => Self::EmptyRemoval,
        }
    }
}

impl<'a> CoreStory<'a> {
    fn new(
        history: &'a History,
        core: &Core,
        culprits: &'a [Operation],
        describe: Describe<'a>,
    ) -> Self {
        let operation = |position: &usize| history.operation(*position);
        let operations: Vec<_> = core.operations.iter().filter_map(operation).collect();
        let last = operation(&core.impossible).expect("a core is made of operations");
        Self {
            history,
            operations,
            last,
            culprits,
            describe,
        }
    }

    /// Names the anomaly.
    fn headline(&self) -> String {
        let last = self.name(&self.last);
        let others = self.operations.iter().filter(|one| **one != self.last);
        let others: Vec<_> = others.collect();
        let Some(seen) = self.seen(&self.last) else {
            return match &others[..] {
                [] => self
                    .aborted()
                    .unwrap_or_else(|| format!("{last} cannot have succeeded")),
                [other] => format!("{} and {last} cannot both have succeeded", self.name(other)),
                _ => format!("{last} contradicts the operations before it"),
            };
        };
        let saw = self.saw(&self.last, &seen);
        if others.is_empty() {
            return match self
                .sources(&seen)
                .find(|source| self.precedes(&self.last, source))
            {
                Some(later) => format!("{saw} before {} began", self.name(&later)),
                None => self.aborted().unwrap_or_else(|| {
                    format!("{saw}, which no earlier operation can have produced")
                }),
            };
        }

        let earlier = || {
            let earlier = others.iter().copied();
            earlier.filter(|other| self.precedes(other, &self.last))
        };

        // The most informative sentence comes first: the value was there and is overwritten; or another value was
        // there; or somebody has already seen another value.
        let first_stored = self.sources(&seen).filter_map(|it| it.returned).min();
        let overwritten = earlier().find(|other| {
            self.stores(other).is_some_and(|stored| stored != seen)
                && first_stored.is_some_and(|returned| returned < other.invoked)
        });
        if let Some(over) = overwritten {
            return format!("{saw} after {} had overwritten it", self.name(over));
        }
        let differs = |value: Option<Value>| value.is_some_and(|value| value != seen);
        if let Some(missed) = earlier().find(|other| differs(self.stores(other))) {
            return format!("{saw} after {} had completed", self.name(missed));
        }
        // An operation that found nothing has probably not seen a failed delete. It is more likely that a write was
        // lost.
        if let Some(aborted) = self.aborted().filter(|_| !seen.is_nil()) {
            return aborted;
        }
        let mut readers = earlier().filter_map(|other| Some((other, self.seen(other)?)));
        if let Some((reader, before)) = readers.find(|(_, before)| *before != seen) {
            return format!("{saw} after {}", self.saw(reader, &before));
        }
        if let Some(rival) = others
            .iter()
            .find(|other| self.stores(other).is_some() && self.seen(other) == Some(seen.clone()))
        {
            return format!(
                "{} and {last} both found {}",
                self.name(rival),
                short(&seen)
            );
        }
        format!("{saw}, which no order of the operations explains")
    }

    /// Says what an operation found: `client 1's read returned 5`, `client 2's cas [5 6] found 5`.
    fn saw(&self, operation: &Operation, seen: &Value) -> String {
        let verb = if self.stores(operation).is_some() {
            "found"
        } else {
            "returned"
        };
        let call = call(self.history, operation);
        format!(
            "client {}'s {call} {verb} {}",
            operation.process,
            short(seen)
        )
    }

    /// Names the failed operation that the last one saw, if a single one explains its result.
    fn aborted(&self) -> Option<String> {
        let [culprit] = self.culprits else {
            return None;
        };
        let (last, culprit) = (self.name(&self.last), self.name(culprit));
        Some(format!("{last} observed {culprit}, which had failed"))
    }

    /// Returns the operations that stored a value, in the core or outside it.
    fn sources(&self, value: &Value) -> impl Iterator<Item = Operation> {
        let id = self.history.values().find(value);
        // Function names are compared by their ids, because there may be millions of operations.
        let names = self.history.functions().iter();
        let stored: Vec<_> = names.map(|name| StoredBy::by(name)).collect();
        self.history.operations().filter(move |other| {
            let is_stored = match stored[other.function.number()] {
                StoredBy::Argument => Some(other.input) == id,
                StoredBy::Second => self.stores(other).as_ref() == Some(value),
                StoredBy::Nil => value.is_nil(),
                StoredBy::EmptyRemoval => false,
            };
            is_stored && other.key == self.last.key && other.outcome != Outcome::Fail
        })
    }

    /// Lists the values that a wrong read of a register could have returned. The candidates are those of the updates that
    /// had begun, and that no later one had replaced. Returns `None` if that is unknown, or adds nothing to the headline.
    fn possible_values(&self, could_return: CouldReturn<'_>) -> Option<String> {
        let (history, read) = (self.history, &self.last);
        let is_read =
            |it: &Operation| matches!(history.function(it.function), "read" | "r" | "get");
        let seen = self.seen(read).filter(|_| is_read(read))?;

        let begun = history
            .operations()
            .take_while(|it| Some(it.invoked) < read.returned);
        let updates = Vec::from_iter(
            begun.filter(|it| it.key == read.key && it.outcome != Outcome::Fail && !is_read(it)),
        );
        let completed = |it: &Operation| it.returned.filter(|_| it.outcome == Outcome::Ok);
        let latest = updates
            .iter()
            .rfind(|it| completed(it).is_some_and(|end| end < read.invoked))?;

        let mut values = Vec::new();
        for update in updates
            .iter()
            .filter(|it| completed(it).is_none_or(|end| end > latest.invoked))
        {
            let value = self
                .stores(update)
                .filter(|it| *it != seen && !matches!(it, Value::Map(_)))?;
            if !values.contains(&value) {
                values.push(value);
            }
            if values.len() > VALUES_MAX {
                return None;
            }
        }

        let mut possible = Vec::new();
        for value in values {
            if could_return(read, &value)? {
                possible.push(value);
            }
        }

        let (last, others) = possible.split_last()?;
        match &*Vec::from_iter(others.iter().map(|it| short(it))).join(", ") {
            "" => (self.operations.len() == 1)
                .then(|| format!(" The value could only be {}.", short(last))),
            others => Some(format!(
                " The value could only be {others} or {}.",
                short(last)
            )),
        }
    }

    /// Describes the real-time order within the core, and concludes that no order is left.
    fn because(&self) -> String {
        let relations = self.relations();
        let conclusion = match self.operations.len() {
            1 => return "No linearization includes this operation.".to_owned(),
            2 => "explains both".to_owned(),
            count => format!("explains all {count} operations"),
        };
        let clause = |(before, after): &(Operation, Operation)| {
            let (before, after) = (self.name(before), self.name(after));
            format!("{before} finished before {after} began")
        };
        let mut clauses: Vec<_> = relations.iter().take(RELATIONS_MAX).map(clause).collect();
        if relations.len() > RELATIONS_MAX {
            let more = count(relations.len() - RELATIONS_MAX, "more pair");
            clauses.push(format!("likewise for {more}"));
        }

        let related =
            BTreeSet::from_iter(relations.iter().flat_map(|it| [it.0.invoked, it.1.invoked]));
        // Operations that overlap with all others are not part of any clause.
        let free: Vec<_> = self
            .operations
            .iter()
            .filter(|one| !related.contains(&one.invoked))
            .map(|one| self.name(one))
            .collect();
        if clauses.is_empty() {
            let is_read = |one| self.history.is_read(one);
            let reason = if self.operations.iter().all(is_read) {
                "no update that overlaps them explains the difference".to_owned()
            } else {
                format!("no order of them {conclusion}")
            };
            return capitalized(format!("{} are concurrent, but {reason}.", listed(free)));
        }
        if !free.is_empty() {
            clauses.push(format!("{} may come anywhere", listed(free)));
        }
        capitalized(format!(
            "{}, and no linearization respects that order.",
            clauses.join("; ")
        ))
    }

    /// Returns the pairs of operations of which one returned before the other began, except those that follow from
    /// other pairs.
    fn relations(&self) -> Vec<(Operation, Operation)> {
        let mut operations = self.operations.clone();
        operations.sort_by_key(|it| it.invoked);

        let mut relations = Vec::new();
        for before in &self.operations {
            let later = &operations[operations.partition_point(|it| !self.precedes(before, it))..];
            // Whatever begins after one of these has returned comes after `before` by way of that one.
            let mut first_return = usize::MAX;
            for after in later {
                if after.invoked > first_return {
                    break;
                }
                first_return = first_return.min(after.returned.unwrap_or(usize::MAX));
                relations.push((*before, *after));
            }
        }
        relations
    }

    fn precedes(&self, before: &Operation, after: &Operation) -> bool {
        before
            .returned
            .is_some_and(|returned| returned < after.invoked)
    }

    /// Returns the value that an operation found: the result of a read, or what a compare-and-set expected.
    fn seen(&self, operation: &Operation) -> Option<Value> {
        match self.history.function(operation.function) {
            // The response to a structured request, as in etcd's reports, is more than a value.
            _ if matches!(self.history.value(operation.input), Value::Map(_)) => None,
            "read" | "r" | "get" | "dequeue" => Some(self.history.value(operation.output)),
            "cas" => Some(
                self.history
                    .value(operation.input)
                    .as_items()?
                    .first()?
                    .clone(),
            ),
            _ => None,
        }
    }

    /// Returns the value that an operation stored, if that does not depend on what it found.
    fn stores(&self, operation: &Operation) -> Option<Value> {
        let input = || self.history.value(operation.input);
        match StoredBy::by(self.history.function(operation.function)) {
            StoredBy::Argument => Some(input()),
            StoredBy::Second => Some(input().as_items()?.get(1)?.clone()),
            StoredBy::Nil => Some(Value::Nil),
            StoredBy::EmptyRemoval => None,
        }
    }

    fn name(&self, operation: &Operation) -> String {
        name(operation, self.describe)
    }
}

/// Names an operation with its client: `client 1's read → 3`.
fn name(operation: &Operation, describe: Describe<'_>) -> String {
    format!("client {}'s {}", operation.process, describe(operation))
}

/// Writes the function and the argument of an operation: `write 3`.
fn call(history: &History, operation: &Operation) -> String {
    let function = history.function(operation.function);
    match history.value(operation.input) {
        Value::Nil => function.to_owned(),
        input => format!("{function} {}", short(&input)),
    }
}

/// Writes an operation with its result: `read → 3`.
pub(crate) fn describe(history: &History, operation: &Operation) -> String {
    let input = history.value(operation.input);
    // A failed operation has no result, only an error at most.
    let output = match operation.outcome {
        Outcome::Fail => Value::Nil,
        _ => history.value(operation.output),
    };
    let call = call(history, operation);
    match history.function(operation.function) {
        "read" | "r" | "get" | "dequeue" if input.is_nil() => {
            format!("{call} → {}", short(&output))
        }
        "txn" if !output.is_nil() => format!("txn {}", short(&output)),
        // Many completions just repeat the argument.
        _ if output.is_nil() || output == input => call,
        _ => format!("{call} → {}", short(&output)),
    }
}
