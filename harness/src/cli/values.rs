//! Parsers for the values of flags that several commands share.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use tribunal_engine::quantity;

/// The value of a flag that turns something on or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum OnOff {
    On,
    Off,
}

/// Returns a parser for values that have these names.
pub(super) fn named<T: Copy + Send + Sync + 'static, const N: usize>(
    values: [(&'static str, T); N],
) -> impl TypedValueParser<Value = T> {
    PossibleValuesParser::new(values.map(|(name, _)| name)).try_map(move |name: String| {
        let chosen = values.iter().find(|(other, _)| *other == name);
        chosen.map(|(_, value)| *value).ok_or("no such value")
    })
}

/// Parses a duration such as `500ms` or `10m`. A bare number is seconds.
pub(crate) fn seconds(text: &str) -> Result<Duration, String> {
    let number = text.parse().ok();
    let bare = number.and_then(|number| Duration::try_from_secs_f64(number).ok());
    bare.or_else(|| quantity::duration(text).ok())
        .ok_or_else(|| "expected a duration such as 30 (seconds), 500ms, 10m or 2h".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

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
