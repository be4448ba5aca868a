//! The searches and random runs that a plan has made.

use std::time::Duration;

use serde::Serialize;
use tribunal_engine::conclude::Doubt;
use tribunal_engine::investigate::finding::Finding;
use tribunal_exploration::{
    Asked, Atomicity, Budget, Cut, Exploration, Programs, Reached, SearchOptions, Strategy,
};
use tribunal_histories::Trace;
use tribunal_report::claim::{Bound, Bounds};

use super::Name;
use crate::claim::{SearchSummary, Subject, Witness};
use crate::explore::ExploreRequest;

/// A search that has ended.
pub struct Attempt {
    /// The kind of subject.
    pub subject: Subject,
    /// Its bounds and limits, without the allowance of its turn.
    pub request: ExploreRequest,
    /// Its options.
    pub options: SearchOptions,
    /// Its result.
    pub explored: Exploration,
    /// Its name, if it is hand-written.
    pub name: Option<Name>,
    /// The settings that it has beside its bounds.
    pub settings: Vec<Bound>,
    /// True if it has passed over a counterexample that proves no bug.
    pub has_excused: bool,
    /// The part of the turn's allowance that the next search no longer has.
    pub spent: usize,
    /// The number by which its target knows it.
    pub number: usize,
}

impl Attempt {
    /// Returns a search without a name or further settings.
    pub fn new(
        subject: Subject,
        request: ExploreRequest,
        options: SearchOptions,
        explored: Exploration,
    ) -> Self {
        Self {
            subject,
            request,
            options,
            explored,
            name: None,
            settings: Vec::new(),
            has_excused: false,
            spent: 0,
            number: 0,
        }
    }

    /// Turns its violation into the reason why it is not complete.
    pub fn excuse(&mut self, why: String) {
        self.explored = Exploration {
            cut: Some(Cut::Stopped(why)),
            violated: None,
            because: Vec::new(),
            actions: None,
            path: None,
            counterexample: None,
            ..std::mem::take(&mut self.explored)
        };
    }

    /// Returns the property that its counterexample violates.
    pub fn violated(&self) -> Option<&str> {
        Some(&self.explored.counterexample.as_ref()?.end.violated)
    }

    /// Returns whether it consists of random walks.
    pub fn is_random(&self) -> bool {
        matches!(self.request.strategy, Strategy::RandomWalks { .. })
    }

    /// Returns its bounds and settings, whose flags repeat it.
    pub fn bounds(&self) -> Bounds {
        let mut bounds = self.summary().bounds();
        bounds.rows.extend_from_slice(&self.settings);
        bounds.exhausted = bounds.exhausted.filter(|_| self.options.shard.is_none());
        bounds
    }

    /// Returns its budget.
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
            && (inner.asked == outer.asked || outer.asked == Asked::Any)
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
pub struct Unanswered {
    /// The search.
    pub attempt: Attempt,
    /// True if neither more time nor more timeouts would help.
    pub is_final: bool,
}

/// The random runs, and the searches around their states.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Sample {
    /// The number of runs.
    pub runs: u64,
    /// The number of deep states.
    pub deep_states: usize,
    /// The number of states around those.
    pub states: usize,
    /// The most nodes of a run.
    pub nodes: usize,
    /// The furthest that the runs got.
    pub reached: Reached,
}

/// A violation, and the way in which it was found.
pub enum Failed {
    /// A search from the initial state.
    Search(Box<Attempt>),
    /// A random run of a program, as the search that repeats it, or a search around a deep state.
    Sample(Box<Attempt>),
    /// A simulated run.
    Run(Box<Finding>),
}

impl Failed {
    /// Returns its search, if it has one.
    pub fn attempt(&self) -> Option<&Attempt> {
        match self {
            Self::Search(attempt) | Self::Sample(attempt) => Some(attempt),
            Self::Run(_) => None,
        }
    }

    /// Returns its steps.
    pub fn trace(&self) -> Option<&Trace> {
        match self {
            Self::Search(attempt) | Self::Sample(attempt) => {
                attempt.explored.counterexample.as_ref()
            }
            Self::Run(finding) => finding.trace.as_ref(),
        }
    }

    /// Returns the property that it violates.
    pub fn violated(&self) -> &str {
        match self {
            Self::Search(attempt) | Self::Sample(attempt) => attempt.violated().unwrap_or_default(),
            Self::Run(finding) => &finding.run.violated,
        }
    }
}

/// The result of a plan.
#[derive(Default)]
pub struct Results {
    /// The violation that has ended it.
    pub failed: Option<Failed>,
    /// The rule that a smaller search has broken, if that violation is its harm.
    pub broken_rule: Option<String>,
    /// The searches on which the verdict rests: the main one, or the largest complete ones within open bounds.
    pub searches: Vec<Attempt>,
    /// The main search with broken exchanges: the widest complete one, or else the first.
    pub broken: Option<Attempt>,
    /// The main search with finer grains, which had too many states.
    pub too_large: Vec<Attempt>,
    /// The latest attempt of each side search: the complete ones first, and larger before smaller.
    pub sides: Vec<Attempt>,
    /// The series within open bounds in which an operation has not succeeded.
    pub unanswered: Vec<Unanswered>,
    /// The random runs.
    pub sample: Sample,
    /// The shortest trace to each condition, with the flags of the bounds within which it is the shortest.
    pub witnesses: Vec<(Witness, String)>,
    /// The doubts that arose while the plan ran.
    pub doubts: Vec<Doubt>,
    /// The reason why nothing else counts: a problem of the subject, or a limit that came before a required search.
    pub obstacle: Option<String>,
    /// The limit that has ended the plan, if one has.
    pub limit: Option<String>,
    /// True if the bounds were chosen to reach a second leader.
    pub expects_failover: bool,
    /// The wall time of the plan.
    pub elapsed: Duration,
    /// The most memory that the process has used meanwhile.
    pub peak_bytes: usize,
}

impl Results {
    /// Lists the searches from the initial state that have found no violation, the main ones first.
    pub fn all(&self) -> impl Iterator<Item = &Attempt> + Clone {
        self.searches.iter().chain(&self.broken).chain(&self.sides)
    }

    /// Returns all that any search from the initial state has reached.
    pub fn reached(&self) -> Reached {
        let mut reached = Reached::default();
        self.all().for_each(|it| reached.add(it.explored.reached));
        reached
    }

    /// Returns the search with the violation, or else the largest of those on which the verdict rests.
    pub fn main(&self) -> Option<&Attempt> {
        match &self.failed {
            Some(failed) => failed.attempt(),
            None => self.searches.iter().max_by_key(|it| it.states()),
        }
    }

    /// Returns the search with broken exchanges if it includes all of the main one. A shard claims only its own part.
    pub fn complete_broken(&self) -> Option<&Attempt> {
        let is_whole = self.main()?.options.shard.is_none();
        self.broken
            .as_ref()
            .filter(|it| is_whole && it.summary().is_complete)
    }
}
