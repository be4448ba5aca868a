//! Makes the state after an action: runs it on the tables, shows its steps to the checkers, and charges the budget.

use std::sync::atomic::Ordering;

use tribunal_histories::{Kind, fingerprint};
use tribunal_protocols::Step;
use tribunal_protocols::cluster::Address;

use super::bounds::Budget;
use super::runner::ActionResult;
use super::state::{BudgetUsed, PackedAction, SearchState};
use super::stepper::Stepper;
use super::tables::cluster::Taken;
use super::tables::environments::ChangeId;
use super::tables::judgements::Situation;
use super::tables::nodes::EdgeId;
use super::tables::steps::StepId;
use super::workspace::Workspace;

/// The most that clients saw of an action.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ClientsSaw {
    Nothing,
    Invocation,
    Completion,
    Success,
}

impl Stepper<'_> {
    /// Takes an action for the first time, and counts it.
    pub(super) fn next_state(
        &mut self,
        state: &SearchState,
        action: &PackedAction,
    ) -> Option<&SearchState> {
        if self.skip_ignored(state, action) {
            return None;
        }
        self.take(state, action, true)
    }

    /// Counts a delivery that is plainly [needless](Self::is_needless) without copying the state, and returns whether it is
    /// one. Half of the deliveries in a search of single packets are.
    fn skip_ignored(&mut self, state: &SearchState, action: &PackedAction) -> bool {
        let (
            search,
            Workspace {
                cluster,
                judgements,
                scratch,
                ..
            },
        ) = (self.search, &mut *self.tables);
        // The first state is not settled, so any action may change it.
        let may_skip = search.reductions.moot
            && !search.budget.in_order
            && !search.runner.has_exchanges()
            && state.depth > 0;
        let Some(edge) = may_skip
            .then(|| cluster.ignoring_edge(&state.cluster, action.step))
            .flatten()
        else {
            return false;
        };

        let situation = Situation {
            monitor: state.monitor,
            before: &state.cluster.nodes,
            edge,
        };
        let judgement = judgements.judge(situation, &cluster.nodes, &cluster.config);
        let outcome = &mut judgements.outcomes[judgement.outcome];
        if judgement.monitor != state.monitor
            || outcome.violated.is_some()
            || !outcome.events.is_empty()
        {
            return false;
        }

        scratch.count(judgement.outcome, outcome);
        scratch
            .step_counts
            .count(action, &cluster.steps[action.step].step);
        search.coverage.see_probes(cluster.nodes.edges[edge].probes);
        true
    }

    /// Carries out an action on a copy of the cluster, without the checkers.
    pub(super) fn try_action(
        &mut self,
        state: &SearchState,
        action: &PackedAction,
    ) -> Option<ActionResult> {
        let cluster = &mut self.tables.cluster;
        cluster.load(&state.cluster);

        if let Some(bounds) = &self.search.trace_bounds
            && bounds.drops_answers_before(&cluster.steps[action.step].step)
        {
            let is_to_node =
                |packet: &StepId| matches!(cluster.steps[*packet].header().to, Address::Node(_));
            cluster.current.packets.retain(is_to_node);
        }
        self.search
            .runner
            .run(cluster, action, &mut self.tables.scratch.exchange)
    }

    /// Returns whether the last action has led to a higher term than the budget allows.
    pub(super) fn is_beyond_term(&self) -> bool {
        self.search
            .budget
            .term
            .is_some_and(|bound| self.tables.cluster.highest_term() > bound)
    }

    /// Returns the state after an action, unless that is beyond the bounds or needless.
    pub(super) fn take(
        &mut self,
        state: &SearchState,
        action: &PackedAction,
        counts: bool,
    ) -> Option<&SearchState> {
        let search = self.search;
        if self.try_action(state, action)?.endless && counts {
            search.endless.fetch_add(1, Ordering::Relaxed);
        }
        // A state beyond the bound does not belong to this search: it is neither judged nor counted.
        if self.is_beyond_term() {
            return None;
        }
        // Where answers arrive at once, only those from before the search can be in flight.
        let may_have_answers =
            !search.runner.absorbs_clients || !self.tables.start.cluster.packets.is_empty();
        if search.reductions.moot && may_have_answers {
            self.tables.cluster.drop_late_answers();
        }
        if search.reductions.inert {
            self.tables.cluster.settle();
        }

        let saw = self.show_steps(state, counts);
        self.tables.scratch.next.used = self.use_budget(state.used, action);
        if counts {
            self.count(state, action);
        }
        if saw == ClientsSaw::Nothing && self.is_needless(state, action) {
            return None;
        }
        if search.budget.turns && saw < ClientsSaw::Success && self.is_idle_turn(state, action) {
            return None;
        }

        let Workspace {
            histories, scratch, ..
        } = &mut *self.tables;
        let next = &mut scratch.next;
        next.depth = state.depth + 1;
        if saw > ClientsSaw::Nothing && search.reductions.history {
            next.history = histories.sorted(next.history);
        }
        // A history can become wrong only when an operation returns.
        if saw >= ClientsSaw::Completion && next.violation.is_none() {
            next.violation = search.violated_by(&histories.seen[next.history]);
        }

        self.keep_to_trace_bounds(state, action)
            .then(|| self.tables.finish_next())
    }

    /// Shows the steps of the last action to the checkers of the next state.
    fn show_steps(&mut self, state: &SearchState, counts: bool) -> ClientsSaw {
        let scratch = &mut self.tables.scratch;
        scratch.nodes.clone_from(&state.cluster.nodes);
        scratch.next.monitor = state.monitor;
        scratch.next.history = state.history;
        scratch.next.milestones = state.milestones;
        scratch.next.violation = None;
        self.probes = 0;

        let mut saw = ClientsSaw::Nothing;
        for index in 0..self.tables.cluster.taken.len() {
            match self.tables.cluster.taken[index] {
                Taken::Node(edge) => self.show_edge(edge, counts),
                Taken::Environment(change) => saw = saw.max(self.show_change(change)),
            }
        }
        saw
    }

    fn show_edge(&mut self, id: EdgeId, counts: bool) {
        let Workspace {
            cluster,
            judgements,
            histories,
            scratch,
            ..
        } = &mut *self.tables;
        let (edge, next) = (&cluster.nodes.edges[id], &mut scratch.next);
        self.probes |= edge.probes;
        next.milestones = histories.after_step(next.milestones, edge.node, edge.leadership);
        if next.violation.is_some()
            || judgements.monitors.is_none() && cluster.config.goal.is_none()
        {
            return;
        }

        let situation = Situation {
            monitor: next.monitor,
            before: &scratch.nodes,
            edge: id,
        };
        let judgement = judgements.judge(situation, &cluster.nodes, &cluster.config);
        let outcome = &mut judgements.outcomes[judgement.outcome];
        (next.monitor, next.violation) = (judgement.monitor, outcome.violated);
        scratch.nodes[edge.node.index()] = edge.to;

        if counts {
            scratch.count(judgement.outcome, outcome);
            outcome
                .events
                .iter()
                .for_each(|events| self.search.check_events(events));
        }
    }

    fn show_change(&mut self, id: ChangeId) -> ClientsSaw {
        let Workspace {
            cluster,
            histories,
            scratch,
            ..
        } = &mut *self.tables;
        let (events, next) = (&cluster.environments.changes[id].events, &mut scratch.next);
        if events.is_empty() {
            return ClientsSaw::Nothing;
        }

        let key = (next.history, next.milestones, id);
        (next.history, next.milestones) =
            histories.after_events(key, events, |event| self.search.is_judged(event));
        if events.iter().all(|event| event.kind == Kind::Invoke) {
            return ClientsSaw::Invocation;
        }

        self.search
            .answered
            .see(&cluster.environment(&cluster.current).cluster, events);
        if events.iter().any(|event| event.kind == Kind::Ok) {
            ClientsSaw::Success
        } else {
            ClientsSaw::Completion
        }
    }

    /// Adds the last action to the coverage.
    fn count(&mut self, state: &SearchState, action: &PackedAction) {
        let (coverage, tables) = (&self.search.coverage, &mut *self.tables);
        let (entry, next) = (&tables.cluster.steps[action.step], &tables.scratch.next);
        tables.scratch.step_counts.count(action, &entry.step);
        coverage.see_probes(self.probes);
        if next.milestones != state.milestones {
            coverage.see_milestones(&tables.histories.milestones[next.milestones]);
        }

        let peaks = &self.search.peaks;
        peaks.see_term(tables.cluster.highest_term());
        if next.used != state.used {
            peaks.see_budget(&next.used);
        }
        match entry.step {
            Step::Fire { node, .. } if !self.search.runner.is_service(node) => {
                peaks.see_timeout(entry.timer_kind)
            }
            Step::Restart { .. } => peaks.see_restart(),
            _ => {}
        }
        if action.delayed.is_some() {
            peaks.see_late(self.late_packets(state) + 1);
        }
    }

    /// Returns whether the last action may be left out, because it changed nothing but the packets that arrived.
    ///
    /// For example, a promise arrives for a ballot that its proposer has given up. It can just as well stay in flight:
    /// whatever can happen without it can happen with it. The exception are links that keep the order of their packets,
    /// because others wait behind it. In a search around a known failure every such action is left out: the trace without
    /// it is shorter.
    fn is_needless(&self, state: &SearchState, action: &PackedAction) -> bool {
        let (search, next) = (self.search, &self.tables.scratch.next);
        let entry = &self.tables.cluster.steps[action.step];
        let may_be_left_out = match entry.step {
            _ if search.trace_bounds.is_some() => true,
            Step::Deliver(_) => search.reductions.moot && !search.budget.in_order,
            // A program is offered a wait before it is known whether it has a deadline.
            _ => entry.is_wait,
        };

        may_be_left_out
            && next.monitor == state.monitor
            && next.violation.is_none()
            && self
                .tables
                .cluster
                .has_only_lost_packets_since(&state.cluster)
    }

    /// Returns whether the last action was a timeout or a request that has changed no node.
    fn is_idle_turn(&self, state: &SearchState, action: &PackedAction) -> bool {
        let (cluster, next) = (&self.tables.cluster, &self.tables.scratch.next);
        let step = &cluster.steps[action.step].step;

        matches!(step, Step::Fire { .. } | Step::Invoke { .. })
            && next.monitor == state.monitor
            && next.violation.is_none()
            && cluster.has_same_nodes_as(&state.cluster)
    }

    /// Applies the bounds of a search around a known failure, if this is one. Returns whether the next state belongs to it.
    fn keep_to_trace_bounds(&mut self, state: &SearchState, action: &PackedAction) -> bool {
        let Some(bounds) = &self.search.trace_bounds else {
            return true;
        };

        let Workspace {
            cluster,
            trace_bounds,
            scratch,
            ..
        } = &mut *self.tables;
        let mut used = trace_bounds[state.trace_bounds].clone();
        bounds.count(&cluster.steps[action.step].step, &mut used);
        cluster
            .current
            .packets
            .retain(|packet| bounds.may_arrive(cluster.steps[*packet].packet(), &used));
        scratch.next.trace_bounds = trace_bounds.intern(used);

        // The search is breadth-first: no shorter path to the known violation is left.
        let is_found = scratch.next.violation == Some(&bounds.violated);
        if is_found {
            self.search.stopped.store(true, Ordering::Relaxed);
        }
        is_found || scratch.next.violation.is_none()
    }

    /// Returns the budget that is used up after one more action.
    fn use_budget(&self, mut used: BudgetUsed, action: &PackedAction) -> BudgetUsed {
        let (search, steps) = (self.search, &self.tables.cluster.steps);
        // One answer of each muted node is lost.
        used.drops += u8::try_from(action.muted.len()).unwrap_or(u8::MAX) + u8::from(action.loses);
        used.crashes += u8::from(action.crash.is_some());
        used.duplicates += u8::from(action.duplicated.is_some());
        used.breaks +=
            u8::from(action.breaks_after.is_some() && search.budget.breaks != Budget::ANY_BREAKS);

        for entry in std::iter::successors(Some(&steps[action.step]), |it| Some(&steps[it.inner?]))
        {
            match entry.step {
                Step::Fire { node, .. } if search.runner.is_service(node) => {}
                Step::Fire { .. } if search.trace_bounds.is_none() => {
                    let is_bounded = search.budget.timeouts.allowed(entry.timer_kind).is_some();
                    used.timeouts[entry.timer_kind] += u8::from(is_bounded);
                }
                Step::Crash { .. } | Step::CrashDuring { .. } => used.crashes += 1,
                Step::Restart { .. } => used.restarts += u8::from(search.budget.restarts.is_some()),
                Step::Duplicate(_) => used.duplicates += 1,
                Step::Resend { .. } if search.trace_bounds.is_none() => used.resends += 1,
                Step::Cut { .. } => used.cuts += 1,
                _ => {}
            }
        }
        used
    }
}

impl Workspace {
    /// Gives the next state the current cluster, and its fingerprint.
    pub(super) fn finish_next(&mut self) -> &SearchState {
        let next = &mut self.scratch.next;
        let monitor = self
            .judgements
            .fingerprints(next.monitor, &self.cluster.config);

        // Another path may lead to the same cluster without a violation, so that makes it a different state.
        next.fingerprint = fingerprint(&(
            self.cluster.canonical_fingerprint(monitor),
            self.histories.seen[next.history].fingerprint,
            next.used.bits(),
            (next.trace_bounds != Default::default())
                .then(|| &self.trace_bounds[next.trace_bounds]),
            next.violation,
        ));
        std::mem::swap(&mut next.cluster, &mut self.cluster.current);
        next
    }
}
