//! A cluster and its checkers as values: before a search begins, where liveness is checked, and in the browser.

use std::fmt;

use tribunal_checkers::properties::{Monitor, PropertyInfo};
use tribunal_histories::{EventRecord, NodeId, Observation, Role};
use tribunal_protocols::cluster::{Cluster, Observer};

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
        self.milestones
            .observe(observation.node, observation.view.role == Role::Leader);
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
    pub(super) violation: Option<&'static str>,
}

/// Writes the state as stateright's explorer shows it: the violation, each node, the packets in flight, and the
/// clients' history.
impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(violation) = &self.violation {
            writeln!(f, "VIOLATED: {violation}\n")?;
        }
        for node in self.cluster.nodes() {
            self.write_node(node, f)?;
        }

        writeln!(f, "\non the network:")?;
        for (packet, count) in self.cluster.network() {
            match count {
                0 | 1 => writeln!(f, "  {packet}")?,
                _ => writeln!(f, "  {packet} ({count} times)")?,
            }
        }

        writeln!(f, "\nclients saw:")?;
        for event in &self.checkers.history {
            let EventRecord {
                process,
                kind,
                function,
                key,
                value,
                ..
            } = event;
            writeln!(f, "  {process} {kind:?} {function} {key} {value}")?;
        }

        Ok(())
    }
}

impl Snapshot {
    /// Writes a line such as `n1  leader, term 2, log up to 3, of terms 1 1 2, committed up to 2`.
    fn write_node(&self, node: NodeId, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.cluster.is_up(node) {
            return writeln!(f, "{node}  down");
        }

        let view = self.cluster.view(node);
        let role = format!("{:?}", view.role).to_lowercase();
        write!(f, "{node}  {role}")?;

        let records = view.log.records.iter();
        let terms: Vec<_> = records.map(|record| record.term.to_string()).collect();
        for (name, text) in [
            ("term", view.term.to_string()),
            ("log up to", view.log.last_index().to_string()),
            ("of terms", terms.join(" ")),
            ("committed up to", view.commit_index.to_string()),
            ("applied up to", view.applied_index.to_string()),
        ] {
            if !["", "0"].contains(&text.as_str()) {
                write!(f, ", {name} {text}")?;
            }
        }
        writeln!(f)
    }
}
