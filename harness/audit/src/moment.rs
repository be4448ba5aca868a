//! Finds the moment of a run at which an error becomes visible.

use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::{Core, Counterexample, Judgement};
use tribunal_engine::culprits::culprits;
use tribunal_histories::History;

/// Returns when the last of the operations ended that show what is wrong, in microseconds since the start.
pub(super) fn last_answer_us(verdict: &Verdict, history: &History) -> Option<u64> {
    let Judgement::Invalid { counterexample } = &verdict.judgement else {
        return None;
    };
    last_end_us(history, culprits(history, counterexample))
}

/// Returns when things probably went wrong, in microseconds since the start. That may be long before a read shows it.
pub(super) fn moment_of(verdict: &Verdict, history: &History) -> Option<u64> {
    let Judgement::Invalid { counterexample } = &verdict.judgement else {
        return None;
    };
    let operations = match counterexample {
        Counterexample::Core(Core { operations, .. })
        | Counterexample::Contradiction { operations, .. }
        | Counterexample::Transactions { operations, .. } => operations.clone(),
        Counterexample::Orders { reads, .. } => reads.to_vec(),
        Counterexample::OutOfBounds { read, .. } => vec![*read],
        // An element that was lost was there when it was acknowledged.
        Counterexample::Elements { lost, .. } => history
            .operations()
            .filter(|operation| lost.contains(&history.value(operation.input)))
            .map(|operation| operation.invoked)
            .collect(),
        Counterexample::Tables { .. } | Counterexample::Cluster { .. } => return None,
    };
    last_end_us(history, operations)
}

fn last_end_us(history: &History, operations: Vec<usize>) -> Option<u64> {
    let ends = operations.into_iter().filter_map(|index| {
        let operation = history.operation(index)?;
        history.record(operation.returned?).time_ns
    });
    ends.max().map(|ns| ns / 1_000)
}
