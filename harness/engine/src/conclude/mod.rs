//! Stage 6: gives the whole test its verdict, by the one set of rules for what a valid verdict requires.
//!
//! For example, 200 runs of a register found no violation, but no `cas` ever succeeded. That leaves an
//! [obligation](crate::judge::obligation) open, which is a [`Doubt`], so the verdict is unknown.
//! A violation is always invalid, whatever else was not tested.

mod doubt;
pub mod ledger;
pub mod verdict;

use std::time::Duration;

use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_histories::SortedSet;

use doubt::decide;
pub use doubt::{Caveat, Decision, Doubt, Findings, Pass};

use crate::investigate::regression::Standing;
use crate::judge::advice::Advice;
use crate::judge::evidence::{Evidence, Omission, Symptom};
use crate::judge::obligation::{Need, Row, Unmet};
use crate::judge::{LINEARIZABILITY, violated_by};
use crate::plan::nemesis::ServerFaults;
use crate::run::coverage::Topic;
use crate::search::sweep::{Finish, runs_per_seed};
use crate::search::totals::Totals;
use crate::subject::{Description, DisabledFaults, Subject};

/// From this many runs of each subject on, a probe that was never hit is worth mentioning.
const MANY_RUNS: u64 = 50;

/// The verdict on a sweep, and its evidence.
#[derive(Clone, Debug)]
pub struct Conclusion {
    /// The verdict, and what limits it.
    pub decision: Decision,
    /// The obligations of the test, each with its count. They are incomplete unless all runs are valid.
    pub ledger: Vec<Row>,
    /// The open obligations that only `-v` lists, and the cluster properties and probes that no run exercised.
    pub untested: Vec<Doubt>,
    /// Operations that the system always rejected. The verdict says nothing about them.
    pub refused: SortedSet<&'static str>,
    /// The subjects that every seed ran.
    pub subjects: Vec<Description>,
    /// The built-in faults of their kind of subject.
    pub server_faults: ServerFaults,
    /// True if a seed always gives the same run.
    pub is_repeatable: bool,
    /// How many runs each seed has.
    pub runs_per_seed: u64,
    /// Why the sweep ended.
    pub finish: Finish,
    /// How long it took.
    pub elapsed: Duration,
    /// The sum of all runs.
    pub totals: Totals,
    /// The number of kept failures, whose runs are not among them.
    pub kept: usize,
}

/// What the user expects of a sweep.
#[derive(Clone, Copy, Debug, Default)]
pub struct Expectations<'a> {
    /// The number of runs that were requested, unless it depends on the time.
    pub runs: Option<u64>,
    /// Further obligations, which the caller has counted.
    pub rows: &'a [Row],
    /// Topics of which coverage may be missing.
    pub accept_untested: &'a [Topic],
}

impl Conclusion {
    /// Draws the conclusion of a sweep over these subjects.
    pub fn of(
        subjects: &[&dyn Subject],
        totals: Totals,
        finish: Finish,
        elapsed: Duration,
        expected: Expectations<'_>,
    ) -> Self {
        let all: Vec<_> = subjects.iter().map(|subject| subject.describe()).collect();
        let fixed: Vec<_> = all
            .iter()
            .filter(|subject| !subject.is_sampled())
            .cloned()
            .collect();

        let found = totals.answer();
        let mut doubts = Vec::new();
        if finish == Finish::Interrupted {
            doubts.push(Doubt::Interrupted {
                done: totals.runs,
                requested: expected.runs,
            });
        }
        let mut rows = Vec::from_iter(ledger::of_runs(&totals, finish, expected.runs));
        rows.extend_from_slice(expected.rows);
        doubts.extend(Doubt::among(&rows));
        doubts.extend(doubt::undecided(&totals));

        // A run without a verdict explains whatever else is missing. A violation makes it irrelevant.
        let mut of_runs = Vec::new();
        if found == Answer::Valid {
            of_runs = ledger::of_sweep(subjects, &all, &totals);
        }
        if found != Answer::Invalid {
            let mut omissions = totals.evidence.omissions.clone();
            omissions.extend(
                all.iter()
                    .flat_map(|it| it.omissions.clone())
                    .map(Omission::Limit),
            );
            doubts.extend(
                omissions
                    .into_iter()
                    .map(|it| doubt::of_omission(it, &totals)),
            );
            of_runs.extend(ledger::of_assertions(&totals.evidence));
        }

        let mut properties = Vec::new();
        if all.iter().any(|subject| subject.requires_coverage) {
            properties = ledger::of_properties(&fixed, &totals, Need::Required);
        } else if totals.runs >= MANY_RUNS * fixed.len() as u64 {
            properties = ledger::of_properties(&fixed, &totals, Need::Listed);
        }
        doubts.extend(Doubt::among(of_runs.iter().chain(&properties)));

        // Only a few seeds draw each sampled subject, so what those lack is not worth a line.
        let listed = of_runs
            .iter()
            .filter(|row| row.need == Need::Listed && fixed.len() == all.len());
        let untested = Unmet::among(properties.iter().chain(listed));
        let untested = untested.into_iter().map(Doubt::Unmet).collect();

        Self {
            decision: decide(found, doubts, expected.accept_untested),
            ledger: [rows, of_runs, properties].concat(),
            untested,
            refused: refused(&all, &totals),
            subjects: fixed,
            server_faults: all.first().map_or_default(|it| it.server_faults),
            is_repeatable: subjects
                .iter()
                .all(|subject| subject.repeat().is_possible()),
            runs_per_seed: runs_per_seed(subjects) as u64,
            finish,
            elapsed,
            totals,
            kept: 0,
        }
    }

    /// Lets the kept failures count too. Unless it `has_swept`, a test rests on them alone.
    pub fn add_standings(&mut self, standings: &[Standing], has_swept: bool, accepted: &[Topic]) {
        let mut rows = Vec::from_iter(standings.iter().filter_map(ledger::of_kept));
        let mut doubts = Doubt::among(&rows);
        let mut answer = Answer::Valid;
        if has_swept {
            doubts.extend(self.decision.all_doubts());
            answer = self.totals.answer();
        } else if doubts.is_empty() && !standings.iter().any(Standing::has_verdict) {
            doubts.push(Doubt::Incomplete(
                "no kept failure has run, and no seed".to_owned(),
            ));
        }

        if standings.iter().any(Standing::fails_test) {
            answer = Answer::Invalid;
        }
        if answer != Answer::Invalid {
            let evidence = evidence_of_passing(standings);
            let of_runs = ledger::of_evidence(&[], &evidence);
            let mut omitted = Vec::from_iter(evidence.omissions.into_iter().map(Doubt::Omitted));
            omitted.extend(Doubt::among(&of_runs));
            omitted.retain(|new| !doubts.iter().any(|known| known.is_like(new)));
            doubts.append(&mut omitted);
        }

        self.ledger.append(&mut rows);
        self.kept = standings.len();
        self.decision = decide(answer, doubts, accepted);
    }

    /// Returns the verdict as one of a checker's three answers.
    pub fn answer(&self) -> Answer {
        self.decision.status.answer()
    }

    /// Returns whether a seed gave two different runs.
    pub fn is_nondeterministic(&self) -> bool {
        !self.totals.differing.is_empty()
    }

    /// Returns whether a run panicked although no planted bug was enabled.
    pub fn has_unexpected_panic(&self) -> bool {
        let has_bugs = self.subjects.iter().any(|subject| !subject.bugs.is_empty());
        !self.totals.panics.is_empty() && !has_bugs
    }

    /// Returns the setting that declares its symptoms, if the subject has a file for that.
    pub fn declaration(&self) -> Option<Advice> {
        let subject = self.subjects.first()?;
        let names = SortedSet::from_iter(self.decision.symptoms().filter_map(Symptom::declaration));

        let advice = subject.file_format?.advise(&["harmless"], &names);
        (!names.is_empty()).then(|| advice.keeping(&subject.harmless))
    }

    /// Returns the faults that were off, although the user has not left them out.
    pub fn disabled_faults(&self) -> Option<&DisabledFaults> {
        let mut subjects = self.subjects.iter();
        subjects.find_map(|subject| subject.disabled_faults.as_ref())
    }

    /// Returns the checkers of the histories, where these did not have to be linearizable.
    pub fn plain_checkers(&self) -> Vec<&'static str> {
        let is_plain = |model: &&str| match CheckerEntry::named(model) {
            Some(_) => violated_by(model) != LINEARIZABILITY,
            // A user's own checker.
            None => *model != LINEARIZABILITY,
        };
        let models = self.subjects.iter().map(|subject| subject.workload().model);
        let mut plain: Vec<_> = models.filter(is_plain).collect();
        plain.dedup();
        plain
    }
}

/// Adds up the evidence of the kept failures that no longer fail.
fn evidence_of_passing(standings: &[Standing]) -> Evidence {
    let mut evidence = Evidence::default();
    for kept in standings {
        if kept.accepted.is_none() && kept.has_verdict() && !kept.fails_test() {
            evidence.add(&kept.evidence);
        }
    }
    evidence
}

fn refused(subjects: &[Description], totals: &Totals) -> SortedSet<&'static str> {
    let refused = subjects.iter().filter_map(|subject| {
        let coverage = totals.coverage.get(subject.workload().name)?;
        Some(coverage.refused(&subject.demands))
    });
    refused.flatten().collect()
}
