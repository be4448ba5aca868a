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

mod bounds;
mod outcome;
mod search;
mod service;
#[cfg(test)]
mod tests;

use std::any::{Any, type_name};
use std::hash::Hash;
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde::Serialize;
use tribunal_engine::util::machine::Cgroup;
use tribunal_exploration::{Budget, Fairness, Goal, KINDS_MAX, Limits, SearchOptions, Strategy};
use tribunal_histories::Logs;
use tribunal_protocols::actor::interface::{
    Commands, ComparedWith, Interface, RecalledWith, Settings,
};
use tribunal_protocols::actor::{Actor, Running, caught};
use tribunal_protocols::any::{implementation, renamed};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::quorum::NODES_MAX;
use tribunal_protocols::state_machine::{Command, NotACommand};

pub use self::bounds::Grain;
pub use self::outcome::Visited;
use self::search::{Condition, Test};
use super::{Failure, Topic, config_field, properties};
use crate::explore::ExploreRequest;
use crate::explore::plan::{Clients, OpenBounds, Opening};
use crate::runner::protocol_of;

/// The default memory limit of a search.
const MEMORY_MAX: usize = 4 << 30;

/// The clients of a test that sets timeouts or terms, but no clients.
const WRITER_AND_READER: &[&str] = &["write x 1", "read x"];

/// The clients of larger and larger searches, if a test sets none of these. An actor need serve nothing else.
const GROWING_CLIENTS: [&[&str]; 3] = [
    &["write x 1; read x"],
    &["write x 1; read x", "write x 2"],
    &["write x 1; read x", "write x 2", "read x; read x"],
];
const CLIENTS_OF_TURNS: [&[&str]; 3] = [
    &["write x 1"],
    &["write x 1", "write x 2"],
    &["write x 1", "write x 2", "read x"],
];

/// The builder of an exploration. Its methods set the bounds: operations, faults, and limits of the search.
#[derive(Clone, Debug)]
pub struct Explore<A: Actor> {
    test: Test,
    request: ExploreRequest,
    /// The operations of each client as text, or the reason why they are wrong.
    clients: Option<Vec<Result<Vec<String>, String>>>,
    /// True if clients send the operations of a [`Service`](super::Service).
    is_service: bool,
    /// True if an operation was given that such clients do not send.
    has_other_operations: bool,
    options: SearchOptions,
    /// The bounds that the test has set, of those that are otherwise chosen for it.
    has_timeouts: bool,
    has_grain: bool,
    has_crashes: bool,
    breaks: Option<u8>,
    actor: PhantomData<fn() -> A>,
}

/// Explores every run of a small cluster of your protocol, by default of three nodes.
///
/// Unless you set clients, timeouts or terms, it makes several searches, and raises the bounds of each until it has too
/// many [states](Explore::states). They have two writers, three leaders in turn, and a crash if the actor saves
/// anything. Otherwise it makes one search: by default with one client that writes, one that reads, and two timeouts.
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
    pub(in crate::testing) fn of<N: Explored, I: Interface<A>>() -> Self {
        // Simulations and explorations of one actor have one name and the same properties.
        let name = type_name::<A>();
        let known = protocol_of::<RecalledWith<A, I>>(name, const { &properties::of::<A>() });
        let protocol = if known.name == N::NAME {
            implementation::<N>()
        } else {
            renamed::<N>(known.name.to_owned())
        };

        let request = ExploreRequest {
            limits: Limits {
                memory_bytes: Some(Cgroup::current().search_bytes(MEMORY_MAX)),
                ..Limits::default()
            },
            ..ExploreRequest::default()
        };
        let mut options = SearchOptions::default();
        options.compares_values = true;

        Self {
            test: Test {
                protocol,
                describe: |state: &dyn Any| Some(format!("{:?}", state.downcast_ref::<A>()?)),
                deep_states: 0,
                accepted: Vec::new(),
                sometimes: Vec::new(),
                trace_dir: None,
            },
            request,
            clients: None,
            is_service: I::model().is_some(),
            has_other_operations: false,
            options,
            has_timeouts: false,
            has_grain: false,
            has_crashes: false,
            breaks: None,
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
    pub(in crate::testing) fn named_client(mut self, names: Vec<String>) -> Self {
        self.clients.get_or_insert_default().push(Ok(names));
        self.has_other_operations |= !self.is_service;
        self
    }

    /// Sets the final operation of a service, given its name.
    pub(in crate::testing) fn named_finally(mut self, name: String) -> Self {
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
        self.test.sometimes.push(Condition { name, goal, panic });
        self
    }

    /// Also searches around this many rare states, which guided simulations reach under all faults. Their clients
    /// repeat the operations of this search. Liveness is checked there only if there is a [`finally`](Self::finally).
    #[must_use]
    pub fn deep_states(mut self, count: usize) -> Self {
        self.test.deep_states = count;
        self
    }

    /// Sets the state limit of each search. If the bounds are yours, a search that reaches any limit is unknown.
    /// Otherwise the default is 200,000, and the verdict rests on the largest bounds that stayed within the limits.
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

    /// Writes files about a violation into this folder: `history.jsonl` has what clients saw and, with the feature `html`,
    /// `failure.html` shows each step in a browser.
    #[must_use]
    pub fn trace_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.test.trace_dir = Some(folder.into());
        self
    }

    /// With [`Topic::Leaders`], passes even if the cluster never had a second leader.
    /// With [`Topic::Operations`], passes even if an operation never completed, or nothing but panics was checked.
    /// With [`Topic::Faults`], passes even if a requested fault or a named timer never occurred.
    #[must_use]
    pub fn accept_untested(mut self, topics: impl IntoIterator<Item = Topic>) -> Self {
        self.test.accepted.extend(topics);
        self
    }

    /// Visits every state, and returns how many there were.
    ///
    /// # Errors
    /// The shortest path to a violation, or the reason why the search is incomplete.
    pub fn run(self) -> Result<Visited, Failure> {
        self.check().map_err(Failure::refused)?;
        let open = self.open_bounds().map_err(Failure::refused)?;
        self.test.run(open)
    }

    /// Fails if a client has an unknown operation.
    fn open_bounds(&self) -> Result<OpenBounds, String> {
        let parse = |clients: &[&str]| -> Clients {
            let operations = |text: &&str| text.split("; ").map(str::to_owned).collect();
            clients.iter().map(operations).collect()
        };
        let mut request = self.request.clone();
        request.budget.operations = match &self.clients {
            Some(clients) => clients.iter().cloned().collect::<Result<_, _>>()?,
            None => parse(WRITER_AND_READER),
        };

        if matches!(request.strategy, Strategy::RandomWalks { .. }) {
            request.budget.breaks = Budget::ANY_BREAKS;
        }

        let budget = &request.budget;
        let is_open = self.clients.is_none()
            && !self.has_timeouts
            && budget.term.is_none()
            && request.strategy == Strategy::BreadthFirst
            && request.limits.depth.is_none();
        let growing = |clients: [&[&str]; 3]| match is_open {
            true => clients.map(parse).into(),
            false => vec![budget.operations.clone()],
        };

        Ok(OpenBounds {
            clients: growing(GROWING_CLIENTS),
            clients_of_turns: growing(CLIENTS_OF_TURNS),
            single: is_open.then(|| budget.clone()),
            breaks: self.breaks,
            timeouts: is_open,
            grain: !self.has_grain && budget.begin.is_empty(),
            crashes: !self.has_crashes,
            waits: false,
            // The searches of an actor are fast enough to begin without a leader.
            opening: Some(Opening::default()),
            allowances: search::allowances(&request),
            is_weighted: false,
            options: self.options.clone(),
            request,
        })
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
        if self.is_service && self.test.deep_states > 0 {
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

        let budget = &self.request.budget;
        if self.request.limits.depth.is_some() && self.request.strategy != Strategy::BreadthFirst {
            return Err("`depth` needs a breadth-first search".to_owned());
        }
        let has_own_search = self.clients.is_some() || self.has_timeouts || budget.term.is_some();
        let has_exchanges = budget.grain.can_break_off() || !(self.has_grain || has_own_search);
        if (self.breaks > Some(0) || budget.contacts.is_some()) && !has_exchanges {
            return Err(
                "`breaks` and `contacts` need `Grain::Exchanges` or `Grain::Turns`".to_owned(),
            );
        }
        if budget.timeouts.named.len() > KINDS_MAX {
            return Err(format!("at most {KINDS_MAX} kinds of timers can be named"));
        }
        Ok(())
    }
}
