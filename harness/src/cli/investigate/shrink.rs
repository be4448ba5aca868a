//! `tribunal shrink`: makes a failing run as small as possible.

use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use serde_json::json;
use tribunal_audit::world::recorded_audit;
use tribunal_checkers::Limits;
use tribunal_engine::investigate::Effort;
use tribunal_engine::investigate::regression::file;
use tribunal_engine::subject::shrinking::Budget;
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::machine::memory_or_auto;
use tribunal_engine::util::parse::seconds;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_engine::util::{command, log};
use tribunal_explore::near;
use tribunal_explore::traces::{Replay, in_scratch_folder, is_audit, protocol_of, read_trace};
use tribunal_histories::Trace;
use tribunal_maelstrom as maelstrom;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::folder::write_trace;
use tribunal_report::progress::note;
use tribunal_report::{Fact, Report};
use tribunal_session::files::{REGRESSION_FILE, outputs};
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::values::{OnOff, job_count};
use tribunal_session::options::{LIMITS, ReportOptions};
use tribunal_session::publish::{Publisher, show};
use tribunal_simulator::explore::Watcher;
use tribunal_simulator::nearest::shorten;
use tribunal_simulator::shrink::{Shrunk, shrink};

use crate::cli::Resolved;
use crate::cli::files::recording::{Recording, before_shrinking};
use crate::cli::judge::check;
use crate::cli::plan::help::{Help, WithHelp};
use crate::cli::run::job::Job;

const HELP: Help = Help {
    examples: &[
        ("tribunal shrink", "the first failure of the latest run"),
        (
            "tribunal shrink trace.full.jsonl -o small.jsonl --budget 5m",
            "try for longer",
        ),
        (
            "tribunal shrink trace.full.jsonl --search off",
            "only remove steps",
        ),
    ],
    common: &["output", "search", "budget", "quiet", "verbose"],
    notes: "Steps are removed as long as the rest still fails in the same way. Then similar runs are searched for a \
            shorter one, as by `tribunal explore --near`. For an audit in virtual time, the failing seed runs again with \
            fewer and fewer operations and faults. A checked history is checked again, which gives a minimal \
            counterexample.\n\n\
            Without --expect or --fail-on, the exit code is 0 if the failure was shrunk.",
};

/// Make a failing run smaller
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// A run folder, a failure's folder or ID, or a trace [default: the latest run]
    #[arg(value_name = "RUN")]
    trace: Option<PathBuf>,

    /// Write the smaller trace to this file [default: *.small.jsonl beside the trace]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,

    /// Search for shorter traces when no more steps can be removed
    #[arg(long, value_name = "MODE", default_value = "on")]
    search: OnOff,

    /// Start no new attempt after this much wall time, and report the smallest run so far. For an audit in virtual time, the default is a fixed amount of work instead
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = seconds, help_heading = LIMITS)]
    budget: Duration,

    /// For an audit in virtual time, stop after this many runs instead of after the default amount of work
    #[arg(long, value_name = "N", env = "TRIBUNAL_SHRINK_RUNS", help_heading = LIMITS)]
    shrink_runs: Option<usize>,

    /// Number of parallel runs of an audit in virtual time [default: one per core]
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", help_heading = LIMITS)]
    #[arg(value_parser = job_count())]
    jobs: Option<u16>,

    /// Maximum states of each search
    #[arg(long, value_name = "N", default_value = "1000000", help_heading = LIMITS)]
    max_states: usize,

    /// Stop searching when the process uses this much memory. `auto` is 4GiB, but at most 75% of a container's limit
    #[arg(long, value_name = "SIZE", default_value = "auto")]
    #[arg(value_parser = memory_or_auto::<4>, help_heading = LIMITS)]
    max_memory: usize,

    #[command(flatten)]
    report: ReportOptions,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    match Recording::find(args.trace.as_deref(), &args.report.out)? {
        // A value from a variable or a profile is meant for all commands.
        Recording::Trace(_) | Recording::Check(_)
            if resolved.is_typed("jobs") || resolved.is_typed("shrink-runs") =>
        {
            let why = "--jobs and --shrink-runs need an audit in virtual time, and this run is not one; remove them";
            Err(Failure::usage(why).into())
        }
        Recording::Trace(path) => shrink_trace(args, resolved, path),
        Recording::World(folder) => shrink_world(args, resolved, &folder),
        Recording::Check(folder) => shrink_check(args, resolved, &folder),
    }
}

/// Returns whether the user said which verdict is a success.
fn has_expectation(args: &Args, resolved: &Resolved) -> bool {
    args.report.expect.is_some() || resolved.is_typed("fail-on")
}

/// Returns the exit code after a failure was shrunk. That is a success unless the user says otherwise.
fn exit_code(args: &Args, resolved: &Resolved) -> Exit {
    unless_interrupted(if has_expectation(args, resolved) {
        args.report.exit_code(Exit::Invalid)
    } else {
        Exit::Valid
    })
}

fn shrink_trace(args: &Args, resolved: &Resolved, path: PathBuf) -> anyhow::Result<Exit> {
    let trace = read_trace(&path)?;
    Replay::of(&trace)?.require_failure(&path)?;
    interrupt::listen()?;
    let output = args
        .output
        .clone()
        .unwrap_or_else(|| path.with_extension("small.jsonl"));
    outputs::check(&output, outputs::TRACE, [&*path])?;
    let _span = trace.header.seed.map(log::enter_run);
    let name = format!("shrink-{}", trace.header.protocol);
    let mut publisher = Publisher::begin(&args.report, &name, resolved, &[path]);

    let shrunk = smallest(args, &trace)?;
    write_trace(&output, &shrunk.trace)?;
    let replay = Replay::of(&shrunk.trace)?;
    let mut failure = replay.explain();
    failure.links.push(Fact::new("trace", output.display()));
    failure
        .links
        .push(Fact::new("reproduce", command::of_trace(&output)));
    publisher.store_trace(&mut failure, &shrunk.trace);

    let mut report = Report::of_failure(name, failure);
    let (to, attempts) = (
        counted(shrunk.to as u64, "step"),
        counted(shrunk.tried as u64, "attempt"),
    );
    let end = if shrunk.minimal {
        "no step can be removed"
    } else {
        "stopped early (--budget)"
    };
    let from = grouped(shrunk.from as u64);
    report.add_fact("shrunk", format!("{from} → {to} in {attempts}; {end}"));
    if args.search == OnOff::On && !is_audit(&trace) {
        near::describe_searches(&shrunk, &mut report);
    }

    let mut json = near::json(&shrunk);
    json["trace"] = json!(output.to_string_lossy());
    publisher.json = Some(vec![json.to_string()]);
    let exit = exit_code(args, resolved);
    publisher.store(&mut report, exit);
    show(&args.report, &report);
    Ok(exit)
}

fn smallest(args: &Args, trace: &Trace) -> Result<Shrunk, Failure> {
    let deadline = Deadline::in_time(args.budget);
    let stop = || interrupted() || deadline.is_over();
    // Similar runs of an audited program cannot be searched, because its state cannot be copied.
    if is_audit(trace) {
        return in_scratch_folder(|folder| maelstrom::shrink(trace, folder, Budget::until(&stop)));
    }

    let (protocol, limits) = (protocol_of(trace)?, Limits::default());
    if args.search == OnOff::Off {
        return shrink(protocol, trace, limits, &stop).map_err(Failure::usage);
    }
    let mut watcher = Watcher::new(args.report.quiet, args.budget, args.max_memory);
    let mut watch = |progress: &_| watcher.look(progress);
    let shrunk = shorten(
        protocol,
        trace,
        limits,
        Some(args.max_states),
        &stop,
        &mut watch,
    );
    watcher.finish();
    shrunk.map_err(Failure::usage)
}

/// Checks a history again. The checker itself reduces a violation to a minimal set of operations.
fn shrink_check(args: &Args, resolved: &Resolved, folder: &Path) -> anyhow::Result<Exit> {
    let wrong = |why: &str| Failure::usage(format!("{}: {why}", folder.display()));
    if args.output.is_some() {
        return Err(
            wrong("a checked history has no trace; remove --output, or use --out-dir").into(),
        );
    }

    match check::repeat(folder, &args.report, resolved)? {
        exit if has_expectation(args, resolved) => Ok(exit),
        Exit::Invalid => Ok(Exit::Valid),
        Exit::Valid | Exit::Unknown => {
            Err(wrong("this history has no known violation, so there is nothing to shrink").into())
        }
        exit => Ok(exit),
    }
}

/// Shrinks a run in virtual time. Its audit runs the seed again, and prints the report.
fn shrink_world(args: &Args, resolved: &Resolved, folder: &Path) -> anyhow::Result<Exit> {
    let wrong = |why: &str| Failure::usage(format!("{}: {why}", folder.display()));
    if args.output.is_some() {
        return Err(
            wrong("a run in virtual time has no trace; remove --output, or use --out-dir").into(),
        );
    }

    let entry = absolute(folder.join(REGRESSION_FILE))?;
    let is_shrunk = before_shrinking(folder) != folder;
    if is_shrunk && !args.report.quiet {
        note(if file::read_script(&entry).is_some() {
            "note: continuing from the shrunk run, or from the whole run if only that still fails"
        } else {
            "note: the script of the shrunk run cannot be read, so shrinking starts from the whole run"
        });
    }

    let recorded = recorded_audit(folder)?;
    let seed = recorded.seed;
    let workload = recorded.run.plan;
    let environment = recorded.environment.clone();
    let missing = Vec::from_iter(environment.iter().flat_map(|it| it.missing()));
    let (mut job, process) = Job::of_world(recorded, resolved)?;
    job.environment = environment;
    job.seeds.seed = Some(seed);
    job.workload = Some(workload);
    job.verdict.shrink = Some(Effort::On);
    let has_budget = !resolved.is_default("budget");
    job.verdict.shrink_budget = has_budget.then_some(args.budget);
    job.verdict.shrink_runs = args.shrink_runs;
    job.parallel_runs = args.jobs;
    job.verdict.regressions.file = None;
    job.verdict.regressions.shrunk = is_shrunk.then_some(entry);
    job.report_to(&args.report)?;
    job.verdict.report.expect = None;

    match job.run_in(process)? {
        Exit::Invalid => Ok(exit_code(args, resolved)),
        _ if interrupted() => Ok(Exit::Interrupted),
        Exit::Valid | Exit::Unknown if !missing.is_empty() => Err(wrong(&format!(
            "seed {seed} does not fail here; set these variables as they were, since values that may be secrets are not recorded: {}",
            missing.join(", ")
        ))
        .into()),
        Exit::Valid | Exit::Unknown => Err(wrong(&format!(
            "seed {seed} does not fail, so there is nothing to shrink"
        ))
        .into()),
        // The audit has printed its own error.
        Exit::Usage => Ok(Exit::Usage),
        exit => {
            let why = format!("the audit could not run again (exit code {})", exit.code());
            Err(Failure::unavailable(why).into())
        }
    }
}
