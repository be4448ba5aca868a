//! The one report that every test produces, and that every renderer shows.
//!
//! ```text
//! ✗ INVALID  stale read: read x returned nil after write x 2 had completed     status, headline
//!   22 of 225 runs fail this way (first: seed 4) · not linearizable            ┐
//!                                                                              │ a failure
//!      1  client 2  write x 2                                                  │
//!   ✗ 23  client 9  nil, from n1                                               ┘
//!
//!   report     target/tribunal/latest/index.html                               links
//! ```
//!
//! Its texts are raw. Each renderer escapes them for its medium.

use std::time::Duration;

use tribunal_checkers::properties::PropertyInfo;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::run::fault_coverage::FaultCoverage;

use crate::claim::{Claim, Property};
use crate::explanation::Explanation;

/// The label of what to run next.
pub const NEXT: &str = "next";

/// The label of the faults and situations that a test could have had, but did not. More runs may reach them.
pub const NOT_TRIED: &str = "not tried";

/// The label of what the verdict does not cover, such as a property without evidence.
pub const UNTESTED: &str = "untested";

/// The label of what the settings have switched off.
pub const DISABLED: &str = "disabled";

/// The result of a test, for people.
#[derive(Clone, Debug)]
pub struct Report<'a> {
    /// What was tested: `raft-register`, or the name of a file.
    pub title: String,
    /// The verdict.
    pub status: Status,
    /// The sentence after the verdict.
    pub headline: String,
    /// Paragraphs directly below the headline.
    pub notes: Vec<String>,
    /// Rows of a table below the failures, which are never wrapped.
    pub table: Vec<String>,
    /// The failures, the one in the headline first.
    pub failures: Vec<Explanation<'a>>,
    /// The properties, bounds and coverage of a search of states.
    pub claim: Claim,
    /// What ran, what it covered, and what limits the verdict.
    pub facts: Vec<Fact>,
    /// Further figures, which a terminal shows only with `--verbose`.
    pub statistics: Vec<Fact>,
    /// The counts among them as tables, which a page shows instead.
    pub tested: Vec<Tested>,
    /// The properties of a sweep, which only a page lists.
    pub properties: Vec<Property>,
    /// The faults that a search could try and has tried, which a page shows as a grid.
    pub searched_faults: FaultCoverage,
    /// The names of the faults that were off, which that grid also shows.
    pub disabled_faults: Vec<String>,
    /// The faults of servers, which have their own nouns.
    pub server_faults: ServerFaults,
    /// Paths and commands, which are never wrapped or shortened.
    pub links: Vec<Fact>,
    /// The properties that were checked. JUnit has a test case for each.
    pub checked: Vec<Checked>,
    /// The command that produced the report, if there is one.
    pub command: Option<String>,
    /// How long the test took.
    pub elapsed: Duration,
}

/// A text with a label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// The label: `ran`, `reproduce`.
    pub label: &'static str,
    /// The text. It may have several lines.
    pub text: String,
}

impl Fact {
    /// Returns a labelled text.
    pub fn new(label: &'static str, text: impl ToString) -> Self {
        Self {
            label,
            text: text.to_string(),
        }
    }

    /// Returns whether it says what a test has left out.
    pub fn is_limit(&self) -> bool {
        [NOT_TRIED, UNTESTED, DISABLED].contains(&self.label)
    }
}

/// A table of how often things of one kind were tested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tested {
    /// The label of the statistic that has the same counts.
    pub label: &'static str,
    /// The heading of the names.
    pub heading: &'static str,
    /// The heading of the counts.
    pub unit: &'static str,
    /// The names with their counts.
    pub rows: Vec<(String, u64)>,
}

/// A property that was checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checked {
    /// The name by which a failure refers to it: `RI1`, `linearizability`.
    pub id: String,
    /// The name of its test case.
    pub name: String,
}

impl Checked {
    /// Returns the test case of a cluster property.
    pub fn of(info: &PropertyInfo) -> Self {
        Self {
            id: info.id.to_owned(),
            name: format!("{} {}", info.id, info.name),
        }
    }
}

impl<'a> Report<'a> {
    /// Returns a report with only a verdict and a headline.
    pub fn new(title: impl Into<String>, status: Status, headline: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            status,
            headline: headline.into(),
            notes: Vec::new(),
            table: Vec::new(),
            failures: Vec::new(),
            claim: Claim::default(),
            facts: Vec::new(),
            statistics: Vec::new(),
            tested: Vec::new(),
            properties: Vec::new(),
            searched_faults: FaultCoverage::default(),
            disabled_faults: Vec::new(),
            server_faults: ServerFaults::default(),
            links: Vec::new(),
            checked: Vec::new(),
            command: None,
            elapsed: Duration::ZERO,
        }
    }

    /// Returns the report on a single failure.
    pub fn of_failure(title: impl Into<String>, failure: Explanation<'a>) -> Self {
        let mut report = Self::new(title, Status::Invalid, failure.headline());
        report.failures.push(failure);
        report
    }

    /// Adds one of the [facts](Self::facts).
    pub fn add_fact(&mut self, label: &'static str, text: impl ToString) {
        self.facts.push(Fact::new(label, text));
    }

    /// Adds one of the [links](Self::links).
    pub fn add_link(&mut self, label: &'static str, text: impl ToString) {
        self.links.push(Fact::new(label, text));
    }

    /// Says in the headline that the test was interrupted.
    pub fn mark_interrupted(&mut self) {
        self.headline += " (interrupted)";
    }
}
