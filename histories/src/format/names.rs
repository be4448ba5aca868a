//! The table of formats: names, extensions and descriptions.

use std::fmt;
use std::str::FromStr;

/// A format that histories are read from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    /// [`jsonl`](super::jsonl).
    Jsonl,
    /// [`edn`](super::edn).
    Edn,
    /// [`jepsen_json`](super::jepsen_json).
    JepsenJson,
    /// [`jepsen_log`](super::jepsen_log).
    JepsenLog,
    /// [`operations`](super::operations).
    Operations,
    /// [`operations::table`](super::operations::table).
    Table,
    /// [`transactions::plume`](super::transactions::plume).
    Plume,
    /// [`transactions::awdit`](super::transactions::awdit).
    Awdit,
    /// [`dbcop`](super::dbcop).
    Dbcop,
    /// Parquet, with the feature `columnar`.
    Parquet,
}

/// What to do about a format that this build does not have.
pub(super) const NOT_BUILT: &str = "rebuild tribunal with `--features columnar`";

/// The description of a format: a row of [`Format::info`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormatInfo {
    /// Its name on the command line and in reports.
    pub name: &'static str,
    /// Other names that are understood.
    pub aliases: &'static [&'static str],
    /// The usual extensions of its files.
    pub extensions: &'static [&'static str],
    /// One line about it.
    pub description: &'static str,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 10] = [
        Self::Jsonl,
        Self::Edn,
        Self::JepsenJson,
        Self::JepsenLog,
        Self::Operations,
        Self::Table,
        Self::Plume,
        Self::Awdit,
        Self::Dbcop,
        Self::Parquet,
    ];

    /// Returns its row of the table.
    pub fn info(self) -> FormatInfo {
        let (name, aliases, extensions, description): (_, &[_], &[_], _) = match self {
            Self::Jsonl => (
                "jsonl",
                &["native", "tribunal", "ndjson"],
                &["jsonl", "ndjson"],
                "the native format: one JSON object per line",
            ),
            Self::Edn => (
                "edn",
                &["jepsen", "jepsen-edn", "knossos", "elle", "porcupine"],
                &["edn", "txt"],
                "operation maps of Jepsen, Knossos and Elle, and Porcupine's key-value logs",
            ),
            Self::JepsenJson => (
                "jepsen-json",
                &["json", "elle-cli"],
                &["json"],
                "Jepsen's operations as JSON: an array or a stream of objects",
            ),
            Self::JepsenLog => (
                "jepsen-log",
                &["log"],
                &["log", "txt"],
                "the operations in Jepsen's text logs and history.txt",
            ),
            Self::Operations => (
                "operations",
                &["intervals", "porcupine-json"],
                &[],
                "one JSON object per operation, with its start and end, as for Porcupine",
            ),
            Self::Table => (
                "table",
                &["csv", "tsv"],
                &["csv", "tsv"],
                "one line per operation or event, with columns separated by commas, tabs or spaces",
            ),
            Self::Plume => (
                "plume",
                &["plume-text", "polysi", "isovista"],
                &["txt"],
                "Plume, PolySI and IsoVista transactions: one w(key,value,session,transaction) per step",
            ),
            Self::Awdit => (
                "awdit",
                &["awdit-text"],
                &["txt"],
                "AWDIT transactions: one `r key value` per step, with separator lines between transactions",
            ),
            Self::Dbcop => (
                "dbcop",
                &[],
                &["hist"],
                "dbcop transactions, as JSON or text: [x:=1 y==2]",
            ),
            Self::Parquet => (
                "parquet",
                &["columnar"],
                &["parquet"],
                "columnar files for DuckDB, pandas and Polars (needs the `columnar` feature)",
            ),
        };

        FormatInfo {
            name,
            aliases,
            extensions,
            description,
        }
    }

    /// Returns its name.
    pub fn name(self) -> &'static str {
        self.info().name
    }

    /// Returns whether its events have no times, and are ordered only within each process.
    pub fn is_untimed(self) -> bool {
        matches!(self, Self::Plume | Self::Awdit | Self::Dbcop)
    }

    /// Returns the names of all formats, for messages.
    pub(super) fn names() -> String {
        Self::ALL.map(Self::name).join(", ")
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// There is no format with this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown format `{0}`; the formats are {names}", names = Format::names())]
pub struct UnknownFormat(pub String);

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let called = |format: &Self| {
            let info = format.info();
            info.name == name || info.aliases.contains(&name)
        };
        Self::ALL
            .into_iter()
            .find(called)
            .ok_or_else(|| UnknownFormat(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_and_alias_means_one_format() {
        let mut seen = std::collections::BTreeSet::new();
        for format in Format::ALL {
            let info = format.info();
            for name in info.aliases.iter().chain([&info.name]) {
                assert_eq!(name.parse(), Ok(format));
                assert!(seen.insert(*name), "{name}");
            }
        }
        insta::assert_snapshot!(
            "word".parse::<Format>().unwrap_err(),
            @"unknown format `word`; the formats are jsonl, edn, jepsen-json, jepsen-log, operations, table, plume, awdit, dbcop, parquet"
        );
    }
}
