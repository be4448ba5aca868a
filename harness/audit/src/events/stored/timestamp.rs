//! Finds the time at which a line was logged.
//!
//! | line | from |
//! |---|---|
//! | `n1 \| 2025-01-02T03:04:05.6+01:00 …`, `[2025/01/02 03:04:05,600] …` | most loggers |
//! | `Jan  2 03:04:05 …`, `I0102 03:04:05.600000 …` | syslog, glog |
//! | `{"ts":1735787045.6,…}`, `{…,"time":"2025-01-02T03:04:05Z"}` | JSON |

use chrono::format::{Fixed, Item, Parsed, parse_and_remainder};
use chrono::{Month, NaiveDate, NaiveTime};

use super::envelope::Line;

/// A time that begins later in a line belongs to its message.
const PREFIX_BYTES_MAX: usize = 120;

const JSON_KEYS: [&str; 5] = [
    "\"time\"",
    "\"ts\"",
    "\"timestamp\"",
    "\"@timestamp\"",
    "\"__REALTIME_TIMESTAMP\"",
];

/// The year of dates without one. It has a 29 February.
const ANY_YEAR: u32 = 2000;

const NANOSECOND_DIGITS: usize = 9;
const MICROSECOND_DIGITS: usize = 6;

/// A time that is only compared with others of the same log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp {
    seconds: i64,
    nanoseconds: i64,
    /// True if it has microseconds, so that two calls of the logger hardly ever get the same.
    pub(super) is_precise: bool,
}

impl Line {
    /// Returns the time in the envelope, or else the server's own.
    pub fn time(&self) -> Option<Timestamp> {
        Timestamp::of(&self.stored).or_else(|| Timestamp::of(self.written.as_ref()?))
    }
}

/// Splits a text after its leading digits.
fn digits(text: &str) -> (&str, &str) {
    text.split_at(
        text.find(|it: char| !it.is_ascii_digit())
            .unwrap_or(text.len()),
    )
}

/// Returns the date at the end of a text.
fn date(text: &str) -> Option<NaiveDate> {
    let mut words = text
        .trim_end_matches(['T', ' ', '_'])
        .rsplit(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty());
    let ymd = |year: u32, month, day| NaiveDate::from_ymd_opt(year.try_into().ok()?, month, day);

    let last = words.next()?;
    if let Some(glog) = last.strip_prefix(['I', 'W', 'E', 'F']) {
        let number: u32 = glog.parse().ok()?;
        return ymd(
            ANY_YEAR.max(number / 10_000),
            number / 100 % 100,
            number % 100,
        );
    }

    let (last, middle): (u32, _) = (last.parse().ok()?, words.next()?);
    let first = words.next().and_then(|it| it.parse().ok()).unwrap_or(0);
    match middle.parse::<Month>() {
        Ok(month) if last > 31 => ymd(last, month.number_from_month(), first),
        Ok(month) => ymd(ANY_YEAR, month.number_from_month(), last),
        Err(_) => {
            let (year, middle, outer) = (first.max(last), middle.parse().ok()?, first.min(last));
            ymd(year, middle, outer).or_else(|| ymd(year, outer, middle))
        }
    }
}

/// Returns the seconds of a zone such as `+01:00` or ` -0800`.
fn offset(text: &str) -> Option<i64> {
    let mut parsed = Parsed::new();
    parse_and_remainder(
        &mut parsed,
        text,
        [Item::Fixed(Fixed::TimezoneOffset)].iter(),
    )
    .ok()?;
    parsed.offset().map(i64::from)
}

impl Timestamp {
    fn of(line: &str) -> Option<Self> {
        let (prefix, json) = line.split_once('{').unwrap_or((line, ""));
        Self::of_clock(prefix).or_else(|| {
            // A nested object may be a user's command.
            let fields = JSON_KEYS.iter().filter_map(|key| json.split_once(key));
            let mut outer = fields
                .filter(|(before, _)| before.matches('{').count() == before.matches('}').count());
            let value = outer
                .next()?
                .1
                .trim_start_matches([':', ' ', '"'])
                .split('"')
                .next()?;
            let (seconds, rest) = digits(value);
            Self::of_clock(value).or_else(|| Some(Self::new(seconds.parse().ok()?, rest)))
        })
    }

    fn of_clock(text: &str) -> Option<Self> {
        let colons = text[..text.floor_char_boundary(PREFIX_BYTES_MAX)].match_indices(':');
        colons.into_iter().find_map(|(colon, _)| {
            let (before, clock) = text.split_at_checked(colon.checked_sub(2)?)?;
            let (clock, rest) = clock.split_at_checked("00:00:00".len())?;
            let clock = NaiveTime::parse_from_str(clock, "%H:%M:%S").ok()?;
            let moment = date(before).unwrap_or_default().and_time(clock);
            Some(Self::new(moment.and_utc().timestamp(), rest))
        })
    }

    /// `rest` may begin with a fraction and a zone.
    fn new(seconds: i64, rest: &str) -> Self {
        let (fraction, zone) = rest.strip_prefix(['.', ',']).map_or(("", rest), digits);
        let padded = fraction
            .bytes()
            .chain(std::iter::repeat(b'0'))
            .take(NANOSECOND_DIGITS);
        Self {
            seconds: seconds.saturating_sub(offset(zone).unwrap_or(0)),
            nanoseconds: padded.fold(0, |sum, digit| 10 * sum + i64::from(digit - b'0')),
            is_precise: fraction.len() >= MICROSECOND_DIGITS,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_lines_have_greater_times() {
        for (earlier, later) in [
            (
                "n1 | 2024-12-31T23:59:59.9Z a",
                "n1 | 2025-01-01T00:00:00Z a",
            ),
            (
                "[2025/10/26 02:30:00.000 +02:00]",
                "[2025/10/26 02:10:00.000 +01:00]",
            ),
            ("2025-03-01T00:30:00Z a", "2025-02-28T23:30:00-02:00 a"),
            ("12/30/2025 23:00:00 a", "12/31/2025 01:00:00 a"),
            ("[2025-01-02 03:04:05,09]", "[2025-01-02 03:04:05,1]"),
            ("Jan 31 23:00:00 a", "Feb  1 01:00:00 a"),
            (
                "7:M 31 Jan 2025 23:00:00.000",
                "7:M 01 Feb 2025 01:00:00.000",
            ),
            ("W0131 23:00:00.000000", "I0201 01:00:00.000000"),
            (r#"{"ts":9.5,"a":1}"#, r#"{"ts":10,"a":1}"#),
        ] {
            assert!(
                Timestamp::of(earlier).unwrap() < Timestamp::of(later).unwrap(),
                "{later}"
            );
        }
        assert_eq!(Timestamp::of(r#"{"value":{"time":"03:04:05"}}"#), None);
    }
}
