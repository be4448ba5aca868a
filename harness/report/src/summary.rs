//! Puts the conclusion of a sweep into words.
//!
//! A pass says what holds, under which faults, what it has left out, and what to try next. All other figures are
//! statistics, which only `--verbose` and the page show.
//!
//! ```text
//! ✓ VALID  linearizable
//!   ran        5 seeds in 3.1 s: store (subject.toml), 3 nodes, workload kv, default faults, virtual time
//!   covered    1,204 operations (1,131 ok)
//!   faults     12 partitions, 9 kills, 1 pause
//!   disabled   power failures, clock faults and 5 more; add them as in --faults all,disk
//!   not tried  7 of 18 fault variants, such as one-way partition from one node
//! ```

mod doubts;
mod effects;
pub mod events;
pub mod faults;
pub(crate) mod never_seen;
mod properties;
mod regressions;
pub(crate) mod search;
mod statistics;
mod unmet;

use tribunal_checkers::Answer;
use tribunal_engine::conclude::{Conclusion, Decision, Doubt};
use tribunal_engine::judge::evidence::IsolationLevels;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::judge::omission::kinds::{RDRAND_VISIBLE, REAL_TIME, RUNNING_DATABASE};
use tribunal_engine::plan::nemesis::{Fault, Grudge};
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::search::divergence::Divergence;
use tribunal_engine::search::sweep::Finish;
use tribunal_engine::search::totals::Totals;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::SortedSet;

pub use doubts::{reason, untested};
pub use effects::effects;
pub use statistics::outcomes_in_words;

use crate::explanation::{Explanation, planted};
use crate::report::{Checked, DISABLED, Fact, Report, UNTESTED};
use crate::sql;

/// A sweep whose time was over after fewer runs has got almost nowhere.
const FEW_RUNS: u64 = 10;

/// The prefix of the workloads that are checked against an isolation level.
const TRANSACTIONS: &str = "txn-";

/// The most items of a list that a pass names.
const NAMED_MAX: usize = 2;

impl<'a> Report<'a> {
    /// Returns a report with a verdict and everything that limits it. If a doubt has decided the verdict, it replaces
    /// the headline.
    pub fn of_decision(
        title: impl Into<String>,
        decision: &Decision,
        headline: impl Into<String>,
    ) -> Self {
        let mut report = Self::new(title, decision.status, headline);
        let mut doubts = decision.doubts().iter().map(reason);
        if decision.status.answer() == Answer::Unknown
            && let Some(first) = doubts.next()
        {
            // Further lines may have a program's output, or advice.
            let mut lines = first.lines().map(str::to_owned);
            report.headline = lines.next().unwrap_or_default();
            report.notes.extend(lines);
        }

        report
            .facts
            .extend(doubts.map(|doubt| Fact::new("also", doubt)));
        for doubt in &Vec::from_iter(decision.tolerated()) {
            // This limits only replays, which a pass does not need.
            if let Doubt::Omitted(omission) = doubt
                && omission.is(&RDRAND_VISIBLE)
                && decision.status.answer() == Answer::Valid
            {
                report.statistics.push(Fact::new("note", reason(doubt)));
                continue;
            }

            // One mistake may cause several doubts, and its error is quoted once.
            let text = untested(doubt);
            let repeated = text.split_once(": ");
            let repeated = repeated.filter(|(_, error)| report.headline.contains(error));
            report.add_fact(UNTESTED, repeated.map_or(&*text, |(what, _)| what));
        }
        report
    }

    /// Returns the report on a search of a state space that has found no violation.
    pub fn of_exploration(title: &str, decision: &Decision) -> Self {
        let complete = "complete: every state within the bounds was visited";
        let mut report = Self::of_decision(title, decision, complete);
        if decision.status.answer() == Answer::Unknown {
            report.headline.insert_str(0, "no violation found, but ");
        }
        report
    }

    /// Says how the user of a command can accept the doubts, if that is possible for all of them.
    pub fn offer_to_accept(&mut self, decision: &Decision) {
        let topics: Option<SortedSet<_>> = decision.doubts().iter().map(Doubt::topic).collect();
        if let Some(mut topics) = topics.filter(|topics| !topics.is_empty()) {
            topics.extend(decision.accepted());
            let topics: Vec<_> = topics.iter().map(Topic::to_string).collect();
            let flag = format!("--accept-untested {}", topics.join(","));
            self.facts.push(Fact::new("to accept", flag));
        }
    }

    /// Returns the report on a sweep. `what` describes the runs: `raft, 5 nodes, register`.
    pub fn of_sweep(
        title: &str,
        what: &str,
        conclusion: &Conclusion,
        mut failures: Vec<Explanation<'a>>,
    ) -> Self {
        let mut report = Self::of_decision(title, &conclusion.decision, headline(conclusion));
        report.server_faults = conclusion.server_faults;
        for failure in &mut failures {
            failure.compare_with(&conclusion.totals.evidence);
        }
        if let Some(first) = failures.first() {
            first.headline().clone_into(&mut report.headline);
        }
        if conclusion.finish == Finish::Interrupted && conclusion.answer() == Answer::Invalid {
            report.mark_interrupted();
        }

        let mut omissions = conclusion.subjects.iter().flat_map(|it| &it.omissions);
        if failures.is_empty() && omissions.any(|it| it.is(&REAL_TIME)) {
            report.headline += "; fell back to real time";
        }

        let isolation = conclusion.totals.evidence.isolation.as_deref();
        report.facts.extend(isolation.map(sql::isolation));
        report
            .facts
            .extend(sql::errors(&conclusion.totals.evidence.client_errors));

        if failures.len() > 1 {
            report.add_fact("failures", failing(conclusion, failures.len()));
        }
        let shown = report.facts.len();
        report.add_coverage(conclusion, what);
        if !failures.is_empty() {
            report.statistics.extend(report.facts.drain(shown..));
        }
        for copy in &conclusion.totals.evidence.fresh_copies {
            let is_shown = failures.is_empty() || copy.has_failed_outage;
            let facts = if is_shown {
                &mut report.facts
            } else {
                &mut report.statistics
            };
            facts.push(Fact::new(
                "recovery",
                format!("when newly started, {}", copy.text),
            ));
        }
        if failures.is_empty() && conclusion.answer() == Answer::Valid {
            // What was tested comes before what was not.
            report.facts.sort_by_key(|fact| fact.label == UNTESTED);
        }

        let mut subjects = conclusion.subjects.iter();
        let skipped = subjects.find_map(|it| it.skipped_faults.as_ref());
        report
            .facts
            .extend(skipped.map(|faults| Fact::new(DISABLED, faults)));

        let totals = &conclusion.totals;
        let partitions = totals
            .faults
            .get(Fault::Partition(Grudge::default()).name());
        report.add_effects(&conclusion.decision, &totals.evidence, partitions.is_some());
        report.statistics.extend(statistics::of(conclusion));
        report.add_hints_of_sweep(conclusion, &failures);
        report.tested = statistics::tested(conclusion);
        report.checked = checked_properties(conclusion);
        report.elapsed = conclusion.elapsed;
        report.failures = failures;
        report
    }

    /// Says what ran, under which faults, and which properties had something to check.
    fn add_coverage(&mut self, conclusion: &Conclusion, what: &str) {
        let totals = &conclusion.totals;
        self.add_fact("ran", ran(conclusion, what));
        self.add_fact("covered", covered(totals, 0));
        self.facts
            .extend(faults::injected(totals, self.server_faults));
        if let Some(disabled) = conclusion.disabled_faults() {
            self.add_disabled_faults(disabled);
        }
        self.facts.extend(faults::untried(conclusion));

        // The user's own properties are few, and the headline does not name them.
        let checks = statistics::checks(conclusion);
        if conclusion
            .subjects
            .iter()
            .all(|it| it.properties.is_empty())
        {
            self.facts.extend(checks);
        } else {
            self.statistics.extend(checks);
            self.facts.extend(statistics::unchecked(conclusion));
        }
        // An audit has few runs, and its lines on faults say more.
        if conclusion.subjects.iter().all(|it| it.probes.is_empty()) {
            self.statistics.extend(never_seen::fact(conclusion));
        } else {
            self.facts.extend(never_seen::fact(conclusion));
        }
        if let Some(coverage) = &totals.evidence.events {
            self.add_events(coverage);
        }
    }
}

/// Names the first items of a list, and counts the others: `a, b and 5 more`.
fn some_of(items: &[String]) -> String {
    match items.split_at_checked(NAMED_MAX) {
        Some((named, [last])) => format!("{} and {last}", named.join(", ")),
        Some((named, others @ [_, ..])) => {
            format!("{} and {} more", named.join(", "), others.len())
        }
        _ => items.join(" and "),
    }
}

/// Returns the verdict in a sentence: what holds, why that is unknown, or how much fails.
pub fn headline(conclusion: &Conclusion) -> String {
    let totals = &conclusion.totals;
    match (conclusion.answer(), conclusion.decision.doubts().first()) {
        (Answer::Valid, _) => held(conclusion),
        (Answer::Unknown, None) => "nothing ran".to_owned(),
        (Answer::Unknown, Some(doubt)) => {
            reason(doubt).lines().next().unwrap_or_default().to_owned()
        }
        (Answer::Invalid, _) => failing(conclusion, totals.failures.len()),
    }
}

/// Says how many runs show this many distinct failures.
pub fn failing(conclusion: &Conclusion, count: usize) -> String {
    let (totals, count) = (&conclusion.totals, count as u64);
    match totals.failing() {
        0 => counted(count, "kept failure"),
        runs => format!(
            "{} in {} of {}",
            counted(count, "distinct failure"),
            grouped(runs),
            counted(totals.runs, "run")
        ),
    }
}

/// Says where two runs of a seed differ, and what to do.
pub fn divergence(divergence: &Divergence, advice: &str) -> Vec<Fact> {
    let quoted = |line: &Option<String>| {
        line.clone()
            .unwrap_or_else(|| "(the run has ended)".to_owned())
    };
    let (seed, (first, second)) = (divergence.seed, &divergence.lines);
    let place = match divergence.line {
        Some(line) => format!(
            "seed {seed}, line {line}:\n{}\n{}",
            quoted(first),
            quoted(second)
        ),
        None => format!("seed {seed} gave equal runs when it was tried again"),
    };
    vec![Fact::new("difference", place), Fact::new("cause", advice)]
}

/// Says what holds for the histories.
fn consistency(conclusion: &Conclusion) -> String {
    let subjects = &conclusion.subjects;
    if let Some(isolation) = &conclusion.totals.evidence.isolation {
        return isolation_level(conclusion, isolation);
    }

    let weaker = subjects
        .iter()
        .find_map(|it| it.weaker_level.as_ref())
        .map(Promise::claim);
    let mut checkers = conclusion.plain_checkers();
    if !checkers.is_empty()
        && subjects
            .iter()
            .any(|it| it.weaker_level.is_none() && !checkers.contains(&it.workload().model))
    {
        checkers.push("linearizability");
    }

    let (mut text, liveness) = match &checkers[..] {
        [] => (
            weaker.clone().unwrap_or("linearizable".to_owned()),
            " and live",
        ),
        checkers => (
            format!("no violation of {}", checkers.join(", ")),
            " or liveness",
        ),
    };
    if subjects.iter().all(|subject| subject.checks_liveness) {
        text += liveness;
    }
    match weaker {
        Some(claim) if !checkers.is_empty() => format!("{claim}; {text}"),
        _ => text,
    }
}

/// Names the level that holds for a database's transactions, and its other workloads.
fn isolation_level(conclusion: &Conclusion, isolation: &IsolationLevels) -> String {
    let workloads = conclusion.subjects.iter().map(|it| it.workload().name);
    let others = SortedSet::from_iter(workloads.filter(|it| !it.starts_with(TRANSACTIONS)));

    match &*Vec::from_iter(others).join(", ") {
        "" => isolation.promised.to_string(),
        others => format!("{}; no violation in {others}", isolation.promised),
    }
}

fn held(conclusion: &Conclusion) -> String {
    let (subjects, mut text) = (&conclusion.subjects, consistency(conclusion));
    let coverage = conclusion.totals.evidence.events.as_deref();
    let exercised = conclusion.totals.exercised.iter();
    let kind = if subjects.iter().all(|it| it.properties.is_empty()) {
        ""
    } else {
        "cluster "
    };
    match exercised
        .filter(|(id, count)| **count > 0 && !events::has_checked(coverage, id))
        .count()
    {
        0 => {}
        1 => text += &format!(", 1 {kind}property holds"),
        many => match statistics::best_known(conclusion) {
            // The checker of the clients' history has the same name.
            Some(name) if conclusion.plain_checkers() == [name.replace(' ', "-")] => {
                let is_live = subjects.iter().all(|it| it.checks_liveness);
                let liveness = if is_live { ", liveness" } else { "" };
                text = format!("{name}{liveness} and {} other properties hold", many - 1);
            }
            Some(name) => text += &format!(", {many} properties hold, including {name}"),
            None => text += &format!(", {many} {kind}properties hold"),
        },
    }
    if let Some(claim) = subjects.iter().find_map(|subject| subject.claim) {
        claim.clone_into(&mut text);
    }

    if !conclusion.refused.is_empty() {
        let refused: Vec<_> = conclusion.refused.iter().copied().collect();
        text += &format!(" ({} not tested)", refused.join(", "));
    }
    if let Some(held) = coverage.and_then(events::held) {
        text += &format!("; {held}");
    }
    if subjects
        .iter()
        .any(|it| it.omissions.iter().any(|it| it.is(&RUNNING_DATABASE)))
    {
        text += "; no faults were injected, because the database was already running";
    }
    let accepted = conclusion.decision.accepted();
    if !accepted.is_empty() {
        let topics: Vec<_> = accepted.iter().map(Topic::to_string).collect();
        text += &format!("; accepted as untested: {}", topics.join(", "));
    }
    if conclusion.finish == Finish::Budget && conclusion.totals.runs < FEW_RUNS {
        text += &format!(
            "; the budget allowed only {}",
            counted(conclusion.totals.runs, "run")
        );
    }
    text
}

fn ran(conclusion: &Conclusion, what: &str) -> String {
    let runs = conclusion.totals.runs;
    let mut text = match conclusion.runs_per_seed {
        0 | 1 => counted(runs, "seed"),
        each => format!(
            "{} of {}",
            counted(runs, "run"),
            counted(runs.div_ceil(each), "seed")
        ),
    };
    if !conclusion.elapsed.is_zero() {
        text += &format!(" in {:.1} s", conclusion.elapsed.as_secs_f64());
    }
    if let Some(bugs) = conclusion
        .subjects
        .first()
        .and_then(|subject| planted(&subject.bugs))
    {
        text += &format!(" with {bugs}");
    }
    format!("{text}: {what}")
}

/// Counts the operations. Those that runs have `shared` with an earlier one count once.
fn covered(totals: &Totals, shared: u64) -> String {
    let (all, ok) = (totals.operations.total(), totals.operations.ok);
    // Some of the shared ones were not sent either.
    let shared = shared * all / (all + totals.operations.unsent).max(1);
    let operations = counted(all.saturating_sub(shared), "operation");
    // The outcomes of the shared operations are not counted separately.
    let mut text = match shared {
        0 => format!("{operations} ({} ok)", grouped(ok)),
        _ => format!("{operations} (about {}% ok)", 100 * ok / all.max(1)),
    };

    if let Some(messages) = statistics::messages_per_operation(totals) {
        text += &format!(", {messages}");
    }
    text
}

fn checked_properties(conclusion: &Conclusion) -> Vec<Checked> {
    let properties = conclusion
        .subjects
        .first()
        .map_or(&[][..], |subject| subject.properties);
    let of_events = conclusion
        .totals
        .evidence
        .events
        .iter()
        .flat_map(|it| it.rules());
    let of_events = of_events
        .map(|(rule, _)| &rule.property)
        .filter(|info| properties.iter().all(|it| it.id != info.id));
    let exercised = properties
        .iter()
        .chain(of_events)
        .filter(|info| conclusion.totals.has_exercised(info.id));
    exercised.map(|info| Checked::of(info)).collect()
}
