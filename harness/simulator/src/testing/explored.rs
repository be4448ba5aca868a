//! Model-checks a small cluster of an actor in a `#[test]`.
//!
//! ```
//! use tribunal_simulator::actor::{Actor, Context, Event};
//! use tribunal_simulator::state_machine::StateMachine;
//!
//! /// The first node has the objects; the others send clients there.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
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
//! let explored = tribunal_simulator::explore::<Central>()
//!     .nodes(2)
//!     .client("write x 1; read x")
//!     .client("write x 2")
//!     .crashes(1)
//!     .run()?;
//! assert!(explored.states() > 50);
//! # Ok::<(), tribunal_simulator::testing::Failure>(())
//! ```

use std::any::type_name;
use std::hash::Hash;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use serde::Serialize;
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::machine::{Cgroup, resident_bytes};
use tribunal_engine::util::quantity::size;
use tribunal_exploration::{
    Asked, Budget, Fairness, Goal, KINDS_MAX, Limits, Reductions, SearchOptions, Strategy, Timeouts,
};
use tribunal_histories::Logs;
use tribunal_protocols::Bugs;
use tribunal_protocols::actor::interface::{
    Commands, ComparedWith, Interface, RecalledWith, Settings,
};
use tribunal_protocols::actor::{Actor, Running, caught};
use tribunal_protocols::any::{Implementation, implementation, renamed};
use tribunal_protocols::cluster::SyncMode;
use tribunal_protocols::explored::Explored;
use tribunal_protocols::quorum::NODES_MAX;
use tribunal_protocols::state_machine::{Command, NotACommand};

use super::explored_outcome::outcome;
use super::seeds::budget_of_environment;
use super::{Failure, Topic, Visited, config_field, properties, watchdog};
use crate::claim::Witness;
use crate::explore::deep::DeepSearch;
use crate::explore::{ExploreRequest, explore_protocol_with};
use crate::runner::protocol_of;

/// The default time limit of a search.
const TIME_MAX: Duration = Duration::from_secs(300);

/// How long after its time limit a search may still be reporting its result. After that, a step counts as endless.
const GRACE: Duration = Duration::from_secs(10);

/// The default memory limit of a search.
const MEMORY_MAX: usize = 4 << 30;

/// The time between two checks of the limits. A search that ends wakes the checking thread.
const TICK: Duration = Duration::from_millis(10);

/// The builder of an exploration. Its methods set the bounds: operations, faults, and limits of the search.
#[derive(Clone, Debug)]
pub struct Explore<A: Actor> {
    protocol: &'static dyn Implementation,
    request: ExploreRequest,
    /// The operations of each client as text, or the reason why they are wrong.
    clients: Option<Vec<Result<Vec<String>, String>>>,
    /// True if clients send the operations of a [`Service`](super::Service).
    is_service: bool,
    /// True if an operation was given that such clients do not send.
    has_other_operations: bool,
    options: SearchOptions,
    deep_states: usize,
    accepted: Vec<Topic>,
    sometimes: Vec<Condition>,
    actor: PhantomData<fn() -> A>,
}

/// A condition that some state must meet.
#[derive(Clone, Debug)]
struct Condition {
    name: String,
    goal: Goal,
    /// The first panic of the user's closure, which ends the search.
    panic: Arc<OnceLock<String>>,
}

/// Explores every run of a small cluster of your protocol. By default: three nodes, one client that writes, one that
/// reads, and two timeouts.
///
/// Equal states of a node are merged. If the actor cannot be compared, see
/// [`explore_opaque`].
pub fn explore<A: Actor + Clone + Eq + Hash>() -> Explore<A> {
    Explore::of::<ComparedWith<A, Commands<Settings>>, Commands<Settings>>()
}

/// Like [`explore`], for an actor that cannot be cloned or compared. States of a node are merged only if their inputs
/// were the same, so there are many more of them.
pub fn explore_opaque<A: Actor>() -> Explore<A> {
    Explore::of::<RecalledWith<A, Commands<Settings>>, Commands<Settings>>()
}

/// The operations of a client, one after another: `write x 1; read x`, or [`Command`]s.
#[derive(Clone, Debug)]
pub struct Operations(Result<Vec<Command>, NotACommand>);

impl From<&String> for Operations {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl From<&str> for Operations {
    fn from(text: &str) -> Self {
        Self(text.split(';').map(str::parse).collect())
    }
}

impl From<Vec<Command>> for Operations {
    fn from(commands: Vec<Command>) -> Self {
        Self(Ok(commands))
    }
}

impl<const COUNT: usize> From<[Command; COUNT]> for Operations {
    fn from(commands: [Command; COUNT]) -> Self {
        Self(Ok(commands.into()))
    }
}

impl<A: Actor> Explore<A> {
    pub(super) fn of<N: Explored, I: Interface<A>>() -> Self {
        // Simulations and explorations of one actor have one name and the same properties.
        let name = type_name::<A>();
        let known = protocol_of::<RecalledWith<A, I>>(name, const { &properties::of::<A>() });
        let protocol = if known.name == N::NAME {
            implementation::<N>()
        } else {
            renamed::<N>(known.name.to_owned())
        };

        let request = ExploreRequest {
            nodes: 3,
            bugs: Bugs::NONE,
            set: Vec::new(),
            sync: SyncMode::Immediate,
            budget: Budget::default(),
            reductions: Reductions::ALL,
            properties: None,
            limits: Limits {
                memory_bytes: Some(Cgroup::current().search_bytes(MEMORY_MAX)),
                time: Some(TIME_MAX),
                ..Limits::default()
            },
            strategy: Strategy::BreadthFirst,
            threads: 1,
        };
        let mut options = SearchOptions::default();
        options.compares_values = true;

        Self {
            protocol,
            request,
            clients: None,
            is_service: I::model().is_some(),
            has_other_operations: false,
            options,
            deep_states: 0,
            accepted: Vec::new(),
            sometimes: Vec::new(),
            actor: PhantomData,
        }
    }

    /// Sets the number of nodes of the cluster.
    #[must_use]
    pub fn nodes(mut self, nodes: usize) -> Self {
        self.request.nodes = nodes;
        self
    }

    /// Adds a client with its operations, one after another: `write x 1; read x`. It may ask any node.
    #[must_use]
    pub fn client(mut self, operations: impl Into<Operations>) -> Self {
        let texts = match operations.into().0 {
            Ok(commands) => Ok(commands.iter().map(Command::to_string).collect()),
            Err(unknown) => Err(unknown.to_string()),
        };
        self.clients.get_or_insert_default().push(texts);
        self.has_other_operations |= self.is_service;
        self
    }

    /// Adds a client of a service, given the names of its operations.
    pub(super) fn named_client(mut self, names: Vec<String>) -> Self {
        self.clients.get_or_insert_default().push(Ok(names));
        self.has_other_operations |= !self.is_service;
        self
    }

    /// Sets the final operation of a service, given its name.
    pub(super) fn named_finally(mut self, name: String) -> Self {
        self.request.budget.finally = Some(name);
        self.has_other_operations |= !self.is_service;
        self
    }

    /// Sets the configuration that each actor gets from [`Context::config`](crate::actor::Context::config).
    ///
    /// # Panics
    /// If it cannot be written as JSON.
    #[must_use]
    pub fn config(mut self, config: impl Serialize) -> Self {
        self.request.set.push(config_field(&config));
        self
    }

    /// Leaves out clients: the protocol is judged by its [invariant](Actor::invariant) and its
    /// [events](crate::actor::Context::emit) alone. With neither, the verdict is unknown.
    #[must_use]
    pub fn without_clients(mut self) -> Self {
        self.clients = Some(Vec::new());
        self
    }

    /// Sets the nodes that clients may send requests to. The default is any node.
    #[must_use]
    pub fn asks(mut self, asked: Asked) -> Self {
        self.request.budget.asked = asked;
        self
    }

    /// Sets how often a client may resend a request, to any node, without waiting for the response.
    #[must_use]
    pub fn retries(mut self, most: u8) -> Self {
        self.request.budget.resends = most;
        self
    }

    /// Sets the number of crashes, between two steps or in the middle of one. Nodes restart at any time after.
    #[must_use]
    pub fn crashes(mut self, most: u8) -> Self {
        self.request.budget.crashes = most;
        self.request.budget.crash_within_steps = most > 0;
        self
    }

    /// Sets how often timers fire, summed over all nodes.
    #[must_use]
    pub fn timeouts(mut self, most: u8) -> Self {
        self.request.budget.timeouts.others = Some(most);
        self
    }

    /// Sets how often this timer fires, summed over all nodes. [`timeouts`](Self::timeouts) bounds the others.
    ///
    /// Timers are identified by the first word of their text, as [`Debug`] writes it.
    #[must_use]
    pub fn timeouts_of(mut self, timer: A::Timer, most: u8) -> Self {
        let text = format!("{timer:?}");
        let kind = text.split_whitespace().next().unwrap_or_default();
        let named = &mut self.request.budget.timeouts.named;
        named.retain(|(known, _)| known != kind);
        named.push((kind.to_owned(), Some(most)));
        self
    }

    /// Sets the number of messages that arrive twice. Any may be late or lost.
    #[must_use]
    pub fn duplicates(mut self, most: u8) -> Self {
        self.request.budget.duplicates = most;
        self
    }

    /// Lets messages from one node to another arrive in the order in which they were sent, as over a connection.
    #[must_use]
    pub fn in_order(mut self) -> Self {
        self.request.budget.in_order = true;
        self
    }

    /// Checks in every state that the cluster would complete this operation if there were no further faults.
    #[must_use]
    pub fn finally(mut self, operation: &str) -> Self {
        self.request.budget.finally = Some(operation.to_owned());
        self.has_other_operations |= self.is_service;
        self
    }

    /// Checks the operation of [`finally`](Self::finally) on every run that is fair in this way, instead of on three
    /// schedules. The counterexample is a cycle.
    #[must_use]
    pub fn fairness(mut self, fairness: Fairness) -> Self {
        self.options.fairness = Some(fairness);
        self
    }

    /// Requires that a condition holds in some state, and finds the shortest trace to one. The report lists its steps,
    /// and [`Visited::trace_to`] returns it. If there is no such state, the verdict is unknown.
    #[must_use]
    pub fn sometimes(
        mut self,
        name: &str,
        holds: impl Fn(&Running<'_, A>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let panic = Arc::<OnceLock<String>>::default();
        let first_panic = Arc::clone(&panic);
        let goal = Goal::Holds(Arc::new(move |logs: &dyn Logs| {
            caught(|| holds(&Running::of(logs))).unwrap_or_else(|panicked| {
                first_panic.get_or_init(|| panicked.to_string());
                true
            })
        }));

        let name = name.to_owned();
        self.sometimes.push(Condition { name, goal, panic });
        self
    }

    /// Also searches around this many rare states, which guided simulations reach under all faults. Liveness is checked
    /// there only if there is a [`finally`](Self::finally).
    #[must_use]
    pub fn deep_states(mut self, count: usize) -> Self {
        self.deep_states = count;
        self
    }

    /// Sets the state limit. A search that reaches any limit is unknown.
    #[must_use]
    pub fn states(mut self, most: usize) -> Self {
        self.request.limits.states = Some(most);
        self
    }

    /// Sets the memory limit of the process, in bytes. The default is 4 GiB, or 75% of a container's limit if that is less.
    #[must_use]
    pub fn memory(mut self, bytes: usize) -> Self {
        self.request.limits.memory_bytes = Some(bytes);
        self
    }

    /// Sets the time limit. The default is five minutes. `TRIBUNAL_BUDGET` overrides this.
    #[must_use]
    pub fn time(mut self, time: Duration) -> Self {
        self.request.limits.time = Some(time);
        self
    }

    /// Sets the number of threads. With the default of one, the counterexample is a shortest one.
    #[must_use]
    pub fn threads(mut self, threads: usize) -> Self {
        self.request.threads = threads;
        self
    }

    /// With [`Topic::Operations`], passes even if an operation never completed, or nothing but panics was checked.
    /// With [`Topic::Faults`], passes even if a requested fault or a named timer never occurred.
    #[must_use]
    pub fn accept_untested(mut self, topics: impl IntoIterator<Item = Topic>) -> Self {
        self.accepted.extend(topics);
        self
    }

    /// Visits every state, and returns how many there were.
    ///
    /// # Errors
    /// The shortest path to a violation, or the reason why the search is incomplete.
    pub fn run(mut self) -> Result<Visited, Failure> {
        self.check().map_err(Failure::refused)?;

        let usual = || ["write x 1", "read x"].map(|text| Ok(vec![text.to_owned()]));
        for operations in self.clients.unwrap_or_else(|| usual().into()) {
            let operations = operations.map_err(Failure::refused)?;
            self.request.budget.operations.push(operations);
        }
        search(
            self.protocol,
            self.request,
            self.options,
            self.deep_states,
            self.accepted,
            self.sometimes,
        )
    }

    /// Visits every state, and panics with the report if one violates a property.
    ///
    /// # Panics
    /// If there is such a state, or not every state was visited.
    #[track_caller]
    pub fn assert_valid(self) {
        if let Err(story) = self.run() {
            panic!("{story}");
        }
    }

    /// Validates the bounds.
    fn check(&self) -> Result<(), String> {
        let nodes = self.request.nodes;
        if !(1..=NODES_MAX).contains(&nodes) {
            return Err(format!("a cluster has 1 to {NODES_MAX} nodes, not {nodes}"));
        }
        if self.has_other_operations || self.is_service && self.clients.is_none() {
            let why = "`explore` takes its operations from `client` and `finally`, and `explore_service` from `calls` \
                       and `finally_call`";
            return Err(why.to_owned());
        }
        if self.is_service && self.deep_states > 0 {
            return Err(
                "`deep_states` needs the built-in operations; use `simulate_service` for a service"
                    .to_owned(),
            );
        }
        if self.options.fairness.is_some() && self.request.budget.finally.is_none() {
            return Err(
                "`fairness` needs an operation that must complete; add `finally`".to_owned(),
            );
        }
        let Timeouts { named, .. } = &self.request.budget.timeouts;
        if named.len() > KINDS_MAX {
            Err(format!("at most {KINDS_MAX} kinds of timers can be named"))
        } else {
            Ok(())
        }
    }
}

fn search(
    protocol: &'static dyn Implementation,
    mut request: ExploreRequest,
    options: SearchOptions,
    deep_states: usize,
    accepted: Vec<Topic>,
    sometimes: Vec<Condition>,
) -> Result<Visited, Failure> {
    let time = budget_of_environment()?.or(request.limits.time);
    request.limits.time = time;
    let time = time.unwrap_or(TIME_MAX);

    let searched = watchdog::unless_stuck(time.saturating_add(time / 10 + GRACE), move |_| {
        let deadline = Deadline::in_time(time);
        let refused = |error: anyhow::Error| Failure::refused(error.to_string());
        let mut watch = |_: &_| {
            let limit = reached_limit(request.limits, deadline);
            if limit.is_none() {
                thread::park_timeout(TICK);
            }
            limit
        };
        let explored = explore_protocol_with(protocol, &request, &options, &mut watch);
        let (explored, details) = explored.map_err(refused)?;

        let mut witnesses = Vec::new();
        for Condition { name, goal, panic } in sometimes
            .iter()
            .filter(|_| explored.counterexample.is_none())
        {
            let goal = (name.as_str(), goal.clone());
            let found = Witness::find(protocol, request.clone(), options.clone(), goal, &mut watch);
            if let Some(panicked) = panic.get() {
                return Err(Failure::refused(format!(
                    "the condition “{name}” {panicked}"
                )));
            }
            witnesses.push(found.map_err(refused)?);
        }

        let visited = outcome(
            protocol, &request, &explored, &details, witnesses, &accepted,
        )?;
        if deep_states == 0 {
            return Ok(visited);
        }

        let checks_liveness = request.budget.finally.is_some();
        let mut deep = DeepSearch::new(protocol, &request, &[request.nodes], checks_liveness, 0)
            .map_err(refused)?;
        let end = deep
            .round(deep_states, &mut |_| {
                reached_limit(request.limits, deadline)
            })
            .map_err(refused)?;
        visited.with_deep_states(protocol, request.nodes, &deep.coverage, end)
    });
    searched.unwrap_or_else(|| {
        Err(Failure::unknown(format!(
            "the search did not stop at its time limit of {time:?}: a step of {} may never return",
            protocol.name()
        )))
    })
}

/// Describes the limit of time or memory that a search has reached, if any.
fn reached_limit(limits: Limits, deadline: Deadline) -> Option<String> {
    if deadline.is_over() {
        let time = limits.time.unwrap_or(TIME_MAX);
        return Some(format!(
            "the time limit of {time:?} was reached; raise it with `.time(…)`"
        ));
    }

    // If the operating system does not report memory, it is not limited.
    let used = resident_bytes()?;
    (used > limits.memory_bytes?).then(|| {
        let used = size(used as u64);
        format!("the memory limit was reached at {used}; raise it with `.memory(…)`")
    })
}
