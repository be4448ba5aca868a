//! Lists the properties of a sweep for its page, each with its meaning and the number of its checks.

use tribunal_checkers::CheckerEntry;
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::judge::{LINEARIZABILITY, LIVENESS};
use tribunal_histories::SortedMap;

use super::events::why_unchecked;
use crate::claim::Property;
use crate::explain::{labelled, violation_label};
use crate::report::Report;

const OF_SUBJECT_FILE: &str = "defined in the subject file";

impl Report<'_> {
    /// Fills the table of properties. `judged` counts the runs that each checker of histories has decided.
    pub fn add_properties(&mut self, conclusion: &Conclusion, judged: &SortedMap<String, u64>) {
        self.properties = of_histories(conclusion, judged);
        self.properties.extend(of_nodes(conclusion));
    }
}

fn row(name: impl Into<String>, applied: u64, meaning: impl Into<String>) -> Property {
    Property {
        name: name.into(),
        meaning: meaning.into(),
        applied,
    }
}

/// Lists the properties that are checked once in each run.
fn of_histories(conclusion: &Conclusion, judged: &SortedMap<String, u64>) -> Vec<Property> {
    let subjects = &conclusion.subjects;
    let is_weakened = subjects.iter().all(|it| it.weaker_level.is_some());
    let level = subjects.iter().find_map(|it| it.weaker_level.as_ref());
    let level = level.filter(|_| is_weakened).map(|level| {
        let meaning = "the requested consistency level, which allows some stale reads";
        let decided = conclusion.totals.valid + conclusion.totals.failing();
        let runs = judged.get(LINEARIZABILITY).copied().unwrap_or(decided);
        row(level.claim(), runs, meaning)
    });

    let built_in = judged
        .iter()
        .filter(|(name, _)| !is_weakened || *name != LINEARIZABILITY)
        .map(|(name, runs)| row(name, *runs, meaning(name)));
    let is_built_in = |name: &str| judged.contains_key(name) || CheckerEntry::named(name).is_some();
    let own = conclusion
        .ledger
        .iter()
        .filter_map(|it| match &it.obligation {
            Obligation::Checker { name } if !is_built_in(name) => {
                Some(row(name, it.count, OF_SUBJECT_FILE))
            }
            _ => None,
        });
    level.into_iter().chain(built_in).chain(own).collect()
}

fn meaning(checker: &str) -> &'static str {
    match checker {
        LINEARIZABILITY => {
            "each operation takes effect at one moment between its call and its return"
        }
        LIVENESS => "the system serves clients again after the faults have ended",
        "availability" => "the required share of the operations succeeds",
        name => CheckerEntry::named(name)
            .and_then(|entry| entry.about.split(". ").next())
            .unwrap_or_default(),
    }
}

/// Lists the properties of the nodes' states, events and output.
fn of_nodes(conclusion: &Conclusion) -> Vec<Property> {
    let mut exercised = conclusion.totals.exercised.clone();
    let mut rows = Vec::new();

    let known = conclusion.subjects.first().map(|it| it.properties);
    for info in known.unwrap_or_default() {
        let count = exercised.remove(info.id);
        rows.extend(count.map(|count| row(labelled(info.name, info.id), count, info.statement)));
    }

    if let Some(coverage) = &conclusion.totals.evidence.events {
        for (rule, count) in coverage.rules() {
            let info = &rule.property;
            let name = labelled(info.name, info.id);
            exercised.remove(info.id);
            if rows.iter().any(|it| it.name == name) {
                continue;
            }

            let mut meaning = info.statement.to_owned();
            if count == 0 {
                meaning += &format!(" (not checked: {})", why_unchecked(coverage, rule));
            }
            rows.push(row(name, count, meaning));
        }
    }

    let own = exercised.iter();
    rows.extend(own.map(|(id, count)| row(violation_label(id), *count, OF_SUBJECT_FILE)));
    rows
}
