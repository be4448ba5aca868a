//! The four isolation levels that a SQL transaction can request.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_checkers::transactions::level::{Level, RequiredLevels};

/// An isolation level of the SQL standard, weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SqlIsolation {
    ReadUncommitted,
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl SqlIsolation {
    const ALL: [Self; 4] = [
        Self::ReadUncommitted,
        Self::ReadCommitted,
        Self::RepeatableRead,
        Self::Serializable,
    ];

    pub fn keywords(self) -> &'static str {
        match self {
            Self::ReadUncommitted => "READ UNCOMMITTED",
            Self::ReadCommitted => "READ COMMITTED",
            Self::RepeatableRead => "REPEATABLE READ",
            Self::Serializable => "SERIALIZABLE",
        }
    }

    /// Returns the level to request for a value of `--level`. This needs the value's text, because the checkers treat
    /// `repeatable-read` as another name of `serializable`.
    pub fn for_levels(names: &str) -> Option<Self> {
        let for_level = |name: &str| {
            let level = name.parse::<RequiredLevels>().ok()?.all()[0].level;
            let is_repeatable_read =
                name.to_lowercase().contains("repeatable") || name.contains("2.99");
            Some(match level {
                Level::ReadUncommitted => Self::ReadUncommitted,
                Level::ReadCommitted | Level::MonotonicAtomicView => Self::ReadCommitted,
                Level::Serializable if !is_repeatable_read => Self::Serializable,
                _ => Self::RepeatableRead,
            })
        };
        names.split(',').filter_map(for_level).max()
    }
}

impl FromStr for SqlIsolation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let words = text.to_uppercase().replace(['-', '_'], " ");
        Self::ALL.into_iter().find(|it| it.keywords() == words).ok_or_else(|| {
            format!(
                "`{text}` is not an isolation level of SQL; expected read-uncommitted, read-committed, repeatable-read \
                 or serializable"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checked_levels_choose_the_requested_one() {
        for (checked, requested) in [
            ("strict-serializable", "serializable"),
            ("repeatable-read", "REPEATABLE READ"),
            ("rc,strong-snapshot-isolation", "repeatable-read"),
            ("strong-read-committed", "read_committed"),
        ] {
            assert_eq!(
                SqlIsolation::for_levels(checked),
                Some(requested.parse().unwrap())
            );
        }
    }
}
