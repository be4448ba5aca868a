//! The verdicts on protocol events.

use tribunal_checkers::Verdict;
use tribunal_checkers::properties::events::{EventChecker, LogDiagram, Origin, assumption};
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_histories::Value;

use super::with_signature;

/// The checker's name in the verdict on a malformed or inconsistent event.
pub const INSTRUMENTATION: &str = "instrumentation";

/// The checker's name in the part of a verdict that holds the nodes' logs.
const NODE_LOGS: &str = "node-logs";

/// Adds what events have shown to a monitor's verdict, and returns the parts of the result.
pub(super) fn complete(mut verdict: Verdict, checker: &EventChecker) -> Vec<Verdict> {
    let mut parts = Vec::new();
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
                verdict = with_signature(verdict, &format!("at {event}"));
            }
        }
        parts.extend(breach.diagram.as_ref().and_then(as_part));
    }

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

    parts.insert(0, verdict);
    parts
}

/// Wraps a diagram as a part of a verdict, so that it goes wherever the verdict goes: through shrinking and replays, out
/// of a world, and into JSON. `Verdict` and `Counterexample` are released, and cannot get a field for it.
fn as_part(diagram: &LogDiagram) -> Option<Verdict> {
    let counterexample = Counterexample::Contradiction {
        key: Value::from_json(&serde_json::to_vec(diagram).ok()?).ok()?,
        operations: Vec::new(),
    };
    let sentences = vec!["the nodes' logs at the violation".to_owned()];
    Some(Verdict::new(
        NODE_LOGS,
        Judgement::Invalid { counterexample },
        sentences,
    ))
}

/// Returns the nodes' logs at a violation that protocol events have shown.
pub fn log_diagram(verdict: &Verdict) -> Option<LogDiagram> {
    match &verdict.judgement {
        Judgement::Invalid {
            counterexample: Counterexample::Contradiction { key, .. },
        } if verdict.checker == NODE_LOGS => {
            serde_json::from_value(serde_json::to_value(key).ok()?).ok()
        }
        _ => verdict.parts.iter().find_map(log_diagram),
    }
}
