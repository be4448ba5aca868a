//! Chooses the searches of a built-in protocol, an actor or a program, and runs them in rounds of growing size.
//!
//! A [`Plan`] has [`Series`] of searches. In each round, every series gets a larger allowance of work than before, and
//! then random runs follow. For example:
//!
//! | round | allowance | 2 terms | 3 terms | 4 terms |
//! |---|---|---|---|---|
//! | 1 | 1,000 states | complete | too large | |
//! | 2 | 10,000 states | | complete | too large |
//!
//! Work is counted in states or in executions, never in seconds. So a plan makes the same searches on every machine,
//! unless it reaches its time limit.
//!
//! | module | job |
//! |---|---|
//! | `series` | the kinds of series, and their allowances |
//! | `open` | chooses bounds for a user's code, and raises them one at a time |
//! | `wider` | widens the hand-written searches of a built-in protocol |
//! | `target` | what the three kinds of subjects have in common |
//! | `planner` | runs the rounds |
//! | `results` | what they have achieved |

mod open;
mod planner;
mod results;
mod series;
mod target;
#[cfg(test)]
mod tests;
pub mod wider;

use std::ops::RangeInclusive;

use tribunal_exploration::SearchOptions;

pub use open::{Clients, OpenBounds, Opening, Timers};
pub use results::{Attempt, Failed, Results, Sample, Unanswered};
pub use series::{Growth, Name, Series};
pub use target::{SampleEnd, Target};

use super::ExploreRequest;

/// The limit of states of a search with broken exchanges, unless a plan has its own.
const BROKEN_STATES: RangeInclusive<usize> = 1_000..=usize::MAX;

/// All that a command or a test searches.
pub struct Plan {
    /// The user's bounds and limits.
    pub request: ExploreRequest,
    /// The series, in the order in which they take their turns.
    pub series: Vec<Series>,
    /// The bounds that are left to choose, if there are any. They add further series.
    pub open: Option<OpenBounds>,
    /// The number of deep states in each round, and so the number of rounds.
    pub deep_states: Vec<usize>,
    /// True if a pass needs all of those.
    pub needs_deep_states: bool,
    /// If further rounds follow until the time is over, the factor by which each is larger than the one before.
    pub growth: Option<usize>,
    /// True if the time limit is that of each turn, and not of all together.
    pub is_time_per_turn: bool,
    /// The numbers of broken exchanges that are tried in turn after a complete main search.
    pub breaks: &'static [u8],
    /// Such a search gets twice the states of the main one, within this range.
    pub broken_states: RangeInclusive<usize>,
    /// The searches that look for the harm of a broken rule.
    pub aimed: Vec<Series>,
    /// True if a fault or a timer that the bounds allow must also occur.
    pub checks_bounds: bool,
    /// The names of the conditions that some state must meet.
    pub conditions: Vec<String>,
}

impl Plan {
    /// Returns a plan of one round without searches.
    pub fn empty(request: ExploreRequest) -> Self {
        Self {
            request,
            series: Vec::new(),
            open: None,
            deep_states: vec![0],
            needs_deep_states: true,
            growth: None,
            is_time_per_turn: false,
            breaks: &[1],
            broken_states: BROKEN_STATES,
            aimed: Vec::new(),
            checks_bounds: true,
            conditions: Vec::new(),
        }
    }

    /// Returns the plan of one search within fixed bounds.
    pub fn fixed(request: ExploreRequest, options: SearchOptions) -> Self {
        Self {
            series: vec![Series::main(request.clone(), options)],
            ..Self::empty(request)
        }
    }

    /// Returns the plan for a user's code, whose bounds may be open.
    pub fn of(open: OpenBounds) -> Self {
        let mut request = open.request.clone();
        if open.are_any() {
            let deep_states = vec![0; open.allowances.len()];
            return Self {
                open: Some(open),
                deep_states,
                ..Self::empty(request)
            };
        }

        request.budget.operations.clone_from(&open.clients[0]);
        request.budget.breaks = open.breaks.unwrap_or(request.budget.breaks);
        let breaks: &[u8] = if open.breaks.is_some() { &[] } else { &[1] };
        Self {
            breaks,
            ..Self::fixed(request, open.options)
        }
    }

    /// Asks for this many deep states. A fifth of them is in the first round, unless that is the only one.
    pub fn require_deep_states(&mut self, count: usize) {
        self.needs_deep_states = true;
        self.deep_states.fill(0);
        match &mut self.deep_states[..] {
            [first, second, ..] => (*first, *second) = (count / 5, count - count / 5),
            only => only[0] = count,
        }
    }
}
