//! Tests of reports in each medium, and of `tribunal serve`.

mod addresses;
mod junit;
mod page;
pub(crate) mod serve;
mod stale;
mod terminal;
mod timeline;
mod write_errors;
