//! Explains a failure: a headline, the steps that matter, and a picture.

mod exchange;
mod glance;
mod headline;
mod ignored;
mod operation;
mod standstill;

pub use glance::{Arrow, ArrowLook, Bar, BarLook, Glance, Lane, Mark, Moment, Scene};
pub use headline::{Headline, labelled};
pub use operation::{plain, shortened, step, what, whole};
