//! Puts a search into words, as a [`Claim`]. Protocols, actors and programs share it.

mod bounds;
mod coverage;
mod overview;
mod properties;
pub mod reached;
mod search;
mod witness;

use tribunal_report::claim::Claim;

pub use coverage::of_sample;
pub use overview::{Overview, left_out};
pub use search::{SearchSummary, Subject};
pub use witness::Witness;

impl SearchSummary<'_> {
    /// Returns the properties, bounds and coverage of this search.
    pub fn claim(&self) -> Claim {
        let (properties, unchecked) = self.properties();
        Claim {
            properties,
            unchecked,
            searches: vec![self.bounds()],
            coverage: self.coverage(),
        }
    }
}
