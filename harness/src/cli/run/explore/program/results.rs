//! The searches and random runs that a program has had.

use std::time::Duration;

use serde::Serialize;
use tribunal_audit::maelstrom::explore::{Searched, waits_of};
use tribunal_exploration::{Atomicity, Budget, Cut, Reached};
use tribunal_report::claim::Bounds;
use tribunal_simulator::claim::{SearchSummary, Subject};

/// A search, and the bounds that it had.
pub(super) struct Attempt {
    pub(super) budget: Budget,
    /// The most exchanges that broke off on a path.
    pub(super) breaks: u8,
    pub(super) searched: Searched,
    /// True if it begins with a random run.
    pub(super) is_sample: bool,
}

impl Attempt {
    pub(super) fn is_complete(&self) -> bool {
        let searched = &self.searched;
        searched.found.cut.is_none() && searched.counterexample.is_none() && !searched.has_excused
    }

    /// Returns the operations that never succeeded, although every state was visited.
    pub(super) fn unanswered(&self) -> &[String] {
        match &self.searched.found.cut {
            Some(Cut::Unanswered(operations)) => operations,
            _ => &[],
        }
    }

    pub(super) fn states(&self) -> usize {
        self.searched.found.progress.distinct
    }

    /// Returns `write x 1 | read x; read x`.
    pub(super) fn clients(&self) -> String {
        Vec::from_iter(self.budget.operations.iter().map(|it| it.join("; "))).join(" | ")
    }

    pub(super) fn summary(&self, nodes: usize) -> SearchSummary<'_> {
        let Searched {
            found,
            details,
            has_excused,
            ..
        } = &self.searched;
        SearchSummary {
            subject: Subject::Program,
            nodes,
            budget: &self.budget,
            is_complete: self.is_complete() || !has_excused && !self.unanswered().is_empty(),
            steps: &found.steps,
            probes: &[],
            healed: found.healed,
            details,
        }
    }

    pub(super) fn bounds(&self, nodes: usize) -> Bounds {
        let summary = self.summary(nodes);
        let mut bounds = summary.bounds();
        bounds.rows.extend(summary.breaks(self.breaks));
        bounds
    }

    /// Returns whether no bound is greater than in another search.
    pub(super) fn is_within(&self, other: &Self) -> bool {
        let (inner, outer) = (&self.budget, &other.budget);
        let mut clients = inner.operations.iter().zip(&outer.operations);
        inner.begin == outer.begin
            && (inner.grain == outer.grain && self.breaks <= other.breaks
                || outer.grain == Atomicity::Packets)
            && inner.contacts.unwrap_or(u8::MAX) <= outer.contacts.unwrap_or(u8::MAX)
            && inner.operations.len() <= outer.operations.len()
            && clients.all(|(inner, outer)| outer.starts_with(inner))
            && inner.timeouts.others <= outer.timeouts.others
            && waits_of(&inner.timeouts) <= waits_of(&outer.timeouts)
            && inner.actors.unwrap_or(usize::MAX) <= outer.actors.unwrap_or(usize::MAX)
    }
}

/// The latest search of a series, in which an operation never succeeded.
pub(super) struct Unanswered {
    pub(super) attempt: Attempt,
    /// True if neither more time nor more timeouts would help.
    pub(super) is_final: bool,
}

/// The random runs so far.
#[derive(Default, Serialize)]
pub(super) struct Sample {
    pub(super) runs: u64,
    pub(super) deep_states: u64,
    pub(super) states: u64,
    pub(super) reached: Reached,
}

/// The result of all searches.
pub(super) struct Results {
    /// The searches on which the verdict rests.
    pub(super) searches: Vec<Attempt>,
    pub(super) unanswered: Vec<Unanswered>,
    /// The search with a broken exchange, if it has reached a limit.
    pub(super) cut_off: Option<Attempt>,
    pub(super) sample: Sample,
    /// True if the bounds were chosen to reach a second leader.
    pub(super) expects_failover: bool,
    pub(super) elapsed: Duration,
}

impl Results {
    /// Returns all that any search or random run has reached.
    pub(super) fn furthest(&self) -> Reached {
        let mut furthest = self.sample.reached;
        for attempt in &self.searches {
            furthest.add(attempt.searched.details.reached);
        }
        furthest
    }
}
