//! A protocol of your own in a `#[test]` of your own.
//!
//! ```
//! use std::time::Duration;
//!
//! use tribunal_simulator::actor::{Actor, Context, Event};
//! use tribunal_simulator::state_machine::StateMachine;
//!
//! /// The first node has the objects; the others send clients there.
//! #[derive(Debug)]
//! struct Central(StateMachine);
//!
//! impl Actor for Central {
//!     const NAME: &'static str = "central";
//!     type Message = ();
//!     type Timer = ();
//!     type Disk = StateMachine;
//!
//!     fn start(context: &mut Context<'_, Self>) -> Self {
//!         Self(context.disk().clone())
//!     }
//!
//!     fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
//!         let Event::Request(request) = event else { return };
//!         let first = context.nodes().next();
//!         if first != Some(context.me()) {
//!             return context.redirect(request, first);
//!         }
//!         let output = self.0.apply(request.client, request.sequence, request.command);
//!         context.save(self.0.clone());
//!         if let Some(output) = output {
//!             context.reply(request, output);
//!         }
//!     }
//! }
//!
//! tribunal_simulator::simulate::<Central>().nodes(3).seeds(0..20).assert_valid();
//! ```
//!
//! Each seed is a run of a simulated cluster. Clients carry out the workload while nodes crash, disks are slow and the
//! network is cut, and their history must be linearizable. If a seed fails, its run is shrunk, and the test prints the
//! steps that are left.

#[cfg(test)]
mod agreement_tests;
#[cfg_attr(
    not(madsim),
    allow(dead_code, reason = "without madsim no asynchronous code is run")
)]
pub mod asynchronous;
#[cfg(test)]
mod clock_tests;
mod explored;
mod faults;
mod files;
#[cfg(test)]
mod node_tests;
mod outcome;
#[cfg(feature = "html")]
mod page;
mod properties;
pub mod regressions;
pub mod seeds;
mod service;
#[cfg(test)]
mod service_tests;
mod test_run;
#[cfg(test)]
mod tests;
mod watchdog;

use std::any::{TypeId, type_name};
use std::ops::RangeBounds;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use tribunal_checkers::properties::{PropertyInfo, common};
use tribunal_engine::plan::workload;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::Logs;
use tribunal_protocols::actor::interface::{Commands, RecalledWith, Settings};
use tribunal_protocols::actor::{Actor, Running};
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::quorum::NODES_MAX;

use crate::calls::Calls;
use crate::plan::Plan;
use crate::runner::{private_protocol_of, protocol_of, runner};
use crate::runtime::sim;
use seeds::Seeds;
use test_run::TestRun;

pub use explored::{Explore, Grain, Operations, Visited, explore, explore_opaque};
pub use faults::{Faults, SelectFaults};
pub use outcome::{Covered, Failure, Reason};
#[cfg(feature = "html")]
pub use page::page_of;
pub use service::{Call, Service, explore_service, simulate_service};
pub use tribunal_engine::run::coverage::Topic;
pub use tribunal_exploration::{Asked, Fairness, Reductions, Strategy};

/// The steps that the shrinking of a failure may take.
const SHRINK_STEPS: u64 = 1_000_000;

/// A simulation that has not started yet. Its methods change the defaults.
#[derive(Clone, Debug)]
pub struct Simulate {
    plan: Plan,
    seeds: Seeds,
    /// True if the test has chosen a workload, so that the history is judged in any case.
    has_workload: bool,
    /// The simulated actor. `None` for a protocol that is a `Node`.
    actor: Option<TypeId>,
    /// The type of a condition that is about another actor, and so would see no node.
    wrong_actor: Option<&'static str>,
    /// Where the files of a failure are written.
    trace_dir: Option<PathBuf>,
    accepted: Vec<Topic>,
}

/// Simulates clusters of your own protocol. By default: five nodes, the workload `register`, all faults and a hundred
/// seeds.
pub fn simulate<A: Actor>() -> Simulate {
    let properties = const { &properties::of::<A>() };
    let protocol = protocol_of::<RecalledWith<A, Commands<Settings>>>(type_name::<A>(), properties);
    Simulate::of_actor(protocol.name, TypeId::of::<A>())
}

/// Simulates a protocol that is a [`Node`](tribunal_protocols::Node). Besides the clients' history, it checks the
/// [`common`] properties on whatever the nodes show: leaders, committed entries, states and step rules.
pub fn simulate_nodes<N: Explored>() -> Simulate {
    Simulate::named(protocol_of::<N>(type_name::<N>(), common::PROPERTIES).name)
}

/// Like [`simulate_nodes`], but checks these cluster properties instead of the common ones.
pub fn simulate_nodes_with<N: Explored>(properties: &[&'static PropertyInfo]) -> Simulate {
    Simulate::named(private_protocol_of::<N>(type_name::<N>(), properties.to_vec().leak()).name)
}

impl Simulate {
    fn named(protocol: &str) -> Self {
        Self {
            plan: Plan::named(protocol, "register"),
            seeds: Seeds::default(),
            has_workload: false,
            actor: None,
            wrong_actor: None,
            trace_dir: None,
            accepted: Vec::new(),
        }
    }

    fn of_actor(protocol: &str, actor: TypeId) -> Self {
        Self {
            actor: Some(actor),
            ..Self::named(protocol)
        }
    }

    fn with_calls(mut self, calls: Calls) -> Self {
        self.plan.workload = Box::leak(Box::new(calls.entry()));
        self.plan.conditions.calls = Some(calls);
        self.has_workload = true;
        self
    }

    /// Remembers if a condition is about another actor than the simulated one.
    fn require_actor<A: Actor>(&mut self) {
        if self.actor.is_some_and(|actor| actor != TypeId::of::<A>()) {
            self.wrong_actor = Some(type_name::<A>());
        }
    }

    /// Sets the number of nodes of the cluster.
    #[must_use]
    pub fn nodes(mut self, nodes: usize) -> Self {
        self.plan.nodes = nodes;
        self
    }

    /// Sets what clients do: `register`, `kv` or `append`. `tribunal list workloads` describes them.
    ///
    /// # Panics
    /// If there is no such workload.
    #[must_use]
    pub fn workload(mut self, name: &str) -> Self {
        self.plan.workload =
            workload::Entry::find(name).unwrap_or_else(|unknown| panic!("{unknown}"));
        self.has_workload = true;
        self
    }

    /// Sets the number of concurrent clients.
    #[must_use]
    pub fn clients(mut self, clients: usize) -> Self {
        self.plan.options.concurrency = clients;
        self
    }

    /// Sets how many operations clients begin in a run, not counting the final reads: at most 100,000. A run of up to
    /// 150, the default, may end earlier.
    #[must_use]
    pub fn operations(mut self, operations: usize) -> Self {
        self.plan.options.operations = operations;
        self
    }

    /// Sets the faults: [`Faults`], or a text as `--faults` takes it: `swarm`, `all`, `none`, or families like
    /// `partition,kill`.
    ///
    /// # Panics
    /// If there is no such family.
    #[must_use]
    pub fn faults(mut self, faults: impl SelectFaults) -> Self {
        self.plan.nemesis = faults.selection();
        self
    }

    /// Demands that something becomes true when all faults have ended: all replicas are equal, say. An error says what
    /// is missing, as a clause: "n1 and n3 differ". Several conditions must all hold at the same time.
    ///
    /// It is for protocols that promise no order, such as gossip and CRDTs. The clients' history is judged too only if
    /// the test sets a [workload](Self::workload). Otherwise clients write to a register, an actor may take each write
    /// for an update, and the answers do not matter.
    #[must_use]
    pub fn eventually<A: Actor>(
        mut self,
        holds: impl Fn(&Running<'_, A>) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        let condition = move |logs: &dyn Logs| holds(&Running::of(logs));
        self.plan.conditions.eventually.push(Arc::new(condition));
        self.require_actor::<A>();
        self
    }

    /// Demands that something was true at some moment of some run: "a follower caught up from a snapshot". If it never
    /// was, the answer is Unknown and names it, because the runs did not test that part of the protocol.
    #[must_use]
    pub fn sometimes<A: Actor>(
        mut self,
        name: &str,
        holds: impl Fn(&Running<'_, A>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let condition = move |logs: &dyn Logs| {
            if holds(&Running::of(logs)) {
                Ok(())
            } else {
                Err(String::new())
            }
        };
        // Probes are known by names that live as long as the program. A test has few of them.
        let name = String::leak(name.to_owned());
        let sometimes = &mut self.plan.conditions.sometimes;
        sometimes.push((name, Arc::new(condition)));
        self.require_actor::<A>();
        self
    }

    /// Sets the seeds, each of which is one run. The default is `0..100`. A range without an end needs a
    /// [budget](Self::budget). `TRIBUNAL_SEED` and `TRIBUNAL_SEEDS` override this.
    #[must_use]
    pub fn seeds(mut self, seeds: impl RangeBounds<u64>) -> Self {
        self.seeds.set(&seeds);
        self
    }

    /// Runs one seed after another for this much wall time. `TRIBUNAL_BUDGET` overrides this.
    #[must_use]
    pub fn budget(mut self, budget: Duration) -> Self {
        self.seeds.budget = Some(budget);
        self
    }

    /// Sets the configuration that each actor gets from [`Context::config`](crate::actor::Context::config).
    ///
    /// # Panics
    /// If it cannot be written as JSON.
    #[must_use]
    pub fn config(mut self, config: impl Serialize) -> Self {
        self.plan.set.push(config_field(&config));
        self
    }

    /// Sets how long a healthy cluster may take to answer. After that time, a client asks another node. The pace of
    /// faults and operations follows from it. When all faults have ended, the cluster must answer within twenty times
    /// as long.
    ///
    /// The default is 300 ms. If a cluster needs more than five times that after its start, or with one node down, the
    /// time that it needs is measured and used.
    #[must_use]
    pub fn patience(mut self, patience: Duration) -> Self {
        let us = u64::try_from(patience.as_micros()).unwrap_or(u64::MAX);
        self.plan.patience_us = Some(us.max(1));
        self
    }

    /// Sets a field of the protocol's configuration to a value, written as JSON.
    #[must_use]
    pub fn set(mut self, field: &str, value: &str) -> Self {
        self.plan.set.push((field.to_owned(), value.to_owned()));
        self
    }

    /// Passes even if the runs did not test these topics, as `--accept-untested` does.
    #[must_use]
    pub fn accept_untested(mut self, topics: impl IntoIterator<Item = Topic>) -> Self {
        self.accepted.extend(topics);
        self
    }

    /// Runs all seeds, and returns what they covered.
    ///
    /// # Errors
    /// If a run fails: its shrunk steps, and what is wrong with them. If the runs prove nothing: the reason.
    pub fn run(self) -> Result<Covered, Failure> {
        self.run_seeds(&self.seeds.resolve()?, None)
    }

    fn run_seeds(
        &self,
        seeds: &Seeds,
        stored: Option<&regressions::Regressions>,
    ) -> Result<Covered, Failure> {
        let mut plan = self.plan.clone();
        check(&plan)?;
        if let Some(actor) = self.wrong_actor {
            let why = format!("a condition is about `{actor}`, which is not the simulated actor");
            return Err(Failure::refused(why));
        }

        let conditions = &mut plan.conditions;
        conditions.replaces_history = !conditions.eventually.is_empty() && !self.has_workload;
        // An update after the faults could bring replicas together that would never have agreed by themselves.
        conditions.ends_with_updates = self.actor.is_some() && conditions.eventually.is_empty();
        conditions.shrink_work = Some(SHRINK_STEPS);
        // An actor has no configuration that states its patience.
        if self.actor.is_some() && plan.patience_us.is_none() && !conditions.replaces_history {
            let measured = plan.clone();
            plan.patience_us = test_run::unless_stuck(move |_| patience_us(&measured))?;
        }

        let what = format!(
            "{}, {}",
            plan.protocol.name,
            counted(plan.nodes as u64, "node")
        );
        let test = TestRun {
            subject: Arc::new(plan),
            what: &what,
            trace_dir: self.trace_dir.as_deref(),
            accepted: &self.accepted,
        };
        let conclusion = test.run(seeds, stored)?;
        Ok(Covered { conclusion, what })
    }

    /// Runs all seeds, and panics if one fails. That seed is added to `tribunal-regressions.txt`, and runs first from then
    /// on.
    ///
    /// # Panics
    /// If a run is not valid, or the runs prove nothing. The message has the shrunk steps.
    #[track_caller]
    pub fn assert_valid(self) {
        regressions::assert_valid(&self.seeds, &|seeds, stored| {
            self.run_seeds(seeds, stored).map(drop)
        });
    }
}

/// Returns the field of a cluster's settings that holds an actor's configuration.
fn config_field(config: &impl Serialize) -> (String, String) {
    let json = serde_json::to_string(config);
    let json = json.unwrap_or_else(|error| panic!("cannot store the configuration: {error}"));
    let quoted = serde_json::Value::String(json).to_string();
    (Settings::ACTOR.to_owned(), quoted)
}

/// Returns whether a plan can be run.
fn check(plan: &Plan) -> Result<(), Failure> {
    if !(1..=NODES_MAX).contains(&plan.nodes) {
        let nodes = plan.nodes;
        return Err(Failure::refused(format!(
            "a simulated cluster has 1 to {NODES_MAX} nodes, not {nodes}"
        )));
    }
    if plan.options.concurrency == 0 {
        return Err(Failure::refused("a test needs at least one client"));
    }
    let (operations, most) = (plan.options.operations, workload::Options::SIMULATED_MAX);
    if operations > most {
        return Err(Failure::refused(format!(
            "a simulated run has at most {most} operations, not {operations}"
        )));
    }
    let checked = runner(plan.protocol).check(plan);
    checked.map_err(|error| Failure::refused(error.to_string()))
}

/// Measures the patience that a protocol needs, if the usual one is not enough.
fn patience_us(plan: &Plan) -> Option<u64> {
    let protocol = runner(plan.protocol).protocol()?;
    let config = plan.configuration(protocol, 0).ok()?;
    // The measurement must not include the longer pauses that many clients make.
    let mut with_one_client = plan.clone();
    with_one_client.options.concurrency = 1;
    let settings = with_one_client.settings(0, config.patience_us());
    let setup = Setup::fresh(protocol, config, SyncMode::Explicit);
    let options = plan.workload_options();
    let operations = match &plan.conditions.calls {
        Some(calls) => calls.in_run(Some(0)).operations(),
        None => (plan.workload.operations)(&options),
    };

    let longest_us = sim::longest_wait_us(&setup, settings, operations, options.concurrency)?;
    (longest_us > settings.operation_timeout_us).then_some(longest_us)
}
