//! The flags that say which seeds to run, and for how long.

use std::ops::Range;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::{quantity, sweep};

use super::{AnswerArgs, Failure};

/// The seeds of a sweep.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "How much")]
pub(crate) struct SeedArgs {
    /// A single seed, decimal or hexadecimal
    #[arg(long, value_name = "S", value_parser = seed)]
    pub(crate) seed: Option<u64>,

    /// The seeds A, A+1, … B-1; without B, as many as the budget allows [default: enough for about 200 runs; for programs in
    /// virtual time 0..20, or as many of these as fit into 30 seconds; in real time 0..1]
    #[arg(long, value_name = "A..B", env = "TRIBUNAL_SEEDS", value_parser = seeds, conflicts_with = "seed")]
    seeds: Option<Range<u64>>,

    /// Begin no new run after this time
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_BUDGET", value_parser = quantity::duration)]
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

    /// Returns the seeds to run. If the user names none, these are the first `usual` seeds.
    pub(crate) fn range(&self, usual: u64) -> Result<Range<u64>, Failure> {
        match (self.seed, &self.seeds) {
            (Some(seed), _) => Ok(seed..seed.saturating_add(1)),
            (None, None) => Ok(0..usual),
            (None, Some(seeds)) if seeds.end == u64::MAX && self.budget.is_none() => {
                let why = "`--seeds A..` goes on until the budget ends: add `--budget 10m`";
                Err(Failure::usage(why))
            }
            (None, Some(seeds)) => Ok(seeds.clone()),
        }
    }

    /// Returns the options for a sweep of these seeds, or of the first `usual` seeds if the user names none. Runs are
    /// made one at a time. A canary stops as soon as it has found the expected answer.
    pub(crate) fn sweep(
        &self,
        usual: u64,
        run_limit: Duration,
        answer: &AnswerArgs,
    ) -> Result<sweep::Options, Failure> {
        Ok(sweep::Options {
            seeds: self.range(usual)?,
            jobs: 1,
            run_limit,
            budget: self.budget,
            twice_every: 0,
            until: answer.expect.filter(|answer| *answer == Answer::Invalid),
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
    parsed.map_err(|error| format!("a seed is a number, or 0x and hexadecimal digits: {error}"))
}

/// Parses a range of seeds: `0..200`, or `50..+200` for 200 seeds from 50 on. `0..` ends with [`u64::MAX`], so it
/// continues until the time is up.
pub(crate) fn seeds(text: &str) -> Result<Range<u64>, String> {
    let (start, end) = text
        .split_once("..")
        .ok_or("a range of seeds is written A..B, without B; A.. goes on until the budget ends")?;
    let start = seed(start)?;
    let end = match end.strip_prefix('+') {
        Some(count) => start.saturating_add(seed(count)?),
        None if end.is_empty() => u64::MAX,
        None => seed(end)?,
    };
    if end < start {
        return Err("the range ends before it begins; A..+N has N seeds".into());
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
