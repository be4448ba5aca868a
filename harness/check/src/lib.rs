//! Checks recorded history files. A file as people save it may have several plausible readings, and gets a verdict only if
//! they agree.
//!
//! ```text
//! let outcome = Outcome::of_file(path, &options, None, false)?;   // reads the file, and judges each reading
//! let report = report::of_file(path, &outcome, &options, true);
//! ```
//!
//! | module | job |
//! |---|---|
//! | `options`, `files` | what the user asks for, and the files that a path stands for |
//! | `checked`, `follow` | judges a whole history, or one that grows |
//! | `readings`, `answers`, `guarded` | withholds a verdict that depends on a guess |
//! | `report`, `json` | the result for people and for programs |
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]

mod answers;
mod checked;
pub mod coverage;
pub mod files;
mod follow;
mod guarded;
pub mod json;
mod meanings;
mod objects;
pub mod options;
mod outcome;
mod readings;
pub mod report;
mod span;
mod texts;
mod timeline;

pub use checked::Checked;
pub use meanings::out_of_order;
pub use options::Options;
pub use outcome::{Outcome, worst};
pub use readings::require_one_verdict;
pub use span::Span;
