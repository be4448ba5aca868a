//! Adds up what protocol events have checked in a search, and keeps the first error in the instrumentation.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock, PoisonError};

use tribunal_checkers::properties::events::{EventChecker, EventCoverage};

/// The protocol events of all transitions so far.
#[derive(Debug, Default)]
pub(super) struct EventTotals {
    coverage: Mutex<Option<EventCoverage>>,
    error: OnceLock<String>,
}

impl EventTotals {
    /// Counts the events of one transition, given the checkers of the states before and after it.
    pub(super) fn count(&self, before: Option<&EventChecker>, after: &EventChecker) {
        // States share a checker until an event changes it.
        if before.is_some_and(|before| std::ptr::eq(before, after)) {
            return;
        }
        if let Some(error) = after.error() {
            let (node, why) = (error.origin.node, &error.why);
            self.error
                .get_or_init(|| format!("instrumentation error in an event of {node}: {why}"));
        }

        let Some(mut new) = after.coverage() else {
            return;
        };
        if let Some(old) = before.and_then(EventChecker::coverage) {
            subtract(&mut new.events, &old.events);
            subtract(&mut new.checks, &old.checks);
            subtract(&mut new.unchecked, &old.unchecked);
        }

        match &mut *self.coverage.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(sum) => sum.add(&new),
            sum @ None => *sum = Some(new),
        }
    }

    pub(super) fn coverage(&self) -> Option<EventCoverage> {
        self.coverage
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.error.get().map(String::as_str)
    }
}

fn subtract<K: Ord>(counts: &mut BTreeMap<K, u64>, earlier: &BTreeMap<K, u64>) {
    counts.retain(|key, count| {
        *count -= earlier.get(key).unwrap_or(&0);
        *count > 0
    });
}
