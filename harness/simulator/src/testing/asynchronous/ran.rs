//! A run that is over, and the verdict on it.

use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS, Operations};
use tribunal_engine::nemesis::Fault;
use tribunal_histories::{Digest, History, SortedMap};

/// The name under which the panic of a node is reported.
pub(super) const PANIC: &str = "panic";

/// See the [module](self).
#[derive(Clone, Debug)]
pub(super) struct Ran {
    /// Two runs of a seed have the same.
    pub(super) digest: Digest,
    pub(super) verdict: Verdict,
    pub(super) operations: Operations,
    /// Faults and their ends, with their times in microseconds.
    pub(super) faults: Vec<(u64, Fault)>,
    /// What clients saw, and the faults between, for people.
    pub(super) history: History,
    /// The last reason why an operation had no result, or why a node ended.
    pub(super) error: Option<String>,
    pub(super) simulated_us: u64,
    /// True if a node has written to a disk that can lose something.
    pub(super) has_disk: bool,
}

impl Ran {
    /// Returns what is violated; `None` if nothing is.
    pub(super) fn violated(&self) -> Option<&'static str> {
        let is_invalid = self.verdict.answer() == Answer::Invalid;
        is_invalid.then(|| match &*self.verdict.checker {
            PANIC => PANIC,
            LIVENESS => LIVENESS,
            _ => LINEARIZABILITY,
        })
    }

    /// Counts the faults that struck, by kind.
    pub(super) fn struck(&self) -> SortedMap<&'static str, u64> {
        let mut struck = SortedMap::new();
        for (_, fault) in self.faults.iter().filter(|(_, fault)| !fault.is_end()) {
            *struck.entry(fault.kind()).or_default() += 1;
        }
        struck
    }
}

/// Returns the verdict that something other than a history is wrong.
pub(super) fn broken(checker: &str, headline: String, because: String) -> Verdict {
    let counterexample = Counterexample::Cluster {
        step: 0,
        nodes: Vec::new(),
    };
    let judgement = Judgement::Invalid { counterexample };
    Verdict::new(checker, judgement, vec![headline, because])
}
