//! The dates at which the worlds of an audit may begin.
//!
//! A fixed date lets a seed name the same run next month. But a certificate that was made today is not valid then. So an
//! audit has a list of candidates, and takes the first at which its system serves (`world/calendar.rs`):
//!
//! ```text
//! 2027-01-15T08:00:00Z    the default
//! 2027-03-02T11:20:07Z    that of a kept failure, whose certificate may have expired since
//! 2027-04-09T16:45:31Z    now
//! ```

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_engine::util::date::Date;

pub const DEFAULT_DATE: Date = Date::after_epoch(tribunal_virtual_time::DEFAULT_DATE);

/// The most dates of earlier runs that are tried. Each costs a start of the system.
const EARLIER_MAX: usize = 3;

/// The value of `--date`, or of `date` in a subject file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DateChoice {
    Now,
    At(Date),
}

impl FromStr for DateChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "now" => Ok(Self::Now),
            _ => text.parse().map(Self::At).map_err(|why| why + ", or `now`"),
        }
    }
}

/// Lists the dates to try, in order. `earlier` has those of the runs that the audit should be able to repeat.
pub(crate) fn candidates(
    choice: Option<DateChoice>,
    mut earlier: Vec<Date>,
    now: Date,
) -> Vec<Date> {
    earlier.retain(|it| *it != DEFAULT_DATE);
    earlier.sort_by(|one, other| other.cmp(one));
    earlier.dedup();
    earlier.truncate(EARLIER_MAX);

    match choice {
        Some(DateChoice::At(date)) => vec![date],
        Some(DateChoice::Now) => [&earlier[..], &[now]].concat(),
        None => [&[DEFAULT_DATE], &earlier[..], &[now]].concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_date_of_the_machine_comes_last() {
        let [old, new, now] =
            ["2030-01-01", "2030-02-01", "2030-03-01"].map(|it| it.parse().unwrap());
        let dates = |choice| candidates(choice, vec![old, DEFAULT_DATE, new, old], now);

        assert_eq!(dates(None), [DEFAULT_DATE, new, old, now]);
        assert_eq!(dates(Some(DateChoice::Now)), [new, old, now]);
        assert_eq!(dates(Some(DateChoice::At(old))), [old]);
    }
}
