//! Remembers the runs that have shown symptoms, so that a report can point to one as it does to a failure.

use std::collections::BTreeMap;
use std::path::PathBuf;

use tribunal_engine::conclude::Decision;
use tribunal_engine::judge::RunResult;
use tribunal_engine::judge::evidence::Harmless;
use tribunal_engine::run::fault_spans::{FaultSpan, fault_spans};
use tribunal_engine::search::sweep::{Ended, Run};
use tribunal_engine::search::totals::Totals;
use tribunal_engine::subject::Subject;
use tribunal_histories::History;

/// The most faults before a symptom that a report lists.
const FAULTS_SHOWN: usize = 3;

/// The runs whose symptoms are the examples in the totals, by their seeds.
#[derive(Default)]
pub(super) struct SymptomRuns(BTreeMap<u64, SymptomRun>);

pub(super) struct SymptomRun {
    pub(super) run: Run,
    /// The last faults before the symptom, one on each line.
    pub(super) faults: String,
    /// The folder with the nodes' output and data.
    pub(super) files: Option<PathBuf>,
}

impl SymptomRuns {
    pub(super) fn add(
        &mut self,
        ended: &Ended,
        outcomes: &RunResult,
        subject: &dyn Subject,
        totals: &Totals,
    ) {
        let (run, examples) = (ended.run, || totals.evidence.symptoms());
        let Some(symptom) = examples().find(|it| it.seed == Some(run.seed)) else {
            return;
        };

        // All other symptoms show at the end of a run.
        let is_stop = symptom.declaration() == Some(Harmless::StopTimedOut);
        let stop = ended.evidence.stop_timeouts.first().filter(|_| is_stop);
        let at_s = stop.map_or(f64::INFINITY, |it| it.at.as_secs_f64());

        let mut faults = faults_before(&outcomes.history, at_s);
        faults.extend(stop.map(|it| {
            format!(
                "{at_s:.1} s: {} is killed, because it has not exited",
                it.node
            )
        }));
        if faults.is_empty() {
            faults.push("no fault".to_owned());
        }

        let shown = SymptomRun {
            run,
            faults: faults.join("\n"),
            files: subject.artifacts(outcomes).logs,
        };
        self.0.insert(run.seed, shown);
        self.0
            .retain(|seed, _| examples().any(|it| it.seed == Some(*seed)));
    }

    /// Returns the run of the first symptom that prevents a pass.
    pub(super) fn first(&self, decision: &Decision) -> Option<&SymptomRun> {
        decision.symptoms().find_map(|it| self.0.get(&it.seed?))
    }
}

fn faults_before(history: &History, at_s: f64) -> Vec<String> {
    let seconds = |event: usize| history.events()[event].time_ns().unwrap_or(0) as f64 / 1e9;
    let line = |span: &FaultSpan| {
        let end = span.ended.filter(|it| *it != span.began);
        let until = end.map_or_default(|it| format!(" to {:.1}", seconds(it)));
        format!("{:.1}{until} s: {}", seconds(span.began), span.what)
    };

    let mut spans = fault_spans(history);
    spans.retain(|it| seconds(it.began) <= at_s);
    let last = &spans[spans.len().saturating_sub(FAULTS_SHOWN)..];
    last.iter().map(line).collect()
}
