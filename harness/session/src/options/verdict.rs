//! Flags about the verdict: which one is expected, how it is printed, and where it is stored.

use std::ops::Deref;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Command, FromArgMatches};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::conclude::verdict::word;
use tribunal_engine::driver::ShrinkLimits;
use tribunal_engine::investigate::Effort;
use tribunal_engine::investigate::regression::file;
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::util::parse::seconds;
use tribunal_report::Fact;
use tribunal_report::exit::Exit;
use tribunal_report::terminal::Detail;

use super::OUTPUT;
use super::values::named;

/// The default of `--out-dir`.
pub const OUT_DIR: &str = "target/tribunal";

// The flags of every command that reaches a verdict. A doc comment would replace that command's description.
#[derive(Clone, Debug, Args, serde::Serialize, serde::Deserialize)]
#[command(next_help_heading = OUTPUT)]
pub struct ReportOptions {
    /// Exit with 0 only for this verdict. Use `invalid` to test that a known bug is found
    #[arg(long, value_name = "VERDICT", env = "TRIBUNAL_EXPECT", value_parser = named(VERDICTS))]
    pub expect: Option<Answer>,

    /// Fail on this verdict or a worse one
    #[arg(long, value_name = "VERDICT", default_value = "unknown")]
    #[arg(env = "TRIBUNAL_FAIL_ON", value_parser = named(FAIL_ON))]
    pub fail_on: Answer,

    /// Write a JUnit XML report to this file
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,

    /// Print text or JSON Lines
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    #[arg(env = "TRIBUNAL_MESSAGE_FORMAT")]
    pub message_format: MessageFormat,

    /// Create the folder of each run in this directory
    #[arg(long = "out-dir", value_name = "DIR")]
    #[arg(default_value = OUT_DIR, env = "TRIBUNAL_OUT_DIR")]
    pub out: PathBuf,

    /// Print only the line with the verdict
    #[arg(short, long)]
    pub quiet: bool,

    /// Also print details and statistics
    #[arg(short, long, overrides_with = "quiet")]
    pub verbose: bool,

    /// The file for the [`Outcome`](crate::outcome::Outcome), if another process waits for it
    #[arg(skip)]
    pub outcome: Option<PathBuf>,
}

/// The names of the verdicts in flags.
pub const VERDICTS: [(&str, Answer); 3] = [
    ("valid", Answer::Valid),
    ("invalid", Answer::Invalid),
    ("unknown", Answer::Unknown),
];

const FAIL_ON: [(&str, Answer); 2] = [("invalid", Answer::Invalid), ("unknown", Answer::Unknown)];

impl ReportOptions {
    /// Returns how much of a report is printed.
    pub fn detail(&self) -> Detail {
        match (self.quiet, self.verbose) {
            (true, _) => Detail::Quiet,
            (false, true) => Detail::Verbose,
            (false, false) => Detail::Normal,
        }
    }

    /// Compares a verdict with `--expect`, if that was given.
    pub fn expectation(&self, answer: Answer) -> Option<Fact> {
        let (expected, got) = (word(self.expect?), word(answer));
        let text = if expected == got {
            expected.to_owned()
        } else {
            format!("{expected}, got {got}")
        };
        Some(Fact::new("expected", text))
    }

    /// Applies `--expect` and `--fail-on` to an exit code. Errors and interruptions are not verdicts, so they keep their
    /// codes.
    pub fn exit_code(&self, exit: Exit) -> Exit {
        match (exit, self.expect) {
            (_, Some(expected)) if exit == expected.into() => Exit::Valid,
            (Exit::Valid | Exit::Invalid | Exit::Unknown, Some(_)) => Exit::Invalid,
            (Exit::Unknown, None) if self.fail_on == Answer::Invalid => Exit::Valid,
            _ => exit,
        }
    }
}

/// The format of standard output.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize,
)]
pub enum MessageFormat {
    Human,
    Json,
}

// `ReportOptions`, and the flags that only commands with many seeds have.
#[derive(Clone, Debug, Args, serde::Serialize, serde::Deserialize)]
#[command(next_help_heading = OUTPUT)]
pub struct VerdictOptions {
    #[command(flatten)]
    pub report: ReportOptions,

    /// Pass even if the runs did not exercise these (comma-separated): nodes, operations, faults, leaders
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    #[arg(env = "TRIBUNAL_ACCEPT_UNTESTED")]
    pub accept_untested: Vec<Topic>,

    /// How to shrink a failure: by removing steps, or also by searching for a shorter run [default: on; off in an audit with --expect invalid]
    #[arg(long, value_name = "MODE", env = "TRIBUNAL_SHRINK")]
    pub shrink: Option<Effort>,

    /// Stop shrinking a failure after this time [default: after a fixed amount of work, which does not depend on load]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_SHRINK_BUDGET", value_parser = seconds)]
    pub shrink_budget: Option<Duration>,

    /// Stop shrinking a failure of real programs after this many runs [default for a server: 100 with --runs]
    #[arg(long, value_name = "N", env = "TRIBUNAL_SHRINK_RUNS")]
    pub shrink_runs: Option<usize>,

    #[command(flatten)]
    pub regressions: RegressionOptions,
}

// The flags about kept and accepted failures.
#[derive(Clone, Debug, Args, serde::Serialize, serde::Deserialize)]
pub struct RegressionOptions {
    /// The failures to run first or to accept, or `off` [default: tribunal-regressions.txt, beside the subject file]
    #[arg(
        id = "regressions",
        long = "regressions",
        value_name = "FILE",
        env = "TRIBUNAL_REGRESSIONS"
    )]
    pub file: Option<PathBuf>,

    /// Number of runs near each kept failure [default: 36, or fewer before a short search]
    #[arg(long, value_name = "N", env = "TRIBUNAL_NEARBY_RUNS", value_parser = clap::value_parser!(u16).range(1..))]
    pub nearby_runs: Option<u16>,

    /// The name of the Rust test that runs this command
    #[arg(skip)]
    pub test_name: Option<String>,

    /// Leave the link to the latest run as it is, for `tribunal replay`
    #[arg(skip)]
    pub replaying: bool,

    /// The file with the entry of a shrunk run, from which `tribunal shrink` continues
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrunk: Option<PathBuf>,
}

/// The built-in defaults, whatever the environment says.
impl Default for VerdictOptions {
    fn default() -> Self {
        let command = Self::augment_args(Command::new("")).mut_args(|arg| arg.env(None));
        Self::from_arg_matches(&command.get_matches_from([""])).expect("no flag is required")
    }
}

impl Deref for VerdictOptions {
    type Target = ReportOptions;

    fn deref(&self) -> &ReportOptions {
        &self.report
    }
}

impl VerdictOptions {
    /// Leaves an expected failure as it is, unless the user asks for more. Shrinking takes most of an audit's time.
    pub fn skip_shrinking_if_expected(&mut self) {
        let has_limit = self.shrink_budget.is_some() || self.shrink_runs.is_some();
        if self.expect == Some(Answer::Invalid) && !has_limit {
            self.shrink.get_or_insert(Effort::Off);
        }
    }

    pub fn shrink_limits(&self) -> ShrinkLimits {
        ShrinkLimits {
            effort: self.shrink.unwrap_or(Effort::On),
            budget: self.shrink_budget,
            runs: self.shrink_runs,
            earlier: self
                .regressions
                .shrunk
                .as_deref()
                .and_then(file::read_script),
        }
    }

    pub fn exit(&self, conclusion: &Conclusion) -> Exit {
        self.exit_code(conclusion.into())
    }
}
