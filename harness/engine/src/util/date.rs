//! The date at which a run in virtual time begins.

use std::fmt;
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

/// The beginning of the year 2200. Clocks count nanoseconds in 63 bits, which last until 2262.
const SECONDS_MAX: u64 = 7_258_118_400;

/// A date and a time of day in UTC, to the second. It is written as `2027-01-15T08:00:00Z`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Date {
    seconds: u64,
}

impl Date {
    pub const fn after_epoch(time: Duration) -> Self {
        Self {
            seconds: time.as_secs(),
        }
    }

    /// Returns the machine's date. It is rounded up, so that a certificate from this very second is valid then.
    #[expect(clippy::disallowed_methods, reason = "this is the machine's date")]
    pub fn now() -> Self {
        let time = SystemTime::now().duration_since(UNIX_EPOCH);
        Self::after_epoch(time.unwrap_or_default() + Duration::from_secs(1))
    }

    pub fn since_epoch(self) -> Duration {
        Duration::from_secs(self.seconds)
    }
}

impl FromStr for Date {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let midnight = if text.contains(':') { "" } else { "T00:00:00" };
        let time = humantime::parse_rfc3339_weak(&format!("{text}{midnight}")).ok();
        let date = time.and_then(|it| it.duration_since(UNIX_EPOCH).ok());

        date.map(Self::after_epoch)
            .filter(|it| it.seconds < SECONDS_MAX)
            .ok_or_else(|| {
                "expected a date in UTC between 1970 and 2199, such as 2028-02-29 or 2028-02-29T23:59:00Z".to_owned()
            })
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_rfc3339_seconds(UNIX_EPOCH + self.since_epoch()).fmt(f)
    }
}

impl TryFrom<String> for Date {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Date> for String {
    fn from(date: Date) -> Self {
        date.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_read_with_or_without_its_time() {
        for (text, written) in [
            ("2028-02-29", "2028-02-29T00:00:00Z"),
            ("2028-02-29 23:59:01", "2028-02-29T23:59:01Z"),
            ("2199-12-31T23:59:59Z", "2199-12-31T23:59:59Z"),
        ] {
            assert_eq!(text.parse::<Date>().unwrap().to_string(), written);
        }
        for text in [
            "",
            "2027-02-29",
            "1969-12-31",
            "2200-01-01",
            "2028-01-01T00:00:00+02:00",
        ] {
            text.parse::<Date>().unwrap_err();
        }
    }
}
