//! Reports: what a test found, for people and for programs.
//!
//! This crate is an implementation detail of `tribunal` and `tribunal-simulator`. Use those instead.

#[doc(hidden)]
pub mod assertions;
#[doc(hidden)]
pub mod columns;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod directory;
#[doc(hidden)]
pub mod escape;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod event;
#[cfg(test)]
mod examples;
#[doc(hidden)]
pub mod exit;
#[doc(hidden)]
pub mod explain;
#[doc(hidden)]
pub mod explanation;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod folder;
#[doc(hidden)]
pub mod json;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod junit;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod markdown;
#[cfg(feature = "html")]
#[doc(hidden)]
pub mod pages;
#[doc(hidden)]
pub mod paragraph;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod progress;
mod report;
pub mod sentences;
#[doc(hidden)]
pub mod summary;
#[doc(hidden)]
pub mod table;
#[doc(hidden)]
pub mod terminal;
#[doc(hidden)]
pub mod timeline;

#[doc(hidden)]
pub use report::{Checked, Fact, Report, Tested};
