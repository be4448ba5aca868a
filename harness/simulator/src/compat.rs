//! Paths of earlier releases, for items that have moved to other crates.

pub use tribunal_engine::{
    coverage, deadline, experiment, generator, guide, judge, nemesis, orchestrator, quantity,
    spelling, sweep, totals, workload,
};

#[doc(hidden)]
pub mod command {
    pub use crate::plan::command::{of_run, of_seed};
    pub use tribunal_engine::command::*;
}

#[doc(hidden)]
pub mod report {
    pub use tribunal_engine::conclusion::{Conclusion, word};
    pub use tribunal_engine::culprits::culprits;
    pub use tribunal_engine::fault_spans::{FaultSpan, fault_spans};
    pub use tribunal_engine::finding::{
        Finding, LesserRun, RunRecord, Shrinking, SmallerRun, fingerprint,
    };
    pub use tribunal_engine::story::{
        DOWN, Standing, Story, StoryStep, changes, heading, listed, row,
    };
    pub use tribunal_report::explain::{
        Arrow, ArrowLook, Bar, BarLook, Glance, Headline, Lane, Mark, Moment, Scene, plain,
        shortened, step, whole,
    };
    pub use tribunal_report::pages;
    pub use tribunal_report::paragraph::wrapped;
}
