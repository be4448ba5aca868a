//! Runs the failures of a regression file, and creates the entries for new ones.

use anyhow::Result;
use tribunal_checkers::Answer;

use super::fit::{Obstacle, SubjectFile, fit};
use super::unchecked::unchecked;
use super::{Driver, KeptRun, Phase, Test};
use crate::investigate::finding::Finding;
use crate::investigate::regression::{
    Checks, FailureKind, Injected, Needs, Regression, Rerun, Standing, State, assertion_named,
    damage, known_in,
};
use crate::investigate::shrink::{Allowance, Budget, search_near};
use crate::investigate::{Effort, Investigator};
use crate::judge::RunResult;
use crate::judge::violated::Violated;
use crate::plan::script::{Layout, Script};
use crate::run::assertions::Assertions;
use crate::subject::{Repeat, Subject};
use crate::util::command::of_trace;
use crate::util::deadline::Deadline;

/// The default number of runs near a script.
const NEARBY_RUNS: usize = 36;

/// All kept failures together get one in this many of the runs or seconds of a sweep.
const SHARE: u32 = 10;

/// The kept and accepted failures of a test.
#[derive(Default)]
pub struct Kept {
    /// The name of the test in its regression file.
    pub test: String,
    pub entries: Vec<Regression>,
    pub subject_file: Option<SubjectFile>,
    /// The number of runs near each script, if the user has set it.
    pub nearby_runs: Option<usize>,
    /// True if entries that were never shrunk should learn which faults they need.
    pub refines: bool,
}

impl Kept {
    pub(super) fn layout(&self) -> Layout {
        let file = self.subject_file.as_ref();
        file.map(|it| it.layout.clone()).unwrap_or_default()
    }

    /// Returns the accepted failures. Those of a subject file that is gone may belong to another system.
    pub(super) fn accepted(&self) -> Vec<Regression> {
        self.entries
            .iter()
            .filter(|it| it.accepted.is_some() && it.test == self.test)
            .cloned()
            .collect()
    }

    /// Returns the entry that would keep a failure, without its command.
    pub fn entry_for(
        &self,
        finding: &Finding,
        subject: &dyn Subject,
        stop: &dyn Fn() -> bool,
    ) -> Regression {
        let layout = self.layout();
        let mut description = subject.describe();
        if let Some(setup) = &mut description.setup
            && let Some(clients) = finding.script.as_ref().and_then(|it| it.clients)
        {
            setup.threads = clients + layout.commands;
        }

        let is_real_time = !subject.repeat().is_possible();
        let damage = || self.damage_of(finding, subject, stop);
        Regression {
            seed: finding.run.seed,
            test: self.test.clone(),
            id: finding.fingerprint(),
            symptom: finding.symptom.clone(),
            needs: finding.needs.clone(),
            faults: is_real_time.then(|| Injected::of_history(&finding.history, &layout).kinds()),
            damage: finding.is_grouped.then(damage).flatten(),
            setup: description.setup_flags(),
            groups: Vec::from_iter(layout.groups.into_iter().filter(|it| !it.is_empty())),
            script: finding.script.clone(),
            ..Regression::default()
        }
    }

    /// Returns whether a symptom is that of an assertion which a correct program must still reach.
    pub fn must_reach(&self, symptom: &FailureKind, seen: &Assertions) -> bool {
        let Violated::Assertion(message) = Violated::named(&symptom.property) else {
            return false;
        };
        match assertion_named(seen, message) {
            Some(assertion) => !assertion.kind.is_optional(),
            None => self
                .entries
                .iter()
                .any(|it| it.symptom == *symptom && it.must_reach),
        }
    }

    /// Returns the [damage](Regression::damage) of a failure of real programs, before or after shrinking.
    fn damage_of(
        &self,
        finding: &Finding,
        subject: &dyn Subject,
        stop: &dyn Fn() -> bool,
    ) -> Option<usize> {
        let layout = self.layout();
        let of_run = |run: &RunResult| {
            let injected = Injected::of_history(&run.history, &layout);
            let times = finding.needs.as_ref().map_or(1, |it| injected.times(it));
            Some(damage(subject, run, &finding.symptom, stop)?.div_ceil(times.max(1)))
        };

        let original = of_run(&finding.run)?;
        if finding.shrinking.is_none() {
            return Some(original);
        }
        let shrunk = RunResult::new(
            finding.run.seed,
            finding.history.clone(),
            finding.verdict.clone(),
        );
        Some(original.max(of_run(&shrunk).unwrap_or_default()))
    }

    /// Returns an entry that was not shrunk with the faults that it needs, if it has failed in the run of a script.
    fn with_needs(
        &self,
        entry: &Regression,
        subject: &dyn Subject,
        run: &RunResult,
        script: &Script,
        stop: &dyn Fn() -> bool,
    ) -> Option<Regression> {
        let symptom = &FailureKind::of_run(run)?;
        if !entry.symptom.matches(symptom) {
            return None;
        }

        let layout = self.layout();
        let rerun = Rerun {
            subject,
            run,
            symptom,
            stop,
        };
        let needs = Needs::find(script.clone(), &layout, |it| rerun.shows(it) == Some(true));
        let times = Injected::of_history(&run.history, &layout).times(&needs);
        (!stop()).then(|| Regression {
            damage: entry.damage.map(|it| it.div_ceil(times.max(1))),
            needs: Some(needs),
            ..entry.clone()
        })
    }
}

/// The number of runs that stands for a sweep which is limited by work.
const USUAL_RUNS: u64 = 20;

impl Test<'_> {
    /// Returns the limits for the runs near one script, from now on.
    fn allowance(&self) -> Allowance {
        let file = self.kept.subject_file.as_ref();
        let complete = Allowance {
            outage_max_us: file.and_then(|it| it.fault_max_us).unwrap_or(u64::MAX),
            ..Allowance::of(self.kept.nearby_runs.unwrap_or(NEARBY_RUNS))
        };

        let (seeds, runs) = (&self.options.seeds, self.requested.quota.runs);
        if self.kept.nearby_runs.is_some() || runs == Some(0) {
            return complete;
        }

        let scripts = self.kept.entries.iter().filter(|it| it.script.is_some());
        let shares = SHARE * scripts.count().max(1) as u32;
        let usual = self.options.work.map(|_| USUAL_RUNS);
        let runs = runs
            .or(usual)
            .unwrap_or(seeds.end.saturating_sub(seeds.start));
        Allowance {
            share: usize::try_from(runs / u64::from(shares)).unwrap_or(NEARBY_RUNS),
            deadline: self.options.budget.map(|it| Deadline::in_time(it / shares)),
            ..complete
        }
    }
}

impl Driver<'_> {
    /// Runs each entry, and records its standing.
    pub(super) fn run_kept(&mut self) -> Result<()> {
        let test = self.test;
        for entry in &test.kept.entries {
            let is_accepted = entry.accepted.is_some();
            let mut standing = Standing::of(entry);
            if is_accepted && entry.test != test.kept.test {
                let name = format!("the name `{}` instead of `{}`", test.kept.test, entry.test);
                Obstacle::NotSelected(name).record(&mut standing);
            } else if !test.requested.is_one_seed {
                self.fit_and_run(entry, &mut standing)?;
            } else if !is_accepted {
                continue;
            }

            self.standings.push(standing);
            if test.first_failure_only && !self.found.is_empty() {
                break;
            }
        }
        Ok(())
    }

    fn fit_and_run(&mut self, entry: &Regression, standing: &mut Standing) -> Result<()> {
        let fit = match fit(entry, self.subjects, self.test.kept.subject_file.as_ref()) {
            Ok(fit) => fit,
            Err(obstacle) => {
                obstacle.record(standing);
                return Ok(());
            }
        };
        self.listener.notify(Phase::KeptBegan(standing));
        *standing = self.run_entry(entry, fit.plan, fit.script.as_ref())?;

        // Only shrinking proves that a script fails, because its timing differs slightly from that of the original run.
        // So the seed of an entry that was never shrunk runs too.
        let is_unchecked = matches!(standing.state, State::NotRun { .. });
        if (has_passed(standing) || is_unchecked) && fit.script.is_some() && entry.needs.is_none() {
            let of_seed = self.run_entry(entry, fit.plan, None)?;
            if of_seed.state >= State::FailsDifferently {
                *standing = of_seed;
            }
        }

        if let Some(caveat) = fit.caveat
            && standing.state < State::FailsDifferently
        {
            caveat.record(standing);
        }
        Ok(())
    }

    /// Runs the script or the seed of an entry, and adds its failure if it has one.
    fn run_entry(
        &mut self,
        entry: &Regression,
        plan: usize,
        script: Option<&Script>,
    ) -> Result<Standing> {
        let test = self.test;
        let subject = self.subjects[plan];
        let stop = &|| test.is_interrupted();
        let (mut standing, run, script, checks) = self.repeat(entry, subject, script);
        let file = test.kept.subject_file.as_ref();
        if has_passed(&standing)
            && let Some(obstacle) = unchecked(entry, subject, file, (&run, &checks))
        {
            obstacle.record(&mut standing);
        }

        let mut refined = None;
        let mut recording = None;
        if let Some(script) = &script {
            if test.kept.refines && entry.needs.is_none() && entry.accepted.is_none() {
                refined = test.kept.with_needs(entry, subject, &run, script, stop);
            }
            recording = subject.artifacts(&run).recording.filter(|it| it.exists());
        }

        let mut finding = match FailureKind::of_run(&run) {
            None => None,
            Some(symptom) if entry.accepted.is_none() && entry.symptom.matches(&symptom) => {
                Some(describe(entry, subject, run, stop)?)
            }
            Some(_) => {
                if !entry.symptom.property.is_empty() {
                    standing.state = State::FailsDifferently;
                }
                Some(self.investigate(plan, run)?)
            }
        };

        standing.logs = recording.map(|recording| {
            let id = finding
                .as_ref()
                .map_or(entry.id.clone(), Finding::fingerprint);
            self.listener.store_kept(KeptRun {
                entry,
                refined,
                id,
                recording,
            })
        });
        if let Some((finding, folder)) = finding.as_mut().zip(standing.logs.as_ref()) {
            finding.artifacts.logs = Some(folder.clone());
            finding.artifacts.recording = Some(folder.clone());
            if let Some(shrunk) = finding.shrinking.as_mut().and_then(|it| it.run.as_mut()) {
                shrunk.command = of_trace(folder);
            }
        }

        if let Some(mut finding) = finding {
            finding.script = finding.script.or(script);
            finding.seeds.push(entry.seed);
            self.add(finding, plan, Some(standing.id.clone()));
        }
        Ok(standing)
    }

    /// Runs near the script of an entry, or else its seed. Also returns the deciding run, its script, and what was
    /// checked.
    fn repeat(
        &self,
        entry: &Regression,
        subject: &dyn Subject,
        script: Option<&Script>,
    ) -> (Standing, RunResult, Option<Script>, Checks) {
        let mut standing = Standing::of(entry);
        let stop = || self.test.is_interrupted();
        let fails = |run: &RunResult| {
            run.verdict.answer() == Answer::Invalid
                || entry.accepted.is_some() && known_in(run).any(|id| *id == entry.id)
        };

        if let (Some(script), Repeat::Script(scripted)) = (script, subject.repeat()) {
            let allowance = self.test.allowance();
            let nearby = search_near(scripted, (entry.seed, script), allowance, &fails, &stop);
            standing.state = nearby.state;
            standing.evidence = nearby.evidence;
            return (standing, nearby.run, Some(nearby.script), nearby.checks);
        }

        let deadline = Deadline::in_time(self.test.options.run_limit);
        let observed = subject.observe(entry.seed, &|| stop() || deadline.is_over());
        let run = observed.outcomes;
        standing.evidence = observed.evidence;
        standing.state = match run.verdict.answer() {
            _ if fails(&run) => State::Fails,
            Answer::Valid => match run.coverage.unrecovered_nodes().next() {
                Some((&node, _)) if subject.describe().demands.clients_stay => {
                    State::NotRecovered { node }
                }
                _ => State::SeedPasses,
            },
            _ => State::Undecided {
                why: run.verdict.sentences.join("\n"),
            },
        };

        let mut checks = Checks::default();
        checks.add(&run, &standing.evidence);
        (standing, run, None, checks)
    }
}

/// Returns whether the runs of an entry have verdicts, and none of them fails.
fn has_passed(standing: &Standing) -> bool {
    matches!(
        standing.state,
        State::SeedPasses
            | State::Passes { .. }
            | State::NotTriggered { .. }
            | State::NotRecovered { .. }
    )
}

/// Returns the finding for a run in which an entry still fails. It was shrunk before it was kept.
fn describe(
    entry: &Regression,
    subject: &dyn Subject,
    run: RunResult,
    stop: &dyn Fn() -> bool,
) -> Result<Finding> {
    let investigator = Investigator {
        effort: Effort::Off,
        budget: Budget::until(stop),
        earlier: None,
        progress: &|_| {},
    };
    Ok(Finding {
        symptom: entry.symptom.clone(),
        needs: entry.needs.clone(),
        script: None,
        ..investigator.investigate(subject, run, Vec::new())?
    })
}
