//! Decides which runs a sweep makes, so that a search meets its own obligations.
//!
//! For example, a subject promises to survive power failures and clock faults:
//!
//! | run | |
//! |---|---|
//! | 1 | The first seed has drawn kills and a clock fault. |
//! | 2 | No node has lost power yet, so this run is [focused](crate::plan::focus) on that. |
//! | 3 to 11 | The guide chooses these, until the work is done. |
//! | 12 | An assertion has never held, so the search goes on. Now it holds. |
//!
//! Each decision depends only on the runs before it, and so not on the number of jobs or the load.

use std::ops::ControlFlow;

use tribunal_checkers::Answer;

use super::{Driver, Phase};
use crate::conclude::ledger;
use crate::investigate::regression::known_in;
use crate::judge::obligation::{Need, Obligation, Row, Scope};
use crate::plan::focus;
use crate::plan::lineage::Lineage;
use crate::plan::nemesis::{Capability, Family, Rounds, STOP};
use crate::run::coverage::Topic;
use crate::search::sweep::{Ended, Finish, Quota, Run, Sweep, Sweeper};
use crate::search::totals::Totals;
use crate::subject::{Description, Sampling, groups_failures};

/// The fewest runs of a sweep that is limited by work. Those of a search are a cold run and two warm ones.
const RUNS_MIN: u64 = 3;

/// An open obligation extends such a sweep to at most this many times its work.
const EXTENSION_MAX: u64 = 2;

/// The most focused runs of a subject, after all others.
const LAST_TRIES: usize = 2;

impl Driver<'_> {
    pub(super) fn sweep(&mut self, quota: &Quota) -> Sweep {
        let test = self.test;
        let mut sweeper = Sweeper::new(self.subjects, test.options, quota, test.interrupted);
        self.listener.notify(Phase::SweepBegan);

        // A budget may end the search at any time, so the required faults come first.
        if quota.runs != Some(0) && self.described.iter().any(requires_faults) {
            sweeper.run(Some(1), &mut |ended, totals| self.count(ended, totals));
            if quota.runs != Some(1) {
                self.focus(&mut sweeper, 1);
            }
        }

        let mut is_done = false;
        sweeper.run(quota.runs, &mut |ended, totals| {
            self.count(ended, totals)?;
            is_done = self.has_done_enough(totals);
            if is_done {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        if is_done && sweeper.swept.finish == Finish::Found {
            sweeper.swept.finish = Finish::Complete;
        }
        self.focus(&mut sweeper, LAST_TRIES);

        let swept = sweeper.finish();
        self.listener.notify(Phase::SweepEnded(&swept));
        swept
    }

    /// Records a run. Ends the sweep if further ones would be in vain.
    fn count(&mut self, ended: &Ended, totals: &Totals) -> ControlFlow<()> {
        let run = ended.run;
        let is_plain = Lineage::of(run.seed).root == run.seed && !focus::is_focused(run.seed);
        self.plain_runs += u64::from(is_plain);
        self.work += ended.work;

        if let Ok(outcomes) = &ended.outcomes {
            if outcomes.verdict.answer() == Answer::Invalid
                && groups_failures(self.subjects[run.plan])
            {
                self.groups.add(run, outcomes);
            }
            for standing in &mut self.standings {
                standing.seen += u64::from(known_in(outcomes).any(|id| *id == standing.id));
            }
        }
        self.listener.run_ended(ended, totals)?;

        self.is_set_up_wrongly = !self.test.accept_untested.contains(&Topic::Operations)
            && ledger::is_hopeless(self.subjects, totals);
        if self.is_set_up_wrongly {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }

    /// Returns whether a sweep that is limited by work may end.
    fn has_done_enough(&self, totals: &Totals) -> bool {
        let Some(work) = self.test.options.work else {
            return false;
        };
        if self.work < work || totals.runs < RUNS_MIN || totals.answer() == Answer::Invalid {
            return false;
        }

        let needs_luck = |plan: usize| {
            let families = &self.described[plan].drawn_faults;
            let open = self.open_obligations(plan, totals);
            open.iter()
                .any(|it| !families.iter().any(|family| helps(family, it)))
        };
        self.work >= EXTENSION_MAX * work || !(0..self.subjects.len()).any(needs_luck)
    }

    /// Adds runs with only the faults that are still required, at most `tries` for each subject.
    fn focus(&mut self, sweeper: &mut Sweeper<'_>, tries: usize) {
        for plan in (0..self.subjects.len()).flat_map(|it| std::iter::repeat_n(it, tries)) {
            let (subject, totals) = (&self.described[plan], &sweeper.swept.totals);
            if subject.sampling != Sampling::Search || sweeper.swept.finish != Finish::Complete {
                return;
            }

            let open = self.open_obligations(plan, totals);
            let is_wanted = |family: &Family| open.iter().any(|it| helps(family, it));
            let number = self.test.options.seeds.start.wrapping_add(totals.runs);
            if let Some(seed) = focus::seed(&subject.drawn_faults, is_wanted, number) {
                sweeper.insert(Run { seed, plan }, &mut |ended, totals| {
                    self.count(ended, totals)
                });
            }
        }
    }

    /// Lists the obligations of a subject that prevent a pass, and that one more run may meet. There are none if something
    /// else prevents it too.
    fn open_obligations(&self, plan: usize, totals: &Totals) -> Vec<Obligation> {
        let accepted = self.test.accept_untested;
        let mut symptoms = totals.evidence.symptoms();
        if totals.answer() != Answer::Valid || symptoms.any(|it| it.as_accepted(accepted).is_none())
        {
            return Vec::new();
        }

        let (subject, described) = (&self.subjects[plan..=plan], &self.described[plan..=plan]);
        let mut rows = ledger::of_sweep(subject, described, totals);
        rows.extend(ledger::of_assertions(&totals.evidence));

        let is_open = |row: &Row| {
            let is_accepted = row
                .obligation
                .topic()
                .is_some_and(|it| accepted.contains(&it));
            let may_follow = row.count == 0 || row.obligation.scope() == Scope::SomeRun;
            // This one does not prevent a pass, but its run may show a symptom.
            let is_experiment = matches!(row.obligation, Obligation::CalmStop { .. });
            (row.need == Need::Required || is_experiment)
                && !row.is_met()
                && may_follow
                && !is_accepted
        };
        let open = rows.into_iter().filter(is_open);
        open.map(|it| it.obligation).collect()
    }
}

/// Returns whether a search cannot pass without some particular faults.
fn requires_faults(subject: &Description) -> bool {
    let is_required = |(obligation, need): &(Obligation, Need)| {
        let mut families = subject.drawn_faults.iter();
        *need >= Need::Promised && families.any(|it| helps(it, obligation))
    };
    let has_named = !subject.demands.families.is_empty() && !subject.drawn_faults.is_empty();

    subject.sampling == Sampling::Search
        && (has_named || subject.obligations.iter().any(is_required))
}

/// Returns whether a run with this family may meet an obligation.
fn helps(family: &Family, obligation: &Obligation) -> bool {
    match obligation {
        Obligation::AnyFault | Obligation::Leader => true,
        Obligation::Fault { name } => family.name == name,
        Obligation::Progress { fault } => family.strikes.contains(&&**fault),
        Obligation::CalmStop { .. } => family.name == STOP,
        Obligation::PowerFailure => family.has_power_failures(),
        Obligation::Wipe => family.needs.contains(&Capability::Wipe),
        Obligation::Upgrade { .. } => family
            .spec()
            .is_some_and(|it| matches!(it.rounds, Rounds::Rolling)),
        Obligation::MemberAdded | Obligation::MemberRemoved | Obligation::NewMemberServed => {
            family.changes_members()
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests;
