//! The interface between a cluster and the driver that runs its nodes.

use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::any::{Action, AnyNode};

use super::ending::End;
use crate::runtime::env::HostTurn;

/// Decides what happens next, and owns the nodes: a simulated cluster, or a script.
pub(crate) trait Scheduler {
    /// Returns the time of the last event, in nanoseconds from the start of the run.
    fn now_ns(&self) -> u64;

    /// Returns a node with its disk.
    fn node(&mut self, node: NodeId) -> &mut dyn AnyNode;

    /// Carries out what a node asked for, in order, and shows the node to the observer.
    fn perform(&mut self, node: NodeId, cause: Cause, actions: &mut Vec<Action>);

    /// Returns what the driver has to do next.
    fn next_action(&mut self) -> DriverAction;

    /// Ends the run early, at a point where it [may](DriverAction::MayStop) end.
    fn stop(&mut self) {}
}

/// The next task of a driver.
pub(crate) enum DriverAction {
    /// Start a node from its disk.
    Boot(NodeId),
    /// Give a node its next turn.
    HostTurn(NodeId, HostTurn),
    /// The node has crashed: discard the task that runs it.
    #[cfg_attr(
        not(madsim),
        allow(dead_code, reason = "only a node under madsim has tasks to end")
    )]
    Kill(NodeId),
    /// Call [`stop`](Scheduler::stop) if the run should end early. Then ask again.
    MayStop,
    /// Nothing: the run is over.
    Done(End),
}
