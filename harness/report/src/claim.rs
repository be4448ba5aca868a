//! The claim of a model checker: which properties hold, within which bounds, and under which faults.
//!
//! ```text
//! bounds         set by
//! terms up to 2  --terms 2
//!
//! coverage
//! reordering  exhausted  every order of single packets
//! five nodes  untested
//!
//! property      checks  meaning
//! log-matching  52,114  logs that have an entry with the same index and term are identical up to it
//! ```
//!
//! A terminal shows these tables with `--verbose`. A campaign combines the claims of its shards.

use serde::{Deserialize, Serialize};
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::SortedMap;

use crate::report::{Fact, UNTESTED};

/// A complete search of fewer states is called a smoke test.
pub const SMOKE_TEST_STATES: usize = 1_000;

/// The result of one or more searches without a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub properties: Vec<Property>,
    /// The properties that no search has given a chance to fail.
    #[serde(default)]
    pub unchecked: Vec<Unchecked>,
    /// The bounds of each search.
    pub searches: Vec<Bounds>,
    pub coverage: Vec<Coverage>,
}

/// A property, and how often it had something to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Property {
    pub name: String,
    pub meaning: String,
    /// The number of transitions or histories to which it applied.
    pub applied: u64,
}

/// A property that was not checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unchecked {
    pub name: String,
    /// The reason, with the bounds that would check it.
    pub why: String,
}

/// The bounds of one search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    pub heading: String,
    pub rows: Vec<Bound>,
    /// The number of states within them, if one process has visited them all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exhausted: Option<u64>,
}

/// One bound, as far as a search has used it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bound {
    /// The bound in words: `terms up to 2`.
    pub text: String,
    /// The flag or method that sets it. It is empty if that of an earlier row does.
    pub flag: String,
    /// The most that one path used, if the bound is a count and the search was complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used: Option<u64>,
    /// The reason why the search cannot pass, if it never did what this bound asks for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unmet: Option<String>,
}

/// The extent to which searches have covered one aspect, such as crashes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    pub aspect: String,
    pub extent: Extent,
    pub detail: String,
}

/// The degrees of coverage, from the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Extent {
    Untested,
    /// Some cases occurred.
    Sampled,
    /// Every case within the bounds of a complete search occurred.
    Exhausted,
}

impl Extent {
    pub fn name(self) -> &'static str {
        match self {
            Self::Untested => "untested",
            Self::Sampled => "sampled",
            Self::Exhausted => "exhausted",
        }
    }
}

impl Bound {
    pub fn new(text: impl Into<String>, flag: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            flag: flag.into(),
            ..Self::default()
        }
    }
}

impl Bounds {
    /// Returns the flags on one line: `--nodes 3 --terms 2`.
    pub fn flags(&self) -> String {
        let flags = self.rows.iter().map(|bound| bound.flag.as_str());
        Vec::from_iter(flags.filter(|flag| !flag.is_empty())).join(" ")
    }
}

impl Claim {
    /// Adds another search.
    pub fn add(&mut self, other: Self) {
        for new in other.properties {
            match self.properties.iter_mut().find(|it| it.name == new.name) {
                Some(known) => known.applied += new.applied,
                None => self.properties.push(new),
            }
        }

        for new in other.unchecked {
            if self.unchecked.iter().all(|it| it.name != new.name) {
                self.unchecked.push(new);
            }
        }
        let checked = &self.properties;
        self.unchecked
            .retain(|it| checked.iter().all(|known| known.name != it.name));

        self.searches.extend(other.searches);
        self.cover(other.coverage);
    }

    /// Adds another shard of the same search.
    pub fn add_shard(&mut self, mut other: Self) {
        if !self.searches.is_empty() {
            let own = self.searches.iter_mut().flat_map(|it| &mut it.rows);
            for (known, new) in own.zip(other.searches.drain(..).flat_map(|it| it.rows)) {
                if (new.used, new.unmet.is_none()) > (known.used, known.unmet.is_none()) {
                    *known = new;
                }
            }
        }
        self.add(other);
    }

    /// Keeps the best coverage of each aspect, and of equal ones the first.
    pub fn cover(&mut self, rows: impl IntoIterator<Item = Coverage>) {
        for new in rows {
            match self.coverage.iter_mut().find(|it| it.aspect == new.aspect) {
                Some(known) if new.extent > known.extent => *known = new,
                Some(_) => {}
                None => self.coverage.push(new),
            }
        }
    }

    /// Withdraws all claims of exhaustion, because a part of the search is missing.
    pub fn mark_incomplete(&mut self) {
        self.searches.iter_mut().for_each(|it| it.exhausted = None);
        for row in &mut self.coverage {
            row.extent = row.extent.min(Extent::Sampled);
        }
    }

    /// Returns a doubt for each fault or timer that was asked for and never occurred.
    pub fn unused_bounds(&self) -> Vec<Doubt> {
        let bounds = self.searches.iter().flat_map(|it| &it.rows);
        let doubts = bounds.filter_map(|bound| {
            let cause = Cause::Explained(bound.unmet.clone()?);
            let name = bound.text.clone();
            Some(Doubt::Unmet(Unmet::new(Obligation::Fault { name }, cause)))
        });
        doubts.collect()
    }

    /// Returns the bounds and the coverage as tables for plain text.
    pub(crate) fn tables(&self) -> Vec<Table<'_>> {
        let mut tables = Vec::new();
        for Bounds { heading, rows, .. } in &self.searches {
            let rows = rows.iter().map(|it| (&*it.text, String::new(), &*it.flag));
            tables.push(aligned((heading, String::new(), "set by"), rows));
        }

        let coverage = self.coverage.iter().map(|it| {
            let extent = format!("{:9}  ", it.extent.name());
            (&*it.aspect, extent, &*it.detail)
        });
        tables.push(aligned(("coverage", String::new(), ""), coverage));

        tables.retain(|rows| rows.len() > 1);
        tables
    }

    /// Returns the properties with their meanings, if there are any.
    pub(crate) fn table_of_properties(&self) -> Option<Table<'_>> {
        let counts = self.properties.iter().map(|it| grouped(it.applied).len());
        let digits = counts.max()?.max("checks".len());
        let properties = self.properties.iter().map(|it| {
            let count = format!("{:>digits$}  ", grouped(it.applied));
            (&*it.name, count, &*it.meaning)
        });
        let heading = ("property", format!("{:>digits$}  ", "checks"), "meaning");
        Some(aligned(heading, properties))
    }

    /// Sums up the tables in a few lines.
    pub(crate) fn facts(&self) -> Vec<Fact> {
        let checked = Vec::from_iter(self.properties.iter().map(|it| &*it.name));
        let (mut exhausted, mut bounds) = (Vec::new(), Vec::new());
        for search in &self.searches {
            match search.exhausted {
                Some(states) => {
                    exhausted.push(format!("{}: {}", counted(states, "state"), search.flags()))
                }
                None => bounds.push(search.flags()),
            }
        }

        let coverage = self.coverage.iter();
        let untested = coverage.filter(|it| it.extent == Extent::Untested);
        let untested = Vec::from_iter(untested.map(|it| &*it.aspect));

        let mut facts = vec![
            Fact::new("checked", checked.join(", ")),
            Fact::new("exhausted", exhausted.join("\n")),
            Fact::new("bounds", bounds.join("\n")),
            Fact::new(UNTESTED, self.unchecked_by_reason().join("\n")),
            Fact::new(UNTESTED, untested.join(", ")),
        ];
        facts.retain(|fact| !fact.text.is_empty());
        facts
    }

    /// Returns a line for each reason why properties are unchecked.
    pub(crate) fn unchecked_by_reason(&self) -> Vec<String> {
        let mut groups = SortedMap::<&str, Vec<&str>>::new();
        for Unchecked { name, why } in &self.unchecked {
            groups.entry(why).or_default().push(name);
        }

        let lines = groups.iter();
        Vec::from_iter(lines.map(|(why, names)| format!("{}: {why}", names.join(", "))))
    }
}

/// A table for plain text. A row has its aligned columns, and a last one that may be wrapped.
type Table<'a> = Vec<(String, &'a str)>;

type Row<'a> = (&'a str, String, &'a str);

fn aligned<'a>(heading: Row<'a>, rows: impl Iterator<Item = Row<'a>>) -> Table<'a> {
    let rows = Vec::from_iter([heading].into_iter().chain(rows));
    let widths = rows.iter().map(|row| row.0.chars().count());
    let width = widths.max().unwrap_or_default();

    rows.into_iter()
        .map(|(first, middle, last)| (format!("{first:width$}  {middle}"), last))
        .collect()
}

/// Returns the end of a valid headline if the largest search was very small, or else an empty string.
pub fn smoke_test(states: usize) -> String {
    if states >= SMOKE_TEST_STATES {
        return String::new();
    }
    format!(" (a smoke test: only {})", counted(states as u64, "state"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(crashes: u64, extent: Extent) -> Claim {
        let bound = Bound {
            used: Some(crashes),
            unmet: (crashes == 0).then(|| "no crash".to_owned()),
            ..Bound::default()
        };
        Claim {
            searches: vec![Bounds {
                rows: vec![bound],
                ..Bounds::default()
            }],
            coverage: vec![Coverage {
                aspect: "crashes".to_owned(),
                extent,
                detail: String::new(),
            }],
            ..Claim::default()
        }
    }

    #[test]
    fn a_bound_is_used_if_any_shard_has_used_it() {
        let (without, with) = (shard(0, Extent::Untested), shard(1, Extent::Exhausted));
        assert_eq!(without.unused_bounds().len(), 1);

        for order in [[&without, &with], [&with, &without]] {
            let mut all = Claim::default();
            order.into_iter().for_each(|it| all.add_shard(it.clone()));
            assert_eq!(all, with);
        }
    }
}
