//! Lists everything that one checker finds wrong with a history, although checkers stop at their first counterexample.
//!
//! For example, a checker says that the final read lacks order 7. The outcome of that order is made indeterminate, and
//! the history is checked again. Now the read lacks order 9, and after that the checker holds. So the *damage* is two
//! orders. If a result is wrong by itself, as a stale read is, that result is made indeterminate instead.

use std::collections::BTreeSet;

use tribunal_checkers::verdict::Incident;
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{CheckerEntry, Verdict};
use tribunal_histories::{EventRecord, History, Kind, Operation, Outcome, Process, Value};

use super::symptom::{FailureKind, parts};
use crate::judge::anomaly::decisive;
use crate::judge::culprits::{culprits, wrong_answer};
use crate::judge::level::{STALE_READ, convergence};
use crate::judge::{RunResult, history_of, holds};
use crate::subject::Subject;

/// The most times that one checker judges one run.
const CHECKS_MAX: usize = 1_000;

/// The same for measuring the damage of a new failure, which delays its report.
const MEASURING_CHECKS_MAX: usize = 64;

pub(super) fn counterexample(verdict: &Verdict) -> Option<&Counterexample> {
    match &decisive(verdict).judgement {
        Judgement::Invalid { counterexample } => Some(counterexample),
        _ => None,
    }
}

fn is_users_own(verdict: &Verdict) -> bool {
    CheckerEntry::named(&verdict.checker).is_none()
        && matches!(
            counterexample(verdict),
            Some(Counterexample::Contradiction { .. })
        )
}

/// Returns the operation whose result is wrong, and the operations of other kinds that the counterexample names.
fn blamed(history: &History, verdict: &Verdict) -> Option<(Operation, Vec<Operation>)> {
    let counterexample = counterexample(verdict)?;
    let wrong = history.operation(wrong_answer(history, counterexample)?)?;
    let named = culprits(history, counterexample).into_iter();
    let named = named.filter_map(|it| history.operation(it));
    let updates = named.filter(|it| it.function != wrong.function).collect();
    Some((wrong, updates))
}

/// Returns the keys and values that a verdict is about, if they can be counted: the wrong elements of a collection, or
/// the updates that a checker of the user or a property of the output names.
pub(super) fn damaged(history: &History, verdict: &Verdict) -> Vec<(Value, Value)> {
    if let Some(incident) = Incident::of(verdict) {
        return incident.damage(history);
    }
    if let Some(Counterexample::Elements {
        key,
        lost,
        unexpected,
        duplicated,
        ..
    }) = counterexample(verdict)
    {
        let elements = lost.iter().chain(unexpected).chain(duplicated);
        return elements.map(|it| (key.clone(), it.clone())).collect();
    }

    match blamed(history, verdict) {
        Some((wrong, mut updates)) if is_users_own(verdict) => {
            if updates.is_empty() {
                updates.push(wrong);
            }
            let item = |it: &Operation| (history.value(it.key), history.value(it.input));
            updates.iter().map(item).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns whether the [`damaged`] items include every update of some kind that followed the last fault.
pub(super) fn covers_recovery(history: &History, items: &BTreeSet<(Value, Value)>) -> bool {
    let faults = history
        .records()
        .enumerate()
        .filter(|(_, it)| it.process == Process::Nemesis);
    let Some((last_fault, _)) = faults.last() else {
        return false;
    };

    let late = history
        .operations()
        .filter(|it| it.invoked > last_fault && it.outcome == Outcome::Ok && !it.input.is_nil());
    let (hit, intact): (Vec<_>, Vec<_>) =
        late.partition(|it| items.contains(&(history.value(it.key), history.value(it.input))));
    hit.iter()
        .any(|hit| intact.iter().all(|it| it.function != hit.function))
}

/// Returns the number of elements or updates that a failure affects in a run, unless they cannot be counted.
pub fn damage(
    subject: &dyn Subject,
    run: &RunResult,
    symptom: &FailureKind,
    stop: &dyn Fn() -> bool,
) -> Option<usize> {
    let has_symptom = |verdict: &Verdict| {
        FailureKind::of(&run.history, verdict).is_some_and(|it| it.group() == symptom.group())
    };
    let part = parts(&run.verdict).iter().find(|it| has_symptom(it))?;
    if damaged(&run.history, part).is_empty() {
        return None;
    }

    let mut all = BTreeSet::new();
    for (checks, verdict) in Anomalies::new(subject, run, part, stop).enumerate() {
        if checks == MEASURING_CHECKS_MAX {
            // A built-in checker lists all wrong elements of a read at once.
            return (!is_users_own(part)).then_some(all.len());
        }
        if has_symptom(&verdict) {
            all.extend(damaged(&run.history, &verdict));
        }
    }
    Some(all.len())
}

/// The verdict of a checker, and then its verdicts as one counterexample after another is removed. The last one is
/// still invalid if its counterexample cannot be removed.
pub(super) struct Anomalies<'a> {
    subject: &'a dyn Subject,
    run: &'a RunResult,
    stop: &'a dyn Fn() -> bool,
    last: Verdict,
    checks: usize,
    /// The changed history. It is empty until the first change.
    events: Vec<EventRecord>,
    /// True if a checker of the user has lost the last read of the final state, and so holds for lack of data.
    pub(super) is_blind: bool,
}

impl<'a> Anomalies<'a> {
    pub(super) fn new(
        subject: &'a dyn Subject,
        run: &'a RunResult,
        part: &Verdict,
        stop: &'a dyn Fn() -> bool,
    ) -> Self {
        Self {
            subject,
            run,
            stop,
            last: part.clone(),
            checks: 0,
            events: Vec::new(),
            is_blind: false,
        }
    }

    /// Removes the last counterexample from the history. Returns false if that is not possible.
    fn remove_counterexample(&mut self) -> bool {
        let history = &self.run.history;
        let Some((wrong, updates)) = blamed(history, &self.last) else {
            return false;
        };
        if self.events.is_empty() {
            self.events = history.records().collect();
        }

        if convergence::is_violated(&self.last) {
            let settled = history
                .operations()
                .filter(|it| it.key == wrong.key && convergence::node_of(history, it).is_some());
            return settled
                .filter(|it| self.make_indeterminate(it.invoked))
                .count()
                > 0;
        }

        let is_collection = matches!(
            history.value(wrong.output),
            Value::List(_) | Value::Set(_) | Value::Map(_)
        );
        if !is_users_own(&self.last) || !is_collection {
            return self.make_indeterminate(wrong.invoked);
        }

        // A checker that must hold eventually has seen only the last round of final reads.
        let finals = final_reads(history, &wrong);
        let mut has_changed = false;
        for (index, read) in finals.iter().enumerate() {
            let call = |it: &Operation| (it.process, it.function, it.key, it.input);
            if finals[index + 1..].iter().any(|it| call(it) == call(read)) {
                has_changed |= self.make_indeterminate(read.invoked);
            }
        }

        // The read is the evidence for all other updates, so it stays as long as possible.
        for update in updates {
            has_changed |= self.make_indeterminate(update.invoked);
            self.remove_copies(&wrong, &history.value(update.input));
        }
        if has_changed {
            return true;
        }

        let has_changed = self.make_indeterminate(wrong.invoked);
        let mut same = finals
            .iter()
            .filter(|it| (it.function, it.key) == (wrong.function, wrong.key));
        self.is_blind |= finals.iter().any(|it| it.invoked == wrong.invoked)
            && same.all(|it| self.ending_of(it.invoked).is_none());
        has_changed
    }

    /// Returns the position of the event that ends an operation, unless its outcome is indeterminate.
    fn ending_of(&self, invoked: usize) -> Option<usize> {
        let ended = self.run.history.pair(invoked)?;
        (self.events[ended].kind != Kind::Info).then_some(ended)
    }

    /// Returns an unused client of the same thread, numbered as after a timeout. An indeterminate operation must be the
    /// last of its client.
    fn spare_client(&self, process: Process) -> Process {
        let Process::Client(client) = process else {
            return process;
        };

        let threads = self
            .subject
            .describe()
            .setup
            .map_or(1, |it| it.threads.max(1) as u32);
        let of_thread = self.events.iter().filter_map(|it| match it.process {
            Process::Client(other) if other % threads == client % threads => Some(other),
            _ => None,
        });
        Process::Client(of_thread.max().unwrap_or(client) + threads)
    }

    /// Returns whether the operation had a definite outcome.
    fn make_indeterminate(&mut self, invoked: usize) -> bool {
        let Some(ended) = self.ending_of(invoked) else {
            return false;
        };
        self.events[invoked].process = self.spare_client(self.events[invoked].process);
        self.events[ended] = EventRecord {
            kind: Kind::Info,
            time_ns: self.events[ended].time_ns,
            ..self.events[invoked].clone()
        };
        true
    }

    /// Leaves only the first copy of an element in the results of this read and of all like it.
    fn remove_copies(&mut self, read: &Operation, element: &Value) {
        let function = self.run.history.function(read.function);
        for event in &mut self.events {
            if let Value::List(items) = &event.value
                && event.kind == Kind::Ok
                && &*event.function == function
            {
                let first = items.iter().position(|it| it == element);
                let items = items.iter().enumerate();
                let kept = items.filter(|(index, it)| *it != element || Some(*index) == first);
                event.value = Value::list(kept.map(|(_, it)| it.clone()));
            }
        }
    }
}

/// Returns the successful operations after the last update. An update has an argument that this read lacks.
fn final_reads(history: &History, read: &Operation) -> Vec<Operation> {
    let mut finals = Vec::new();
    for it in history.operations() {
        let has_argument = !it.input.is_nil() || it.key != read.key;
        if it.function != read.function && has_argument {
            finals.clear();
        } else if it.outcome == Outcome::Ok {
            finals.push(it);
        }
    }
    finals
}

impl Iterator for Anomalies<'_> {
    type Item = Verdict;

    fn next(&mut self) -> Option<Verdict> {
        if self.checks > 0 && decisive(&self.last).signature.as_deref() == Some(STALE_READ) {
            // This signature says that the history has no other anomaly.
            self.last = holds(&self.last.checker, "linearizable apart from stale reads", 1);
        } else if self.checks > 0 {
            if self.checks == CHECKS_MAX || (self.stop)() || !self.remove_counterexample() {
                return None;
            }
            let history = history_of(self.events.clone());
            self.last =
                self.subject
                    .check_again(self.run, &self.last.checker, &history, self.stop)?;
        }
        self.checks += 1;
        Some(self.last.clone())
    }
}
