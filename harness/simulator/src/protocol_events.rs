//! Checks log matching, Paxos safety, total order and related properties on what your nodes report.
//!
//! Call `emit` in an [actor](crate::actor::Context::emit), a [node](tribunal_protocols::Context::emit) or an
//! [async service](crate::asynchronous::Node::emit). The first event turns the checks on, and Tribunal reports restarts
//! itself.
//!
//! ```
//! # use tribunal_simulator::prelude::*;
//! # use tribunal_simulator::protocol_events::{Payload, RaftEvent};
//! fn appended<A: Actor>(context: &mut Context<'_, A>, index: u64, term: u64, request: Request) {
//!     context.emit(RaftEvent::Append { index, term, value: Payload::of(&request) });
//! }
//! ```
//!
//! Each kind of event is optional, and the report says which one would check more. An event that does not fit the
//! node's earlier ones makes the verdict unknown. `docs/reference/protocol-events.md` lists the properties.

#[doc(inline)]
pub use tribunal_histories::protocol_events::{
    Ballot, PaxosEvent, Payload, Protocol, ProtocolEvent, RaftEvent, ZabEvent,
};
#[doc(inline)]
pub use tribunal_histories::{NodeId, NodeSet, Role};
