//! Coverage-guided search: runs that reach something rare are varied further.
//!
//! For example, run 412 is the first in which a follower truncates its log while it has a snapshot. The guide keeps its
//! [`Recipe`]. A later run has the same configuration, network and faults, but also crashes the follower right after
//! that step.
//!
//! | module | |
//! |---|---|
//! | `mutator` | the first strategy: changes parts of a seed, as its [`Recipe`] defines them |
//! | `corpus` | the second: branches a run at some moment, which a [`Lineage`] encodes in the seed |
//! | `turns` | makes the choices of either the same on any number of threads |

mod corpus;
mod mutator;
mod turns;

pub use crate::plan::lineage::{Depth, Lineage, MOMENT_US};
pub use crate::plan::nemesis::StepClass;
pub use crate::plan::recipe::{Part, Recipe};
pub use crate::run::feedback::{Feedback, Profile};
pub use crate::run::step_coverage::StepCoverage;
pub use corpus::{CORPUS_VERSION, Corpus, Searched};
pub(crate) use turns::{Guide, Turn};
