//! Gossip: updates spread from node to node until all have them.
//!
//! For example, a client writes 1 to x at n1, which answers at once. In the next round, n1 exchanges tables with n3,
//! and later n3 with n2. If another client has written 2 at n2 in the meantime, the values meet there, and all nodes
//! end up with the one that has the later stamp.
//!
//! After A. Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (PODC 1987). There are two ways of
//! spreading, and each can be turned off. Anti-entropy (`exchange`) reaches every node in the end, but never stops.
//! Rumour mongering (`rumours`) is faster, but may miss some nodes. The `table` has registers, in which the last of
//! two concurrent writes wins, and counters, which lose nothing. `tombstones` decides when a delete may be forgotten,
//! `disk` has what survives a crash, and `clients` answers clients at once, from what their node knows.
//!
//! The promise: once writes stop and the nodes can reach each other, all agree on one value, and no acknowledged write
//! has knowingly overwritten it. That is less than linearizability.

mod clients;
mod exchange;
mod explored;
mod peers;
mod rules;
mod rumours;
mod staged;
mod tombstones;

pub mod bugs;
mod config;
mod disk;
mod message;
mod probes;
mod request;
mod table;

use std::collections::VecDeque;

use tribunal_histories::{Facet, MessageView, NodeId, SortedMap, Value, View};

pub use bugs::GossipBug;
pub use config::{Config, Mode, Rumours};
use disk::HardState;
pub use message::{Body, Message, Timer};
pub use probes::PROBES;
use request::Request;
use table::Cell;

use crate::contract::{Context, Input, Node, Reply};
use crate::rules::Rules;
use crate::state_machine::Output;
use rumours::Rumour;
use tombstones::Holders;

/// The volatile state of a gossip node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Gossip {
    /// A logical clock. It also ticks, so that it stays close to the clocks of nodes that hear nothing from this one.
    clock: u64,
    /// How many messages the node has sent since it started.
    sent: u64,
    /// Rumours that have another turn in this round.
    hot_now: VecDeque<Rumour>,
    /// Rumours whose next turn is in the next round.
    hot_next: Vec<Rumour>,
    rumour_armed: bool,
    /// For each cell, which nodes are known to have its tombstone.
    holders: SortedMap<Cell, Holders>,
}

type Cx<'a> = Context<'a, Gossip>;

impl Gossip {
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        if self.comes_too_late(from, message.number, cx) {
            return;
        }
        match message.body {
            Body::Digest { stamps, offer } => self.compare(from, &stamps, offer, cx),
            Body::Delta { records, wanted } => self.merge(from, &records, &wanted, cx),
            Body::Rumour(record) => {
                if !self.learn(&record, from, cx) && rumours::wants_feedback(cx) {
                    self.send(from, Body::Known(record.cell, record.stamp), cx);
                }
            }
            Body::Known(cell, stamp) => self.was_known(cell, stamp),
        }
        self.hear_holders(message.held, cx);
    }
}

impl Node for Gossip {
    const NAME: &'static str = "gossip";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Response = Output;
    type Durable = HardState;
    type Bug = GossipBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        cx.write(disk::Write::Boot(cx.durable().boots + 1));
        Self::arm_gossip(cx);
        Self {
            clock: cx.durable().clock,
            ..Self::default()
        }
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer {
                timer: Timer::Gossip,
                choice,
            } => self.gossip(choice, cx),
            Input::Timer {
                timer: Timer::Rumour,
                choice,
            } => self.tell_rumour(choice, cx),
            Input::Request {
                client,
                sequence,
                request,
            } => self.serve(client, sequence, request, cx),
            Input::Synced => {}
        }
    }

    fn rules(&self, input: &Input<Self>, cx: &Cx<'_>, rules: &mut Rules<Self>) {
        rules::list(self, input, cx, rules);
    }

    fn boot_rules(rules: &mut Rules<Self>) {
        rules.start_timers(rules::needed_timers);
    }

    fn view<'a>(&'a self, durable: &'a HardState) -> View<'a> {
        View {
            state: durable.table.digest(),
            facet: Facet::Table(durable.table.entries()),
            ..View::default()
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let claims = message.held.iter().map(message::TombstoneHolder::claim);
        MessageView::of(to, 0, claims.collect())
    }

    fn reply(_: &Request, response: &Output) -> Reply {
        match response {
            Output::Done => Reply::Ok(Value::Nil),
            Output::Value(object) => Reply::Ok(object.into()),
            Output::Mismatch => Reply::Fail(Value::text("mismatch")),
        }
    }
}
