//! The record of everything that went wrong in a run.
//!
//! For example, a node prints a forbidden line, then fails an assertion, and dies of SIGSEGV in the final shutdown. The
//! verdict has three invalid parts, and the report is about the assertion. If that is accepted, two parts are left.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::Judged;
use tribunal_engine::judge::violated::Violated;

use super::crash::Crash;
use crate::output::shown;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Violation {
    /// A checker of the history or of protocol events has found a counterexample.
    Checker {
        property: String,
        verdict: Verdict,
    },
    /// An assertion or a test command has failed.
    Assertion {
        message: String,
        verdict: Verdict,
    },
    Crash(Crash),
    /// A line violates a property in `[output]`.
    Output(Verdict),
    /// A line reports a defect, as those of sanitizers and panics do.
    Report {
        signature: String,
        verdict: Verdict,
    },
    /// The system hangs, does not recover, or answers too few operations.
    Progress(Verdict),
}

/// The property that confirmed changes of members are not lost.
pub(crate) const MEMBERS: &str = "member-changes";

/// Returns the name under which a failed assertion is reported.
pub(crate) fn assertion_name(message: &str) -> String {
    Violated::Assertion(&shown(message)).to_string()
}

impl Violation {
    /// Returns the name of the violated property. Each signature of a report is a finding of its own.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Checker { property, .. } => property.clone(),
            Self::Assertion { message, .. } => assertion_name(message),
            Self::Crash(crash) => Violated::Processes(crash.report()).to_string(),
            Self::Report { signature, .. } => Violated::Processes(Some(signature)).to_string(),
            Self::Output(verdict) | Self::Progress(verdict) => verdict.checker.clone(),
        }
    }

    /// Returns what tells it from other violations of its property.
    fn signature(&self) -> Option<String> {
        match self {
            Self::Crash(crash) => Some(crash.signature()),
            Self::Report { signature, .. } => Some(signature.clone()),
            Self::Progress(verdict) => verdict.signature.clone(),
            _ => None,
        }
    }

    /// Returns its place in a verdict. Wrong data comes before the crash that it may cause, and a crash before the lines
    /// that announce it and the hang that follows it.
    fn rank(&self) -> u8 {
        match self {
            Self::Checker { .. } => 0,
            Self::Assertion { .. } => 1,
            Self::Crash(_) => 2,
            Self::Output(_) | Self::Report { .. } => 3,
            Self::Progress(_) => 4,
        }
    }

    pub(crate) fn verdict(&self) -> Verdict {
        match self {
            Self::Crash(crash) => crash.verdict().with_signature(&crash.signature()),
            Self::Report { signature, verdict } => verdict.clone().with_signature(signature),
            Self::Checker { verdict, .. }
            | Self::Assertion { verdict, .. }
            | Self::Output(verdict)
            | Self::Progress(verdict) => verdict.clone(),
        }
    }
}

/// When a violation happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Phase {
    Run,
    /// The nodes are being stopped after the run.
    Shutdown,
}

/// The distinct violations of a run. The first is the one that a report shows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Violations(Vec<(Phase, Violation)>);

impl Violations {
    pub(crate) fn add(&mut self, phase: Phase, violation: Violation) {
        self.0.push((phase, violation));
        self.0.sort_by_key(|(phase, it)| (*phase, it.rank()));

        let mut seen = BTreeSet::new();
        self.retain(|it| seen.insert((it.name(), it.signature())));
    }

    /// Takes the counterexamples of checkers, and returns their other verdicts.
    pub(crate) fn take_from(&mut self, judged: Judged) -> Vec<Verdict> {
        let (invalid, others) = split_invalid(judged.parts);
        let mut first = Some(judged.violated).filter(|it| !it.is_empty());
        for verdict in invalid {
            let property = first.take().unwrap_or_else(|| verdict.checker.clone());
            self.add(Phase::Run, Violation::Checker { property, verdict });
        }
        others
    }

    pub(crate) fn retain(&mut self, mut keeps: impl FnMut(&Violation) -> bool) {
        self.0.retain(|(_, it)| keeps(it));
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Violation> {
        self.0.iter().map(|(_, it)| it)
    }

    pub(crate) fn first(&self) -> Option<&Violation> {
        self.iter().next()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn crashes(&self) -> impl Iterator<Item = &Crash> {
        self.iter().filter_map(|it| match it {
            Violation::Crash(crash) => Some(crash),
            _ => None,
        })
    }

    /// Returns the verdict on the first assertion or test command that has failed.
    pub(crate) fn first_assertion(&mut self) -> Option<&mut Verdict> {
        self.0.iter_mut().find_map(|(_, it)| match it {
            Violation::Assertion { verdict, .. } => Some(verdict),
            _ => None,
        })
    }
}

/// Splits verdicts into the invalid ones and the others.
pub(crate) fn split_invalid(parts: Vec<Verdict>) -> (Vec<Verdict>, Vec<Verdict>) {
    parts
        .into_iter()
        .partition(|it| it.answer() == Answer::Invalid)
}
