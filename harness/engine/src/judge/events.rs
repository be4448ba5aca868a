//! The verdicts on protocol events.

use tribunal_checkers::Verdict;
use tribunal_checkers::properties::events::{EventChecker, Origin, assumption};
use tribunal_checkers::verdict::{Counterexample, Judgement};

/// The checker's name in the verdict on a malformed or inconsistent event.
pub const INSTRUMENTATION: &str = "instrumentation";

/// Adds what events have shown to a monitor's verdict, and returns the parts of the result.
pub(super) fn complete(mut verdict: Verdict, checker: &EventChecker) -> Vec<Verdict> {
    if let Some(breach) = checker.breach() {
        if let Judgement::Invalid {
            counterexample: Counterexample::Cluster { nodes, .. },
        } = &mut verdict.judgement
        {
            nodes.extend(breach.origins.iter().rev().map(|origin| origin.node));
            nodes.dedup();
        }
        let quoted = |origin: &Origin| {
            let text = checker.text_of(*origin).map(|text| format!(": {text}"));
            Some(checker.locate(*origin)? + &text.unwrap_or_default())
        };
        verdict
            .sentences
            .extend(breach.origins.iter().filter_map(quoted));
        if breach.origins.iter().any(|origin| origin.source.is_some()) {
            verdict
                .sentences
                .extend(assumption(&verdict.checker).map(str::to_owned));
            if let Some(event) = breach.event {
                verdict = verdict.with_signature(&format!("at {event}"));
            }
        }
        verdict.logs = breach.diagram.clone().map(Box::new);
    }

    let mut parts = vec![verdict];
    if let Some(error) = checker.error() {
        let place = checker
            .locate(error.origin)
            .unwrap_or_else(|| format!("an event of {}", error.origin.node));
        let text = checker
            .text_of(error.origin)
            .map(|text| format!("\n{text}"));
        let why = format!(
            "instrumentation error in {place}: {}{}",
            error.why,
            text.unwrap_or_default()
        );
        parts.push(Verdict::unknown(
            INSTRUMENTATION,
            why,
            vec!["the protocol's properties".to_owned()],
        ));
    }
    parts
}
