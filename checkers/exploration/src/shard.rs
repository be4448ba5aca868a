//! The result of one shard of a divided search, as stored in `shard.json` and in the shard files of a campaign.

use serde::{Deserialize, Serialize};
use tribunal_histories::stored::Version;

/// The facts that are needed to merge the shards of a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ShardSummary {
    /// Written first, so that a newer file is refused before its other fields are parsed.
    #[serde(default)]
    pub(super) version: Version<1>,
    /// Equal for shards that have divided the same search in the same way.
    pub search: u64,
    /// The number of distinct states of this shard.
    pub states: u64,
    /// The lowest hashes of these states, in order. Those of all shards give an estimate of their union.
    pub sample: Vec<u64>,
    /// True if some property or history was tested.
    pub has_judged: bool,
    /// The operations that were answered in no state.
    pub silent: Vec<String>,
    /// The codes of the properties that were exercised. Shards of earlier releases do not have them.
    pub tested: Option<Vec<String>>,
    /// True if no other shard counts any of its states, as among workers.
    #[serde(default)]
    pub is_disjoint: bool,
}

impl ShardSummary {
    /// The size of a sample. Estimates have a standard error of 1 / √4096, which is 1.6 %.
    pub(super) const SAMPLE: usize = 4_096;

    /// Adds another shard. States that both have visited count twice in [`states`](Self::states).
    pub fn merge(&mut self, other: &Self) {
        self.states += other.states;
        self.sample.extend(&other.sample);
        self.sample.sort_unstable();
        self.sample.dedup();
        self.sample.truncate(Self::SAMPLE);
        self.has_judged |= other.has_judged;
        if let Some((own, other)) = self.tested.as_mut().zip(other.tested.as_ref()) {
            own.retain(|id| !other.contains(id));
            own.extend_from_slice(other);
        }
        self.silent
            .retain(|operation| other.silent.contains(operation));
    }

    /// Estimates the number of distinct states: the more there are, the lower are the lowest hashes.
    pub fn distinct(&self) -> u64 {
        if self.is_disjoint {
            return self.states;
        }
        match self.sample.get(Self::SAMPLE - 1) {
            Some(highest) => ((u64::MAX / (*highest).max(1))
                .saturating_mul(Self::SAMPLE as u64 - 1))
            .min(self.states),
            None => self.sample.len() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ShardSummary;

    #[test]
    fn a_file_without_a_version_is_read() {
        let old = r#"{"search":7,"states":2,"sample":[3,5],"has_judged":true,"silent":[]}"#;
        let summary: ShardSummary = serde_json::from_str(old).unwrap();
        assert_eq!(summary.distinct(), 2);
    }

    #[test]
    fn a_new_file_begins_with_its_version() {
        let text = serde_json::to_string(&ShardSummary::default()).unwrap();
        assert!(text.starts_with(r#"{"version":1,"#), "{text}");
        serde_json::from_str::<ShardSummary>(&text).unwrap();
    }

    #[test]
    fn a_newer_version_is_refused_whatever_its_fields() {
        let newer = serde_json::from_str::<ShardSummary>(r#"{"version":2,"states":"many"}"#);
        let error = newer.unwrap_err().to_string();
        assert!(error.contains("format version 2, but"), "{error}");
    }
}
