//! The interface between the exam and a running system.

use tribunal_checkers::properties::events::ReplicaPosition;
use tribunal_histories::{NodeId, NodeSet};

use super::progress::REPEATING_US;
use super::record::Record;
use super::work::{Lock, Stall, Work};
use super::workload::Ended;
use crate::plan::generator::{Call, Context};
use crate::plan::nemesis::Fault;

/// A system whose faults have ended, and whose clients are idle.
pub trait Recoverable {
    fn record(&self) -> &Record;

    fn record_mut(&mut self) -> &mut Record;

    fn now_us(&self) -> u64;

    fn pause(&mut self, duration_us: u64);

    /// Returns the time within which each part must make progress.
    fn limit_us(&self) -> u64;

    /// Returns whether further probes could show anything. After a crash or an interruption, they cannot.
    fn can_probe(&self) -> bool;

    /// Returns the nodes that must work.
    fn members(&self) -> NodeSet;

    /// Lists the clients of a node, which may have none.
    fn threads_at(&self, node: NodeId) -> Vec<usize>;

    /// Returns what a generator would know if it were asked now.
    fn context(&self) -> Context;

    /// Makes calls on their threads, as many at a time as possible. Their outcomes must reach the [`Record`] and its
    /// [unused calls](super::UnusedCalls::follow).
    fn call(&mut self, calls: Vec<(usize, Call)>) -> Vec<Ended>;

    /// Begins or ends an outage. It is only called with the method of an [`OutagePlan`](super::OutagePlan).
    fn inject(&mut self, fault: &Fault);

    /// Returns how far each replica has come, if replicas report that.
    fn replicas(&mut self) -> Vec<ReplicaPosition> {
        Vec::new()
    }

    /// Lists the pools of workers, in the same order for each copy of the system.
    fn pools(&mut self) -> Vec<Pool> {
        Vec::new()
    }

    /// Lists all holds of locks so far, oldest first. `None` if the system has no locks.
    fn holds(&mut self) -> Option<Vec<Hold>> {
        None
    }

    /// Returns whether a long wait should end, because the run has failed anyway.
    fn should_give_up(&mut self) -> bool {
        false
    }

    /// Returns a shorter limit if this work waits for nodes in a busy loop.
    fn livelock_limit_us(&self, pending: &[Work]) -> Option<u64> {
        pending
            .iter()
            .all(Work::is_repeating)
            .then_some(REPEATING_US)
    }

    /// Lists the times until the timeouts of the threads that have waited for at least this long.
    fn timeouts_us(&mut self, _waited_us: u64) -> Vec<u64> {
        Vec::new()
    }

    /// Returns whether the exam may take longer, to find an operation that fails only now and then.
    fn is_thorough(&self) -> bool {
        true
    }

    fn report(&mut self, stalls: Vec<Stall>) {
        self.record_mut().stalls.extend(stalls);
    }
}

/// Nodes that run the same program, and may share the jobs that one kind of operation orders.
#[derive(Clone, Debug)]
pub struct Pool {
    pub workers: NodeSet,
    /// The name of the operation.
    pub order: String,
    /// The jobs that these workers have finished.
    pub jobs: Vec<Job>,
    /// The number of orders that no node has finished.
    pub missing: u64,
    /// The time after which another check reports missing jobs.
    pub limit_us: u64,
}

/// A job that was finished between two moments.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    pub node: NodeId,
    pub at_us: u64,
    pub until_us: u64,
}

#[derive(Clone, Debug)]
pub struct Hold {
    pub lock: Lock,
    pub node: NodeId,
    pub at_us: u64,
    pub is_released: bool,
    /// True if its process ended before it released the lock.
    pub is_abandoned: bool,
}
