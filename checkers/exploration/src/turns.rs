//! The coarsest grain, in which nodes take turns to lead. It reaches three leaders in a few thousand states.
//!
//! For example, n1 still leads term 1, but n2 and n3 are in term 2. With n3 as its peer, one *turn* of n1 is:
//!
//! ```text
//! timeout 1   n1 sends a heartbeat, n3 rejects it, n1 steps down
//! timeout 2   n1 asks for votes in term 3, n3 grants one, n1 leads and replicates to n3
//! ```
//!
//! So a turn repeats a node's timeout, with the same peers, until somebody is elected. If nobody is, the turn ends after
//! the first timeout that sends a message. Apart from that, these are [exchanges](crate::Atomicity::Exchanges), without:
//!
//! - timeouts that reach fewer peers than [`Budget::contacts`](crate::Budget::contacts);
//! - timeouts and failed requests that change no node;
//! - clients that begin before those that are listed earlier;
//! - steps while a node is down, which would be the same as leaving it out of an exchange;
//! - losses and reorderings of the messages that nodes send when the cluster starts.

use tribunal_histories::{NodeId, NodeSet};
use tribunal_protocols::{ClientId, Step};

use super::runner::{SearchAction, subsets};
use super::state::{PackedAction, SearchState};
use super::stepper::Stepper;
use super::tables::steps::StepId;

/// The timeouts of a turn that may send messages: a deposed leader's heartbeat, an election in a term that is taken,
/// and one that it wins.
const ATTEMPTS_MAX: u8 = 3;

/// The timeouts of a turn in all. A library that counts ticks needs about 20 for an attempt.
const TIMEOUTS_MAX: u8 = 64;

impl Stepper<'_> {
    /// Returns whether a search of turns must restart a node before anything else happens.
    pub(super) fn must_restart(&self, state: &SearchState) -> bool {
        self.search.budget.turns
            && self.may_restart(state)
            && !{ self.tables.cluster.nodes_of(&state.cluster) }.all(|node| node.is_up)
    }

    /// Adds the actions that begin with a step.
    pub(super) fn add_turns(
        &mut self,
        state: &SearchState,
        step: StepId,
        actions: &mut Vec<PackedAction>,
    ) {
        let entry = &self.tables.cluster.steps[step];
        match entry.step {
            Step::Fire { node, .. } if !entry.is_wait && !self.search.runner.is_service(node) => {
                self.add_campaigns(state, step, node, actions)
            }
            Step::Invoke { client, .. } if !self.have_earlier_clients_begun(state, client) => {}
            _ => self.add_exchanges(state, step, actions),
        }
    }

    fn have_earlier_clients_begun(&self, state: &SearchState, client: ClientId) -> bool {
        let mut earlier = (0..client).zip(&self.search.requests);
        earlier.all(|(client, requests)| {
            requests.is_empty() || self.tables.cluster.call(&state.cluster, client).is_some()
        })
    }

    /// Adds a turn for each set of peers.
    fn add_campaigns(
        &mut self,
        state: &SearchState,
        step: StepId,
        node: NodeId,
        actions: &mut Vec<PackedAction>,
    ) {
        let search = self.search;
        let others: NodeSet = NodeId::all(search.setup.config.nodes())
            .filter(|other| *other != node && !search.runner.is_service(*other))
            .collect();
        let contacts = search.budget.contacts.map(usize::from);
        let may_crash_within = search.budget.crash_within_steps && self.may_crash(state);

        for participants in subsets(others) {
            if contacts.is_some_and(|count| participants.len() != count.min(others.len())) {
                continue;
            }

            let mut action = SearchAction {
                participants,
                ..SearchAction::of(step)
            };
            action.repeats = self.repeats_of(state, &action);
            self.add_exchange(state, action, may_crash_within, actions);
        }
    }

    /// Returns the number of timeouts before the last one of a turn.
    fn repeats_of(&mut self, state: &SearchState, action: &PackedAction) -> u8 {
        let runner = self.search.runner;
        let (mut attempts, mut first_attempt) = (0, None);
        let mut action = *action;

        self.tables.cluster.load(&state.cluster);
        for repeats in 0..TIMEOUTS_MAX {
            let (cluster, buffers) = (&mut self.tables.cluster, &mut self.tables.scratch.exchange);
            let Some(result) = runner.run(cluster, &action, buffers) else {
                break;
            };
            if self.tables.cluster.has_elected() && !self.is_beyond_term() {
                return repeats;
            }

            if result.lost > 0 || !result.reached.is_empty() {
                attempts += 1;
                first_attempt.get_or_insert(repeats);
            }
            match runner.next_timeout(&self.tables.cluster, &action.step) {
                Some(step) if attempts < ATTEMPTS_MAX => action.step = step,
                _ => break,
            }
        }
        first_attempt.unwrap_or(0)
    }
}
