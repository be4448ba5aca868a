//! Explains a failure: a headline, the steps that matter, and a picture.

mod difference;
mod exchange;
mod glance;
mod headline;
mod ignored;
mod key_events;
mod operation;
mod standstill;
mod waiting;

pub use difference::Difference;
pub use glance::{Arrow, ArrowLook, Bar, BarLook, Glance, Lane, Mark, Moment, Scene};
pub use headline::{Headline, labelled};
pub use operation::{asked, plain, shortened, step, what, whole};
pub use waiting::Waiting;
