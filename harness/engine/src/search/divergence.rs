//! Finds where two runs of the same seed begin to differ.

use serde::Serialize;
use tribunal_histories::{Digest, TraceLine};

use crate::judge::RunResult;
use crate::subject::Subject;

/// The first difference between two runs of a seed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Divergence {
    /// The seed.
    pub seed: u64,
    digests: (Digest, Digest),
    /// The first line of the trace, or else of the history, that differs, counted from 1. `None` if the runs were equal
    /// this time.
    pub line: Option<usize>,
    /// That line in the first run and in the second, if it exists there.
    pub lines: (Option<String>, Option<String>),
}

impl Divergence {
    /// Runs a seed with both subjects, and compares the runs.
    pub fn of(first: &dyn Subject, second: &dyn Subject, seed: u64) -> Self {
        let [first, second] = [first, second].map(|subject| subject.run(seed, true, &|| false));
        Self::between(&first, &second)
    }

    /// Compares two runs.
    pub fn between(first: &RunResult, second: &RunResult) -> Self {
        let (ours, theirs) = (lines(first), lines(second));
        let differs = |line: &usize| ours.get(*line) != theirs.get(*line);
        let line = (0..ours.len().max(theirs.len())).find(differs);
        let line_of = |lines: &[String]| lines.get(line?).cloned();

        Self {
            seed: first.seed,
            digests: (first.digest, second.digest),
            line: line.map(|line| line + 1),
            lines: (line_of(&ours), line_of(&theirs)),
        }
    }
}

fn lines(run: &RunResult) -> Vec<String> {
    let event = |event: &tribunal_histories::EventRecord| {
        let (kind, us) = (event.kind.name(), event.time_ns.unwrap_or_default() / 1_000);
        let (client, function, key, value) =
            (event.process, &event.function, &event.key, &event.value);
        format!("{client} {kind} {function} {key} {value} at {us} µs")
    };
    let Some(trace) = &run.trace else {
        return run.history.records().map(|record| event(&record)).collect();
    };

    let line = |line: &TraceLine| match line {
        TraceLine::Step(name) => name.clone(),
        TraceLine::Event(record) => event(record),
        TraceLine::End(end) => format!("{end:?}"),
    };
    trace.lines.iter().map(line).collect()
}
