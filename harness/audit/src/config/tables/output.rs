//! The table `[output]` of a subject file: properties of what the nodes print.
//!
//! ```toml
//! [output]
//! eventually_ms = 30000
//! at_least_once.receipt = { operation = "order", match = 'sent receipt (?<key>\d+)' }
//! agree.one-leader-per-term = '(?<value>n\d+) leads in term (?<key>\d+)'
//! ```

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use regex_lite::Regex;
use serde::Deserialize;

use crate::config::error::{ConfigError, Text, ensure, pattern, wrong};

/// Properties of what the nodes print. Each has a name and regular expressions, as in `never.crash = 'panic'`.
#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub(crate) struct OutputTable {
    /// No line matches.
    never: BTreeMap<String, Text>,
    /// A line matches in at least one run. The search steers towards it.
    sometimes: BTreeMap<String, Text>,
    /// Within a run, all lines with the same capture `key` have the same capture `value`. Some line must match.
    agree: BTreeMap<String, Text>,
    /// Each acknowledged operation has a line with its key.
    at_least_once: BTreeMap<Text, AtLeastOnceTable>,
    /// No two lines have the same key.
    at_most_once: BTreeMap<Text, Text>,
    /// Two holders of a key never overlap.
    exclusive: BTreeMap<Text, ExclusiveTable>,
    /// How long a run goes on after the faults.
    pub(crate) eventually_ms: Option<NonZeroU32>,
    /// Lines that match are not judged.
    ignore: Vec<Text>,
}

/// The property that each acknowledged operation has a line with its key.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct AtLeastOnceTable {
    /// The name of the operation.
    operation: Text,
    /// A regular expression with a capture `key`.
    #[serde(rename = "match")]
    pattern: Text,
    /// The part of the operation that is the key: `value`, `key`, `result`, or a path such as `result.id`. Default:
    /// `"value"`.
    by: Option<Text>,
}

/// The property that a key has one holder at a time.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct ExclusiveTable {
    /// A regular expression for the line with which a node takes the capture `key`.
    begin: Text,
    /// A regular expression for the line with which it releases it. Default: the end of its process.
    end: Option<Text>,
}

/// The property that each acknowledged operation has a line with its key.
#[derive(Clone, Debug)]
pub(crate) struct AtLeastOnce {
    pub(crate) name: &'static str,
    pub(crate) operation: String,
    pub(crate) pattern: Regex,
    /// The part of an operation that has the key, and the path of fields or indexes within it.
    pub(crate) part: OperationPart,
    pub(crate) path: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum OperationPart {
    Key,
    Value,
    Result,
}

/// The property that a key has one holder at a time.
#[derive(Clone, Debug)]
pub(crate) struct Exclusive {
    pub(crate) name: &'static str,
    pub(crate) begin: Regex,
    /// `None` if a node holds its keys until its process ends.
    pub(crate) end: Option<Regex>,
}

/// The name of a property, and its pattern.
pub(crate) type Property = (&'static str, Regex);

#[derive(Clone, Debug, Default)]
pub(crate) struct OutputProperties {
    /// No line may match.
    pub(crate) never: Vec<Property>,
    /// Some line of some run must match.
    pub(crate) sometimes: Vec<Property>,
    /// Lines with the same `key` must have the same `value`.
    pub(crate) agree: Vec<Property>,
    pub(crate) at_least_once: Vec<AtLeastOnce>,
    /// No two lines may have the same `key`.
    pub(crate) at_most_once: Vec<Property>,
    pub(crate) exclusive: Vec<Exclusive>,
    /// Lines that are not judged.
    pub(crate) ignore: Vec<Regex>,
}

/// The file is read once, so the names may leak.
fn properties(table: &BTreeMap<String, Text>) -> Result<Vec<Property>, ConfigError> {
    let properties = table
        .iter()
        .map(|(name, text)| Ok((&*name.clone().leak(), pattern(text)?)));
    properties.collect()
}

fn leaked(name: &Text) -> &'static str {
    name.get_ref().clone().leak()
}

/// Compiles a pattern whose only named group is `key`, or that has none.
fn keyed_pattern(text: &Text, has_key: bool) -> Result<Regex, ConfigError> {
    let pattern = pattern(text)?;
    let why = if has_key {
        "expected a group (?<key>…), and no other named group"
    } else {
        "`begin` has no group (?<key>…); add it there, or remove the named groups here"
    };
    let is_right = pattern
        .capture_names()
        .flatten()
        .eq(has_key.then_some("key"));
    ensure(is_right, text, why)?;
    Ok(pattern)
}

impl AtLeastOnceTable {
    fn property(&self, name: &Text) -> Result<AtLeastOnce, ConfigError> {
        let mut path = self
            .by
            .as_ref()
            .map_or("value", |it| it.get_ref())
            .split('.');
        let part = match path.next() {
            Some("key") => OperationPart::Key,
            Some("value") => OperationPart::Value,
            Some("result") => OperationPart::Result,
            _ => {
                let why = "`by` must be value, key or result, or a field such as result.id";
                return Err(wrong(self.by.as_ref().unwrap_or(name), why));
            }
        };

        Ok(AtLeastOnce {
            name: leaked(name),
            operation: self.operation.get_ref().clone(),
            pattern: keyed_pattern(&self.pattern, true)?,
            part,
            path: path.map(str::to_owned).collect(),
        })
    }
}

impl ExclusiveTable {
    fn property(&self, name: &Text) -> Result<Exclusive, ConfigError> {
        let has_key = pattern(&self.begin)?.capture_names().any(|it| it.is_some());
        let end = self.end.as_ref().map(|end| keyed_pattern(end, has_key));
        Ok(Exclusive {
            name: leaked(name),
            begin: keyed_pattern(&self.begin, has_key)?,
            end: end.transpose()?,
        })
    }
}

impl OutputTable {
    /// Lists the properties that relate lines by a key.
    fn keyed_names(&self) -> impl Iterator<Item = &Text> {
        let names = self.at_least_once.keys().chain(self.at_most_once.keys());
        names.chain(self.exclusive.keys())
    }

    /// Lists the properties that a run can violate.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        let keyed = self.keyed_names().map(Text::get_ref);
        keyed
            .chain(self.never.keys())
            .chain(self.agree.keys())
            .map(String::as_str)
    }

    pub(crate) fn has_properties(&self) -> bool {
        self.names().next().is_some()
    }

    /// Finds properties that cannot be judged. `is_made` says whether some workload may have an operation.
    pub(super) fn check(
        &self,
        has_hosts: bool,
        is_made: impl Fn(&str) -> bool,
    ) -> Result<(), ConfigError> {
        for name in self.keyed_names() {
            let count = self.names().filter(|it| it == name.get_ref()).count();
            ensure(
                count == 1,
                name,
                format!("two properties are called `{name}`; rename one"),
            )?;
        }
        for name in self.at_least_once.keys().chain(self.at_most_once.keys()) {
            let why = format!(
                "`{name}` needs `eventually_ms` in [output]; set it to more than the longest lease or retry delay"
            );
            ensure(self.eventually_ms.is_some(), name, why)?;
        }
        for AtLeastOnceTable { operation, .. } in self.at_least_once.values() {
            let why = format!(
                "no workload has the operation `{operation}`; correct the name, or add it to one"
            );
            ensure(is_made(operation.get_ref()), operation, why)?;
        }
        for name in self.exclusive.keys() {
            let why =
                "the order of lines from other machines is unknown; remove `exclusive` or [hosts]";
            ensure(!has_hosts, name, why)?;
        }
        Ok(())
    }

    pub(crate) fn properties(&self) -> Result<OutputProperties, ConfigError> {
        let agree = properties(&self.agree)?;
        for ((_, pattern), text) in agree.iter().zip(self.agree.values()) {
            let names: Vec<_> = pattern.capture_names().flatten().collect();
            let is_right = names.contains(&"value")
                && names.iter().all(|name| ["key", "value"].contains(name));
            let why =
                "expected a group (?<value>…) that must agree, and optionally a group (?<key>…)";
            ensure(is_right, text, why)?;
        }

        let at_least_once = self
            .at_least_once
            .iter()
            .map(|(name, it)| it.property(name));
        let at_most_once = self
            .at_most_once
            .iter()
            .map(|(name, text)| Ok((leaked(name), keyed_pattern(text, true)?)));
        let exclusive = self.exclusive.iter().map(|(name, it)| it.property(name));
        Ok(OutputProperties {
            at_least_once: at_least_once.collect::<Result<_, _>>()?,
            at_most_once: at_most_once.collect::<Result<_, ConfigError>>()?,
            exclusive: exclusive.collect::<Result<_, _>>()?,
            never: properties(&self.never)?,
            sometimes: properties(&self.sometimes)?,
            agree,
            ignore: self.ignore.iter().map(pattern).collect::<Result<_, _>>()?,
        })
    }
}

impl OutputProperties {
    pub(crate) fn ignores(&self, line: &str) -> bool {
        self.ignore.iter().any(|it| it.is_match(line))
    }

    /// Lists the properties that prove nothing unless they have had something to check.
    pub(crate) fn needing_evidence(&self) -> impl Iterator<Item = &'static str> {
        let names = self.agree.iter().chain(&self.at_most_once).map(|it| it.0);
        names
            .chain(self.at_least_once.iter().map(|it| it.name))
            .chain(self.exclusive.iter().map(|it| it.name))
    }
}
