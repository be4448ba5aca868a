//! The start of a cluster. Together with the names of its steps, it determines a run.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_histories::NodeId;

use super::transition::SyncMode;
use super::{Cluster, Observer};
use crate::any::{AnyConfig, Implementation, Nodes, implementation};
use crate::explored::Explored;

/// How a cluster starts.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The protocol that its nodes run.
    pub protocol: &'static dyn Implementation,
    /// When writes reach the disk.
    pub sync: SyncMode,
    /// The nodes' configuration.
    pub config: AnyConfig,
    /// What is on the disks, by node. The disks of nodes beyond this list are empty.
    disks: Vec<Json>,
    /// The seed of the nodes' random numbers, if they may draw any.
    seed: Option<u64>,
    /// True if the nodes check their step rules.
    checks_rules: bool,
    /// The ids of the properties that are off.
    disabled: Vec<String>,
}

/// A setup, as a trace stores it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TraceSetup<C> {
    sync: SyncMode,
    config: C,
    #[serde(default = "Vec::new", skip_serializing_if = "Vec::is_empty")]
    disks: Vec<Json>,
    #[serde(default = "Vec::new", skip_serializing_if = "Vec::is_empty")]
    disabled: Vec<String>,
}

impl Setup {
    /// Returns the setup of a cluster with empty disks.
    pub fn fresh(protocol: &'static dyn Implementation, config: AnyConfig, sync: SyncMode) -> Self {
        Self {
            protocol,
            sync,
            config,
            disks: Vec::new(),
            seed: None,
            checks_rules: true,
            disabled: Vec::new(),
        }
    }

    /// Lets the nodes draw random numbers and look at their clocks, as in the run of a seed.
    #[must_use]
    pub fn seeded(self, seed: Option<u64>) -> Self {
        Self { seed, ..self }
    }

    /// Turns [step rules](crate::rules) on or off. They are on by default, and wasted in a run without properties.
    #[must_use]
    pub fn with_rules(self, checks_rules: bool) -> Self {
        Self {
            checks_rules,
            ..self
        }
    }

    /// Turns the properties with these ids off, for everything that replays a trace of this cluster.
    #[must_use]
    pub fn without_properties(self, disabled: Vec<String>) -> Self {
        Self { disabled, ..self }
    }

    /// Returns whether the property with this id is on.
    pub fn checks(&self, property: &str) -> bool {
        self.disabled.iter().all(|id| id != property)
    }

    /// Returns the setup of a cluster with empty disks, for a certain type of nodes.
    pub fn of<N: Explored>(config: N::Config, sync: SyncMode) -> Self {
        Self::fresh(implementation::<N>(), AnyConfig::new(config), sync)
    }

    /// Reads the setup of a trace.
    ///
    /// # Errors
    /// If the JSON is not a setup of this protocol.
    pub fn from_json(
        protocol: &'static dyn Implementation,
        json: Json,
    ) -> Result<Self, serde_json::Error> {
        let written: TraceSetup<Json> = serde_json::from_value(json)?;
        let setup = Self {
            protocol,
            sync: written.sync,
            config: protocol.read_config(written.config)?,
            disks: written.disks,
            seed: None,
            checks_rules: true,
            disabled: written.disabled,
        };
        setup.read_nodes()?;
        Ok(setup)
    }

    /// Returns the setup as a trace stores it.
    ///
    /// # Errors
    /// If the configuration cannot be written as JSON.
    pub fn to_json(&self) -> Result<Json, serde_json::Error> {
        serde_json::to_value(TraceSetup {
            sync: self.sync,
            config: &self.config,
            disks: self.disks.clone(),
            disabled: self.disabled.clone(),
        })
    }

    /// Fills a node's disk as these words describe. Returns false if the words make no sense.
    pub fn describe_disk(&mut self, node: NodeId, words: &str) -> bool {
        let Some(disk) = self.protocol.disk(words) else {
            return false;
        };
        if self.disks.is_empty() {
            let empty = self.protocol.node(node, &self.config, None);
            let Ok(empty) = empty.and_then(|node| node.durable()) else {
                return false;
            };
            self.disks = vec![empty; self.config.nodes()];
        }
        self.disks[node.index()] = disk;
        true
    }

    /// Returns whether some disk is not empty.
    pub fn has_disks(&self) -> bool {
        !self.disks.is_empty()
    }

    fn read_nodes(&self) -> Result<Nodes, serde_json::Error> {
        let disks = self.disks.iter().map(Some).chain(std::iter::repeat(None));
        let nodes = NodeId::all(self.config.nodes()).zip(disks);
        let nodes = nodes.map(|(node, disk)| {
            let mut node = self.protocol.node(node, &self.config, disk)?;
            if let Some(seed) = self.seed {
                node.set_seed(seed);
            }
            if !self.checks_rules {
                node.skip_rules();
            }
            Ok(node)
        });
        nodes.collect::<Result<_, _>>().map(Nodes)
    }

    /// Makes the nodes without starting them.
    ///
    /// # Panics
    /// Never: the contents of the disks were checked before.
    pub fn nodes(&self) -> Nodes {
        self.read_nodes().expect("the disks were read before")
    }

    /// Starts all nodes from their disks, in order.
    pub fn start(&self, observer: &mut dyn Observer) -> Cluster {
        Cluster::new(self, observer)
    }
}
