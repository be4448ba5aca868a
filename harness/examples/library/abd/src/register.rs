//! A server of the register of Attiya, Bar-Noy and Dolev (*Sharing memory robustly in message-passing systems*, 1995).
//!
//! Whoever is asked by a client asks a majority for the latest value, and then has a majority record that value, or the
//! one that is written, before it answers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tribunal::actor::{Actor, Context, Event, NodeId, Request};
use tribunal::state_machine::{Action, Object, Output};

/// A client and the number of its operation.
type Id = (u32, u32);

/// The value with its time, which names break ties of.
type Stamped = ((u64, NodeId), Object);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    Query(Id),
    Found(Id, Stamped),
    Record(Id, Stamped),
    Recorded(Id),
}

/// The operation that a server carries out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// Servers say what they have.
    Query(Request, BTreeMap<NodeId, Stamped>),
    /// These servers have recorded the value. The client will get this answer.
    Record(Request, Output, BTreeSet<NodeId>),
}

/// A server. Without `WRITES_BACK`, it answers a read as soon as it knows the latest value.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Register<const WRITES_BACK: bool> {
    latest: Stamped,
    /// A server with an operation does not hear other clients.
    phase: Option<Phase>,
}

fn id_of(request: &Request) -> Id {
    (request.client, request.sequence)
}

impl<const WRITES_BACK: bool> Register<WRITES_BACK> {
    fn found(&mut self, from: NodeId, id: Id, value: Stamped, context: &mut Context<'_, Self>) {
        let Some(Phase::Query(request, found)) = &mut self.phase else {
            return;
        };
        let request = *request;
        if id == id_of(&request) {
            found.insert(from, value);
        }
        let Some(latest) = found
            .values()
            .max()
            .filter(|_| found.len() >= context.majority())
        else {
            return;
        };

        let ((time, _), object) = latest.clone();
        let (value, output) = match request.command.action {
            Action::Write(new) => (
                ((time + 1, context.me()), Object::Integer(new)),
                Output::Done,
            ),
            _ => (latest.clone(), Output::Value(object)),
        };
        if !WRITES_BACK && output != Output::Done {
            self.phase = None;
            return context.reply(request, output);
        }
        self.phase = Some(Phase::Record(request, output, BTreeSet::new()));
        send_to_all(&Message::Record(id, value), context);
    }

    fn recorded(&mut self, from: NodeId, id: Id, context: &mut Context<'_, Self>) {
        if let Some(Phase::Record(request, output, servers)) = &mut self.phase
            && id == id_of(request)
        {
            servers.insert(from);
            if servers.len() >= context.majority() {
                context.reply(*request, output.clone());
                self.phase = None;
            }
        }
    }
}

/// Sends a message to all servers, this one included.
fn send_to_all<A: Actor<Message = Message>>(message: &Message, context: &mut Context<'_, A>) {
    context.broadcast(message);
    context.send(context.me(), message.clone());
}

impl<const WRITES_BACK: bool> Actor for Register<WRITES_BACK> {
    const NAME: &'static str = match WRITES_BACK {
        true => "abd",
        false => "abd-that-reads-without-writing",
    };

    type Message = Message;
    type Timer = ();
    type Disk = ();

    fn start(context: &mut Context<'_, Self>) -> Self {
        Self {
            latest: ((0, context.me()), Object::Absent),
            phase: None,
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        match event {
            Event::Request(request) if self.phase.is_none() => {
                self.phase = Some(Phase::Query(request, BTreeMap::new()));
                send_to_all(&Message::Query(id_of(&request)), context);
            }
            Event::Request(_) | Event::Timer(()) => {}
            Event::Message { from, message } => match message {
                Message::Query(id) => context.send(from, Message::Found(id, self.latest.clone())),
                Message::Found(id, value) => self.found(from, id, value, context),
                Message::Record(id, value) => {
                    if value.0 > self.latest.0 {
                        self.latest = value;
                    }
                    context.send(from, Message::Recorded(id));
                }
                Message::Recorded(id) => self.recorded(from, id, context),
            },
        }
    }
}
