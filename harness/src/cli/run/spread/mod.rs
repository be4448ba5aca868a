//! `tribunal spread`: measures how fast gossip spreads an update and which nodes it misses, and compares that with
//! theory.

pub(crate) mod cases;
mod measure;
mod plot;
mod reference;
mod rounds;

use std::path::PathBuf;

use serde_json::json;
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Findings;
use tribunal_engine::util::parse::seed;
use tribunal_engine::util::quantity::counted;
use tribunal_protocols::Bugs;
use tribunal_report::Report;
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::Progress;
use tribunal_report::terminal::print;
use tribunal_session::files::outputs;
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::values::job_count;
use tribunal_session::options::{MessageFormat, ReportOptions};
use tribunal_session::parallel::jobs;
use tribunal_session::publish::Publisher;

use crate::cli::plan::help::{Help, WithHelp};
use crate::cli::{Resolved, planted_bugs, protocol_named};
use cases::{Case, HEADING, Judged, Row, default_trials};
use measure::Trials;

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
    /// What to measure, comma-separated
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    #[arg(default_value = "anti-entropy,fan-out,demers")]
    what: Vec<SpreadCase>,

    /// Cluster sizes for anti-entropy: a list, or A..B for A, 2A, 4A, … B
    #[arg(long, value_name = "N,N|A..B", default_value = "8,16,64,256,1024,4096,16384", value_parser = sizes)]
    nodes: Sizes,

    /// Number of trials per case [default: 10,000 for the smallest, 150 for the largest]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(2..))]
    trials: Option<u64>,

    /// The seed of the trials
    #[arg(long, value_name = "S", default_value = "0", value_parser = seed)]
    seed: u64,

    /// Planted bugs of gossip to turn on, comma-separated (see `tribunal list bugs`)
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    bugs: Vec<String>,

    /// Number of parallel trials [default: one per core]
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = job_count())]
    jobs: Option<u16>,

    /// Write a chart to this file, as SVG
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,

    #[command(flatten)]
    report: ReportOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum SpreadCase {
    /// The rounds that push, pull and push-pull need until all nodes know the update
    AntiEntropy,
    /// The nodes that miss an update if each node forwards it once to k others
    FanOut,
    /// The nodes that miss an update with the variants of Demers et al., in which nodes lose interest
    Demers,
}

/// Several numbers of nodes. This alias makes clap treat them as a single value.
type Sizes = Vec<usize>;

fn sizes(text: &str) -> Result<Sizes, String> {
    let size = |text: &str| match text.trim().parse() {
        Ok(size @ 2..=65_536_usize) => Ok(size),
        _ => Err(format!("`{text}` is not a number of nodes from 2 to 65536")),
    };
    let Some((from, to)) = text.split_once("..") else {
        return text.split(',').map(size).collect();
    };
    let (from, to) = (size(from)?, size(to)?);
    if from > to {
        return Err(format!("{from}..{to} is empty; put the smaller size first"));
    }
    let doubled = std::iter::successors(Some(from), |size| Some(size * 2));
    Ok(doubled.take_while(|size| *size <= to).collect())
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let bugs = planted_bugs(protocol_named("gossip")?, &args.bugs)?;
    interrupt::listen()?;
    let mut publisher = Publisher::begin(&args.report, "spread", resolved, &[]);
    let cases = args.cases();
    let rows = args.measure(&cases, bugs);

    let count = |is: fn(&Judged) -> bool| rows.iter().filter(|row| is(&row.judged)).count();
    let outside = count(|judged| matches!(judged, Judged::Outside { .. }));
    let within = count(|judged| *judged == Judged::Within);
    let incomplete = count(|judged| *judged == Judged::Incomplete);
    // A row without a reference does not count. If there are only such rows, the verdict is unknown.
    let findings = match (outside, incomplete) {
        (1.., _) => Findings::of_violation(),
        (0, 1..) => Findings::of_parts([Answer::Unknown]),
        (0, 0) => Findings::of_checks(within),
    };
    let status = findings.decide(&[]).status;
    let verdict = status.answer();

    let all = counted(cases.len() as u64, "case");
    let mut report = Report::new(
        "spread",
        status,
        format!("{within} of {all} within tolerance, {outside} outside"),
    );
    report.table.push(HEADING.to_owned());
    for row in &rows {
        report.table.push(row.to_string());
        if let Judged::Outside { because } = &row.judged {
            report.notes.push(because.clone());
        }
    }
    if let Some(path) = &args.plot {
        let nothing =
            || Failure::usage("there is nothing to plot; measure anti-entropy or fan-out");
        outputs::write(path, outputs::PLOT, &plot::svg(&rows).ok_or_else(nothing)?)?;
        report.add_link("plot", path.display());
    }

    let exit = unless_interrupted(verdict);
    let finished = json!({
        "type": "finished",
        "answer": verdict.name(),
        "within": within,
        "outside": outside,
        "cases": cases.len(),
        "interrupted": interrupted(),
        "exit_code": args.report.exit_code(exit).code(),
    });
    publisher.runs = rows.len() as u64;
    publisher.json = Some(vec![finished.to_string()]);
    Ok(publisher.finish(report, exit))
}

impl Args {
    fn cases(&self) -> Vec<Case> {
        let of = |what: &SpreadCase| match what {
            SpreadCase::AntiEntropy => cases::anti_entropy(&self.nodes),
            SpreadCase::FanOut => cases::fan_out(),
            SpreadCase::Demers => cases::demers(),
        };
        self.what.iter().flat_map(of).collect()
    }

    /// Measures one case after another until the user interrupts.
    fn measure(&self, cases: &[Case], bugs: Bugs) -> Vec<Row> {
        let trials_of = |case: Case| self.trials.unwrap_or_else(|| default_trials(case));
        let total = cases.iter().map(|case| trials_of(*case)).sum();
        let mut progress = Progress::towards(total, self.report.quiet);
        let (mut done, mut failing) = (0, 0);
        let mut rows = Vec::new();
        for case in cases.iter().take_while(|_| !interrupted()) {
            let trials = Trials {
                count: trials_of(*case),
                seed: self.seed,
                jobs: jobs(self.jobs),
            };
            let row = Row::of(*case, bugs, trials, || {
                done += 1;
                progress.at(done, failing);
            });
            failing += u64::from(matches!(row.judged, Judged::Outside { .. }));
            if self.report.message_format == MessageFormat::Json {
                progress.aside(|| print(&json!({ "type": "row", "row": row }).to_string()));
            }
            rows.push(row);
        }

        progress.finish();
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_listed_or_doubled() {
        assert_eq!(sizes("8,64").unwrap(), [8, 64]);
        assert_eq!(sizes("8..64").unwrap(), [8, 16, 32, 64]);
        for wrong in ["1", "8..", "64..8", "8,x", "70000"] {
            assert!(sizes(wrong).is_err(), "{wrong}");
        }
    }
}
