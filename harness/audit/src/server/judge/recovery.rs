//! Judges whether the system works again after the faults.

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::evidence::{Evidence, Omission};
use tribunal_engine::judge::{Judged, LIVENESS, holds};
use tribunal_histories::History;

use super::success::unanswered_final;
use super::{Judge, add_violation};
use crate::embedded;

impl Judge<'_> {
    /// Adds the verdict on a hang, unless a crash explains it.
    pub(super) fn add_hang(&self, judged: &mut Judged) {
        let Some(hang) = self
            .run
            .hang
            .as_ref()
            .filter(|_| self.run.crashed.is_none())
        else {
            return;
        };
        let verdict = hang.judge(&self.plan.settings, &self.folder);
        if verdict.answer() == Answer::Invalid {
            add_violation(judged, LIVENESS, verdict);
        } else {
            judged.parts.insert(0, verdict);
        }
    }

    /// Returns whether the run lacks its final reads because of a fault that needs an operator.
    fn needs_operator(&self) -> bool {
        let mut omissions = self.run.evidence.omissions.iter();
        omissions.any(|it| matches!(it, Omission::OperatorNeeded { .. }))
    }

    /// Records a final operation that no client got an answer to.
    pub(super) fn add_final_evidence(&self, history: &History, evidence: &mut Evidence) {
        // A Rust test has its own rule for its final operations.
        if self.plan.has_clients()
            && embedded::host().is_none()
            && !self.needs_operator()
            && let Some(operation) = self
                .run
                .healed_after
                .and_then(|since| unanswered_final(history, since))
        {
            evidence.omit(Omission::FinalOperationFailed { operation });
        }
    }

    /// Judges whether any operation succeeded after everything was healed. In real time, a failure proves nothing.
    pub(super) fn check_recovery(&self, history: &History) -> Verdict {
        if self.needs_operator() {
            return holds(
                LIVENESS,
                "the cluster need not recover without an operator",
                1,
            );
        }
        let test = embedded::host().zip(self.run.healed_after);
        if let Some(doubt) = test.and_then(|(test, since)| test.doubt(history, since)) {
            return doubt;
        }

        let is_answered = self.run.healed_after.is_some_and(|since| {
            let mut late = history.operations().filter(|late| late.invoked >= since);
            // This does not matter for a workload without final reads.
            since == history.len() || late.any(|late| late.returned.is_some())
        });
        if is_answered {
            let text = "operations succeeded after all faults were healed";
            return holds(LIVENESS, text, 1);
        }
        let unknown = vec!["whether the system recovers".to_owned()];
        Verdict::unknown(LIVENESS, "no final read succeeded", unknown)
    }
}
