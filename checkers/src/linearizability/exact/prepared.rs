//! Prepares the calls of a search: with their classes and the automaton of the model.

use std::collections::BTreeSet;

use super::automaton::{Automaton, Class, StateId};
use crate::linearizability::radix_sort::by_key;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::sequence::Numbered;
use crate::model::{Call, Calls};
use crate::request::{Limits, Stop};

/// What a search found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found {
    /// The answer.
    pub(crate) outcome: Outcome,
    /// The number of configurations that the search looked at.
    pub(crate) states: u64,
    /// These and the steps of the model, weighted by their cost: see [`Automaton::work`].
    pub(crate) work: u64,
    /// The name of the method that decided.
    pub(crate) method: &'static str,
}

/// How a search ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// There is an order: each call by the position of its invocation.
    Order(Vec<u32>),
    /// There is no order. The search noticed that at this position, knowing the results of calls in flight.
    Stuck(usize),
    GivenUp {
        /// Why it gave up.
        why: String,
        /// The history has a legal order up to this position.
        decided: usize,
    },
}

/// In which state the object is before the first call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Start {
    /// The initial state.
    Initial,
    /// Any state that these operations, or others of the same classes, can lead to.
    Any,
}

/// How often crashed calls can be used.
#[derive(Clone, Debug)]
pub(crate) enum CrashedCalls {
    /// Each of them once.
    Exact,
    /// Each of them once. But among configurations that differ only in the crashed calls that they used, only the first
    /// is kept.
    Beam,
    /// Those of these classes once, and all others any number of times.
    Counting(BTreeSet<Class>),
}

/// The name of the exact search in reports.
pub(crate) const EXACT: &str = "search";

/// How many states an object may have when crashed calls can be used any number of times. There might be infinitely
/// many.
pub(crate) const OBJECT_STATES_MAX: usize = 4096;

/// How many bytes those states may take. If a crashed enqueue can be repeated, a queue grows with every step.
pub(crate) const OBJECT_BYTES_MAX: usize = 1 << 18;

/// From how many states a search may start.
const START_STATES_MAX: usize = 256;

/// A search that is being run: its calls, and what has been computed for them.
pub(crate) struct Search<'a> {
    pub(crate) automaton: Automaton,
    pub(crate) calls: Vec<Call>,
    /// For each class, whether it changes nothing.
    pub(crate) observers: Vec<bool>,
    /// The calls that return, sorted by their returns.
    pub(crate) returns: Vec<u32>,
    pub(crate) start: Vec<StateId>,
    /// The classes of which the last order used more crashed calls than there are.
    pub(crate) overdrawn: BTreeSet<Class>,
    pub(crate) states: u64,
    pub(crate) limits: Limits,
    pub(crate) stop: Stop<'a>,
    /// The most work, in addition to the limits of the user.
    pub(crate) work_max: u64,
}

/// Converts the index of a call to 32 bits.
pub(crate) fn number(index: usize) -> u32 {
    u32::try_from(index).expect("fewer than 2^32 fit in memory")
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        model: &AnyModel,
        mut calls: Calls<AnyOp>,
        limits: Limits,
        work_max: u64,
        stop: Stop<'a>,
        start: Start,
    ) -> Self {
        // An optional call that changes nothing can always be left out.
        calls.retain(|op, call| call.required || !model.observes_only(op));
        // Calls constrain each other only if nothing happened before them.
        let (model, calls) = match start {
            Start::Initial => match Numbered::of(model, &calls) {
                Some((model, calls)) => AnyModel::with_calls(model, &calls),
                None => (model.reduce(&mut calls), calls),
            },
            Start::Any => (model.clone(), calls),
        };
        let mut automaton = Automaton::new(model);
        let (mut calls, ops) = calls.into_parts();
        let mut classes: Vec<Option<Class>> = vec![None; ops.len()];
        for call in &mut calls {
            let place = call.op as usize;
            call.op = *classes[place].get_or_insert_with(|| automaton.class(&ops[place]));
        }

        if matches!(start, Start::Any) {
            for op in ops.iter() {
                automaton.class(op);
            }
        }

        drop(ops);
        // A model may have merged several calls, which then return at the same event.
        let mut returns = by_key(calls.len(), |call| calls[call].returned_or_never());
        returns.retain(|call| calls[*call as usize].returned().is_some());
        let start = match start {
            Start::Initial => vec![0],
            Start::Any => automaton
                .closure(START_STATES_MAX, work_max)
                .unwrap_or_default(),
        };
        Self {
            observers: automaton.observers(),
            automaton,
            calls,
            returns,
            start,
            overdrawn: BTreeSet::new(),
            states: 0,
            limits,
            stop,
            work_max,
        }
    }

    /// Returns the most calls that are in flight at once, without crashed ones.
    pub(crate) fn width(&self) -> usize {
        let mut returned = 0;
        let mut width = 0;
        for (begun, call) in (1..).zip(self.calls.iter().filter(|call| call.returned().is_some())) {
            while self.calls[self.returns[returned] as usize].returned_or_never() < call.name() {
                returned += 1;
            }
            width = width.max(begun - returned);
        }
        width
    }

    /// Returns whether the budget is used up, given the states of the current run.
    pub(crate) fn is_over_budget(&self, states: u64) -> bool {
        self.states + states + self.automaton.work() > self.work_max
    }

    pub(crate) fn found(&self, outcome: Outcome, method: &'static str) -> Found {
        Found {
            outcome,
            states: self.states,
            work: self.states + self.automaton.work() + self.calls.len() as u64,
            method,
        }
    }

    /// Returns whether the limit of configurations is reached, or the user wants to stop.
    pub(crate) fn is_spent(&self) -> bool {
        self.states >= self.limits.states_max || self.is_over_budget(0) || (self.stop)()
    }
}

/// Returns whether the search has decided.
pub(crate) fn is_final(outcome: &Outcome) -> bool {
    !matches!(outcome, Outcome::GivenUp { .. })
}
