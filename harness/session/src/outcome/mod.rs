//! The result of a test, for the process that has started it: a campaign, a `#[test]`, or `tribunal keep`.
//!
//! The parent names a file in the options of its child, and reads the outcome from there. The shards of campaigns store
//! these types, so their fields keep their names, and one that another build has written differently counts as absent.

mod totals;

use std::fs;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value as Json};
use tribunal_checkers::Answer;
use tribunal_checkers::properties::events::EventCoverage;
use tribunal_engine::conclude::{Decision, Doubt};
use tribunal_engine::driver::Results;
use tribunal_engine::investigate::regression::Standing;
use tribunal_engine::judge::evidence::{Effects, ErrorLines, Omission};
use tribunal_engine::run::coverage::Topic;
use tribunal_report::claim::Claim;
use tribunal_report::directory::write_json;
use tribunal_report::exit::Failure;
use tribunal_report::explanation::Explanation;
use tribunal_report::json::untested;
use tribunal_report::summary::reason;

pub use self::totals::Totals;
use crate::files::TRACE_FILE;
use crate::files::keepable::Keepable;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    #[serde(deserialize_with = "or_default")]
    pub conclusion: Summary,
    /// The distinct failures, beginning with that of the headline.
    pub findings: Vec<StoredFailure>,
    /// The counts of a sweep, as a `Subtotal`. Another build may be unable to read them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subtotal: Option<Json>,
}

/// The verdict, and what limits it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    /// The searches of early releases have none.
    pub answer: Option<Answer>,
    /// The reasons why the verdict is unknown.
    pub reasons: Vec<String>,
    pub untested: Vec<String>,
    #[serde(deserialize_with = "readable_items")]
    pub omissions: Vec<Omission>,
    #[serde(deserialize_with = "or_default")]
    pub accepted: Vec<Topic>,

    pub totals: Totals,
    #[serde(deserialize_with = "or_default")]
    pub effects: Effects,
    #[serde(deserialize_with = "or_default")]
    pub protocol_events: Option<Box<EventCoverage>>,
    #[serde(deserialize_with = "or_default")]
    pub error_lines: ErrorLines,
    /// The kept and accepted failures.
    #[serde(deserialize_with = "or_default")]
    pub regressions: Vec<Standing>,

    /// The claim of a whole search, and its number of states if it has passed.
    #[serde(deserialize_with = "or_default")]
    pub claim: Option<Claim>,
    pub states: Option<u64>,
    /// The claim of one shard, which holds only together with those of the others.
    #[serde(deserialize_with = "or_default")]
    pub shard_claim: Option<Claim>,
}

/// A failure, with the files that show it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StoredFailure {
    pub finding: Finding,
    pub trace: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regression: Option<Keepable>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// The ID of the failure.
    pub fingerprint: String,
    pub violated: String,
    pub sentence: String,
    /// The run that shows it, unless a search has found it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// All seeds that fail in this way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub seeds: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed_command: Option<String>,
    /// The other fields of its JSON, which are only passed on.
    #[serde(flatten)]
    pub details: Map<String, Json>,
}

fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(Json::deserialize(from)?).unwrap_or_default())
}

fn readable_items<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    let items: Vec<Json> = or_default(from)?;
    Ok(items.into_iter().flat_map(T::deserialize).collect())
}

impl Outcome {
    /// Reads what a child has stored: its outcome, or the error that has ended it. Returns `None` if it has stored nothing.
    pub fn read(path: &Path) -> Option<Result<Self, String>> {
        serde_json::from_slice(&fs::read(path).ok()?).ok()
    }

    pub fn write(result: Result<&Self, String>, path: &Path) -> Result<(), Failure> {
        write_json(path, &result)
    }
}

impl Summary {
    pub fn of_decision(decision: &Decision) -> Self {
        let omissions = decision
            .all_doubts()
            .into_iter()
            .filter_map(|doubt| match doubt {
                Doubt::Omitted(omission) => Some(omission),
                _ => None,
            });

        Self {
            answer: Some(decision.status.answer()),
            reasons: decision.doubts().iter().map(reason).collect(),
            untested: decision.tolerated().map(|it| untested(&it)).collect(),
            omissions: omissions.collect(),
            accepted: decision.accepted().into_iter().collect(),
            ..Self::default()
        }
    }

    pub(crate) fn of_sweep(results: &Results) -> Self {
        let conclusion = &results.conclusion;
        let evidence = &conclusion.totals.evidence;
        let mut summary = Self {
            answer: Some(conclusion.answer()),
            totals: Totals::of(&conclusion.totals),
            effects: evidence.effects.clone(),
            protocol_events: evidence.events.clone(),
            error_lines: evidence.error_lines.clone(),
            regressions: results.standings.clone(),
            ..Self::of_decision(&conclusion.decision)
        };

        summary
            .untested
            .splice(0..0, conclusion.untested.iter().map(untested));
        summary
    }
}

impl Finding {
    /// Describes a failure. `json` is what the run folder has about it.
    pub(crate) fn of(failure: &Explanation<'_>, json: &Json) -> Self {
        const OWN: [&str; 6] = [
            "fingerprint",
            "violated",
            "sentence",
            "seed",
            "seeds",
            "seed_command",
        ];

        let mut details = json.as_object().cloned().unwrap_or_default();
        details.retain(|name, _| !OWN.contains(&name.as_str()));
        Self {
            fingerprint: failure.id.clone(),
            violated: failure.property.clone(),
            sentence: failure.headline().to_string(),
            details,
            ..Self::default()
        }
    }

    /// Adds its trace and its regression entry from its `folder`, which other machines do not see.
    pub(crate) fn with_files(self, folder: &Path) -> StoredFailure {
        StoredFailure {
            finding: self,
            trace: fs::read_to_string(folder.join(TRACE_FILE)).ok(),
            regression: Keepable::read(folder),
        }
    }
}
