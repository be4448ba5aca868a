//! The outcome of a test: what its runs covered, or why it fails.

use std::fmt;
use std::ops::Deref;

use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::conclude::{Conclusion, Decision, Doubt};
use tribunal_histories::SortedSet;
use tribunal_report::Report;
use tribunal_report::terminal::{self, Detail};

/// Renders a report as the command line does with `--verbose`, because a test cannot be asked for more.
pub(super) fn text_of(report: &Report<'_>) -> String {
    terminal::plain(report, Detail::Verbose)
}

/// What the runs of a passed test covered. It prints as the summary that `tribunal simulate` ends with.
#[derive(Clone, Debug)]
pub struct Covered {
    pub(super) conclusion: Conclusion,
    /// What ran, in words.
    pub(super) what: String,
}

impl Covered {
    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.conclusion.totals.runs
    }
}

impl fmt::Display for Covered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let report = Report::of_sweep("", &self.what, &self.conclusion, Vec::new());
        f.write_str(&text_of(&report))
    }
}

/// Why a test fails. It can be used as its text: `failure.contains("not linearizable")`.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Failure {
    /// The category, for a test that expects a certain failure.
    pub reason: Reason,
    pub(super) text: String,
    /// Its entry for the regression file, if that is more than a seed.
    #[doc(hidden)]
    pub entry: Option<String>,
}

/// Why a test fails, by category.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// A run violates a property.
    Invalid {
        /// The failing run: `.seeds(seed..seed + 1)` repeats it.
        seed: u64,
        /// `linearizability`, `liveness`, `panic`, `invariant`, or the name of another property.
        violated: String,
    },
    /// An exploration found a state in which something is wrong.
    Reachable {
        /// `linearizability`, `liveness`, `panic`, `invariant`, or the name of another property.
        violated: String,
    },
    /// No run violates a property, but two runs of a seed differ: the protocol has the time or random numbers from
    /// elsewhere than its context, or iterates a hash map.
    NotDeterministic {
        /// The seed.
        seed: u64,
    },
    /// Nothing was violated, but the runs prove nothing.
    Unknown,
    /// The settings do not fit together, so nothing was run.
    Refused,
}

impl Failure {
    #[doc(hidden)]
    pub fn new(reason: Reason, text: String) -> Self {
        Self {
            reason,
            text,
            entry: None,
        }
    }

    /// Returns the failure of a test that cannot run.
    #[doc(hidden)]
    pub fn refused(why: impl Into<String>) -> Self {
        Self::new(Reason::Refused, why.into())
    }

    pub(super) fn unknown(why: String) -> Self {
        Self::of(Reason::Unknown, &Report::new("", Status::Unknown, why))
    }

    /// Returns an unknown verdict. It says how the test can accept its doubts, if that is possible for all of them.
    pub(super) fn of_doubts(decision: &Decision, mut report: Report<'_>) -> Self {
        let topics: Option<SortedSet<_>> = decision.doubts().iter().map(Doubt::topic).collect();
        if let Some(topics) = topics.filter(|topics| !topics.is_empty()) {
            let topics: Vec<_> = topics
                .iter()
                .map(|topic| format!("testing::Topic::{topic:?}"))
                .collect();
            let call = format!(".accept_untested([{}])", topics.join(", "));
            report.add_fact("to accept", call);
        }
        Self::of(Reason::Unknown, &report)
    }

    pub(super) fn with_line(mut self, line: &str) -> Self {
        self.text = format!(
            "{}
  {line}",
            self.text
        );
        self
    }

    pub(super) fn of(reason: Reason, report: &Report<'_>) -> Self {
        Self::new(reason, text_of(report))
    }

    /// Returns the text: what is wrong, the steps that lead there, and how to run it again.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

/// Writes the plain text, because `unwrap` prints it.
impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}\n{}", self.reason, self.text)
    }
}

impl Deref for Failure {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl AsRef<str> for Failure {
    fn as_ref(&self) -> &str {
        &self.text
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        failure.text
    }
}
