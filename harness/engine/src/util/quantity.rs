//! Parses and formats quantities: durations, sizes in memory, large counts.

use std::time::Duration;

use bytesize::ByteSize;

/// Why a text is not a quantity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NotAQuantity(String);

/// The units of months and years, which humantime knows.
const CALENDAR_UNITS: [&str; 8] = ["M", "month", "months", "y", "yr", "yrs", "year", "years"];

/// Parses a duration: `500ms`, `0.5s`, `1m30s`, `5h`. A bare number is seconds.
pub fn duration(text: &str) -> Result<Duration, NotAQuantity> {
    refuse_calendar_units(text)?;

    let bare = text
        .parse()
        .ok()
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    bare.or_else(|| duration_with_unit(text)).ok_or_else(|| {
        NotAQuantity("expected a duration such as 30 (seconds), 500ms, 10m or 2h".to_owned())
    })
}

/// Parses a duration where a bare number means something else.
pub fn duration_with_unit(text: &str) -> Option<Duration> {
    refuse_calendar_units(text).ok()?;
    // humantime lets zero go without a unit.
    humantime::parse_duration(text).ok().filter(|_| text != "0")
}

/// Refuses a duration in months or years. Whoever writes `5M` means minutes.
pub fn refuse_calendar_units(text: &str) -> Result<(), NotAQuantity> {
    let mut units = text.split(|it: char| !it.is_alphabetic());
    match units.find(|unit| CALENDAR_UNITS.contains(unit)) {
        Some(unit) if humantime::parse_duration(text).is_ok() => Err(NotAQuantity(format!(
            "a duration cannot be in months or years; write {} for minutes, or use days (30d)",
            text.replace(unit, "m")
        ))),
        _ => Ok(()),
    }
}

/// Parses a size in memory: `512MiB`, `1.5GiB`, `2GB`. It needs a unit, because nobody means bytes by `512`.
pub fn bytes(text: &str) -> Result<usize, NotAQuantity> {
    let size = text.parse::<ByteSize>().ok();
    size.filter(|_| text.ends_with(char::is_alphabetic))
        .and_then(|size| isize::try_from(size.as_u64()).ok())
        .map(isize::cast_unsigned)
        .ok_or_else(|| {
            NotAQuantity(format!(
                "`{text}` is not a memory size; expected a number and a unit, such as 512MiB or 2GB"
            ))
        })
}

/// Formats a large count with commas: `1,234,567`.
pub fn grouped(count: u64) -> String {
    match count / 1_000 {
        0 => count.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), count % 1_000),
    }
}

/// Formats a count and its noun: `1 key`, `3 keys`.
pub fn counted(count: u64, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", grouped(count))
}

/// Formats a size in memory: `2 GiB`, `1,500 MiB`.
pub fn size(bytes: u64) -> String {
    let gib = bytes >> 30;
    if gib > 0 && bytes.is_multiple_of(1 << 30) {
        format!("{} GiB", grouped(gib))
    } else {
        format!("{} MiB", grouped(bytes >> 20))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("10m"), Ok(Duration::from_secs(600)));
        assert_eq!(bytes("2GiB"), Ok(2 << 30));
        assert_eq!(bytes("64KiB"), Ok(65_536));
        assert_eq!(bytes("1.5GiB"), Ok(3 << 29));
        assert_eq!(bytes("2GB"), Ok(2_000_000_000));
        for text in ["", "GiB", "-1GiB", "2 apples", "99999999999999GiB"] {
            assert!(bytes(text).is_err(), "{text}");
        }

        assert_eq!(duration("0.5s"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("2d"), duration("48h"));
        let too_much = "99999999999999999999s";
        for text in ["90", "1.5m", "1m30s", "90 s", "1min 30s", "90000000us"] {
            assert_eq!(duration(text), Ok(Duration::from_secs(90)), "{text}");
        }
        for text in ["", "s", "1m30", "1..5s", "-1s", "5x", too_much] {
            assert!(duration(text).is_err(), "{text}");
        }
        assert_eq!(
            bytes("512").unwrap_err().to_string(),
            "`512` is not a memory size; expected a number and a unit, such as 512MiB or 2GB"
        );
    }

    #[test]
    fn quantities_are_written() {
        let counts = [0, 999, 1_000, 1_234_567].map(grouped);
        assert_eq!(counts, ["0", "999", "1,000", "1,234,567"]);
        assert_eq!(counted(1, "key"), "1 key");
        assert_eq!(counted(2_000, "key"), "2,000 keys");
        assert_eq!(size(2 << 30), "2 GiB");
        assert_eq!(size(1_500 << 20), "1,500 MiB");
    }

    #[test]
    fn months_and_years_are_refused() {
        for (text, minutes) in [
            ("5M", "5m"),
            ("1h30M", "1h30m"),
            ("2 months", "2 m"),
            ("1y", "1m"),
        ] {
            let why = duration(text).unwrap_err().to_string();
            assert!(
                why.contains(&format!("write {minutes} for minutes")),
                "{why}"
            );
            assert_eq!(duration_with_unit(text), None);
        }
        assert_eq!(refuse_calendar_units("wrote 5M"), Ok(()));
    }
}
