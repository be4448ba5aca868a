//! The tables of the states of nodes, and of the edges between them: what one node does in one step.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::sync::Arc;

use tribunal_checkers::properties::PreviousView;
use tribunal_checkers::properties::monitor::table::MonitorId;
use tribunal_histories::protocol_events::ProtocolEvent;
use tribunal_histories::{
    Cause, InputView, LogView, Logs, MessageView, NodeId, Observation, RuleCheck, fingerprint,
    size_estimate,
};
use tribunal_protocols::Step;
use tribunal_protocols::any::AnyNode;
use tribunal_protocols::cluster::SharedState;

use super::judgements::Judgement;
use super::steps::{StepId, Steps};
use super::table::{Id, Lanes, Table, TableConfig};
use crate::coverage::probe_bits;
use crate::leadership::{Leadership, highest_term};
use crate::options::Goal;

/// The estimated size of a message as properties see it.
const MESSAGE_BYTES: usize = 256;

/// The estimated size of a node's view, timers and cached fingerprints.
const NODE_OVERHEAD_BYTES: usize = 768;

pub(crate) type NodeStateId = Id<NodeEntry>;
pub(crate) type EdgeId = Id<Edge>;

/// A state of one node.
pub(crate) struct NodeEntry {
    pub(crate) node: NodeId,
    pub(crate) state: SharedState,
    pub(crate) is_up: bool,
    pub(crate) term: u64,
    pub(crate) unsynced: usize,
    /// The timeouts and the sync that are enabled, in the order of `Cluster::enabled`.
    pub(crate) enabled: Box<[StepId]>,
    /// The view that a monitor has of the node.
    pub(super) view: Arc<PreviousView>,
    /// The fingerprint of that view and of the logs.
    pub(super) shown: u64,
    /// Computed on demand, because many entries occur only within an action.
    fingerprints: OnceCell<Box<[Lanes]>>,
    /// The results of [`Nodes::settled`].
    settled: [Option<NodeStateId>; 2],
}

impl NodeEntry {
    /// Returns whether it has occurred between two actions.
    pub(crate) fn is_in_a_state(&self) -> bool {
        self.fingerprints.get().is_some()
    }

    #[inline]
    pub(super) fn fingerprints(&self, config: &TableConfig) -> &[Lanes] {
        self.fingerprints
            .get_or_init(|| config.fingerprints("node", &(self.node, &*self.state)))
    }
}

/// A step of a node from one of its states.
pub(crate) struct Edge {
    pub(crate) node: NodeId,
    pub(crate) to: NodeStateId,
    pub(crate) sent: Box<[StepId]>,
    /// The number of effects after which a crash can come.
    pub(crate) effects: usize,
    /// A bit for each probe that it hits.
    pub(crate) probes: u64,
    pub(crate) leadership: Leadership,
    /// True if a term gets its leader, or a ballot is accepted.
    pub(super) ends_election: bool,
    /// The highest term in its protocol events.
    pub(super) term: u64,
    pub(super) hits_goal: bool,
    /// The last monitor that judged it without reading other nodes, and the result. Neighbouring states often share one.
    pub(super) last_judged: Cell<Option<(MonitorId, Judgement)>>,
    pub(super) moments: Box<[Moment]>,
}

/// One observation within an edge: after the input, after a sync, or after a crash. It has all that properties can see
/// and that is no part of the node's state.
pub(super) struct Moment {
    pub(super) state: NodeStateId,
    pub(super) cause: Cause,
    pub(super) sent: Vec<MessageView>,
    pub(super) input: Option<InputView>,
    pub(super) rule_check: Option<RuleCheck>,
    pub(super) events: Box<[ProtocolEvent]>,
}

#[derive(Default)]
pub(crate) struct Nodes {
    pub(crate) states: Table<u64, NodeEntry>,
    pub(crate) edges: Table<(NodeStateId, StepId), Edge>,
}

impl Nodes {
    pub(super) fn id(
        &mut self,
        node: NodeId,
        state: &SharedState,
        view: Arc<PreviousView>,
        steps: &mut Steps,
        config: &TableConfig,
    ) -> NodeStateId {
        let variants = config.variants.as_ref();
        let state =
            &match variants.map_or(0, |it| it.states.intern(state.plain_fingerprint(), state)) {
                0 => Cow::Borrowed(state),
                variant => Cow::Owned(state.as_variant(variant)),
            };

        // Equal states can differ in details that properties or the check of liveness read.
        let inner = state.node();
        let durations = state
            .armed()
            .fold(0, |hash, (.., after)| fingerprint(&(hash, after)));
        let viewed = fingerprint(&view);
        let key = fingerprint(&(
            node,
            state.plain_fingerprint(),
            viewed,
            durations,
            inner.input().is_some(),
        ));
        if let Some(id) = self.states.find(&key) {
            return id;
        }

        let (is_up, unsynced) = (inner.is_up(), inner.unsynced_count());
        let timeouts = state.armed().flat_map(|(timer, choices, _)| {
            (0..choices).map(move |choice| Step::Fire {
                node,
                timer: timer.clone(),
                choice,
            })
        });
        let writes = u16::try_from(unsynced).unwrap_or(u16::MAX);
        let sync = (is_up && writes > 0).then_some(Step::Sync { node, writes });
        let logs = [inner.log(), inner.durable_log()].map(|log| (log.start, log.base, log.records));

        let entry = NodeEntry {
            node,
            state: SharedState::clone(state),
            is_up,
            term: inner.view().term,
            unsynced,
            enabled: timeouts
                .chain(sync)
                .map(|step| steps.id(step, config))
                .collect(),
            view,
            shown: fingerprint(&(viewed, logs, unsynced > 0)),
            fingerprints: OnceCell::new(),
            settled: [None; 2],
        };
        self.states
            .insert(key, entry, NODE_OVERHEAD_BYTES + size_estimate(inner))
    }

    /// Returns the edge of a step that is enabled.
    #[inline]
    pub(super) fn edge(
        &mut self,
        from: NodeStateId,
        step: StepId,
        steps: &mut Steps,
        config: &TableConfig,
    ) -> EdgeId {
        let known = self.edges.find(&(from, step));
        known.unwrap_or_else(|| self.execute(from, step, steps, config))
    }

    /// Runs the node's own code.
    #[inline(never)]
    fn execute(
        &mut self,
        from: NodeStateId,
        step: StepId,
        steps: &mut Steps,
        config: &TableConfig,
    ) -> EdgeId {
        let (node, before) = (self.states[from].node, self.states[from].state.clone());
        let (mut to, mut effects, mut leadership) = (from, None, Leadership::default());
        let (mut moments, mut sent, mut notes) = (Vec::with_capacity(1), Vec::new(), Vec::new());

        before.follow(
            &steps[step].step.clone(),
            config.sync,
            |state, transition| {
                let inner = state.node();
                let observation = Observation {
                    node,
                    cause: transition.cause,
                    view: inner.view(),
                    sent: &transition.sent,
                    logs: &OwnLogs(inner),
                };
                let view = self.states[to].view.after(&observation);
                to = self.id(node, state, view, steps, config);

                leadership.observe(&observation.view, inner.protocol_events());
                effects.get_or_insert(transition.effects);
                notes.extend(transition.notes);
                sent.extend(
                    transition
                        .packets
                        .into_iter()
                        .map(|it| steps.id(Step::Deliver(it), config)),
                );
                moments.push(Moment {
                    state: to,
                    cause: transition.cause,
                    sent: transition.sent,
                    input: inner.input(),
                    rule_check: inner.rule_check(),
                    events: inner.protocol_events().into(),
                });
            },
        );

        let mut earlier = Leadership::default();
        earlier.observe(&before.node().view(), &[]);
        let terms = moments.iter().map(|moment| highest_term(&moment.events));

        let bytes = size_of_val(&*moments) + MESSAGE_BYTES * sent.len();
        let edge = Edge {
            node,
            to,
            sent: sent.into(),
            effects: effects.unwrap_or(0),
            probes: probe_bits(config.probes, &notes),
            leadership: Leadership {
                crashes: moments.iter().any(|it| it.cause == Cause::Crash),
                ..leadership
            },
            ends_election: leadership != Leadership::default() && leadership != earlier,
            term: terms.max().unwrap_or(0),
            hits_goal: matches!(&config.goal, Some(Goal::Probe(probe)) if notes.contains(probe)),
            last_judged: Cell::new(None),
            moments: moments.into(),
        };
        self.edges.insert((from, step), edge, bytes)
    }

    /// Returns the simplest state that behaves like this one: see `Cluster::settle`.
    #[inline]
    pub(super) fn settled(
        &mut self,
        id: NodeStateId,
        quiet: bool,
        steps: &mut Steps,
        config: &TableConfig,
    ) -> NodeStateId {
        let entry = &self.states[id];
        if let Some(known) = entry.settled[usize::from(quiet)] {
            return known;
        }

        let settled = match entry.state.settled(quiet).cloned() {
            Some(state) => self.id(entry.node, &state, Arc::clone(&entry.view), steps, config),
            None => id,
        };
        *self.states[id].settled[usize::from(quiet)].insert(settled)
    }
}

/// The logs of one node, which are all that [`PreviousView::after`] reads.
struct OwnLogs<'a>(&'a dyn AnyNode);

impl Logs for OwnLogs<'_> {
    fn nodes(&self) -> usize {
        1
    }

    fn log(&self, _node: NodeId) -> LogView<'_> {
        self.0.log()
    }

    fn durable_log(&self, _node: NodeId) -> LogView<'_> {
        self.0.durable_log()
    }
}
