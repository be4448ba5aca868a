//! The flags that say which seeds to run, and for how long.

use std::ops::Range;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::sweep;

use super::Failure;
use super::answer::ReportArgs;
use super::help::LIMITS;
use super::values::seconds;

// The seeds of a sweep.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = LIMITS)]
pub(crate) struct SeedArgs {
    /// Run one seed (decimal, or hexadecimal with 0x)
    #[arg(long, value_name = "S", value_parser = seed)]
    pub(crate) seed: Option<u64>,

    /// Run a range of seeds: 0..100 (end excluded), 100..+50, or 0.. with --budget
    ///
    /// By default, a simulation makes about 200 runs. Real programs run seeds 0..20 for at most 30 seconds in virtual
    /// time, and seed 0 in real time.
    #[arg(long, value_name = "A..B", env = "TRIBUNAL_SEEDS", value_parser = seeds, conflicts_with = "seed")]
    seeds: Option<Range<u64>>,

    /// Start no new run after this much wall time
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_BUDGET", value_parser = seconds)]
    pub(crate) budget: Option<Duration>,
}

impl SeedArgs {
    /// Returns whether the user has limited neither the seeds nor the time.
    pub(crate) fn is_usual(&self) -> bool {
        self.seed.is_none() && self.seeds.is_none() && self.budget.is_none()
    }

    /// Returns whether the user has said exactly which seeds to run. `--seeds 0..` only says where to begin.
    pub(crate) fn names_seeds(&self) -> bool {
        self.seed.is_some()
            || self
                .seeds
                .as_ref()
                .is_some_and(|seeds| seeds.end < u64::MAX)
    }

    /// Returns the seeds to run. If the user names none, these are the first `default_count` seeds.
    pub(crate) fn range(&self, default_count: u64) -> Result<Range<u64>, Failure> {
        match (self.seed, &self.seeds) {
            (Some(seed), _) => Ok(seed..seed.saturating_add(1)),
            (None, None) => Ok(0..default_count),
            (None, Some(seeds)) if seeds.end == u64::MAX && self.budget.is_none() => {
                let why = "`--seeds A..` has no end; add a time limit such as `--budget 10m`";
                Err(Failure::usage(why))
            }
            (None, Some(seeds)) => Ok(seeds.clone()),
        }
    }

    /// Returns the options for a sweep of these seeds, or of the first `default_count` seeds if the user names none. Runs are
    /// made one at a time. `--expect invalid` stops at the first failure.
    pub(crate) fn sweep(
        &self,
        default_count: u64,
        run_limit: Duration,
        report: &ReportArgs,
    ) -> Result<sweep::Options, Failure> {
        Ok(sweep::Options {
            seeds: self.range(default_count)?,
            jobs: 1,
            run_limit,
            budget: self.budget,
            twice_every: 0,
            until: report.expect.filter(|verdict| *verdict == Answer::Invalid),
            until_violated: None,
        })
    }
}

/// Parses a seed, which is decimal, or hexadecimal after `0x`.
pub(crate) fn seed(text: &str) -> Result<u64, String> {
    let parsed = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => text.parse(),
    };
    parsed.map_err(|_| "expected a 64-bit number such as 7 or 0x5f3a".to_owned())
}

/// Parses a range of seeds: `0..200`, or `50..+200` for 200 seeds from 50 on. `0..` ends with [`u64::MAX`], so it
/// continues until the time is up.
pub(crate) fn seeds(text: &str) -> Result<Range<u64>, String> {
    let (start, end) = text
        .split_once("..")
        .ok_or("expected a range such as 0..100 (end excluded); for one seed use `--seed`")?;
    let start = seed(start)?;
    let end = match end.strip_prefix('+') {
        Some(count) => start.saturating_add(seed(count)?),
        None if end.is_empty() => u64::MAX,
        None => seed(end)?,
    };
    if end < start {
        return Err(
            "the end of the range is less than its start; for N seeds from A, write A..+N".into(),
        );
    }
    Ok(start..end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_decimal_or_hexadecimal() {
        assert_eq!(seed("0x5f3a"), Ok(0x5f3a));
        assert_eq!(seed("17"), Ok(17));
        assert!(seed("x").is_err());
        assert_eq!(seeds("0..0x10"), Ok(0..16));
        assert_eq!(seeds("5.."), Ok(5..u64::MAX));
        assert_eq!(seeds("5..+3"), Ok(5..8));
        assert!(seeds("5..3").is_err());
        assert!(seeds("5").is_err());
    }
}
