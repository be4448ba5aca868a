//! Chooses the command that a report without a failure suggests next.

use tribunal_checkers::Answer;
use tribunal_engine::conclude::{Conclusion, Doubt};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::workload::ANY;
use tribunal_engine::search::guide::Searched;
use tribunal_engine::search::sweep::Options;
use tribunal_engine::subject::Subject;

use crate::invocation::CommandLine;
use crate::options::SeedOptions;

const TIME_LIMIT: &str = "time-limit";
const MAX_EVENTS: &str = "max-events";

/// The factor by which runs that were too short for their faults are lengthened.
const LONGER: f64 = 4.0;

/// Returns whether more or longer runs can help. They cannot if no run got a verdict, or if the cluster is too small for
/// its faults.
pub(super) fn can_help(
    command: &CommandLine,
    subject: &dyn Subject,
    conclusion: &Conclusion,
) -> bool {
    let totals = &conclusion.totals;
    let is_broken =
        totals.valid == 0 && !totals.undecided.is_empty() && command.value(MAX_EVENTS).is_none();
    let is_too_small =
        conclusion.answer() != Answer::Valid && !subject.describe().impossible_faults().is_empty();
    !is_broken && !is_too_small
}

/// Returns the command without the limits that have ended its runs too early, or with higher ones.
pub(super) fn with_longer_runs(
    command: &CommandLine,
    searched: Option<&Searched>,
    conclusion: &Conclusion,
) -> CommandLine {
    let mut command = command.clone();
    let seconds = command
        .value(TIME_LIMIT)
        .and_then(|it| it.parse::<f64>().ok());
    let is_too_short = conclusion.decision.doubts().iter().any(|doubt| {
        matches!(doubt, Doubt::Unmet(unmet)
            if matches!(unmet.obligation(), Obligation::Fault { .. } | Obligation::Progress { .. } | Obligation::Node { .. }))
    });

    let is_undecided = |doubt: &Doubt| matches!(doubt, Doubt::Undecided { .. });
    if conclusion.decision.doubts().iter().any(is_undecided) {
        command.remove(MAX_EVENTS);
    }

    if searched.is_some_and(|it| it.faults.is_limited && it.faults.untried_timer().is_some()) {
        command.remove(TIME_LIMIT);
    } else if let Some(seconds) = seconds.filter(|_| is_too_short) {
        command.remove(TIME_LIMIT);
        command.push(TIME_LIMIT, Some((LONGER * seconds).to_string()));
    }
    command
}

/// Returns the flags that continue a sweep without failures. A search gets ten times as long.
pub(super) fn next_flags(
    subjects: &[&dyn Subject],
    (seeds, options): (&SeedOptions, &Options),
    searched: Option<&Searched>,
    conclusion: &Conclusion,
) -> Vec<(&'static str, String)> {
    if let Some(searched) = searched {
        // The usual work takes about a minute. The report on it does not depend on the load.
        let minutes = match options.work {
            Some(_) => 10,
            None => (conclusion.elapsed.as_secs() / 6)
                .max(1)
                .next_multiple_of(10),
        };
        let limit = match seeds.runs {
            Some(runs) => ("runs", runs.saturating_mul(10).to_string()),
            None => ("budget", format!("{minutes}m")),
        };
        return vec![("seeds", format!("{}..", searched.corpus.next_seed)), limit];
    }

    // Given seeds would otherwise run only the usual workload.
    let sampled = subjects.iter().filter(|it| it.describe().is_sampled());
    let mut flags = Vec::new();
    if 2 * sampled.count() > subjects.len() {
        flags.push(("workload", ANY.to_owned()));
    }
    flags.push(("seeds", next_seeds(options, conclusion)));
    flags
}

/// Returns the seeds to run next: those that an incomplete sweep did not reach, or else ten times as many new ones.
fn next_seeds(options: &Options, conclusion: &Conclusion) -> String {
    let range = &options.seeds;
    let reached = range
        .start
        .saturating_add(conclusion.totals.runs / conclusion.runs_per_seed.max(1));
    if range.end != u64::MAX && reached < range.end {
        // Runs end in any order, so the last few seeds before an interrupt may not have finished.
        let first = reached.saturating_sub(options.jobs as u64).max(range.start);
        return format!("{first}..{}", range.end);
    }

    let end = range.end.min(reached);
    match end.saturating_sub(range.start) {
        0 | 1 => "0..20".to_owned(),
        _ => format!("{end}..{}", end.saturating_mul(10)),
    }
}
