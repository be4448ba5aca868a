//! Plans, runs and reports the searches of `tribunal explore`, which visit every state of a small cluster within bounds.
//!
//! | module | job |
//! |---|---|
//! | `options`, `bounds`, `long` | what the user asks for |
//! | `protocol`, `program` | the plan and the target for each kind of subject, which `tribunal_simulator::explore::plan` runs |
//! | `report`, `json`, `kept` | what is printed and stored |
//! | `traces`, `near` | replays a stored trace, and finds a shorter one |
//! | `mutation` | measures how many of the planted bugs are found |
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]

mod bounds;
mod json;
mod kept;
mod long;
pub mod mutation;
pub mod near;
mod options;
mod program;
mod protocol;
mod report;
pub mod traces;

use std::time::Duration;

use tribunal_report::exit::{Exit, Failure};
use tribunal_session::Invocation;

pub use kept::is_exploration;
pub use long::{SHARD_FILE, WORKERS_MAX, peer};
pub use options::{Options, Setting};
pub use protocol::Listen;

/// The default time limit of recommended searches. It leaves room for a test build on a busy machine.
const TIME_MAX: Duration = Duration::from_secs(600);

/// The error for a program's arguments in a search of a protocol.
const NEEDS_PROGRAM: &str =
    "a command, --workload, --level and --topology need `tribunal explore maelstrom`";

/// Lists the flags that do not apply to the subject, each with the reason. Their values are ignored.
pub fn unused_flags(options: &Options) -> Vec<(&'static str, String)> {
    if options.is_program() {
        return program::unused_flags(options);
    }
    Vec::from(["workload", "level", "topology"].map(|flag| (flag, NEEDS_PROGRAM.to_owned())))
}

/// Makes the searches, and reports them. `--near` must be the file of a trace.
pub fn run(mut options: Options, invocation: &Invocation, listen: Listen) -> anyhow::Result<Exit> {
    if options.is_program() {
        return program::run(&options, invocation, listen);
    }
    if !options.program.command.is_empty() {
        return Err(Failure::usage(NEEDS_PROGRAM).into());
    }

    options.time = protocol::time_limit(&options);
    match &options.near {
        Some(path) => near::run(&options, invocation, path.clone()),
        None => protocol::run(&options, invocation, listen),
    }
}
