//! Convergence: once writes have stopped and nodes have gossiped, all agree, and on a correct value.
//!
//! Last-writer-wins with logical clocks promises little, but it can be checked exactly. Every final read returns the
//! same value. Somebody wrote this value, and no acknowledged change has knowingly overwritten it. Of two concurrent
//! changes, either may win, and the other is lost. Even before the end, a process that always asks the same node never
//! reads a value that it knows to be overwritten. Counters lose nothing: the result is the sum of all additions.

mod causality;
mod changes;

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use tribunal_histories::{History, Operation, Outcome, Value, ValueId};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape, acknowledged};
use crate::plain::by_key::walk;
use crate::plain::possible_sums::{PossibleSums, TOO_MANY_SUMS};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::{self, count, range};
use causality::{Past, pasts};
use changes::RegisterChanges;

pub(crate) const ENTRY: CheckerEntry = CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check);
pub(crate) const NAME: &str = "convergence";
const ABOUT: &str = "Last-writer-wins registers and counters, replicated without consensus. All final reads must \
                     agree. A counter must equal the sum of all additions. A register must hold a written value that \
                     was not overwritten by an acknowledged update from a client that had seen it. No client may read \
                     a value that it knows was overwritten. Much weaker than linearizability.";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["read"], "", "value"),
    Shape::new(&["write"], "value", ""),
    Shape::new(&["cas"], "[from to]", ""),
    Shape::new(&["delete"], "", ""),
    Shape::new(&["final-read"], "", "value"),
    Shape::new(&["add"], "amount", ""),
];

/// What an operation did or found.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ConvergenceOp {
    /// Read this value of a register.
    Read(Value),
    Write(Value),
    Cas(Value, Value),
    Delete,
    Add(i64),
    /// Read this value of a counter.
    Count(i64),
}

#[derive(Clone, Debug)]
struct Op {
    operation: Operation,
    key: Value,
    what: ConvergenceOp,
    /// True for a final read, which shows whether all nodes agree.
    last: bool,
}

const NIL: &Value = &Value::Nil;

impl Op {
    /// Returns whether the operation certainly took effect.
    fn happened(&self) -> bool {
        self.operation.outcome == Outcome::Ok
    }

    /// Returns the new value of the register, if the operation changes one.
    fn gives(&self) -> Option<&Value> {
        match &self.what {
            ConvergenceOp::Write(value) | ConvergenceOp::Cas(_, value) => Some(value),
            ConvergenceOp::Delete => Some(NIL),
            ConvergenceOp::Read(_) | ConvergenceOp::Add(_) | ConvergenceOp::Count(_) => None,
        }
    }

    fn is_of_counter(&self) -> bool {
        matches!(self.what, ConvergenceOp::Add(_) | ConvergenceOp::Count(_))
    }
}

/// Operations that contradict each other, and why.
struct Contradiction {
    headline: String,
    because: String,
    operations: Vec<usize>,
}

/// Judges all registers and counters.
fn check(history: &History, request: &CheckRequest, stop: Stop<'_>) -> Result<Verdict, CheckError> {
    if !request.initial().is_nil() {
        return Err(request.wrong_initial(NAME, "none: objects start absent"));
    }
    let is_add = |operation: &Operation| history.function(operation.function) == "add";
    let adds = history.operations().filter(is_add);
    // A read does not say what it reads. A key with additions is a counter, for which nil means 0.
    let counters: FxHashSet<_> = adds.map(|operation| operation.key).collect();
    let mut ops = Vec::new();
    let stopped = walk((NAME, OPERATIONS), history, stop, |operation| {
        ops.extend(op(history, operation, &counters)?);
        Ok(None)
    })?;
    if let Some(verdict) = stopped {
        return Ok(verdict);
    }

    let mut objects: BTreeMap<(bool, &Value), Vec<&Op>> = BTreeMap::new();
    for op in &ops {
        objects
            .entry((op.is_of_counter(), &op.key))
            .or_default()
            .push(op);
    }

    let pasts = pasts(ops.iter().filter(|op| !op.is_of_counter()));
    let verdicts = objects.iter().map(|((is_counter, key), ops)| {
        let statistics = Statistics::of_object(ops.len());
        judge(*is_counter, key, ops, &pasts).with_statistics(statistics)
    });
    let verdicts: Vec<_> = verdicts.collect();
    if verdicts.is_empty() {
        return Ok(Verdict::unknown(
            NAME,
            "the history has no reads or updates",
            Vec::new(),
        ));
    }
    Ok(Verdict::of_parts(NAME, verdicts))
}

/// Parses an operation. Returns `None` if it did not take effect, or tells nothing.
fn op(
    history: &History,
    operation: Operation,
    counters: &FxHashSet<ValueId>,
) -> Result<Option<Op>, Misfit> {
    let function = history.function(operation.function);
    let (input, output) = (
        history.value(operation.input),
        history.value(operation.output),
    );
    let happened = operation.outcome == Outcome::Ok;
    if ["write", "cas", "delete", "add"].contains(&function) {
        acknowledged(history, &operation)?;
    }

    let what = match function {
        _ if operation.outcome == Outcome::Fail => None,
        "read" | "final-read" if !happened => None,
        // A counter without additions is 0.
        "read" | "final-read" if counters.contains(&operation.key) && output.is_nil() => {
            Some(ConvergenceOp::Count(0))
        }
        "read" | "final-read" if counters.contains(&operation.key) => {
            Some(ConvergenceOp::Count(output.as_int().ok_or(Misfit::Output)?))
        }
        "read" | "final-read" => Some(ConvergenceOp::Read(output)),
        "write" => Some(ConvergenceOp::Write(input)),
        "cas" => match input.as_items() {
            Some([from, to]) => Some(ConvergenceOp::Cas(from.clone(), to.clone())),
            _ => return Err(Misfit::Input),
        },
        "delete" => Some(ConvergenceOp::Delete),
        "add" => Some(ConvergenceOp::Add(input.as_int().ok_or(Misfit::Input)?)),
        _ => return Err(Misfit::Function),
    };
    Ok(what.map(|what| Op {
        key: history.value(operation.key),
        last: function.starts_with("final-"),
        operation,
        what,
    }))
}

fn judge(is_counter: bool, key: &Value, ops: &[&Op], pasts: &BTreeMap<usize, Past>) -> Verdict {
    let named = match (is_counter, key.is_nil()) {
        (true, true) => "the counter".to_owned(),
        (true, false) => format!("counter {key}"),
        (false, true) => "the register".to_owned(),
        (false, false) => format!("register {key}"),
    };
    let finals: Vec<&Op> = ops.iter().copied().filter(|op| op.last).collect();
    let sums = is_counter.then(|| possible_sums(ops));
    let found = disagreement(&named, &finals).or_else(|| {
        if let Some(sums) = &sums {
            wrong_sum(&named, sums, &finals)
        } else {
            // Only registers can be stale. A counter that lacks an addition may still get it.
            wrong_final(&named, ops, &finals, pasts).or_else(|| known_stale(&named, ops))
        }
    });
    if let Some(found) = found {
        let sentences = vec![found.headline, found.because];
        return Verdict::contradiction(NAME, key.clone(), found.operations, sentences);
    }
    if finals.is_empty() {
        let why = format!("{named} has no final read, so convergence cannot be checked");
        return Verdict::unknown(NAME, why, vec![named]);
    }
    if sums.is_some_and(|it| !it.are_listed()) {
        return Verdict::unknown(NAME, TOO_MANY_SUMS, vec![named]);
    }

    let count = finals.len();
    let sentence = format!(
        "{named} converged ({}){}",
        wording::count(count, "final read"),
        lost(ops, &finals, pasts)
    );
    Verdict::observed(NAME, count, vec![sentence])
}

/// Describes acknowledged changes of a register that are lost, although nobody has knowingly overwritten them.
fn lost(ops: &[&Op], finals: &[&Op], pasts: &BTreeMap<usize, Past>) -> String {
    let Some(ConvergenceOp::Read(value)) = finals.first().map(|op| &op.what) else {
        return String::new();
    };
    let changes = || {
        ops.iter()
            .filter(|op| op.gives().is_some() && op.happened())
    };
    let last = RegisterChanges::of(ops).last(Op::happened);
    let overwritten = |change: &Op| last.iter().any(|other| knew(pasts, other, change));
    let gone = changes().filter(|change| change.gives() != Some(value) && !overwritten(change));
    match gone.count() {
        0 => String::new(),
        gone => format!(
            "; last-writer-wins discarded {}",
            count(gone, "concurrent write")
        ),
    }
}

/// Finds two final reads that differ.
fn disagreement(named: &str, finals: &[&Op]) -> Option<Contradiction> {
    let first = finals.first()?;
    let other = finals.iter().find(|other| other.what != first.what)?;
    let text = |op: &Op| match &op.what {
        ConvergenceOp::Count(sum) => sum.to_string(),
        ConvergenceOp::Read(value) => value.to_string(),
        _ => String::new(),
    };

    let process = |op: &Op| op.operation.process;
    Some(Contradiction {
        headline: format!("the replicas of {named} did not converge"),
        because: format!(
            "Writes had stopped and the nodes had time to gossip, so clients {} and {} had to read the same value of \
             {named}. They read {} and {}.",
            process(first),
            process(other),
            text(first),
            text(other)
        ),
        operations: vec![first.operation.invoked, other.operation.invoked],
    })
}

/// Returns whether the author of a change knew of another change.
fn knew(pasts: &BTreeMap<usize, Past>, change: &Op, other: &Op) -> bool {
    change.operation.invoked != other.operation.invoked
        && pasts
            .get(&change.operation.invoked)
            .is_some_and(|past| past.has(other))
}

/// Finds a final read with a value that nobody wrote, or that was overwritten.
fn wrong_final(
    named: &str,
    ops: &[&Op],
    finals: &[&Op],
    pasts: &BTreeMap<usize, Past>,
) -> Option<Contradiction> {
    let all = RegisterChanges::of(ops);
    finals.iter().find_map(|read| {
        let is_before = |change: &Op| {
            change.happened() && change.operation.returned < Some(read.operation.invoked)
        };
        wrong_value(named, read, ops, &all, pasts, is_before)
    })
}

/// Finds a read of a value that the process knew to be overwritten.
fn known_stale(named: &str, ops: &[&Op]) -> Option<Contradiction> {
    // Knowledge about other objects does not imply that the changes of this one have arrived.
    let pasts = pasts(ops.iter().copied());
    let all = RegisterChanges::of(ops);
    ops.iter().find_map(|read| {
        let past = pasts.get(&read.operation.invoked)?;
        wrong_value(named, read, ops, &all, &pasts, |change| past.has(change))
    })
}

/// Finds a read with a value that nobody wrote, or that a visible change has overwritten.
fn wrong_value(
    named: &str,
    read: &Op,
    ops: &[&Op],
    all: &RegisterChanges<'_>,
    pasts: &BTreeMap<usize, Past>,
    is_visible: impl Fn(&Op) -> bool,
) -> Option<Contradiction> {
    let ConvergenceOp::Read(value) = &read.what else {
        return None;
    };
    if all.allow(read, value, &is_visible, pasts) {
        return None;
    }

    let is_visible_change = |op: &&Op| op.gives().is_some() && is_visible(op);
    let changes: Vec<_> = ops.iter().copied().filter(is_visible_change).collect();
    let began = |op: &&&Op| Some(op.operation.invoked) < read.operation.returned;
    // Several changes may have written the value. The read is right if one of them may be the last.
    let sources: Vec<_> = ops
        .iter()
        .filter(|op| op.gives() == Some(value))
        .filter(began)
        .collect();
    let overwriting = |source: &Op| changes.iter().find(|change| knew(pasts, change, source));
    if sources.iter().any(|source| overwriting(source).is_none())
        || value.is_nil() && changes.is_empty()
    {
        return None;
    }

    let process = read.operation.process;
    let (because, other) = match sources.last().and_then(|source| overwriting(source)) {
        Some(change) => {
            let by = change.operation.process;
            let to = change.gives().unwrap_or(NIL);
            let because = format!(
                "Client {by} had seen {value} when it set {named} to {to}, so {to} is newer, and client {process} had \
                 to read {to} or a later value."
            );
            (because, Some(*change))
        }
        None if value.is_nil() => {
            let change = changes.first().copied();
            let because = format!(
                "When client {process} read {named}, it had been written and never deleted, so it cannot be absent."
            );
            (because, change)
        }
        None => {
            let because = format!("No client wrote {value} to {named}.");
            (because, None)
        }
    };
    let operations = other.into_iter().chain([read]);
    Some(Contradiction {
        headline: format!("client {process} read an impossible value from {named}: {value}"),
        because,
        operations: operations.map(|op| op.operation.invoked).collect(),
    })
}

fn possible_sums(ops: &[&Op]) -> PossibleSums {
    let (mut sure, mut pending) = (0, Vec::new());
    for op in ops {
        match op.what {
            ConvergenceOp::Add(amount) if op.happened() => sure += i128::from(amount),
            ConvergenceOp::Add(amount) => pending.push(i128::from(amount)),
            _ => {}
        }
    }
    PossibleSums::new(sure, &pending)
}

/// Finds a final read of a counter that is not the sum of the additions.
fn wrong_sum(named: &str, sums: &PossibleSums, finals: &[&Op]) -> Option<Contradiction> {
    finals.iter().find_map(|read| {
        let ConvergenceOp::Count(sum) = read.what else {
            return None;
        };
        let because = sums.exclude(sum.into())?;

        let headline = format!("client {} read {sum} from {named}", read.operation.process);
        let limits = range(sums.lower, sums.upper);
        let (headline, because) = match (sums.lower..=sums.upper).contains(&sum.into()) {
            true => (format!("{headline}, which is not a possible sum of the additions"), because),
            false => (
                format!("{headline}, not {limits}"),
                format!("A counter neither loses nor repeats additions, so the final value of {named} must be {limits}."),
            ),
        };
        Some(Contradiction {
            headline,
            because,
            operations: vec![read.operation.invoked],
        })
    })
}
