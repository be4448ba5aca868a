//! Lists the actions that are possible in a state: what happens by itself, what clients do, and what the budget still
//! allows to go wrong.
//!
//! In a search of whole [exchanges](Atomicity::Exchanges) a step has many variants. They are not guessed but listed
//! from a trial: the step is carried out on a copy of the cluster in which everybody takes part. If `fire n1 election`
//! then reaches n2 and n3, its variants are the four sets of participants (none, n2, n3, both), for both the two orders
//! of arrival, for each set the answers that may be lost, and for each delivery the effects after which its receiver
//! may crash.

use std::sync::atomic::Ordering;

use tribunal_histories::{NodeId, NodeSet, SortedMap};
use tribunal_protocols::cluster::{Address, Cluster, SharedPacket, SyncMode};
use tribunal_protocols::{ClientId, CrashLoss, Step};

use super::bounds::{Asked, Atomicity, Budget, Programs};
use super::runner::{ActionResult, CrashPoint, SearchAction, initiator};
use super::search::Search;
use super::state::SearchState;

/// The number of oldest unsynced writes of which an unordered disk loses every subset.
pub(super) const UNORDERED_WRITES_MAX: usize = 4;

impl Search {
    /// Adds every action that is possible in a state, always in the same order.
    pub(super) fn add_actions(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        if let Some(bounds) = &self.trace_bounds {
            return bounds.add_actions(state, self.setup.sync, actions);
        }

        let mut steps = Vec::new();
        self.add_spontaneous_steps(state, &mut steps);
        self.add_client_steps(state, &mut steps);

        // Without exchanges, a step is one action. With them, it is one action for each set of nodes that takes part.
        if !self.runner.has_exchanges() && self.budget.late == 0 {
            self.add_crashes_within(state, &steps, actions);
            actions.extend(steps.into_iter().map(SearchAction::of));
        } else {
            for step in steps {
                self.add_exchanges(state, &step, actions);
            }
        }

        self.add_crashes_and_restarts(state, actions);
        self.add_cuts(state, actions);
        self.add_losses(state, actions);
    }

    /// Adds what happens without a client or a fault: packets arrive, writes reach disks, and timers fire, within the
    /// budget.
    fn add_spontaneous_steps(&self, state: &SearchState, steps: &mut Vec<Step>) {
        let enabled = state.cluster.enabled().into_iter();
        steps.extend(enabled.filter(|step| match step {
            Step::Fire { node, timer, .. } if !self.runner.is_service(*node) => {
                let kind = self.kind_of(timer);
                let most = self.budget.timeouts.allowed(kind);
                most.is_none_or(|most| state.used.timeouts[kind] < most) && self.is_actor(*node)
            }
            _ => true,
        }));

        // A program waits only for a timer that may still fire.
        if self.runner.programs.is_some() {
            let is_wait =
                |step: &Step| matches!(step, Step::Fire { timer, .. } if Programs::is_wait(timer));
            let timeouts = steps
                .iter()
                .filter(|step| matches!(step, Step::Fire { .. }) && !is_wait(step));
            let nodes = Vec::from_iter(timeouts.map(Step::node));
            steps.retain(|step| !is_wait(step) || nodes.contains(&step.node()));
        }

        if state.used.duplicates < self.budget.duplicates {
            // One extra copy is enough to confuse a node. A node never gets its own messages twice, and a client
            // ignores a second answer.
            let packets = state.cluster.network().filter(|(packet, count)| {
                *count == 1
                    && !self.runner.is_reliable(packet)
                    && matches!(packet.to, Address::Node(_))
            });
            steps.extend(packets.map(|(packet, _)| Step::Duplicate(packet.clone())));
        }
    }

    /// Adds the next operation of each idle client. The others may send theirs again, within the budget.
    fn add_client_steps(&self, state: &SearchState, steps: &mut Vec<Step>) {
        for (client, requests) in (0 as ClientId..).zip(&self.requests) {
            let call = state.cluster.call(client);
            let (sequence, is_open) = call.unwrap_or((0, false));

            // A client has one operation at a time, and sends it again when it thinks that it was lost.
            if is_open {
                if state.used.resends < self.budget.resends {
                    let nodes = self.nodes_asked_by(client, state);
                    steps.extend(nodes.map(|to| Step::Resend { client, to }));
                }
            } else if let Some(request) = requests.get(sequence as usize) {
                let nodes = self.nodes_asked_by(client, state);
                steps.extend(nodes.map(|to| Step::Invoke {
                    client,
                    sequence: sequence + 1,
                    to,
                    request: request.clone(),
                }));
            }
        }
    }

    /// Returns the nodes that a client may ask. Where requests arrive at once, a node that is down is left out: it
    /// would never hear of the request.
    fn nodes_asked_by<'s>(
        &'s self,
        client: ClientId,
        state: &'s SearchState,
    ) -> impl Iterator<Item = NodeId> + 's {
        let actors = self.actors();
        let own = usize::try_from(client).unwrap_or_default();
        // The number of operations before the one that is asked for, or asked for again.
        let before = { state.cluster.call(client) }.map_or(0, |(sequence, is_open)| {
            sequence as usize - usize::from(is_open)
        });
        let may_ask = move |node: &NodeId| match self.budget.asked {
            Asked::Any => true,
            Asked::Own => node.index() == own % actors,
            Asked::InTurn => node.index() == (own + before) % actors,
        };

        let nodes = NodeId::all(actors).filter(may_ask);
        nodes.filter(|node| !self.runner.absorbs_clients || state.cluster.is_up(*node))
    }

    /// Adds every crash that can cut one of these steps short.
    fn add_crashes_within(
        &self,
        state: &SearchState,
        steps: &[Step],
        actions: &mut Vec<SearchAction>,
    ) {
        if !self.may_crash(state) {
            return;
        }
        for step in steps {
            let crashes = self.crashes_within(state, step);
            actions.extend(crashes.into_iter().map(SearchAction::of));

            // A request that arrives at once is no step of its own, and a crash may cut its handling all the same.
            let is_absorbed = self.runner.absorbs_clients && matches!(step, Step::Invoke { .. });
            if is_absorbed && self.budget.crash_within_steps {
                let action = SearchAction::of(step.clone());
                self.add_faults_within(state, &action, true, actions);
            }
        }
    }

    /// Lists the crashes that cut a step short.
    ///
    /// A step with the effects *write*, *send*, *send* can be cut after the first and after the second. Cut before the
    /// first, only the packet or timer is gone, which needs no crash. Cut after the last, the node crashes between two
    /// steps, which is an action of its own; unless the node has sent itself a packet that would have arrived at once.
    fn crashes_within(&self, state: &SearchState, step: &Step) -> Vec<Step> {
        let sends_to_itself = self.reductions.absorb && state.cluster.tells_itself(step);
        if !self.budget.crash_within_steps && !sends_to_itself {
            return Vec::new();
        }

        let effects = state.cluster.effects_of(step).unwrap_or(0);
        let first = match self.budget.crash_within_steps {
            true => 1,
            false => effects,
        };
        let end = effects + usize::from(sends_to_itself);
        (first..end)
            .map(|effects| crash_during(step, effects))
            .collect()
    }

    /// Returns whether the budget allows another crash.
    fn may_crash(&self, state: &SearchState) -> bool {
        state.used.crashes < self.budget.crashes
    }

    /// Adds a step with every exchange that may follow from it.
    fn add_exchanges(&self, state: &SearchState, step: &Step, actions: &mut Vec<SearchAction>) {
        let everybody = NodeSet::all(self.setup.config.nodes());
        let may_crash_within = self.budget.crash_within_steps && self.may_crash(state);

        // In most states a node has reached the last term, and this is the cheapest way to rule out its next election.
        if let (Step::Fire { node, .. }, Some(bound)) = (step, self.budget.term)
            && state.cluster.view(*node).term == bound
            && self.is_beyond_term_alone(state, step)
        {
            return;
        }

        let whole = SearchAction {
            participants: everybody,
            ..SearchAction::of(step.clone())
        };
        // The trial: which nodes does the exchange reach if nothing is lost?
        let Some((result, cluster)) = self.try_action(state, &whole, may_crash_within) else {
            return;
        };

        // The step alone reaches the lowest term of all variants. It is tried only if the whole exchange exceeds the
        // bound.
        if self.is_beyond_term(&cluster) && self.is_beyond_term_alone(state, step) {
            return;
        }

        let mut reached = result.reached;
        // The initiator takes part in every variant.
        if let Some(node) = initiator(step) {
            reached.remove(node);
        }
        let mut first_steps = vec![step.clone()];
        if may_crash_within {
            first_steps.extend(self.crashes_within(state, step));
        }

        for (index, step) in first_steps.into_iter().enumerate() {
            let most = self.budget.contacts.map_or(usize::MAX, usize::from);
            for participants in subsets(reached).filter(|nodes| nodes.len() <= most) {
                for reversed in [false, true] {
                    // A single packet has only one order of arrival.
                    if reversed && participants.len() < 2 {
                        continue;
                    }

                    let action = SearchAction {
                        participants,
                        reversed,
                        ..SearchAction::of(step.clone())
                    };
                    if self.budget.grain == Atomicity::Rounds {
                        self.add_rounds(state, action, everybody, actions);
                        continue;
                    }

                    self.add_lost_answers(state, &action, actions);
                    // Only the first of `first_steps` is the plain step. The others end in a crash already, and an
                    // action has at most one.
                    self.add_faults_within(state, &action, may_crash_within && index == 0, actions);
                    actions.push(action);
                }
            }
        }
    }

    /// Adds an action for each set of nodes that hears the outcome of an election, with and without their answers.
    fn add_rounds(
        &self,
        state: &SearchState,
        action: SearchAction,
        everybody: NodeSet,
        actions: &mut Vec<SearchAction>,
    ) {
        let whole = SearchAction {
            receivers: Some(everybody),
            ..action
        };
        let result = self.try_action(state, &whole, false);
        if !result.is_some_and(|(result, _)| result.follows_election) {
            // Nobody was elected, so there is no outcome to hear of.
            return actions.push(whole);
        }

        // n1 was elected by n2. If only n2 is among the receivers, it hears from its new leader, and n1 crashed before
        // it knew.
        for receivers in subsets(everybody) {
            let answered = SearchAction {
                receivers: Some(receivers),
                ..whole.clone()
            };
            let unanswered = (!receivers.is_empty()).then(|| SearchAction {
                muted: receivers,
                ..answered.clone()
            });
            actions.extend([Some(answered), unanswered].into_iter().flatten());
        }
    }

    /// Adds the same action with the answers of some participants lost.
    fn add_lost_answers(
        &self,
        state: &SearchState,
        action: &SearchAction,
        actions: &mut Vec<SearchAction>,
    ) {
        let left = usize::from(self.budget.drops.saturating_sub(state.used.drops));
        let muted = subsets(action.participants);
        let muted = muted.filter(|muted| !muted.is_empty() && muted.len() <= left);
        actions.extend(muted.map(|muted| SearchAction {
            muted,
            ..action.clone()
        }));
    }

    /// Adds variants of an action: with a crash in the middle of a delivery, and with a lost packet that arrives later
    /// instead.
    fn add_faults_within(
        &self,
        state: &SearchState,
        action: &SearchAction,
        may_crash: bool,
        actions: &mut Vec<SearchAction>,
    ) {
        if !may_crash && self.budget.late == 0 {
            return;
        }
        let result = self.try_action(state, action, may_crash);
        let result = result.map(|(result, _)| result).unwrap_or_default();

        // A delivery that is cut before its first effect is a lost packet. One that is cut after its last effect is a
        // crash between two steps. Both are actions of their own.
        for (delivery, all) in (0..).zip(&result.effects) {
            actions.extend((1..*all).map(|effects| SearchAction {
                crash: Some(CrashPoint { delivery, effects }),
                ..action.clone()
            }));
        }

        let in_flight = state.cluster.network();
        let in_flight = in_flight.filter(|(packet, _)| self.runner.is_exchanged(packet, false));
        // With `late = 1`, a second packet can be late only when the first has arrived.
        if in_flight.count() < usize::from(self.budget.late) {
            actions.extend((0..result.lost).map(|index| SearchAction {
                delayed: Some(index),
                ..action.clone()
            }));
        }
    }

    /// Returns whether a step exceeds the bound of terms even if no other node hears of it.
    fn is_beyond_term_alone(&self, state: &SearchState, step: &Step) -> bool {
        let alone = self.try_action(state, &SearchAction::of(step.clone()), false);
        alone.is_some_and(|(_, cluster)| self.is_beyond_term(&cluster))
    }

    /// Carries out an action on a copy of the cluster.
    fn try_action(
        &self,
        state: &SearchState,
        action: &SearchAction,
        count_effects: bool,
    ) -> Option<(ActionResult, Cluster)> {
        let mut cluster = state.cluster.clone();
        let result = self
            .runner
            .run(&mut cluster, action, &mut (), count_effects, &mut |_| ());
        Some((result.ok()?, cluster))
    }

    /// Adds crashes between steps, and restarts of nodes that are down.
    fn add_crashes_and_restarts(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        let cluster = &state.cluster;
        let mut restarts = self.budget.restarts.into_iter();
        let may_restart = restarts.all(|most| state.used.restarts < most);

        let mut steps = Vec::new();
        for node in cluster.nodes() {
            if !cluster.is_up(node) {
                steps.extend(may_restart.then_some(Step::Restart { node }));
            } else if self.may_crash(state) && !self.runner.is_service(node) {
                let losses = self.losses(cluster.node(node).unsynced_count());
                steps.extend(losses.into_iter().map(|loss| Step::Crash { node, loss }));
            }
        }

        for step in steps {
            match self.runner.has_exchanges() {
                true => self.add_exchanges(state, &step, actions),
                false => actions.push(SearchAction::of(step)),
            }
        }
    }

    /// Lists what a crash may do to so many unsynced writes.
    fn losses(&self, writes: usize) -> Vec<CrashLoss> {
        let mut losses = vec![CrashLoss::All];
        if self.setup.sync == SyncMode::Immediate || writes == 0 {
            return losses;
        }

        // The writes may have reached the disk already, even though the node was not told.
        losses.push(CrashLoss::Last(0));
        if self.unordered_disks {
            if writes > UNORDERED_WRITES_MAX {
                self.partly_reordered.store(1, Ordering::Relaxed);
            }
            let all = (1_u64 << writes.min(UNORDERED_WRITES_MAX)) - 1;
            let end = all + u64::from(writes > UNORDERED_WRITES_MAX);
            losses.extend((1..end).map(CrashLoss::Some));
            losses.extend((0..).take(writes).map(CrashLoss::Torn));
        }
        losses
    }

    /// Adds the cut of each link that is whole, and the healing of all cuts.
    fn add_cuts(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        let cluster = &state.cluster;
        let nodes = self.setup.config.nodes();
        let links = NodeId::all(nodes).flat_map(|one| {
            let others = NodeId::all(nodes).skip(one.index() + 1);
            others.map(move |other| (one, other))
        });

        if state.used.cuts < self.budget.cuts {
            let whole = links.clone().filter(|(one, other)| {
                !cluster.is_cut(*one, *other) && !self.runner.is_service(*other)
            });
            actions.extend(whole.map(|(one, other)| {
                let both = vec![one, other];
                SearchAction::of(Step::Cut {
                    from: both.clone(),
                    to: both,
                })
            }));
        }

        let mut links = links;
        let has_cut =
            links.any(|(one, other)| cluster.is_cut(one, other) || cluster.is_cut(other, one));
        if self.budget.cuts > 0 && has_cut {
            actions.push(SearchAction::of(Step::Heal));
        }
    }

    /// Adds losses, where links keep the order of their packets: only a loss lets the packets behind it arrive. On
    /// other links no packet waits for another, and one that never arrives is as good as lost.
    fn add_losses(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        if !self.budget.in_order || state.used.drops >= self.budget.drops {
            return;
        }

        // Only the first packet of a link holds up others.
        let mut first: SortedMap<_, &SharedPacket> = SortedMap::new();
        for (packet, _) in state.cluster.network() {
            first.entry((packet.from, packet.to)).or_insert(packet);
        }
        let may_be_lost = |packet: &&SharedPacket| {
            self.runner.programs.is_none() || !self.runner.is_reliable(packet)
        };
        actions.extend(
            first
                .into_values()
                .filter(may_be_lost)
                .cloned()
                .map(SearchAction::lose),
        );
    }

    /// Returns how many nodes are asked by clients and have timeouts.
    pub(super) fn actors(&self) -> usize {
        actors(&self.budget, self.setup.config.nodes())
    }

    fn is_actor(&self, node: NodeId) -> bool {
        node.index() < self.actors()
    }
}

/// Returns how many nodes are asked by clients and have timeouts, in a cluster of this size.
pub(super) fn actors(budget: &Budget, nodes: usize) -> usize {
    budget.actors.unwrap_or(nodes).clamp(1, nodes)
}

/// Returns the step that crashes the node after its first effects.
fn crash_during(step: &Step, effects: usize) -> Step {
    Step::CrashDuring {
        step: Box::new(step.clone()),
        effects: u16::try_from(effects).unwrap_or(u16::MAX),
        loss: CrashLoss::Last(0),
    }
}

/// Returns every subset, the empty one first: of {n1, n3} these are {}, {n1}, {n3} and {n1, n3}.
pub(super) fn subsets(of: NodeSet) -> impl Iterator<Item = NodeSet> {
    let all = of.bits();
    let mut next = Some(0_u64);
    std::iter::from_fn(move || {
        let bits = next?;
        // Counts up within the bits of `all`. With all = 0b101: 0b000, 0b001, 0b100, 0b101. The bits outside `all` are
        // set, so that the carry runs through them.
        next = (bits != all).then(|| (bits | !all).wrapping_add(1) & all);
        Some(NodeSet::from_bits(bits))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subsets_are_all_and_each_once() {
        let of = NodeSet::from_bits(0b1011);
        let found: Vec<_> = subsets(of).map(NodeSet::bits).collect();
        assert_eq!(found, [0, 1, 0b10, 0b11, 0b1000, 0b1001, 0b1010, 0b1011]);
        assert_eq!(subsets(NodeSet::EMPTY).count(), 1);
    }
}
