//! Reads the times and durations of a record.

use std::borrow::Cow;

use super::super::layout::{Cell, Layout};
use crate::role::FieldRole;
use crate::timestamp;
use crate::value::Value;

/// The unit of a date, in nanoseconds.
const SECOND: u64 = 1_000_000_000;

impl Layout {
    /// Returns the start and the end of an operation, if the records have only one of them and a duration.
    pub(in super::super) fn span(&self, time: Value, duration: Value) -> Option<(u64, u64)> {
        let cell = |column, value| Cell {
            column: Cow::Borrowed(column),
            name: &Value::Nil,
            value,
        };
        let column = self.only(FieldRole::Start).or(self.only(FieldRole::End))?;

        let duration = cell(self.only(FieldRole::Duration)?, duration);
        let (start, end) = cell(column, time).with_duration(&duration).ok()?;
        start.zip(end)
    }
}

impl Cell<'_> {
    fn unreadable(&self) -> String {
        let time = &self.value;
        format!(
            "cannot read the time {time}; expected {}",
            timestamp::expected(time)
        )
    }

    /// Reads a time whose unit is that of the whole file.
    pub(super) fn time(&self) -> Result<Option<u64>, String> {
        timestamp::read(&self.value).map_err(|()| self.unreadable())
    }

    /// Reads a number in a known unit.
    pub(super) fn nanoseconds(&self, unit: u64) -> Result<Option<u64>, String> {
        timestamp::read_in(&self.value, unit).map_err(|()| self.unreadable())
    }

    /// Returns how many nanoseconds may have been cut off when the number was written.
    pub(super) fn uncertainty(&self, unit: u64) -> u64 {
        timestamp::resolution(&self.value, unit) - 1
    }

    /// Returns the earliest possible start and the latest possible end of an operation, from one of them and its duration.
    pub(super) fn with_duration(
        &self,
        duration: &Self,
    ) -> Result<(Option<u64>, Option<u64>), String> {
        let is_end = self.column.role() == Some(FieldRole::End);
        let is_date = timestamp::is_date(&self.value);
        let time_unit = is_date.then_some(SECOND).or(self.column.unit());
        let time_unit = time_unit.ok_or_else(|| self.unknown_unit())?;
        let unit = duration.column.unit();
        let unit = unit.ok_or_else(|| duration.unknown_unit())?;

        let time = if is_date {
            self.time()?
        } else {
            self.nanoseconds(time_unit)?
        };
        let longest = duration.nanoseconds(unit)?;
        let longest = longest.map(|took| took + duration.uncertainty(unit));
        let latest = time.map(|time| timestamp::after(time, self.uncertainty(time_unit)));

        Ok(if is_end {
            // An operation without a duration may have begun at any time.
            let began = time.map(|ended| ended.saturating_sub(longest.unwrap_or(ended)));
            (began, latest.filter(|_| longest.is_some()))
        } else {
            let ended = latest.zip(longest);
            (
                time,
                ended.map(|(began, took)| timestamp::after(began, took)),
            )
        })
    }

    fn unknown_unit(&self) -> String {
        let name = &self.column.path;
        let option = |role| format!("`--column {name}={role}_ms`");
        let example = match self.column.role() {
            Some(FieldRole::Duration) => option("duration"),
            Some(FieldRole::End) => option("end"),
            _ if FieldRole::of(name).is_some_and(|it| it.0 == FieldRole::Time) => {
                format!("{} or {}", option("start"), option("end"))
            }
            _ => option("start"),
        };
        format!("the unit of `{name}` is unknown; name it (s, ms, us or ns), as in {example}")
    }
}
