//! Judges histories, with evidence for every verdict.
//!
//! Begin with [`check_history`]. It finds a checker by name in the [`registry`], and returns a [`Verdict`]. Checkers
//! use no simulator, no socket and no clock: limits count states, or the caller decides when to stop. If a checker
//! panics or reaches a limit, the verdict is [`Answer::Unknown`], never [`Answer::Valid`].

pub mod check;
mod coverage;
mod entry;
mod etcd;
mod first_reads;
#[doc(hidden)]
pub mod graph;
mod isolation;
mod linearizability;
mod meanings;
pub mod model;
mod plain;
mod request;
pub mod spec;
pub mod transactions;
mod turns;
pub mod verdict;
mod wording;

pub use check::{
    CheckError, CheckRequest, CheckerEntry, Limits, assert_linearizable, check_by, check_history,
    check_with, follower, registry, states_along,
};
#[doc(hidden)]
pub use coverage::{Coverage, GrowingCoverage};
pub use first_reads::with_first_reads;
#[cfg(feature = "cross-check")]
#[doc(hidden)]
pub use linearizability::cross_check;
pub use linearizability::follow::{Follow, FollowError, Follower, Violation};
#[doc(hidden)]
pub use linearizability::validate_skipped_methods;
pub use meanings::Meanings;
pub use model::{FailedCas, NilRead, Semantics};
pub use spec::{Recorder, Spec};
#[cfg(feature = "properties")]
pub use tribunal_properties as properties;
#[doc(hidden)]
pub use turns::{DecidingOption, deciding_option};
pub use verdict::{
    Answer, Core, Counterexample, Evidence, Judgement, Method, PartitionOrder, Statistics, Verdict,
    guarded,
};
