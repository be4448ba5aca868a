//! The one form in which files have limits and symptoms:
//!
//! ```json
//! {"kind": "no-fresh-copy", "is_symptom": true, "topic": "nodes", "text": "a copy without faults crashed …"}
//! ```
//!
//! Up to `c6f50d11`, each kind had its own fields instead, and no text: `{"kind": "worker-idle", "node": "n2"}`. Such an
//! entry keeps its effect on the verdict, and its text becomes `worker-idle (node: n2)`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{Limit, Note, Omission, Symptom};
use crate::judge::advice::Advice;
use crate::run::coverage::Topic;

#[derive(Serialize, Deserialize)]
pub(super) struct Stored {
    kind: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    case: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_symptom: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    topic: Option<Topic>,
    text: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    advice: Option<Box<Advice>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    seed: Option<u64>,
    /// Only an entry without a text has any.
    #[serde(flatten)]
    fields: Map<String, Value>,
}

impl From<Omission> for Stored {
    fn from(omission: Omission) -> Self {
        let is_symptom = matches!(omission, Omission::Symptom(_));
        let (Omission::Symptom(Symptom(note)) | Omission::Limit(Limit(note))) = omission;
        Self {
            kind: note.kind,
            case: note.case,
            is_symptom,
            topic: note.topic,
            text: Some(note.text),
            advice: note.advice,
            seed: note.seed,
            fields: Map::new(),
        }
    }
}

impl TryFrom<Stored> for Omission {
    type Error = &'static str;

    fn try_from(mut stored: Stored) -> Result<Self, Self::Error> {
        // The JSON of a report lists open obligations among the omissions.
        if stored.kind == "unmet" {
            return Err("`unmet` is an obligation");
        }

        let text = stored.text.take().unwrap_or_else(|| stored.migrate());
        let note = Note {
            kind: stored.kind,
            case: stored.case,
            topic: stored.topic,
            text,
            advice: stored.advice,
            seed: stored.seed,
        };
        Ok(if stored.is_symptom {
            Self::Symptom(Symptom(note))
        } else {
            Self::Limit(Limit(note))
        })
    }
}

/// The kinds without a text that are symptoms. These tables describe released files, so they never change.
#[rustfmt::skip]
const OLD_SYMPTOMS: &[&str] = &[
    "stop-timed-out", "commits-unread", "key-not-compared", "final-operation-failed", "operation-not-recovered",
    "operation-broken", "operation-refused", "operation-unreliable", "key-not-retried", "replica-behind",
    "no-fresh-copy", "fresh-copy-failed", "no-failover", "worker-idle", "lock-not-retaken", "holder-idle",
    "output-stopped", "results-expired", "absence-unchecked", "value-missing", "mismatch-unexplained",
    "large-value-mishandled", "quorum-unconfirmed", "members-unconfirmed", "member-disagrees",
];

/// Those that always have a topic.
#[rustfmt::skip]
const OLD_TOPICS: [(Topic, &[&str]); 3] = [
    (Topic::Nodes, &[
        "replicas-without-clients", "liveness-not-replayed", "key-not-compared", "final-operation-failed",
        "operation-not-recovered", "operation-unreliable", "replica-behind", "no-fresh-copy", "fresh-copy-failed",
        "quorum-unconfirmed", "members-unconfirmed", "member-disagrees",
    ]),
    (Topic::Operations, &[
        "catalog-unread", "assertions-overwritten", "properties-not-exercised", "commits-unread",
        "operation-broken", "key-not-retried", "absence-unchecked", "mismatch-unexplained",
    ]),
    (Topic::Faults, &[
        "data-outside-disk", "change-not-tracked", "shared-mapping", "shared-volume-spared", "schedule-incomplete",
        "partition-of-all", "signal-not-sent", "scheduled-fault-skipped",
    ]),
];

/// Those that have a topic if a field has this value.
const OLD_CONDITIONS: [(&str, &str, bool, Topic); 5] = [
    ("faults-unavailable", "is_requested", true, Topic::Faults),
    (
        "operation-not-retried",
        "has_other_update",
        false,
        Topic::Operations,
    ),
    ("outages-untested", "is_promised", true, Topic::Faults),
    ("log-truncated", "has_properties", true, Topic::Operations),
    ("member-change-refused", "is_scheduled", true, Topic::Faults),
];

impl Stored {
    /// Completes an entry without a text from its kind and fields, and returns its text.
    fn migrate(&mut self) -> String {
        let kind = &*self.kind;
        self.fields.remove("scope");
        self.is_symptom = OLD_SYMPTOMS.contains(&kind);

        let always = OLD_TOPICS
            .iter()
            .find(|it| it.1.contains(&kind))
            .map(|it| it.0);
        let mut conditions = OLD_CONDITIONS.iter();
        let met = conditions.find(|it| it.0 == kind && self.fields.get(it.1) == Some(&it.2.into()));
        self.topic = self.topic.or(always).or(met.map(|it| it.3));

        let shown = |value: &Value| {
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned)
        };
        let fields = self.fields.iter().filter(|it| !it.1.is_null());
        let fields =
            Vec::from_iter(fields.map(|(name, value)| format!("{name}: {}", shown(value))));
        self.case = match kind {
            "harmless" => self.fields.get("symptom").map_or_default(shown),
            "accepted" | "crash-not-dumped" | "requests-unsupported" => fields.concat(),
            _ => String::new(),
        };

        if fields.is_empty() {
            kind.to_owned()
        } else {
            format!("{kind} ({})", fields.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::judge::omission::kinds::{NO_FRESH_COPY, OUTAGES_UNTESTED};

    fn read(json: Value) -> Omission {
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn an_omission_keeps_its_class_topic_and_case() {
        let limit = OUTAGES_UNTESTED.case("slow", "failover: too slow");
        let symptom = Omission::from(NO_FRESH_COPY.with("it crashed"));
        for omission in [limit.clone().into(), limit.minor().into(), symptom.clone()] {
            assert_eq!(read(json!(omission)), omission);
        }

        assert!(serde_json::from_value::<Limit>(json!(symptom)).is_err());
        assert!(serde_json::from_value::<Omission>(json!({"kind": "unmet", "unmet": {}})).is_err());
    }

    #[test]
    fn an_entry_without_a_text_keeps_its_fields_and_its_effect_on_the_verdict() {
        #[rustfmt::skip]
        let rows = [
            (json!({"kind": "loopback", "scope": "every-run"}), false, None, "loopback"),
            (json!({"kind": "worker-idle", "node": "n2"}), true, None, "worker-idle (node: n2)"),
            (json!({"kind": "commits-unread", "count": 3}), true, Some(Topic::Operations), "commits-unread (count: 3)"),
            (json!({"kind": "shared-mapping"}), false, Some(Topic::Faults), "shared-mapping"),
            (json!({"kind": "log-truncated", "has_properties": false}), false, None, "log-truncated (has_properties: false)"),
            (json!({"kind": "log-truncated", "has_properties": true}), false, Some(Topic::Operations), "log-truncated (has_properties: true)"),
            (json!({"kind": "accepted", "topic": "nodes", "what": "it hung"}), false, Some(Topic::Nodes), "accepted (what: it hung)"),
        ];
        for (json, is_symptom, topic, text) in rows {
            let omission = read(json);
            assert_eq!(
                matches!(omission, Omission::Symptom(_)),
                is_symptom,
                "{text}"
            );
            assert_eq!((omission.topic, &*omission.text), (topic, text));
            assert_eq!(read(json!(omission)), omission);
        }

        let declared =
            read(json!({"kind": "harmless", "symptom": "no-failover", "what": "it waits"}));
        assert_eq!(Limit::try_from(declared).unwrap().case, "no-failover");
    }
}
