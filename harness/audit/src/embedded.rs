//! Audits whose program is a test binary instead of `tribunal`.
//!
//! An audit starts its own program again: for each world, inside the world, and to judge the run. A test binary gets to
//! the audit only by running the test, so `tribunal world nodes/3` becomes:
//!
//! ```text
//! store-1f3a --exact --nocapture is_linearizable -- tribunal-audit=0 world nodes/3
//! ```

use tribunal_checkers::Verdict;
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::plan::workload::Entry;
use tribunal_histories::{EventRecord, History, Kind, Value};

/// Marks the error of an operation whose client has panicked: `["panic", MESSAGE]`.
pub const PANIC: &str = "panic";

/// The checker that the verdicts of every `Spec` name, although each is registered under the name of its type.
pub(crate) const SPEC_CHECKER: &str = "specification";

/// The test that contains the audit.
#[derive(Debug)]
pub struct Host {
    /// The arguments that lead the binary to the audit.
    pub arguments: Vec<String>,
    pub workload: &'static Entry,
    /// Prepares the events of a run for the workload's checker.
    pub restore: fn(&mut [EventRecord]),
}

/// Returns whether a line on a client's output is from the test harness, or from the test before it reached the audit.
pub(crate) fn is_noise(line: &str) -> bool {
    !line.starts_with("{\"type\"")
}

/// Returns the message if the error of an operation is a panic.
fn panic_in(error: &Value) -> Option<String> {
    match error.as_items()? {
        [tag, message] if tag.as_name() == Some(PANIC) => message.as_name().map(str::to_owned),
        _ => None,
    }
}

impl Host {
    /// Returns why a run proves nothing: a client has panicked, or a kind of operation did not succeed again after the
    /// first `healed_after` events.
    pub(crate) fn doubt(&self, history: &History, healed_after: usize) -> Option<Verdict> {
        let unknown =
            |why| Verdict::unknown(LIVENESS, why, vec!["whether the system recovers".into()]);
        if let Some(message) = history.records().find_map(|event| panic_in(&event.error)) {
            return Some(unknown(format!("the client function panicked: {message}")));
        }

        let succeeds_again = |kinds: &[&str]| {
            (healed_after..history.len()).any(|position| {
                let event = history.record(position);
                let is_late = history.pair(position) >= Some(healed_after);
                event.kind == Kind::Ok && is_late && kinds.contains(&&*event.function)
            })
        };
        let mut kinds = self.workload.evidence.iter();
        let missing = kinds.find(|kinds| !succeeds_again(kinds))?.join(" or ");
        Some(unknown(format!(
            "no {missing} succeeded after all faults were healed"
        )))
    }
}
