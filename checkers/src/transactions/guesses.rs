//! Guesses the order of writes if no read shows it, and learns from cycles.
//!
//! For example, T1 and T2 write register x, and no read shows in which order. If T1 was first, T3, which read T1's
//! value and then y, is in a cycle with T2. That cycle forbids the guess "T1 before T2", so T2 is tried first. If a
//! second cycle forbids that too, no order is left.
//!
//! If a cycle depends on several guesses, it forbids their combination. A SAT solver then finds an order that no known
//! cycle forbids. Only pairs of writes that were part of a cycle become variables. All others are in the order in which
//! their writers committed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::mem::replace;

use batsat::{BasicSolver, Lit, SolverInterface, Var, lbool};
use rustc_hash::FxHashMap;

use super::budget::Budget;
use super::graph::{Edge, TxnId, Why};

/// A guess: a key, and two of its writers, of which the first is assumed to come first.
pub(super) type Guess = (u32, TxnId, TxnId);

/// Returns the guess on which an edge depends.
pub(super) fn guess_of(edge: &Edge, txns: u32) -> Option<Guess> {
    let is_guess = edge.guess != Edge::NONE && edge.why != Why::Visible;
    is_guess.then(|| (edge.key, edge.guess, edge.to % txns))
}

/// What the solver found.
pub(super) enum Solved {
    /// Some orders have changed, so try again.
    Changed,
    /// Every order leads to a cycle.
    Impossible,
    /// The budget has ended, for this reason.
    Undecided(String),
}

/// All guesses for a history.
pub(super) struct Guesses<'a> {
    /// For each transaction, a rank by the likely time of its commit.
    ranks: &'a [u64],
    solver: BasicSolver,
    /// For each pair of writers, its variable. The writer with the lower rank comes first.
    variables: FxHashMap<Guess, Var>,
    /// For each key, its pairs.
    pairs: FxHashMap<u32, Vec<(TxnId, TxnId, Var)>>,
}

impl<'a> Guesses<'a> {
    pub(super) fn new(ranks: &'a [u64]) -> Self {
        Self {
            ranks,
            solver: BasicSolver::default(),
            variables: FxHashMap::default(),
            pairs: FxHashMap::default(),
        }
    }

    /// Returns how many pairs are variables.
    pub(super) fn len(&self) -> usize {
        self.variables.len()
    }

    fn literal(&mut self, (key, first, second): Guess) -> Lit {
        let rank = |txn: TxnId| (self.ranks[txn as usize], txn);
        let is_by_rank = rank(first) < rank(second);
        // "T1 before T2" and "T2 before T1" are the two values of one variable. The solver tries `true` first, which is
        // the order of the commits.
        let pair = match is_by_rank {
            true => (first, second),
            false => (second, first),
        };

        let solver = &mut self.solver;
        let pairs = &mut self.pairs;
        let variable = *self
            .variables
            .entry((key, pair.0, pair.1))
            .or_insert_with(|| {
                let variable = solver.new_var(lbool::TRUE, true);
                pairs
                    .entry(key)
                    .or_default()
                    .push((pair.0, pair.1, variable));
                variable
            });
        Lit::new(variable, is_by_rank)
    }

    /// Forbids a combination of guesses. Returns false if there is no other combination left.
    pub(super) fn forbid(&mut self, guesses: impl IntoIterator<Item = Guess>) -> bool {
        let mut clause: Vec<Lit> = guesses
            .into_iter()
            .map(|guess| !self.literal(guess))
            .collect();

        clause.sort();
        clause.dedup();
        self.solver.add_clause_reuse(&mut clause)
    }

    /// Sorts the loose writers of all keys such that nothing is forbidden.
    pub(super) fn solve(&mut self, orders: &mut [Vec<TxnId>], budget: &Budget<'_>) -> Solved {
        let mut propagations = self.solver.num_propagations();
        loop {
            let before = replace(&mut propagations, self.solver.num_propagations());
            if let Err(why) = budget.spend(self.len() + (propagations - before) as usize) {
                return Solved::Undecided(why);
            }

            if self.solver.solve_limited(&[]) != lbool::TRUE {
                return Solved::Impossible;
            }

            let mut wrong = Vec::new();
            let mut keys: Vec<_> = self.pairs.keys().copied().collect();
            keys.sort();
            for key in keys {
                // The solver only knows pairs. It does not know that T1 < T2 and T2 < T3 imply T1 < T3. So a cycle of
                // pairs is forbidden like any other cycle.
                match self.sorted(key, &orders[key as usize]) {
                    Ok(order) => orders[key as usize] = order,
                    Err(cycle) => wrong.push(cycle),
                }
            }

            if wrong.is_empty() {
                return Solved::Changed;
            }
            for cycle in wrong {
                if !self.forbid(cycle) {
                    return Solved::Impossible;
                }
            }
        }
    }

    /// Sorts the writers of a key by the solver's values, and by rank where there are none. If these values contradict
    /// each other, returns them as an error.
    fn sorted(&self, key: u32, writers: &[TxnId]) -> Result<Vec<TxnId>, Vec<Guess>> {
        let mut after: BTreeMap<TxnId, Vec<TxnId>> = BTreeMap::new();
        let mut missing: FxHashMap<TxnId, u32> = FxHashMap::default();
        for (first, second, variable) in &self.pairs[&key] {
            let (first, second) = match self.solver.value_var(*variable) == lbool::FALSE {
                true => (*second, *first),
                false => (*first, *second),
            };
            after.entry(first).or_default().push(second);
            *missing.entry(second).or_default() += 1;
        }

        // If the solver does not decide, the order of the commits is the most likely one.
        let ranked = |txn: TxnId| Reverse((self.ranks[txn as usize], txn));
        let is_free = |txn: &&TxnId| missing.get(*txn).is_none_or(|left| *left == 0);
        let mut ready: BinaryHeap<_> = { writers.iter() }
            .filter(is_free)
            .map(|txn| ranked(*txn))
            .collect();
        let mut order = Vec::with_capacity(writers.len());

        while let Some(Reverse((_, txn))) = ready.pop() {
            order.push(txn);
            for next in after.get(&txn).into_iter().flatten() {
                let left = missing.entry(*next).or_default();
                *left -= 1;
                if *left == 0 {
                    ready.push(ranked(*next));
                }
            }
        }

        if order.len() == writers.len() {
            return Ok(order);
        }

        // Each remaining writer has another remaining one before it, so there is a cycle.
        let mut before: FxHashMap<TxnId, TxnId> = FxHashMap::default();
        for (first, all) in &after {
            for second in all {
                let is_left = |txn| missing.get(txn).is_some_and(|left| *left > 0);
                if is_left(first) && is_left(second) {
                    let least = before.entry(*second).or_insert(*first);
                    *least = (*least).min(*first);
                }
            }
        }

        // Goes backwards from any of them, until a writer comes a second time.
        let mut txn = before.keys().min().copied().unwrap_or_default();
        let mut path = Vec::new();
        while !path.contains(&txn) {
            path.push(txn);
            txn = before[&txn];
        }
        let begin = path.iter().position(|other| *other == txn).unwrap_or(0);
        path.push(txn);
        Err(path[begin..]
            .windows(2)
            .map(|pair| (key, pair[1], pair[0]))
            .collect())
    }
}
