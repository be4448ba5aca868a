//! The options that all kinds of tests share. Each field is the flag of its name, and its comment is the flag's help.

mod seeds;
pub mod values;
mod verdict;

pub use self::seeds::SeedOptions;
pub use self::verdict::{MessageFormat, OUT_DIR, ReportOptions, VERDICTS, VerdictOptions};

/// The heading of the flags that say what is tested.
pub const WORKLOAD: &str = "What to run";

/// The heading of the flags that limit time, memory and the number of runs.
pub const LIMITS: &str = "Limits";

/// The heading of the flags that say how the verdict is reported.
pub const OUTPUT: &str = "Verdict and output";
