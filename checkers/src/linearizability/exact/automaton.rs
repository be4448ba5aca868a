//! Turns a model into an automaton over small numbers.
//!
//! For example, a register holds 1 (state 0). `write 2` is class 0 and leads to state 1; `read → 1` is class 1, and is
//! impossible in state 1. The second time that a search takes `write 2` in state 0, the answer is one look-up in a
//! table, however large the state is (the memoised models of Knossos).

use std::hash::{BuildHasher, Hash};
use std::ops::RangeInclusive;

use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::model::CompactOp;
use crate::model::any::{AnyModel, AnyOp, AnyState};

/// The number of a state.
pub(crate) type StateId = u32;
/// The number of a distinct operation. Calls of the same class are interchangeable.
pub(crate) type Class = u32;

/// Marks a step that has not been tried yet, and one that is impossible.
const UNTRIED: u32 = u32::MAX;
const IMPOSSIBLE: u32 = u32::MAX - 1;

/// The most classes for which each state has a row in a table. With more, steps are in a hash map.
const ROW_MAX: usize = 256;

/// The initial length of a row.
const ROW_MIN: usize = 8;

/// The states and steps of a model that a search has seen.
#[derive(Clone, Debug)]
pub(crate) struct Automaton {
    model: AnyModel,
    states: Numbered<AnyState>,
    ops: Numbered<AnyOp>,
    /// With few classes: a row for each state, which has the next state for each class.
    rows: Vec<u32>,
    /// The length of a row.
    row: usize,
    /// With many classes: the steps that were tried.
    steps: FxHashMap<(StateId, Class), u32>,
    bytes: usize,
    /// How many bytes to use before states are forgotten.
    full_at: usize,
    work: u64,
    /// The work of the last possible step. An impossible one counts as a fraction of it.
    step_work: u64,
}

/// States are forgotten when they take this much more than twice the memory of those that were kept last time.
const FORGET_BYTES: usize = 1 << 25;

impl Automaton {
    /// Makes an automaton that knows only the initial state, number 0.
    pub(crate) fn new(model: AnyModel) -> Self {
        let mut automaton = Self {
            states: Numbered::default(),
            ops: Numbered::default(),
            rows: Vec::new(),
            row: ROW_MIN,
            steps: FxHashMap::default(),
            bytes: 0,
            full_at: FORGET_BYTES,
            work: 0,
            step_work: 0,
            model,
        };
        let initial = automaton.model.initial();
        automaton.states.number(initial);
        automaton
    }

    /// Returns the class of an operation.
    pub(crate) fn class(&mut self, op: &AnyOp) -> Class {
        let class = self.ops.number(op.clone());
        if self.classes() > self.row {
            self.row = self.classes().next_power_of_two();
            self.rows.clear();
        }
        class
    }

    /// Returns whether an operation never changes the state.
    pub(crate) fn observes_only(&self, op: &AnyOp) -> bool {
        self.model.observes_only(op)
    }

    /// Returns whether an operation is possible in every state and always leads to the same one.
    pub(crate) fn overwrites(&self, op: &AnyOp) -> bool {
        matches!(self.model.compact_op(op), CompactOp::Write(_))
    }

    /// Returns whether the operations of a class are possible in every state.
    pub(crate) fn is_always_possible(&self, class: Class) -> bool {
        let op = self.model.compact_op(self.ops.item(class));
        matches!(op, CompactOp::Write(_) | CompactOp::Put(_))
    }

    /// Returns, for each class, whether it never changes the state.
    pub(crate) fn observers(&self) -> Vec<bool> {
        let ops = self.ops.items.iter();
        ops.map(|op| self.model.observes_only(op)).collect()
    }

    pub(crate) fn model(&self) -> &AnyModel {
        &self.model
    }

    /// Returns the operation of each class.
    pub(crate) fn ops(&self) -> &[AnyOp] {
        &self.ops.items
    }

    /// Returns the stages that are ahead of a state.
    pub(crate) fn stages_ahead(&self, state: StateId) -> RangeInclusive<i64> {
        self.model.stages_ahead(self.states.item(state))
    }

    /// Returns the number of known states.
    pub(crate) fn states(&self) -> usize {
        self.states.items.len()
    }

    /// Returns the number of known classes.
    pub(crate) fn classes(&self) -> usize {
        self.ops.items.len()
    }

    /// Returns the state after an operation; `None` if it is impossible.
    #[inline]
    pub(crate) fn step(&mut self, state: StateId, class: Class) -> Option<StateId> {
        let known = if self.row <= ROW_MAX {
            let place = state as usize * self.row + class as usize;
            self.rows.get(place).copied().unwrap_or(UNTRIED)
        } else {
            self.steps.get(&(state, class)).copied().unwrap_or(UNTRIED)
        };
        match known {
            UNTRIED => self.try_step(state, class),
            IMPOSSIBLE => None,
            after => Some(after),
        }
    }

    #[cold]
    fn try_step(&mut self, state: StateId, class: Class) -> Option<StateId> {
        let after = self
            .model
            .step(self.states.item(state), self.ops.item(class));
        self.work += 1 + self.step_work / 8;
        let after = after.map(|after| self.meet(after));
        let entry = after.unwrap_or(IMPOSSIBLE);
        if self.row <= ROW_MAX {
            let len = self.states() * self.row;
            if self.rows.len() < len {
                self.rows.resize(len, UNTRIED);
            }
            self.rows[state as usize * self.row + class as usize] = entry;
        } else {
            self.steps.insert((state, class), entry);
        }
        after
    }

    /// Returns the number of a state, and assigns one if the state is new.
    fn meet(&mut self, state: AnyState) -> StateId {
        let known = self.states.items.len();
        let bytes = self.model.bytes(&state);
        self.step_work = 4 + (bytes as u64 / 24).min(1 << 20);
        self.work += self.step_work;
        let number = self.states.number(state);
        if self.states.items.len() > known {
            self.bytes += 2 * bytes;
        }
        number
    }

    /// Returns the cost of the model's steps so far. One unit takes about as long as one configuration of a search, and
    /// a step to a large state takes many.
    pub(crate) fn work(&self) -> u64 {
        self.work
    }

    /// Returns whether it uses so much memory that it should forget states.
    pub(crate) fn is_full(&self) -> bool {
        self.bytes() >= self.full_at
    }

    /// Forgets all states except the first `first`, which keep their numbers, and the live ones, which get new numbers.
    /// A forgotten state that comes up again gets a new number. So memory depends on how many states are live, and not
    /// on the length of the history.
    pub(crate) fn forget<'s>(&mut self, first: usize, live: impl Iterator<Item = &'s mut StateId>) {
        let before = std::mem::take(&mut self.states);
        self.rows = Vec::new();
        self.steps = FxHashMap::default();
        self.bytes = 0;
        for state in before.items.iter().take(first) {
            self.meet(state.clone());
        }
        for state in live {
            *state = self.meet(before.item(*state).clone());
        }
        self.full_at = 2 * self.bytes() + FORGET_BYTES;
    }

    /// Forgets all classes except the live ones, which get new numbers.
    pub(crate) fn forget_classes<'s>(&mut self, live: impl Iterator<Item = &'s mut Class>) {
        let before = std::mem::take(&mut self.ops);
        self.rows = Vec::new();
        self.row = ROW_MIN;
        self.steps = FxHashMap::default();
        for class in live {
            *class = self.class(before.item(*class));
        }
    }

    /// Returns all states that can be reached from the initial one, if there are at most `states_max` and
    /// that takes at most `work_max`.
    pub(crate) fn closure(&mut self, states_max: usize, work_max: u64) -> Option<Vec<StateId>> {
        let number = |index: usize| u32::try_from(index).expect("fewer than 2^32 fit in memory");
        let mut from = 0;
        while from < self.states.items.len() {
            for class in 0..number(self.classes()) {
                self.step(number(from), class);
                if self.states.items.len() > states_max || self.work > work_max {
                    return None;
                }
            }
            from += 1;
        }
        Some((0..number(from)).collect())
    }

    /// Estimates its memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let step = 2 * size_of::<((StateId, Class), u32)>();
        self.bytes + self.steps.len() * step + self.rows.len() * size_of::<u32>()
    }
}

/// Distinct items, numbered in the order in which they came.
#[derive(Clone, Debug)]
struct Numbered<T> {
    items: Vec<T>,
    /// The number of the item with each hash. If two items share a hash, the second has the next free one.
    numbers: FxHashMap<u64, u32>,
}

impl<T> Default for Numbered<T> {
    fn default() -> Self {
        Self {
            items: Vec::new(),
            numbers: FxHashMap::default(),
        }
    }
}

impl<T: Eq + Hash> Numbered<T> {
    fn number(&mut self, item: T) -> u32 {
        let mut hash = FxBuildHasher.hash_one(&item);
        while let Some(number) = self.numbers.get(&hash) {
            if *self.item(*number) == item {
                return *number;
            }
            hash = hash.wrapping_add(1);
        }
        let number = u32::try_from(self.items.len())
            .ok()
            .filter(|number| *number < IMPOSSIBLE);
        let number = number.expect("fewer than 2^32 fit in memory");
        self.items.push(item);
        self.numbers.insert(hash, number);
        number
    }

    fn item(&self, number: u32) -> &T {
        &self.items[number as usize]
    }
}
