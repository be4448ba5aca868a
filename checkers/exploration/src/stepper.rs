//! One thread's access to a search: it makes states in its own tables, and rebuilds them from their routes.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tribunal_checkers::properties::Monitor;

use super::search::Search;
use super::snapshot::{CheckerState, Snapshot};
use super::state::{PackedAction, SearchState};
use super::tables::cluster::ClusterTables;
use super::tables::histories::Histories;
use super::tables::judgements::{Judgements, views_of};
use super::tables::table::{Table, TableConfig};
use super::trace_bounds::BoundsUsed;
use super::workspace::{Ancestor, Scratch, Workspace};

/// A search with the tables of one thread.
pub(super) struct Stepper<'a> {
    pub(super) search: &'a Search,
    pub(super) tables: &'a mut Workspace,
    /// A bit for each probe that the last action hit.
    pub(super) probes: u64,
}

impl Search {
    /// Lends this thread a stepper, and adds its counts to the totals afterwards. Calls must not be nested.
    pub(super) fn with_stepper<T>(&self, work: impl FnOnce(&mut Stepper<'_>) -> T) -> T {
        self.with_stepper_unreported(|stepper| {
            let result = work(stepper);
            stepper.tables.report(&self.coverage);
            result
        })
    }

    /// The same for very short work. Its counts stay in the tables until [all report](super::workspace::Workspaces::report).
    pub(super) fn with_stepper_unreported<T>(&self, work: impl FnOnce(&mut Stepper<'_>) -> T) -> T {
        let mut slot = self.workspaces.lock();
        work(&mut Stepper {
            search: self,
            tables: slot.get_or_insert_with(|| self.new_workspace()),
            probes: 0,
        })
    }

    /// Returns the first state.
    pub(super) fn start(&self) -> SearchState {
        self.with_stepper(|stepper| stepper.tables.start.clone())
    }

    /// Returns tables that have only the first state. Each of its parts has the default number.
    fn new_workspace(&self) -> Workspace {
        let config = TableConfig {
            runner: self.runner,
            renamings: Arc::clone(&self.renamings),
            sync: self.setup.sync,
            timeouts: self.budget.timeouts.clone(),
            in_order: self.budget.in_order,
            probes: self.coverage.probes,
            goal: self.goal.clone(),
            variants: self.variants.clone(),
        };
        let checkers = &self.initial.checkers;
        let monitor = checkers.monitor.as_ref();
        let mut tables = Workspace {
            judgements: Judgements::new(monitor, &config),
            cluster: ClusterTables::new(
                &self.initial.cluster,
                monitor.map_or(&[], Monitor::views),
                config,
            ),
            histories: Histories::default(),
            trace_bounds: Table::default(),
            start: SearchState::default(),
            ancestors: Vec::new(),
            scratch: Scratch::default(),
        };

        let judged = checkers
            .history
            .iter()
            .filter(|event| self.is_judged(event));
        let history = tables.histories.id(judged.cloned().collect());
        tables
            .histories
            .milestones
            .intern(checkers.milestones.clone());
        tables.trace_bounds.intern(BoundsUsed::default());

        let first = &mut tables.scratch.next;
        first.generation = self.workspaces.next_generation();
        first.violation = self.initial_violation(&tables.histories.seen[history]);
        if first.generation == 0 {
            self.count_start(tables.cluster.highest_term());
        }
        tables.start = tables.finish_next().clone();
        tables
    }
}

impl Stepper<'_> {
    /// Empties the tables if they are full. Then they [know](Self::knows) no earlier state.
    pub(super) fn make_room(&mut self) {
        if self.tables.bytes() > self.search.workspaces.bytes_max {
            self.tables.report(&self.search.coverage);
            *self.tables = self.search.new_workspace();
        }
    }

    /// Returns whether the numbers of a state refer to these tables. Any other state must be [rebuilt](Self::state_at).
    pub(super) fn knows(&self, state: &SearchState) -> bool {
        state.generation == self.tables.start.generation
    }

    /// Visits a state: adds its actions, unless the search ends there.
    pub(super) fn visit(&mut self, state: &SearchState, actions: &mut Vec<PackedAction>) {
        assert!(self.knows(state), "the state belongs to other tables");
        let search = self.search;
        search.visited.fetch_add(1, Ordering::Relaxed);
        search.cost.visit();

        // A path that goes on after a violation shows nothing more.
        if state.violation.is_some() || search.stopped.load(Ordering::Relaxed) {
            return;
        }
        if search
            .limits
            .depth
            .is_some_and(|depth| state.depth as usize >= depth)
        {
            search.beyond_depth.fetch_add(1, Ordering::Relaxed);
            return;
        }

        self.add_actions(state, actions);
    }

    /// Visits a state, and calls `found` with the number of each action and the state after it, until that returns false. It
    /// may skip states that it has passed to an earlier call. Returns the number of successors, including those.
    pub(super) fn expand(
        &mut self,
        state: &SearchState,
        mut found: impl FnMut(&Self, usize, &SearchState) -> bool,
    ) -> u64 {
        let (mut actions, mut generated) = (self.empty_actions(), 0);
        self.visit(state, &mut actions);

        for (number, action) in actions.iter().enumerate() {
            let Some(fingerprint) = self.next_state(state, action).map(|it| it.fingerprint) else {
                continue;
            };
            generated += 1;
            if self.tables.scratch.recent.insert(fingerprint)
                && !found(self, number, &self.tables.scratch.next)
            {
                break;
            }
        }
        self.tables.scratch.actions.push(actions);
        generated
    }

    fn empty_actions(&mut self) -> Vec<PackedAction> {
        let mut actions = self.tables.scratch.actions.pop().unwrap_or_default();
        actions.clear();
        actions
    }

    /// Rebuilds the state after the actions with these numbers, from the nearest ancestor of the one that was rebuilt last.
    pub(super) fn state_at(&mut self, route: impl IntoIterator<Item = usize>) -> SearchState {
        let (mut ancestors, mut depth) = (std::mem::take(&mut self.tables.ancestors), 0);
        for taken in route {
            match ancestors.get_mut(depth) {
                Some(ancestor) if ancestor.taken == taken => {}
                Some(ancestor) => {
                    ancestor.taken = taken;
                    let unused = ancestors.drain(depth + 1..).map(|it| it.actions);
                    self.tables.scratch.actions.extend(unused);
                }
                None => {
                    let (state, mut actions) = (self.state_after(&ancestors), self.empty_actions());
                    self.add_actions(&state, &mut actions);
                    ancestors.push(Ancestor {
                        state,
                        actions,
                        taken,
                    });
                }
            }
            depth += 1;
        }

        ancestors.truncate(depth);
        let state = self.state_after(&ancestors);
        self.tables.ancestors = ancestors;
        state
    }

    fn state_after(&mut self, ancestors: &[Ancestor]) -> SearchState {
        let Some(last) = ancestors.last() else {
            return self.tables.start.clone();
        };
        let next = self.take(&last.state, &last.actions[last.taken], false);
        next.expect("an action does the same each time").clone()
    }

    /// Returns the values that the numbers of a state stand for.
    pub(super) fn snapshot(&self, state: &SearchState) -> Snapshot {
        let tables = &*self.tables;
        let views = views_of(&state.cluster.nodes, &tables.cluster.nodes);
        Snapshot {
            cluster: tables.cluster.unpack(&state.cluster),
            checkers: CheckerState {
                monitor: tables
                    .judgements
                    .monitors
                    .as_ref()
                    .map(|it| it.monitor(state.monitor, views)),
                history: tables.histories.seen[state.history].events.clone(),
                ..CheckerState::default()
            },
            violation: state.violation,
        }
    }

    /// Returns the property that a state violates, at once or if no further fault happens.
    pub(super) fn violation(&self, state: &SearchState) -> Option<&'static str> {
        if self.search.excused.contains(&state.fingerprint) {
            return None;
        }
        state.violation.or_else(|| {
            let request = self.search.finally.as_ref()?;
            self.search
                .violated_in_the_end(&self.snapshot(state), request)
        })
    }
}
