//! Repeats a run with fewer faults, to see whether its symptom depends on them.

use std::sync::atomic::{AtomicUsize, Ordering};

use tribunal_checkers::Answer;

use super::anomalies::Anomalies;
use super::symptom::{FailureKind, parts, property_of};
use crate::judge::RunResult;
use crate::plan::script::Script;
use crate::subject::{Attempt, Repeat, Subject};

/// The next number that no attempt to shrink a run has.
static NUMBER: AtomicUsize = AtomicUsize::new(1 << 30);

/// A run that has a symptom.
pub struct Rerun<'a> {
    pub subject: &'a dyn Subject,
    pub run: &'a RunResult,
    pub symptom: &'a FailureKind,
    pub stop: &'a dyn Fn() -> bool,
}

impl Rerun<'_> {
    /// Returns whether the run of a script has the symptom or a worse one, or `None` if that remains unknown.
    pub fn shows(&self, script: &Script) -> Option<bool> {
        let Repeat::Script(scripted) = self.subject.repeat() else {
            return None;
        };
        let attempt = Attempt {
            number: NUMBER.fetch_add(1, Ordering::Relaxed),
            variation: 0,
            shared_us: 0,
        };
        let other = scripted.run_script(self.run, script, attempt, self.stop);
        scripted.discard(self.run.seed, attempt);
        let other = other?.outcomes;

        let parts = parts(&other.verdict).iter();
        for part in parts.filter(|it| property_of(it) == self.symptom.property) {
            if part.answer() == Answer::Unknown {
                return None;
            }
            let mut symptoms = Anomalies::new(self.subject, &other, part, self.stop)
                .filter_map(|verdict| FailureKind::of(&other.history, &verdict));
            if symptoms.any(|it| it.covers(self.symptom)) {
                return Some(true);
            }
        }
        Some(false)
    }
}
