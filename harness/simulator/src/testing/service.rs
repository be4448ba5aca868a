//! Actors with operations of their own, which a [`Spec`] judges.

use std::any::{TypeId, type_name};
use std::convert::Infallible;
use std::fmt;
use std::hash::Hash;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Spec;
use tribunal_checkers::spec::registered::{Registered, joined, split};
use tribunal_histories::{NodeId, Value};
use tribunal_protocols::actor::interface::{
    ComparedWith, Interface, RecalledWith, Returned, Settings,
};
use tribunal_protocols::actor::{Actor, Context};
use tribunal_protocols::contract::{ClientId, Recorded, Reply};

use super::{Explore, Simulate, properties};
use crate::calls::{self, Calls, Random};
use crate::runner::protocol_of;

/// An [`Actor`] whose clients send the operations of a [`Spec`] instead of reads and writes.
///
/// ```
/// use tribunal_checkers::Spec;
/// use tribunal_simulator::prelude::*;
///
/// /// Each call gets the next number.
/// #[derive(Clone, Default, PartialEq, Eq, Hash)]
/// struct Tickets(u32);
///
/// impl Spec for Tickets {
///     type Op = ();
///     type Ret = u32;
///
///     fn apply(&mut self, _: &()) -> u32 {
///         self.0 += 1;
///         self.0
///     }
/// }
///
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Dispenser(u32);
///
/// impl Actor for Dispenser {
///     const NAME: &'static str = "dispenser";
///     type Message = ();
///     type Timer = ();
///     type Disk = ();
///
///     fn start(_: &mut Context<'_, Self>) -> Self {
///         Self(0)
///     }
///
///     fn step(&mut self, _: Event<Self>, _: &mut Context<'_, Self>) {}
/// }
///
/// impl Service for Dispenser {
///     type Spec = Tickets;
///
///     fn call(&mut self, call: Call<()>, context: &mut Context<'_, Self>) {
///         self.0 += 1;
///         call.reply(context, self.0);
///     }
/// }
///
/// let search = || explore_service::<Dispenser>().nodes(1).calls([(), ()]);
/// search().assert_valid();
///
/// // The count is only in memory.
/// let failure = search().crashes(1).run().unwrap_err();
/// assert!(failure.contains("the Spec returns 2 for (), not 1"), "{failure}");
/// ```
pub trait Service: Actor {
    /// The sequential behaviour that clients must see.
    type Spec: Spec;

    /// Handles a client's operation. Messages and timers still go to [`step`](Actor::step), which gets no requests.
    ///
    /// Without a reply, the client sends the same call again, perhaps to another node. After the faults, every call
    /// must get a reply, so refuse what cannot be done now instead of waiting for another client.
    fn call(&mut self, call: Call<Op<Self>>, context: &mut Context<'_, Self>);
}

type Op<A> = <<A as Service>::Spec as Spec>::Op;

/// A client's operation. `client` and `sequence` stay the same when it is sent again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Call<Op> {
    /// The client.
    pub client: ClientId,
    /// The number of the operation, counted for each client.
    pub sequence: u32,
    /// The operation.
    pub op: Op,
}

impl<Op> Call<Op> {
    /// Tells the client that the operation took effect, with this result.
    pub fn reply<A: Service>(&self, context: &mut Context<'_, A>, ret: <A::Spec as Spec>::Ret) {
        let name = Registered::<A::Spec>::get().name_ret(ret);
        context.respond(self.client, self.sequence, Returned::Done(name));
    }

    /// Tells the client to ask another node: this one, if one is known.
    pub fn redirect<A: Service>(&self, context: &mut Context<'_, A>, to: Option<NodeId>) {
        context.respond(self.client, self.sequence, Returned::Elsewhere(to));
    }
}

/// Simulates clusters of a [`Service`], whose clients send the operations that `workload` draws. The defaults are those
/// of [`simulate`](super::simulate).
pub fn simulate_service<A: Service>(
    workload: impl Fn(&mut Random) -> Op<A> + Send + Sync + 'static,
) -> Simulate {
    let properties = const { &properties::of::<A>() };
    let protocol = protocol_of::<RecalledWith<A, OwnOperations>>(type_name::<A>(), properties);
    Simulate::of_actor(protocol.name, TypeId::of::<A>()).with_calls(Calls::of::<A::Spec>(workload))
}

/// Explores every run of a small cluster of a [`Service`]. Add its clients with [`calls`](Explore::calls).
pub fn explore_service<A: Service + Clone + Eq + Hash>() -> Explore<A> {
    Explore::of::<ComparedWith<A, OwnOperations>, OwnOperations>()
}

impl<A: Service> Explore<A> {
    /// Adds a client with its operations, one after another. It may ask any node.
    #[must_use]
    pub fn calls(self, operations: impl IntoIterator<Item = Op<A>>) -> Self {
        self.named_client(operations.into_iter().map(name_of::<A>).collect())
    }

    /// Checks in every state that the cluster would complete this operation if there were no further faults.
    #[must_use]
    pub fn finally_call(self, operation: Op<A>) -> Self {
        self.named_finally(name_of::<A>(operation))
    }
}

fn name_of<A: Service>(operation: Op<A>) -> String {
    Registered::<A::Spec>::get().name_op(operation).to_string()
}

/// Clients send the operations of the service's [`Spec`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct OwnOperations;

impl<A: Service> Interface<A> for OwnOperations {
    const WORKLOADS: &'static [&'static str] = &[calls::NAME];

    type Config = Settings;
    type Request = OperationName;
    type Response = Returned;

    fn model() -> Option<&'static str> {
        Some(Registered::<A::Spec>::get().model())
    }

    fn handle(
        actor: &mut A,
        client: ClientId,
        sequence: u32,
        OperationName(name): OperationName,
        context: &mut Context<'_, A>,
    ) {
        let Some(op) = Registered::<A::Spec>::get().op(&name) else {
            panic!("the workload no longer has the operation `{name}`");
        };
        let call = Call {
            client,
            sequence,
            op,
        };
        actor.call(call, context);
    }

    fn of_returned(returned: Returned) -> Option<Returned> {
        Some(returned)
    }

    fn reply(_: &OperationName, returned: &Returned) -> Reply {
        match returned {
            Returned::Done(name) => Reply::Ok(Value::Text(Arc::clone(name))),
            Returned::Elsewhere(node) => Reply::Elsewhere(*node),
        }
    }
}

/// A request: the `Debug` text of an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct OperationName(Arc<str>);

impl fmt::Display for OperationName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for OperationName {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.into()))
    }
}

impl Recorded for OperationName {
    fn record(&self) -> (&'static str, Value, Value) {
        let (function, argument) = split(&self.0);
        (function, Value::Nil, argument)
    }

    fn from_record(function: &str, _key: &Value, value: &Value) -> Option<Self> {
        Some(Self(joined(function, value).into()))
    }
}
