//! What commands print and write, and `tribunal serve`.

mod junit;
mod page;
pub(crate) mod serve;
mod terminal;
mod timeline;
mod write_errors;
