//! Passes the outcomes of a run from the process that judged it to this one.

use std::fs;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::coverage::Coverage;
use tribunal_engine::judge::RunStats;
use tribunal_engine::judge::{Operations, Outcomes, history_of};
use tribunal_histories::{Digest, EventRecord, History, SortedMap};

use crate::ending::cut_short;

pub(super) const FILE: &str = "outcomes.json";
const EVENTS: &str = "events.json";

/// The [`Outcomes`] as they are in a file, without their history.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
struct SavedOutcomes {
    seed: u64,
    digest: Digest,
    verdict: Verdict,
    violated: String,
    tally: RunStats,
    faults: Coverage,
    probes: SortedMap<&'static str, u64>,
    exercised: SortedMap<&'static str, u64>,
    simulated_us: u64,
}

pub(super) fn write(folder: &Path, outcomes: &Outcomes) -> io::Result<()> {
    let written = SavedOutcomes {
        seed: outcomes.seed,
        digest: outcomes.digest,
        verdict: outcomes.verdict.clone(),
        violated: outcomes.violated.clone(),
        tally: outcomes.tally.clone(),
        faults: outcomes.faults.clone(),
        probes: outcomes.probes.clone(),
        exercised: outcomes.exercised.clone(),
        simulated_us: outcomes.simulated_us,
    };
    fs::create_dir_all(folder)?;
    let events: Vec<EventRecord> = outcomes.history.records().collect();
    fs::write(folder.join(EVENTS), serde_json::to_vec(&events)?)?;
    fs::write(folder.join(FILE), serde_json::to_vec(&written)?)
}

/// Reads the files and removes them.
pub(super) fn take(folder: &Path) -> io::Result<Outcomes> {
    let (path, events) = (folder.join(FILE), folder.join(EVENTS));
    // Probes and faults have static names, so the text from which they are read must never be freed.
    let text: &'static str = fs::read_to_string(&path)?.leak();
    let read: SavedOutcomes = serde_json::from_str(text)?;
    let history = history_of(serde_json::from_str(&fs::read_to_string(&events)?)?);
    fs::remove_file(&path)?;
    fs::remove_file(&events)?;

    Ok(Outcomes {
        seed: read.seed,
        digest: read.digest,
        verdict: read.verdict,
        violated: read.violated,
        operations: Operations::of(&history),
        history,
        tally: read.tally,
        faults: read.faults,
        probes: read.probes,
        exercised: read.exercised,
        simulated_us: read.simulated_us,
        trace: None,
    })
}

/// Returns the outcomes of a run that has no result, for this reason.
pub(super) fn none(seed: u64, why: String) -> Outcomes {
    Outcomes {
        seed,
        digest: Digest::default(),
        verdict: cut_short(why),
        violated: String::new(),
        history: History::default(),
        operations: Operations::default(),
        tally: RunStats::default(),
        faults: Coverage::default(),
        probes: SortedMap::new(),
        exercised: SortedMap::new(),
        simulated_us: 0,
        trace: None,
    }
}
