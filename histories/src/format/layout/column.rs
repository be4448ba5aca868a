//! The entries of a mapping, as `--column` takes them and reports print them.
//!
//! | entry | meaning |
//! |---|---|
//! | `reply.seen=output` | the field `seen` inside `reply` is the result |
//! | `arg@cas=old` | in the operation `cas`, `arg` is the expected value |
//! | `state:lost=info` | if `state` is `lost`, the outcome is unknown |

use std::fmt;
use std::str::FromStr;

use super::vocabulary::{Meaning, word};
use crate::role::FieldRole;

const ROLES: [(&str, FieldRole); 22] = [
    ("client", FieldRole::Process),
    ("op", FieldRole::Function),
    ("key", FieldRole::Key),
    ("value", FieldRole::Value),
    ("input", FieldRole::Input),
    ("output", FieldRole::Output),
    ("old", FieldRole::Old),
    ("new", FieldRole::New),
    ("start", FieldRole::Start),
    ("end", FieldRole::End),
    ("duration", FieldRole::Duration),
    ("time", FieldRole::Time),
    ("type", FieldRole::Type),
    ("id", FieldRole::Id),
    ("status", FieldRole::Outcome),
    ("error", FieldRole::Error),
    ("unknown", FieldRole::Unknown),
    ("failed", FieldRole::Failed),
    ("found", FieldRole::Found),
    ("swapped", FieldRole::Swapped),
    ("records", FieldRole::Records),
    ("ignore", FieldRole::Ignore),
];

const MEANINGS: [(&str, Meaning); 6] = [
    ("invoke", Meaning::Invoke),
    ("return", Meaning::Returned),
    ("ok", Meaning::Ok),
    ("absent", Meaning::Absent),
    ("fail", Meaning::Fail),
    ("info", Meaning::Info),
];

const UNITS: [(&str, u64); 4] = [
    ("_ns", 1),
    ("_us", 1_000),
    ("_ms", 1_000_000),
    ("_s", 1_000_000_000),
];

/// The role of a field, or the meaning of one of its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The names that lead to the field, separated by dots.
    pub(crate) path: String,
    /// The only operation to which the entry applies.
    pub(crate) op: Option<String>,
    pub(crate) rule: Rule,
    /// True if the user wrote it.
    pub(crate) is_stated: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// A role. A time may have a unit, in nanoseconds.
    Role(FieldRole, Option<u64>),
    /// The meaning of a value. The empty word also stands for a missing field.
    Word(String, Meaning),
}

impl Column {
    pub(crate) fn inferred(path: &str, rule: Rule) -> Self {
        Self {
            path: path.to_owned(),
            op: None,
            rule,
            is_stated: false,
        }
    }

    pub(crate) fn with_role(path: &str, role: FieldRole) -> Self {
        let name = path.rsplit('.').next().unwrap_or(path);
        Self::inferred(
            path,
            Rule::Role(role, FieldRole::unit(name).filter(|_| role.is_time())),
        )
    }

    pub(crate) fn role(&self) -> Option<FieldRole> {
        match self.rule {
            Rule::Role(role, _) => Some(role),
            Rule::Word(..) => None,
        }
    }

    pub(crate) fn unit(&self) -> Option<u64> {
        match self.rule {
            Rule::Role(_, unit) => unit,
            Rule::Word(..) => None,
        }
    }

    /// Returns whether the entry names a field, perhaps without the structures around it.
    pub(crate) fn names(&self, path: &str) -> bool {
        path.strip_suffix(&self.path)
            .is_some_and(|outer| outer.is_empty() || outer.ends_with('.'))
    }

    pub(crate) fn applies_to(&self, op: &str) -> bool {
        self.op
            .as_ref()
            .is_none_or(|own| own.eq_ignore_ascii_case(op))
    }

    /// Returns the field name that means the same in a file of events, if there is one.
    pub(crate) fn event_name(&self) -> Option<String> {
        match self.role().filter(|_| self.op.is_none())? {
            FieldRole::Ignore => Some(format!("{}{}", super::IGNORED, self.path)),
            role => role.best_name().map(str::to_owned),
        }
    }
}

fn named<T: Copy>(table: &[(&str, T)], name: &str) -> Option<T> {
    table
        .iter()
        .find(|entry| entry.0 == name)
        .map(|entry| entry.1)
}

fn name_of<T: PartialEq>(table: &[(&'static str, T)], value: &T) -> &'static str {
    table
        .iter()
        .find(|entry| entry.1 == *value)
        .map_or("", |entry| entry.0)
}

impl FromStr for Column {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, role) = text
            .rsplit_once('=')
            .filter(|(name, _)| !name.is_empty())
            .ok_or("expected NAME=ROLE, as in took=duration_us")?;

        let (name, rule) = if let Some(((name, value), meaning)) =
            name.split_once(':').zip(named(&MEANINGS, role))
        {
            (name, Rule::Word(word(&value.into()), meaning))
        } else {
            let known = named(&ROLES, role).or_else(|| Some(FieldRole::of(role)?.0));
            let known = known.ok_or_else(|| {
                format!(
                    "unknown role `{role}`; the roles are {} (a time may have a unit, as in start_ms), and NAME:WORD \
                     can be {}",
                    ROLES.map(|role| role.0).join(", "),
                    MEANINGS.map(|meaning| meaning.0).join(", ")
                )
            })?;
            (name, Rule::Role(known, FieldRole::unit(role)))
        };

        let scoped = name
            .rsplit_once('@')
            .filter(|(path, _)| !path.is_empty() && !path.ends_with('.'));
        Ok(Self {
            path: scoped.map_or(name, |(path, _)| path).to_owned(),
            op: scoped.map(|(_, op)| op.to_owned()),
            rule,
            is_stated: true,
        })
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)?;
        if let Some(op) = &self.op {
            write!(f, "@{op}")?;
        }
        match &self.rule {
            Rule::Role(role, unit) => write!(
                f,
                "={}{}",
                name_of(&ROLES, role),
                name_of(&UNITS, &unit.unwrap_or(0))
            ),
            Rule::Word(word, meaning) => write!(f, ":{word}={}", name_of(&MEANINGS, meaning)),
        }
    }
}

/// The meaning of a file's fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mapping(pub Vec<Column>);

impl Mapping {
    /// Returns whether a field is declared to be irrelevant.
    pub fn ignores(&self, name: &str) -> bool {
        let mut ignored = self
            .0
            .iter()
            .filter(|it| it.is_stated && it.role() == Some(FieldRole::Ignore));
        name.starts_with(super::IGNORED)
            || ignored.any(|it| it.path.split('.').any(|part| part == name))
    }
}

/// Writes the option that states the mapping, quoted for a shell.
impl fmt::Display for Mapping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = Vec::from_iter(self.0.iter().map(Column::to_string)).join(",");
        if entries
            .chars()
            .all(|it| it.is_alphanumeric() || "=,.:@_-".contains(it))
        {
            write!(f, "--column {entries}")
        } else {
            write!(f, "--column '{}'", entries.replace('\'', r"'\''"))
        }
    }
}
