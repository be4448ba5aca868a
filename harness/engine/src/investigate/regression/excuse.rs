//! Removes accepted failures from the verdicts of a subject, so that sweeps and shrinking see only new ones.
//!
//! For example, stale reads are accepted, and a checker reports one. The history is checked again
//! [without it](super::anomalies). That finds a duplicate, which becomes the verdict of the run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use tribunal_checkers::properties::property;
use tribunal_checkers::verdict::Counterexample;
use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_histories::{History, NodeId};

use super::Regression;
use super::acceptance::Acceptance;
use super::anomalies::{Anomalies, counterexample, covers_recovery, damaged};
use super::rerun::Rerun;
use super::symptom::{FailureKind, parts};
use crate::judge::evidence::Evidence;
use crate::judge::omission::kinds::{KNOWN_FAILURE, known_failure_ended_run};
use crate::judge::{RunResult, holds};
use crate::plan::affinity::Affinity;
use crate::plan::declarations::Declarations;
use crate::plan::nemesis::Fault;
use crate::plan::nemesis::RoundScript;
use crate::plan::script::{Layout, Script};
use crate::run::coverage::Coverage;
use crate::run::events::Timeline;
use crate::search::guide::Corpus;
use crate::subject::{Artifacts, Attempt, Description, Observed, Repeat, Scripted, Subject};

/// The name of the parts of a verdict that each stand for an accepted failure.
const KNOWN: &str = "known failure";

/// The name of a merged verdict, and of its part that holds if the run has reached its planned end.
const RUN: &str = "run";

/// Returns the fingerprints of the accepted failures that a run has shown.
pub fn known_in(run: &RunResult) -> impl Iterator<Item = &String> {
    let known = run
        .verdict
        .parts
        .iter()
        .filter(|part| part.checker == KNOWN);
    known.filter_map(|part| part.sentences.get(1))
}

/// A subject whose accepted failures do not count.
pub struct Excusing<'a, S> {
    pub subject: S,
    pub accepted: &'a [Regression],
    pub layout: &'a Layout,
}

/// What a run has lost to its accepted failures.
#[derive(Default)]
struct Losses {
    /// An accepted failure has ended the run early.
    is_cut_short: bool,
    /// A checker that has examined all final reads, and has none left without the wrong ones.
    unfinished: Option<String>,
    /// No update after the faults is known to have worked.
    hides_recovery: bool,
}

impl Losses {
    fn record(self, evidence: &mut Evidence) {
        if self.is_cut_short {
            // The early end explains these two.
            evidence.excuse_early_end();
            evidence.omit(known_failure_ended_run());
        }
        if self.hides_recovery {
            evidence.omit(KNOWN_FAILURE.case(
                "known-failure-hid-recovery",
                "a known failure affected every update after the faults of a run, so the system may not have \
                 recovered",
            ));
        }
        if let Some(checker) = self.unfinished {
            evidence.omit(KNOWN_FAILURE.case(
                "known-failure-may-hide",
                format!("`{checker}` could not look past a known failure, so it may have missed others in the same \
                    run"),
            ));
        }
    }
}

/// Compares the violations of one run with the accepted failures.
struct Review<'a> {
    subject: &'a dyn Subject,
    accepted: &'a [Regression],
    layout: &'a Layout,
    run: &'a RunResult,
    script: Option<&'a Script>,
    stop: &'a dyn Fn() -> bool,
    acceptances: BTreeMap<FailureKind, Option<Acceptance<'a>>>,
    /// True if a symptom is accepted, but the run has more of it.
    has_excess: bool,
    losses: Losses,
}

impl Review<'_> {
    /// Returns what is left of one checker's verdict without the accepted failures.
    fn remainder(&mut self, part: &Verdict) -> Option<Verdict> {
        let history = &self.run.history;
        let mut anomalies = Anomalies::new(self.subject, self.run, part, self.stop);
        let mut damages = BTreeMap::new();
        while let Some(verdict) = anomalies.next() {
            let Some(symptom) = FailureKind::of(history, &verdict) else {
                return self.after_the_last(part, verdict, anomalies.is_blind);
            };
            let Some(damage_max) = self.damage_max(&symptom) else {
                return Some(verdict);
            };

            let items = damaged(history, &verdict);
            let (first, all) = damages
                .entry(symptom.clone())
                .or_insert((verdict, BTreeSet::new()));
            all.extend(items);
            if all.len() > damage_max {
                self.acceptances.insert(symptom, None);
                self.has_excess = true;
                first.sentences.push(format!(
                    "This kind of failure is accepted, but its damage in this run exceeds the accepted {damage_max}."
                ));
                return Some(first.clone());
            }
            self.losses.hides_recovery |= covers_recovery(history, all);
        }

        if !matches!(counterexample(part), Some(Counterexample::Cluster { .. })) {
            return Some(cannot_look_past(part));
        }
        let is_complete = |it: &Verdict| it.checker == RUN && it.answer() == Answer::Valid;
        if !self.run.verdict.parts.iter().any(is_complete) {
            self.losses.is_cut_short = true;
            return None;
        }
        // The monitor of cluster properties stops at its first violation.
        property(&part.checker).map(|_| cannot_look_past(part))
    }

    /// Returns what counts of the `last` verdict of a checker, which has no further anomaly.
    fn after_the_last(&mut self, part: &Verdict, last: Verdict, is_blind: bool) -> Option<Verdict> {
        let is_about_final_reads = matches!(
            counterexample(part),
            Some(Counterexample::Elements { .. } | Counterexample::OutOfBounds { .. })
        );
        if is_about_final_reads && last.answer() == Answer::Unknown {
            self.losses.unfinished = Some(part.checker.clone());
            return None;
        }
        Some(if is_blind {
            cannot_look_past(part)
        } else {
            last
        })
    }

    /// Returns how much of a symptom is accepted in this run, if any is.
    fn damage_max(&mut self, symptom: &FailureKind) -> Option<usize> {
        let rerun = Rerun {
            subject: self.subject,
            run: self.run,
            symptom,
            stop: self.stop,
        };
        let find = || Acceptance::find(self.accepted, self.layout, &rerun, self.script);
        let acceptance = self.acceptances.entry(symptom.clone()).or_insert_with(find);
        acceptance.as_ref().map(|it| it.damage_max)
    }
}

fn cannot_look_past(part: &Verdict) -> Verdict {
    let checker = &part.checker;
    let remedy = match counterexample(part) {
        Some(Counterexample::Contradiction { .. }) if CheckerEntry::named(checker).is_none() => {
            "let its `lines` name the update and the read that contradict each other"
        }
        _ => "fix that failure, or leave out the faults that cause it",
    };
    let why = format!(
        "`{checker}` cannot look past an accepted failure, which may hide others; {remedy}"
    );
    Verdict::unknown(checker, why, vec!["the rest of the history".to_owned()])
}

impl<'s, S: Deref<Target = dyn Subject + 's>> Excusing<'_, S> {
    /// Replaces the verdict of a run by that on everything but its accepted failures.
    fn excuse(
        &self,
        run: &mut RunResult,
        script: Option<&Script>,
        stop: &dyn Fn() -> bool,
    ) -> Losses {
        if self.accepted.is_empty() || run.verdict.answer() != Answer::Invalid {
            return Losses::default();
        }

        let mut review = Review {
            subject: &*self.subject,
            accepted: self.accepted,
            layout: self.layout,
            run,
            script,
            stop,
            acceptances: BTreeMap::new(),
            has_excess: false,
            losses: Losses::default(),
        };
        let parts = parts(&run.verdict).iter();
        let mut rest: Vec<_> = parts.filter_map(|it| review.remainder(it)).collect();
        let known = review.acceptances.into_values().flatten();
        let known: BTreeSet<_> = known.flat_map(|it| it.ids).cloned().collect();
        let losses = review.losses;
        if known.is_empty() && !review.has_excess {
            return losses;
        }

        if losses.is_cut_short {
            // Only complete runs count towards the coverage that a pass needs.
            run.coverage = Coverage::default();

            // The other checks need the end of the run.
            let needs_no_end = |it: &Verdict| {
                CheckerEntry::named(&it.checker).is_some_and(|it| it.is_linearizability)
            };
            rest.retain(|it| it.answer() != Answer::Unknown || needs_no_end(it));
        }
        for id in known {
            rest.insert(0, holds(KNOWN, "the run shows only accepted failures", 1));
            rest[0].sentences.push(id);
        }
        run.verdict = Verdict::merge(RUN, rest);
        run.violated = FailureKind::of_run(run).unwrap_or_default().property;
        losses
    }

    fn scripted<'b>(&'b self) -> &'b dyn Scripted
    where
        's: 'b,
    {
        match self.subject.repeat() {
            Repeat::Script(scripted) => scripted,
            _ => unreachable!("only a subject with scripts is asked for them"),
        }
    }
}

impl<'s, S: Deref<Target = dyn Subject + 's> + Send + Sync> Subject for Excusing<'s, S> {
    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let mut run = self.subject.observe(seed, stop);
        self.excuse(&mut run.outcomes, None, stop)
            .record(&mut run.evidence);
        run
    }

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.subject.run(seed, record, stop)
    }

    fn repeat(&self) -> Repeat<'_> {
        match self.subject.repeat() {
            Repeat::Script(_) => Repeat::Script(self),
            other => other,
        }
    }

    fn on_other_runtime(&self) -> Option<Box<dyn Subject + '_>> {
        let subject = self.subject.on_other_runtime()?;
        Some(Box::new(Excusing {
            subject,
            accepted: self.accepted,
            layout: self.layout,
        }))
    }

    fn describe(&self) -> Description {
        self.subject.describe()
    }

    fn drawn_parameters(&self, seed: u64) -> Vec<(String, String)> {
        self.subject.drawn_parameters(seed)
    }

    fn command(&self, seed: u64) -> String {
        self.subject.command(seed)
    }

    fn corpus(&self) -> Corpus {
        self.subject.corpus()
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        self.subject.describe_node(seed, node)
    }

    fn can_inject(&self, fault: &Fault) -> bool {
        self.subject.can_inject(fault)
    }

    fn check_again(
        &self,
        run: &RunResult,
        checker: &str,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Option<Verdict> {
        self.subject.check_again(run, checker, history, stop)
    }

    fn remove_files(&self, seed: u64) {
        self.subject.remove_files(seed);
    }

    fn artifacts(&self, run: &RunResult) -> Artifacts {
        self.subject.artifacts(run)
    }

    fn timeline(&self, run: &RunResult, stop: &dyn Fn() -> bool) -> Option<Timeline> {
        self.subject.timeline(run, stop)
    }
}

impl<'s, S: Deref<Target = dyn Subject + 's> + Sync> Scripted for Excusing<'s, S> {
    fn run_script(
        &self,
        original: &RunResult,
        script: &Script,
        attempt: Attempt,
        stop: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        let mut run = self
            .scripted()
            .run_script(original, script, attempt, stop)?;
        self.excuse(&mut run.outcomes, Some(script), stop)
            .record(&mut run.evidence);
        Some(run)
    }

    fn script(&self, run: &RunResult) -> Option<Script> {
        self.scripted().script(run)
    }

    fn script_of(&self, seed: u64, attempt: Attempt) -> Option<Script> {
        self.scripted().script_of(seed, attempt)
    }

    fn rounds(&self, seed: u64, attempt: Option<Attempt>) -> Option<RoundScript> {
        self.scripted().rounds(seed, attempt)
    }

    fn declarations(&self) -> Declarations {
        self.scripted().declarations()
    }

    fn variations(&self) -> u64 {
        self.scripted().variations()
    }

    fn attempts_max(&self) -> usize {
        self.scripted().attempts_max()
    }

    fn keep(&self, seed: u64, attempt: Option<Attempt>) -> Option<String> {
        self.scripted().keep(seed, attempt)
    }

    fn discard(&self, seed: u64, attempt: Attempt) {
        self.scripted().discard(seed, attempt);
    }

    fn cluster(&self) -> Option<Affinity> {
        self.scripted().cluster()
    }

    fn layout(&self) -> Layout {
        self.layout.clone()
    }

    fn jobs(&self) -> usize {
        self.scripted().jobs()
    }

    fn has_real_programs(&self) -> bool {
        self.scripted().has_real_programs()
    }
}
