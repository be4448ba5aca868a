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
use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;
use std::time::Duration;

use tribunal_exploration::{Asked, Budget, KINDS_MAX, Limits, Reductions, Strategy, Timeouts};
use tribunal_protocols::Bugs;
use tribunal_protocols::actor::{Actor, Compared, Recalled};
use tribunal_protocols::any::{Implementation, implementation, renamed};
use tribunal_protocols::cluster::SyncMode;
use tribunal_protocols::explored::Explored;
use tribunal_protocols::quorum::NODES_MAX;
use tribunal_protocols::state_machine::{Command, NotACommand};

use super::explored_outcome::outcome;
use super::explored_watch::Watch;
use super::{Failure, Reason, Visited, properties};
use crate::explore::{ExploreRequest, explore_protocol};
use crate::runner::protocol_of;

/// The default time limit of a search.
const TIME_MAX: Duration = Duration::from_secs(300);

/// The default memory limit of a search.
const MEMORY_MAX: usize = 4 << 30;

/// The builder of an exploration. Its methods set the bounds: operations, faults, and limits of the search.
#[derive(Clone, Debug)]
pub struct Explore<A: Actor> {
    protocol: &'static dyn Implementation,
    request: ExploreRequest,
    clients: Option<Vec<Operations>>,
    actor: PhantomData<fn() -> A>,
}

/// Explores every run of a small cluster of your protocol. By default: three nodes, one client that writes, one that
/// reads, and two timeouts.
///
/// Equal states of a node are merged. If the actor cannot be compared, see
/// [`explore_opaque`].
pub fn explore<A: Actor + Clone + Eq + Hash>() -> Explore<A> {
    Explore::of::<Compared<A>>()
}

/// Like [`explore`], for an actor that cannot be cloned or compared. States of a node are merged only if their inputs
/// were the same, so there are many more of them.
pub fn explore_opaque<A: Actor>() -> Explore<A> {
    Explore::of::<Recalled<A>>()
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
    fn of<N: Explored>() -> Self {
        // Simulations and explorations of one actor have one name and the same properties.
        let name = type_name::<A>();
        let known = protocol_of::<Recalled<A>>(name, const { &properties::of::<A>() });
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
                memory_bytes: Some(MEMORY_MAX),
                time: Some(TIME_MAX),
                ..Limits::default()
            },
            strategy: Strategy::BreadthFirst,
            threads: 1,
        };
        Self {
            protocol,
            request,
            clients: None,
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
        let clients = self.clients.get_or_insert_default();
        clients.push(operations.into());
        self
    }

    /// Leaves out clients: the protocol is judged by its [invariant](Actor::invariant) alone.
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
    /// Timers are told apart by the first word of their text, as [`Debug`](fmt::Debug) writes it.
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
        self
    }

    /// Sets the state limit. A search that reaches any limit is unknown.
    #[must_use]
    pub fn states(mut self, most: usize) -> Self {
        self.request.limits.states = Some(most);
        self
    }

    /// Sets the memory limit of the process, in bytes. The default is 4 GiB.
    #[must_use]
    pub fn memory(mut self, bytes: usize) -> Self {
        self.request.limits.memory_bytes = Some(bytes);
        self
    }

    /// Sets the time limit. The default is five minutes.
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

    /// Visits every state, and returns how many there were.
    ///
    /// # Errors
    /// The shortest path to a violation, or the reason why the search is incomplete.
    pub fn run(mut self) -> Result<Visited, Failure> {
        let refused = |why: &dyn fmt::Display| Failure::new(Reason::Refused, why.to_string());
        self.check().map_err(|why| refused(&why))?;

        let usual = || vec!["write x 1".into(), "read x".into()];
        for Operations(commands) in self.clients.take().unwrap_or_else(usual) {
            let commands = commands.map_err(|unknown| refused(&unknown))?;
            let commands = commands.iter().map(Command::to_string).collect();
            self.request.budget.operations.push(commands);
        }

        let watch = Watch::new(self.request.limits);
        let explored = explore_protocol(self.protocol, &self.request, &mut |_| watch.look());
        let explored = explored.map_err(|error| refused(&error))?;
        outcome(self.protocol, &self.request, explored)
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
        let Timeouts { named, .. } = &self.request.budget.timeouts;
        if named.len() > KINDS_MAX {
            Err(format!("at most {KINDS_MAX} kinds of timers can be named"))
        } else {
            Ok(())
        }
    }
}
