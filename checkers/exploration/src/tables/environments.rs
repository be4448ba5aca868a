//! The table of what a cluster has besides nodes and packets: the latest operation of each client, and the cut links.

use tribunal_histories::{EventRecord, Unordered};
use tribunal_protocols::{Cluster, Step};

use super::steps::{StepId, Steps};
use super::table::{Id, Lanes, Table, TableConfig};

/// The estimated heap size of an entry.
const ENTRY_BYTES: usize = 512;

pub(crate) type EnvironmentId = Id<Environment>;
pub(crate) type ChangeId = Id<Change>;

pub(crate) struct Environment {
    /// A cluster without packets, whose nodes are those of the first state.
    pub(crate) cluster: Cluster,
    pub(crate) has_cut: bool,
    pub(super) fingerprints: Box<[Lanes]>,
}

/// The result of a step in which no node takes part.
pub(crate) struct Change {
    /// `None` if the step is not enabled.
    pub(crate) to: Option<EnvironmentId>,
    pub(super) request: Option<StepId>,
    pub(crate) events: Vec<EventRecord>,
}

#[derive(Default)]
pub(crate) struct Environments {
    pub(crate) states: Table<u64, Environment>,
    pub(crate) changes: Table<(EnvironmentId, StepId), Change>,
}

impl Environments {
    pub(super) fn id(&mut self, mut cluster: Cluster, config: &TableConfig) -> EnvironmentId {
        cluster.retain_packets(|_| false);
        cluster.take_sent();
        let key = cluster.fingerprint(&config.renamings, 0);
        if let Some(id) = self.states.find(&key) {
            return id;
        }

        // Only the cuts are renamed: where operations name nodes, there is no symmetry.
        let links = cluster
            .nodes()
            .flat_map(|from| cluster.nodes().map(move |to| (from, to)));
        let cuts = Vec::from_iter(links.filter(|(from, to)| cluster.is_cut(*from, *to)));
        let mut healed = cluster.clone();
        healed
            .take(&Step::Heal, &mut ())
            .expect("cuts can always heal");
        let calls = healed.fingerprint(&config.renamings, 0);

        let entry = Environment {
            cluster,
            has_cut: !cuts.is_empty(),
            fingerprints: config.fingerprints("environment", &(calls, Unordered(cuts))),
        };
        self.states.insert(key, entry, ENTRY_BYTES)
    }

    pub(super) fn change(
        &mut self,
        from: EnvironmentId,
        step: StepId,
        steps: &mut Steps,
        config: &TableConfig,
    ) -> ChangeId {
        if let Some(id) = self.changes.find(&(from, step)) {
            return id;
        }

        let (mut cluster, mut events) = (self.states[from].cluster.clone(), Vec::new());
        if let Step::Deliver(answer) = &steps[step].step {
            cluster.put(answer.clone());
            cluster.take_sent();
        }
        let is_enabled = cluster.take(&steps[step].step, &mut events).is_ok();

        let request = cluster.take_sent().pop();
        let change = Change {
            to: is_enabled.then(|| self.id(cluster, config)),
            request: request.map(|packet| steps.id(Step::Deliver(packet), config)),
            events,
        };
        self.changes.insert((from, step), change, ENTRY_BYTES)
    }
}
