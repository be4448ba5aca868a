//! Which seeds a test runs, and for how long. The environment overrides what the test says.
//!
//! | variable | the test runs |
//! |---|---|
//! | `TRIBUNAL_SEED=17` | seed 17 alone |
//! | `TRIBUNAL_SEEDS=0..5000` | these seeds |
//! | `TRIBUNAL_BUDGET=10m` | one seed after another for ten minutes, or at most the seeds of the other variables |

use std::ops::{Bound, Range, RangeBounds};
use std::time::Duration;

use tribunal_engine::util::log;
use tribunal_engine::util::parse::{seconds, seed, seeds};

use super::Failure;

/// The variables that [`Seeds::resolve`] reads.
pub const VARIABLES: [&str; 3] = ["TRIBUNAL_SEED", "TRIBUNAL_SEEDS", "TRIBUNAL_BUDGET"];

/// The seeds and the budget of a test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seeds {
    /// The seeds, unless the default applies. An open range ends with [`u64::MAX`].
    pub range: Option<Range<u64>>,
    /// After this wall time, no further run begins.
    pub budget: Option<Duration>,
}

impl Seeds {
    /// Returns one seed.
    pub fn only(seed: u64) -> Self {
        Self {
            range: Some(seed..seed.saturating_add(1)),
            budget: None,
        }
    }

    /// Returns the seed, if there is only one.
    pub fn single(&self) -> Option<u64> {
        let range = self.range.as_ref()?;
        (range.end.saturating_sub(range.start) == 1).then_some(range.start)
    }

    /// Sets the seeds.
    pub fn set(&mut self, seeds: &impl RangeBounds<u64>) {
        let start = match seeds.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match seeds.end_bound() {
            Bound::Included(end) => end.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.range = Some(start..end);
    }

    /// Applies the environment, which may also turn on the debug log. With a budget, the result has a range.
    ///
    /// # Errors
    /// If a variable is malformed, or the seeds would never end.
    pub fn resolve(&self) -> Result<Self, Failure> {
        log::init().map_err(Failure::refused)?;
        let resolved = self.with_variables(&|name| std::env::var(name).ok());
        resolved.map_err(Failure::refused)
    }

    fn with_variables(&self, variable: Variables<'_>) -> Result<Self, String> {
        let [one, several, budget] = VARIABLES;
        if let Some(seed) = parsed(variable, one, seed)? {
            return Ok(Self::only(seed));
        }

        let range = parsed(variable, several, seeds)?;
        let resolved = match (range, parsed(variable, budget, seconds)?) {
            (None, None) => Self {
                range: self.range.clone().or(self.budget.map(|_| 0..u64::MAX)),
                budget: self.budget,
            },
            (None, budget) => Self {
                range: Some(self.range.as_ref().map_or(0, |range| range.start)..u64::MAX),
                budget,
            },
            (Some(range), budget) => Self {
                budget: budget.or(self.budget.filter(|_| range.end == u64::MAX)),
                range: Some(range),
            },
        };

        match &resolved.range {
            Some(range) if range.is_empty() => Err(format!("there is no seed in {range:?}")),
            Some(range) if range.end == u64::MAX && resolved.budget.is_none() => Err(format!(
                "the seeds have no end; call `.budget(…)`, or set {budget}"
            )),
            _ => Ok(resolved),
        }
    }
}

/// Returns the budget that the environment sets.
pub(super) fn budget_of_environment() -> Result<Option<Duration>, Failure> {
    let [_, _, budget] = VARIABLES;
    parsed(&|name| std::env::var(name).ok(), budget, seconds).map_err(Failure::refused)
}

/// Looks up an environment variable.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

fn parsed<T>(
    variable: Variables<'_>,
    name: &str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Option<T>, String> {
    let Some(text) = variable(name).filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let value = parse(&text).map_err(|why| format!("{name}={text}: {why}"))?;
    Ok(Some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(seeds: impl RangeBounds<u64>, variables: &str) -> String {
        let mut test = Seeds::default();
        test.set(&seeds);
        let variable = |name: &str| {
            let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
            let pair = pairs.find(|(short, _)| name == format!("TRIBUNAL_{short}"));
            pair.map(|(_, value)| value.to_owned())
        };
        let told = |seeds: Seeds| format!("{:?} {:?}", seeds.range.unwrap(), seeds.budget);
        let text = test.with_variables(&variable).map_or_else(|why| why, told);
        text.replace(&u64::MAX.to_string(), "")
    }

    #[test]
    fn the_environment_overrides_the_test() {
        let lines = [
            resolved(..=9, ""),
            resolved(5..9, "SEED=0x11 BUDGET=1s"),
            resolved(5..9, "SEEDS=100..+50"),
            resolved(5..9, "BUDGET=2m"),
            resolved(5..9, "SEEDS=0..3 BUDGET=2"),
            resolved(5.., ""),
            resolved(5..5, ""),
            resolved(5..9, "SEED=x"),
        ];
        insta::assert_snapshot!(lines.join("\n"), @r"
        0..10 None
        17..18 None
        100..150 None
        5.. Some(120s)
        0..3 Some(2s)
        the seeds have no end; call `.budget(…)`, or set TRIBUNAL_BUDGET
        there is no seed in 5..5
        TRIBUNAL_SEED=x: expected a 64-bit number such as 7 or 0x5f3a
        ");
    }
}
