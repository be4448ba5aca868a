//! `tribunal bugs`: searches for the planted bugs, and reports the mutation score.

use tribunal_explore::mutation::score::Options;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal bugs", "every planted bug of every protocol"),
        ("tribunal bugs raft zab", "the bugs of two protocols"),
        ("tribunal bugs vote-without-log-check", "one bug"),
        (
            "tribunal bugs --method exploration",
            "only by exhaustive search, with each bug's own bounds",
        ),
        (
            "tribunal bugs --method searches",
            "only by the protocol's small searches",
        ),
    ],
    common: &["method", "shrink", "jobs", "message-format", "quiet"],
    notes: "A bug is found if a run violates one of the properties that `tribunal list bugs` names for it, within the \
            budget that is printed beside it. The exit code is 0 if every bug was found, and 1 if one was missed.",
};

/// Measure how many of the planted bugs are found
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) options: Options,
}
