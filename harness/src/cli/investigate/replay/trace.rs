//! Repeats the steps of a trace, and compares them with the recording or with another runtime.

use std::path::PathBuf;

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::conclude::{Doubt, Findings};
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::subject::Subject;
use tribunal_engine::util::command;
use tribunal_engine::util::quantity::counted;
use tribunal_explore::traces::{Replay, is_audit, protocol_of, scenario_lesson};
use tribunal_histories::Trace;
use tribunal_live::cross_replay::{CrossError, ReplayBackend, cross_replay};
use tribunal_report::directory::{kept, new_directory};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::explanation::is_doubtful;
use tribunal_report::folder::write_trace;
use tribunal_report::{Fact, Report, sentences, table};
use tribunal_session::files::{TRACE_FILE, outputs};
use tribunal_session::publish::Publisher;
use tribunal_simulator::omissions::LIVENESS_NOT_REPLAYED;
use tribunal_simulator::options::{Runtime, SimulationOptions};

use super::{Args, Comparison, of_verdict};
use crate::cli::Resolved;
use crate::cli::plan::command_line;
use crate::cli::run::simulate;

/// The origin of a trace.
pub(super) enum Source {
    File(PathBuf),
    /// The run of a seed, with its verdict.
    Seed(Box<Verdict>),
}

/// Returns the trace of a seed's run, and the run's verdict.
pub(super) fn run_seed(plan: &SimulationOptions, seed: u64) -> anyhow::Result<(Trace, Verdict)> {
    let plans = simulate::plans(plan)?;
    let [plan] = &*plans else {
        return Err(Failure::usage("a seed is replayed with one workload; name only one").into());
    };
    let outcomes = plan.run(seed, true, &|| false);
    let missing = || anyhow::anyhow!("a recorded run has no trace");
    Ok((outcomes.trace.ok_or_else(missing)?, outcomes.verdict))
}

/// Replays the steps of a trace.
pub(super) fn replay(
    args: &Args,
    resolved: &Resolved,
    trace: &Trace,
    source: Source,
) -> anyhow::Result<Exit> {
    let mut replay = Replay::of(trace)?;
    let mut comparison = None;
    let inputs = match source {
        Source::File(path) => {
            comparison = other_backend(args, resolved, trace)
                .map(|backend| compare(trace, &backend))
                .transpose()?;
            vec![path]
        }
        // Steps have no times, so only the run of the seed itself can show a violation of liveness.
        Source::Seed(verdict) if trace.end.violated == LIVENESS => {
            replay.run.verdict = *verdict;
            Vec::new()
        }
        Source::Seed(_) => Vec::new(),
    };

    let name = format!("replay-{}", trace.header.protocol);
    let mut publisher = Publisher::begin(&args.report, &name, resolved, &inputs);
    let mut rows = table::of_story(&replay.story);
    rows.truncate(args.until.map_or(usize::MAX, |last| last.saturating_add(1)));

    let verdict = &replay.run.verdict;
    let mut report = if verdict.answer() == Answer::Invalid && !is_doubtful(trace) {
        let mut failure = replay.explain();
        let reproduce = inputs
            .first()
            .map_or_else(command_line::typed, |path| command::of_trace(path));
        failure.links.push(Fact::new("reproduce", reproduce));
        failure.more_links.extend(
            trace
                .header
                .command
                .iter()
                .map(|command| Fact::new("recorded by", command)),
        );
        publisher.store_trace(&mut failure, trace);
        failure.table = rows;
        Report::of_failure(name, failure)
    } else {
        if let Some(folder) = publisher.path() {
            kept(write_trace(&folder.join(TRACE_FILE), trace));
        }
        let mut report = without_failure(name, &replay, &args.accept_untested);
        if args.report.verbose {
            report.table = rows;
        }
        if let Some(lesson) = inputs.first().and_then(|path| scenario_lesson(path)) {
            report.facts.push(Fact::new("shows", lesson));
        }
        report
    };

    if replay.difference.is_some() {
        let commands = trace.header.command.iter();
        report
            .links
            .extend(commands.map(|command| Fact::new("after a fix", command)));
    }
    if let Some(page) = &args.html
        && outputs::defer_error(replay.draw(page)).is_some()
    {
        report.add_link("page", page.display());
    }
    for comparison in [Some(compare_with_recording(&replay)), comparison]
        .into_iter()
        .flatten()
    {
        comparison.add_to(&mut report);
    }
    let exit = report.status.into();
    Ok(publisher.finish(report, exit))
}

/// Returns the report on steps that prove no bug.
fn without_failure<'a>(name: String, replay: &Replay<'_>, accepted: &[Topic]) -> Report<'a> {
    let (trace, verdict) = (replay.trace, &replay.run.verdict);
    if verdict.answer() == Answer::Invalid {
        let why = format!(
            "this counterexample depends on clocks, and may be no bug; test the program with `tribunal audit maelstrom`\n{}",
            replay.explain().headline()
        );
        let decision = Findings::of_checks(0)
            .doubting([Doubt::Incomplete(why)])
            .decide(&[]);
        return Report::of_decision(name, &decision, "");
    }

    let needs_time = trace.end.violated == LIVENESS && !is_audit(trace);
    let mut doubts = Vec::new();
    if needs_time {
        doubts.push(
            LIVENESS_NOT_REPLAYED
                .with("the recorded run violated liveness, which only its seed can show, because steps have no times")
                .into(),
        );
    } else if trace.end.verdict == Answer::Unknown.name() && verdict.answer() == Answer::Valid {
        let why = "the steps show no violation, but the recorded run had no verdict";
        doubts.push(Doubt::Incomplete(why.to_owned()));
    }

    let mut report = of_verdict(
        name,
        verdict,
        &Findings::of_verdict(verdict)
            .doubting(doubts)
            .decide(accepted),
    );
    if report.status.answer() == Answer::Valid && !is_audit(trace) {
        let checked = verdict.parts.iter().map(sentences::headline);
        report.headline = Vec::from_iter(checked).join("; ");
    }

    if needs_time {
        report
            .notes
            .push(format!("At the last step: {}", replay.explain().headline()));
        report.links.extend(
            trace
                .header
                .command
                .iter()
                .map(|command| Fact::new("reproduce", command)),
        );
    }
    report
}

fn compare_with_recording(replay: &Replay<'_>) -> Comparison {
    let (end, digest) = (&replay.trace.end, replay.run.digest);
    let steps = counted(end.steps as u64, "step");
    if let Some(difference) = &replay.difference {
        Comparison::Different {
            headline: "the program behaved differently with the same messages in the same order; if you have changed it, repeat the search"
                .to_owned(),
            detail: difference.clone(),
        }
    } else if replay.run.faithful {
        Comparison::Same(Fact::new(
            "replay",
            format!("identical: {steps}, digest {digest}"),
        ))
    } else {
        Comparison::Different {
            headline: "the replay differs from the recorded run".to_owned(),
            detail: format!("{steps} with digest {digest}; the trace has {}", end.digest),
        }
    }
}

/// Returns the second cluster that should take the steps, if there is one. Only the command line can ask for it, because
/// the environment and profiles choose the runtime for seeds.
fn other_backend(args: &Args, resolved: &Resolved, trace: &Trace) -> Option<ReplayBackend> {
    match args.plan.runtime {
        _ if !resolved.is_typed("runtime") || is_audit(trace) => None,
        Runtime::Plain => None,
        Runtime::Madsim => Some(ReplayBackend::Madsim),
        Runtime::Live => Some(ReplayBackend::Live(new_directory(
            &args.report.out,
            "replay-processes",
        )?)),
    }
}

/// Takes the steps with another backend too.
fn compare(trace: &Trace, backend: &ReplayBackend) -> Result<Comparison, Failure> {
    let agreed =
        cross_replay(protocol_of(trace)?, trace, backend).map_err(|error| match error {
            CrossError::Replay(_) | CrossError::Impossible { .. } => Failure::usage(error),
            _ => Failure::unavailable(error),
        })?;
    let name = if matches!(backend, ReplayBackend::Live(_)) {
        "real processes"
    } else {
        "madsim"
    };
    if let Some(parting) = &agreed.parting {
        let headline = format!("the run on {name} differs from the replay");
        return Ok(Comparison::Different {
            headline,
            detail: parting.to_string(),
        });
    }

    // The files of the processes are evidence only if there was a difference.
    if let ReplayBackend::Live(directory) = backend {
        std::fs::remove_dir_all(directory).map_err(Failure::cannot("remove", directory))?;
    }
    let counts = [
        (Some(agreed.steps), "step"),
        (Some(agreed.views), "node state"),
        (Some(agreed.events), "client event"),
        (agreed.disks, "log file"),
    ];
    let counts = counts
        .into_iter()
        .filter_map(|(count, noun)| Some(counted(count? as u64, noun)));
    let counts: Vec<_> = counts.collect();
    Ok(Comparison::Same(Fact::new(
        name,
        format!("identical: {}", counts.join(", ")),
    )))
}
