//! Checks sequential consistency by trying all orders. This works for all kinds of objects, and for values that were
//! written twice.
//!
//! For example, process 0 writes 1, 2 and 1 to a register, and process 1 reads 1 and then 2. The search keeps track of
//! how far each process has come. A read that finds its value comes next at once, because that does not hinder others.
//! A write is a choice. After `write 1`, process 1 reads 1; after `write 2`, it reads 2; and the last write comes at
//! the end. If a choice leads nowhere, the search backtracks, and remembers that point (Wing and Gong, JPDC 1993; Lowe,
//! 2017).

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::{History, Outcome, Process, ValueId};

use crate::isolation::{Isolation, Precedence};
use crate::model::any::{AnyModel, AnyOp, AnyState};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Counterexample, Evidence, Judgement, Statistics, Verdict};
use crate::wording::all;

/// An operation, with its key and the position of its invocation.
struct Call {
    op: AnyOp,
    key: usize,
    invoked: usize,
    only_observes: bool,
}

/// Operations that follow each other. An operation that may not have taken effect has a sequence of its own.
struct Sequence {
    calls: Vec<Call>,
    /// What must come before: this many operations of another sequence.
    after: (usize, usize),
    is_required: bool,
}

/// How far each sequence has come, and the number of each key's state.
type Point = Box<[u32]>;

/// A choice that the search can go back to.
struct Choice {
    /// The point before it.
    point: Vec<u32>,
    /// Which sequence continued, counted in the order in which their next operations were invoked.
    rank: usize,
    /// How many operations came before.
    done: usize,
}

struct Search<'a> {
    model: &'a AnyModel,
    sequences: Vec<Sequence>,
    /// The distinct states of keys.
    states: Vec<AnyState>,
    numbers: FxHashMap<AnyState, u32>,
    /// The current [`Point`]: how far each sequence has come, and the number of each key's state.
    point: Vec<u32>,
    /// The operations so far, by the positions of their invocations.
    order: Vec<usize>,
}

/// Tries orders until one explains everything, or none is left.
pub(super) fn check(
    model: &AnyModel,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut search = Search::new(model, history)?;
    let name = model.name();
    let asked = Isolation::serializable(Precedence::Session);
    let required = { search.sequences.iter() }
        .filter(|sequence| sequence.is_required)
        .map(|sequence| sequence.calls.len());
    let required: usize = required.sum();

    let mut dead: FxHashSet<Point> = FxHashSet::default();
    let mut choices: Vec<Choice> = Vec::new();
    let mut stuck = (0, Vec::new());
    let mut next = 0;
    let verdict = loop {
        if next == 0 {
            search.observe();
        }
        if search.is_complete() {
            let evidence = Evidence::Observations { count: required };
            let sentence = format!(
                "{asked}: an order that respects each client's own order explains {}",
                all(required, "operation")
            );
            break Verdict::new(name, Judgement::Valid { evidence }, vec![sentence]);
        }
        // If no order is found, the furthest point that was reached explains why.
        if search.order.len() >= stuck.0 {
            stuck = (search.order.len(), search.waiting());
        }

        let before = search.point.clone();
        let done = search.order.len();
        // Coming back to a point for its next choice does not count as a second visit.
        let is_new = next > 0 || !dead.contains(&search.point[..]);
        if is_new && let Some(rank) = search.go_on(next) {
            choices.push(Choice {
                point: before,
                rank,
                done,
            });
            next = 0;
            continue;
        }

        // All its choices were tried.
        if is_new {
            dead.insert(before.into());
        }
        let bytes = dead.len() * (size_of_val(&search.point[..]) + 32);
        let is_beyond = dead.len() as u64 > request.limits.states_max
            || bytes > request.limits.memory_bytes_max;
        if is_beyond || dead.len().is_multiple_of(1_024) && stop() {
            let why = format!("the search stopped after {} states", dead.len());
            break Verdict::unknown(name, why, vec![asked.to_string()]);
        }
        let Some(choice) = choices.pop() else {
            break refuted(name, asked, stuck.1);
        };
        search.point = choice.point;
        search.order.truncate(choice.done);
        next = choice.rank + 1;
    };
    Ok(verdict.with_statistics(Statistics {
        operations: history.operations().count() as u64,
        partitions: 1,
        states: dead.len() as u64,
    }))
}

fn refuted(name: &str, asked: Isolation, operations: Vec<usize>) -> Verdict {
    let counterexample = Counterexample::Contradiction {
        key: tribunal_histories::Value::Nil,
        operations,
    };
    let sentences = vec![
        format!("not {asked}: no order that respects each client's own order explains the reads"),
        "All orders were tried; the longest one ends before these operations.".to_owned(),
    ];
    Verdict::refuted(name, counterexample, sentences)
}

impl<'a> Search<'a> {
    fn new(model: &'a AnyModel, history: &History) -> Result<Self, CheckError> {
        let mut keys: FxHashMap<ValueId, usize> = FxHashMap::default();
        let mut of_process: FxHashMap<Process, usize> = FxHashMap::default();
        let mut sequences: Vec<Sequence> = Vec::new();
        for operation in history.operations() {
            let op = model.interpret(history, &operation).map_err(|misfit| {
                let checker = (model.name(), model.operations());
                CheckError::misfit(checker, history, &operation, misfit)
            })?;
            let Some(op) = op else {
                continue;
            };
            let count = keys.len();
            let call = Call {
                key: *keys.entry(operation.key).or_insert(count),
                invoked: operation.invoked,
                only_observes: model.observes_only(&op),
                op,
            };
            let own = *of_process.entry(operation.process).or_insert_with(|| {
                sequences.push(Sequence {
                    calls: Vec::new(),
                    after: (0, 0),
                    is_required: true,
                });
                sequences.len() - 1
            });
            if operation.outcome != Outcome::Info {
                sequences[own].calls.push(call);
            // A crashed write may take effect at any time after the operations before it. So it gets a sequence of its
            // own.
            } else if !call.only_observes {
                let after = (own, sequences[own].calls.len());
                sequences.push(Sequence {
                    calls: vec![call],
                    after,
                    is_required: false,
                });
            }
        }

        let initial = model.initial();
        Ok(Self {
            model,
            point: vec![0; sequences.len() + keys.len()],
            sequences,
            numbers: [(initial.clone(), 0)].into_iter().collect(),
            states: vec![initial],
            order: Vec::new(),
        })
    }

    fn is_complete(&self) -> bool {
        let required = self.sequences.iter().zip(&self.point);
        { required }
            .all(|(sequence, done)| !sequence.is_required || *done as usize == sequence.calls.len())
    }

    /// Returns the next operation of a sequence, if the operations that must come before it are done.
    fn next_call(&self, sequence: usize) -> Option<&Call> {
        let of = &self.sequences[sequence];
        let (before, count) = of.after;
        let may_begin = self.point[before] as usize >= count;
        of.calls
            .get(self.point[sequence] as usize)
            .filter(|_| may_begin)
    }

    /// Returns the operations that can come next, if their results allow it.
    fn waiting(&self) -> Vec<usize> {
        let all = (0..self.sequences.len()).filter(|index| self.sequences[*index].is_required);
        let mut waiting: Vec<_> = { all.filter_map(|index| self.next_call(index)) }
            .map(|call| call.invoked)
            .collect();
        waiting.sort_unstable();
        waiting
    }

    /// Carries out the next operation of a sequence, if it is possible in the state of its key.
    fn advance(&mut self, sequence: usize) -> bool {
        let Some(call) = self.next_call(sequence) else {
            return false;
        };
        let (invoked, place) = (call.invoked, self.sequences.len() + call.key);
        let state = &self.states[self.point[place] as usize];
        let Some(after) = self.model.step(state, &call.op) else {
            return false;
        };

        // States have numbers, so that points are small and can be compared quickly.
        let count = u32::try_from(self.states.len()).expect("fewer than 2^32 states");
        let number = *self.numbers.entry(after).or_insert_with_key(|state| {
            self.states.push(state.clone());
            count
        });
        self.point[place] = number;
        self.point[sequence] += 1;
        self.order.push(invoked);
        true
    }

    /// Carries out all operations that are possible and only observe.
    fn observe(&mut self) {
        let mut sequence = 0;
        while sequence < self.sequences.len() {
            let observes = self
                .next_call(sequence)
                .is_some_and(|call| call.only_observes);
            if !(observes && self.advance(sequence)) {
                sequence += 1;
            }
        }
    }

    /// Continues a sequence with an operation that changes something. Prefers the operation that was invoked first,
    /// which is the most likely one, but skips the first `skipped`.
    fn go_on(&mut self, skipped: usize) -> Option<usize> {
        let all = (0..self.sequences.len()).filter_map(|index| {
            let call = self.next_call(index)?;
            Some((call.invoked, index))
        });
        let mut all: Vec<_> = all.collect();
        all.sort();
        (skipped..all.len()).find(|rank| self.advance(all[*rank].1))
    }
}
