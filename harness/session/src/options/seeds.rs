//! The flags that say which seeds to run, and for how long.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::driver::Requested;
use tribunal_engine::search::sweep;
use tribunal_engine::util::parse::{seconds, seed, seeds};
use tribunal_report::exit::Failure;

use super::LIMITS;
use super::verdict::ReportOptions;

const LISTED_MAX: u64 = 100_000;

/// The work of an audit without a limit, in system calls. That takes about a minute on one processor.
const USUAL_WORK: u64 = 750_000;

/// The time after which such an audit begins no further run, even if its work is not done.
const USUAL_TIME_MAX: Duration = Duration::from_mins(10);

// The seeds of a sweep.
#[derive(Clone, Debug, Default, clap::Args, serde::Serialize, serde::Deserialize)]
#[command(next_help_heading = LIMITS)]
pub struct SeedOptions {
    /// Run one seed (decimal, or hexadecimal with 0x)
    #[arg(long, value_name = "S", value_parser = seed)]
    pub seed: Option<u64>,

    /// Run these seeds: 4,6 or 0..100 (end excluded), 100..+50, or 0.. with --runs or --budget
    ///
    /// By default, a simulation makes about 200 runs. An audit of a server in virtual time does a fixed amount of work,
    /// about a CPU-minute, which A.. begins at another seed; if --time-limit is given alone, it runs seed 0. A Maelstrom
    /// program runs seeds 0..20 within the same amount. In real time, only seed 0 runs.
    #[arg(long, value_name = "A..B", env = "TRIBUNAL_SEEDS", value_parser = list_or_range, conflicts_with = "seed")]
    seeds: Option<(Range<u64>, Vec<u64>)>,

    /// Make this many runs; a search stops at its first failure, and adds runs for required faults that it lacks. Unlike --budget, this does not depend on the machine's speed or load; 0 runs only kept failures
    #[arg(long, value_name = "N", env = "TRIBUNAL_RUNS")]
    pub runs: Option<u64>,

    /// Start no new run after this much wall time
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_BUDGET", value_parser = seconds)]
    pub budget: Option<Duration>,
}

/// Parses a range, or a list. A list stands for a range that begins with its first seed.
fn list_or_range(text: &str) -> Result<(Range<u64>, Vec<u64>), String> {
    if !text.contains(',') {
        return Ok((seeds(text)?, Vec::new()));
    }

    let mut listed = Vec::new();
    for item in text.split_terminator(',').map(str::trim) {
        let range = seed(item)
            .map(|it| it..it.saturating_add(1))
            .or_else(|why| seeds(item).map_err(|_| why))?;
        if range.is_empty() || range.end - range.start > LISTED_MAX {
            return Err(format!(
                "a range in a list must have 1 to {LISTED_MAX} seeds"
            ));
        }
        listed.extend(range);
    }
    let mut seen = BTreeSet::new();
    listed.retain(|it| seen.insert(*it));
    Ok((
        listed[0]..listed[0].saturating_add(listed.len() as u64),
        listed,
    ))
}

impl SeedOptions {
    pub fn set_range(&mut self, range: Range<u64>) {
        self.seeds = Some((range, Vec::new()));
    }

    pub fn quota(&self) -> sweep::Quota {
        let listed = self
            .seeds
            .iter()
            .filter(|_| self.seed.is_none())
            .flat_map(|it| it.1.clone());
        sweep::Quota {
            listed: listed.collect(),
            runs: self.runs,
        }
    }

    pub fn requested(&self, options: &sweep::Options) -> Requested {
        Requested {
            quota: self.quota(),
            is_one_seed: self.seed.is_some(),
            has_range: self.names_seeds() && self.seed.is_none(),
            has_default_budget: options.budget != self.budget,
        }
    }

    /// Returns whether the user has limited neither the seeds nor the time.
    pub fn is_usual(&self) -> bool {
        self.seed.is_none() && self.seeds.is_none() && self.budget.is_none() && self.runs.is_none()
    }

    /// Returns whether the user has at most said where to begin.
    pub fn has_no_limit(&self) -> bool {
        !self.names_seeds() && self.budget.is_none() && self.runs.is_none()
    }

    /// Returns the first seed.
    pub fn first(&self) -> u64 {
        let of_range = self.seeds.as_ref().map(|it| it.0.start);
        self.seed.or(of_range).unwrap_or(0)
    }

    /// Returns the options for the usual amount of work with real programs, among at most `count` seeds.
    pub fn usual_sweep(
        &self,
        count: u64,
        run_limit: Duration,
        report: &ReportOptions,
    ) -> sweep::Options {
        let seeds = self.first()..self.first().saturating_add(count);
        sweep::Options {
            budget: Some(USUAL_TIME_MAX),
            work: Some(USUAL_WORK),
            ..self.sweep_of(seeds, run_limit, report)
        }
    }

    /// Returns whether the user has said exactly which seeds to run. `--seeds 0..` only says where to begin.
    pub fn names_seeds(&self) -> bool {
        self.seed.is_some()
            || self
                .seeds
                .as_ref()
                .is_some_and(|(seeds, _)| seeds.end < u64::MAX)
    }

    /// Returns the seeds to run. If the user names none, these are the first `default_count` seeds.
    pub fn range(&self, default_count: u64) -> Result<Range<u64>, Failure> {
        match (self.seed, self.seeds.as_ref().map(|it| &it.0)) {
            (Some(seed), _) => Ok(seed..seed.saturating_add(1)),
            (None, None) if self.runs.is_some() => Ok(0..u64::MAX),
            (None, None) => Ok(0..default_count),
            (None, Some(seeds))
                if seeds.end == u64::MAX && self.budget.is_none() && self.runs.is_none() =>
            {
                let why =
                    "`--seeds A..` has no end; add a limit such as `--runs 200` or `--budget 10m`";
                Err(Failure::usage(why))
            }
            (None, Some(seeds)) => Ok(seeds.clone()),
        }
    }

    /// Returns the options for a sweep of these seeds, or of the first `default_count` seeds if the user names none. Runs are
    /// made one at a time. `--expect invalid` stops at the first failure.
    pub fn sweep(
        &self,
        default_count: u64,
        run_limit: Duration,
        report: &ReportOptions,
    ) -> Result<sweep::Options, Failure> {
        Ok(self.sweep_of(self.range(default_count)?, run_limit, report))
    }

    fn sweep_of(
        &self,
        seeds: Range<u64>,
        run_limit: Duration,
        report: &ReportOptions,
    ) -> sweep::Options {
        sweep::Options {
            seeds,
            jobs: 1,
            run_limit,
            budget: self.budget,
            work: None,
            twice_every: 0,
            until: report.expect.filter(|it| *it == Answer::Invalid),
            until_violated: None,
        }
    }
}
