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
//! | `turns` | makes these choices the same on any number of threads |

mod learner;
mod recipe;
mod situations;
mod turns;

pub use recipe::{Part, Recipe};
pub(crate) use situations::Situation;
pub use situations::Situations;
pub(crate) use turns::{Guide, Turn};
