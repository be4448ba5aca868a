//! A service with its own operations and a configuration is simulated, replayed and explored.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Spec;

use super::*;
use crate::actor::{Context, Event};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Op {
    Acquire { owner: u64 },
    Release(u64),
}

/// A lock, and its holder.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lock(Option<u64>);

impl Spec for Lock {
    type Op = Op;
    type Ret = bool;

    fn apply(&mut self, op: &Op) -> bool {
        let (before, after) = match *op {
            Op::Acquire { owner } => (None, Some(owner)),
            Op::Release(owner) => (Some(owner), None),
        };
        let is_allowed = self.0 == before;
        if is_allowed {
            self.0 = after;
        }
        is_allowed
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Config {
    Right,
    Forgets,
    StopsReleasing,
}

/// The first node has the lock, and the last result of each client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Server(Config, <Self as Actor>::Disk);

impl Actor for Server {
    const NAME: &'static str = "lock";
    type Message = ();
    type Timer = ();
    type Disk = (Lock, BTreeMap<u32, (u32, bool)>);

    fn start(context: &mut Context<'_, Self>) -> Self {
        Self(context.config(), context.disk().clone())
    }

    fn step(&mut self, _: Event<Self>, _: &mut Context<'_, Self>) {}
}

impl Service for Server {
    type Spec = Lock;

    fn call(&mut self, call: Call<Op>, context: &mut Context<'_, Self>) {
        let first = context.nodes().next();
        if first != Some(context.me()) {
            return call.redirect(context, first);
        }

        let Self(config, (lock, sessions)) = self;
        let is_late = sessions.values().any(|(sequence, _)| *sequence > 3);
        if *config == Config::StopsReleasing && is_late && matches!(call.op, Op::Release(_)) {
            return;
        }
        let session = sessions.entry(call.client).or_default();
        if session.0 < call.sequence {
            *session = (call.sequence, lock.apply(&call.op));
        }
        let (sequence, ret) = *session;
        if *config != Config::Forgets {
            context.save(self.1.clone());
        }
        if sequence == call.sequence {
            call.reply(context, ret);
        }
    }
}

fn simulation() -> Simulate {
    let simulation = simulate_service::<Server>(|random| {
        let owner = random.below(2);
        if random.chance(0.5) {
            Op::Acquire { owner }
        } else {
            Op::Release(owner)
        }
    });
    simulation.nodes(2).clients(2).faults("kill").seeds(..10)
}

#[test]
fn a_service_is_simulated_against_its_spec() {
    simulation().config(Config::Right).assert_valid();

    let folder = std::env::temp_dir().join(format!("tribunal-lock-{}", std::process::id()));
    let forgets = simulation().config(Config::Forgets).trace_dir(&folder);
    let failure = forgets.run().unwrap_err();
    assert!(failure.contains("the Spec returns"), "{failure}");
    assert!(failure.contains("nothing more can be removed"), "{failure}");

    // The trace has the configuration.
    let steps = simulation().replay(folder.join("trace.jsonl")).unwrap();
    assert!(steps.contains("Acquire { owner: "), "{steps}");
    assert!(steps.contains("not linearizable"), "{steps}");
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
fn every_kind_of_operation_must_be_answered_after_the_faults() {
    let simulation = simulation().config(Config::StopsReleasing).faults("none");
    let failure = simulation.operations(12).seeds(0..1).run().unwrap_err();
    assert!(failure.contains("violates liveness"), "{failure}");
}

#[test]
fn a_service_is_explored_against_its_spec() {
    let search = |config| {
        let search = explore_service::<Server>().config(config).nodes(2);
        let search = search.calls([Op::Acquire { owner: 1 }, Op::Release(1)]);
        search.calls([Op::Acquire { owner: 2 }]).crashes(1)
    };
    let visited = search(Config::Right).finally_call(Op::Release(2)).run();
    assert!(visited.unwrap().states() > 20);

    let failure = search(Config::Forgets).run().unwrap_err();
    assert!(
        matches!(&failure.reason, Reason::Reachable { violated } if violated == "linearizability"),
        "{failure}"
    );

    let mixed = search(Config::Right).client("read x").run().unwrap_err();
    assert_eq!(mixed.reason, Reason::Refused);
}

#[test]
fn a_missing_configuration_is_named() {
    let failure = simulation().seeds(0..1).run().unwrap_err();
    assert!(failure.contains("pass one to `.config(…)`"), "{failure}");
}
