//! Puts a search into words, as a [`Claim`]. Protocols, actors and programs share it.

mod bounds;
mod coverage;
mod properties;
mod search;
mod witness;

use tribunal_report::claim::Claim;

pub use coverage::{Aspect, of_guided_runs};
pub use search::{SearchSummary, Subject};
pub use witness::Witness;

impl SearchSummary<'_> {
    /// Returns the properties, bounds and coverage of this search.
    pub fn claim(&self) -> Claim {
        Claim {
            properties: self.properties(),
            searches: vec![self.bounds()],
            coverage: self.coverage(),
        }
    }
}
