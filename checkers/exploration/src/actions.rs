//! Lists the actions that are possible in a state: what happens by itself, what clients do, and what the budget still
//! allows to go wrong.
//!
//! In a search of whole [exchanges](Atomicity::Exchanges) a step has many variants. They are not guessed but listed
//! from a trial: the step is carried out on a copy of the cluster in which everybody takes part. If `fire n1 election`
//! then reaches n2 and n3, its variants are the four sets of participants (none, n2, n3, both), for both the two orders
//! of arrival, for each set the answers that may be lost, and for each delivery a break-off, a duplicate, and the
//! effects after which its receiver may crash.

use std::sync::atomic::Ordering;

use tribunal_histories::{NodeId, NodeSet};
use tribunal_protocols::cluster::{Address, SyncMode};
use tribunal_protocols::{ClientId, CrashLoss, Step};

use super::bounds::{Asked, Atomicity, UNORDERED_WRITES_MAX};
use super::exchange::Medium;
use super::runner::{CrashPoint, SearchAction, initiator, subsets};
use super::state::{PackedAction, SearchState};
use super::stepper::Stepper;
use super::tables::steps::StepId;

impl Stepper<'_> {
    /// Adds every action that is possible in a state, always in the same order.
    pub(super) fn add_actions(&mut self, state: &SearchState, actions: &mut Vec<PackedAction>) {
        if let Some(bounds) = &self.search.trace_bounds {
            let (tables, used) = (
                &mut self.tables.cluster,
                &self.tables.trace_bounds[state.trace_bounds],
            );
            let steps = bounds.steps(
                &tables.unpack(&state.cluster),
                used,
                self.search.setup.sync,
                &mut |step| {
                    let step = tables.id(step.clone());
                    tables
                        .input_edge(&state.cluster, step)
                        .map_or(0, |(edge, _)| edge.effects)
                },
            );
            return actions.extend(
                steps
                    .into_iter()
                    .map(|step| SearchAction::of(tables.id(step))),
            );
        }

        if self.must_restart(state) {
            return self.add_crashes_and_restarts(state, actions);
        }

        let mut steps = std::mem::take(&mut self.tables.scratch.steps);
        self.add_spontaneous_steps(state, &mut steps);
        self.add_duplicates(state, &mut steps);
        self.add_client_steps(state, &mut steps);

        // Without exchanges, a step is one action. With them, it is one action for each set of nodes that takes part.
        if !self.search.runner.has_exchanges() && self.search.budget.late == 0 {
            self.add_crashes_within(state, &steps, actions);
            actions.extend(steps.drain(..).map(SearchAction::of));
        } else if self.search.budget.turns {
            for step in steps.drain(..) {
                self.add_turns(state, step, actions);
            }
        } else {
            for step in steps.drain(..) {
                self.add_exchanges(state, step, actions);
            }
        }
        self.tables.scratch.steps = steps;

        self.add_crashes_and_restarts(state, actions);
        self.add_cuts(state, actions);
        self.add_losses(state, actions);
    }

    /// Adds what happens without a client or a fault: packets arrive, writes reach disks, and timers fire, within the
    /// budget.
    fn add_spontaneous_steps(&self, state: &SearchState, steps: &mut Vec<StepId>) {
        let tables = &self.tables.cluster;
        let packets = tables.queues(&state.cluster).map(|queue| queue[0]);
        steps.extend(packets.filter(|packet| tables.arrives(&state.cluster, *packet)));

        let actors = self.search.actors();
        let is_allowed = |step: &StepId| match tables.steps[*step].step {
            Step::Fire { node, .. } if !self.search.runner.is_service(node) => {
                let kind = tables.steps[*step].timer_kind;
                self.search.peaks.see_armed(kind);
                let most = self.search.budget.timeouts.allowed(kind);
                most.is_none_or(|most| state.used.timeouts[kind] < most) && node.index() < actors
            }
            _ => true,
        };

        for node in tables.nodes_of(&state.cluster) {
            let first = steps.len();
            steps.extend(node.enabled.iter().copied().filter(is_allowed));
            // A program waits only for a timer that may still fire.
            if steps[first..]
                .iter()
                .all(|step| tables.steps[*step].is_wait)
            {
                steps.truncate(first);
            }
        }
    }

    /// Adds the duplication of each packet in flight.
    ///
    /// One extra copy is enough to confuse a node. A node never gets its own messages twice, and a client ignores a second
    /// answer.
    fn add_duplicates(&mut self, state: &SearchState, steps: &mut Vec<StepId>) {
        if state.used.duplicates >= self.search.budget.duplicates {
            return;
        }

        let (tables, first) = (&mut self.tables.cluster, steps.len());
        for queue in tables.queues(&state.cluster) {
            let header = tables.header(&queue[0]);
            let is_single = queue.len() == 1 || self.search.budget.in_order;
            if is_single && !header.is_reliable && matches!(header.to, Address::Node(_)) {
                steps.push(queue[0]);
            }
        }
        for packet in &mut steps[first..] {
            *packet = tables.duplicate(packet);
        }
    }

    /// Adds the next operation of each idle client. The others may send theirs again, within the budget.
    fn add_client_steps(&mut self, state: &SearchState, steps: &mut Vec<StepId>) {
        for (client, requests) in (0 as ClientId..).zip(&self.search.requests) {
            let call = self.tables.cluster.call(&state.cluster, client);
            let (sequence, is_open) = call.unwrap_or((0, false));

            // A client has one operation at a time, and sends it again when it thinks that it was lost.
            let request = requests.get(sequence as usize).filter(|_| !is_open);
            let may_resend = is_open && state.used.resends < self.search.budget.resends;
            if request.is_none() && !may_resend {
                continue;
            }

            let earlier = sequence as usize - usize::from(is_open);
            for to in self.nodes_asked_by(client as usize, earlier, state).iter() {
                steps.push(self.tables.cluster.id(match request.cloned() {
                    Some(request) => Step::Invoke {
                        client,
                        sequence: sequence + 1,
                        to,
                        request,
                    },
                    None => Step::Resend { client, to },
                }));
            }
        }
    }

    /// Returns the nodes that a client may ask after so many earlier operations. Where requests arrive at once, a node that
    /// is down is left out: it would never hear of the request.
    fn nodes_asked_by(&self, client: usize, earlier: usize, state: &SearchState) -> NodeSet {
        let actors = self.search.actors();
        let may_ask = |node: &NodeId| match self.search.budget.asked {
            Asked::Any => true,
            Asked::Own => node.index() == client % actors,
            Asked::InTurn => node.index() == (client + earlier) % actors,
        };
        let may_hear = |node: &NodeId| {
            !self.search.runner.absorbs_clients
                || self.tables.cluster.node(&state.cluster, *node).is_up
        };

        NodeId::all(actors)
            .filter(may_ask)
            .filter(may_hear)
            .collect()
    }

    /// Adds every crash that can cut one of these steps short.
    fn add_crashes_within(
        &mut self,
        state: &SearchState,
        steps: &[StepId],
        actions: &mut Vec<PackedAction>,
    ) {
        if !self.may_crash(state) {
            return;
        }
        for &step in steps {
            let crashes = self.crashes_within(state, step);
            actions.extend(crashes.into_iter().map(SearchAction::of));

            // A request that arrives at once is no step of its own, and a crash may cut its handling all the same.
            let is_absorbed = self.search.runner.absorbs_clients
                && matches!(self.tables.cluster.step(&step), Step::Invoke { .. });
            if is_absorbed && self.search.budget.crash_within_steps {
                let action = SearchAction::of(step);
                self.add_faults_within(state, &action, true, actions);
            }
        }
    }

    /// Lists the crashes that cut a step short.
    ///
    /// A step with the effects *write*, *send*, *send* can be cut after the first and after the second. Cut before the
    /// first, only the packet or timer is gone, which needs no crash. Cut after the last, the node crashes between two
    /// steps, which is an action of its own; unless the node has sent itself a packet that would have arrived at once.
    fn crashes_within(&mut self, state: &SearchState, step: StepId) -> Vec<StepId> {
        let tables = &mut self.tables.cluster;
        if !self.search.budget.crash_within_steps && !self.search.reductions.absorb {
            return Vec::new();
        }
        let Some((edge, steps)) = tables.input_edge(&state.cluster, step) else {
            return Vec::new();
        };
        let mut sent = edge.sent.iter().map(|packet| steps[*packet].header());
        let sends_to_itself = self.search.reductions.absorb && sent.any(|it| it.from == it.to);

        let effects = edge.effects;
        let first = match self.search.budget.crash_within_steps {
            true => 1,
            false => effects,
        };
        let end = effects + usize::from(sends_to_itself);
        (first..end)
            .map(|effects| tables.crash_during(&step, effects))
            .collect()
    }

    /// Returns whether the budget allows another crash.
    pub(super) fn may_crash(&self, state: &SearchState) -> bool {
        state.used.crashes < self.search.budget.crashes
    }

    pub(super) fn may_restart(&self, state: &SearchState) -> bool {
        let most = self.search.budget.restarts;
        most.is_none_or(|most| state.used.restarts < most)
    }

    /// Adds a step with every exchange that may follow from it.
    pub(super) fn add_exchanges(
        &mut self,
        state: &SearchState,
        step: StepId,
        actions: &mut Vec<PackedAction>,
    ) {
        let everybody = NodeSet::all(self.search.setup.config.nodes());
        let may_crash_within = self.search.budget.crash_within_steps && self.may_crash(state);

        // In most states a node has reached the last term, and this is the cheapest way to rule out its next election.
        if let (Step::Fire { node, .. }, Some(bound)) =
            (self.tables.cluster.step(&step), self.search.budget.term)
            && self.tables.cluster.node(&state.cluster, *node).term == bound
            && self.is_beyond_term_alone(state, step)
        {
            return;
        }

        let whole = SearchAction {
            participants: everybody,
            ..SearchAction::of(step)
        };
        // The trial: which nodes does the exchange reach if nothing is lost?
        let Some(result) = self.try_action(state, &whole) else {
            return;
        };

        // The step alone reaches the lowest term of all variants. It is tried only if the whole exchange exceeds the
        // bound.
        if self.is_beyond_term() && self.is_beyond_term_alone(state, step) {
            return;
        }

        let mut reached = result.reached;
        // The initiator takes part in every variant.
        if let Some(node) = initiator(self.tables.cluster.step(&step)) {
            reached.remove(node);
        }
        let mut first_steps = vec![step];
        if may_crash_within {
            first_steps.extend(self.crashes_within(state, step));
        }

        for (index, step) in first_steps.into_iter().enumerate() {
            let most = self.search.budget.contacts.map_or(usize::MAX, usize::from);
            for participants in subsets(reached).filter(|nodes| nodes.len() <= most) {
                for reversed in [false, true] {
                    // A single packet has only one order of arrival.
                    if reversed && participants.len() < 2 {
                        continue;
                    }

                    let action = SearchAction {
                        participants,
                        reversed,
                        ..SearchAction::of(step)
                    };
                    if self.search.budget.grain == Atomicity::Rounds {
                        self.add_rounds(state, action, everybody, actions);
                        continue;
                    }

                    // Only the first of `first_steps` is the plain step. The others end in a crash already, and an
                    // action has at most one.
                    self.add_exchange(state, action, may_crash_within && index == 0, actions);
                }
            }
        }
    }

    /// Adds an exchange, and its variants with each fault that the budget allows.
    pub(super) fn add_exchange(
        &mut self,
        state: &SearchState,
        action: PackedAction,
        may_crash: bool,
        actions: &mut Vec<PackedAction>,
    ) {
        self.add_lost_answers(state, &action, actions);
        self.add_faults_within(state, &action, may_crash, actions);
        actions.push(action);
        self.add_breaks_and_duplicates(state, &action, actions);
    }

    /// Adds an action for each set of nodes that hears the outcome of an election, with and without their answers.
    fn add_rounds(
        &mut self,
        state: &SearchState,
        action: PackedAction,
        everybody: NodeSet,
        actions: &mut Vec<PackedAction>,
    ) {
        let whole = SearchAction {
            receivers: Some(everybody),
            ..action
        };
        let result = self.try_action(state, &whole);
        if !result.is_some_and(|result| result.follows_election) {
            // Nobody was elected, so there is no outcome to hear of.
            actions.push(whole);
            return self.add_breaks_and_duplicates(state, &whole, actions);
        }

        // n1 was elected by n2. If only n2 is among the receivers, it hears from its new leader, and n1 crashed before
        // it knew.
        for receivers in subsets(everybody) {
            let answered = SearchAction {
                receivers: Some(receivers),
                ..whole
            };
            let unanswered = (!receivers.is_empty()).then_some(SearchAction {
                muted: receivers,
                ..answered
            });
            actions.extend([Some(answered), unanswered].into_iter().flatten());
            self.add_breaks_and_duplicates(state, &answered, actions);
        }
    }

    /// Adds the same action with the answers of some participants lost.
    fn add_lost_answers(
        &self,
        state: &SearchState,
        action: &PackedAction,
        actions: &mut Vec<PackedAction>,
    ) {
        let left = usize::from(self.search.budget.drops.saturating_sub(state.used.drops));
        let muted = subsets(action.participants);
        let muted = muted.filter(|muted| !muted.is_empty() && muted.len() <= left);
        actions.extend(muted.map(|muted| SearchAction { muted, ..*action }));
    }

    /// Adds variants of an exchange: one that breaks off after each delivery, and one that leaves a copy of each packet in
    /// flight.
    fn add_breaks_and_duplicates(
        &mut self,
        state: &SearchState,
        action: &PackedAction,
        actions: &mut Vec<PackedAction>,
    ) {
        let may_break = state.used.breaks < self.search.budget.breaks;
        let may_duplicate = state.used.duplicates < self.search.budget.duplicates;
        if !(may_break || may_duplicate) || self.try_action(state, action).is_none() {
            return;
        }

        let arrivals = self.tables.scratch.exchange.arrivals.clone();
        for (index, (delivery, reached)) in arrivals.iter().enumerate() {
            let mut variant = *action;
            if index + 1 < arrivals.len() {
                // Until all participants are reached, it is the same as an exchange among fewer.
                if !may_break || !action.participants.without(*reached).is_empty() {
                    continue;
                }
                variant.breaks_after = Some(*delivery);
                actions.push(variant);
                if self.search.budget.grain != Atomicity::Rounds {
                    self.add_faults_within(state, &variant, false, actions);
                }
            }

            if may_duplicate {
                actions.extend(arrivals[..=index].iter().map(|(delivery, _)| SearchAction {
                    duplicated: Some(*delivery),
                    ..variant
                }));
            }
        }
    }

    /// Adds variants of an action: with a crash in the middle of a delivery, and with a lost packet that arrives later
    /// instead.
    fn add_faults_within(
        &mut self,
        state: &SearchState,
        action: &PackedAction,
        may_crash: bool,
        actions: &mut Vec<PackedAction>,
    ) {
        // With `late = 1`, a second packet can be late only when the first has arrived.
        let may_delay = self.late_packets(state) < usize::from(self.search.budget.late);
        if !may_crash && !may_delay {
            return;
        }
        let result = self.try_action(state, action).unwrap_or_default();

        // A delivery that is cut before its first effect is a lost packet. One that is cut after its last effect is a
        // crash between two steps. Both are actions of their own.
        for (delivery, all) in (0..)
            .zip(&self.tables.scratch.exchange.effects)
            .filter(|_| may_crash)
        {
            actions.extend((1..*all).map(|effects| SearchAction {
                crash: Some(CrashPoint { delivery, effects }),
                ..*action
            }));
        }

        if may_delay {
            actions.extend((0..result.lost).map(|index| SearchAction {
                delayed: Some(index),
                ..*action
            }));
        }
    }

    /// Returns the number of different packets of exchanges that are in flight.
    pub(super) fn late_packets(&self, state: &SearchState) -> usize {
        let copies = state
            .cluster
            .packets
            .chunk_by(|one, next| one == next && !self.search.budget.in_order);
        let headers = copies.map(|copies| self.tables.cluster.header(&copies[0]));
        headers
            .filter(|header| self.search.runner.is_exchanged(header, false))
            .count()
    }

    /// Returns whether a step exceeds the bound of terms even if no other node hears of it.
    fn is_beyond_term_alone(&mut self, state: &SearchState, step: StepId) -> bool {
        self.try_action(state, &SearchAction::of(step)).is_some() && self.is_beyond_term()
    }

    /// Adds crashes between steps, and restarts of nodes that are down.
    fn add_crashes_and_restarts(&mut self, state: &SearchState, actions: &mut Vec<PackedAction>) {
        let may_restart = self.may_restart(state);

        let mut steps = Vec::new();
        for entry in self.tables.cluster.nodes_of(&state.cluster) {
            let node = entry.node;
            if !entry.is_up {
                steps.extend(may_restart.then_some(Step::Restart { node }));
            } else if self.may_crash(state) && !self.search.runner.is_service(node) {
                let losses = self.losses(entry.unsynced);
                steps.extend(losses.into_iter().map(|loss| Step::Crash { node, loss }));
            }
        }

        for step in steps {
            let step = self.tables.cluster.id(step);
            match self.search.runner.has_exchanges() {
                true => self.add_exchanges(state, step, actions),
                false => actions.push(SearchAction::of(step)),
            }
        }
    }

    /// Lists what a crash may do to so many unsynced writes.
    fn losses(&self, writes: usize) -> Vec<CrashLoss> {
        let mut losses = vec![CrashLoss::All];
        if self.search.setup.sync == SyncMode::Immediate || writes == 0 {
            return losses;
        }

        // The writes may have reached the disk already, even though the node was not told.
        losses.push(CrashLoss::Last(0));
        if self.search.budget.unordered_disks {
            if writes > UNORDERED_WRITES_MAX {
                self.search.partly_reordered.store(1, Ordering::Relaxed);
            }
            let all = (1_u64 << writes.min(UNORDERED_WRITES_MAX)) - 1;
            let end = all + u64::from(writes > UNORDERED_WRITES_MAX);
            losses.extend((1..end).map(CrashLoss::Some));
            losses.extend((0..).take(writes).map(CrashLoss::Torn));
        }
        losses
    }

    /// Adds the cut of each link that is whole, and the healing of all cuts.
    fn add_cuts(&mut self, state: &SearchState, actions: &mut Vec<PackedAction>) {
        if self.search.budget.cuts == 0 {
            return;
        }

        let environment = self.tables.cluster.environment(&state.cluster);
        let nodes = self.search.setup.config.nodes();
        let links = NodeId::all(nodes).flat_map(|one| {
            let others = NodeId::all(nodes).skip(one.index() + 1);
            others.map(move |other| (one, other))
        });

        let mut steps = Vec::new();
        if state.used.cuts < self.search.budget.cuts {
            let whole = links.filter(|(one, other)| {
                !environment.cluster.is_cut(*one, *other) && !self.search.runner.is_service(*other)
            });
            steps.extend(whole.map(|(one, other)| Step::Cut {
                from: vec![one, other],
                to: vec![one, other],
            }));
        }
        steps.extend(environment.has_cut.then_some(Step::Heal));

        actions.extend(
            steps
                .into_iter()
                .map(|step| SearchAction::of(self.tables.cluster.id(step))),
        );
    }

    /// Adds losses, where links keep the order of their packets: only a loss lets the packets behind it arrive. On
    /// other links no packet waits for another, and one that never arrives is as good as lost.
    fn add_losses(&self, state: &SearchState, actions: &mut Vec<PackedAction>) {
        if !self.search.budget.in_order || state.used.drops >= self.search.budget.drops {
            return;
        }

        // Only the first packet of a link holds up others.
        let tables = &self.tables.cluster;
        for packet in tables.queues(&state.cluster).map(|queue| queue[0]) {
            if self.search.runner.programs.is_none() || !tables.header(&packet).is_reliable {
                actions.push(SearchAction {
                    loses: true,
                    ..SearchAction::of(packet)
                });
            }
        }
    }
}
