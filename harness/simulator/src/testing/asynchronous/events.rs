//! Judges the protocol events of an async service. Each run has a thread of its own, which holds its monitor.

use std::cell::RefCell;

use madsim::time::TimeHandle;
use tribunal_checkers::properties::Monitor;
use tribunal_checkers::properties::events::{EventChecker, Origin};
use tribunal_histories::protocol_events::ProtocolEvent;
use tribunal_histories::{Digest, NodeId};

thread_local! {
    static MONITOR: RefCell<Option<Monitor>> = const { RefCell::new(None) };
}

/// Judges an event of a node in a cluster of this size.
pub(super) fn observe(node: NodeId, nodes: usize, event: &ProtocolEvent) {
    // A destructor may emit after the run.
    let Some(clock) = TimeHandle::try_current() else {
        return;
    };
    let time = u64::try_from(clock.elapsed().as_nanos()).unwrap_or(u64::MAX);

    MONITOR.with_borrow_mut(|monitor| {
        let monitor = monitor
            .get_or_insert_with(|| Monitor::default().with_events(EventChecker::of_cluster(nodes)));
        // Time passes between any two polls, so this settles the events of earlier polls.
        if let Some(earlier) = time.checked_sub(1) {
            monitor.settle_events(earlier);
        }
        monitor.observe_event(
            Origin {
                time,
                ..Origin::of(node)
            },
            event,
        );
    });
}

/// Returns the nodes whose last report says that they lead.
pub(super) fn leaders() -> Vec<NodeId> {
    MONITOR.with_borrow(|monitor| {
        let checker = monitor.iter().filter_map(Monitor::events);
        checker.flat_map(EventChecker::leaders).collect()
    })
}

/// Returns the abstract state of the cluster from the view of a node, if events were reported.
pub(super) fn state(node: NodeId) -> Option<Digest> {
    MONITOR.with_borrow(|monitor| Some(monitor.as_ref()?.events()?.abstract_state(node)))
}

/// Ends a run, and returns its monitor.
pub(super) fn finish() -> Monitor {
    let mut monitor = MONITOR.take().unwrap_or_default();
    monitor.settle_events(u64::MAX);
    monitor
}
