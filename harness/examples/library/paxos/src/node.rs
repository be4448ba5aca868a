//! Paxos, with one instance for each slot. Each call of a client begins a ballot, so there are no timers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tribunal::prelude::*;
use tribunal::protocol_events::{Ballot, NodeSet, PaxosEvent, Payload};

use crate::{Propose, Slots};

/// A counter, and the number of the proposer.
type Round = (u64, u64);

/// The last round in which an acceptor has accepted a value, and that value.
type Vote = Option<(Round, u64)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    Prepare,
    Promise(Vote),
    Accept(u64),
    Accepted(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Paxos {
    /// The planted bug: a proposer ignores the values that acceptors report.
    ignores_votes: bool,
    /// By slot and round.
    attempts: BTreeMap<(u64, Round), Attempt>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Attempt {
    call: Call<Propose>,
    promised: BTreeMap<NodeId, Vote>,
    accepted: BTreeSet<NodeId>,
}

impl Actor for Paxos {
    const NAME: &'static str = "my-paxos";
    type Message = (u64, Round, Message);
    type Timer = ();
    /// The promise and the vote in each slot.
    type Disk = BTreeMap<u64, (Round, Vote)>;

    fn start(context: &mut Context<'_, Self>) -> Self {
        let (voters, quorum) = (NodeSet::from_iter(context.nodes()), None);
        context.emit(PaxosEvent::Configuration { voters, quorum });

        Self {
            ignores_votes: context.config::<Option<bool>>() == Some(true),
            attempts: BTreeMap::new(),
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        let Event::Message { from, message } = event else {
            return;
        };
        let (slot, round, message) = message;
        let (promised, vote) = context.disk().get(&slot).copied().unwrap_or_default();
        let ballot = Ballot(round.0, round.1);

        match (message, self.attempts.get_mut(&(slot, round))) {
            (Message::Prepare, _) if round >= promised => {
                save(slot, (round, vote), context);
                context.emit(PaxosEvent::Promise {
                    slot: Some(slot),
                    ballot,
                });
                context.send(from, (slot, round, Message::Promise(vote)));
            }
            (Message::Accept(value), _) if round >= promised => {
                save(slot, (round, Some((round, value))), context);
                context.emit(PaxosEvent::Accept {
                    slot,
                    ballot,
                    value: Payload::of(&value),
                });
                context.send(from, (slot, round, Message::Accepted(value)));
            }
            (Message::Promise(vote), Some(attempt))
                if attempt.promised.len() < context.majority() =>
            {
                attempt.promised.insert(from, vote);
                if attempt.promised.len() == context.majority() {
                    let value = match attempt.promised.values().flatten().max() {
                        Some((_, value)) if !self.ignores_votes => *value,
                        _ => attempt.call.op.value,
                    };
                    send_to_all((slot, round, Message::Accept(value)), context);
                }
            }
            (Message::Accepted(value), Some(attempt)) => {
                attempt.accepted.insert(from);
                if attempt.accepted.len() == context.majority() {
                    context.emit(PaxosEvent::Learn {
                        slot,
                        value: Payload::of(&value),
                    });
                    attempt.call.reply(context, value);
                    self.attempts.remove(&(slot, round));
                }
            }
            _ => {}
        }
    }
}

impl Service for Paxos {
    type Spec = Slots;

    fn call(&mut self, call: Call<Propose>, context: &mut Context<'_, Self>) {
        let slot = call.op.slot;
        let (promised, vote) = context.disk().get(&slot).copied().unwrap_or_default();
        let round = (promised.0 + 1, context.me().index() as u64 + 1);

        // A round must not be used again after a restart.
        save(slot, (round, vote), context);
        send_to_all((slot, round, Message::Prepare), context);

        let attempt = Attempt {
            call,
            promised: BTreeMap::new(),
            accepted: BTreeSet::new(),
        };
        self.attempts.insert((slot, round), attempt);
    }
}

fn save(slot: u64, state: (Round, Vote), context: &mut Context<'_, Paxos>) {
    let mut disk = context.disk().clone();
    disk.insert(slot, state);
    context.save(disk);
}

fn send_to_all(message: (u64, Round, Message), context: &mut Context<'_, Paxos>) {
    for to in context.nodes() {
        context.send(to, message);
    }
}
