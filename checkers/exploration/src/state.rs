//! A state of the search: the cluster, what the checkers remember, and how much of the budget is used.
//!
//! Two paths lead to one state if the same can happen from then on and would be judged in the same way. For example, n1
//! wins the election of term 1 and crashes; on another path n1 crashes before it is elected. If the clusters are then
//! equal, the states still differ: the property "one leader a term" remembers the leader of term 1 on the first path
//! only.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use tribunal_histories::{EventRecord, NodeId, Observation, Renamings, fingerprint};
use tribunal_protocols::cluster::{Cluster, Observer};

use super::bounds::KINDS_MAX;
use super::commuting::{LastAction, PossibleActions};
use super::reached::Milestones;
use super::seen::Seen;
use super::trace_bounds::BoundsUsed;
use tribunal_checkers::properties::events::EventChecker;
use tribunal_checkers::properties::{Monitor, PropertyInfo};

/// The most renamings that are tried for a state. More would cost more time than the merged states save.
pub(super) const RENAMINGS_MAX: usize = 24;

/// How much of the budget a path has used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct BudgetUsed {
    pub(super) resends: u8,
    /// By kind of timer, as [`Timeouts`](super::Timeouts) numbers them.
    pub(super) timeouts: [u8; KINDS_MAX + 1],
    pub(super) crashes: u8,
    pub(super) restarts: u8,
    pub(super) duplicates: u8,
    pub(super) drops: u8,
    pub(super) cuts: u8,
    /// The bounds that are used, in a search around a known failure.
    pub(super) bounds: BoundsUsed,
}

/// What the checkers remember of the path to a state.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckerState {
    pub(super) monitor: Option<Monitor>,
    /// The history that clients saw before the current action.
    pub(super) seen: Arc<Seen>,
    /// The events that they have seen of the current action.
    pub(super) new_events: Vec<EventRecord>,
    /// The probes that the last action hit.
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

    /// Returns the checker of protocol events, if a node has emitted any.
    pub(super) fn protocol_events(&self) -> Option<&EventChecker> {
        self.monitor.as_ref()?.events()
    }
}

impl Observer for CheckerState {
    fn observe(&mut self, observation: &Observation<'_>) {
        self.milestones.observe(observation);
        if let Some(monitor) = &mut self.monitor {
            monitor.observe(observation);
        }
    }

    fn client_event(&mut self, event: EventRecord) {
        self.milestones.client_event(&event);
        self.new_events.push(event);
    }

    fn note(&mut self, probe: &'static str) {
        self.notes.push(probe);
    }
}

/// A state of the search: see the [module](self). States are equal, too, if they differ only in the names of nodes that
/// are alike.
#[derive(Clone)]
pub(super) struct SearchState {
    pub(super) cluster: Cluster,
    pub(super) checkers: CheckerState,
    pub(super) used: BudgetUsed,
    /// The length of the path that reached this state first, in actions.
    pub(super) depth: u32,
    /// The violated property, if there is one.
    pub(super) violation: Option<Arc<str>>,
    pub(super) possible: PossibleActions,
    /// The action that made this state, if it commutes with others.
    pub(super) last: Option<LastAction>,
    /// Shared by the states that follow from one start, so its count of references says how many are in memory.
    pub(super) alive: Arc<()>,
    fingerprint: u64,
}

impl SearchState {
    /// Makes a state. Its fingerprint is the smallest of those under all these renamings.
    pub(super) fn new(
        cluster: Cluster,
        checkers: CheckerState,
        used: BudgetUsed,
        parent: Option<&Self>,
        renamings: &Renamings,
    ) -> Self {
        let mut state = Self {
            cluster,
            checkers,
            used,
            depth: parent.map_or(0, |parent| parent.depth + 1),
            violation: None,
            possible: PossibleActions::default(),
            last: None,
            alive: parent.map_or_else(Arc::default, |parent| Arc::clone(&parent.alive)),
            fingerprint: 0,
        };

        state.fingerprint = state.canonical_fingerprint(renamings);
        state
    }

    /// Returns the same number for states that differ only by a renaming.
    ///
    /// In one state n1 leads and n2 follows, in another it is the reverse. Renaming n1 and n2 gives each cluster the
    /// other's fingerprint, so the smaller of the two is the same for both. The monitor is expensive to hash, so it only
    /// breaks ties.
    fn canonical_fingerprint(&self, renamings: &Renamings) -> u64 {
        let mut clusters = [0; RENAMINGS_MAX];
        let clusters = &mut clusters[..renamings.len()];
        for (which, cluster) in clusters.iter_mut().enumerate() {
            *cluster = self.cluster.fingerprint(renamings, which);
        }
        let least = clusters.iter().min();

        let monitor = self.checkers.monitor.as_ref().and_then(|monitor| {
            let tied = (0..clusters.len()).filter(|which| clusters.get(*which) == least);
            tied.map(|which| monitor.fingerprint(renamings, which))
                .min()
        });
        fingerprint(&(least, monitor, self.checkers.seen.fingerprint, &self.used))
    }

    /// Marks the state with the property that was violated on the way to it. Another path may lead to the same cluster
    /// without a violation, so the mark makes it a different state.
    pub(super) fn violating(mut self, violation: Option<Arc<str>>) -> Self {
        if let Some(violation) = &violation {
            self.fingerprint = fingerprint(&(self.fingerprint, violation));
        }
        self.violation = violation;
        self
    }

    pub(super) fn fingerprint(&self) -> u64 {
        self.fingerprint
    }
}

impl Hash for SearchState {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.fingerprint);
    }
}

impl PartialEq for SearchState {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint
    }
}

/// Writes the state as stateright's explorer shows it: the violation, each node, the packets in flight, and the
/// clients' history.
impl fmt::Debug for SearchState {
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
        for event in &self.checkers.seen.events {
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

impl SearchState {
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
