//! Measures how fast gossip spreads an update and which nodes it misses, and compares that with theory.

pub mod cases;
mod measure;
pub mod plot;
mod reference;
mod rounds;

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Findings;
use tribunal_engine::util::parse::seed;
use tribunal_engine::util::quantity::counted;
use tribunal_protocols::Bugs;
use tribunal_report::Report;
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::progress::Progress;
use tribunal_session::options::values::job_count;
use tribunal_session::parallel::jobs;

use self::cases::{Case, HEADING, Judged, Row, default_trials};
use self::measure::Trials;
use crate::names::{planted_bugs, protocol_named};

// What to measure. A doc comment would replace the command's description.
#[derive(Debug, clap::Args)]
pub struct Options {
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

impl Options {
    pub fn bugs(&self) -> Result<Bugs, Failure> {
        planted_bugs(protocol_named("gossip")?, &self.bugs)
    }

    fn cases(&self) -> Vec<Case> {
        let of = |what: &SpreadCase| match what {
            SpreadCase::AntiEntropy => cases::anti_entropy(&self.nodes),
            SpreadCase::FanOut => cases::fan_out(),
            SpreadCase::Demers => cases::demers(),
        };
        self.what.iter().flat_map(of).collect()
    }

    /// Measures one case after another until the user interrupts. Calls `measured` with each.
    pub fn measure(&self, bugs: Bugs, is_quiet: bool, mut measured: impl FnMut(&Row)) -> Outcome {
        let cases = self.cases();
        let trials_of = |case: Case| self.trials.unwrap_or_else(|| default_trials(case));
        let total = cases.iter().map(|case| trials_of(*case)).sum();
        let mut progress = Progress::towards(total, is_quiet);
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
            progress.aside(|| measured(&row));
            rows.push(row);
        }

        progress.finish();
        Outcome {
            cases: cases.len(),
            rows,
        }
    }
}

pub struct Outcome {
    /// The number of cases that were to be measured.
    pub cases: usize,
    pub rows: Vec<Row>,
}

impl Outcome {
    fn count(&self, is_counted: fn(&Judged) -> bool) -> usize {
        self.rows
            .iter()
            .filter(|row| is_counted(&row.judged))
            .count()
    }

    /// Counts the rows within their tolerance.
    pub fn within(&self) -> usize {
        self.count(|it| *it == Judged::Within)
    }

    pub fn outside(&self) -> usize {
        self.count(|it| matches!(it, Judged::Outside { .. }))
    }

    pub fn report(&self) -> Report<'static> {
        let (within, outside) = (self.within(), self.outside());
        // A row without a reference does not count. If there are only such rows, the verdict is unknown.
        let findings = match (outside, self.count(|it| *it == Judged::Incomplete)) {
            (1.., _) => Findings::of_violation(),
            (0, 1..) => Findings::of_parts([Answer::Unknown]),
            (0, 0) => Findings::of_checks(within),
        };

        let all = counted(self.cases as u64, "case");
        let headline = format!("{within} of {all} within tolerance, {outside} outside");
        let mut report = Report::new("spread", findings.decide(&[]).status, headline);

        report.table.push(HEADING.to_owned());
        for row in &self.rows {
            report.table.push(row.to_string());
            if let Judged::Outside { because } = &row.judged {
                report.notes.push(because.clone());
            }
        }
        report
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
