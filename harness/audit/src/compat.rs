//! Names of earlier releases. The modules that had them re-export them.

use crate::live::cross_replay::{ReplayBackend, ReplayComparison};

/// The former name of [`ReplayBackend`].
#[deprecated(note = "renamed to `ReplayBackend`")]
pub type Performer = ReplayBackend;

/// The former name of [`ReplayComparison`].
#[deprecated(note = "renamed to `ReplayComparison`")]
pub type Agreement = ReplayComparison;
