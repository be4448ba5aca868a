//! Reports: what a test found, for people and for programs.
//!
//! This crate is internal: depend on `tribunal`. Only what that re-exports is stable.

#![allow(missing_docs, reason = "the crate is internal")]

pub mod assertions;
pub mod build;
pub mod claim;
pub mod columns;
#[cfg(feature = "cli")]
pub mod directory;
pub mod escape;
#[cfg(feature = "cli")]
pub mod event;
#[cfg(test)]
mod examples;
pub mod exit;
pub mod explain;
pub mod explanation;
#[cfg(feature = "cli")]
pub mod folder;
mod hints;
pub mod json;
#[cfg(feature = "cli")]
pub mod junit;
pub mod logs;
#[cfg(feature = "cli")]
pub mod markdown;
pub mod marks;
#[cfg(feature = "html")]
pub mod pages;
pub mod paragraph;
#[cfg(feature = "cli")]
pub mod progress;
mod report;
pub mod sentences;
mod sql;
pub mod summary;
pub mod table;
pub mod terminal;
pub mod timeline;

pub use report::{Checked, DISABLED, Fact, NEXT, NOT_TRIED, Report, Tested, UNTESTED};
