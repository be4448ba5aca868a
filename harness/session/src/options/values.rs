//! Parsers for the values of flags that several commands share.

use clap::builder::{PossibleValuesParser, RangedI64ValueParser, TypedValueParser};

/// The limits of counts. Each client and each job of an audit is a process.
pub const JOBS_MAX: i64 = 1_024;
pub const CLIENTS_MAX: usize = 1_000;
const KEYS_MAX: i64 = 1_000_000;
pub const RATE_MAX: u32 = 10_000_000;

pub fn job_count() -> RangedI64ValueParser<u16> {
    clap::value_parser!(u16).range(1..=JOBS_MAX)
}

pub fn key_count() -> RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(..=KEYS_MAX)
}

/// The value of a flag that turns something on or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum OnOff {
    On,
    Off,
}

/// Returns a parser for values that have these names.
pub fn named<T: Copy + Send + Sync + 'static, const N: usize>(
    values: [(&'static str, T); N],
) -> impl TypedValueParser<Value = T> {
    PossibleValuesParser::new(values.map(|(name, _)| name)).try_map(move |name: String| {
        let chosen = values.iter().find(|(other, _)| *other == name);
        chosen.map(|(_, value)| *value).ok_or("no such value")
    })
}

/// Parses a number of operations per second, which may be a fraction.
pub fn rate(text: &str) -> Result<f64, String> {
    let rate = text.parse().ok();
    let rate = rate.filter(|rate| (1e-3..=f64::from(RATE_MAX)).contains(rate));
    rate.ok_or_else(|| format!("expected a number from 0.001 to {RATE_MAX}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_may_be_a_fraction() {
        assert_eq!((rate("50"), rate("0.5")), (Ok(50.0), Ok(0.5)));
        assert!(rate("0").is_err() && rate("-1").is_err() && rate("NaN").is_err());
    }
}
