//! The answer of a campaign, which combines the files of its shards in any order.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use serde::Serialize;
use serde_json::{Value as Json, json};
use tribunal_engine::quantity::{counted, grouped};
use tribunal_histories::{SortedMap, SortedSet};
use tribunal_report::directory::{write_json, write_text};

use super::numbers::{Numbers, listed};
use super::plan::ShardPlan;
use super::schedulers::shell_word;
use super::shard::{FindingResult, PartResult, ShardResult, file};
use crate::cli::{Exit, Failure};

/// The numbers in `verdict.json` that say how much was done, and their names for people.
const COUNTS: [(&str, &str); 3] = [
    ("/runs", "seeds"),
    ("/operations/ok", "operations ok"),
    ("/packets", "messages"),
];

#[derive(Clone, Debug, Serialize)]
struct MergedFailure {
    /// How many seeds fail in this way, and the first of them.
    seeds: u64,
    first: u64,
    shortest: FindingResult,
}

/// See the [module](self).
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Merged {
    pub(super) missing: Numbers,
    /// Everything that runs count, added up.
    totals: Json,
    failures: SortedMap<String, MergedFailure>,
    /// The reasons why parts have no answer.
    unknown: SortedSet<String>,
    is_nondeterministic: bool,
    /// For each setting, what its runs have shown. Each item has the first shard that showed it.
    shown: SortedMap<usize, SortedMap<String, usize>>,
    shards: usize,
}

/// Returns the length of a failure's trace. If there is no trace, failures are compared by their first seed.
fn length(found: &FindingResult) -> (usize, u64) {
    let trace = found.trace.as_ref();
    let steps = trace.map_or(usize::MAX, |trace| trace.lines().count());
    (steps, found.finding["seed"].as_u64().unwrap_or(u64::MAX))
}

/// Adds numbers, including those in nested values. The entries of a list are counts of things. Two entries belong to
/// the same thing if everything except their numbers is equal.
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

impl Merged {
    /// Reads and combines the files that exist.
    pub(super) fn read(plan: &ShardPlan, directory: &Path) -> Result<Self, Failure> {
        let mut merged = Self {
            shards: plan.shards,
            ..Self::default()
        };

        for shard in 0..plan.shards {
            let path = file(directory, shard);
            let text = match fs::read(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    merged.missing.insert(shard);
                    continue;
                }
                text => text.map_err(Failure::cannot("read", &path))?,
            };
            let wrong = |why: String| Failure::usage(format!("{}: {why}", path.display()));
            let result = serde_json::from_slice(&text);
            let result: ShardResult = result.map_err(|error| wrong(error.to_string()))?;
            // The seeds of two plans overlap, so their counts must not be added.
            if (result.plan, result.shard) != (plan.digest(), shard) {
                return Err(wrong("this is the result of another plan".to_owned()));
            }
            for part in result.parts {
                merged.add(shard, part);
            }
        }
        Ok(merged)
    }

    fn add(&mut self, shard: usize, part: PartResult) {
        let totals = &part.conclusion["totals"];
        let headline = part.text.lines().next().unwrap_or_default();
        self.is_nondeterministic |= part.exit == 3;
        if part.exit == 2 {
            let why = part.conclusion["reasons"][0].as_str();
            let why = why.unwrap_or(headline.trim());
            self.unknown.insert(why.to_owned());
        }

        let shown = self.shown.entry(part.cell).or_default();
        for thing in things(totals) {
            let first = shown.entry(thing).or_insert(shard);
            *first = shard.min(*first);
        }

        add(&mut self.totals, totals);
        if part.findings.is_empty() && part.exit == 1 {
            // A search without seeds describes in words what it has found.
            let finding = json!({"headline": headline, "seeds": []});
            let trace = None;
            self.fail(part.cell.to_string(), FindingResult { finding, trace });
        }

        for found in part.findings {
            let fingerprint = found.finding["fingerprint"].as_str().unwrap_or_default();
            self.fail(fingerprint.to_owned(), found);
        }
    }

    fn fail(&mut self, fingerprint: String, found: FindingResult) {
        let seeds = found.finding["seeds"].as_array().map_or(1, Vec::len);
        let first = found.finding["seed"].as_u64().unwrap_or_default();
        let known = self.failures.entry(fingerprint).or_insert(MergedFailure {
            seeds: 0,
            first,
            shortest: found.clone(),
        });
        known.seeds += seeds.max(1) as u64;
        known.first = known.first.min(first);
        if length(&found) < length(&known.shortest) {
            known.shortest = found;
        }
    }

    /// Returns, for each setting, how many things only the second half of the shards has shown.
    pub(super) fn news(&self) -> Vec<usize> {
        let settings = self.shown.keys().last().map_or(0, |last| last + 1);
        let is_late = |(_, shard): &(_, &usize)| **shard >= self.shards.div_ceil(2);
        let late = |cell: usize| {
            let shown = self.shown.get(&cell).into_iter().flatten();
            shown.filter(is_late).count()
        };
        (0..settings).map(late).collect()
    }

    pub(super) fn exit(&self) -> Exit {
        match self.missing.is_empty() && self.unknown.is_empty() {
            _ if !self.failures.is_empty() => Exit::Invalid,
            _ if self.is_nondeterministic => Exit::Nondeterministic,
            true => Exit::Valid,
            false => Exit::Unknown,
        }
    }

    /// Returns the answer, the command that runs missing shards, the failures, and whether more seeds are likely to
    /// help.
    pub(super) fn text(&self, plan: &ShardPlan, directory: &Path) -> String {
        let place = shell_word(directory);
        let word = self.exit().word();
        let counts = COUNTS.iter().filter_map(|(path, name)| {
            let count = self.totals.pointer(path)?.as_u64()?;
            Some(format!("{} {name}", grouped(count)))
        });
        let mut lines = vec![format!(
            "{word:>8}  {} of {}   {}",
            plan.shards - self.missing.len(),
            counted(plan.shards as u64, "shard"),
            counts.collect::<Vec<_>>().join("   ")
        )];
        let mut fact =
            |label: &str, text: String| lines.push(format!("          {label:<12}{text}"));
        if !self.missing.is_empty() {
            let missing = listed(&self.missing);
            let command = format!("tribunal campaign run {place} --shards {missing}");
            fact("missing", missing);
            fact("run them", command);
        }

        for why in &self.unknown {
            fact("unknown", why.clone());
        }
        for (fingerprint, failing) in &self.failures {
            let headline = failing.shortest.finding["headline"].as_str();
            let headline = headline.unwrap_or_default();
            let (seeds, first) = (counted(failing.seeds, "seed"), failing.first);
            let seeds = format!("{seeds}, first {first}, fingerprint {fingerprint}");
            fact("failure", format!("{headline}   {seeds}"));
            if failing.shortest.trace.is_some() {
                let trace = format!("{place}/failures/{fingerprint}/trace.jsonl");
                let trace = format!("{trace}, after `tribunal campaign merge`");
                fact("shortest", trace);
            }
        }

        if self.missing.is_empty() && !self.shown.is_empty() {
            let late =
                "only in the second half of the shards: `tribunal campaign next` goes on there";
            let text = match self.news().iter().sum::<usize>() {
                0 => "the second half of the shards showed nothing that the first had not: more seeds of these \
                      settings will hardly help"
                    .to_owned(),
                1 => format!("one thing was seen {late}"),
                some => format!("{some} things were seen {late}"),
            };
            fact("saturation", text);
        }
        lines.join("\n")
    }

    /// Writes `merged.json`, and the shortest trace of each failure.
    pub(super) fn write(&self, directory: &Path) -> Result<(), Failure> {
        write_json(&directory.join("merged.json"), self)?;
        for (fingerprint, failing) in &self.failures {
            if let Some(trace) = &failing.shortest.trace {
                let folder = directory.join("failures").join(fingerprint);
                fs::create_dir_all(&folder).map_err(Failure::cannot("make", &folder))?;
                write_text(&folder.join("trace.jsonl"), trace)?;
            }
        }
        Ok(())
    }
}

/// Returns what runs have shown: probes, remarks, and properties that were tested.
fn things(totals: &Json) -> Vec<String> {
    let mut things = Vec::new();
    for field in ["notes", "exercised"] {
        let counts = totals[field].as_object().into_iter().flatten();
        let seen = counts.filter(|(_, count)| count.as_u64() != Some(0));
        things.extend(seen.map(|(name, _)| name.clone()));
    }
    let probes = totals["probes"].as_array().into_iter().flatten();
    let hit = probes.filter(|probe| probe["runs"].as_u64() != Some(0));
    things.extend(hit.filter_map(|probe| Some(probe["probe"].as_str()?.to_owned())));
    things
}

#[cfg(test)]
mod tests {
    use super::*;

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
