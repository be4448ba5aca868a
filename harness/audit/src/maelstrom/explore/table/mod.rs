//! The transitions of single nodes. Each is executed once, and then serves all searches.
//!
//! A state of a node is the first history of inputs that led to it. Another history *merges* with it if the node prints
//! the same state, or is killed with the same files. For example, `start, timeout, vote from n1` and `start, timeout, vote
//! from n2` may be one state. If the program leaves something out, a merge is wrong, so a sample of them is checked.
//!
//! An execution may end with one more timeout, which shows the node's next timer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;
use tribunal_histories::{NodeId, fingerprint};
use tribunal_protocols::draw::{Domain, Draw};

use super::super::members::{Members, Node};
use super::super::solo::{Input, Output, printed_state};
use super::effects::{Effects, SILENT};
use super::halt::{Cause, Halt, compare};

/// After a search, one in this many new merges is checked, and at least `SAMPLE_MIN`.
const SAMPLE_EVERY: usize = 10;
const SAMPLE_MIN: usize = 50;

/// The number of inputs with which a merged history is continued.
const CONTINUATION: usize = 24;

/// The index of a state. The first ones are those of the nodes before their start.
pub(super) type StateId = usize;

pub(super) type Execute =
    Box<dyn Fn(NodeId, &[Input]) -> Result<Vec<Output>, String> + Send + Sync>;

/// What a restarted node depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Restarts {
    Never,
    ByFolder,
    ByHistory,
}

/// The state of a node, as a cluster sees it.
#[derive(Clone, Debug, Default)]
pub(super) struct Summary {
    pub(super) id: StateId,
    /// The name and the duration of its next timer. The name is empty if that was not looked up.
    pub(super) timer: Option<(String, Duration)>,
    pub(super) is_ready: bool,
    /// The highest term, ballot or epoch in its events.
    pub(super) term: u64,
    /// Its state after a kill, if nodes may crash.
    pub(super) killed: Option<StateId>,
}

#[derive(Default)]
struct State {
    summary: Summary,
    history: Vec<Input>,
    /// The effects of each input of the history, and of a timeout after it.
    past: Vec<Arc<Effects>>,
    next_timeout: Option<Effects>,
    edges: BTreeMap<Input, (StateId, Arc<Effects>)>,
}

/// The work that went into a table.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Statistics {
    pub executions: u64,
    pub node_states: u64,
    pub merges: u64,
    pub merges_checked: u64,
    pub prints_state: bool,
    /// The names of the timers that nodes had.
    pub timers: BTreeSet<String>,
}

#[derive(Default)]
struct Entries {
    states: Vec<State>,
    /// The states with which others can merge.
    by_key: BTreeMap<u64, StateId>,
    /// The transitions that have merged since the last check.
    merges: Vec<(Node, StateId, Input)>,
    statistics: Statistics,
    halt: Option<Halt>,
}

pub(super) struct Table {
    execute: Execute,
    members: Members,
    pub(super) restarts: Restarts,
    /// True if timers need their names and durations before they fire.
    pub(super) names_timers: bool,
    entries: Mutex<Entries>,
}

impl Table {
    pub(super) fn new(
        execute: Execute,
        members: Members,
        restarts: Restarts,
        names_timers: bool,
    ) -> Self {
        let entries = Entries {
            states: members.all().map(|_| State::default()).collect(),
            ..Entries::default()
        };
        Self {
            execute,
            members,
            restarts,
            names_timers,
            entries: Mutex::new(entries),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn statistics(&self) -> Statistics {
        self.lock().statistics.clone()
    }

    /// Returns why the table cannot be trusted or extended.
    pub(super) fn halt(&self) -> Option<Halt> {
        self.lock().halt.clone()
    }

    /// Keeps the first error as the reason to halt.
    fn or_halt<T>(&self, result: Result<T, Halt>) -> Option<T> {
        result
            .map_err(|halt| _ = self.lock().halt.get_or_insert(halt))
            .ok()
    }

    /// Returns the state and the effects after an input. Returns `None` if they are not known, and the table has halted.
    pub(super) fn step(
        &self,
        node: Node,
        from: StateId,
        input: &Input,
    ) -> Option<(Summary, Arc<Effects>)> {
        loop {
            let entries = self.lock();
            if let Some((to, effects)) = entries.states[from].edges.get(input) {
                return Some((entries.states[*to].summary.clone(), Arc::clone(effects)));
            }
            if entries.halt.is_some() {
                return None;
            }

            let mut inputs = entries.states[from].history.clone();
            let looks_ahead =
                self.names_timers || entries.statistics.prints_state || *input == Input::Start;
            drop(entries);

            inputs.push(input.clone());
            inputs.extend(looks_ahead.then_some(Input::Timeout));
            self.or_halt(self.extend(node, from, &inputs))?;
        }
    }

    fn run(&self, node: Node, inputs: &[Input]) -> Result<Vec<(Output, Effects)>, Halt> {
        self.lock().statistics.executions += 1;
        let failed = |why| Halt::failed(node, inputs, why);
        let outputs = (self.execute)(node.id, inputs).map_err(failed)?;

        let with_effects =
            |output| Effects::of(&output, self.members).map(|effects| (output, effects));
        outputs
            .into_iter()
            .map(with_effects)
            .collect::<Result<_, _>>()
            .map_err(failed)
    }

    /// Executes the history of a state, a new input and perhaps a timeout, and adds the transition.
    fn extend(&self, node: Node, from: StateId, inputs: &[Input]) -> Result<(), Halt> {
        let outputs = self.run(node, inputs)?;
        let mut entries = self.lock();
        let parent = &entries.states[from];
        let at = parent.history.len();
        if parent.edges.contains_key(&inputs[at]) {
            return Ok(());
        }

        for (index, (known, (_, effects))) in parent.past.iter().zip(&outputs).enumerate() {
            let history = &inputs[..index];
            compare(
                node,
                &inputs[index],
                [(history, known), (history, effects)],
                Cause::Nondeterminism,
            )?;
        }

        let ((output, effects), next) = (&outputs[at], outputs.get(at + 1));
        let printed = printed_state(&output.stderr).filter(|_| !effects.is_violation);
        let fired = (inputs[at] == Input::Timeout).then(|| effects.timer_name(output));
        let timer = next.map(|(output, effects)| (effects.timer_name(output), output.elapsed));
        // Time may change a state unseen, unless that is printed. One such timeout stands for any number in a row.
        let is_needless = |name: &str| match name {
            SILENT if printed.is_some() => true,
            SILENT | "" => fired.as_deref() == Some(SILENT),
            _ => false,
        };
        let timer = Some(timer.unwrap_or_default()).filter(|(name, _)| !is_needless(name));

        let mut state = parent.followed_by(&inputs[at], effects.clone());
        (state.summary.timer, state.summary.is_ready) = (timer, output.is_ready);
        state.next_timeout = next.map(|(_, effects)| effects.clone());

        let folder = output.folder.filter(|_| self.restarts != Restarts::Never);
        let key = printed.map(|text| fingerprint(&(node.index(), text, folder, output.is_ready)));
        entries.statistics.timers.extend(fired);
        entries.statistics.prints_state |= printed.is_some();
        let to = entries.insert(node, from, key, state)?;

        if self.restarts != Restarts::Never && entries.states[to].summary.killed.is_none() {
            let killed = entries.states[to].followed_by(&Input::Kill, Effects::default());
            let starts = killed
                .history
                .iter()
                .filter(|it| **it == Input::Start)
                .count();
            let key = folder.filter(|_| self.restarts == Restarts::ByFolder);
            let key = key.map(|folder| fingerprint(&(node.index(), folder, starts)));
            entries.states[to].summary.killed = Some(entries.insert(node, to, key, killed)?);
        }
        Ok(())
    }

    /// Continues a sample of the new merged histories with random inputs whose effects are known.
    pub(super) fn check_merges(&self) {
        let mut merges = std::mem::take(&mut self.lock().merges);
        let mut draw = Draw::keyed(merges.len() as u64, Domain::Choice, 0, 0);
        let mut left = (merges.len() / SAMPLE_EVERY).max(SAMPLE_MIN);

        while left > 0 && !merges.is_empty() && self.halt().is_none() {
            let (node, from, input) = merges.swap_remove(draw.index(merges.len()));
            let Some(inputs) = self.lock().continuation(from, input, &mut draw) else {
                continue;
            };
            self.check(node, &inputs);
            self.lock().statistics.merges_checked += 1;
            left -= 1;
        }
    }

    /// Executes these inputs, and halts if their effects differ from those in the table.
    pub(super) fn check(&self, node: Node, inputs: &[Input]) {
        let compared = self.run(node, inputs).and_then(|outputs| {
            let entries = self.lock();
            let mut state = &entries.states[node.index()];
            for (index, (input, (_, effects))) in inputs.iter().zip(&outputs).enumerate() {
                let Some((to, known)) = state.edges.get(input) else {
                    break;
                };
                let history = &inputs[..index];
                let cause = if history == state.history {
                    Cause::Nondeterminism
                } else {
                    Cause::Merge
                };
                compare(
                    node,
                    input,
                    [(&state.history, known), (history, effects)],
                    cause,
                )?;
                state = &entries.states[*to];
            }
            Ok(())
        });
        self.or_halt(compared);
    }
}

impl State {
    fn followed_by(&self, input: &Input, effects: Effects) -> Self {
        let mut next = Self {
            history: self.history.clone(),
            past: self.past.clone(),
            ..Self::default()
        };
        next.summary.term = self.summary.term.max(effects.term());
        next.history.push(input.clone());
        next.past.push(Arc::new(effects));
        next
    }
}

impl Entries {
    /// Adds the transition to a state, which merges with an earlier one that has the same key.
    fn insert(
        &mut self,
        node: Node,
        from: StateId,
        key: Option<u64>,
        mut state: State,
    ) -> Result<StateId, Halt> {
        let last = state.history.len() - 1;
        let (input, effects) = (state.history[last].clone(), Arc::clone(&state.past[last]));
        let new = self.states.len();
        let to = key.map_or(new, |key| *self.by_key.entry(key).or_insert(new));

        if let Some(known) = self.states.get(to) {
            if let Some((one, other)) = known.next_timeout.as_ref().zip(state.next_timeout.as_ref())
            {
                compare(
                    node,
                    &Input::Timeout,
                    [(&known.history, one), (&state.history, other)],
                    Cause::Merge,
                )?;
            }
            self.merges.push((node, from, input.clone()));
            self.statistics.merges += 1;
        } else {
            state.summary.id = to;
            self.statistics.node_states += 1;
            if let Some((name, _)) = &state.summary.timer
                && !name.is_empty()
            {
                self.statistics.timers.insert(name.clone());
            }
            self.states.push(state);
        }

        self.states[from].edges.insert(input, (to, effects));
        Ok(to)
    }

    /// Returns the history of a transition with a random walk after it, if any input is known there.
    fn continuation(&self, from: StateId, input: Input, draw: &mut Draw) -> Option<Vec<Input>> {
        let mut at = self.states[from].edges[&input].0;
        let mut walk = vec![input];
        for _ in 0..CONTINUATION {
            let edges = Vec::from_iter(
                self.states[at]
                    .edges
                    .iter()
                    .filter(|(input, _)| **input != Input::Kill),
            );
            if edges.is_empty() {
                break;
            }
            let (input, (to, _)) = *draw.pick(&edges);
            walk.push(input.clone());
            at = *to;
        }
        (walk.len() > 1).then(|| [&self.states[from].history[..], &walk].concat())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::super::super::message::HARNESS;
    use super::super::super::solo::Wire;
    use super::*;

    /// Delivers five messages to a node. `program` maps the number of its inputs to its printed state and its answer.
    fn explored(program: fn(usize) -> (usize, usize)) -> Table {
        let message = |number: usize| Wire::new(HARNESS, HARNESS, &number.to_string());
        let execute = move |_, inputs: &[Input]| {
            let outputs = inputs.iter().enumerate().map(|(index, input)| {
                let (state, answer) = program(index);
                Output {
                    sent: Vec::from_iter((*input != Input::Timeout).then(|| message(answer))),
                    stderr: format!("tribunal-state: {state}\n"),
                    ..Output::default()
                }
            });
            Ok(outputs.collect())
        };

        let members = Members {
            count: 1,
            from_zero: true,
        };
        let table = Table::new(Box::new(execute), members, Restarts::Never, true);
        (0..5).try_fold(0, |at, _| {
            Some(
                table
                    .step(members.node(NodeId(0)), at, &Input::Deliver(message(0)))?
                    .0
                    .id,
            )
        });
        table.check_merges();
        table
    }

    #[test]
    fn equal_states_merge_and_each_transition_is_executed_once() {
        let table = explored(|inputs| (inputs % 2, inputs % 2));
        let Statistics {
            executions,
            node_states,
            merges_checked,
            ..
        } = table.statistics();
        assert_eq!((node_states, merges_checked, executions), (2, 1, 3 + 1));
        assert!(table.halt().is_none());
    }

    #[test]
    fn an_incomplete_state_is_noticed() {
        let halt = explored(|inputs| (0, inputs / 4)).halt().unwrap();
        assert_eq!(halt.cause, Cause::Merge);
        assert_eq!(
            [halt.runs[0].inputs.len(), halt.runs[1].inputs.len()],
            [2, 5]
        );
    }

    #[test]
    fn nondeterminism_is_noticed() {
        static CALLS: AtomicUsize = AtomicUsize::new(0);
        let halt = explored(|inputs| (inputs, CALLS.fetch_add(1, Ordering::Relaxed)))
            .halt()
            .unwrap();
        assert_eq!(halt.cause, Cause::Nondeterminism);
        assert_ne!(halt.runs[0].effects, halt.runs[1].effects);
    }
}
