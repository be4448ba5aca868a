//! The transitions of single nodes, which serve all searches.
//!
//! A state of a node is the first history of inputs that led to it. Another history may *merge* with it: for example,
//! `start, timeout, vote from n1` and `start, timeout, vote from n2`, if the node prints the same state after both.
//!
//! A table that grows large is built again with [guesses], which need no help from the program. Any merge may be wrong, so
//! a [sample](check) of them is checked. A kind of guess that fails once is never made again.

mod check;
mod distant;
mod graph;
mod guesses;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use tribunal_exploration::Atomicity;
use tribunal_histories::fingerprint;

use super::effects::{Effects, SILENT};
use super::executions::{Executed, Executions};
use super::halt::{Cause, compare};
use crate::solo::{History, Input, printed_state};
pub(super) use distant::SKIPPED_MAX;
pub use graph::Merge;
use graph::{Edge, Graph, State, Summary};
pub(super) use graph::{Rules, StateId};

/// The most states of a table without guesses. They take a few seconds to execute.
const EXACT_STATES_MAX: usize = 300;

/// A printed state leaves out deadlines, so states also differ by their timeouts since the last message, up to this many.
/// It is also the most silent timeouts in a row.
const IDLE_TIMEOUTS_MAX: usize = 8;

/// The work that went into a table.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Statistics {
    pub executions: u64,
    /// The executions that needed a new process.
    pub processes: u64,
    pub node_states: u64,
    pub merges: u64,
    pub merges_checked: u64,
    /// The kinds of merges in use, and those that were found to be wrong.
    pub merged_by: BTreeSet<Merge>,
    pub refuted: BTreeSet<Merge>,
    /// The number of tables before this one.
    pub restarts: u64,
    pub prints_state: bool,
    /// The names of the timers that nodes had.
    pub timers: BTreeSet<String>,
}

/// The place of a new history in a table.
enum Place {
    Merged(StateId, Merge),
    /// A new state, and the key by which later histories can merge with it.
    New(Option<u64>),
}

pub(super) struct Table {
    executions: Arc<Executions>,
    graph: Mutex<Graph>,
}

impl Table {
    pub(super) fn new(executions: &Arc<Executions>, rules: Rules) -> Arc<Self> {
        let mut graph = Graph {
            rules,
            ..Graph::default()
        };
        for node in executions.members.all() {
            let state = State {
                summary: Summary::default(),
                history: History::new(node),
                parent: node.index(),
                folder: None,
                waited: None,
            };
            graph.add_state(state, None);
        }
        Arc::new(Self {
            executions: Arc::clone(executions),
            graph: Mutex::new(graph),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Graph> {
        self.graph.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self, id: StateId) -> Arc<State> {
        Arc::clone(&self.lock().states[id])
    }

    pub(super) fn has_crashes(&self) -> bool {
        self.lock().rules.has_crashes
    }

    /// Returns an empty table with these rules, changed.
    pub(super) fn with_rules(&self, change: impl FnOnce(&mut Rules)) -> Arc<Self> {
        let mut rules = self.lock().rules.clone();
        change(&mut rules);
        Self::new(&self.executions, rules)
    }

    /// Refutes the merges that another table has found to be wrong.
    pub(super) fn refute_like(&self, other: &Self) {
        let refuted = other.lock().rules.refuted.clone();
        refuted
            .into_iter()
            .for_each(|merge| self.lock().refute(merge));
    }

    /// Returns the last state that a node has printed, if it prints any.
    pub(super) fn printed(&self, id: StateId) -> Option<String> {
        let history = &self.state(id).history;
        (1..=history.inputs().len()).rev().find_map(|length| {
            let executed = self.executions.result(&history.prefix(length))?;
            printed_state(&executed.effects.log).map(|it| it.trim().to_owned())
        })
    }

    pub(super) fn set_grain(&self, grain: Atomicity) {
        self.lock().rules.has_packets = grain == Atomicity::Packets;
    }

    /// Returns the rules of the table that must replace this one, if it is outdated.
    pub(super) fn next_rules(&self) -> Option<Rules> {
        let graph = self.lock();
        graph.is_outdated.then(|| Rules {
            restarts: graph.rules.restarts + 1,
            ..graph.rules.clone()
        })
    }

    /// Returns whether the table is outdated, or executions have halted or reached this number.
    pub(super) fn is_spent(&self, executions_max: u64) -> bool {
        let is_outdated = self.lock().is_outdated;
        let known = self.executions.known();
        is_outdated || known.halt.is_some() || known.executions >= executions_max
    }

    pub(super) fn statistics(&self, processes: u64) -> Statistics {
        let graph = self.lock();
        let known = self.executions.known();
        Statistics {
            executions: known.executions,
            processes,
            node_states: (graph.states.len() - self.executions.members.count) as u64,
            merges: graph.merges,
            merges_checked: graph.merges_checked,
            merged_by: graph.unchecked.keys().cloned().collect(),
            refuted: graph.rules.refuted.clone(),
            restarts: graph.rules.restarts,
            prints_state: known.prints_state,
            timers: known.timers.clone(),
        }
    }

    /// Returns the state and the effects after an input. Returns `None` if the input is not possible, or if it is new and
    /// the table is outdated or has halted.
    pub(super) fn step(&self, from: StateId, input: &Input) -> Option<(Summary, Arc<Effects>)> {
        loop {
            let graph = self.lock();
            if let Some(edge) = graph.edges[from].get(input) {
                return Some((
                    graph.states[edge.to].summary.clone(),
                    Arc::clone(&edge.effects),
                ));
            }
            if graph.is_outdated || *input == Input::Kill && !graph.rules.has_crashes {
                return None;
            }
            drop(graph);

            let state = self.state(from);
            let edge = self
                .edge_of_twin(&state, input)
                .or_else(|| self.execute(&state, input))?;
            self.lock().add_edge(from, input, edge);
        }
    }

    /// Executes an input, and adds the state after it unless that merges.
    fn execute(&self, from: &State, input: &Input) -> Option<Edge> {
        let history = from.history.then([input]);
        let executed = match input {
            Input::Kill => Arc::default(),
            Input::Approach(index)
                if *index >= self.executions.next_timeout(&from.history)?.waits =>
            {
                return None;
            }
            _ => self.executions.result(&history)?,
        };
        let effects = Arc::clone(&executed.effects);
        self.note_late_replies(from, input, &effects);

        let is_silent = executed.timer.as_deref() == Some(SILENT);
        let is_wait = is_silent || matches!(input, Input::Approach(_));
        let mut state = State {
            summary: Summary {
                is_ready: executed.is_ready,
                ..Summary::default()
            },
            parent: from.summary.id,
            folder: executed.folder.filter(|_| self.has_crashes()),
            waited: if is_wait {
                Some(history.key())
            } else {
                from.waited
            },
            history,
        };

        let printed = executed
            .printed
            .filter(|_| self.lock().rules.allow(&Merge::Printed));
        let place = match printed {
            _ if is_wait || effects.is_violation || !self.lock().rules.merges => Place::New(None),
            _ if *input == Input::Kill => self.place_by_folder(from),
            Some(printed) => self.place_by_print(&state, printed)?,
            None => self
                .guess_place(from, &state, &effects)
                .unwrap_or(Place::New(None)),
        };
        match place {
            Place::Merged(to, merge) => Some(Edge {
                to,
                effects,
                merge: Some(merge),
            }),
            Place::New(key) => {
                if *input != Input::Kill {
                    self.set_timer(&mut state, &executed)?;
                }
                Some(Edge {
                    to: self.add_state(state, key),
                    effects,
                    merge: None,
                })
            }
        }
    }

    fn add_state(&self, state: State, key: Option<u64>) -> StateId {
        let graph = &mut *self.lock();
        let rules = &mut graph.rules;
        if graph.states.len() >= EXACT_STATES_MAX
            && !rules.guesses
            && (rules.may_ignore || rules.may_rename)
        {
            rules.guesses = true;
            graph.is_outdated = true;
        }
        graph.add_state(state, key)
    }

    fn set_timer(&self, state: &mut State, executed: &Executed) -> Option<()> {
        let Rules {
            names_timers,
            merges,
            ..
        } = self.lock().rules;
        let mut timer = Default::default();
        if names_timers || merges && state.history.inputs() == [Input::Start] {
            let next = self.executions.next_timeout(&state.history)?;
            timer = (next.timer.clone()?, next.elapsed);
        }

        // Time may change a state unseen. For a node without a deadline, one such timeout stands for any number in a row.
        let is_needless = merges
            && (executed.is_asleep || idle_timeouts(&state.history) == IDLE_TIMEOUTS_MAX)
            && executed.timer.as_deref() == Some(SILENT)
            && ["", SILENT].contains(&timer.0.as_str());
        state.summary.timer = (!is_needless).then_some(timer);
        state.summary.distant = self.distant_after(&state.history);
        Some(())
    }

    fn place_by_key(&self, key: u64, merge: Merge) -> Place {
        let known = self.lock().by_key.get(&key).copied();
        known.map_or(Place::New(Some(key)), |known| Place::Merged(known, merge))
    }

    /// Places a node that is killed in this state.
    fn place_by_folder(&self, state: &State) -> Place {
        if state.folder.is_none() || !self.lock().rules.allow(&Merge::Folder) {
            return Place::New(None);
        }
        let starts = state
            .history
            .inputs()
            .iter()
            .filter(|it| **it == Input::Start);
        self.place_by_key(
            fingerprint(&(state.history.node.index(), state.folder, starts.count())),
            Merge::Folder,
        )
    }

    fn place_by_print(&self, state: &State, printed: u64) -> Option<Place> {
        let history = &state.history;
        let idle = idle_timeouts(history);
        let mut key = fingerprint(&(
            history.node.index(),
            printed,
            state.folder,
            state.summary.is_ready,
            idle,
        ));

        // A history with a wait may merge with one without, which can still wait. The reverse would lose the early orders.
        if let Some(waited) = state.waited {
            if self.lock().rules.allow(&Merge::Waited) {
                if let Place::Merged(known, merge) = self.place_by_key(key, Merge::Waited)
                    && self.have_same_timeout(&self.state(known), state)
                {
                    return Some(Place::Merged(known, merge));
                }
                let next = self.executions.next_timeout(history)?;
                return Some(
                    self.place_by_key(fingerprint(&(key, next.effects.lines())), Merge::Waited),
                );
            }
            key = fingerprint(&(key, waited));
        }

        let place = self.place_by_key(key, Merge::Printed);
        if let Place::Merged(known, _) = place {
            let known = &self.state(known).history;
            let next = self.executions.next_timeout(history)?;
            let expected = self.executions.next_timeout(known)?;
            let runs = [
                (known.inputs(), &*expected.effects),
                (history.inputs(), &*next.effects),
            ];
            if let Err(halt) = compare(history.node, &Input::Timeout, runs, Cause::Merge) {
                self.executions.known().incomplete_state.get_or_insert(halt);
                self.lock().refute(Merge::Printed);
                return Some(Place::New(None));
            }
        }
        Some(place)
    }

    /// Returns whether a timeout has the same effects in a known state and in one that has just been executed.
    fn have_same_timeout(&self, known: &State, new: &State) -> bool {
        let [new, known] = [new, known].map(|state| self.executions.next_timeout(&state.history));
        new.zip(known)
            .is_some_and(|(new, known)| new.effects.is_like(&known.effects))
    }
}

/// Counts the timeouts at the end of a history, up to their limit.
fn idle_timeouts(history: &History) -> usize {
    let latest = history.inputs().iter().rev().take(IDLE_TIMEOUTS_MAX);
    latest.take_while(|input| **input == Input::Timeout).count()
}
