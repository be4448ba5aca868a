//! Decides the verdict on the results of a plan, whatever its target.
//!
//! A violation decides alone. Otherwise a pass needs states, and no doubt: every required search is complete, its
//! clients were answered, its writes were read, and its faults occurred. A target adds only what it alone can know, such
//! as a node of a program that never answers.

use tribunal_engine::conclude::{Decision, Doubt, Findings, ledger};
use tribunal_engine::judge::omission::kinds::WEAK_WORKLOAD;
use tribunal_engine::run::coverage::Topic;
use tribunal_exploration::Cut;
use tribunal_report::exit::interrupted;

use super::plan::{Attempt, Plan, Results};
use super::{doubt_of, why_cut};
use crate::claim::Subject;
use crate::claim::reached::unread_write;
use crate::omissions::BOUNDS_TOO_SMALL;

/// The results of a plan, and the verdict on them.
pub struct Conclusion<'a> {
    /// The plan.
    pub plan: &'a Plan,
    /// Its results.
    pub results: &'a Results,
    /// The verdict.
    pub decision: Decision,
}

impl<'a> Conclusion<'a> {
    /// Decides the verdict. `add_doubts` adds those of the target to the common ones, unless the verdict is certain
    /// without them.
    ///
    /// # Errors
    /// Those of `add_doubts`.
    pub fn of<E>(
        plan: &'a Plan,
        results: &'a Results,
        accepted: &[Topic],
        add_doubts: impl FnOnce(&mut Vec<Doubt>) -> Result<(), E>,
    ) -> Result<Self, E> {
        if results.failed.is_some() {
            let decision = Findings::of_violation().decide(&[]);
            return Ok(Self {
                plan,
                results,
                decision,
            });
        }

        let mut doubts = Vec::from_iter(results.obstacle.clone().map(Doubt::Incomplete));
        if doubts.is_empty() {
            doubts = common_doubts(plan, results);
            add_doubts(&mut doubts)?;
        }
        if interrupted() && !doubts.iter().any(|it| matches!(it, Doubt::Incomplete(_))) {
            doubts.push(Doubt::Incomplete("the search was interrupted".to_owned()));
        }

        // One shard of a small search may own no state, but is needed all the same.
        let states = results
            .all()
            .map(|it| it.states().max(it.options.shard.is_some().into()));
        let findings = Findings::of_checks(states.sum::<usize>() + results.sample.states);
        Ok(Self {
            plan,
            results,
            decision: findings.doubting(doubts).decide(accepted),
        })
    }
}

/// Lists the reasons why searches without a violation may have missed one.
fn common_doubts(plan: &Plan, results: &Results) -> Vec<Doubt> {
    // Another shard may use what this one does not.
    let whole = results
        .searches
        .iter()
        .filter(|it| plan.checks_bounds && it.options.shard.is_none());
    let unused = whole.map(|it| it.summary().claim().unused_bounds());

    // A misspelt timer may be the cause of the other doubts, so it comes first.
    let mut doubts = unused.min_by_key(Vec::len).unwrap_or_default();
    if results.searches.is_empty() {
        let why = results.limit.as_deref().unwrap_or("its bounds allow none");
        doubts.push(Doubt::Incomplete(format!("no search was completed: {why}")));
    }

    let of_searches = results
        .searches
        .iter()
        .flat_map(|it| doubts_of(it, results));
    for doubt in of_searches {
        if !doubts
            .iter()
            .any(|known| *known == doubt || known.is_like(&doubt))
        {
            doubts.push(doubt);
        }
    }
    doubts.extend_from_slice(&results.doubts);
    doubts
}

fn doubts_of(attempt: &Attempt, results: &Results) -> Vec<Doubt> {
    let (subject, explored) = (attempt.subject, &attempt.explored);
    let mut doubts = Vec::new();
    if attempt.budget().term.is_some()
        && explored.events.is_none()
        && !matches!(subject, Subject::Protocol(_))
    {
        let [terms, timeouts] = ["terms", "timeouts"].map(|it| subject.setting(it));
        doubts.push(Doubt::Incomplete(format!(
            "{terms} needs protocol events; report them, or use {timeouts}"
        )));
    }

    match &explored.cut {
        Some(cut) => doubts.push(doubt_of(cut, why_incomplete(cut, subject))),
        None if attempt.options.shard.is_some() => {}
        None => doubts.extend(unread_write(attempt.budget(), explored.reached)),
    }

    let reordered = explored.reordered_writes;
    doubts.extend(reordered.map(|reordered| {
        BOUNDS_TOO_SMALL
            .case(
                "writes-not-reordered",
                format!("a node had more than {reordered} unsynced writes, and only the oldest {reordered} were \
                    reordered"),
            )
            .minor()
            .into()
    }));
    if explored.are_histories_undecided
        && attempt.unanswered().is_empty()
        && results.all().all(|it| it.explored.history_model.is_none())
    {
        doubts.push(
            WEAK_WORKLOAD
                .case(
                    "histories-undecided",
                    "the clients' history was not checked, because no result could contradict an update: read a key \
                     that a client writes",
                )
                .into(),
        );
    }

    let events = ledger::events::rows(explored.events.as_ref(), [], &Default::default());
    doubts.extend(Doubt::among(&events));
    doubts
}

/// Says why a search was not complete, and what to do about it.
pub fn why_incomplete(cut: &Cut, subject: Subject) -> String {
    let [client, timeouts, states, depth] =
        ["client", "timeouts", "max-states", "max-depth"].map(|it| subject.setting(it));
    let why = why_cut(cut);
    match (cut, subject) {
        (Cut::Stopped(why), _) => why.clone(),
        (Cut::Unjudged, Subject::Actor(_)) => {
            format!("{why}; add a client, or define `Actor::invariant`")
        }
        (Cut::Unjudged, _) => format!(
            "{why}; add a client that writes and reads ({client}) or timers ({timeouts}), and keep properties on"
        ),
        (Cut::Unanswered(_), Subject::Program) => {
            format!("{why}; allow more timeouts ({timeouts}), or choose operations that can")
        }
        (Cut::Unanswered(_), _) => format!(
            "{why}; allow more timeouts ({timeouts}) or retries ({})",
            subject.setting("resends")
        ),
        (Cut::States, _) => format!("{why} ({states})"),
        (Cut::Depth(_), _) => format!("{why} ({depth})"),
        _ => why,
    }
}
