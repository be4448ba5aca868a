//! Decides which parts of a system have recovered after the faults. Nothing here runs a program or reads a clock.
//!
//! Each module derives the [`Work`] that remains from recorded events, and [`progress`] has the one rule for all of them.
//!
//! | module | part | its work is done when |
//! |---|---|---|
//! | [`operations`] | a kind of operation at a node; a key | it succeeds again |
//! | [`finals`] | a final read | it is answered, and has what other nodes have |
//! | [`replicas`] | a replica in a consensus group | it reaches the newest entry |
//! | [`outages`] | a follower without events | the cluster serves while it depends on it |
//! | [`output`] | jobs, a worker, a lock | its line is printed again |
//! | [`stability`] | a checker with `eventually_ms` | it holds, and stays true |

pub(super) mod finals;
pub(super) mod fresh;
pub(super) mod operations;
pub(super) mod outages;
pub(super) mod output;
pub(super) mod progress;
pub(super) mod replicas;
pub(super) mod stability;
mod work;

use std::collections::BTreeSet;

use tribunal_engine::plan::generator::Call;
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use self::operations::Operations;
pub(super) use self::work::{Blame, Part, Stall, Work, text_of};

/// An operation of a client that has ended.
#[derive(Clone, Debug)]
pub(super) struct Ended {
    pub(super) thread: usize,
    pub(super) node: NodeId,
    pub(super) call: Call,
    pub(super) kind: Kind,
    /// Its result or its error.
    pub(super) value: Value,
    /// True if its client never replied.
    pub(super) is_timeout: bool,
    pub(super) at_us: u64,
    /// The number of faults so far, including their ends.
    pub(super) faults: usize,
    /// True if a fault began or ended while it was in flight.
    pub(super) spans_fault: bool,
}

/// The events of a run from which its recovery is judged.
#[derive(Debug, Default)]
pub(super) struct RecoveryRecord {
    pub(super) operations: Operations,
    /// The number of operations before the faults ended, and the operations since.
    pub(super) ended_before_heal: usize,
    pub(super) after_heal: Vec<Ended>,
    /// The end of the faults and of the operator's work, once that has come.
    pub(super) healed_us: Option<u64>,
    /// The updates that have failed since the last success and the last fault, although they have worked before.
    pub(super) failed_updates: Vec<Ended>,
    /// The nodes that led when a fault began or ended.
    pub(super) leaders: NodeSet,
    /// The consensus groups in which several nodes had reported entries before the first fault.
    pub(super) replicated_groups: Option<BTreeSet<Option<String>>>,
    /// The work that was not completed.
    pub(super) stalls: Vec<Stall>,
    /// True once a long wait has checked the run so far, and if it was invalid.
    pub(super) was_checked: bool,
    pub(super) is_abandoned: bool,
}

impl RecoveryRecord {
    /// Returns whether all faults have ended.
    pub(super) fn has_begun(&self) -> bool {
        self.healed_us.is_some()
    }

    /// Records an update of the workload that the state of the data cannot prevent.
    pub(super) fn record_update(&mut self, ended: &Ended) {
        if ended.kind == Kind::Ok
            || self
                .failed_updates
                .first()
                .is_some_and(|it| it.faults != ended.faults)
        {
            self.failed_updates.clear();
        }
        if ended.kind != Kind::Ok && self.operations.has_worked(&ended.call) {
            self.failed_updates.push(ended.clone());
        }
    }

    pub(super) fn record(&mut self, ended: Ended) {
        if self.has_begun() {
            self.operations.record_attempt(&ended);
            self.after_heal.push(ended);
        } else {
            self.operations.record(&ended);
            self.ended_before_heal += 1;
        }
    }

    /// Lists the work whose failure prevents a pass.
    pub(super) fn failures(&self) -> impl Iterator<Item = &Work> {
        let all = self.stalls.iter().map(|it| &it.work);
        all.filter(|it| matches!(it.blame, Blame::Certain | Blame::Possible))
    }
}
