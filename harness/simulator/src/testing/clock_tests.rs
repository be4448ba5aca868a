//! An actor has a clock that faults can set, and random numbers that follow from the seed.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_protocols::actor::{Context, Event, Request};
use tribunal_protocols::state_machine::{Action, Object, Output};

use super::*;

/// The first node keeps the value with the latest time, which is that of the node that a client has asked.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct LatestWins {
    number: u64,
    latest: (Duration, Object),
    /// The writes that have arrived: clients may send them again.
    writes: BTreeSet<(u32, u32)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Message {
    Ask(Request, Duration),
    Answer(Request, Output),
}

impl LatestWins {
    fn carry_out(&mut self, request: &Request, time: Duration) -> Output {
        match request.command.action {
            Action::Read => Output::Value(self.latest.1.clone()),
            Action::Write(value) => {
                let is_first = self.writes.insert((request.client, request.sequence));
                if is_first && time > self.latest.0 {
                    self.latest = (time, Object::Integer(value));
                }
                Output::Done
            }
            _ => Output::Mismatch,
        }
    }
}

impl Actor for LatestWins {
    const NAME: &'static str = "latest-wins";
    type Message = Message;
    type Timer = ();
    type Disk = ();

    fn start(context: &mut Context<'_, Self>) -> Self {
        Self {
            number: context.random().next_u64(),
            latest: (Duration::ZERO, Object::Absent),
            writes: BTreeSet::new(),
        }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        match event {
            Event::Request(request) => {
                let first = context.nodes().next().expect("there is a node");
                context.send(first, Message::Ask(request, context.now()));
            }
            Event::Message {
                from,
                message: Message::Ask(request, time),
            } => {
                let output = self.carry_out(&request, time);
                context.send(from, Message::Answer(request, output));
            }
            Event::Message {
                message: Message::Answer(request, output),
                ..
            } => context.reply(request, output),
            Event::Timer(()) => {}
        }
    }

    fn invariant(nodes: &Running<'_, Self>) -> Result<(), String> {
        let numbers: BTreeSet<u64> = nodes.iter().map(|(_, node)| node.number).collect();
        if numbers.len() == nodes.iter().count() {
            Ok(())
        } else {
            Err("two nodes drew the same number".to_owned())
        }
    }
}

#[test]
fn clocks_agree_until_faults_set_them() {
    let simulate = || simulate::<LatestWins>().nodes(3);
    simulate().faults(Faults::Packet).assert_valid();

    let failure = simulate().faults(Faults::Clock).run().unwrap_err();
    assert!(failure.contains("not linearizable"), "{failure}");
    assert!(failure.contains("nothing more can be removed"), "{failure}");
    assert!(failure.contains("  clock n"), "{failure}");
}

#[test]
fn each_seed_has_its_numbers() {
    let mut simulate = simulate::<LatestWins>().faults([]).seeds(0..20);
    for (name, odd) in [("n1 drew an even number", 0), ("n1 drew an odd number", 1)] {
        simulate = simulate.sometimes::<LatestWins>(name, move |nodes| {
            let first = nodes.iter().next();
            first.is_some_and(|(_, node)| node.number % 2 == odd)
        });
    }
    simulate.assert_valid();
}

#[test]
fn an_exploration_has_no_time() {
    let failure = explore::<LatestWins>().run().unwrap_err();
    assert_eq!(failure.reason, Reason::Refused, "{failure}");
    assert!(
        failure.contains("not available in an exploration"),
        "{failure}"
    );
}
