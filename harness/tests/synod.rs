//! `examples/events/synod.py` as an actor. Both must have the same number of states.
//!
//! This is a test binary of its own, because an actor registers itself as a protocol, and other tests list those.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal::actor::{Actor, Context, Event, NodeId, Request};
use tribunal::protocol_events::{self, PaxosEvent, Payload};
use tribunal_exploration::Asked;
use tribunal_protocols::state_machine::{Action, Object, Output};
use tribunal_test_needs::needs;

const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/events/synod.py");

type Ballot = (u64, u64);
type Vote = (Ballot, Option<i64>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Message {
    Prepare,
    Promise(Vote),
    Accept(Option<i64>),
    Accepted,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Proposal {
    request: Request,
    ballot: Ballot,
    is_prepared: bool,
    voters: BTreeSet<NodeId>,
    best: Vote,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Synod {
    /// A printed state has no deadlines, so the search of a program also tells states apart by this.
    timed_out_last: bool,
    promised: Ballot,
    accepted: Vote,
    proposal: Option<Proposal>,
}

impl Synod {
    fn send(&mut self, to: NodeId, message: (Ballot, Message), cx: &mut Context<'_, Self>) {
        if to == cx.me() {
            self.receive(to, message, cx);
        } else {
            cx.send(to, message);
        }
    }

    fn prepare(&mut self, request: Request, cx: &mut Context<'_, Self>) {
        let ballot = (self.promised.0 + 1, cx.me().index() as u64);
        let value = match request.command.action {
            Action::Write(value) => Some(value),
            _ => None,
        };
        self.proposal = Some(Proposal {
            request,
            ballot,
            is_prepared: false,
            voters: BTreeSet::new(),
            best: ((0, 0), value),
        });

        cx.set_timer((), Duration::from_millis(200)..=Duration::from_millis(400));
        cx.nodes()
            .for_each(|node| self.send(node, (ballot, Message::Prepare), cx));
    }

    fn count(
        &mut self,
        voter: NodeId,
        ballot: Ballot,
        promise: Option<Vote>,
        cx: &mut Context<'_, Self>,
    ) {
        let is_awaited =
            |it: &&mut Proposal| it.ballot == ballot && it.is_prepared == promise.is_none();
        let Some(proposal) = self.proposal.as_mut().filter(is_awaited) else {
            return;
        };
        proposal.voters.insert(voter);
        proposal.best = proposal.best.max(promise.unwrap_or_default());
        if proposal.voters.len() < cx.majority() {
            return;
        }

        let (request, value) = (proposal.request, proposal.best.1);
        if proposal.is_prepared {
            cx.emit(PaxosEvent::Learn {
                slot: 0,
                value: Payload::of(&value),
            });
        } else if value.is_some() {
            (proposal.is_prepared, proposal.voters) = (true, BTreeSet::new());
            return cx
                .nodes()
                .for_each(|node| self.send(node, (ballot, Message::Accept(value)), cx));
        }

        let output = match request.command.action {
            Action::Write(own) if value == Some(own) => Output::Done,
            Action::Write(_) => Output::Mismatch,
            _ => Output::Value(value.map_or(Object::Absent, Object::Integer)),
        };
        cx.reply(request, output);
        cx.cancel_timer(());
        self.proposal = None;
    }

    fn receive(
        &mut self,
        from: NodeId,
        (ballot, message): (Ballot, Message),
        cx: &mut Context<'_, Self>,
    ) {
        let reported = protocol_events::Ballot(ballot.0, ballot.1);
        match message {
            Message::Prepare if ballot > self.promised => {
                self.promised = ballot;
                cx.emit(PaxosEvent::Promise {
                    slot: None,
                    ballot: reported,
                });
                self.send(from, (ballot, Message::Promise(self.accepted)), cx);
            }
            Message::Accept(value) if ballot >= self.promised => {
                (self.promised, self.accepted) = (ballot, (ballot, value));
                cx.emit(PaxosEvent::Accept {
                    slot: 0,
                    ballot: reported,
                    value: Payload::of(&value),
                });
                self.send(from, (ballot, Message::Accepted), cx);
            }
            Message::Promise(vote) => self.count(from, ballot, Some(vote), cx),
            Message::Accepted => self.count(from, ballot, None, cx),
            Message::Prepare | Message::Accept(_) => {}
        }
    }
}

impl Actor for Synod {
    const NAME: &'static str = "synod";
    type Message = (Ballot, Message);
    type Timer = ();
    type Disk = ();

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.emit(PaxosEvent::Configuration {
            voters: cx.nodes().collect(),
            quorum: None,
        });
        Self::default()
    }

    fn step(&mut self, event: Event<Self>, cx: &mut Context<'_, Self>) {
        self.timed_out_last = matches!(event, Event::Timer(()));

        match (event, &self.proposal) {
            (Event::Request(request), Some(_)) => cx.reply(request, Output::Mismatch),
            (Event::Request(request), None)
            | (Event::Timer(()), &Some(Proposal { request, .. })) => self.prepare(request, cx),
            (Event::Message { from, message }, _) => self.receive(from, message, cx),
            (Event::Timer(()), None) => {}
        }
    }
}

fn assert_same_states(clients: &[&str], timeouts: u8) {
    let folder = tempfile::tempdir().unwrap();
    let actor = tribunal::explore::<Synod>()
        .nodes(3)
        .asks(Asked::Own)
        .crashes(0)
        .retries(0)
        .timeouts(timeouts);
    let actor = clients
        .iter()
        .fold(actor, |search, client| search.client(*client));
    let states = actor.run().unwrap().states();

    // An actor has no clock, and so neither waits nor silent timeouts.
    let flags = format!(
        "explore maelstrom -w lin-kv --asks own --timeouts prepare={timeouts},wait=0 --budget 10m"
    );
    let output = Command::new(env!("CARGO_BIN_EXE_tribunal"))
        .args(flags.split(' '))
        .args(clients.iter().map(|client| format!("--client={client}")))
        .args(["--message-format=json", "--", "python3", "-S", PROGRAM])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");

    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["searches"][0]["progress"]["distinct"], states);
    assert!(states > 100);
}

#[needs(python3, ptrace)]
#[test]
fn the_program_has_as_many_states_as_the_actor() {
    assert_same_states(&["write x 1"], 1);
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn the_program_has_as_many_states_as_the_actor_with_two_proposers() {
    assert_same_states(&["write x 1", "write x 2"], 0);
}
