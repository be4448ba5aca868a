//! Parses the seeds and durations of flags, variables and files.

use std::ops::Range;
use std::time::Duration;

use super::quantity;

/// The longest duration that a flag accepts.
pub const LONGEST: Duration = Duration::from_secs(365 * 24 * 3600);

/// Parses a seed, which is decimal, or hexadecimal after `0x`.
pub fn seed(text: &str) -> Result<u64, String> {
    let parsed = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => text.parse(),
    };
    parsed.map_err(|_| "expected a 64-bit number such as 7 or 0x5f3a".to_owned())
}

/// Parses a range of seeds: `0..200`, or `50..+200` for 200 seeds from 50 on. `0..` ends with [`u64::MAX`], so it
/// continues until the time is up.
pub fn seeds(text: &str) -> Result<Range<u64>, String> {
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

/// Parses a duration such as `500ms` or `10m`. A bare number is seconds.
pub fn seconds(text: &str) -> Result<Duration, String> {
    match quantity::duration(text).map_err(|error| error.to_string())? {
        duration if duration > LONGEST => Err("must be at most a year (8760h)".to_owned()),
        duration => Ok(duration),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_decimal_or_hexadecimal() {
        assert_eq!(seed("0x5f3a"), Ok(0x5f3a));
        assert_eq!(seeds("0..0x10"), Ok(0..16));
        assert_eq!(seeds("5.."), Ok(5..u64::MAX));
        assert!(seeds("5..3").is_err() && seeds("5").is_err());
    }

    #[test]
    fn a_bare_number_is_seconds() {
        assert_eq!(seconds("30"), Ok(Duration::from_secs(30)));
        assert_eq!(seconds("0.5"), Ok(Duration::from_millis(500)));
        assert_eq!(seconds("10m"), Ok(Duration::from_secs(600)));
        for text in ["", "-1", "soon", "inf", "NaN"] {
            assert!(seconds(text).is_err(), "{text}");
        }
    }
}
