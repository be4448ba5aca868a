//! Reports: what a test found, for people and for programs.
//!
//! This crate is an implementation detail of `tribunal` and `tribunal-simulator`. Use those instead.

#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod brief;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod directory;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod event;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod exit;
#[doc(hidden)]
pub mod explain;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod junit;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod markdown;
#[doc(hidden)]
pub mod pages;
#[doc(hidden)]
pub mod paragraph;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod progress;
#[doc(hidden)]
pub mod sketch;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod terminal;
