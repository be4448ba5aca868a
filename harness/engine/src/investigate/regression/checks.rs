//! Records which properties the runs of a kept failure have checked.
//!
//! For example, an entry violates `no-lost-jobs`, and that line was since removed from the subject file. All its runs
//! pass, but none has a verdict or a count for this property. So the failure is not known to be fixed.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::{Answer, Verdict};

use super::symptom::{as_stored, property_of};
use crate::judge::RunResult;
use crate::judge::evidence::Evidence;
use crate::run::assertions::{Assertion, Assertions};

/// The properties that some runs have checked, by their names in a regression file.
#[derive(Clone, Debug, Default)]
pub struct Checks {
    /// The properties that have held in a verdict.
    pub(crate) decided: BTreeSet<String>,
    /// The properties of output and of events, each with the number of things that it has examined.
    pub(crate) counted: BTreeMap<String, u64>,
    pub(crate) assertions: Assertions,
}

impl Checks {
    pub(crate) fn add(&mut self, run: &RunResult, evidence: &Evidence) {
        self.add_verdict(&run.verdict);
        self.assertions.add(&evidence.assertions);
        for (name, count) in &run.exercised {
            *self.counted.entry(as_stored(name)).or_default() += count;
        }
    }

    fn add_verdict(&mut self, verdict: &Verdict) {
        if verdict.answer() == Answer::Valid {
            self.decided.insert(property_of(verdict));
        }
        for part in &verdict.parts {
            self.add_verdict(part);
        }
    }
}

/// Returns the assertion with a stored message, which may have been shortened.
pub(crate) fn assertion_named<'a>(all: &'a Assertions, stored: &str) -> Option<&'a Assertion> {
    let start = stored.rsplit_once('…').map(|it| it.0);
    all.iter().filter(|it| !it.kind.is_goal()).find(|it| {
        let message = as_stored(&it.message);
        message == stored || start.is_some_and(|start| message.starts_with(start))
    })
}
