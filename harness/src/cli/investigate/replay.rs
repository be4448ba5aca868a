//! `tribunal replay`: repeats a recorded run, and checks that it gives the same result.

mod inspect;
mod nearby;
mod secrets;
mod trace;
mod world;

use std::path::PathBuf;

use tribunal_audit::world::changed_parameters;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::conclude::Decision;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::util::parse::seed;
use tribunal_explore::traces::read_trace;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_report::{Fact, NEXT, NOT_TRIED, Report, sentences};
use tribunal_session::options::{ReportOptions, WORKLOAD};
use tribunal_simulator::options::SimulationOptions;

use self::inspect::InspectArgs;
use self::nearby::Rerun;
pub(in crate::cli) use self::secrets::learn_secrets;
use self::trace::{Source, run_seed};
use crate::cli::Resolved;
use crate::cli::files::recording::{Recording, before_shrinking, regression_file};
use crate::cli::judge::check;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal replay", "the first failure of the latest run"),
        (
            "tribunal replay --at 'became leader' --debug n2",
            "attach gdb to n2 at that log line",
        ),
        (
            "tribunal replay --at 2.5s --node n2 --exec 'ls -l'",
            "look at its files at that time",
        ),
        (
            "tribunal replay --set log=debug",
            "the same run, with more logging",
        ),
        (
            "tribunal replay trace.jsonl -v --until 40",
            "list the first 40 steps",
        ),
        (
            "tribunal replay S-R6 --html steps.html",
            "a scenario (see `tribunal list scenarios`)",
        ),
        (
            "tribunal replay --seed 0x5f3a -w kv -v",
            "the steps of a simulated seed",
        ),
        (
            "tribunal replay trace.jsonl --runtime live",
            "compare with real processes",
        ),
    ],
    common: &[
        "seed", "until", "html", "runtime", "set", "at", "debug", "core", "exec", "quiet",
        "verbose",
    ],
    notes: "A run folder stands for its first failure. An audit in virtual time is repeated as a whole, and the history \
            of a `check` is checked again. Runs in real time cannot be replayed.\n\n\
            If the programs of an audit have changed, its faults are aimed at the same calls, and runs near it are tried.\n\n\
            With `--runtime madsim` or `--runtime live`, a second cluster takes the same steps. Its nodes must have the \
            same states, send the same messages and give the same replies, and the log files of real processes must \
            match the simulated disks. Real processes cannot lose writes out of order, tear a write, replace a disk or \
            start with data on disk, so such traces are rejected with exit code 64.",
};

const SET: &str = "Override a parameter of the subject file; with --seed, a field of the protocol's configuration";

/// Hides a flag that applies only with `--seed`. The help of `simulate` describes it.
fn hide_simulation_flag(arg: clap::Arg) -> clap::Arg {
    let is_common = arg.get_long().is_some_and(|it| HELP.common.contains(&it));
    if arg.get_help_heading() == Some(WORKLOAD) && !is_common {
        arg.hide(true)
    } else {
        arg
    }
}

/// Repeat a recorded run, or stop it at a moment to debug a node
#[derive(Debug, clap::Args)]
#[command(mut_arg("set", |arg| arg.value_name("NAME=VALUE").long_help(None).help(SET)))]
#[command(mut_args = hide_simulation_flag, with_help = HELP)]
pub(crate) struct Args {
    /// A run folder, a failure's folder or ID, a regression file, a trace or a scenario [default: the latest run]
    #[arg(value_name = "RUN", conflicts_with_all = ["seed", "guided_seed"])]
    trace: Option<PathBuf>,

    /// Replay this seed instead, with the flags of `tribunal simulate`
    #[arg(long, value_name = "S", value_parser = seed)]
    seed: Option<u64>,

    /// With -v, list the steps only up to this one
    #[arg(long, value_name = "N", requires = "verbose")]
    until: Option<usize>,

    /// Write an HTML page with all messages, the states of the nodes, and the clients' history
    #[arg(long, value_name = "PAGE")]
    html: Option<PathBuf>,

    /// Replay an audit as it was before shrinking
    #[arg(long, conflicts_with_all = ["seed", "guided_seed"])]
    original: bool,

    /// Number of runs near the failure, if its program has changed [default: 36]
    #[arg(long, value_name = "N", env = "TRIBUNAL_NEARBY_RUNS", value_parser = clap::value_parser!(u16).range(1..))]
    nearby_runs: Option<u16>,

    /// Pass even if the run did not exercise these (comma-separated): nodes, operations, faults, leaders
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    #[arg(env = "TRIBUNAL_ACCEPT_UNTESTED")]
    accept_untested: Vec<Topic>,

    #[command(flatten)]
    plan: SimulationOptions,

    #[command(flatten)]
    inspect: InspectArgs,

    #[command(flatten)]
    report: ReportOptions,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    if let Some(seed) = args.seed.or(args.plan.guided_seed) {
        let (trace, verdict) = run_seed(&args.plan, seed)?;
        return trace::replay(args, resolved, &trace, Source::Seed(Box::new(verdict)));
    }

    if let Some(file) = args.trace.as_deref().and_then(regression_file) {
        return Rerun { args, resolved }.file(&file);
    }

    // A value from a profile is meant for simulations.
    let parameters = if resolved.is_typed("set") {
        &args.plan.set[..]
    } else {
        &[]
    };
    let recording = chosen_recording(args)?;
    let parameters = &match &recording {
        Recording::World(folder) if !parameters.is_empty() => {
            changed_parameters(folder, parameters)?
        }
        _ => parameters.to_vec(),
    };
    if !parameters.is_empty() && !matches!(recording, Recording::World(_)) {
        note(
            "warning: `--set` has no effect on this recording; it needs an audit in virtual time, or `--seed`",
        );
    }
    match recording {
        Recording::Trace(_) | Recording::Check(_) if args.inspect.is_given() => {
            let why = "--debug, --core and --exec need an audit in virtual time, and this run is not one; \
                       `-v --until N` lists the steps of a trace, and `--html PAGE` draws them";
            Err(Failure::usage(why).into())
        }
        Recording::Trace(path) => {
            let trace = read_trace(&path)?;
            match nearby::entry_if_changed(&trace, &path)
                .filter(|_| args.html.is_none() && args.until.is_none())
            {
                Some(file) => Rerun { args, resolved }.file(&file),
                None => trace::replay(args, resolved, &trace, Source::File(path)),
            }
        }
        _ if args.until.is_some() || args.html.is_some() || resolved.is_typed("runtime") => {
            let why = "--until, --html and --runtime need a trace, and this run has none; its page is index.html";
            Err(Failure::usage(why).into())
        }
        _ if args.inspect.is_given()
            && ["expect", "message-format"]
                .iter()
                .any(|flag| resolved.is_typed(flag)) =>
        {
            let why =
                "--debug, --core and --exec reach no verdict; remove --expect and --message-format";
            Err(Failure::usage(why).into())
        }
        Recording::World(folder) if args.inspect.is_given() => {
            args.inspect.run(&folder, parameters)
        }
        Recording::World(folder) if !parameters.is_empty() => {
            world::replay_changed(args, resolved, folder)
        }
        Recording::World(folder) => world::replay(args, resolved, folder),
        Recording::Check(folder) => check::repeat(&folder, &args.report, resolved),
    }
}

fn chosen_recording(args: &Args) -> anyhow::Result<Recording> {
    let recording = match Recording::find(args.trace.as_deref(), &args.report.out)? {
        Recording::World(folder) if args.original => Recording::World(before_shrinking(&folder)),
        _ if args.original => {
            let why = "--original needs an audit in virtual time; the steps of other failures before shrinking are in \
                       their trace.full.jsonl";
            return Err(Failure::usage(why).into());
        }
        recording => recording,
    };
    Ok(recording)
}

/// Returns the report on a verdict that is not invalid.
fn of_verdict<'a>(name: String, verdict: &Verdict, decision: &Decision) -> Report<'a> {
    let mut report = Report::of_decision(name, decision, sentences::headline(verdict));
    if verdict.answer() == Answer::Unknown && decision.doubts().is_empty() {
        report.notes.extend_from_slice(sentences::reasons(verdict));
    }
    report.offer_to_accept(decision);
    if report.status.answer() == Answer::Valid {
        report.add_fact(
            NOT_TRIED,
            "other timings and faults, because a replay repeats one run",
        );
        report.add_fact(NEXT, "run the test that recorded it, with more seeds");
    }
    report
}

/// The result of comparing a replay with the recording, or with another cluster.
enum Comparison {
    Same(Fact),
    Different { headline: String, detail: String },
}

impl Comparison {
    fn add_to(self, report: &mut Report<'_>) {
        match self {
            Self::Same(fact) => {
                let tested = report.facts.iter().take_while(|it| !it.is_limit());
                report.facts.insert(tested.count(), fact);
            }
            Self::Different { headline, detail } => {
                let result = format!("{}: {}", report.status, report.headline);
                (report.status, report.headline) = (Status::Nondeterministic, headline);
                report
                    .facts
                    .retain(|it| ![NOT_TRIED, NEXT].contains(&it.label));
                report.add_fact("difference", detail);
                report.add_fact("result", result);
            }
        }
    }
}
