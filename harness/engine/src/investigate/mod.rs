//! Stage 5: turns a failing run into a [`Finding`], by whichever way the subject can [repeat](Repeat) it.
//!
//! For example, seed 4 of a subject with steps ends in a stale read:
//!
//! 1. The seed runs again and records its trace: 1,514 steps.
//! 2. The trace is replayed, and must give the same history.
//! 3. Steps are removed as long as the read stays stale. 26 are left.
//! 4. These are replayed once more, to record the state of each node after each step.

pub mod delta;
pub mod finding;
pub mod regression;
pub mod shrink;

use anyhow::{Context, Result};
use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::{History, Process, SortedMap};

use crate::investigate::finding::Finding;
use crate::investigate::regression::{FailureKind, known_in};
use crate::investigate::shrink::{Budget, ShrinkProgress};
use crate::judge::RunResult;
use crate::judge::anomaly::Anomaly;
use crate::plan::script::Script;
use crate::run::events::{Odds, Timeline};
pub use crate::subject::steps::Effort;
use crate::subject::steps::{Replay, Steps};
use crate::subject::{Artifacts, Repeat, Scripted, Subject, groups_failures};
use crate::util::log;

/// Investigates failing runs.
#[derive(Clone, Copy)]
pub struct Investigator<'a> {
    /// How hard to shrink.
    pub effort: Effort,
    pub budget: Budget<'a>,
    /// The script to which the run was shrunk before.
    pub earlier: Option<&'a Script>,
    /// Receives the progress of shrinking a script.
    pub progress: &'a dyn Fn(ShrinkProgress),
}

impl Investigator<'_> {
    /// Shrinks a failing run, and classifies what is left. `seeds` are all seeds that fail the same way.
    ///
    /// # Errors
    /// If the subject cannot replay its own trace.
    pub fn investigate(
        self,
        subject: &dyn Subject,
        run: RunResult,
        seeds: Vec<u64>,
    ) -> Result<Finding> {
        let _span = log::enter_run(run.seed);
        let mut finding = Finding {
            subject: subject.describe(),
            seeds,
            symptom: FailureKind::of_run(&run).unwrap_or_default(),
            is_grouped: groups_failures(subject),
            needs: None,
            script: None,
            anomaly: classify(&run.history, &run.verdict)?,
            history: run.history.clone(),
            verdict: run.verdict.clone(),
            trace: None,
            story: None,
            timeline: None,
            client_nodes: SortedMap::new(),
            shrinking: None,
            smaller: None,
            replay: Replay::NotTried,
            artifacts: Artifacts::default(),
            command: subject.command(run.seed),
            run,
        };

        let mut odds = Vec::new();
        match subject.repeat() {
            // Its steps would show the accepted failure.
            Repeat::Steps(_) if known_in(&finding.run).next().is_some() => {}
            Repeat::Steps(steps) => self.shrink_steps(subject, steps, &mut finding)?,
            // A simulation is cheap to repeat. Shrinking would be misled by one that is not deterministic.
            Repeat::Script(scripted)
                if !scripted.has_real_programs() && !self.repeats(subject, &finding.run) =>
            {
                finding.replay = Replay::Different(None);
            }
            Repeat::Script(scripted) => odds = self.shrink_script(scripted, &mut finding),
            Repeat::Seed => {}
            Repeat::Never => finding.replay = Replay::Impossible,
        }

        finding.artifacts = subject.artifacts(&finding.run);
        let shown = RunResult {
            violated: finding.run.violated.clone(),
            simulated_us: finding.run.simulated_us,
            ..RunResult::new(
                finding.run.seed,
                finding.history.clone(),
                finding.verdict.clone(),
            )
        };
        let timeline = subject.timeline(&shown, self.budget.interrupted);
        finding.timeline = timeline.map(|timeline| Timeline { odds, ..timeline });

        // Shrinking removes the later reads, so only the original run can show that a write is lost.
        let anomaly = classify(&finding.history, &finding.verdict)?;
        finding.anomaly = if matches!(finding.anomaly, Anomaly::LostWrite { .. }) {
            anomaly
        } else {
            anomaly.without_later_reads()
        };
        finding.client_nodes = client_nodes(subject, &finding);
        Ok(finding)
    }

    fn repeats(self, subject: &dyn Subject, run: &RunResult) -> bool {
        subject.run(run.seed, false, self.budget.interrupted).digest == run.digest
    }

    fn shrink_steps(
        self,
        subject: &dyn Subject,
        steps: &dyn Steps,
        finding: &mut Finding,
    ) -> Result<()> {
        let run = &mut finding.run;
        if run.trace.is_none() {
            let recorded = subject.run(run.seed, true, self.budget.interrupted);
            if recorded.digest != run.digest && (self.budget.interrupted)() {
                return Ok(());
            }
            // The steps of a different run would explain a different failure.
            if recorded.digest != run.digest {
                finding.replay = Replay::Different(None);
                return Ok(());
            }
            run.trace = recorded.trace;
        }
        let full = run
            .trace
            .as_mut()
            .context("the subject recorded no trace")?;
        full.header.command = Some(finding.command.clone());
        let mut trace = full.clone();

        finding.replay = steps.replay(&trace, self.budget.interrupted)?;
        if self.effort != Effort::Off && !matches!(finding.replay, Replay::Different(_)) {
            if finding.replay == Replay::Identical
                && let Some((shrunk, shrinking)) = steps.shrink(&trace, self.effort, self.budget)?
            {
                (trace, finding.shrinking) = (shrunk, Some(shrinking));
            } else if let Some((smaller, run)) = steps.smaller_run(&finding.run, self.budget) {
                trace = run.trace.context("the subject recorded no trace")?;
                (finding.history, finding.verdict) = (run.history, run.verdict);
                finding.smaller = Some(smaller);
            }
        }

        if let Some(narration) = steps.narrate(&trace, self.budget.interrupted)? {
            if finding.replay == Replay::Identical && !narration.is_identical {
                finding.replay = Replay::Different(None);
            }
            // The report shows what a replay of the shrunk trace will show.
            if finding.replay != Replay::NotTried && narration.verdict.answer() == Answer::Invalid {
                (finding.history, finding.verdict) = (narration.history, narration.verdict);
            }
            finding.story = Some(narration.story);
        }
        finding.trace = Some(trace);
        Ok(())
    }

    /// Returns how often continuations of the shrunk run fail.
    fn shrink_script(self, scripted: &dyn Scripted, finding: &mut Finding) -> Vec<Odds> {
        if self.effort == Effort::Off {
            if scripted.has_real_programs() {
                finding.script = scripted.script(&finding.run);
            }
            return Vec::new();
        }

        let shrunk = shrink::shrink(
            scripted,
            &finding.run,
            self.earlier,
            self.budget,
            self.progress,
        );
        if let Some((run, shrinking)) = shrunk.smaller {
            if let Some(worse) = FailureKind::of_run(&run).filter(FailureKind::is_lasting) {
                finding.symptom = worse;
            }
            (finding.history, finding.verdict) = (run.history, run.verdict);
            finding.shrinking = Some(shrinking);
        }
        (finding.script, finding.needs) = (shrunk.script, shrunk.needs);
        shrunk.odds
    }
}

fn classify(history: &History, verdict: &Verdict) -> Result<Anomaly> {
    Anomaly::of(history, verdict).context("the run does not fail")
}

fn client_nodes(subject: &dyn Subject, finding: &Finding) -> SortedMap<u32, String> {
    let mut names = SortedMap::new();
    let Some(affinity) = finding.subject.affinity else {
        return names;
    };

    for operation in finding.history.operations() {
        if let Process::Client(client) = operation.process
            && !names.contains_key(&client)
        {
            let (name, _) = subject.describe_node(finding.run.seed, affinity.node_of(client));
            names.insert(client, name);
        }
    }
    names
}
