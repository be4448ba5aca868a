//! Removes accepted failures from the verdicts of a subject, so that sweeps and shrinking see only new ones.
//!
//! For example, stale reads are accepted, and a checker reports one. Checkers stop at their first counterexample, so the
//! result of that read is made indeterminate, and the history is checked again. That finds a duplicate, which becomes
//! the verdict of the run.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_histories::{EventRecord, History, Kind, NodeId, Process};

use super::Regression;
use super::symptom::{Symptom, parts};
use crate::anomaly::decisive;
use crate::coverage::Coverage;
use crate::culprits::wrong_answer;
use crate::events::Timeline;
use crate::evidence::{Evidence, Omission};
use crate::guide::Corpus;
use crate::judge::{Outcomes, history_of, holds};
use crate::nemesis::Fault;
use crate::script::{Attempt, Script, Scripted};
use crate::subject::{Affinity, Artifacts, Description, Observed, Repeat, Subject};

/// The name of the parts of a verdict that each stand for an accepted failure.
const KNOWN: &str = "known failure";

/// The most times that one checker judges one run.
const CHECKS_MAX: usize = 1_000;

/// Clients from this number on make only one operation, which was made indeterminate.
const SPARE_CLIENTS: u32 = 1 << 20;

/// Returns the fingerprints of the accepted failures that a run has shown.
pub fn known_in(run: &Outcomes) -> impl Iterator<Item = &String> {
    let known = run
        .verdict
        .parts
        .iter()
        .filter(|part| part.checker == KNOWN);
    known.filter_map(|part| part.sentences.get(1))
}

fn counterexample(verdict: &Verdict) -> Option<&Counterexample> {
    match &decisive(verdict).judgement {
        Judgement::Invalid { counterexample } => Some(counterexample),
        _ => None,
    }
}

/// Returns the verdict of a checker, and then its verdicts as one wrong result after another is made indeterminate.
pub(super) fn anomalies<'a>(
    subject: &'a dyn Subject,
    run: &'a Outcomes,
    part: &'a Verdict,
    stop: &'a dyn Fn() -> bool,
) -> impl Iterator<Item = Verdict> + 'a {
    let (mut events, mut last) = (None::<Vec<EventRecord>>, part.clone());
    let later = std::iter::from_fn(move || {
        let invoked = wrong_answer(&run.history, counterexample(&last)?).filter(|_| !stop())?;
        let events = events.get_or_insert_with(|| run.history.records().collect());
        let ended = run
            .history
            .pair(invoked)
            .filter(|it| events[*it].kind != Kind::Info)?;

        events[invoked].process = Process::Client(SPARE_CLIENTS + invoked as u32);
        events[ended] = EventRecord {
            kind: Kind::Info,
            time_ns: events[ended].time_ns,
            ..events[invoked].clone()
        };
        last = subject.check_again(run, &part.checker, &history_of(events.clone()), stop)?;
        Some(last.clone())
    });
    [part.clone()].into_iter().chain(later).take(CHECKS_MAX)
}

/// A subject whose accepted failures do not count.
pub struct Excusing<'a, S> {
    pub subject: S,
    pub accepted: &'a [Regression],
}

/// What a run has lost to its accepted failures.
#[derive(Default)]
struct Losses {
    /// A node has failed, which ends a run.
    is_cut_short: bool,
    /// A checker that could not judge the rest of the history.
    unfinished: Option<String>,
}

impl Losses {
    fn record(self, evidence: &mut Evidence) {
        if self.is_cut_short {
            evidence.omissions = [Omission::KnownFailureEndedRun].into_iter().collect();
        }
        if let Some(checker) = self.unfinished {
            evidence.omit(Omission::KnownFailureMayHide { checker });
        }
    }
}

impl<'s, S: Deref<Target = dyn Subject + 's>> Excusing<'_, S> {
    /// Replaces the verdict of a run by that on everything but its accepted failures.
    fn excuse(
        &self,
        run: &mut Outcomes,
        script: Option<&Script>,
        stop: &dyn Fn() -> bool,
    ) -> Losses {
        let mut losses = Losses::default();
        if self.accepted.is_empty() || run.verdict.answer() != Answer::Invalid {
            return losses;
        }

        let (subject, mut explained, mut rest) = (&*self.subject, BTreeMap::new(), Vec::new());
        let mut is_accepted = |symptom: Symptom| {
            let find = |symptom: &Symptom| {
                let mut similar = self.accepted.iter().filter(|it| it.symptom.covers(symptom));
                let found = similar.find(|it| {
                    it.needs
                        .iter()
                        .all(|needs| needs.explain(symptom, subject, (run, script), stop))
                });
                found.map(|it| &it.id)
            };
            explained.entry(symptom).or_insert_with_key(find).is_some()
        };
        for part in parts(&run.verdict) {
            let mut all = anomalies(subject, run, part, stop);
            let other = all.find(|it| !Symptom::of(&run.history, it).is_some_and(&mut is_accepted));
            match (other, counterexample(part)) {
                (Some(other), first) if first.is_none() || other.answer() != Answer::Unknown => {
                    rest.push(other)
                }
                (_, Some(Counterexample::Cluster { .. })) => losses.is_cut_short = true,
                _ => losses.unfinished = Some(part.checker.clone()),
            }
        }

        let known: BTreeSet<_> = explained.into_values().flatten().collect();
        if known.is_empty() {
            return losses;
        }
        if losses.is_cut_short {
            // Only complete runs count towards the coverage that a pass needs.
            run.faults = Coverage::default();

            // The other checks need the end of the run.
            let needs_no_end = |it: &Verdict| {
                CheckerEntry::named(&it.checker).is_some_and(|it| it.is_linearizability)
            };
            rest.retain(|it| it.answer() != Answer::Unknown || needs_no_end(it));
        }
        for id in known {
            rest.insert(0, holds(KNOWN, "the run shows only accepted failures", 1));
            rest[0].sentences.push(id.clone());
        }
        run.verdict = Verdict::merge("run", rest);
        run.violated = Symptom::of_run(run).unwrap_or_default().property;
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

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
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
        }))
    }

    fn describe(&self) -> Description {
        self.subject.describe()
    }

    fn command(&self, seed: u64) -> String {
        self.subject.command(seed)
    }

    fn corpus(&self) -> Corpus {
        self.subject.corpus()
    }

    fn can_warm_up(&self) -> bool {
        self.subject.can_warm_up()
    }

    fn describe_node(&self, seed: u64, node: NodeId) -> (String, String) {
        self.subject.describe_node(seed, node)
    }

    fn client_count(&self) -> Option<usize> {
        self.subject.client_count()
    }

    fn node_count(&self) -> usize {
        self.subject.node_count()
    }

    fn setup(&self) -> String {
        self.subject.setup()
    }

    fn can_inject(&self, fault: &Fault) -> bool {
        self.subject.can_inject(fault)
    }

    fn check_again(
        &self,
        run: &Outcomes,
        checker: &str,
        history: &History,
        stop: &dyn Fn() -> bool,
    ) -> Option<Verdict> {
        self.subject.check_again(run, checker, history, stop)
    }

    fn artifacts(&self, run: &Outcomes) -> Artifacts {
        self.subject.artifacts(run)
    }

    fn timeline(&self, run: &Outcomes, stop: &dyn Fn() -> bool) -> Option<Timeline> {
        self.subject.timeline(run, stop)
    }
}

impl<'s, S: Deref<Target = dyn Subject + 's> + Sync> Scripted for Excusing<'s, S> {
    fn run_script(
        &self,
        original: &Outcomes,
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

    fn script(&self, run: &Outcomes) -> Option<Script> {
        self.scripted().script(run)
    }

    fn script_of(&self, seed: u64, attempt: Attempt) -> Option<Script> {
        self.scripted().script_of(seed, attempt)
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

    fn has_real_programs(&self) -> bool {
        self.scripted().has_real_programs()
    }
}
