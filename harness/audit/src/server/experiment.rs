//! The runs of a plan, as a sweep needs them: it runs a seed, and asks for a finding if the run fails.

use std::path::Path;

use tribunal_checkers::{CheckerEntry, Verdict};
use tribunal_engine::coverage::Demands;
use tribunal_engine::experiment::{DeterminismCheck, Experiment, Pace};
use tribunal_engine::finding::{Finding, RunRecord};
use tribunal_engine::investigation::{Case, Investigation};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::nemesis::Selection;
use tribunal_engine::{command, workload};
use tribunal_histories::NodeId;

use super::judge::judge;
use super::plan::Plan;
use super::process::failure::PROCESSES;
use super::run::{EndedRun, make};
use crate::ending::logs_in;
use crate::world::JudgedApart;

const SUBJECT: &str = "file";

/// The note at the end of a finding about a run in real time.
pub const TIME_WAS_REAL: &str = "Time was real: another run of the seed has the same operations and faults in mind, and may end otherwise.";

impl Experiment for Plan {
    const IS_OURS: bool = false;

    fn subject(&self) -> &'static str {
        SUBJECT
    }

    fn workload(&self) -> &'static workload::Entry {
        self.workload
    }

    fn pace(&self) -> Pace {
        Pace::RealTime
    }

    fn is_fair_weather(&self) -> bool {
        matches!(self.nemesis, Selection::None)
    }

    fn demands(&self) -> Demands {
        let leader = &self.settings.tables.leader;
        let known_leaders = match (leader, self.nemesis.is_for_leaders()) {
            (Some(_), _) => Some("see what the program of [leader] wrote, in leader.log"),
            (None, true) => Some("a program of [leader] tells"),
            (None, false) => None,
        };
        Demands {
            families: self.nemesis.families(),
            clients_stay: true,
            may_refuse: true,
            faults_min: 1,
            longer_faults: "raise --time-limit, or last_ms in [faults]",
            known_leaders,
            ..Demands::of_simulation(self.workload)
        }
    }

    fn beside(&self, process: u32) -> Option<NodeId> {
        let thread = process as usize % self.options.concurrency;
        Some(NodeId::from_index(thread % self.nodes))
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        let logs = self.logs_of(seed, node);
        let folder = self.directory.join(seed.to_string());
        (node.to_string(), logs_in(&folder, &logs))
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        self.judge(seed, self.make(seed, stop), stop)
    }

    fn second(&self, _seed: u64, _every: u64) -> Option<DeterminismCheck<Self>> {
        None
    }

    fn investigate(_: Case<'_, Self>, _: &dyn Fn() -> bool) -> anyhow::Result<Investigation> {
        anyhow::bail!("a run of real processes has no steps that could be taken again")
    }

    fn unrecorded(&self, outcomes: &Outcomes, history: &Path) -> Finding {
        let mut sentences = outcomes.verdict.sentences.clone();
        sentences.extend(crate::command::other_level(outcomes));
        sentences.push(TIME_WAS_REAL.to_owned());
        let (record, model) = (history.to_owned(), self.workload.model);
        let is_ours = CheckerEntry::named(model).is_some()
            && !self
                .settings
                .tables
                .checker
                .contains_key(&outcomes.violated);
        let logs = self.directory.join(outcomes.seed.to_string());
        Finding {
            stderr: logs.exists().then_some(logs),
            replay_command: (is_ours && outcomes.violated != PROCESSES)
                .then(|| command::of_history(history, model, self.isolation.as_ref())),
            ..Finding::of(self, outcomes, &sentences, RunRecord::History(record))
        }
    }

    fn command(&self, seed: u64) -> String {
        self.command_line(seed)
    }
}

impl JudgedApart for Plan {
    type Ended = Result<EndedRun, Box<Verdict>>;

    fn make(&self, seed: u64, stop: &dyn Fn() -> bool) -> Self::Ended {
        make(self, seed, stop)
    }

    fn judge(&self, seed: u64, run: Self::Ended, stop: &dyn Fn() -> bool) -> Outcomes {
        judge(self, seed, run, stop)
    }
}
