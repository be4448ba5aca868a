//! Coverage-guided search: runs that reach something rare are varied further.
//!
//! For example, run 412 is the first in which a follower truncates its log while it has a snapshot. The guide keeps its
//! [`Recipe`]. A later run has the same configuration, network and faults, but also crashes the follower right after
//! that step.
//!
//! | module | |
//! |---|---|
//! | `feedback` | the coverage of a run, which both strategies learn from |
//! | `steps` | collects it from the steps of a simulation |
//! | `mutator` | the first strategy: changes parts of a seed, as `recipe` defines them |
//! | `corpus` | the second: branches a run at some moment, which `lineage` encodes in the seed |
//! | `turns` | makes the choices of either the same on any number of threads |

mod corpus;
mod feedback;
mod lineage;
mod mutator;
mod recipe;
mod steps;
mod turns;

pub use corpus::{CORPUS_VERSION, Corpus, Searched};
pub use feedback::{Feedback, Profile};
pub use lineage::{Depth, Lineage, MOMENT_US};
pub use recipe::{Part, Recipe};
pub use steps::{StepClass, StepCoverage};
pub(crate) use turns::{Guide, Turn};

#[expect(deprecated, reason = "a released path")]
pub use crate::compat::aliases::Situations;
