//! The events of an actor are judged and reported in simulations, replays and searches.

use serde::{Deserialize, Serialize};
use tribunal_simulator::prelude::*;
use tribunal_simulator::protocol_events::{NodeId, Payload, RaftEvent};
use tribunal_simulator::{Explore, Simulate, explore, explore_opaque};

use crate::says;

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
enum Way {
    Right,
    Silent,
    OnlyCommits,
    OwnEntry,
    SkipsAnIndex,
}

/// The first node serves all clients, and tells every node to apply one entry after each start.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Replica {
    has_applied: bool,
}

impl Actor for Replica {
    const NAME: &'static str = "replica";
    type Message = ();
    type Timer = ();
    type Disk = StateMachine;

    fn start(_: &mut Context<'_, Self>) -> Self {
        Self { has_applied: false }
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        if let Event::Request(request) = event {
            if context.me() != NodeId(0) {
                return context.redirect(request, Some(NodeId(0)));
            }

            let mut machine = context.disk().clone();
            let output = machine.apply(request.client, request.sequence, request.command);
            context.save(machine);
            context.broadcast(&());
            if let Some(output) = output {
                context.reply(request, output);
            }
        }

        if !std::mem::replace(&mut self.has_applied, true) {
            let value = Payload::text("same");
            let append = |index, value| RaftEvent::Append {
                index,
                term: 1,
                value,
            };
            let events = match context.config() {
                Way::Right => vec![append(1, value), RaftEvent::Apply { index: 1, value }],
                Way::Silent => vec![],
                Way::OnlyCommits => vec![RaftEvent::Commit { index: 1 }],
                Way::OwnEntry => vec![append(1, Payload::text(&format!("of-{}", context.me())))],
                Way::SkipsAnIndex => vec![append(1, value), append(3, value)],
            };
            events.into_iter().for_each(|event| context.emit(event));
        }
    }
}

fn simulation(way: Way) -> Simulate {
    simulate::<Replica>()
        .nodes(2)
        .faults("kill")
        .seeds(..8)
        .config(way)
}

fn searches(way: Way) -> [Explore<Replica>; 2] {
    [explore(), explore_opaque()].map(|search| {
        search
            .nodes(2)
            .client("write x 1")
            .client("read x")
            .crashes(1)
            .config(way)
    })
}

fn failures(way: Way) -> [Failure; 3] {
    let [compared, opaque] = searches(way).map(|search| search.run().unwrap_err());
    [simulation(way).run().unwrap_err(), compared, opaque]
}

#[test]
fn a_pass_says_what_was_checked() {
    let parts = [
        "from 2 nodes",
        "checked log-matching",
        "vote-once: report `vote`",
    ];
    says(&simulation(Way::Right).run().unwrap(), &parts);
    for search in searches(Way::Right) {
        let parts = [
            "checked log-matching",
            "not all of their events were printed",
        ];
        says(&search.run().unwrap(), &parts);
    }

    let silent = simulation(Way::Silent).run().unwrap().to_string();
    assert!(!silent.contains("report `"), "{silent}");
}

#[test]
fn a_violation_is_shrunk_and_drawn() {
    for failure in failures(Way::OwnEntry) {
        says(
            &failure,
            &["INVALID", "log-matching", "t1 of-n1", "t1 of-n2", "^^^"],
        );
    }
}

#[test]
fn a_violation_replays() {
    let folder = std::env::temp_dir().join(format!("tribunal-events-{}", std::process::id()));
    simulation(Way::OwnEntry)
        .trace_dir(&folder)
        .run()
        .unwrap_err();

    let replayed = simulation(Way::OwnEntry).replay(folder.join("trace.jsonl"));
    std::fs::remove_dir_all(folder).unwrap();
    says(&replayed.unwrap(), &["log-matching"]);
}

#[test]
fn wrong_or_useless_events_are_unknown() {
    for (way, why) in [
        (Way::SkipsAnIndex, "instrumentation error in an event of n"),
        (Way::OnlyCommits, "no property"),
    ] {
        for failure in failures(way) {
            says(&failure, &[why]);
            assert_eq!(failure.reason, Reason::Unknown);
        }
    }
}
