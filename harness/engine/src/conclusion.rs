//! The conclusion of a sweep: its verdict, and the one set of rules for what a valid verdict requires.
//!
//! For example, 200 runs of a register found no violation, but no `cas` ever succeeded. That is a [`Doubt`], so the
//! verdict is unknown. A violation is always invalid, whatever else was not tested.

mod doubt;

use std::time::Duration;

use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_histories::SortedSet;

pub use doubt::{Decision, Doubt, Pass, decide};

use crate::coverage::Topic;
use crate::judge::{LINEARIZABILITY, violated_by};
use crate::regression::Standing;
use crate::subject::{Description, Subject};
use crate::sweep::{Finish, runs_per_seed};
use crate::totals::Totals;

/// From this many runs of each subject on, a probe that was never hit is worth mentioning.
const MANY_RUNS: u64 = 50;

/// The verdict on a sweep, and its evidence.
#[derive(Clone, Debug)]
pub struct Conclusion {
    /// The verdict, and what limits it.
    pub decision: Decision,
    /// The properties and probes that no run exercised, whether or not that was required.
    pub untested: Vec<Doubt>,
    /// Operations that the system always rejected. The verdict says nothing about them.
    pub refused: SortedSet<&'static str>,
    /// The subjects that every seed ran.
    pub subjects: Vec<Description>,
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

        let mut doubts = Vec::from_iter(doubt::incomplete(&totals, finish, expected.runs));
        doubts.extend(doubt::undecided(&totals));

        if totals.answer() != Answer::Invalid {
            doubts.extend(doubt::omissions(&all, &totals.evidence, totals.answer()));
        }
        if totals.answer() == Answer::Valid {
            doubts.extend(doubt::gaps(subjects, &all, &totals));
        }
        if totals.answer() != Answer::Invalid {
            doubts.extend(totals.evidence.assertions.gap().map(Doubt::Gap));
        }

        let mut untested = Vec::new();
        if all.iter().any(|subject| subject.requires_coverage) {
            untested = doubt::untested(&fixed, &totals);
            doubts.extend(untested.iter().cloned());
        } else if totals.runs >= MANY_RUNS * fixed.len() as u64 {
            untested = doubt::untested(&fixed, &totals);
        }

        Self {
            decision: decide(totals.answer(), doubts, expected.accept_untested),
            untested,
            refused: refused(&all, &totals),
            subjects: fixed,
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
        let mut doubts = Vec::from_iter(standings.iter().filter_map(doubt::of_kept));
        let mut answer = Answer::Valid;
        if has_swept {
            doubts.append(&mut self.decision.doubts);
            doubts.append(&mut self.decision.tolerated);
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
            let mut omitted = doubt::omissions_of_kept(standings);
            omitted.retain(|new| !doubts.iter().any(|known| known.is_like(new)));
            doubts.append(&mut omitted);
        }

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

fn refused(subjects: &[Description], totals: &Totals) -> SortedSet<&'static str> {
    let refused = subjects.iter().filter_map(|subject| {
        let coverage = totals.coverage.get(subject.workload().name)?;
        Some(coverage.refused(&subject.demands))
    });
    refused.flatten().collect()
}
