//! The engine that every kind of test shares.
//!
//! A test passes through six stages: [plan], [run], [judge], [search], [investigate] and [conclude]. A [subject]
//! performs the first three for one seed, and the [driver] the others. A run ends with the exam of its [recovery].
//!
//! This crate is internal: depend on `tribunal`. Only what that re-exports is stable.

#![allow(missing_docs, reason = "the crate is internal")]

pub mod conclude;
pub mod driver;
pub mod investigate;
pub mod judge;
pub mod plan;
pub mod recovery;
pub mod run;
pub mod search;
pub mod subject;
pub mod util;

pub use tribunal_histories::stored;
