//! Stage 1: decides what a run will do.
//!
//! A [workload] generates the operations, and the [nemesis] the faults. Both draw from the seed, whose bits [recipe] and
//! [lineage] interpret, and which makes some [choices] in turn. A [script] replaces them with a fixed list.

pub mod ablation;
pub mod affinity;
pub mod choices;
pub mod declarations;
pub mod focus;
pub mod generator;
pub mod lineage;
pub mod model;
pub mod nemesis;
pub mod recipe;
pub mod script;
pub mod stream;
pub mod unsent;
pub mod workload;
