//! Judges queues with drains: operations that remove elements until the queue is empty, as Jepsen's `drain` does.
//!
//! For example, a drain returns 1 and 2, which were enqueued before. It is judged as `dequeue → 1`, `dequeue → 2` and
//! `dequeue → nothing` (as `jepsen.checker/expand-queue-drain-ops` does).
//!
//! A drain is not atomic: if two overlap, each may get some of the elements. It is unknown when each dequeue took
//! effect, so the dequeues are placed where they exclude no legal order:
//!
//! - In an unordered queue, an element is removed as soon as its enqueue and all peeks of it have begun, where it
//!   hinders no other operation. If several operations enqueued the same value, its dequeue can be at any time during
//!   the drain.
//! - In a FIFO queue, all elements are removed together, as soon as the last of their enqueues has begun. If no other
//!   client dequeues during the drain, this excludes no order. If one does, and no order is left, the answer is
//!   Unknown.
//! - After all of these, the queue is found empty, possibly only at the return.

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::{
    BuildOptions, EventRecord, History, Kind, Operation, Order, Outcome, Process, ProcessReuse,
    Value,
};

use super::{judge, model_of};
use crate::model::any::AnyModel;
use crate::model::{Misfit, ObjectKind, PowerSet, UnorderedQueue};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Answer, Counterexample, Evidence, Judgement, Verdict};

/// The name of the operation.
pub(crate) const DRAIN: &str = "drain";

/// Judges a history of a queue after each drain was replaced by single dequeues.
///
/// # Errors
/// When the history or the initial value does not fit the model.
pub(crate) fn judge_drained(
    model: &AnyModel,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    if !history.functions().iter().any(|name| &**name == DRAIN) {
        return judge(model, history, request, stop);
    }
    let (name, is_fifo) = (model.name(), model.discipline() == Some(ObjectKind::Fifo));
    let written = match WrittenOut::of(history, is_fifo) {
        Ok(written) => written,
        Err(Unclear::Misfit(operation)) => {
            let entry = (name, model.operations());
            return Err(CheckError::misfit(
                entry,
                history,
                &operation,
                Misfit::Output,
            ));
        }
        Err(Unclear::Crashed) => {
            let why =
                "a drain did not complete, so the number of elements that it removed is unknown";
            return Ok(Verdict::unknown(
                name,
                why,
                vec!["the whole history".to_owned()],
            ));
        }
    };
    let verdict = judge(model, &written.history, request, stop)?;
    let left = || vec!["the individual drained elements".to_owned()];
    Ok(match verdict.answer() {
        Answer::Invalid if written.is_narrowed => {
            // An unordered queue allows every history that a FIFO queue allows. If even that has no order, the answer
            // is final.
            let pool = model_of::<PowerSet<UnorderedQueue>>(request)?;
            let pool = judge_drained(&pool, history, request, stop)?;
            if is_fifo && pool.answer() == Answer::Invalid {
                let checker = name.to_owned();
                return Ok(Verdict { checker, ..pool });
            }
            let why = "other clients dequeued during the drain, and no linearization with an atomic drain was found";
            Verdict::unknown(name, why, left()).with_statistics(verdict.statistics)
        }
        Answer::Valid if !written.is_in_order(&verdict) => {
            let why =
                "a linearization was found, but none in which the drain leaves the queue empty";
            Verdict::unknown(name, why, left()).with_statistics(verdict.statistics)
        }
        _ => written.placed(verdict),
    })
}

/// Why the drains of a history cannot be replaced by dequeues.
enum Unclear {
    /// A drain returned no list.
    Misfit(Operation),
    /// A drain crashed.
    Crashed,
}

/// A history in which dequeues have replaced all drains.
struct WrittenOut {
    history: History,
    /// For each event, its position in the original history. The dequeues of a drain have the position of the drain's
    /// own event.
    places: Vec<usize>,
    /// True if this may have excluded legal orders.
    is_narrowed: bool,
}

/// A drain that returned.
struct Drain {
    operation: Operation,
    returned: usize,
    elements: Vec<Value>,
}

/// The positions at which each value was enqueued, by key.
type Puts = FxHashMap<(Value, Value), Vec<usize>>;

/// The position at which the last peek of each value began, by key.
type Peeks = FxHashMap<(Value, Value), usize>;

impl WrittenOut {
    fn of(history: &History, is_fifo: bool) -> Result<Self, Unclear> {
        let mut puts = Puts::default();
        let mut peeks = Peeks::default();
        let mut drains = Vec::new();
        let mut takes = Vec::new();
        for operation in history.operations() {
            let name = history.function(operation.function);
            let is_drain = name == DRAIN;
            if ["enqueue", "add"].contains(&name) && operation.outcome != Outcome::Fail {
                let value = (history.value(operation.key), history.value(operation.input));
                puts.entry(value).or_default().push(operation.invoked);
            } else if operation.outcome != Outcome::Fail {
                takes.push(operation);
            }
            if name == "peek" && operation.outcome == Outcome::Ok {
                let value = (
                    history.value(operation.key),
                    history.value(operation.output),
                );
                peeks.insert(value, operation.invoked);
            }
            match (is_drain, operation.outcome, operation.returned) {
                (true, Outcome::Ok, Some(returned)) => {
                    let elements = match history.value(operation.output) {
                        Value::Nil => Vec::new(),
                        seen => seen.as_items().ok_or(Unclear::Misfit(operation))?.to_vec(),
                    };
                    drains.push(Drain {
                        operation,
                        returned,
                        elements,
                    });
                }
                // A drain that crashed may have removed any number of elements.
                (true, Outcome::Info, _) => return Err(Unclear::Crashed),
                _ => {}
            }
        }

        let overlaps = |drain: &Drain| {
            takes.iter().any(|other| {
                other.key == drain.operation.key
                    && other.invoked != drain.operation.invoked
                    && other.invoked < drain.returned
                    && other
                        .returned
                        .is_none_or(|returned| returned > drain.operation.invoked)
            })
        };
        let mut writer = DrainedHistory::new(history);
        let mut is_narrowed = false;
        for drain in &drains {
            // Another client dequeues meanwhile, so the elements of this drain may have come out between the others.
            is_narrowed |= is_fifo && overlaps(drain);
            is_narrowed |= writer.write_out(drain, &puts, &peeks, is_fifo);
        }

        let (records, places) = writer.finish();
        let options = BuildOptions {
            order: Order::File,
            process_reuse: ProcessReuse::Allow,
        };
        let history = History::from_records(records, options);
        Ok(Self {
            history: history.expect("whole operations in place of whole ones"),
            places,
            is_narrowed,
        })
    }

    /// Returns whether every drain found the queue empty at its end, in the order that the verdict has.
    fn is_in_order(&self, verdict: &Verdict) -> bool {
        let Judgement::Valid {
            evidence: Evidence::Linearization { orders },
        } = &verdict.judgement
        else {
            return true;
        };

        let mut ended = FxHashSet::default();
        orders.iter().flat_map(|order| &order.operations).all(|at| {
            let at = *at as usize;
            let place = self.places[at];
            let finds_nothing = self.history.operation(at).is_some_and(|operation| {
                operation.output.is_nil() && self.history.function(operation.function) == "dequeue"
            });
            // 1. A drain returns 1 and 2. It is judged as `dequeue → 1`, `dequeue → 2` and `dequeue → nothing`.
            // 2. The order found is `dequeue → 1`, `dequeue → nothing`, `dequeue → 2`: legal for three clients, as 2
            //    was enqueued in between.
            // 3. One client would not have gone on after it had found nothing.
            let is_late = ended.contains(&place);
            if finds_nothing {
                ended.insert(place);
            }
            !is_late
        })
    }

    /// Translates the verdict to the original history. In the order, each drain stands where it found the queue empty.
    fn placed(&self, mut verdict: Verdict) -> Verdict {
        let place = |at: usize| self.places.get(at).copied().unwrap_or(at);
        match &mut verdict.judgement {
            Judgement::Valid {
                evidence: Evidence::Linearization { orders },
            } => {
                for order in orders {
                    let mut seen = FxHashSet::default();
                    // The last dequeue of a drain found nothing. The drain takes its place in the order.
                    let backwards = order.operations.iter().rev();
                    let places = backwards.map(|at| place(*at as usize));
                    let places = places.filter(|at| seen.insert(*at));
                    let mut operations: Vec<_> =
                        places.filter_map(|at| u32::try_from(at).ok()).collect();
                    operations.reverse();
                    order.operations = operations;
                }
            }
            Judgement::Invalid {
                counterexample: Counterexample::Core(core),
            } => {
                for at in &mut core.operations {
                    *at = place(*at);
                }
                core.operations.sort_unstable();
                core.operations.dedup();
                core.impossible = place(core.impossible);
                core.prefix = place(core.prefix - 1) + 1;
            }
            _ => {}
        }
        verdict
    }
}

/// The events of a history, with those that replace drains.
struct DrainedHistory<'a> {
    history: &'a History,
    /// Events to insert after a position.
    after: FxHashMap<usize, Vec<Placed>>,
    /// Events that replace the one at a position.
    instead: FxHashMap<usize, Vec<Placed>>,
    /// The last process number that was given to an added dequeue.
    process: u32,
}

/// An event, and its position in the original history.
type Placed = (EventRecord, usize);

/// Processes of added dequeues have numbers below this.
const PROCESSES: u32 = u32::MAX / 2;

impl<'a> DrainedHistory<'a> {
    fn new(history: &'a History) -> Self {
        Self {
            history,
            after: FxHashMap::default(),
            instead: FxHashMap::default(),
            process: PROCESSES,
        }
    }

    /// Replaces a drain by dequeues. Returns whether this may exclude a legal order.
    fn write_out(&mut self, drain: &Drain, puts: &Puts, peeks: &Peeks, is_fifo: bool) -> bool {
        let Drain {
            operation,
            returned,
            elements,
        } = drain;
        let key = self.history.value(operation.key);
        let event = |process, kind, value: &Value| {
            let event = EventRecord::new(process, kind, "dequeue", key.clone(), value.clone());
            let place = if kind == Kind::Invoke {
                operation.invoked
            } else {
                *returned
            };
            (event, place)
        };
        let mut seen: FxHashMap<&Value, usize> = FxHashMap::default();
        let mut is_narrowed = false;

        // For each element: the event after which it can be removed, and whether that is certain.
        let moments: Vec<(usize, bool)> = elements
            .iter()
            .map(|element| {
                let times = seen.entry(element).or_default();
                *times += 1;
                let puts = puts.get(&(key.clone(), element.clone()));
                let put = puts.and_then(|puts| puts.get(*times - 1)).copied();
                let is_sure = puts.is_none_or(|puts| puts.len() == 1);
                let peek = peeks.get(&(key.clone(), element.clone())).copied();
                let needed = put.max(peek.filter(|_| is_sure));
                let earliest = needed.unwrap_or(0).clamp(operation.invoked, returned - 1);
                (earliest, is_sure)
            })
            .collect();
        let last = moments
            .iter()
            .map(|(at, _)| *at)
            .max()
            .unwrap_or(operation.invoked);
        self.instead.entry(operation.invoked).or_default();
        for (element, (at, is_sure)) in elements.iter().zip(moments) {
            let process = operation.process;
            let invoke = |process| event(process, Kind::Invoke, &Value::Nil);
            let ok = |process| event(process, Kind::Ok, element);
            if is_fifo || is_sure {
                let at = if is_fifo { last } else { at };
                let after = self.after.entry(at).or_default();
                after.extend([invoke(process), ok(process)]);
                is_narrowed |= !is_sure;
            } else {
                // 1. Two clients enqueued 7, and a drain returned one of them. Its dequeue can be at any time during
                //    the drain.
                // 2. So it needs a process of its own, which is in flight all the time.
                let process = Process::Client(self.process);
                self.process -= 1;
                self.after.entry(at).or_default().push(invoke(process));
                self.instead.entry(*returned).or_default().push(ok(process));
            }
        }

        let nothing = |kind| event(operation.process, kind, &Value::Nil);
        self.after
            .entry(last)
            .or_default()
            .push(nothing(Kind::Invoke));
        self.instead
            .entry(*returned)
            .or_default()
            .push(nothing(Kind::Ok));
        is_narrowed
    }

    /// Returns all events in order, each with its position in the original history.
    fn finish(mut self) -> (Vec<EventRecord>, Vec<usize>) {
        let mut records = Vec::new();
        let mut places = Vec::new();
        for position in 0..self.history.len() {
            let here = self.instead.remove(&position);
            let here = here.unwrap_or_else(|| vec![(self.history.record(position), position)]);
            let after = self.after.remove(&position).unwrap_or_default();
            for (record, place) in here.into_iter().chain(after) {
                records.push(record);
                places.push(place);
            }
        }
        (records, places)
    }
}
