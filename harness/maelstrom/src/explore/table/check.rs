//! Checks merges by executing them.
//!
//! For example, a candidate among five seems to ignore its first vote, so the table says that it ignores the second too.
//! `start, timeout, vote from n1, vote from n2` is executed, and sends heartbeats. That refutes the guess about votes.

use tribunal_protocols::draw::{Domain, Draw};

use super::Table;
use super::graph::{Edge, Graph, Merge, StateId};
use crate::explore::halt::{Cause, Halt, compare};
use crate::solo::{History, Input};

/// After a search, one in this many new merges of each kind is checked.
const SAMPLE_EVERY: usize = 10;

/// The fewest checks of a table, and of each kind after each search.
const SAMPLE_MIN: usize = 50;
const KIND_SAMPLE_MIN: usize = 10;

/// The number of inputs with which a merged history is continued.
const CONTINUATION: usize = 24;

/// The most inputs between a wait and the next timeout. Each takes a little time, so more would reach the deadline.
const INPUTS_AFTER_WAIT: usize = 6;

/// A transition on the path of a history through the table.
struct Hop {
    from: StateId,
    input: Input,
    edge: Edge,
}

impl Table {
    /// Continues a sample of the new merged histories with random inputs whose effects are known.
    pub(crate) fn check_merges(&self, stop: &mut dyn FnMut() -> bool) {
        let kinds = self.lock().unchecked.clone();
        let missing = SAMPLE_MIN.saturating_sub(self.lock().merges_checked as usize);
        let least = (missing / kinds.len().max(1)).max(KIND_SAMPLE_MIN);

        for (kind, mut merges) in kinds {
            let mut draw = Draw::keyed(merges.len() as u64, Domain::Choice, 0, 0);
            let mut left = (merges.len() / SAMPLE_EVERY).max(least);
            // A merge whose state has no transitions yet is left for a larger search.
            let mut postponed = Vec::new();

            while left > 0 && !merges.is_empty() && !self.lock().rules.refuted.contains(&kind) {
                let (from, input) = merges.swap_remove(draw.index(merges.len()));
                let Some(history) = self.lock().continuation(from, &input, &mut draw) else {
                    postponed.push((from, input));
                    continue;
                };
                if stop() {
                    // The next search checks the rest, and none of the others again.
                    let rest = [postponed, merges, vec![(from, input)]].concat();
                    self.lock().unchecked.insert(kind, rest);
                    return;
                }
                self.check(&history);
                self.lock().merges_checked += 1;
                left -= 1;
            }
            self.lock().unchecked.insert(kind, postponed);
        }
    }

    /// Executes a history. If its effects differ from those in the table, refutes the merge that is to blame.
    pub(crate) fn check(&self, history: &History) {
        let path = self.lock().path_of(history);
        if self.difference(&path).is_none() {
            return;
        }

        // The wrong merge is the last one from which the rest of the path still differs.
        let mut merges = (0..path.len())
            .rev()
            .filter_map(|at| Some((at, path[at].edge.merge.clone()?)));
        match merges.find_map(|(at, merge)| Some((merge, self.difference(&path[at..])?))) {
            Some((Merge::Printed, halt)) => {
                self.executions.known().incomplete_state.get_or_insert(halt);
                self.lock().refute(Merge::Printed);
            }
            Some((guess, _)) => self.lock().refute(guess),
            None => {}
        }
    }

    /// Executes a path after the history of its first state. Returns the first effects that the table does not predict.
    fn difference(&self, path: &[Hop]) -> Option<Halt> {
        let mut history = self.state(path.first()?.from).history.clone();
        self.executions
            .result(&history.then(path.iter().map(|hop| &hop.input)))?;

        path.iter().find_map(|Hop { from, input, edge }| {
            let before = history.inputs().len();
            history.push(input.clone());
            let executed = self.executions.result(&history)?;

            let known = self.state(*from);
            let runs = [
                (known.history.inputs(), &*edge.effects),
                (&history.inputs()[..before], &*executed.effects),
            ];
            compare(history.node, input, runs, Cause::Merge).err()
        })
    }
}

impl Graph {
    /// Follows a history as far as its transitions are known.
    fn path_of(&self, history: &History) -> Vec<Hop> {
        let hops = history
            .inputs()
            .iter()
            .scan(history.node.index(), |at, input| {
                let edge = self.edges[*at].get(input)?.clone();
                Some(Hop {
                    from: std::mem::replace(at, edge.to),
                    input: input.clone(),
                    edge,
                })
            });
        hops.collect()
    }

    /// Returns the history of a transition with a random walk after it, if that has anything to check.
    fn continuation(&self, from: StateId, input: &Input, draw: &mut Draw) -> Option<History> {
        let is_wait = |input: &Input| matches!(input, Input::Approach(_));
        let first = &self.edges[from][input];
        let mut history = self.states[from].history.then([input]);
        let mut is_new = matches!(first.merge, Some(Merge::Renamed(_)));
        let mut at = first.to;

        for _ in 0..CONTINUATION {
            let since_timeout = history
                .inputs()
                .iter()
                .rev()
                .take_while(|input| **input != Input::Timeout);
            let is_due = since_timeout.skip(INPUTS_AFTER_WAIT).any(is_wait);

            // A program need not expect the same reply twice, and each wait costs another execution.
            let is_candidate = |(input, edge): &(&Input, &Edge)| match (input, &edge.merge) {
                (Input::Timeout, _) => true,
                _ if is_due => false,
                (Input::Kill, _) => false,
                (Input::Approach(_), _) => !history.inputs().iter().any(is_wait),
                (_, Some(Merge::Ignored(_))) => !history.inputs().contains(input),

                _ => true,
            };
            let edges = Vec::from_iter(self.edges[at].iter().filter(is_candidate));
            if edges.is_empty() {
                break;
            }

            let (input, edge) = *draw.pick(&edges);
            history.push(input.clone());
            is_new = true;
            at = edge.to;
        }
        is_new.then_some(history)
    }
}
