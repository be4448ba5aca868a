//! The events of an async service are judged and reported.

use std::time::Duration;

use tribunal_checkers::Spec;
use tribunal_simulator::asynchronous::{Covered, Node};
use tribunal_simulator::protocol_events::{NodeSet, PaxosEvent, Payload};
use tribunal_simulator::simulate_async;
use tribunal_simulator::testing::{Failure, Reason};

use crate::says;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Nothing;

impl Spec for Nothing {
    type Op = ();
    type Ret = ();

    fn apply(&mut self, (): &()) {}
}

/// Runs two nodes that emit these events after each start.
fn run(events: fn(Node) -> Vec<PaxosEvent>) -> Result<Covered, Failure> {
    let serve = move |node: Node| async move {
        tokio::time::sleep(Duration::from_millis(1)).await;
        events(node).into_iter().for_each(|event| node.emit(event));
        std::future::pending::<()>().await;
    };
    let simulation = simulate_async::<Nothing>()
        .nodes(2, serve)
        .clients(2, async |_, ()| Ok(()));
    simulation.workload(|_| ()).faults("kill").seeds(..4).run()
}

/// Returns the events of a node that chooses a value alone. It learns first, which is allowed within one poll.
fn chooses(value: &str, quorum: usize) -> Vec<PaxosEvent> {
    let (slot, ballot, value) = (1, 1.into(), Payload::text(value));
    let (voters, quorum) = (NodeSet::all(2), Some(quorum));
    vec![
        PaxosEvent::Configuration { voters, quorum },
        PaxosEvent::Learn { slot, value },
        PaxosEvent::Accept {
            slot,
            ballot,
            value,
        },
        PaxosEvent::Apply { slot, value },
    ]
}

#[test]
fn a_restarted_node_may_apply_again() {
    says(
        &run(|_| chooses("a", 1)).unwrap(),
        &["from 2 nodes", "checked total-order"],
    );
}

#[test]
fn violations_fail_the_test() {
    let differs = run(|node| chooses(&format!("of-{}", node.id()), 1));
    says(&differs.unwrap_err(), &["INVALID", "agreement"]);
    says(
        &run(|_| chooses("a", 2)).unwrap_err(),
        &["INVALID", "learn-only-chosen"],
    );
}

#[test]
fn a_wrong_event_is_unknown() {
    let failure = run(|_| chooses("a", 3)).unwrap_err();
    says(&failure, &["instrumentation error"]);
    assert_eq!(failure.reason, Reason::Unknown);
}
