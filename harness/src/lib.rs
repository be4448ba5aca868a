//! Finds consistency bugs in distributed systems, from a `#[test]`. Tribunal runs a workload, injects faults, checks what
//! clients saw against a model, and shrinks a failure to a few steps.
//!
//! | you have | use | features |
//! |---|---|---|
//! | a server binary, such as a tokio service | [`audit()`](#a-real-binary) | default, or `audit-core` |
//! | a protocol, or a library that does no I/O | [`simulate` and `explore`](#an-actor) | none |
//! | tokio code that can be built on madsim | [`simulate_async`](#tokio-code-in-one-process) | none |
//! | a data structure, or a test of your own | [`Recorder`](#a-recorded-history) | none |
//!
//! With `default-features = false`, a first build is much shorter. `audit-core` leaves out `databases` (clients for SQL
//! and S3), `fuse` (disk faults in real time) and `workers` (exploration on many machines); `audit` and `cli` include them.
//! The other features are `html` (pages that draw a simulated failure), `models` (dates and colours in history files), `stateright`
//! and `columnar`. If you only check histories, depend on `tribunal-checkers` instead.
//!
//! # The model
//!
//! A [`Spec`] says what the system would do if it were one copy that handles one operation at a time. The examples below
//! use this one:
//!
//! ```
//! use tribunal::prelude::*;
//!
//! /// An operation adds a number, and returns the sum.
//! #[derive(Clone, Default, PartialEq, Eq, Hash)]
//! struct Counter(u64);
//!
//! impl Spec for Counter {
//!     type Op = u64;
//!     type Ret = u64;
//!
//!     fn apply(&mut self, amount: &u64) -> u64 {
//!         self.0 += amount;
//!         self.0
//!     }
//! }
//! ```
//!
//! # A real binary
//!
//! The nodes are your unchanged program, in virtual time. The client is an ordinary function.
//!
//! ```no_run
//! # use tribunal::prelude::*;
//! # #[derive(Clone, Default, PartialEq, Eq, Hash)] struct Counter(u64);
//! # impl Spec for Counter { type Op = u64; type Ret = u64; fn apply(&mut self, n: &u64) -> u64 { self.0 += n; self.0 } }
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use tribunal::audit::Client;
//!
//! async fn call(client: Client, amount: u64) -> std::io::Result<u64> {
//!     let mut stream = tokio::net::TcpStream::connect(client.address()).await?;
//!     stream.write_u64(amount).await?;
//!     stream.read_u64().await
//! }
//!
//! # macro_rules! env { ($name:literal) => { "server" } }
//! audit::<Counter>(env!("CARGO_BIN_EXE_server"))
//!     .nodes(3)
//!     .args(["--listen", "{host}:{listen}", "--peers", "{peers}"])
//!     .client(call)
//!     .workload(|random| random.below(10))
//!     .assert_valid();
//! ```
//!
//! # An actor
//!
//! An [`Actor`] reacts to messages and timers. As a [`Service`], it also has the operations of a [`Spec`]. It can be
//! simulated under random faults, or explored exhaustively.
//!
//! ```
//! # use tribunal::prelude::*;
//! # #[derive(Clone, Default, PartialEq, Eq, Hash)] struct Counter(u64);
//! # impl Spec for Counter { type Op = u64; type Ret = u64; fn apply(&mut self, n: &u64) -> u64 { self.0 += n; self.0 } }
//! /// Its disk has the sum, and the last call of each client with its result.
//! #[derive(Clone, Debug, Hash, PartialEq, Eq)]
//! struct Server;
//!
//! impl Actor for Server {
//!     const NAME: &'static str = "counter";
//!     type Message = ();
//!     type Timer = ();
//!     type Disk = (u64, std::collections::BTreeMap<u32, (u32, u64)>);
//!
//!     fn start(_: &mut Context<'_, Self>) -> Self {
//!         Self
//!     }
//!
//!     fn step(&mut self, _: Event<Self>, _: &mut Context<'_, Self>) {}
//! }
//!
//! impl Service for Server {
//!     type Spec = Counter;
//!
//!     fn call(&mut self, call: Call<u64>, context: &mut Context<'_, Self>) {
//!         let (mut sum, mut sessions) = context.disk().clone();
//!         let last = sessions.entry(call.client).or_default();
//!         if last.0 < call.sequence {
//!             sum += call.op;
//!             *last = (call.sequence, sum);
//!         }
//!         let (sequence, result) = *last;
//!         context.save((sum, sessions));
//!         if sequence == call.sequence {
//!             call.reply(context, result);
//!         }
//!     }
//! }
//!
//! simulate_service::<Server>(|random| random.below(10)).nodes(1).seeds(..20).assert_valid();
//! explore_service::<Server>().nodes(1).calls([1, 2]).calls([3]).crashes(1).assert_valid();
//! ```
//!
//! # Tokio code in one process
//!
//! [`simulate_async`] runs nodes and clients on madsim. It is faster than an audit, but the service must be built with
//! `--cfg madsim` and madsim's version of tokio.
//!
//! ```no_run
//! # use tribunal::prelude::*;
//! # #[derive(Clone, Default, PartialEq, Eq, Hash)] struct Counter(u64);
//! # impl Spec for Counter { type Op = u64; type Ret = u64; fn apply(&mut self, n: &u64) -> u64 { self.0 += n; self.0 } }
//! use tribunal::asynchronous::{Client, Node};
//!
//! # async fn serve(_: Node) -> std::io::Result<()> { Ok(()) }
//! # async fn call(_: Client, _: u64) -> Result<u64, Failed> { Ok(0) }
//! simulate_async::<Counter>()
//!     .nodes(3, serve)
//!     .clients(5, call)
//!     .workload(|random| if random.chance(0.5) { 1 } else { 0 })
//!     .assert_valid();
//! ```
//!
//! # A recorded history
//!
//! A [`Recorder`] checks calls that you make yourself, from any threads or tasks.
//!
//! ```
//! # use tribunal::prelude::*;
//! # #[derive(Clone, Default, PartialEq, Eq, Hash)] struct Counter(u64);
//! # impl Spec for Counter { type Op = u64; type Ret = u64; fn apply(&mut self, n: &u64) -> u64 { self.0 += n; self.0 } }
//! use std::sync::atomic::{AtomicU64, Ordering};
//!
//! let (recorder, counter) = (Recorder::<Counter>::new(), &AtomicU64::new(0));
//! std::thread::scope(|scope| {
//!     for amount in 1..4 {
//!         let client = recorder.client();
//!         scope.spawn(move || client.call(amount, || counter.fetch_add(amount, Ordering::SeqCst) + amount));
//!     }
//! });
//! recorder.assert_linearizable();
//! ```
//!
//! # Raft, Paxos and ZAB
//!
//! A simulated node that emits [`protocol_events`] is also checked for log matching, Paxos safety or total order.
//!
//! # Seeds
//!
//! A seed names a run. `TRIBUNAL_SEED=17` repeats one, `TRIBUNAL_SEEDS=0..5000` runs others, and `TRIBUNAL_BUDGET=10m`
//! keeps going for ten minutes. `assert_valid` adds a failing seed to `tribunal-regressions.txt`, and runs it first from
//! then on.

#[cfg(feature = "audit-core")]
pub mod audit;
// For the binary, our tests and `harness/libraries`.
#[cfg(feature = "audit-core")]
#[doc(hidden)]
pub mod cli;
mod exports;

#[cfg(feature = "audit-core")]
#[doc(inline)]
pub use audit::{Audit, audit};
pub use exports::{actor, checkers, histories, protocols, testing};
#[doc(inline)]
pub use tribunal_checkers::{Recorder, Spec};
#[doc(inline)]
pub use tribunal_protocols::{actor::Actor, draw, state_machine};
#[cfg(feature = "html")]
#[doc(inline)]
pub use tribunal_simulator::testing::page_of;
#[doc(inline)]
pub use tribunal_simulator::{
    asynchronous::{self, Random, SimulateAsync, simulate_async},
    protocol_events,
    testing::{
        Explore, Failure, Service, Simulate, explore, explore_opaque, explore_service, simulate,
        simulate_nodes, simulate_service,
    },
};

/// The names that most tests need: `use tribunal::prelude::*;`.
pub mod prelude {
    pub use crate::actor::{Actor, Context, Event, NodeId, Request, Running};
    pub use crate::asynchronous::Failed;
    #[cfg(feature = "audit-core")]
    pub use crate::audit;
    pub use crate::state_machine::{Action, Object, Output, StateMachine};
    pub use crate::testing::{Call, Failure, Faults, Reason, Service};
    pub use crate::{
        Random, Recorder, Spec, explore, explore_service, simulate, simulate_async,
        simulate_service,
    };
}
