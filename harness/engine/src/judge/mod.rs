//! Stage 3: judges one run.
//!
//! [`RunResult`] has the run's verdict. A failing run shows an [anomaly]. A passing run leaves [evidence], which counts
//! towards the [obligations](obligation) of its test.

pub mod advice;
pub mod anomaly;
pub mod culprits;
mod events;
pub mod evidence;
pub mod level;
pub mod obligation;
pub mod omission;
pub mod outcomes;
pub mod refusals;
pub mod violated;

pub use outcomes::*;
