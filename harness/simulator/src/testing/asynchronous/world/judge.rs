//! Judges a finished run: first protocol events, then panics, then linearizability, then liveness.

use std::time::Duration;

use tribunal_checkers::properties::Monitor;
use tribunal_checkers::{Answer, Counterexample, Judgement, Spec, Verdict};
use tribunal_engine::judge::{Judged, LINEARIZABILITY, LIVENESS, RunResult};
use tribunal_engine::plan::nemesis::recorded::fault_fields;
use tribunal_engine::plan::script::Script;
use tribunal_engine::subject::Observed;
use tribunal_engine::util::deadline::Deadline;
use tribunal_histories::{BuildOptions, Digest, EventRecord, History, Process, ProcessReuse};

use super::{Log, World};
use crate::run::exercised;
use crate::testing::asynchronous::events;
use crate::testing::asynchronous::liveness::Missing;
use crate::testing::asynchronous::subject::{SERVED_EARLY, TOLERATED_PANIC, USES_DISK};

/// The longest time to look for an order of a history.
const CHECK_LIMIT: Duration = Duration::from_secs(20);

/// The name under which a panic of the service is reported.
const PANIC: &str = "panic";

impl<S: Spec> World<S> {
    /// Returns the judged run and its script.
    pub(super) fn outcome(&self) -> (Observed, Script) {
        let history = self.history();
        let events = history.records().map(|event| {
            let (time, process) = (event.time_ns, event.process.to_string());
            (time, process, event.kind as u8, event.value.to_string())
        });
        let digest = events.fold(Digest::default(), |digest, event| digest.then(&event));

        let (log, monitor) = (self.log(), events::finish());
        let (verdict, violated) = self.judge_with_events(&log, &monitor);
        let mut outcomes = RunResult {
            digest,
            violated,
            exercised: exercised(&monitor),
            simulated_us: log.times_us.last().copied().unwrap_or_default(),
            ..RunResult::new(self.full_seed, history, verdict)
        };
        for (_, fault) in &log.script.faults {
            outcomes
                .coverage
                .faults
                .entry(fault.name())
                .or_default()
                .count += 1;
        }
        let probes = &mut outcomes.probes;
        probes.extend(log.has_disk.then_some((USES_DISK, 1)));
        probes.extend(log.has_served_early.then_some((SERVED_EARLY, 1)));
        probes.extend(self.tasks.has_panicked().then_some((TOLERATED_PANIC, 1)));

        let mut evidence = log.evidence.clone();
        evidence.events = monitor
            .events()
            .and_then(|events| events.coverage())
            .map(Box::new);

        let mut observed = Observed::new(outcomes, evidence);
        observed.feedback.features.extend(log.features.0.clone());
        observed.feedback.branches_until = self.plan.healed_us();
        (observed, log.script.clone())
    }

    /// Returns what clients saw, with the times.
    fn history(&self) -> History {
        let mut records: Vec<EventRecord> = self.recorder.told().records().collect();
        for (event, at_us) in records.iter_mut().zip(&self.log().times_us) {
            event.time_ns = Some(at_us * 1_000);
        }

        let faults = self.log().script.faults.clone();
        let mut notes = records
            .iter_mut()
            .filter(|it| it.process == Process::Nemesis);
        for (_, fault) in &faults {
            if let Some(event) = notes.find(|it| &*it.function == fault.name()) {
                event.extra = fault_fields(fault);
            }
        }

        let options = BuildOptions {
            process_reuse: ProcessReuse::Allow,
            ..BuildOptions::default()
        };
        History::from_records(records, options).expect("it was a history before")
    }

    /// Returns the verdict, and the violated property if there is one.
    fn judge_with_events(&self, log: &Log, monitor: &Monitor) -> (Verdict, String) {
        let mut judged = Judged::of_cluster(Some(monitor));
        if judged.violated.is_empty() {
            let (verdict, violated) = self.judge(log);
            if judged.answer() == Answer::Valid || verdict.answer() == Answer::Invalid {
                return (verdict, violated.to_owned());
            }
            judged.parts.push(verdict);
        }
        (Verdict::merge("run", judged.parts), judged.violated)
    }

    /// Judges everything except protocol events.
    fn judge(&self, log: &Log) -> (Verdict, &'static str) {
        if let Some(headline) = self.tasks.failure() {
            let counterexample = Counterexample::Cluster {
                step: 0,
                nodes: Vec::new(),
            };
            return (
                Verdict::new(PANIC, Judgement::Invalid { counterexample }, vec![headline]),
                PANIC,
            );
        }

        let deadline = Deadline::in_time(CHECK_LIMIT);
        let verdict = self.recorder.check(&|| deadline.is_over());
        if verdict.answer() == Answer::Invalid {
            return (verdict, LINEARIZABILITY);
        }
        if let Some(stall) = self.judge_stalls(log) {
            let is_invalid = stall.answer() == Answer::Invalid;
            return (stall, if is_invalid { LIVENESS } else { "" });
        }
        let Some(missing) = log.liveness.missing().filter(|_| self.checks_liveness()) else {
            return (verdict, "");
        };

        let error = log
            .error
            .as_ref()
            .map(|error| format!("; last error: {error}"))
            .unwrap_or_default();
        let operation = |kind: &str| {
            if kind.is_empty() {
                "operation".to_owned()
            } else {
                format!("`{kind}`")
            }
        };
        // What never worked is more likely to be a mistake in the test than in the service.
        let unknown = |why: String| (Verdict::unknown(LIVENESS, why, Vec::new()), "");
        match missing {
            Missing::Success(kind) => unknown(format!("no {} succeeded{error}", operation(kind))),
            Missing::Acceptance(kind) => unknown(format!(
                "every {} was refused after the faults{error}\nIf the service may refuse it, make the refusal a result \
                 of the Spec.",
                operation(kind)
            )),
            Missing::Start(node, result) => unknown(format!("{node} keeps exiting: {result}")),
            Missing::Node(node) => unknown(format!(
                "no operation at {node} got a response after the faults{error}"
            )),
            Missing::Recovery(kind) => {
                let (seconds, operation) = (self.plan.liveness().as_secs_f64(), operation(kind));
                let details = format!(
                    "All nodes were up and connected for {seconds} s, but no {operation} succeeded{error}."
                );
                (Judged::of_cluster(None).unanswered(details), LIVENESS)
            }
        }
    }
}
