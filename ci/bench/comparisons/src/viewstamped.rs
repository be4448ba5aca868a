//! The replica of `viewstamped`, explored by stateright: a write and a read, with one change of view.
//!
//! stateright's clients do not follow redirects, so a replica forwards requests to the primary. Nothing crashes, so
//! nothing is saved.

use std::borrow::Cow;
use std::collections::BTreeMap;

use stateright::actor::register::{RegisterActor, RegisterActorState, RegisterMsg};
use stateright::actor::{
    Actor, ActorModel, Id, Network, Out, majority, model_peers, model_timeout,
};
use stateright::semantics::LinearizabilityTester;
use stateright::semantics::register::Register;
use stateright::{Checker, Expectation, Model};

const NODES: usize = 3;
const UNWRITTEN: char = '?';

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Request {
    client: Id,
    number: u64,
    /// The value of a write.
    value: Option<char>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Stored {
    view: usize,
    begun: usize,
    log: Vec<Request>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Message {
    Forward(Request),
    Prepare {
        view: usize,
        log: Vec<Request>,
        committed: usize,
    },
    PrepareOk {
        view: usize,
        length: usize,
    },
    StartViewChange {
        view: usize,
    },
    DoViewChange(Stored),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Replica {
    me: usize,
    stored: Stored,
    committed: usize,
    value: Option<char>,
    lengths: BTreeMap<usize, usize>,
    offers: BTreeMap<usize, Stored>,
    takes_best_log: bool,
}

impl Replica {
    fn is_changing(&self) -> bool {
        self.stored.begun != self.stored.view
    }

    fn primary(&self) -> usize {
        self.stored.view % NODES
    }

    fn leads(&self) -> bool {
        !self.is_changing() && self.primary() == self.me
    }

    fn send(&self, to: usize, message: Message, out: &mut Out<Server>) {
        out.send(to.into(), RegisterMsg::Internal(message));
    }

    fn broadcast(&self, message: Message, out: &mut Out<Server>) {
        let others = model_peers(self.me, NODES);
        out.broadcast(&others, &RegisterMsg::Internal(message));
    }

    fn propose(&mut self, request: Request, out: &mut Out<Server>) {
        if self.primary() != self.me {
            self.send(self.primary(), Message::Forward(request), out);
        } else if self.leads() && !self.stored.log.contains(&request) {
            self.stored.log.push(request);
            self.prepare(out);
        }
    }

    fn prepare(&mut self, out: &mut Out<Server>) {
        let Stored { view, log, .. } = self.stored.clone();
        self.lengths.insert(self.me, log.len());
        let committed = self.committed;
        let prepare = Message::Prepare {
            view,
            log,
            committed,
        };
        self.broadcast(prepare, out);
        self.commit_stored(out);
    }

    fn commit_stored(&mut self, out: &mut Out<Server>) {
        let mut lengths: Vec<_> = self.lengths.values().copied().collect();
        lengths.sort_unstable_by(|one, other| other.cmp(one));
        let committed = lengths.get(majority(NODES) - 1);
        self.commit(committed.copied().unwrap_or(0), out);
    }

    fn commit(&mut self, committed: usize, out: &mut Out<Server>) {
        for request in self.stored.log.iter().take(committed).skip(self.committed) {
            self.value = request.value.or(self.value);
            let answer = match request.value {
                Some(_) => RegisterMsg::PutOk(request.number),
                None => RegisterMsg::GetOk(request.number, self.value.unwrap_or(UNWRITTEN)),
            };
            if self.leads() {
                out.send(request.client, answer);
            }
        }
        self.committed = self.committed.max(committed);
    }

    fn change_view(&mut self, view: usize, out: &mut Out<Server>) {
        self.stored.view = view;
        self.offers.clear();
        self.lengths.clear();
        out.cancel_timer(());

        self.broadcast(Message::StartViewChange { view }, out);
        let offer = Message::DoViewChange(self.stored.clone());
        self.send(self.primary(), offer, out);
    }

    fn begin_view(&mut self, out: &mut Out<Server>) {
        if self.offers.len() < majority(NODES) {
            return;
        }

        let offers = std::mem::take(&mut self.offers).into_values();
        let best = offers.max_by_key(|offer| (offer.begun, offer.log.len()));
        if let Some(best) = best.filter(|_| self.takes_best_log) {
            self.stored.log = best.log;
        }
        self.stored.begun = self.stored.view;
        self.prepare(out);
    }

    fn receive(&mut self, from: usize, message: Message, out: &mut Out<Server>) {
        let current = self.stored.view;
        match message {
            Message::Forward(request) => self.propose(request, out),
            Message::Prepare {
                view,
                log,
                committed,
            } => {
                let is_old = !self.is_changing() && log.len() < self.stored.log.len();
                if view < current || view == current && is_old {
                    return;
                }

                let (begun, length) = (view, log.len());
                self.stored = Stored { view, begun, log };
                self.send(from, Message::PrepareOk { view, length }, out);
                self.commit(committed, out);
            }
            Message::PrepareOk { view, length } if view == current && self.leads() => {
                let known = self.lengths.entry(from).or_default();
                *known = length.max(*known);
                self.commit_stored(out);
            }
            Message::StartViewChange { view } if view > current => self.change_view(view, out),
            Message::PrepareOk { .. } | Message::StartViewChange { .. } => {}
            Message::DoViewChange(stored) => {
                if stored.view > current {
                    self.change_view(stored.view, out);
                }
                if stored.view == self.stored.view && self.is_changing() {
                    self.offers.insert(from, stored);
                    self.begin_view(out);
                }
            }
        }
    }
}

#[derive(Clone)]
struct Server {
    takes_best_log: bool,
}

impl Actor for Server {
    type Msg = RegisterMsg<u64, char, Message>;
    type State = Replica;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, me: Id, _: &Option<()>, out: &mut Out<Self>) -> Replica {
        // The next primary is the one that may hear nothing.
        if me == Id::from(1) {
            out.set_timer((), model_timeout());
        }
        Replica {
            me: me.into(),
            takes_best_log: self.takes_best_log,
            ..Replica::default()
        }
    }

    fn on_msg(&self, _: Id, own: &mut Cow<Replica>, from: Id, msg: Self::Msg, out: &mut Out<Self>) {
        let request = |number, value| Request {
            client: from,
            number,
            value,
        };
        match msg {
            RegisterMsg::Internal(message) => own.to_mut().receive(from.into(), message, out),
            RegisterMsg::Put(id, value) => own.to_mut().propose(request(id, Some(value)), out),
            RegisterMsg::Get(id) => own.to_mut().propose(request(id, None), out),
            RegisterMsg::PutOk(_) | RegisterMsg::GetOk(..) => {}
        }
    }

    fn on_timeout(&self, _: Id, own: &mut Cow<Replica>, (): &(), out: &mut Out<Self>) {
        let next = own.stored.view + 1;
        own.to_mut().change_view(next, out);
    }
}

fn check(takes_best_log: bool) {
    let client = RegisterActor::Client {
        put_count: 1,
        server_count: NODES,
    };
    let server = RegisterActor::Server(Server { takes_best_log });
    ActorModel::new((), LinearizabilityTester::new(Register(UNWRITTEN)))
        .actors(vec![server; NODES])
        .actor(client)
        .init_network(Network::new_unordered_nonduplicating([]))
        .record_msg_in(RegisterMsg::record_returns)
        .record_msg_out(RegisterMsg::record_invocations)
        .property(Expectation::Always, "linearizable", |_, state| {
            state.history.serialized_history().is_some()
        })
        .property(Expectation::Always, "one log", |_, state| {
            let logs = state
                .actor_states
                .iter()
                .filter_map(|actor| match &**actor {
                    RegisterActorState::Server(own) => own.stored.log.get(..own.committed),
                    RegisterActorState::Client { .. } => None,
                });
            let agree = |one: &[_], other: &[_]| one.starts_with(other) || other.starts_with(one);
            { logs.clone() }.all(|one| logs.clone().all(|other| agree(one, other)))
        })
        .checker()
        .spawn_bfs()
        .join()
        .assert_properties();
}

#[test]
fn no_change_of_view_loses_anything() {
    check(true);
}

#[test]
#[should_panic(expected = "counterexample")]
fn one_that_does_is_found() {
    check(false);
}
