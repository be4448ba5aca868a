//! A change of a subject file that a report suggests. It is data, and is put into words in the file's own format.
//!
//! ```
//! use tribunal_engine::judge::advice::FileFormat;
//!
//! let advice = |format: FileFormat| format.advise(&["operation", "read", "absent"], [404]).to_string();
//! assert_eq!(advice(FileFormat::Toml), "add `absent = [404]` to [operation.read]");
//! assert_eq!(advice(FileFormat::Compose), "add `absent: [404]` to x-tribunal.operation.read");
//! ```

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The format of a subject file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileFormat {
    Toml,
    Compose,
}

impl FileFormat {
    /// Suggests a value for a key, which follows the names of its tables.
    pub fn advise(self, key: &[&str], value: impl Serialize) -> Advice {
        assert!(!key.is_empty(), "advice needs a key");
        Advice {
            format: self,
            key: key.iter().map(|it| (*it).to_owned()).collect(),
            value: json!(value),
            is_set: false,
        }
    }
}

/// A key of a subject file, and the value that it should have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advice {
    pub format: FileFormat,
    pub key: Vec<String>,
    pub value: Value,
    /// True if the file has the key already.
    #[serde(default)]
    pub is_set: bool,
}

impl Advice {
    /// Puts the entries that the file has before those of a list.
    #[must_use]
    pub fn keeping(mut self, listed: &[impl Serialize]) -> Self {
        if let Value::Array(items) = &mut self.value {
            items.splice(..0, listed.iter().map(|it| json!(it)));
        }
        self.is_set = !listed.is_empty();
        self
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, tables) = self.key.split_last().ok_or(fmt::Error)?;
        // TOML and YAML both read scalars and lists as JSON writes them.
        let value = match &self.value {
            Value::Array(items) => {
                let items = Vec::from_iter(items.iter().map(Value::to_string));
                format!("[{}]", items.join(", "))
            }
            scalar => scalar.to_string(),
        };

        let (line, place) = match (self.format, tables) {
            (FileFormat::Toml, []) => (format!("{name} = {value}"), "the subject file".to_owned()),
            (FileFormat::Toml, _) => (
                format!("{name} = {value}"),
                format!("[{}]", tables.join(".")),
            ),
            (FileFormat::Compose, _) => {
                let path = String::from_iter(tables.iter().map(|it| format!(".{it}")));
                // Compose would take a single `$` for a variable.
                (
                    format!("{name}: {}", value.replace('$', "$$")),
                    format!("x-tribunal{path}"),
                )
            }
        };

        match (self.format, tables) {
            _ if self.is_set => write!(f, "change its line in {place} to `{line}`"),
            (FileFormat::Toml, []) => write!(f, "begin {place} with `{line}`"),
            _ => write!(f, "add `{line}` to {place}"),
        }
    }
}

impl Ord for Advice {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.to_string().cmp(&other.to_string())
    }
}

impl PartialOrd for Advice {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
