//! How each protocol is run, including the protocols that other crates register.

use std::any::TypeId;
use std::sync::{Mutex, PoisonError};
use std::{fmt, iter};

use tribunal_checkers::properties::{self, PropertyInfo};
use tribunal_engine::judge::RunResult;
use tribunal_engine::plan::nemesis::MissingCapability;
use tribunal_histories::{Additions, Value};
use tribunal_protocols::any::{AnyConfig, AnyDatum, Implementation, implementation, renamed};
use tribunal_protocols::explored::{Explored, SearchPreset};
use tribunal_protocols::registry::{self, Protocol};

use crate::plan::Plan;
use crate::run;

/// How a protocol is run.
#[derive(Clone, Copy, Debug)]
pub struct Runner {
    /// Its name.
    pub name: &'static str,
    /// The workloads that it serves, the default one first.
    pub workloads: &'static [&'static str],
    /// Whether it runs in steps, or only as a whole.
    pub execution: Execution,
}

/// Whether a protocol runs in steps, or only as a whole.
#[derive(Clone, Copy, Debug)]
pub enum Execution {
    /// In steps: by the simulator, in a `Cluster`, or as processes.
    Steps(&'static dyn Implementation),
    /// As a whole, from a seed.
    Seeds(&'static dyn SeededSystem),
}

/// A system that can only be run as a whole, from a seed.
pub trait SeededSystem: Sync + fmt::Debug {
    /// Returns whether a plan can be run.
    ///
    /// # Errors
    /// If a field that is [set](Plan::set) is wrong, or the system does not support the workload or a fault.
    fn check(&self, plan: &Plan) -> Result<(), PlanError>;

    /// Runs a seed. With `record`, the outcome has a trace, which can be read and compared.
    fn run(&self, plan: &Plan, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult;
}

/// An operation needs steps, and this protocol has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("runs of {0} have no steps to replay; run the seed again instead")]
pub struct NoSteps(pub &'static str);

/// Some seeds draw quorums that need every node. A cluster that can do without one shows it within so many seeds.
const SEEDS_WITH_SPARE_NODES: u64 = 20;

/// Why a plan cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// The configuration has no such field, or the field cannot have this value.
    #[error("invalid configuration for {protocol}: {source}")]
    Field {
        /// The protocol.
        protocol: &'static str,
        /// What is wrong with it.
        source: serde_json::Error,
    },
    /// A cluster with this configuration cannot be correct.
    #[error("{0} cannot work with this configuration: {1}")]
    Objection(&'static str, String),
    /// The protocol does not have the operations of the workload.
    #[error("{protocol} does not support the workload `{workload}`; it supports: {}", served.join(", "))]
    Workload {
        /// The protocol.
        protocol: &'static str,
        /// The workload.
        workload: &'static str,
        /// The workloads that it serves.
        served: &'static [&'static str],
    },
    /// The other nodes need not answer while one is down.
    #[error(
        "`--stay-down` tests nothing here: {nodes} nodes of {protocol} need not answer the workload `{workload}` while \
         one of them is down"
    )]
    StayDown {
        /// The protocol.
        protocol: &'static str,
        /// The number of nodes.
        nodes: usize,
        /// The workload.
        workload: &'static str,
    },
    /// The protocol has no steps.
    #[error(transparent)]
    NoSteps(#[from] NoSteps),
    /// The cluster does not support a fault.
    #[error(transparent)]
    Nemesis(#[from] MissingCapability),
}

impl Runner {
    /// Returns the runner of a protocol that runs in steps.
    pub fn of(protocol: &'static dyn Implementation) -> Self {
        Self {
            name: protocol.name(),
            workloads: protocol.workloads(),
            execution: Execution::Steps(protocol),
        }
    }

    /// Returns the protocol, if it runs in steps.
    pub fn protocol(&self) -> Option<&'static dyn Implementation> {
        match self.execution {
            Execution::Steps(protocol) => Some(protocol),
            Execution::Seeds(_) => None,
        }
    }

    /// Returns the protocol, for operations that need steps.
    pub fn stepped(&self) -> Result<&'static dyn Implementation, NoSteps> {
        self.protocol().ok_or(NoSteps(self.name))
    }

    /// Returns the small searches that cover what the protocol does.
    pub fn quick(&self) -> &'static [SearchPreset] {
        self.protocol().map_or(&[], |protocol| protocol.quick())
    }

    /// Returns the recommended searches, the default one first.
    pub fn grid(&self) -> &'static [SearchPreset] {
        self.protocol().map_or(&[], |protocol| protocol.grid())
    }

    /// Returns whether a plan can be simulated.
    ///
    /// # Errors
    /// If a field that is [set](Plan::set) is wrong, or the protocol does not support the workload or a fault.
    pub fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        match self.execution {
            Execution::Steps(protocol) => {
                self.check_cluster(protocol, plan)?;
                plan.nemesis(protocol, 0)?;
                Ok(())
            }
            Execution::Seeds(system) => system.check(plan),
        }
    }

    /// Returns whether the cluster of a plan can have its configuration and serves the workload, whatever runs it.
    pub fn check_cluster(
        &self,
        protocol: &dyn Implementation,
        plan: &Plan,
    ) -> Result<(), PlanError> {
        let config = plan.with_set_fields(protocol.config(plan.nodes));
        let config = config.map_err(|source| PlanError::Field {
            protocol: self.name,
            source,
        })?;
        // If a configuration loses data by design, that would be reported as a bug. With planted bugs, it is allowed.
        if let Some(why) = objection(protocol, plan, &config).filter(|_| plan.bugs.is_empty()) {
            return Err(PlanError::Objection(self.name, why));
        }

        if !self.workloads.contains(&plan.workload.name) {
            return Err(PlanError::Workload {
                protocol: self.name,
                workload: plan.workload.name,
                served: self.workloads,
            });
        }
        if plan.stay_down && !can_stay_down(protocol, plan) {
            return Err(PlanError::StayDown {
                protocol: self.name,
                nodes: plan.nodes,
                workload: plan.workload.name,
            });
        }
        Ok(())
    }

    /// Runs a seed. With `record`, the outcome has a trace.
    pub fn run(&self, plan: &Plan, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        match self.execution {
            Execution::Steps(protocol) => {
                run::run(protocol, plan, seed, record, &mut None, stop).outcomes
            }
            Execution::Seeds(system) => system.run(plan, seed, record, stop),
        }
    }
}

/// Returns why even a correct protocol would fail a plan with this configuration.
fn objection(protocol: &dyn Implementation, plan: &Plan, config: &AnyConfig) -> Option<String> {
    if plan.workload.changes_members {
        let needed = serde_json::json!(config.withstanding_removed_nodes());
        let actual = serde_json::json!(config);
        let mut names = plan.set.iter().map(|(name, _)| name);
        if let Some(name) = names.find(|name| actual[name] != needed[name]) {
            let value = &needed[name];
            return Some(format!(
                "removed nodes would disrupt the cluster; set `{name}` to {value}, or choose another workload"
            ));
        }
    }

    protocol.objection_to_runs(config)
}

/// Returns a request with which the runs of a plan end.
pub(crate) fn final_read(protocol: &dyn Implementation, plan: &Plan) -> Option<AnyDatum> {
    let keys = (plan.workload.keys)(&plan.workload_options());
    let key = keys.first().cloned().unwrap_or_default();
    protocol.request_for(plan.workload.final_read, &key, &Value::Nil)
}

/// Returns whether nodes can [stay down](Plan::stay_down) while the others must answer this workload.
fn can_stay_down(protocol: &dyn Implementation, plan: &Plan) -> bool {
    // Every node is asked what it knows, so all have to be there.
    if final_read(protocol, plan).is_none_or(|read| protocol.is_local(&read)) {
        return false;
    }

    // Members that were removed are down, too, and the others may need everyone who is left.
    let has_spare_nodes = |seed| !plan.nodes_that_stay_down(protocol, seed).is_empty();
    !plan.workload.changes_members && (0..SEEDS_WITH_SPARE_NODES).any(has_spare_nodes)
}

/// A protocol of another crate, with everything that is needed to run it.
#[derive(Clone, Copy, Debug)]
pub struct Registration {
    /// Its description: name, planted bugs and probes.
    pub protocol: &'static Protocol,
    /// How it is run.
    pub runner: Runner,
    /// The cluster properties that must hold.
    pub properties: &'static [&'static PropertyInfo],
}

/// The runners of protocols of other crates.
static REGISTERED: Additions<Runner> = Additions::new();

/// Locked from the moment when a name is found to be free until it is taken. It has the names of the protocols that
/// belong to a single test.
static REGISTERING: Mutex<Vec<&str>> = Mutex::new(Vec::new());

/// Registers protocols of another crate, so that the command line offers them like our own. If a name is already taken,
/// the first protocol keeps it.
///
/// # Panics
/// If a runner and its protocol have different names.
pub fn register(protocols: &[Registration]) {
    let _alone = REGISTERING.lock().unwrap_or_else(PoisonError::into_inner);
    for one in protocols {
        let name = one.protocol.name;
        assert_eq!(one.runner.name, name, "one name");
        if Protocol::named(name).is_none() {
            add(one);
        }
    }
}

fn add(one: &Registration) {
    REGISTERED.add([one.runner]);
    properties::register(vec![(one.protocol.name, one.properties)]);
    registry::register(vec![one.protocol]);
}

/// Finds the protocol with this type of nodes, or registers it with these properties. If another type has the same
/// name, the protocol gets a longer one: the second of two actors called `store` becomes `store (my_crate::Second)`.
pub(crate) fn protocol_of<N: Explored>(
    type_name: &str,
    properties: &'static [&'static PropertyInfo],
) -> &'static Protocol {
    // Tests run in parallel. If two of them test the same actor, both must get the same protocol.
    let private = REGISTERING.lock().unwrap_or_else(PoisonError::into_inner);
    let has_nodes = |protocol: &&Protocol| {
        let implementation = known(protocol).and_then(|runner| runner.protocol());
        implementation.is_some_and(|known| known.node_type() == TypeId::of::<N>())
    };
    let mut shared = registry::protocols().filter(|protocol| !private.contains(&protocol.name));
    shared
        .find(has_nodes)
        .unwrap_or_else(|| add_nodes::<N>(type_name, properties))
}

/// Registers a protocol with properties that other tests of the same nodes do not get.
pub(crate) fn private_protocol_of<N: Explored>(
    type_name: &str,
    properties: &'static [&'static PropertyInfo],
) -> &'static Protocol {
    let mut private = REGISTERING.lock().unwrap_or_else(PoisonError::into_inner);
    let protocol = add_nodes::<N>(type_name, properties);
    private.push(protocol.name);
    protocol
}

fn add_nodes<N: Explored>(
    type_name: &str,
    properties: &'static [&'static PropertyInfo],
) -> &'static Protocol {
    let implementation = match Protocol::named(N::NAME) {
        None => implementation::<N>(),
        Some(_) => renamed::<N>(free_name(N::NAME, type_name)),
    };

    // Protocols are used by reference everywhere. There are only as many as actors in a program, so leaking them is
    // fine.
    let protocol = Box::leak(Box::new(Protocol {
        name: implementation.name(),
        about: "",
        bugs: &[],
        probes: &[],
    }));
    add(&Registration {
        protocol,
        runner: Runner::of(implementation),
        properties,
    });
    protocol
}

/// Returns a free name for a type whose own name is taken.
fn free_name(taken: &str, type_name: &str) -> String {
    let long = format!("{taken} ({type_name})");
    // Types that are defined in different blocks of a function have the same path.
    let numbered = (2..).map(|number| format!("{long} {number}"));
    let mut names = iter::once(long.clone()).chain(numbered);
    let free = names.find(|name| Protocol::named(name).is_none());
    free.expect("there are more numbers than protocols")
}

/// Finds the runner of a protocol.
fn known(protocol: &Protocol) -> Option<Runner> {
    let own = registry::implementation_of(protocol.name).map(Runner::of);
    let mut registered = REGISTERED.all().into_iter();
    own.or_else(|| registered.find(|runner| runner.name == protocol.name))
}

/// Returns the runner of a protocol of the registry.
///
/// # Panics
/// If a protocol was added only to the registry, and not with [`register`].
pub fn runner(protocol: &Protocol) -> Runner {
    known(protocol).expect("every protocol has a runner")
}

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::workload::Entry;
    use tribunal_protocols::registry::PROTOCOLS;

    use super::*;

    #[test]
    fn every_protocol_serves_workloads_that_there_are() {
        for protocol in PROTOCOLS {
            let workloads = runner(protocol).workloads;
            let are_known = workloads.iter().all(|name| Entry::find(name).is_ok());
            assert!(are_known && !workloads.is_empty(), "{}", protocol.name);
        }
    }
}
