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
mod explored_outcome;
#[cfg(test)]
mod explored_tests;
mod explored_watch;
mod faults;
mod files;
mod outcome;
mod page;
mod properties;
mod test_run;
#[cfg(test)]
mod tests;

use std::any::{TypeId, type_name};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tribunal_engine::quantity::counted;
use tribunal_engine::workload;
use tribunal_histories::Logs;
use tribunal_protocols::actor::{Actor, Recalled, Running};
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::quorum::NODES_MAX;

use crate::compat::conclusion::Conclusion;
use crate::plan::Plan;
use crate::runner::{protocol_of, runner};
use crate::runtime::sim;
use test_run::TestRun;

pub use explored::{Explore, Operations, explore, explore_opaque};
pub use explored_outcome::Visited;
pub use faults::{Faults, SelectFaults};
pub use outcome::{Covered, Failure, Reason};
pub use page::page_of;
pub use tribunal_exploration::Asked;

/// A simulation that has not started yet. Its methods change the defaults.
#[derive(Clone, Debug)]
pub struct Simulate {
    plan: Plan,
    seeds: Range<u64>,
    /// True if the patience has to be measured, because the protocol has no configuration that states it.
    has_unknown_patience: bool,
    /// True if the test has chosen a workload, so that the history is judged in any case.
    has_workload: bool,
    /// The simulated actor. `None` for a protocol that is a `Node`.
    actor: Option<TypeId>,
    /// The type of a condition that is about another actor, and so would see no node.
    wrong_actor: Option<&'static str>,
    /// Where the files of a failure are written.
    trace_dir: Option<PathBuf>,
}

/// Simulates clusters of your own protocol. By default: five nodes, the workload `register`, all faults and a hundred
/// seeds.
pub fn simulate<A: Actor>() -> Simulate {
    let protocol = protocol_of::<Recalled<A>>(type_name::<A>(), const { &properties::of::<A>() });
    Simulate {
        has_unknown_patience: true,
        actor: Some(TypeId::of::<A>()),
        ..Simulate::named(protocol.name)
    }
}

/// Simulates a protocol that is a [`Node`](tribunal_protocols::Node).
pub fn simulate_nodes<N: Explored>() -> Simulate {
    Simulate::named(protocol_of::<N>(type_name::<N>(), &[]).name)
}

impl Simulate {
    fn named(protocol: &str) -> Self {
        Self {
            plan: Plan::named(protocol, "register"),
            seeds: 0..100,
            has_unknown_patience: false,
            has_workload: false,
            actor: None,
            wrong_actor: None,
            trace_dir: None,
        }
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

    /// Sets how many operations clients begin in a run at most, not counting the final reads.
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

    /// Sets the seeds. Each seed is one run.
    #[must_use]
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = seeds;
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

    /// Runs all seeds, and returns what they covered.
    ///
    /// # Errors
    /// If a run fails: its shrunk steps, and what is wrong with them. If the runs prove nothing: the reason.
    pub fn run(self) -> Result<Covered, Failure> {
        let Self {
            mut plan,
            seeds,
            has_unknown_patience,
            has_workload,
            actor: _,
            wrong_actor,
            trace_dir,
        } = self;
        check(&plan)?;
        if let Some(actor) = wrong_actor {
            let why = format!("a condition is about `{actor}`, which is not the simulated actor");
            return Err(Failure::new(Reason::Refused, why));
        }

        let conditions = &mut plan.conditions;
        conditions.replaces_history = !conditions.eventually.is_empty() && !has_workload;
        if has_unknown_patience && plan.patience_us.is_none() && !conditions.replaces_history {
            plan.patience_us = patience_us(&plan);
        }

        let what = format!(
            "{}, {}",
            plan.protocol.name,
            counted(plan.nodes as u64, "node")
        );
        let test = TestRun {
            subject: &plan,
            what: &what,
            trace_dir: trace_dir.as_deref(),
        };
        let conclusion = test.run(seeds)?;
        Ok(Covered(Conclusion::wrap(conclusion, what)))
    }

    /// Runs all seeds, and panics if one fails.
    ///
    /// # Panics
    /// If a run is not valid, or the runs prove nothing. The message has the shrunk steps.
    #[track_caller]
    pub fn assert_valid(self) {
        if let Err(story) = self.run() {
            panic!("{story}");
        }
    }
}

/// Returns whether a plan can be run.
fn check(plan: &Plan) -> Result<(), Failure> {
    let refused = |why: String| Failure::new(Reason::Refused, why);
    if !(1..=NODES_MAX).contains(&plan.nodes) {
        let nodes = plan.nodes;
        return Err(refused(format!(
            "a simulated cluster has 1 to {NODES_MAX} nodes, not {nodes}"
        )));
    }
    if plan.options.concurrency == 0 {
        return Err(refused("a test needs at least one client".to_owned()));
    }
    let checked = runner(plan.protocol).check(plan);
    checked.map_err(|error| refused(error.to_string()))
}

/// Measures the patience that a protocol needs, if the usual one is not enough.
fn patience_us(plan: &Plan) -> Option<u64> {
    let protocol = runner(plan.protocol).protocol()?;
    let config = plan.configuration(protocol, 0).ok()?;
    let settings = plan.settings(0, config.patience_us());
    let setup = Setup::fresh(protocol, config, SyncMode::Explicit);
    let options = plan.workload_options();
    let operations = (plan.workload.operations)(&options);

    let longest_us = sim::longest_wait_us(&setup, settings, operations, options.concurrency)?;
    (longest_us > settings.operation_timeout_us).then_some(longest_us)
}
