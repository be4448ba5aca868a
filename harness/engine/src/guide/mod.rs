//! Seeds that learn: runs that reach something rare are varied further.
//!
//! For example, run 412 is the first in which a follower truncates its log while it has a snapshot. The guide keeps its
//! [`Recipe`]. A later run has the same configuration, network and faults, but also crashes the follower right after
//! that step.
//!
//! | module | |
//! |---|---|
//! | `situations` | tells steps apart, and collects what a run has reached |
//! | `recipe` | reads a seed as parts that can be changed one by one |
//! | `learner` | chooses the next recipe from what earlier runs have reached |
//! | `lineage` | reads a seed as a run and its branches, for subjects that can change their faults in mid-run |
//! | `corpus` | chooses the next branch of such a subject |
//! | `turns` | makes these choices the same on any number of threads |

mod corpus;
mod learner;
mod lineage;
mod recipe;
mod situations;
mod turns;

pub use corpus::{Corpus, Searched};
pub use lineage::Lineage;
pub use recipe::{Part, Recipe};
pub(crate) use situations::Situation;
pub use situations::{Situations, Timeline};
pub(crate) use turns::{Guide, Turn};
