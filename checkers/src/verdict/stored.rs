//! Reads stored verdicts. Older files have a verdict's signature, incident and logs among the `parts`.

use serde::{Deserialize, Deserializer};
use tribunal_histories::protocol_events::diagram::LogDiagram;

use super::{Counterexample, Incident, Judgement, Method, Statistics, Verdict};

/// A verdict in a file.
#[derive(Deserialize)]
pub(super) struct Stored {
    checker: String,
    judgement: Judgement,
    sentences: Vec<String>,
    statistics: Statistics,
    #[serde(default)]
    methods: Vec<Method>,
    signature: Option<String>,
    incident: Option<Box<Incident>>,
    logs: Option<Box<LogDiagram>>,
    #[serde(default, deserialize_with = "deserialize_parts")]
    parts: Vec<Verdict>,
}

impl From<Stored> for Verdict {
    fn from(stored: Stored) -> Self {
        let mut verdict = Self {
            checker: stored.checker,
            judgement: stored.judgement,
            sentences: stored.sentences,
            statistics: stored.statistics,
            methods: stored.methods,
            signature: stored.signature,
            incident: stored.incident,
            logs: stored.logs,
            parts: stored.parts,
        };

        // The parts of a merged verdict are those of checkers, which users may have given any name.
        let answer = verdict.answer();
        if verdict.parts.iter().any(|it| it.answer() == answer) {
            return verdict;
        }

        if let Some(signature) = take_sentence(&mut verdict.parts, "signature") {
            verdict.signature = Some(signature);
        }
        if let Some(json) = take_sentence(&mut verdict.parts, "incident") {
            verdict.incident = serde_json::from_str(&json).ok();
        }
        verdict
    }
}

/// Removes the parts with this name, and returns the sentence of the first.
fn take_sentence(parts: &mut Vec<Verdict>, name: &str) -> Option<String> {
    let taken = Vec::from_iter(parts.extract_if(.., |it| it.checker == name));
    taken.into_iter().flat_map(|it| it.sentences).next()
}

/// Reads the verdicts of several checkers. In older files, the nodes' logs follow their verdict as one of their own.
///
/// # Errors
/// Fails if the input is not a list of verdicts.
pub fn deserialize_parts<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Verdict>, D::Error> {
    let mut parts: Vec<Verdict> = Vec::new();
    for part in Vec::deserialize(input)? {
        match (logs_in(&part), parts.last_mut()) {
            (Some(logs), Some(owner)) => owner.logs = Some(logs),
            (Some(logs), None) => parts.push(Verdict {
                logs: Some(logs),
                ..part
            }),
            (None, _) => parts.push(part),
        }
    }
    Ok(parts)
}

/// Returns the logs that a part has in place of a counterexample's key.
fn logs_in(part: &Verdict) -> Option<Box<LogDiagram>> {
    match &part.judgement {
        Judgement::Invalid {
            counterexample: Counterexample::Contradiction { key, .. },
        } if part.checker == "node-logs" => {
            serde_json::from_value(serde_json::to_value(key).ok()?).ok()
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn stored(checker: &str, judgement: Value, sentence: &str, parts: &[Value]) -> Value {
        json!({
            "checker": checker,
            "judgement": judgement,
            "sentences": [sentence],
            "statistics": {"operations": 0, "partitions": 0, "states": 1},
            "parts": parts,
        })
    }

    fn valid(checker: &str, sentence: &str) -> Value {
        let evidence = json!({"kind": "observations", "count": 1});
        let judgement = json!({"answer": "valid", "evidence": evidence});
        stored(checker, judgement, sentence, &[])
    }

    fn invalid(checker: &str, parts: &[Value]) -> Value {
        let counterexample = json!({"kind": "cluster", "step": 4, "nodes": [0]});
        let judgement = json!({"answer": "invalid", "counterexample": counterexample});
        stored(checker, judgement, "wrong", parts)
    }

    #[test]
    fn the_parts_of_an_older_file_become_fields() {
        let incident = r#"{"at_us":9,"operations":[3],"keys":["7"],"lines":[]}"#;
        let notes = [valid("signature", "at apply"), valid("incident", incident)];
        let logs = json!({
            "protocol": "raft",
            "columns": ["1"],
            "focus": 0,
            "rows": [{"node": "n1", "is_leader": true, "is_earlier": false, "cells": [null]}],
        });
        let counterexample = json!({"kind": "contradiction", "key": logs, "operations": []});
        let judgement = json!({"answer": "invalid", "counterexample": counterexample});
        let parts = [
            invalid("log-matching", &notes),
            stored("node-logs", judgement, "the nodes' logs", &[]),
        ];

        let run: Verdict = serde_json::from_value(invalid("run", &parts)).unwrap();
        let [violation] = &run.parts[..] else {
            panic!("{run:?}");
        };
        assert!(violation.parts.is_empty());
        assert_eq!(violation.signature.as_deref(), Some("at apply"));
        assert_eq!(Incident::of(&run).unwrap().keys, ["7"]);
        assert_eq!(json!(run.log_diagram()), logs);

        assert_eq!(serde_json::from_value::<Verdict>(json!(run)).unwrap(), run);
    }

    #[test]
    fn a_checker_may_be_called_signature() {
        let parts = [invalid("kv", &[]), valid("signature", "all are right")];
        let run: Verdict = serde_json::from_value(invalid("run", &parts)).unwrap();
        assert_eq!((run.parts.len(), run.signature), (2, None));
    }
}
