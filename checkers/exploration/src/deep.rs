//! Searches the neighbourhood of a state that a simulated run has reached.
//!
//! For example, after 700 steps of a run, a follower has just truncated its log, and the write is not on its disk yet.
//! No search from the initial state gets that far. A search from here tries every order of the packets in flight,
//! together with a timeout, a request, and a crash that loses any of the unsynced writes.

use tribunal_checkers::properties::PropertyInfo;
use tribunal_protocols::cluster::{Body, Setup, SharedPacket};
use tribunal_protocols::{Cluster, Step};

use super::begin::{InitialState, QuestionError};
use super::bounds::{Atomicity, Budget, Limits, Reductions, Timeouts};
use super::config::{SearchConfig, search_from};
use super::found::Exploration;
use super::levels::search_here;
use super::options::SearchOptions;
use super::runner::has_cut;
use super::snapshot::CheckerState;

/// A trace never removes lost packets. So only this many of the newest stay in flight, and one older packet each of
/// this many kinds.
const PACKETS: (usize, usize) = (6, 3);

/// The actions of a search around a deep state. Each kind has one new operation, one crash and any restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Neighbourhood {
    /// Single packets and syncs, and a timeout.
    Packets,
    /// Whole exchanges among at most a majority, and three timeouts.
    Exchanges,
    /// Like `Packets`, and the cluster must answer a request from every state.
    Recovery,
}

/// The clients and limits of the searches around a deep state.
#[derive(Clone, Debug)]
pub struct Surroundings<'a> {
    /// The model that judges the clients' history.
    pub model: &'a str,
    /// False to check only properties. Then there must be no [`finally`](Self::finally), which may need the history.
    pub judges_history: bool,
    /// The operation of a new client.
    pub operation: Option<String>,
    /// The request of [`Neighbourhood::Recovery`].
    pub finally: Option<String>,
    /// The number of states at which a search ends.
    pub states: usize,
    /// See [`SearchOptions::compares_values`].
    pub compares_values: bool,
}

/// A cluster that follows the steps of a run, with its checkers.
#[derive(Debug)]
pub struct DeepState {
    setup: Setup,
    properties: Vec<&'static PropertyInfo>,
    state: InitialState,
    /// All packets so far, oldest first.
    sent: Vec<SharedPacket>,
    /// The number of clients so far.
    clients: usize,
}

impl DeepState {
    /// Starts a cluster.
    pub fn new(setup: Setup, properties: Vec<&'static PropertyInfo>) -> Self {
        let mut checkers = CheckerState::of(&properties);
        let mut cluster = setup.start(&mut checkers);
        cluster.take_sent();
        Self {
            sent: cluster
                .network()
                .map(|(packet, _)| packet.clone())
                .collect(),
            state: InitialState {
                cluster,
                steps: Vec::new(),
                checkers,
            },
            setup,
            properties,
            clients: 0,
        }
    }

    /// Returns the cluster after the steps so far.
    pub fn cluster(&self) -> &Cluster {
        &self.state.cluster
    }

    /// Takes a step, and returns whether it was possible.
    pub fn take(&mut self, step: Step) -> bool {
        let InitialState {
            cluster,
            steps,
            checkers,
        } = &mut self.state;
        if cluster.take(&step, checkers).is_err() {
            return false;
        }
        checkers.notes.clear();
        self.sent.extend(cluster.take_sent());
        self.clients = self
            .clients
            .max(step.client().map_or(0, |client| client as usize + 1));
        steps.push(step);
        true
    }

    /// Returns whether a search may begin here. What a node has sent to itself must arrive first.
    pub fn is_between_turns(&self) -> bool {
        self.cluster()
            .network()
            .all(|(packet, _)| packet.from != packet.to)
    }

    /// Searches breadth-first from here. If the search ends at its limit, it has still visited every state that is fewer
    /// actions away than its depth. A counterexample begins with the steps of the run.
    ///
    /// # Errors
    /// Fails if the protocol does not have an operation.
    pub fn search(
        &self,
        kind: Neighbourhood,
        around: &Surroundings<'_>,
    ) -> Result<Exploration, QuestionError> {
        let mut operations = vec![Vec::new(); self.clients];
        operations.push(Vec::from_iter(around.operation.clone()));
        let mut budget = Budget {
            operations,
            timeouts: Timeouts::of(1),
            crashes: 1,
            unordered_disks: true,
            ..Budget::default()
        };
        match kind {
            Neighbourhood::Packets => {}
            Neighbourhood::Exchanges => {
                budget.grain = Atomicity::Exchanges;
                budget.timeouts = Timeouts::of(3);
                budget.contacts = u8::try_from(self.setup.config.nodes() / 2 + 1).ok();
            }
            Neighbourhood::Recovery => budget.finally.clone_from(&around.finally),
        }

        let config = SearchConfig {
            // The past of the run distinguishes the nodes, and its messages have the real counters.
            reductions: Reductions {
                nodes: false,
                inert: false,
                history: false,
                ..Reductions::ALL
            },
            properties: self.properties.clone(),
            limits: Limits {
                states: Some(around.states),
                ..Limits::default()
            },
            model: around.model.to_owned(),
            ..SearchConfig::of(self.setup.clone(), budget)
        };
        let options = SearchOptions {
            compares_values: around.compares_values,
            ..SearchOptions::default()
        };
        let mut search = search_from(self.first_state(), config, &options)?;
        search.runner.syncs = kind == Neighbourhood::Exchanges;
        search.judges_history = around.judges_history;
        Ok(search_here(&search))
    }

    /// Returns this state without its cuts, and with only a few packets.
    fn first_state(&self) -> InitialState {
        let mut first = self.state.clone();
        let cluster = &mut first.cluster;
        if has_cut(cluster) {
            cluster
                .take(&Step::Heal, &mut ())
                .expect("cuts can always heal");
            first.steps.push(Step::Heal);
        }

        let in_flight: Vec<_> = cluster
            .network()
            .map(|(packet, _)| packet.clone())
            .collect();
        let (mut kept, mut kinds) = (Vec::new(), Vec::new());
        for packet in self.sent.iter().rev() {
            if in_flight.binary_search(packet).is_err() || kept.contains(&packet) {
                continue;
            }
            if kept.len() < PACKETS.0 {
                kept.push(packet);
            } else if let Body::Message(message) = &packet.body
                && kinds.len() < PACKETS.1
                && !kinds.contains(&message.variant())
            {
                kinds.push(message.variant());
                kept.push(packet);
            }
        }
        cluster.retain_packets(|packet| kept.contains(&packet));
        first
    }
}
