//! Findings and conclusions in words. All reports show the texts of [`Finding`] and [`Conclusion`].

mod conclusion;
mod culprits;
mod evidence;
mod exchange;
mod fault_spans;
mod finding;
mod glance;
mod headline;
mod ignored;
mod narrative;
mod operation;
#[doc(hidden)]
pub mod pages;
mod paragraph;
mod standstill;
mod story;
mod words;

pub use conclusion::{Conclusion, word};
pub use culprits::culprits;
pub use fault_spans::{FaultSpan, fault_spans};
pub(crate) use finding::SEEDS_TRIED;
pub use finding::{Finding, LesserRun, RunRecord, Shrinking, SmallerRun, fingerprint};
pub use glance::{Arrow, ArrowLook, Bar, BarLook, Glance, Lane, Mark, Moment, Scene};
pub use headline::Headline;
pub use narrative::{changes, heading, listed, row};
pub use operation::{plain, shortened, step, whole};
pub use paragraph::wrapped;
pub(crate) use story::NO_RETURN;
pub use story::{DOWN, Standing, Story, StoryStep};
