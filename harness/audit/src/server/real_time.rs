//! An audit in real time, whose first cluster is started before anything else.

use std::cell::Cell;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::Judgement;
use tribunal_engine::judge::RunResult;
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::run::events::Timeline;
use tribunal_engine::subject::{Artifacts, Description, Observed, Repeat, Subject};
use tribunal_histories::{History, NodeId};
use tribunal_report::progress::note;

use super::cluster::Cluster;
use super::plan::Plan;
use crate::hindrance::{DENIALS, complaint, withdraw};
use crate::interference::Interference;
use crate::platform::sandbox::ADVICE;
use crate::programs::ProgramWatch;
use crate::world::RunInput;

/// If the first run takes longer than this to begin, the user is told what it waits for.
const SLOW_START: Duration = Duration::from_secs(5);

pub struct InRealTime {
    plan: Plan,
    programs: Arc<ProgramWatch>,
    /// The cluster of the first run, between its startup and that run.
    first: Mutex<Option<Cluster>>,
}

impl InRealTime {
    pub fn new(plan: Plan, programs: Arc<ProgramWatch>) -> Self {
        Self {
            plan,
            programs,
            first: Mutex::default(),
        }
    }

    /// Starts the nodes and clients of the first run, which has this seed. This shows whether there is anything to
    /// audit. The error says why not.
    pub fn start_first(&mut self, seed: u64, stop: &dyn Fn() -> bool) -> Result<(), String> {
        let (began, is_reported) = (Instant::now(), Cell::new(false));
        let interference = Interference::watch();
        let started = Cluster::start(&self.plan, seed, RunInput::default(), &|| {
            if !is_reported.get() && began.elapsed() >= SLOW_START {
                is_reported.set(true);
                let timeout_s = self.plan.settings.health_timeout().as_secs_f64();
                let folder = self.plan.directory.join(seed.to_string());
                if self.plan.settings.tables.is_running_database {
                    note("waiting for the database");
                    return stop();
                }
                note(&format!(
                    "waiting up to {timeout_s} s for the health checks (timeout_ms in [health]); logs are in {}",
                    folder.display()
                ));
            }
            stop()
        });

        // Such a start says nothing about the subject. The first run tries again, and reports the limit if it meets it too.
        if interference.check().is_err() {
            if let Ok(mut cluster) = started {
                cluster.stop();
            }
            return Ok(());
        }

        let mut cluster = started?;
        if let Some(failure) = cluster.take_setup_error() {
            cluster.stop();
            return Err(match failure.judgement {
                Judgement::Unknown { why, .. } => why,
                _ => failure.sentences.join("\n"),
            });
        }

        // The first run continues with this cluster, so nothing is started twice.
        self.first = Mutex::new(Some(cluster));
        Ok(())
    }
}

impl Subject for InRealTime {
    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let first = self
            .first
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        let mut run = self.plan.observe_with(seed, first, stop);

        if self.plan.confinement.is_some()
            && let Some(line) = complaint(&run.outcomes, &DENIALS)
        {
            withdraw(
                &mut run.outcomes,
                "sandbox",
                format!("a program failed ({line}), but {ADVICE}"),
            );
        }
        self.programs.check(run)
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.observe(seed, stop).outcomes
    }

    fn describe(&self) -> Description {
        self.plan.describe()
    }

    fn repeat(&self) -> Repeat<'_> {
        self.plan.repeat()
    }

    fn drawn_parameters(&self, seed: u64) -> Vec<(String, String)> {
        self.plan.drawn_parameters(seed)
    }

    fn command(&self, seed: u64) -> String {
        self.plan.command(seed)
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        self.plan.describe_node(seed, node)
    }

    fn can_inject(&self, fault: &Fault) -> bool {
        self.plan.can_inject(fault)
    }

    fn check_again(
        &self,
        run: &RunResult,
        checker: &str,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Option<Verdict> {
        self.plan.check_again(run, checker, history, stop)
    }

    fn artifacts(&self, run: &RunResult) -> Artifacts {
        self.plan.artifacts(run)
    }

    fn timeline(&self, run: &RunResult, stop: &dyn Fn() -> bool) -> Option<Timeline> {
        self.plan.timeline(run, stop)
    }
}
