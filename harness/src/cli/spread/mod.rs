//! `tribunal spread`: measures how fast gossip spreads an update and which nodes it misses, and compares that with
//! theory.

pub(super) mod cases;
mod measure;
mod plot;
mod reference;
mod rounds;

use std::path::PathBuf;

use serde_json::json;
use tribunal_checkers::Answer;
use tribunal_engine::verdict::word;
use tribunal_protocols::Bugs;
use tribunal_report::progress::Progress;
use tribunal_report::terminal::{print, show};

use super::{
    EXIT_CODES, Exit, Failure, MessageFormat, interrupt, interrupted, jobs, named, planted_bugs,
    protocol_named, seed, unless_interrupted,
};
use cases::{Case, HEADING, Judged, Row, default_trials};
use measure::Trials;

const EXAMPLES: &str = "\
Examples:
  tribunal spread                                    everything, in a minute or two
  tribunal spread --what anti-entropy --nodes 8,64   rounds of push, pull and push-pull until all know
  tribunal spread --nodes 8..1024 --trials 500       sizes that double, 500 trials of each case
  tribunal spread --what fan-out --plot spread.svg   whom forward-once misses, and a picture of it
  tribunal spread --bugs GD4 --expect invalid        a canary: this bug must be found

A trial lets one update spread through nodes of the real protocol, in synchronous rounds on a complete graph. What is
measured is compared with theory and with published tables; the tolerance is four standard errors, and what the
reference is uncertain by. `contacts` and `messages` are by node, until the update has spread.";

/// Measure how fast gossip spreads an update, and how many nodes miss it
#[derive(Debug, clap::Args)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct Args {
    /// What to measure, separated by commas
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    #[arg(default_value = "anti-entropy,fan-out,demers")]
    what: Vec<SpreadCase>,

    /// The numbers of nodes for anti-entropy: a list, separated by commas, or A..B for A, 2A, 4A, … B
    #[arg(long, value_name = "N,N|A..B", default_value = "8,16,64,256,1024,4096,16384", value_parser = sizes)]
    nodes: Sizes,

    /// The number of trials of each case [default: 10,000 for the smallest, 150 for the largest]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(2..))]
    trials: Option<u64>,

    /// The seed of the trials
    #[arg(long, value_name = "S", default_value = "0", value_parser = seed)]
    seed: u64,

    /// Planted bugs of gossip to turn on, separated by commas: see `tribunal list bugs`
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    bugs: Vec<String>,

    /// The number of parallel trials [default: one per core]
    #[arg(long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,

    /// Write a chart to this file, as SVG
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,

    /// Exit with 0 if and only if this is the answer
    #[arg(long, value_name = "ANSWER", value_parser = named(EXPECTED))]
    expect: Option<Answer>,

    /// Text for people, or a line of JSON for each row
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    message_format: MessageFormat,

    /// Print only the answer, on one line, and no progress
    #[arg(short, long)]
    quiet: bool,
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

/// The answers that a user can expect.
const EXPECTED: [(&str, Answer); 2] = [("valid", Answer::Valid), ("invalid", Answer::Invalid)];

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
        return Err(format!("{from}..{to} has no sizes"));
    }
    let doubled = std::iter::successors(Some(from), |size| Some(size * 2));
    Ok(doubled.take_while(|size| *size <= to).collect())
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let bugs = planted_bugs(protocol_named("gossip")?, &args.bugs)?;
    interrupt::listen()?;
    let is_human = args.message_format == MessageFormat::Human;
    if is_human && !args.quiet {
        print(HEADING);
    }
    let cases = args.cases();
    let rows = args.measure(&cases, bugs);
    if let Some(path) = &args.plot {
        let svg = plot::svg(&rows).ok_or_else(|| Failure::usage("there is nothing to plot"))?;
        std::fs::write(path, svg).map_err(Failure::cannot("write", path))?;
    }
    let count = |is: fn(&Judged) -> bool| rows.iter().filter(|row| is(&row.judged)).count();
    let outside = count(|judged| matches!(judged, Judged::Outside { .. }));
    let within = count(|judged| *judged == Judged::Within);
    let incomplete = count(|judged| *judged == Judged::Incomplete);
    // A row without a reference does not count. If there are only such rows, there is no answer.
    let answer = match (outside, incomplete, within) {
        (1.., _, _) => Answer::Invalid,
        (0, 0, 1..) => Answer::Valid,
        _ => Answer::Unknown,
    };
    let exit = unless_interrupted(match args.expect {
        None => answer.into(),
        Some(expected) if expected == answer => Exit::Valid,
        Some(_) => Exit::Invalid,
    });
    if !is_human {
        let finished = json!({
            "type": "finished",
            "answer": answer.name(),
            "within": within,
            "outside": outside,
            "cases": cases.len(),
            "interrupted": interrupted(),
            "exit_code": exit.code(),
        });
        print(&finished.to_string());
        return Ok(exit);
    }

    let ending = match args.expect {
        _ if interrupted() => "; interrupted".to_owned(),
        None => String::new(),
        Some(expected) => {
            let not = if exit == Exit::Valid { "" } else { "NOT " };
            format!("; expected {}: {not}as expected", expected.name())
        }
    };
    show(&format!(
        "{}  {within} of {} cases are as expected, {outside} are not{ending}",
        word(answer),
        cases.len(),
    ));
    Ok(exit)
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

    /// Measures one case after another until the user interrupts, and shows each.
    fn measure(&self, cases: &[Case], bugs: Bugs) -> Vec<Row> {
        let trials_of = |case: Case| self.trials.unwrap_or_else(|| default_trials(case));
        let total = cases.iter().map(|case| trials_of(*case)).sum();
        let mut progress = Progress::towards(total, self.quiet);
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
            let outside = match &row.judged {
                Judged::Outside { because } => Some(because),
                _ => None,
            };
            failing += u64::from(outside.is_some());
            progress.aside(|| match self.message_format {
                MessageFormat::Json => print(&json!({ "type": "row", "row": row }).to_string()),
                MessageFormat::Human if self.quiet => {}
                MessageFormat::Human => {
                    print(&row.to_string());
                    if let Some(because) = outside {
                        print(&format!("    {because}"));
                    }
                }
            });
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
