//! Observes a run: judges the cluster properties at every step, and collects the clients' history and the probes.

use tribunal_checkers::properties::Monitor;
use tribunal_checkers::properties::events::EventChecker;
use tribunal_histories::{EventRecord, Observation, SortedMap};
use tribunal_protocols::cluster::Observer;

use crate::conditions::Watched;
use crate::export::Export;

/// Collects what the checkers need.
#[derive(Debug, Default)]
pub struct RunObserver {
    /// The cluster properties; `None` if they are not judged.
    pub monitor: Option<Monitor>,
    /// The history of the clients.
    pub events: Vec<EventRecord>,
    /// How often each probe was hit.
    pub probes: SortedMap<&'static str, u64>,
    /// What a test asks of all nodes together.
    pub(crate) watched: Watched,
    /// The protocol events of a built-in protocol, if they are wanted.
    pub(crate) export: Option<Export>,
}

impl RunObserver {
    /// Returns an observer. If `properties` is true, it judges the properties of the protocol.
    pub fn of(protocol: &str, properties: bool) -> Self {
        Self {
            monitor: Monitor::of(protocol).filter(|_| properties),
            ..Self::default()
        }
    }

    /// Returns the checker of protocol events, if a node has emitted any.
    pub(crate) fn protocol_events(&self) -> Option<&EventChecker> {
        self.monitor.as_ref()?.events()
    }

    /// Returns whether a property is violated, so that the run can end.
    pub fn has_seen_enough(&self) -> bool {
        let violation = self.monitor.as_ref().and_then(Monitor::violation);
        violation.is_some()
    }
}

impl Observer for RunObserver {
    fn observe(&mut self, observation: &Observation<'_>) {
        if let Some(monitor) = &mut self.monitor {
            monitor.observe(observation);
        }
        if let Some(export) = &mut self.export {
            export.observe(observation);
        }
        self.watched.observe(observation.logs, &mut self.probes);
    }

    fn client_event(&mut self, event: EventRecord) {
        self.events.push(event);
    }

    fn note(&mut self, probe: &'static str) {
        *self.probes.entry(probe).or_default() += 1;
    }
}
