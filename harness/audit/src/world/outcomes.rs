//! Passes the outcomes of a run from the process that judged it to this one.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::Judgement;
use tribunal_engine::conclude::{Conclusion, Decision, Doubt, Expectations, Findings};
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::obligation::{Cause, Obligation};
use tribunal_engine::judge::omission::kinds::SCHEDULE_INCOMPLETE;
use tribunal_engine::judge::{Operations, RunResult, RunStats, history_of};
use tribunal_engine::run::coverage::{Coverage, Topic};
use tribunal_engine::search::sweep::Finish;
use tribunal_engine::search::totals::Totals;
use tribunal_engine::subject::{Observed, Subject};
use tribunal_histories::{Digest, EventRecord, History, SortedMap};

use crate::ending::cut_short;

pub(super) const FILE: &str = "outcomes.json";
const EVENTS: &str = "events.json";

/// A judged run of a world.
#[derive(Debug)]
pub struct JudgedRun {
    pub run: Observed,
    /// The doubts that an audit would have if this were its only run.
    pub(super) doubts: Vec<Doubt>,
    /// The topics that the audit accepts as untested.
    pub(super) accepted: Vec<Topic>,
}

impl JudgedRun {
    /// Lists the doubts about a run alone. That happens now, because a replay has no plan.
    pub(crate) fn new(plan: &dyn Subject, run: Observed, accepted: &[Topic]) -> Self {
        let totals = Totals::of_run(&plan.describe(), run.clone());
        let expected = Expectations::default();
        let alone = Conclusion::of(&[plan], totals, Finish::Complete, Duration::ZERO, expected);

        Self {
            run,
            doubts: alone.decision.all_doubts(),
            accepted: accepted.to_vec(),
        }
    }

    /// Decides the verdict of this run alone. The user may accept more than the audit did.
    pub fn decide(&self, also_accepted: &[Topic]) -> Decision {
        let accepted = [&self.accepted, also_accepted].concat();
        Findings::of_verdict(&self.run.outcomes.verdict)
            .doubting(self.doubts.clone())
            .decide(&accepted)
    }

    /// Drops the doubts about missing operations and faults, which a shrunk run leaves out on purpose.
    pub(super) fn mark_shrunk(&mut self) {
        self.doubts.retain(|doubt| match doubt {
            Doubt::Unmet(unmet) => {
                matches!(
                    unmet.cause,
                    Cause::Silent { .. } | Cause::Events(_) | Cause::Skipped { .. }
                ) || matches!(
                    unmet.obligation(),
                    Obligation::Success
                        | Obligation::ExitStatus { .. }
                        | Obligation::Checker { .. }
                        | Obligation::AssertionsRead
                        | Obligation::DiskWrites
                )
            }
            Doubt::Omitted(it) => !it.is(&SCHEDULE_INCOMPLETE),
            _ => true,
        });
    }
}

/// Corrects the paths of logs in a verdict, before the folder of its run moves. Without a new folder, only the names
/// of the files remain.
pub(super) fn replace_folder(verdict: &mut Verdict, old: &Path, new: Option<&Path>) {
    let new = new.map_or(String::new(), |new| format!("{}/", new.display()));
    let absolute = fs::canonicalize(old).ok();
    for old in absolute.as_deref().into_iter().chain([old]) {
        replace_text(verdict, &format!("{}/", old.display()), &new);
    }
}

pub(super) fn replace_text(verdict: &mut Verdict, old: &str, new: &str) {
    let why = match &mut verdict.judgement {
        Judgement::Unknown { why, .. } => Some(why),
        _ => None,
    };
    let of_incident = verdict.incident.iter_mut().flat_map(|it| {
        let lines = it.lines.iter_mut().map(|line| &mut line.text);
        it.keys.iter_mut().chain(lines)
    });
    let sentences = verdict.sentences.iter_mut().chain(&mut verdict.signature);

    for text in sentences.chain(why).chain(of_incident) {
        *text = text.replace(old, new);
    }
    for part in &mut verdict.parts {
        replace_text(part, old, new);
    }
}

/// A [`JudgedRun`] as it is in a file, without its history.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
struct SavedOutcomes {
    seed: u64,
    digest: Digest,
    verdict: Verdict,
    violated: String,
    #[serde(rename = "tally")]
    stats: RunStats,
    #[serde(rename = "faults")]
    coverage: Coverage,
    probes: SortedMap<&'static str, u64>,
    exercised: SortedMap<&'static str, u64>,
    simulated_us: u64,
    evidence: Evidence,
    doubts: Vec<Doubt>,
    accepted: Vec<Topic>,
}

pub(super) fn write(folder: &Path, judged: JudgedRun) -> io::Result<()> {
    let outcomes = judged.run.outcomes;
    let written = SavedOutcomes {
        seed: outcomes.seed,
        digest: outcomes.digest,
        verdict: outcomes.verdict,
        violated: outcomes.violated,
        stats: outcomes.stats,
        coverage: outcomes.coverage,
        probes: outcomes.probes,
        exercised: outcomes.exercised,
        simulated_us: outcomes.simulated_us,
        evidence: judged.run.evidence,
        doubts: judged.doubts,
        accepted: judged.accepted,
    };
    fs::create_dir_all(folder)?;
    let events: Vec<EventRecord> = outcomes.history.records().collect();
    fs::write(folder.join(EVENTS), serde_json::to_vec(&events)?)?;
    fs::write(folder.join(FILE), serde_json::to_vec(&written)?)
}

/// Reads the files and removes them.
pub(super) fn take(folder: &Path) -> io::Result<JudgedRun> {
    let (path, events) = (folder.join(FILE), folder.join(EVENTS));
    // Probes and faults have static names, so the text from which they are read must never be freed.
    let text: &'static str = fs::read_to_string(&path)?.leak();
    let read: SavedOutcomes = serde_json::from_str(text)?;
    let history = history_of(serde_json::from_str(&fs::read_to_string(&events)?)?);
    fs::remove_file(&path)?;
    fs::remove_file(&events)?;

    let outcomes = RunResult {
        seed: read.seed,
        digest: read.digest,
        verdict: read.verdict,
        violated: read.violated,
        operations: Operations::of(&history),
        history,
        stats: read.stats,
        coverage: read.coverage,
        probes: read.probes,
        exercised: read.exercised,
        simulated_us: read.simulated_us,
        trace: None,
    };
    Ok(JudgedRun {
        run: Observed::new(outcomes, read.evidence),
        doubts: read.doubts,
        accepted: read.accepted,
    })
}

/// Returns a run that has no result, for this reason.
pub(super) fn none(seed: u64, why: String) -> JudgedRun {
    let outcomes = RunResult::new(seed, History::default(), cut_short(why));
    JudgedRun {
        run: Observed::new(outcomes, Evidence::default()),
        doubts: Vec::new(),
        accepted: Vec::new(),
    }
}
