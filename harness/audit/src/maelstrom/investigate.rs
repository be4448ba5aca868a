//! Turns a failing run of a program into a finding: replays its steps, reduces them, and describes them.

use std::path::Path;

use tribunal_checkers::Answer;
use tribunal_engine::command;
use tribunal_engine::coverage::Demands;
use tribunal_engine::experiment::{DeterminismCheck, Experiment, Pace};
use tribunal_engine::finding::{Finding, RunRecord, Shrinking};
use tribunal_engine::investigation::{Case, Effort, Investigation};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::nemesis::Selection;
use tribunal_engine::workload;
use tribunal_histories::NodeId;

use super::judge::EndedRun;
use super::plan::Plan;
use super::run::{make, run_from};
use super::script::{SUBJECT, replay};
use super::shrink::shrink;
use super::violation::PROTOCOL;
use super::{Faults, narrative};
use crate::command::other_level;
use crate::world::JudgedApart;

impl Experiment for Plan {
    const IS_OURS: bool = false;

    fn subject(&self) -> &'static str {
        SUBJECT
    }

    fn workload(&self) -> &'static workload::Entry {
        self.world.codec.workload()
    }

    fn pace(&self) -> Pace {
        match self.world.is_stepped() {
            true => Pace::Simulated,
            false => Pace::RealTime,
        }
    }

    fn is_fair_weather(&self) -> bool {
        matches!(self.nemesis, Faults::Selected(Selection::None))
    }

    fn demands(&self) -> Demands {
        Self::demands(self)
    }

    fn beside(&self, process: u32) -> Option<NodeId> {
        let thread = process as usize % self.options.concurrency;
        Some(NodeId::from_index(thread % self.world.config.nodes))
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        Self::describe_node(self, seed, node)
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        let tried = self.kept().tried.take_if(|tried| tried.seed == seed);
        let outcomes = tried.unwrap_or_else(|| run_from(self, self.setup(seed), stop).0);
        if outcomes.verdict.answer() == Answer::Invalid && self.world.is_stepped() {
            let failures = &mut self.kept().failures;
            let known = failures.get(&outcomes.violated);
            if known.is_none_or(|known| known.seed > seed) {
                failures.insert(outcomes.violated.clone(), outcomes.clone());
            }
        }
        outcomes
    }

    fn second(&self, seed: u64, every: u64) -> Option<DeterminismCheck<Self>> {
        let is_twice = every > 0 && seed.is_multiple_of(every) && self.world.is_stepped();
        is_twice.then(|| DeterminismCheck {
            experiment: self.clone(),
            on_other_runtime: false,
        })
    }

    fn investigate(case: Case<'_, Self>, stop: &dyn Fn() -> bool) -> anyhow::Result<Investigation> {
        let Case { plan, seed, .. } = case;
        let is_of_seed = |outcomes: &&Outcomes| outcomes.seed == seed;
        let kept = plan.kept().failures.values().find(is_of_seed).cloned();
        let outcomes = kept.unwrap_or_else(|| run_from(plan, plan.setup(seed), &|| false).0);
        let recorded = outcomes.trace.clone();
        let mut full = recorded.expect("runs in virtual time are recorded");
        full.header.command = Some(plan.command(seed));
        let folder = plan.world.folder.join("replay");
        let replay = |trace| replay(trace, folder.clone());
        let (mut trace, mut retold) = (full.clone(), replay(&full)?);
        let first_difference = retold.first_difference.clone();
        let mut shrinking = None;

        // An error in the number of answers concerns the whole run, so it cannot be reduced.
        if case.shrink != Effort::Off
            && first_difference.is_none()
            && retold.run.verdict.answer() == Answer::Invalid
        {
            let shrunk = shrink(&full, folder.clone(), stop)?;
            shrinking = Some(Shrinking::from(&shrunk));
            trace = shrunk.trace;
            retold = replay(&trace)?;
        }

        let _ = std::fs::remove_dir_all(&folder);
        let shown = match retold.run.verdict.answer() {
            Answer::Invalid => (retold.run.history, retold.run.verdict),
            _ => (outcomes.history.clone(), outcomes.verdict.clone()),
        };
        let mut finding = Finding {
            seeds: case.seeds.to_vec(),
            shrinking,
            replays: Some(retold.first_difference.is_none()),
            table: narrative::table(&retold.story),
            replay_command: first_difference
                .is_none()
                .then(|| command::of_trace(case.trace)),
            ..plan.finding(
                &outcomes,
                &shown.1.sentences,
                RunRecord::Trace(case.trace.to_owned()),
            )
        };
        finding.because.extend(first_difference.map(|difference| {
            format!(
                "The program is not deterministic: with the same messages in the same order it did something else in \
                 {difference}."
            )
        }));
        Ok(Investigation {
            finding,
            outcomes,
            full,
            trace,
            story: Some(retold.story),
            shown,
        })
    }

    fn unrecorded(&self, outcomes: &Outcomes, history: &Path) -> Finding {
        let model = self.workload().model;
        let isolation = self.world.config.isolation();
        let replay_command = || command::of_history(history, model, isolation.as_ref());
        let record = RunRecord::History(history.to_owned());
        Finding {
            replay_command: (outcomes.violated != PROTOCOL).then(replay_command),
            ..self.finding(outcomes, &outcomes.verdict.sentences, record)
        }
    }

    fn command(&self, seed: u64) -> String {
        self.command_line(seed)
    }
}

impl JudgedApart for Plan {
    type Ended = EndedRun;

    fn make(&self, seed: u64, stop: &dyn Fn() -> bool) -> EndedRun {
        make(self, seed, stop)
    }

    fn judge(&self, seed: u64, run: EndedRun, stop: &dyn Fn() -> bool) -> Outcomes {
        run.judge(self, seed, stop)
    }
}

impl Plan {
    /// Returns the finding about a failing run, without its steps.
    fn finding(&self, outcomes: &Outcomes, sentences: &[String], record: RunRecord) -> Finding {
        let stderr = self.setup(outcomes.seed).folder;
        let sentences: Vec<_> = { sentences.iter().cloned() }
            .chain(other_level(outcomes))
            .collect();
        Finding {
            stderr: stderr.exists().then_some(stderr),
            ..Finding::of(self, outcomes, &sentences, record)
        }
    }
}
