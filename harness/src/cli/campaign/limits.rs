//! What the parts of a campaign have left untested, and what their faults did.

use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use tribunal_engine::conclusion::Doubt;
use tribunal_engine::coverage::{Gap, Topic};
use tribunal_engine::evidence::{Effect, Evidence, Omission};
use tribunal_histories::{SortedMap, SortedSet};
use tribunal_report::summary::reason;

/// The sum of the parts' conclusions.
#[derive(Clone, Debug, Default)]
pub(super) struct Limits {
    /// The effects of all parts.
    pub(super) evidence: Evidence,
    /// The doubts, with one example of each kind of omission.
    pub(super) doubts: Vec<Doubt>,
    /// The topics that some part has accepted.
    pub(super) accepted: Vec<Topic>,
    /// For each setting, what all of its parts list as untested, apart from omissions.
    untested: SortedMap<usize, Vec<String>>,
}

/// Reads a field of a conclusion. Those of earlier releases lack some.
pub(super) fn field<T: DeserializeOwned + Default>(conclusion: &Json, name: &str) -> T {
    T::deserialize(&conclusion[name]).unwrap_or_default()
}

impl Limits {
    pub(super) fn add(&mut self, cell: usize, conclusion: &Json) {
        self.evidence.add(&Evidence {
            events: field(conclusion, "protocol_events"),
            error_lines: field(conclusion, "error_lines"),
            ..Evidence::default()
        });
        for (effect, count) in field::<SortedMap<Effect, u64>>(conclusion, "effects") {
            self.evidence.count(effect, count);
        }

        let mut untested: Vec<String> = field(conclusion, "untested");
        for omission in field::<Vec<Omission>>(conclusion, "omissions") {
            let is_known = self
                .doubts
                .iter()
                .any(|doubt| matches!(doubt, Doubt::Omitted(known) if known.is_like(&omission)));
            let doubt = Doubt::Omitted(omission);
            untested.retain(|text| *text != reason(&doubt));
            if !is_known {
                self.doubts.push(doubt);
            }
        }

        for topic in field::<Vec<Topic>>(conclusion, "accepted") {
            if !self.accepted.contains(&topic) {
                self.accepted.push(topic);
                let text = format!("a shard was accepted with untested {topic}");
                self.doubts.push(Doubt::Gap(Gap { topic, text }));
            }
        }

        let common = self
            .untested
            .entry(cell)
            .or_insert_with(|| untested.clone());
        common.retain(|text| untested.contains(text));
    }

    /// Lists what no shard of some setting has tested.
    pub(super) fn untested(&self) -> SortedSet<&str> {
        self.untested
            .values()
            .flatten()
            .map(String::as_str)
            .collect()
    }
}
