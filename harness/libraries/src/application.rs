//! The part of the application around a library that is the same for all libraries: the service, the waiting inputs,
//! and the effects.

use std::collections::{BTreeSet, VecDeque};

use tribunal::protocol_events::ProtocolEvent;
use tribunal_histories::NodeId;
use tribunal_protocols::actor::{Answer, Request};
use tribunal_protocols::state_machine::StateMachine;

use crate::journal::{Journal, Record, State};
use crate::wire::Wire;

/// An input of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Input {
    Message(NodeId, Wire),
    /// A tick, with a random number for the node.
    Tick(u64),
    Request(Request),
    /// This many changes of the journal are on disk.
    Synced(u64),
}

/// Something that a node asks its driver to do.
pub(crate) enum Effect<S: State> {
    Write(Record<S::Change>),
    Send(NodeId, Wire),
    Reply(Request, Answer),
    Emit(ProtocolEvent),
}

/// See the [module](self).
pub(crate) struct Application<S: State> {
    /// The service: named objects, and a session for each client.
    pub(crate) machine: StateMachine,
    /// Requests that were proposed here and not applied yet.
    proposed: BTreeSet<Request>,
    /// Inputs that wait until the library can accept them.
    pub(crate) inbox: VecDeque<Input>,
    /// The total number of changes that were written.
    pub(crate) changes: u64,
    /// How many of them have reached the disk.
    pub(crate) synced: u64,
    pub(crate) effects: Vec<Effect<S>>,
}

impl<S: State> Application<S> {
    /// Returns an application that starts from its disk, with this state of the service.
    pub(crate) fn new(disk: &Journal<S>, machine: StateMachine) -> Self {
        Self {
            machine,
            proposed: BTreeSet::new(),
            inbox: VecDeque::new(),
            changes: disk.changes,
            synced: disk.changes,
            effects: Vec::new(),
        }
    }

    /// Writes a change to the journal.
    pub(crate) fn write(&mut self, change: S::Change) {
        self.changes += 1;
        let number = self.changes;
        self.effects.push(Effect::Write(Record { number, change }));
    }

    /// Sends messages.
    pub(crate) fn send(&mut self, messages: impl IntoIterator<Item = (NodeId, Wire)>) {
        let sends = messages.into_iter();
        self.effects
            .extend(sends.map(|(to, message)| Effect::Send(to, message)));
    }

    /// Reports a protocol event.
    pub(crate) fn emit(&mut self, event: impl Into<ProtocolEvent>) {
        self.effects.push(Effect::Emit(event.into()));
    }

    /// Answers a client.
    pub(crate) fn reply(&mut self, request: Request, answer: Answer) {
        self.effects.push(Effect::Reply(request, answer));
    }

    /// Remembers that a request was proposed. If the library did not accept it, sends the client to another node.
    pub(crate) fn proposed(&mut self, request: Request, was_taken: bool) {
        if was_taken {
            self.proposed.insert(request);
        } else {
            self.reply(request, Answer::Elsewhere(None));
        }
    }

    /// Applies a committed request. If it was proposed here, also answers its client.
    pub(crate) fn apply(&mut self, request: Request) {
        let Request {
            client,
            sequence,
            command,
        } = request;
        let output = self.machine.apply(client, sequence, command);
        if self.proposed.remove(&request)
            && let Some(output) = output
        {
            self.reply(request, Answer::Done(output));
        }
    }
}
