//! The events in a simulation's queue.

use tribunal_histories::NodeId;
use tribunal_protocols::cluster::Packet;

/// An event in the queue.
pub(super) enum SimEvent {
    Node(NodeId, NodeEvent),
    /// A packet arrives at a client.
    Response(Packet),
    /// It is time to ask the generator for operations.
    NextOperation,
    /// A client sends an operation again, unless it was sent again in the meantime.
    Retry {
        token: u64,
        attempt: u32,
    },
    /// A client gives up an operation.
    GiveUp {
        token: u64,
    },
    /// It is time to ask the nemesis for faults.
    NextFault,
    /// It is time to check whether the idle cluster has settled.
    CheckSettled,
}

/// An event for a node. If the node is paused, the event waits.
pub(super) enum NodeEvent {
    Packet(Packet),
    /// The [timer](super::sim_node::ArmedTimer) with this generation fires.
    Timer(u64),
    /// A sync has ended, which brought `writes` writes to the disk.
    Synced {
        sync: u64,
        writes: usize,
    },
}
