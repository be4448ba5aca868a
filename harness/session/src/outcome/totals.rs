//! The counts of a sweep, in a form that any build can read and add up.

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tribunal_engine::search::sweep::Run;
use tribunal_engine::search::totals;

/// The engine's totals, serialized. A test without seeds has none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Totals(Json);

impl Totals {
    pub(super) fn of(totals: &totals::Totals) -> Self {
        Self(json!(totals))
    }

    pub fn add(&mut self, more: &Self) {
        add(&mut self.0, &more.0);
    }

    pub fn runs(&self) -> Option<u64> {
        self.0["runs"].as_u64()
    }

    pub fn successes(&self) -> Option<u64> {
        self.0["operations"]["ok"].as_u64()
    }

    pub fn messages(&self) -> Option<u64> {
        self.0["packets"].as_u64()
    }

    pub fn has_partitions(&self) -> bool {
        self.0["faults"]["partition"].is_u64()
    }

    /// Returns the runs that were different when they were repeated.
    pub fn differing(&self) -> Vec<Run> {
        Vec::deserialize(&self.0["differing"]).unwrap_or_default()
    }

    /// Returns what runs have shown: probes, remarks, and properties that were tested.
    pub fn coverage(&self) -> Vec<String> {
        let mut points = Vec::new();
        for field in ["notes", "exercised"] {
            let counts = self.0[field].as_object().into_iter().flatten();
            let seen = counts.filter(|(_, count)| count.as_u64() != Some(0));
            points.extend(seen.map(|(name, _)| name.clone()));
        }
        let probes = self.0["probes"].as_array().into_iter().flatten();
        let hit = probes.filter(|probe| probe["runs"].as_u64() != Some(0));
        points.extend(hit.filter_map(|probe| Some(probe["probe"].as_str()?.to_owned())));
        points
    }
}

/// Adds numbers, including those in nested values. The entries of a list are counts of things. Two entries belong to
/// the same thing if everything except their numbers is equal. Lists of runs are joined instead.
fn add(sum: &mut Json, more: &Json) {
    match (&mut *sum, more) {
        (Json::Null, more) => *sum = more.clone(),
        (Json::Number(one), Json::Number(other)) => {
            let both = one.as_u64().zip(other.as_u64());
            *sum = both.map_or(Json::Null, |(one, other)| (one + other).into());
        }
        (Json::Object(sum), Json::Object(more)) => {
            for (name, more) in more {
                add(sum.entry(name).or_insert(Json::Null), more);
            }
        }
        (Json::Array(runs), Json::Array(more)) if more.iter().any(|it| it["seed"].is_u64()) => {
            runs.extend_from_slice(more);
            runs.sort_by_key(|run| (run["plan"].as_u64(), run["seed"].as_u64()));
        }
        (Json::Array(sum), Json::Array(more)) => {
            for more in more {
                match sum.iter_mut().find(|one| name_of(one) == name_of(more)) {
                    Some(one) => add(one, more),
                    None => sum.push(more.clone()),
                }
            }
        }
        _ => {}
    }
}

/// Returns an entry of a list without its numbers.
fn name_of(entry: &Json) -> Json {
    match entry {
        Json::Object(fields) => {
            let mut fields = fields.clone();
            fields.retain(|_, value| !value.is_number());
            Json::Object(fields)
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_listed_and_not_added() {
        let [first, last] = [2, u64::MAX].map(|seed| json!({"plan": 0, "seed": seed}));
        let mut sum = json!([last]);

        add(&mut sum, &json!([first]));

        assert_eq!(sum, json!([first, last]));
    }

    #[test]
    fn counts_are_added_by_their_names_in_any_order() {
        let one = json!({"runs": 2, "probes": [{"probe": "a", "runs": 1}], "notes": {"x": 1}});
        let other =
            json!({"runs": 3, "probes": [{"probe": "b", "runs": 2}, {"probe": "a", "runs": 1}]});
        let sum = |parts: [&Json; 2]| {
            let mut sum = Json::Null;
            parts.into_iter().for_each(|part| add(&mut sum, part));
            sum
        };
        let both = sum([&one, &other]);
        assert_eq!(both["runs"], 5);
        assert_eq!(both["probes"][0], json!({"probe": "a", "runs": 2}));
        assert_eq!(sum([&other, &one])["notes"], both["notes"]);
    }
}
