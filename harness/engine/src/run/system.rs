//! The interface between an audit and a foreign system, including the faults that the system supports.

pub mod drive;
mod inject;
mod run_log;

use std::collections::BTreeSet;

use tribunal_histories::{Kind, NodeId, SortedMap, Value};

use crate::plan::declarations::Declarations;
use crate::plan::generator::Invocation;
use crate::plan::nemesis::{DiskLoss, Fault, Grudge, Members, Nemesis, PacketRates, ServerFault};
pub use inject::{CannotInject, inject};
pub use run_log::RunLog;

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Completion {
    /// The thread whose operation it is.
    pub thread: usize,
    /// `ok`, `fail` or `info`.
    pub kind: Kind,
    /// The result of an `ok`.
    pub value: Value,
}

/// A foreign system while it runs. It has its own clock, which is simulated or real.
pub trait SystemUnderTest {
    /// Returns the number of nodes.
    fn nodes(&self) -> usize;

    /// Returns the time since the start, in microseconds.
    fn now_us(&self) -> u64;

    /// Returns the nodes that run, including paused ones.
    fn up(&self) -> BTreeSet<NodeId>;

    /// Returns the log of everything that happens.
    fn ledger(&mut self) -> &mut RunLog;

    /// Returns what the workload declares about its operations.
    fn declarations(&self) -> Declarations {
        Declarations::default()
    }

    /// Begins an operation.
    fn call(&mut self, invocation: &Invocation);

    /// Gives up the operation in flight on a thread.
    fn give_up(&mut self, thread: usize) -> Completion;

    /// Lets time pass until this time, until operations have ended, or until the system is
    /// [broken](SystemUnderTest::is_broken), whichever comes first. Without a time, continues until nothing more
    /// happens by itself.
    fn advance(&mut self, until_us: Option<u64>) -> Vec<Completion>;

    /// After the last fault, waits until every node takes part again or is known not to. In simulated time, this is not
    /// needed.
    fn recover(&mut self, _stop: &dyn Fn() -> bool) {}

    /// Returns whether the system cannot continue.
    fn is_broken(&self) -> bool;

    /// Returns whether a thread's client has taken the operation in flight. Only then does the time limit for its
    /// answer begin, so the start of the client does not count.
    fn has_begun(&self, _thread: usize) -> bool {
        true
    }

    /// Returns the node to which a thread's client always belongs, if there is one. Then operations must succeed at
    /// each node.
    fn beside(&self, _thread: usize) -> Option<NodeId> {
        None
    }

    /// Returns the nodes that lead, if that is known. Faults may be aimed at them.
    fn leaders(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Returns how many faults so far had no effect, by kind. An example is a cut that no message tried to cross. Such
    /// faults do not count as injected.
    fn idle_faults(&self) -> SortedMap<&'static str, u64> {
        SortedMap::new()
    }

    /// Reports the triggers that have fired to the nemesis, and takes new ones from it. It is called before faults are
    /// injected.
    fn poll_triggers(&mut self, _nemesis: &mut Nemesis) {}

    /// Reduces a fault to the part that the system can take at the moment. Returns `None` if nothing is left.
    fn admit(&mut self, fault: Fault) -> Option<Fault> {
        Some(fault)
    }

    /// Returns the members and the spares, if they can change.
    fn members(&self) -> Members {
        Members::default()
    }

    /// Returns the interface for killing nodes, if the system supports it.
    fn as_kill(&mut self) -> Option<&mut dyn Kill> {
        None
    }

    /// Returns the interface for pausing nodes, if the system supports it.
    fn as_pause(&mut self) -> Option<&mut dyn Pause> {
        None
    }

    /// Returns the interface for cutting links, if the system supports it.
    fn as_cut(&mut self) -> Option<&mut dyn Cut> {
        None
    }

    /// Returns the interface for disturbing messages, if the system supports it.
    fn as_disturb(&mut self) -> Option<&mut dyn Disturb> {
        None
    }

    /// Returns the interface for damaging disks, if the system supports it.
    fn as_damage(&mut self) -> Option<&mut dyn Damage> {
        None
    }

    /// Returns the interface for setting clocks, if the system supports it.
    fn as_set_clock(&mut self) -> Option<&mut dyn SetClock> {
        None
    }

    /// Returns the interface for the faults of servers, if the system supports them.
    fn as_server(&mut self) -> Option<&mut dyn RunServerFault> {
        None
    }

    /// Returns the nodes that lost their disks and do not serve again yet.
    fn recovering(&self) -> BTreeSet<NodeId> {
        BTreeSet::new()
    }
}

/// Nodes can be killed and started again.
pub trait Kill {
    /// Kills the node's processes at once. Its files remain.
    fn kill(&mut self, node: NodeId);

    /// Kills the node's processes as a power failure does, without telling the other nodes.
    fn power_off(&mut self, node: NodeId) {
        self.kill(node);
    }

    /// Starts the node again.
    fn restart(&mut self, node: NodeId);
}

/// Nodes can be paused.
pub trait Pause {
    /// Pauses the node. Messages to it wait.
    fn pause(&mut self, node: NodeId);

    /// Lets the node continue.
    fn resume(&mut self, node: NodeId);

    /// Returns the nodes that are paused.
    fn paused(&self) -> BTreeSet<NodeId>;
}

/// Links can be cut, each direction separately.
pub trait Cut {
    /// Cuts exactly these links, and heals all others.
    fn cut(&mut self, grudge: &Grudge);
}

/// Messages can be lost, duplicated, delayed and reordered.
pub trait Disturb {
    /// Disturbs messages at these rates from now on.
    fn disturb(&mut self, rates: PacketRates);
}

/// Disks can lose what was not synced, be slow, and be full.
pub trait Damage {
    /// Applies a loss to the disk of a killed node.
    fn lose(&mut self, node: NodeId, loss: DiskLoss);

    /// Makes syncs of these nodes take this much longer, and those of all other nodes normal.
    fn slow(&mut self, nodes: &BTreeSet<NodeId>, delay_us: u64);

    /// Fills the disks of these nodes. All other disks have space again.
    fn fill(&mut self, nodes: &BTreeSet<NodeId>);
}

/// Clocks of nodes can be wrong.
pub trait SetClock {
    /// Makes the clocks of these nodes run at this speed, in millionths of the true speed.
    fn run_at(&mut self, nodes: &BTreeSet<NodeId>, rate_ppm: u32);

    /// Sets the clocks of these nodes ahead, or back if the number is negative.
    fn bump(&mut self, nodes: &BTreeSet<NodeId>, ahead_us: i64);

    /// Corrects all clocks.
    fn reset(&mut self);
}

/// The faults of servers can begin and end.
pub trait RunServerFault {
    fn begin(&mut self, fault: ServerFault, nodes: &BTreeSet<NodeId>);

    /// Ends the fault at all nodes.
    fn end(&mut self, fault: ServerFault);
}
