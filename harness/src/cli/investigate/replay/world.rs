//! Repeats a run of an audit in virtual time.

use std::path::{Path, PathBuf};

use tribunal_audit::timeline;
use tribunal_audit::world::{self, JudgedRun, Likeness};
use tribunal_checkers::Answer;
use tribunal_engine::investigate::finding::fingerprint;
use tribunal_engine::investigate::regression::{FailureKind, file};
use tribunal_engine::judge::RunResult;
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::run::events::Timeline;
use tribunal_engine::util::command;
use tribunal_engine::util::quantity::counted;
use tribunal_report::directory::{kept, link_latest};
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::explanation::Explanation;
use tribunal_report::progress::Progress;
use tribunal_report::progress::note;
use tribunal_report::{Fact, Report};
use tribunal_session::files::keepable::{Keepable, REPLAYED};
use tribunal_session::files::{REGRESSION_FILE, WORLD_FILE, subfolders};
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::publish::Publisher;

use super::nearby::Rerun;
use super::{Args, Comparison, of_verdict};
use crate::cli::Resolved;
use crate::cli::files::recording::before_shrinking;

const REPEATING: &str = "repeating the run";

/// The most changed files that a note names.
const CHANGES_SHOWN: usize = 5;

/// The name of the reports on audits that were repeated.
const AUDIT: &str = "replay-audit";

/// Returns the report on the run of a world, and stores its failure. `folder` has the world's recipe, and `source`
/// is the run that was replayed.
fn of_world<'a>(
    publisher: &mut Publisher<'_>,
    judged: &'a JudgedRun,
    accepted: &[Topic],
    timeline: Option<&'a Timeline>,
    (source, folder): (&Path, &Path),
) -> Report<'a> {
    let (name, outcomes) = (AUDIT.to_owned(), &judged.run.outcomes);
    let mut kept_in = publisher.path().map(Path::to_owned);
    let mut report = if outcomes.verdict.answer() == Answer::Invalid {
        let mut failure = if before_shrinking(folder) == folder {
            Explanation::of(&outcomes.history, &outcomes.verdict, None)
        } else {
            Explanation::of_shrunk(&outcomes.history, &outcomes.verdict)
        };
        if let Some(timeline) = timeline {
            let script = file::read_script(&folder.join(REGRESSION_FILE));
            failure.add_timeline(timeline, script.map(|it| it.operations.len()));
        }
        failure.server_faults = tribunal_audit::server::server_faults();
        failure.compare_with(&judged.run.evidence);
        failure.id = fingerprint(&name, &outcomes.violated);
        failure
            .links
            .push(Fact::new("reproduce", command::of_trace(folder)));
        kept_in = publisher.add_failure(&failure);
        if let Some(stored) = &kept_in {
            let entry = Keepable::read(source).or_else(|| Keepable::read(&source.join(REPLAYED)));
            if let Some(entry) = entry {
                kept(entry.write(&stored.join(REPLAYED)));
            }
            if source != folder {
                failure.context.extend(compared(source, outcomes));
                let path = command::quoted(&stored.to_string_lossy());
                failure.links.push(Fact::new(
                    "keep",
                    format!("{} keep {path}", command::program()),
                ));
            }
        }
        publisher.write_failure(&mut failure, Some(&outcomes.history), None);
        Report::of_failure(name, failure)
    } else {
        let decision = judged.decide(accepted);
        let mut report = of_verdict(name, &outcomes.verdict, &decision);
        report.add_effects(&decision, &judged.run.evidence, false);
        report
    };
    report.add_hints(&judged.run.evidence.error_lines);
    if let Some(copy) = kept_in.map(|kept_in| kept_in.join(WORLD_FILE)) {
        kept(
            tribunal_histories::file::copy(&folder.join(WORLD_FILE), &copy)
                .map_err(Failure::cannot("write", &copy)),
        );
    }
    report
}

/// Says whether a run has the same failure as the one that is stored in a folder.
fn compared(folder: &Path, run: &RunResult) -> Option<String> {
    let recorded = file::read(&folder.join(REGRESSION_FILE))
        .ok()?
        .pop()?
        .symptom;
    Some(if recorded.matches(&FailureKind::of_run(run)?) {
        "the same symptom as before".to_owned()
    } else {
        format!("another failure (before: {recorded})")
    })
}

/// Repeats a run of an audit in virtual time with other parameters, and keeps its logs.
pub(super) fn replay_changed(
    args: &Args,
    resolved: &Resolved,
    folder: PathBuf,
) -> anyhow::Result<Exit> {
    interrupt::listen()?;
    let mut publisher =
        Publisher::begin(&args.report, AUDIT, resolved, std::slice::from_ref(&folder));
    let why = "--set needs a run folder for the new logs; choose a writable one with `--out-dir`";
    let parent = publisher.path().ok_or(Failure::io(why))?.join("nodes");
    let variant = Progress::during(REPEATING, args.report.quiet, || {
        world::replay_with(&folder, &args.plan.set, &parent, &interrupted)
    });
    let variant = variant.map_err(|error| {
        if interrupted() {
            interrupt::failure()
        } else {
            error
        }
    })?;

    let history = &variant.judged.run.outcomes.history;
    let events = counted(history.len() as u64, "event");
    let likeness = match variant.likeness {
        Likeness::Same => format!("identical history: {events}, at the same times"),
        Likeness::Unknown => format!("one run of the changed programs: {events}"),
        Likeness::Shifted => format!("the same history, but at other times: {events}"),
        Likeness::DiffersFrom(event) => {
            let time = history.records().nth(event).and_then(|event| event.time_ns);
            let when = time.map(|ns| format!(" ({:.6}s)", ns as f64 / 1e9));
            format!(
                "another run: its history differs from the recorded one from event {}{} on",
                event + 1,
                when.unwrap_or_default()
            )
        }
    };

    let timeline = timeline::read(&variant.folder).ok();
    let mut report = of_world(
        &mut publisher,
        &variant.judged,
        &args.accept_untested,
        timeline.as_ref(),
        (&folder, &variant.folder),
    );
    // If the latest run has no failure, `keep` and `shrink` should find this one.
    let latest = args.report.out.join("latest");
    if let Some(run) = publisher.path()
        && !report.failures.is_empty()
        && subfolders(&latest.join("failures")).is_empty()
    {
        link_latest(&args.report.out, run);
    }

    report.add_fact("replay", likeness);
    report.add_link("logs", variant.folder.display());
    let quoted = command::quoted(&variant.folder.display().to_string());
    report.add_link("timeline", format!("{} logs {quoted}", command::program()));
    let exit = unless_interrupted(report.status);
    Ok(publisher.finish(report, exit))
}

/// Describes the call at which a replay first differs from the recorded run.
fn first_difference(again: &world::Replay) -> Option<String> {
    let (first, node) = again.difference.as_ref()?;
    let path = first.path.as_ref().map(|path| format!(" of {path:?}"));
    let node = node.map(|node| format!(" of {node}"));
    Some(format!(
        "first in `{}`{} by {} (process {}{}), after {:.6} virtual seconds",
        first.call,
        path.unwrap_or_default(),
        first.program,
        first.process,
        node.unwrap_or_default(),
        first.time.as_secs_f64()
    ))
}

/// Repeats a run of an audit in virtual time.
pub(super) fn replay(args: &Args, resolved: &Resolved, folder: PathBuf) -> anyhow::Result<Exit> {
    interrupt::listen()?;
    let again = Progress::during(REPEATING, args.report.quiet, || {
        world::replay(&folder, &interrupted)
    })?;
    let is_failure = folder.join(REGRESSION_FILE).is_file();
    let has_changed = again.has_changed_files || is_failure && !again.changes.is_empty();
    if again.is_identical == Some(false) && has_changed && !interrupted() {
        let (shown, more) = again
            .changes
            .split_at(again.changes.len().min(CHANGES_SHOWN));
        let mut list = shown.join(", ");
        if !more.is_empty() {
            list += &format!(" and {} more", more.len());
        }
        note(&format!("note: changed since the run: {list}"));
        if is_failure {
            return Rerun { args, resolved }.world(&folder);
        }
        return replay_changed(args, resolved, folder);
    }

    let mut publisher =
        Publisher::begin(&args.report, AUDIT, resolved, std::slice::from_ref(&folder));
    let timeline = match (
        again.is_identical,
        again.judged.run.outcomes.verdict.answer(),
    ) {
        // An audit that was interrupted has not built the timeline of its failure.
        (Some(true), Answer::Invalid) => Progress::during(REPEATING, args.report.quiet, || {
            world::timeline(&folder, &interrupted).ok()
        }),
        (Some(true), _) => timeline::read(&folder).ok(),
        _ => None,
    };
    let mut report = of_world(
        &mut publisher,
        &again.judged,
        &args.accept_untested,
        timeline.as_ref(),
        (&folder, &folder),
    );

    let calls = counted(again.calls, "system call");
    let comparison = match again.is_identical {
        _ if interrupted() => {
            Comparison::Same(Fact::new("replay", format!("stopped after {calls}")))
        }
        Some(true) => Comparison::Same(Fact::new("replay", format!("identical: {calls}"))),
        None => Comparison::Same(Fact::new(
            "replay",
            format!("{calls}; the recorded run was stopped before its end"),
        )),
        Some(false) => Comparison::Different {
            headline: "the replay differs from the recorded run".to_owned(),
            detail: first_difference(&again)
                .unwrap_or_else(|| format!("{calls} with another digest")),
        },
    };
    comparison.add_to(&mut report);
    report.facts.extend(
        again
            .changes
            .iter()
            .map(|change| Fact::new("changed", change)),
    );

    let exit = unless_interrupted(report.status);
    Ok(publisher.finish(report, exit))
}
