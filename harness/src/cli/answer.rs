//! Flags about a sweep's answer: what is expected, how it is shown, and where it is stored.

use std::path::PathBuf;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::conclusion::Conclusion;
use tribunal_engine::coverage::Topic;
use tribunal_engine::deadline::Deadline;
use tribunal_engine::investigation::Effort;
use tribunal_engine::quantity;
use tribunal_report::terminal::{print, show};

use super::{Exit, named};

/// Flags for the answer.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "The answer")]
pub(crate) struct AnswerArgs {
    /// Exit with 0 if and only if this is the answer. `invalid` stops at the first failure, to test that a known bug is
    /// found
    #[arg(long, value_name = "ANSWER", env = "TRIBUNAL_EXPECT", value_parser = named(ANSWERS))]
    pub(crate) expect: Option<Answer>,

    /// The mildest answer for which the exit code is not 0
    #[arg(long, value_name = "ANSWER", default_value = "unknown")]
    #[arg(env = "TRIBUNAL_FAIL_ON", value_parser = named(FAIL_ON))]
    fail_on: Answer,

    /// Answer VALID even if the runs did not test these, separated by commas: nodes, operations, faults, leaders
    #[arg(
        long,
        value_name = "WHAT",
        value_delimiter = ',',
        env = "TRIBUNAL_ACCEPT_UNTESTED"
    )]
    pub(super) accept_untested: Vec<Topic>,

    /// Whether to shrink the traces of failures: by removing steps, or also by searching for shorter ones
    #[arg(long, value_name = "WHETHER", default_value = "on")]
    #[arg(env = "TRIBUNAL_SHRINK")]
    pub(super) shrink: Effort,

    /// Stop shrinking a failure after this time [default: 20s; 60s for real programs in virtual time]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_SHRINK_BUDGET", value_parser = quantity::duration)]
    shrink_budget: Option<Duration>,

    /// The directory in which each run gets its own directory
    #[arg(long, value_name = "DIR", default_value = "target/tribunal")]
    #[arg(env = "TRIBUNAL_OUT")]
    pub(super) out: PathBuf,

    /// Text for people, or a line of JSON for each event
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    #[arg(env = "TRIBUNAL_MESSAGE_FORMAT")]
    pub(super) message_format: MessageFormat,

    /// Print only the answer, on one line, and no progress
    #[arg(short, long)]
    pub(super) quiet: bool,

    /// Print where each flag's value comes from, and the answer of each run
    #[arg(short, long, conflicts_with = "quiet")]
    pub(super) verbose: bool,
}

/// The names of the answers in flags.
pub(super) const ANSWERS: [(&str, Answer); 3] = [
    ("valid", Answer::Valid),
    ("invalid", Answer::Invalid),
    ("unknown", Answer::Unknown),
];

const FAIL_ON: [(&str, Answer); 2] = [("invalid", Answer::Invalid), ("unknown", Answer::Unknown)];

/// The way an answer is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum MessageFormat {
    /// For people.
    Human,
    /// For programs.
    Json,
}

impl MessageFormat {
    /// Prints an answer, either as text or as a line of JSON with the same content.
    pub(super) fn print(self, text: &str, json: &serde_json::Value) {
        match self {
            Self::Human => show(text),
            Self::Json => print(&json.to_string()),
        }
    }
}

/// How long steps are removed from a trace, and how long runs of real programs are reduced, which take seconds each.
const SHRINK_STEPS: Duration = Duration::from_secs(20);
const SHRINK_RUNS: Duration = Duration::from_secs(60);

impl AnswerArgs {
    /// Returns the time at which shrinking a failure must end.
    pub(super) fn shrink_deadline(&self, has_steps: bool) -> Deadline {
        let usual = if has_steps { SHRINK_STEPS } else { SHRINK_RUNS };
        Deadline::in_time(self.shrink_budget.unwrap_or(usual))
    }

    pub(super) fn exit(&self, conclusion: &Conclusion) -> Exit {
        let exit = Exit::from(conclusion);
        match (exit, self.expect) {
            // An error of the tool or of its run is no answer that could have been expected.
            (Exit::Valid | Exit::Invalid | Exit::Unknown, Some(expected)) => {
                match conclusion.answer == expected {
                    true => Exit::Valid,
                    false => Exit::Invalid,
                }
            }
            (Exit::Unknown, None) if self.fail_on == Answer::Invalid => Exit::Valid,
            _ => exit,
        }
    }
}
