//! The library of `sans-io`, explored by stateright: a write and a read, with one crash.

use std::borrow::Cow;

use stateright::actor::register::{RegisterActor, RegisterMsg};
use stateright::actor::{Actor, ActorModel, Id, Network, Out};
use stateright::semantics::LinearizabilityTester;
use stateright::semantics::register::Register;
use stateright::{Checker, Expectation, Model};

#[path = "../../../../harness/examples/library/sans-io/src/register.rs"]
mod register;

use register::{Message, Node, Operation, Ready, Stored};

const NODES: usize = 3;

/// stateright's clients write characters.
const UNWRITTEN: char = '?';

#[derive(Clone)]
struct Application {
    saves: bool,
}

impl Application {
    fn handle(&self, ready: Ready, out: &mut Out<Self>) {
        if let Some(stored) = ready.save.filter(|_| self.saves) {
            out.save(stored);
        }
        for (to, message) in ready.messages {
            out.send(to.into(), RegisterMsg::Internal(message));
        }

        for ((client, request), value) in ready.answers {
            let value = value.map_or(UNWRITTEN, |value| char::from(value as u8));
            // A client's first request is its write, and has the client's number.
            let answer = match request == client {
                true => RegisterMsg::PutOk(request.into()),
                false => RegisterMsg::GetOk(request.into(), value),
            };
            out.send((client as usize).into(), answer);
        }
    }
}

impl Actor for Application {
    type Msg = RegisterMsg<u64, char, Message>;
    type State = Node;
    type Timer = ();
    type Random = ();
    type Storage = Stored;

    fn on_start(&self, me: Id, stored: &Option<Stored>, _: &mut Out<Self>) -> Node {
        Node::new(me.into(), NODES, stored.clone().unwrap_or_default())
    }

    fn on_msg(&self, _: Id, node: &mut Cow<Node>, from: Id, msg: Self::Msg, out: &mut Out<Self>) {
        let (node, from) = (node.to_mut(), usize::from(from));
        let id = |request| (from as u32, request as u32);
        let ready = match msg {
            RegisterMsg::Internal(message) => node.receive(from, message),
            RegisterMsg::Put(request, value) if node.leads() => {
                node.propose(id(request), Operation::Write(value as i64))
            }
            RegisterMsg::Get(request) if node.leads() => node.propose(id(request), Operation::Read),
            _ => return,
        };
        self.handle(ready, out);
    }
}

fn check(saves: bool) {
    let client = RegisterActor::Client {
        put_count: 1,
        server_count: 1,
    };
    ActorModel::new((), LinearizabilityTester::new(Register(UNWRITTEN)))
        .actors(vec![RegisterActor::Server(Application { saves }); NODES])
        .actor(client)
        .init_network(Network::new_unordered_nonduplicating([]))
        .max_crashes(1)
        // A client that has crashed would begin again with the same request.
        .within_boundary(|(), state| !state.crashed[NODES])
        .record_msg_in(RegisterMsg::record_returns)
        .record_msg_out(RegisterMsg::record_invocations)
        .property(Expectation::Always, "linearizable", |_, state| {
            state.history.serialized_history().is_some()
        })
        .checker()
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn an_application_that_saves_first_is_linearizable() {
    check(true);
}

#[test]
#[should_panic(expected = "linearizable")]
fn one_that_forgets_to_save_is_found_out() {
    check(false);
}
