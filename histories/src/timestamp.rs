//! Reads times in the forms that files use.
//!
//! ```text
//! 1713870000037000000          nanoseconds since any moment
//! 1713870000.037               seconds, as Python's time.time() gives them
//! 1713870000037.5              milliseconds, as performance.now() gives them
//! "2024-04-23T11:00:00.037Z"   a date and a time
//! ```
//!
//! The unit of a number with a fraction depends on its size: seconds, unless that would be too many of them, then
//! milliseconds, and so on. Whole numbers in the same file have the same unit. But whether a file has fractions is
//! known only after all of it has been read. Until then, times with a fraction have a [mark](FRACTION).

#[cfg(feature = "dates")]
mod date;

use crate::event::Event;
use crate::value::Value;

/// The mark of a time that was written with a fraction.
const FRACTION: u64 = 1 << 63;

/// The largest numbers that are taken for seconds, milliseconds and microseconds, which is about three centuries for
/// each, and the nanoseconds in that unit. Larger numbers are nanoseconds.
const UNITS: [(u64, u64); 3] = [
    (9_000_000_000, 1_000_000_000),
    (9_000_000_000_000, 1_000_000),
    (9_000_000_000_000_000, 1_000),
];

/// Reads the time from a field. Nil means that there is none, and so does the -1 that Jepsen writes if it had no clock.
///
/// # Errors
///
/// If the field holds anything else.
pub(crate) fn read(value: &Value) -> Result<Option<u64>, ()> {
    match value {
        Value::Nil | Value::Int(-1) => Ok(None),
        Value::Int(number) => u64::try_from(*number).map(Some).map_err(drop),
        Value::Number(digits) => Ok(fraction(digits)),
        Value::Text(text)
            if text
                .bytes()
                .all(|byte| byte.is_ascii_digit() || byte == b'.') =>
        {
            Value::number(text)
                .ok_or(())
                .and_then(|number| read(&number))
        }
        Value::Text(text) if let Some(number) = small_number(text) => read(&number),
        Value::Text(text) => date(text).map(Some).ok_or(()),
        _ => Err(()),
    }
}

/// Reads many dates. Most differ from the one before only in their seconds, so the rest is parsed once.
#[derive(Default)]
pub(crate) struct Minute<'a> {
    /// The texts before and after the seconds of the last date, and the time at which its minute began.
    last: Option<(&'a str, &'a str, u64)>,
}

impl<'a> Minute<'a> {
    /// Reads a text as [`read`] does.
    #[inline]
    pub(crate) fn read(&mut self, text: &'a str) -> Option<u64> {
        if let Some((before, zone, began)) = self.last
            && let Some((elapsed, rest)) = text.strip_prefix(before).and_then(seconds)
            && rest == zone
        {
            return Some(began + elapsed).filter(|moment| *moment < FRACTION);
        }

        let moment = read(&Value::text(text)).ok()??;
        self.last = text.match_indices(':').nth(1).and_then(|(colon, _)| {
            let (before, after) = text.split_at(colon + 1);
            let (elapsed, zone) = seconds(after)?;
            Some((before, zone, moment.checked_sub(elapsed)?))
        });
        Some(moment)
    }
}

/// Reads the seconds of a date, such as `19.037`, in nanoseconds. Also returns the zone that follows them.
#[inline]
fn seconds(text: &str) -> Option<(u64, &str)> {
    let (whole, length) = match *text.as_bytes() {
        [tens @ b'0'..=b'5', ones @ b'0'..=b'9', ref rest @ ..] => {
            let length = match rest {
                [b'.' | b',', digits @ ..] => {
                    digits.iter().take_while(|it| it.is_ascii_digit()).count()
                }
                _ => 0,
            };
            (u64::from(10 * (tens - b'0') + ones - b'0'), length)
        }
        _ => return None,
    };
    let (fraction, rest) = match length {
        0 => (0, &text[2..]),
        _ => (billionths(&text[3..3 + length])?, &text[3 + length..]),
    };

    // Go appends its monotonic clock, as in `m=+0.5`.
    let zone = match rest.starts_with(' ') {
        true => rest.split_once(" m=").map_or(rest, |(zone, _)| zone),
        false => rest,
    };
    let is_zone = !zone.starts_with(|it: char| it.is_ascii_digit() || it == '.' || it == ',');
    is_zone.then_some((whole * 1_000_000_000 + fraction, zone))
}

/// Reads a number with a negative exponent, as Python prints small times. A positive exponent means that a spreadsheet
/// has rounded the digits away.
fn small_number(text: &str) -> Option<Value> {
    let (_, exponent) = text.split_once(['e', 'E'])?;
    Value::number(text).filter(|_| exponent.starts_with('-'))
}

/// Reads a number in a unit of so many nanoseconds.
///
/// # Errors
///
/// If the field holds anything else.
pub(crate) fn read_in(value: &Value, unit: u64) -> Result<Option<u64>, ()> {
    let digits = match value {
        Value::Nil | Value::Int(-1) => return Ok(None),
        Value::Int(number) => &number.to_string(),
        Value::Text(text) if let Some(number) = small_number(text) => {
            return read_in(&number, unit);
        }
        Value::Number(digits) | Value::Text(digits) => &**digits,
        _ => return Err(()),
    };
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let whole = whole
        .parse::<u64>()
        .ok()
        .and_then(|whole| whole.checked_mul(unit));
    let rest = billionths(fraction).ok_or(())? * unit / 1_000_000_000;
    let moment = whole.and_then(|whole| whole.checked_add(rest));
    moment
        .filter(|moment| *moment < FRACTION)
        .map(Some)
        .ok_or(())
}

/// Returns the time so many nanoseconds after another.
pub(crate) fn after(moment: u64, nanoseconds: u64) -> u64 {
    moment.saturating_add(nanoseconds).min(FRACTION - 1)
}

/// Returns the step in nanoseconds between the numbers or dates that are written like this one. `unit` is that of its
/// whole part. A fraction has at least three digits, of which trailing zeros may be left out.
pub(crate) fn resolution(value: &Value, unit: u64) -> u64 {
    const DIGITS_MIN: usize = 3;

    let text = match value {
        Value::Number(text) | Value::Text(text) => &**text,
        _ => return unit,
    };
    // Go appends its monotonic clock, as in `m=+0.5`.
    let text = text.split_once(" m=").map_or(text, |(time, _)| time);
    let Some((_, fraction)) = text.split_once(['.', ',']) else {
        return if small_number(text).is_some() {
            1
        } else {
            unit
        };
    };

    let digits = fraction.bytes().take_while(u8::is_ascii_digit).count();
    (0..digits.max(DIGITS_MIN)).fold(unit, |step, _| (step / 10).max(1))
}

pub(crate) fn is_date(value: &Value) -> bool {
    value.as_name().and_then(date).is_some()
}

/// Describes what a time should look like, for a value that [`read`] rejects.
pub(crate) fn expected(value: &Value) -> &'static str {
    match value {
        Value::Text(text) if text.contains(['e', 'E']) && text.parse::<f64>().is_ok() => {
            "all digits, but a spreadsheet has rounded them; format the column as a number without an exponent"
        }
        _ if cfg!(feature = "dates") => "nanoseconds, fractional seconds, or a date and time",
        _ => {
            "nanoseconds or fractional seconds (dates need the feature `dates` of tribunal-histories)"
        }
    }
}

/// Reads the time from a number that does not fit a 64-bit integer. Returns `None` if the number is too long or
/// negative. Then the order of the lines counts.
fn fraction(digits: &str) -> Option<u64> {
    let (whole, fraction) = digits.split_once('.')?;
    let whole: u64 = whole.parse().ok()?;
    let rest = billionths(fraction)? / (1_000_000_000 / nanoseconds(whole));
    Some((in_unit(whole)? + rest) | FRACTION)
}

/// Reads the digits after a decimal point, as billionths.
fn billionths(digits: &str) -> Option<u64> {
    let mut digits = digits.bytes().chain([b'0'; 9]).take(9);
    digits.try_fold(0, |number, digit| {
        digit
            .is_ascii_digit()
            .then(|| 10 * number + u64::from(digit - b'0'))
    })
}

/// Guesses a file's unit from the size of a number. Returns how many nanoseconds the unit has.
fn nanoseconds(whole: u64) -> u64 {
    let unit = UNITS.iter().find(|(most, _)| whole < *most);
    unit.map_or(1, |(_, nanoseconds)| *nanoseconds)
}

/// Converts a whole number in the file's own unit to nanoseconds.
fn in_unit(whole: u64) -> Option<u64> {
    let moment = whole.checked_mul(nanoseconds(whole));
    moment.filter(|moment| *moment < FRACTION)
}

/// Reads a date and a time.
#[cfg(feature = "dates")]
fn date(text: &str) -> Option<u64> {
    date::nanoseconds(text).filter(|moment| *moment < FRACTION)
}

#[cfg(not(feature = "dates"))]
fn date(_: &str) -> Option<u64> {
    None
}

/// Removes the mark from a time, for readers that do not wait for the end of the file.
pub(crate) fn unmarked(moment: u64) -> u64 {
    moment & !FRACTION
}

/// Converts a time from a file in which some times have marks.
fn beside_fractions(moment: u64) -> u64 {
    match moment & FRACTION {
        0 => in_unit(moment).unwrap_or(moment),
        _ => unmarked(moment),
    }
}

/// Returns whether one time of a record is earlier than another.
pub(crate) fn is_earlier(one: u64, other: u64) -> bool {
    if (one | other) & FRACTION == 0 {
        return one < other;
    }
    beside_fractions(one) < beside_fractions(other)
}

/// Converts all times of a file to one unit, and removes their marks.
pub(crate) fn normalize_time_units(events: &mut [Event]) {
    let is_marked = |event: &Event| event.time_ns().is_some_and(|moment| moment & FRACTION != 0);
    if !events.iter().any(is_marked) {
        return;
    }
    for event in events {
        let moment = event.time_ns().map(beside_fractions);
        *event = event.at(moment);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::event::{FunctionId, Kind, Process};

    fn moment(text: &str) -> Result<Option<u64>, ()> {
        read(&serde_json::from_str(text).unwrap())
    }

    #[test]
    fn whole_numbers_are_nanoseconds_and_dates_are_dates() {
        assert_eq!(moment("12"), Ok(Some(12)));
        assert_eq!(moment("\"12\""), Ok(Some(12)));
        assert_eq!(moment("\"1.5\""), moment("1.5"));
        assert_eq!(moment("\"\""), Err(()));
        assert_eq!(moment("\"2.5e-06\""), moment("0.0000025"));
        assert_eq!(moment("null"), Ok(None));
        assert_eq!(moment("-1"), Ok(None));
        assert_eq!(moment("-2"), Err(()));
        assert_eq!(moment("true"), Err(()));
        assert_eq!(moment("\"soon\""), Err(()));
        let second = Ok(Some(1_000_000_500));
        assert_eq!(moment("\"1970-01-01T00:00:01.0000005Z\""), second);
        assert_eq!(moment("\"1970-01-01T01:00:01.0000005+01:00\""), second);
        assert_eq!(moment("\"1970-01-01 00:00:01,0000005\""), second);
        let leap = Ok(Some(1_709_208_000_000_000_000));
        assert_eq!(moment("\"2024-02-29T12:00:00Z\""), leap);
        assert_eq!(moment("\"2024-02-29T06:30:00-05:30\""), leap);

        for spelling in [
            "2024-02-29 12:00:00 +0000 UTC",
            "2024-02-29 13:00:00 +0100 CET m=+0.000012",
            "2024-02-29 09:00:00 -0300 -03",
            "2024-02-29 14:00:00.000+02",
            "2024-02-29 17:30:15+05:30:15",
            "2024-02-29 12:00:00 UTC",
            "2024/02/29 12:00:00.000000",
        ] {
            assert_eq!(moment(&format!("\"{spelling}\"")), leap, "{spelling}");
        }

        for wrong in [
            "2023-02-29T12:00:00Z",
            "2024-02-29 12:00:00 CET",
            "2024-02-29",
            "12:00:00",
            "2024-13-01T00:00:00Z",
            "1 2 3",
            "2024-02-29T12:00:00+1",
        ] {
            assert_eq!(moment(&format!("\"{wrong}\"")), Err(()), "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn a_date_does_not_depend_on_the_one_before(
            texts in prop::collection::vec(
                "(1970-01-01 00:00|2024-02-29T12:0[01]):[056][09]?([.,][0-9]{0,11})?(Z||\\+01:00| UTC|5| \\+0100 CET m=\\+0\\.[12])",
                1..40,
            )
        ) {
            let mut minute = Minute::default();
            for text in &texts {
                prop_assert_eq!(minute.read(text), read(&Value::text(text)).ok().flatten(), "{}", text);
            }
        }
    }

    #[test]
    fn of_a_file_with_fractions_the_whole_numbers_are_in_its_unit_too() {
        let in_file = |texts: &[&str]| -> Vec<u64> {
            let event = |text: &&str| {
                let event = Event::new(Process::Client(0), Kind::Ok, FunctionId(0));
                event.at(moment(text).unwrap())
            };
            let mut events: Vec<_> = texts.iter().map(event).collect();
            normalize_time_units(&mut events);
            events.iter().filter_map(Event::time_ns).collect()
        };
        assert_eq!(in_file(&["1", "2"]), [1, 2]);
        assert_eq!(
            in_file(&["1734537600", "1734537600.25", "1734537601.0"]),
            [
                1_734_537_600_000_000_000,
                1_734_537_600_250_000_000,
                1_734_537_601_000_000_000
            ]
        );

        assert_eq!(
            in_file(&["1734537600000.5", "1734537600001", "null"]),
            [1_734_537_600_000_500_000, 1_734_537_600_001_000_000]
        );
    }
}
