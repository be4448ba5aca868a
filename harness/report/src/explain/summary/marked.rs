//! Selects the operations of a counterexample that are shown.

use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{CheckerEntry, Verdict};
use tribunal_engine::judge::anomaly::{Anomaly, decisive};
use tribunal_engine::judge::culprits::{culprits, wrong_answer};
use tribunal_engine::judge::level::LOST_WRITE;
use tribunal_histories::{History, Operation, Outcome};

use super::scene::BarLook;

/// How many operations of a counterexample are shown at most.
const OPERATIONS_MAX: usize = 8;

/// The same for a read that misses elements. Each of their writes shows the same, so a few are enough.
const OF_ELEMENTS_MAX: usize = 4;

/// The operations that show what is wrong. There may be none.
#[derive(Default)]
pub(super) struct MarkedOperations {
    /// Some of them, in the order of their invocations.
    pub(super) operations: Vec<Operation>,
    /// The operation whose answer is wrong.
    pub(super) wrong: Option<Operation>,
    /// True if they are reads that differ, and nothing shows which of them is right.
    pub(super) is_disagreement: bool,
    /// True if the checker has singled out `wrong`. Otherwise that is only where the failure became visible.
    pub(super) is_wrong_known: bool,
}

impl MarkedOperations {
    pub(super) fn of(history: &History, verdict: &Verdict) -> Self {
        let Judgement::Invalid { counterexample } = &decisive(verdict).judgement else {
            return Self::default();
        };
        let most = match counterexample {
            Counterexample::Elements { .. } => OF_ELEMENTS_MAX,
            _ => OPERATIONS_MAX,
        };

        let wrong = wrong_answer(history, counterexample);
        let wrong = wrong.and_then(|invoked| history.operation(invoked));
        let mut all = culprits(history, counterexample);
        let anomaly = Anomaly::of(history, verdict);
        let reads_differ = matches!(anomaly, Some(Anomaly::ContradictoryReads { .. }));
        let mut sources = anomaly.map_or_else(Vec::new, |it| it.sources(history, &all));
        // The steps of a failure end with the wrong answer.
        sources
            .retain(|it| !all.contains(it) && Some(*it) < wrong.and_then(|wrong| wrong.returned));
        all.extend(sources);

        let others = all
            .into_iter()
            .filter(|invoked| wrong.is_none_or(|wrong| wrong.invoked != *invoked));
        let others = others.filter_map(|invoked| history.operation(invoked));
        let mut operations: Vec<_> = others.take(most - 1).chain(wrong).collect();
        operations.sort_by_key(|operation| operation.invoked);
        let is_final_read = |it: &Operation| history.function(it.function) == "final-read";
        let is_disagreement = matches!(counterexample, Counterexample::Tables { .. })
            || reads_differ
            || operations.iter().all(is_final_read);
        let has_failed_source = operations.iter().any(|it| it.outcome == Outcome::Fail);
        let is_wrong_known = match counterexample {
            // The node that answers need not be the one that reported a write as failed.
            _ if has_failed_source => false,
            // A user's invariant may be broken by any node, and long before a correct read shows it.
            Counterexample::Contradiction { operations, .. } => {
                operations.len() == 1 && CheckerEntry::named(&decisive(verdict).checker).is_some()
            }
            // An element that is there twice, or was never added, may have entered the log at any node.
            Counterexample::Elements { lost, .. } => !lost.is_empty(),
            Counterexample::Cluster { .. } | Counterexample::Tables { .. } => false,
            // The earlier read may be the wrong one, and the later one only reveals that.
            _ => !reads_differ,
        };

        Self {
            operations,
            wrong,
            is_disagreement,
            is_wrong_known,
        }
    }

    /// Returns whether a headline should name the node that answered. Any node may have lost a write.
    pub(super) fn blames_node(&self, headline: &str) -> bool {
        self.is_wrong_known && !headline.starts_with(LOST_WRITE)
    }

    pub(super) fn look(&self, operation: &Operation) -> BarLook {
        match operation.outcome {
            Outcome::Ok if self.is_wrong(operation) => BarLook::Wrong,
            Outcome::Ok => BarLook::Answered,
            Outcome::Fail => BarLook::Failed,
            Outcome::Info => BarLook::Unanswered,
        }
    }

    pub(super) fn is_wrong(&self, operation: &Operation) -> bool {
        self.wrong
            .is_some_and(|wrong| wrong.invoked == operation.invoked)
    }
}
