//! The end of a guided run: the idle cluster must [settle](Settled), and stay settled.
//!
//! For example, the last read is answered at 2.0 s, and the longest timeout is 300 ms. The cluster is checked every
//! 300 ms. At 2.3 s all nodes have caught up with n1. If n1 leads in the same term at 2.6 and 2.9 s, the run ends.
//! Otherwise the checks continue until the limit for liveness.

use tribunal_checkers::properties::settled::{Leadership, Settled};
use tribunal_exploration::PATIENCES;
use tribunal_histories::NodeId;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_protocols::{CrashLoss, Step};

use super::Simulation;
use super::events::SimEvent;
use crate::conditions::NOT_YET;
use crate::runtime::sim::ending::End;

/// The number of further checks that a leader must outlast.
const STABLE_CHECKS: u32 = 2;

/// The progress of a cluster towards its settled state.
#[derive(Debug)]
pub(crate) struct Settling {
    condition: Settled,
    /// Set once the last operation has ended.
    deadline_ns: Option<u64>,
    /// The leader at the last check, and for how many checks it has lasted.
    leadership: (Leadership, u32),
    /// The reason that the last check failed, if it did.
    pub(crate) lacking: Option<String>,
}

impl Settling {
    pub(crate) fn new(condition: Settled) -> Self {
        Self {
            condition,
            deadline_ns: None,
            leadership: (None, 0),
            lacking: None,
        }
    }

    /// Takes the result of a check, and returns whether the cluster has settled.
    fn update(&mut self, checked: Result<Leadership, String>) -> bool {
        let (before, checks) = self.leadership;
        (self.leadership, self.lacking) = match checked {
            Ok(None) => return true,
            Ok(now) if now == before => ((now, checks + 1), None),
            Ok(now) => {
                let why = before.map(|_| "the leadership keeps changing".to_owned());
                ((now, 0), why)
            }
            Err(why) => ((None, 0), Some(why)),
        };
        self.leadership.1 >= STABLE_CHECKS
    }
}

impl Simulation {
    /// Ends the run after its last operation, or begins to wait for the cluster to settle.
    pub(super) fn finish_operations(&mut self) {
        let end = self.normal_end();
        // A failure detector may probe less often than its timeout suggests.
        let limit_us = self
            .settings
            .liveness_us
            .max(PATIENCES.saturating_mul(self.longest_timer_us));
        let Some(settling) = self.settling.as_mut().filter(|_| end == End::Complete) else {
            self.end = self.end.or(Some(end));
            return;
        };
        if settling.deadline_ns.is_some() {
            return;
        }

        settling.deadline_ns = Some(
            self.queue
                .now_ns()
                .saturating_add(limit_us.saturating_mul(1_000)),
        );
        if settling.condition == Settled::FailuresDetected {
            let mut draw = Draw::keyed(self.settings.seed, Domain::Nemesis, 2, 0);
            let node = NodeId::from_index(draw.index(self.sim_nodes.len()));
            let loss = CrashLoss::Last(0);
            self.record(Step::Crash { node, loss });
            self.crash(node, loss);
        }
        self.queue.push(0, SimEvent::CheckSettled);
    }

    pub(super) fn check_settled(&mut self) {
        let Some(mut settling) = self.settling.take() else {
            return;
        };
        let nodes = self.nodes.0.iter();
        let views: Vec<_> = nodes
            .map(|node| node.is_up().then(|| node.view()))
            .collect();
        let before = settling.lacking.clone();
        if settling.update(settling.condition.check(&views)) {
            self.end = self.end.or(Some(self.normal_end()));
            return;
        }

        if let Some(why) = &settling.lacking
            && settling.lacking != before
        {
            self.record(Step::Remark(format!("{NOT_YET}{why}")));
        }
        if settling.lacking.is_none() || Some(self.queue.now_ns()) < settling.deadline_ns {
            let patience_ns = self.settings.retry_us * 1_000;
            self.queue.push(patience_ns, SimEvent::CheckSettled);
        } else {
            self.end = self.end.or(Some(self.normal_end()));
        }
        self.settling = Some(settling);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_must_outlast_two_more_checks() {
        let mut settling = Settling::new(Settled::Replicated);
        let checks = [1, 1, 2, 2, 2].map(|term| {
            let has_settled = settling.update(Ok(Some((NodeId(0), term))));
            (has_settled, settling.lacking.is_some())
        });

        assert_eq!(
            checks.map(|check| check.0),
            [false, false, false, false, true]
        );
        assert_eq!(
            checks.map(|check| check.1),
            [false, false, true, false, false]
        );
    }
}
