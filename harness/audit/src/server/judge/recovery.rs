//! Judges whether the system works again after the faults.

use tribunal_checkers::Verdict;
use tribunal_engine::judge::omission::kinds::OPERATOR_NEEDED;
use tribunal_engine::judge::{LIVENESS, holds};
use tribunal_histories::History;

use super::Judge;

impl Judge<'_> {
    /// Returns whether the run lacks its final reads because of a fault that needs an operator.
    pub(super) fn needs_operator(&self) -> bool {
        self.run.evidence.has(&OPERATOR_NEEDED)
    }

    /// Judges whether any operation completed after everything was healed. In real time, a failure proves nothing.
    pub(super) fn check_recovery(&self, history: &History) -> Verdict {
        if self.needs_operator() {
            return holds(
                LIVENESS,
                "the cluster need not recover without an operator",
                1,
            );
        }
        let test = self.plan.test.zip(self.run.healed_after);
        if let Some(doubt) = test.and_then(|(test, since)| test.doubt(history, since)) {
            return doubt;
        }

        let is_answered = self.run.healed_after.is_some_and(|since| {
            let late = || history.operations().filter(|late| late.invoked >= since);
            // If the workload had nothing left to try, the evidence of the run says so.
            late().next().is_none() || late().any(|late| late.returned.is_some())
        });
        if is_answered {
            let text = "operations completed after all faults were healed";
            return holds(LIVENESS, text, 1);
        }
        let unknown = vec!["whether the system recovers".to_owned()];
        let why = "no operation succeeded at the end of the run; if recovery takes longer, raise faults.recovery_ms";
        Verdict::unknown(LIVENESS, why, unknown)
    }
}
