//! The searches that a user's code has had.

use tribunal_engine::conclude::Doubt;
use tribunal_exploration::{Atomicity, Budget, Cut, Exploration, Programs, Reached};

use crate::claim::{Overview, SearchSummary, Subject};
use crate::explore::ExploreRequest;

/// A search that has ended. `Notes` has what only its kind of subject knows.
pub struct Attempt<Notes> {
    /// The kind of subject.
    pub subject: Subject,
    /// Its bounds and limits.
    pub request: ExploreRequest,
    /// Its result.
    pub explored: Exploration,
    /// True if it has passed over a counterexample that proves no bug.
    pub has_excused: bool,
    /// See above.
    pub notes: Notes,
}

impl<Notes> Attempt<Notes> {
    /// Returns its bounds.
    pub fn budget(&self) -> &Budget {
        &self.request.budget
    }

    /// Returns whether it has visited every state, and found nothing wrong or missing.
    pub fn is_complete(&self) -> bool {
        self.explored.cut.is_none() && self.explored.counterexample.is_none() && !self.has_excused
    }

    /// Returns the operations that never succeeded, although every state was visited.
    pub fn unanswered(&self) -> &[String] {
        match &self.explored.cut {
            Some(Cut::Unanswered(operations)) => operations,
            _ => &[],
        }
    }

    /// Returns the number of distinct states.
    pub fn states(&self) -> usize {
        self.explored.progress.distinct
    }

    /// Returns `write x 1 | read x; read x`.
    pub fn clients(&self) -> String {
        Vec::from_iter(self.budget().operations.iter().map(|it| it.join("; "))).join(" | ")
    }

    /// Returns the facts for a report.
    pub fn summary(&self) -> SearchSummary<'_> {
        let mut summary = SearchSummary::of(self.subject, &self.request, &self.explored);
        summary.is_complete &= !self.has_excused;
        summary
    }

    /// Returns whether no bound is greater than in another search.
    pub(super) fn is_within(&self, other: &Self) -> bool {
        let (inner, outer) = (self.budget(), other.budget());
        let waits = |budget: &Budget| {
            let mut named = budget.timeouts.named.iter();
            named.find(|(name, _)| name == Programs::WAIT).cloned()
        };

        let mut clients = inner.operations.iter().zip(&outer.operations);
        inner.begin == outer.begin
            && inner.turns == outer.turns
            && (inner.grain == outer.grain && inner.breaks <= outer.breaks
                || outer.grain == Atomicity::Packets)
            && inner.contacts.unwrap_or(u8::MAX) <= outer.contacts.unwrap_or(u8::MAX)
            && inner.operations.len() <= outer.operations.len()
            && clients.all(|(inner, outer)| outer.starts_with(inner))
            && inner.timeouts.others <= outer.timeouts.others
            && inner.crashes <= outer.crashes
            && waits(inner) <= waits(outer)
            && inner.actors.unwrap_or(usize::MAX) <= outer.actors.unwrap_or(usize::MAX)
    }
}

/// The latest search of a series, in which an operation never succeeded.
pub struct Unanswered<Notes> {
    /// The search.
    pub attempt: Attempt<Notes>,
    /// True if neither more time nor more timeouts would help.
    pub is_final: bool,
}

/// The result of all searches.
pub struct Results<Notes> {
    /// The searches on which the verdict rests, the finest first. One with a violation comes last.
    pub searches: Vec<Attempt<Notes>>,
    /// The series in which an operation has not succeeded.
    pub unanswered: Vec<Unanswered<Notes>>,
    /// The search with a broken exchange, if it has reached a limit.
    pub cut_off: Option<Attempt<Notes>>,
    /// True if the bounds were chosen to reach a second leader.
    pub expects_failover: bool,
}

impl<Notes> Results<Notes> {
    /// Returns the search with a violation.
    pub fn failed(&self) -> Option<&Attempt<Notes>> {
        let last = self.searches.last();
        last.filter(|it| it.explored.counterexample.is_some())
    }

    /// Returns all that any search has reached.
    pub fn reached(&self) -> Reached {
        let mut reached = Reached::default();
        for attempt in &self.searches {
            reached.add(attempt.explored.reached);
        }
        reached
    }

    /// Returns a doubt for each fault or timer that was asked for, and that no search has used.
    pub fn unused_bounds(&self) -> Vec<Doubt> {
        let each = self.searches.iter();
        let each = each.map(|it| it.summary().claim().unused_bounds());
        each.min_by_key(Vec::len).unwrap_or_default()
    }

    /// Returns the search with the most states.
    pub fn largest(&self) -> Option<&Attempt<Notes>> {
        self.searches.iter().max_by_key(|it| it.states())
    }

    /// Sums up the searches, the largest first.
    pub fn overview(&self) -> Overview {
        let mut searches = Vec::from_iter(self.searches.iter().chain(&self.cut_off));
        searches.sort_by_key(|it| (it.is_complete(), it.states()));

        let mut overview = Overview::default();
        for summary in searches.into_iter().rev().map(Attempt::summary) {
            overview.list(&summary, summary.bounds());
        }
        overview
    }
}
