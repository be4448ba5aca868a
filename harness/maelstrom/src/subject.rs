//! A Maelstrom program as a subject of the engine.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;
use tribunal_audit::ending::logs_in;
use tribunal_audit::omissions::replicas_without_clients;
use tribunal_audit::world::{JudgedApart, RunInput};
use tribunal_checkers::Answer;
use tribunal_engine::investigate::finding::{Replay, Shrinking};
use tribunal_engine::judge::RunResult;
use tribunal_engine::judge::level::{Promise, convergence};
use tribunal_engine::plan::nemesis::Selection;
use tribunal_engine::subject::shrinking::Budget;
use tribunal_engine::subject::steps::{Effort, Narration, Steps};
use tribunal_engine::subject::{
    Artifacts, Description, DisabledFaults, HistoryCheck, Observed, Repeat, Setup, Subject,
};
use tribunal_histories::{NodeId, Trace};

use super::Faults;
use super::judge::EndedRun;
use super::plan::Plan;
use super::run::{make, run_from};
use super::script::{SUBJECT, replay};
use super::shrink::{SHRINK_STEPS, shrink};
use super::violation::is_of_history;

/// The cost of delivering a message or a timeout and waiting for its effects, in system calls.
const CALLS_PER_EVENT: u64 = 10;

impl Subject for Plan {
    fn describe(&self) -> Description {
        let affinity = self.affinity();
        let demands = self.demands();
        let mut omissions = self.omissions.clone();
        if self.allows_stale_reads() && affinity.clients < affinity.nodes {
            omissions.push(replicas_without_clients());
        }

        let disabled_faults = match &self.nemesis {
            Faults::Network => Some(DisabledFaults::new(
                &["kill", "pause"],
                "add them with --faults swarm",
            )),
            Faults::Selected(selection) => {
                DisabledFaults::of(selection, &["disk", "clock"], "they need a subject file")
            }
        };

        Description {
            disabled_faults,
            has_faults: !matches!(self.nemesis, Faults::Selected(Selection::None)),
            exposed_nodes: Some(affinity.nodes),
            omissions,
            weaker_level: self
                .world
                .config
                .level()
                .filter(|_| self.allows_stale_reads()),
            obligations: self.obligations(),
            affinity: Some(affinity),
            setup: Some(Setup {
                workload: demands.workload.name.to_owned(),
                nodes: affinity.nodes,
                threads: affinity.clients,
            }),
            can_warm_up: self.allows_warm_up(),
            determinism_advice: "the program is not deterministic, because it responded differently to the same \
                                 messages in the same order",
            ..Description::new(SUBJECT, demands)
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        if self.world.is_stepped() {
            Repeat::Steps(self)
        } else {
            Repeat::Never
        }
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.observe(seed, stop).outcomes
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let tried = self
            .kept()
            .tried
            .take_if(|tried| tried.outcomes.seed == seed);
        let mut run = tried.unwrap_or_else(|| run_from(self, self.setup(seed), stop).0);
        if let Some(programs) = &self.programs {
            run = programs.check(run);
        }
        run.feedback.work = CALLS_PER_EVENT * run.outcomes.stats.events;

        if run.outcomes.verdict.answer() == Answer::Invalid {
            self.kept().violated.insert(run.outcomes.violated.clone());
        }
        run
    }

    fn command(&self, seed: u64) -> String {
        self.command_line(seed)
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        let node = self.world.config.members().node(node).to_string();
        let logs = logs_in(&self.setup(seed).folder, &[format!("{node}.stderr")]);
        (node, logs)
    }

    fn remove_files(&self, seed: u64) {
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(self.setup(seed).folder);
    }

    fn artifacts(&self, run: &RunResult) -> Artifacts {
        let level = self.world.config.level();
        let check = HistoryCheck {
            model: self.world.codec.workload().model,
            levels: level.as_ref().and_then(Promise::levels),
        };
        Artifacts {
            logs: Some(self.setup(run.seed).folder).filter(|logs| logs.exists()),
            recording: None,
            check: (is_of_history(&run.violated)
                && Promise::is_shown_by_check(level.as_ref(), &run.verdict))
            .then_some(check),
        }
    }
}

impl Steps for Plan {
    fn replay(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Replay> {
        if stop() {
            return Ok(Replay::NotTried);
        }
        let replayed = self.in_scratch(|folder| replay(trace, folder))?;
        Ok(replayed
            .first_difference
            .map_or(Replay::Identical, |step| Replay::Different(Some(step))))
    }

    fn shrink_work(&self) -> u64 {
        SHRINK_STEPS
    }

    fn shrink(
        &self,
        trace: &Trace,
        _: Effort,
        budget: Budget<'_>,
    ) -> Result<Option<(Trace, Shrinking)>> {
        // Correct replicas would not converge either without some of their steps.
        if self.allows_stale_reads()
            && convergence::is_violated(
                &self.in_scratch(|folder| replay(trace, folder))?.run.verdict,
            )
        {
            return Ok(None);
        }
        Ok(self
            .in_scratch(|folder| shrink(trace, folder, budget))?
            .into_result())
    }

    fn narrate(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Option<Narration>> {
        if stop() {
            return Ok(None);
        }
        let replayed = self.in_scratch(|folder| replay(trace, folder))?;
        Ok(Some(Narration {
            story: replayed.story,
            history: replayed.run.history,
            verdict: replayed.run.verdict,
            is_identical: replayed.first_difference.is_none(),
        }))
    }
}

impl JudgedApart for Plan {
    type Ended = EndedRun;

    fn has_copies(&self) -> bool {
        self.describe().has_faults
    }

    fn make(&self, seed: u64, input: RunInput, stop: &dyn Fn() -> bool) -> EndedRun {
        make(self, seed, input, stop)
    }

    fn judge(&self, seed: u64, run: EndedRun, stop: &dyn Fn() -> bool) -> Observed {
        run.judge(self, seed, stop)
    }
}

impl Plan {
    /// Runs the programs in a temporary folder, so that they do not overwrite the logs of the failing run.
    fn in_scratch<T>(&self, run: impl FnOnce(PathBuf) -> T) -> T {
        let folder = self.world.folder.join("replay");
        let result = run(folder.clone());
        // A folder that remains does no harm.
        let _ = fs::remove_dir_all(folder);
        result
    }
}
