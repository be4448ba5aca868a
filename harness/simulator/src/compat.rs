//! Paths and interfaces of earlier releases. The rest of the crate does not use them.

pub(crate) mod aliases;
pub(crate) mod conclusion;
#[cfg(feature = "html")]
mod html;
mod plan;

pub use tribunal_engine::compat::{nemesis, sweep};
pub use tribunal_engine::judge::outcomes as judge;
pub use tribunal_engine::plan::{generator, workload};
pub use tribunal_engine::run::{coverage, orchestrator};
pub use tribunal_engine::search::{guide, totals};
pub use tribunal_engine::util::{deadline, quantity, spelling};

/// Command lines that repeat a run.
pub mod command {
    pub use tribunal_engine::util::command::*;

    pub use crate::plan::command::{of_run, of_seed};
}

/// The former interface of a subject.
pub mod experiment {
    pub use tribunal_engine::compat::experiment::{DeterminismCheck, Divergence, Experiment, Pace};
}

/// The former interface for shrinking a failure.
pub mod investigate {
    pub use tribunal_engine::compat::finding::{Case, Investigation};
    pub use tribunal_engine::investigate::Effort;

    pub use crate::steps::narrate;
}

/// The parts of a report, under their released names.
pub mod report {
    pub use tribunal_engine::compat::finding::{Finding, RunRecord};
    pub use tribunal_engine::compat::table::{heading, row};
    pub use tribunal_engine::conclude::verdict::word;
    pub use tribunal_engine::investigate::finding::{
        LesserRun, Shrinking, SmallerRun, fingerprint,
    };
    pub use tribunal_engine::judge::culprits::culprits;
    pub use tribunal_engine::run::events::{DOWN, Standing, Story, StoryStep, changes, listed};
    pub use tribunal_engine::run::fault_spans::{FaultSpan, fault_spans};
    pub use tribunal_report::explain::{
        Arrow, ArrowLook, Bar, BarLook, FailureSummary as Glance, Headline, Lane, Mark, Moment,
        Scene, plain, shortened, step, whole,
    };
    pub use tribunal_report::paragraph::wrapped;

    pub use super::conclusion::Conclusion;

    /// Pages and pictures.
    #[cfg(feature = "html")]
    pub mod pages {
        pub use tribunal_report::pages::{diagram, load, page, picture, scene};

        /// The pages of a sweep and of a failure.
        pub mod html {
            pub use crate::compat::html::{failure, picture, report, steps};
        }
    }
}
