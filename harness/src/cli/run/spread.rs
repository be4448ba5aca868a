//! `tribunal spread`: measures how fast gossip spreads an update and which nodes it misses, and compares that with
//! theory.

use std::path::PathBuf;

use serde_json::json;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::terminal::print;
use tribunal_session::files::outputs;
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::{MessageFormat, ReportOptions};
use tribunal_session::publish::Publisher;
use tribunal_simulator::spread::{Options, plot};

use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal spread", "everything, in a minute or two"),
        (
            "tribunal spread --what anti-entropy --nodes 8,64",
            "rounds until all nodes have the update",
        ),
        (
            "tribunal spread --what fan-out --plot spread.svg",
            "how many nodes forward-once misses",
        ),
        (
            "tribunal spread --bugs GD4 --expect invalid",
            "test that a planted bug is found",
        ),
    ],
    common: &[
        "what", "nodes", "trials", "bugs", "jobs", "plot", "expect", "quiet",
    ],
    notes: "In a trial, one update spreads through nodes of the real protocol, in synchronous rounds on a complete graph. \
            The measurements are compared with theory and published tables. The tolerance is four standard errors plus \
            the uncertainty of the reference. `contacts` and `messages` are per node, until the update has spread.",
};

/// Measure how fast gossip spreads an update, and how many nodes miss it
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,

    /// Write a chart to this file, as SVG
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,

    #[command(flatten)]
    report: ReportOptions,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let bugs = args.options.bugs()?;
    interrupt::listen()?;
    let mut publisher = Publisher::begin(&args.report, "spread", resolved, &[]);
    let outcome = args.options.measure(bugs, args.report.quiet, |row| {
        if args.report.message_format == MessageFormat::Json {
            print(&json!({ "type": "row", "row": row }).to_string());
        }
    });

    let mut report = outcome.report();
    let verdict = report.status.answer();
    if let Some(path) = &args.plot {
        let nothing =
            || Failure::usage("there is nothing to plot; measure anti-entropy or fan-out");
        let svg = plot::svg(&outcome.rows).ok_or_else(nothing)?;
        if outputs::defer_error(outputs::write(path, outputs::PLOT, &svg)).is_some() {
            report.add_link("plot", path.display());
        }
    }

    let exit = unless_interrupted(verdict);
    let finished = json!({
        "type": "finished",
        "answer": verdict.name(),
        "within": outcome.within(),
        "outside": outcome.outside(),
        "cases": outcome.cases,
        "interrupted": interrupted(),
        "exit_code": args.report.exit_code(exit).code(),
    });
    publisher.runs = outcome.rows.len() as u64;
    publisher.json = Some(vec![finished.to_string()]);
    Ok(publisher.finish(report, exit))
}
