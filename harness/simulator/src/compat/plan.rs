//! A [`Plan`] as an [`Experiment`].

use tribunal_checkers::properties::PropertyInfo;
use tribunal_engine::compat::experiment::{DeterminismCheck, Experiment, Pace};
use tribunal_engine::compat::finding::{Case, Finding, Investigation, RunRecord};
use tribunal_engine::investigate::Investigator;
use tribunal_engine::investigate::finding::Replay;
use tribunal_engine::investigate::shrink::Budget;
use tribunal_engine::judge::Outcomes;
use tribunal_engine::plan::choices::SecondRun;
use tribunal_engine::plan::workload;
use tribunal_engine::run::coverage::Demands;
use tribunal_engine::run::feedback::Feedback;
use tribunal_engine::subject::Subject;
use tribunal_engine::util::command;
use tribunal_engine::util::command::flags_text;
use tribunal_report::table;

use crate::plan::Plan;

impl Experiment for Plan {
    const IS_OURS: bool = true;

    fn subject(&self) -> &'static str {
        self.protocol.name
    }

    fn workload(&self) -> &'static workload::Entry {
        self.workload
    }

    fn pace(&self) -> Pace {
        Pace::Simulated
    }

    fn is_fair_weather(&self) -> bool {
        !self.describe().has_faults
    }

    fn demands(&self) -> Demands {
        self.describe().demands
    }

    fn left_out(&self) -> Option<String> {
        self.describe().skipped_faults
    }

    fn is_drawn(&self) -> bool {
        self.is_drawn
    }

    fn drawn_flags(&self) -> String {
        let flags = flags_text(&self.describe().flags);
        if flags.is_empty() { flags } else { flags + " " }
    }

    fn claim(&self) -> Option<&'static str> {
        self.describe().claim
    }

    fn requires_coverage(&self) -> bool {
        self.requires_coverage
    }

    fn bugs(&self) -> Vec<&'static str> {
        self.describe().bugs.iter().map(|bug| bug.id).collect()
    }

    fn properties(&self) -> &'static [&'static PropertyInfo] {
        self.describe().properties
    }

    fn expected_probes(&self) -> &'static [&'static str] {
        self.describe().rare_probes
    }

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        Subject::run(self, seed, record, stop)
    }

    fn is_guided(&self) -> bool {
        self.is_guided
    }

    fn run_guided(&self, seed: u64, stop: &dyn Fn() -> bool) -> (Outcomes, Feedback) {
        let run = self.observe(seed, stop);
        (run.outcomes, run.feedback)
    }

    fn second(&self, seed: u64, every: u64) -> Option<DeterminismCheck<Self>> {
        let second = SecondRun::of(seed, every)?;
        let other = self
            .with_other_driver()
            .filter(|_| second == SecondRun::OtherRuntime);
        Some(DeterminismCheck {
            on_other_runtime: other.is_some(),
            experiment: other.unwrap_or_else(|| self.clone()),
        })
    }

    fn investigate(case: Case<'_, Self>, stop: &dyn Fn() -> bool) -> anyhow::Result<Investigation> {
        let investigator = Investigator {
            effort: case.shrink,
            progress: &|_| {},
            budget: Budget {
                interrupted: &|| false,
                ..Budget::until(stop)
            },
            earlier: None,
        };
        let run = Subject::run(case.plan, case.seed, true, &|| false);
        let found = investigator.investigate(case.plan, run, case.seeds.to_vec())?;
        let (Some(full), Some(trace)) = (found.run.trace.clone(), found.trace.clone()) else {
            anyhow::bail!("seed {} recorded no trace", case.seed);
        };

        let replays =
            (found.replay != Replay::NotTried).then_some(found.replay == Replay::Identical);
        let record = RunRecord::Trace(case.trace.to_owned());
        let finding = Finding {
            table: table::of_finding(&found),
            seeds: found.seeds,
            shrinking: found.shrinking,
            smaller: found.smaller,
            replays,
            replay_command: replays.map(|_| command::of_trace(case.trace)),
            ..Finding::of(case.plan, &found.run, &found.verdict.sentences, record)
        };
        Ok(Investigation {
            finding,
            outcomes: found.run,
            full,
            trace,
            story: found.story,
            shown: (found.history, found.verdict),
        })
    }

    fn command(&self, seed: u64) -> String {
        Subject::command(self, seed)
    }
}
