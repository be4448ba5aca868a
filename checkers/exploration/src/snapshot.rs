//! A cluster and its checkers as values: before a search begins, where liveness is checked, and in the browser.

use tribunal_checkers::properties::{Monitor, PropertyInfo};
use tribunal_histories::{Cause, EventRecord, Observation};
use tribunal_protocols::cluster::{Cluster, Observer};

use super::leadership::{Leadership, highest_term};
use super::reached::Milestones;

/// The checkers' memory of the path to a state.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckerState {
    pub(super) monitor: Option<Monitor>,
    /// The history that clients saw.
    pub(super) history: Vec<EventRecord>,
    /// The probes that were hit.
    pub(super) notes: Vec<&'static str>,
    pub(super) milestones: Milestones,
    /// The highest term in protocol events.
    pub(super) term: u64,
}

impl CheckerState {
    /// Returns the state of checkers that have seen nothing yet.
    pub(super) fn of(properties: &[&'static PropertyInfo]) -> Self {
        Self {
            monitor: (!properties.is_empty()).then(|| Monitor::new(properties)),
            ..Self::default()
        }
    }
}

impl Observer for CheckerState {
    fn observe(&mut self, observation: &Observation<'_>) {
        let events = observation.logs.protocol_events(observation.node);
        let mut leadership = Leadership::default();
        leadership.observe(&observation.view, events);
        leadership.crashes = observation.cause == Cause::Crash;
        self.milestones.observe(observation.node, leadership);
        self.term = self.term.max(highest_term(events));

        if let Some(monitor) = &mut self.monitor {
            monitor.observe(observation);
        }
    }

    fn client_event(&mut self, event: EventRecord) {
        self.milestones.client_event(&event);
        self.history.push(event);
    }

    fn note(&mut self, probe: &'static str) {
        self.notes.push(probe);
    }
}

/// A state of a search, with values in place of numbers.
#[derive(Clone)]
pub(super) struct Snapshot {
    pub(super) cluster: Cluster,
    pub(super) checkers: CheckerState,
    #[cfg_attr(
        not(feature = "stateright"),
        expect(dead_code, reason = "only the browser shows it")
    )]
    pub(super) violation: Option<&'static str>,
}
