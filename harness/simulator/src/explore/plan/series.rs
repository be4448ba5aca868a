//! A series of searches: its next one, the work that it may take, and what follows if it is complete.

use std::fmt;

use tribunal_exploration::SearchOptions;

use super::open::Raised;
use crate::explore::ExploreRequest;

/// The rule by which one search of a series leads to the next.
#[derive(Clone, Debug)]
pub enum Growth {
    /// The verdict needs this search to be complete. If it has too many states, the first of these coarser ones takes its
    /// place.
    Main(Vec<ExploreRequest>),
    /// The main search with exchanges that break off.
    ///
    /// For example, n2 votes for n1 and misses its first append. No whole exchange leads there, and only there can n2 be
    /// caught voting twice. Such losses multiply the states, so the verdict does not wait for all of them.
    Broken,
    /// A hand-written search beside the main one.
    Side {
        /// True if a pass needs its clients to be answered.
        must_answer: bool,
    },
    /// A search within [open bounds](super::OpenBounds).
    Raised(Raised),
}

/// The name of a hand-written search: `2-reads`, or `2-reads, with one more crash, 2 times`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// The name of the search as it was written.
    pub preset: &'static str,
    /// What that covers.
    pub about: &'static str,
    /// The direction in which this one is wider, and by how many steps.
    pub wider: Option<(String, u8)>,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.preset)?;
        match &self.wider {
            None => Ok(()),
            Some((direction, 1)) => write!(f, ", with {direction}"),
            Some((direction, distance)) => write!(f, ", with {direction}, {distance} times"),
        }
    }
}

/// The next search of a series.
#[derive(Clone, Debug)]
pub struct Series {
    /// Its name, if it is hand-written.
    pub name: Option<Name>,
    /// Its bounds and limits.
    pub request: ExploreRequest,
    /// Its options.
    pub options: SearchOptions,
    /// What follows it.
    pub growth: Growth,
    /// The round of its first turn, counted from 1.
    pub first_round: usize,
    /// The work that its first turns may take. Without any, the only turn has no limit.
    pub allowances: Vec<usize>,
}

impl Series {
    /// Returns a search that must be complete.
    pub fn main(request: ExploreRequest, options: SearchOptions) -> Self {
        Self {
            name: None,
            request,
            options,
            growth: Growth::Main(Vec::new()),
            first_round: 1,
            allowances: Vec::new(),
        }
    }

    /// Returns its allowance in a round. After the listed ones, each is `growth` times the one before.
    pub(super) fn allowance(&self, round: usize, growth: usize) -> Option<usize> {
        let turn = round.saturating_sub(self.first_round);
        let listed = turn.min(self.allowances.len().checked_sub(1)?);
        let factor = growth.saturating_pow((turn - listed) as u32);
        Some(self.allowances[listed].saturating_mul(factor))
    }
}
