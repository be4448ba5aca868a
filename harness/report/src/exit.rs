//! Exit codes, which tell a script the result.

use std::fmt::Display;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::search::sweep::Finish;
use tribunal_histories::LoadError;

/// How the tool ended. The numbers are part of its interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Everything that was asked for was decided, and holds.
    Valid = 0,
    /// There is a counterexample.
    Invalid = 1,
    /// The answer is not known, because of a limit or because a probe was never hit.
    Unknown = 2,
    /// The same seed gave two different runs, so no result can be trusted.
    Nondeterministic = 3,
    /// The selection matched nothing.
    NothingRan = 4,
    /// The arguments, a file's content or the configuration are wrong.
    Usage = 64,
    /// A system could not be started or reached.
    Unavailable = 69,
    /// A bug of the tool.
    Internal = 70,
    /// A file could not be read or written.
    Io = 74,
    /// Ctrl-C: what was found so far was kept.
    Interrupted = 130,
}

/// The table of exit codes, as `--help` shows it.
pub const EXIT_CODES: &str = "\
Exit codes:
  0    valid: everything that was checked holds
  1    invalid: there is a counterexample
  2    unknown: a limit was reached, or the runs did not test enough
  3    nondeterministic: the same seed gave two different runs
  4    nothing ran
  64   usage: invalid arguments, configuration or input file
  69   unavailable: a system could not be started or reached
  70   internal error: a bug in Tribunal
  74   a file could not be read or written
  130  interrupted: the results so far were saved";

impl Exit {
    /// Returns the exit code of the process.
    pub fn code(self) -> u8 {
        self as u8
    }

    /// Returns the nearest of a checker's three answers.
    pub fn answer(self) -> Answer {
        match self {
            Self::Valid => Answer::Valid,
            Self::Invalid => Answer::Invalid,
            _ => Answer::Unknown,
        }
    }
}

impl From<Status> for Exit {
    fn from(status: Status) -> Self {
        match status {
            Status::Nondeterministic => Self::Nondeterministic,
            status => status.answer().into(),
        }
    }
}

impl From<Answer> for Exit {
    fn from(answer: Answer) -> Self {
        match answer {
            Answer::Valid => Self::Valid,
            Answer::Unknown => Self::Unknown,
            Answer::Invalid => Self::Invalid,
        }
    }
}

/// The exit code for a sweep, before `--expect` and `--fail-on` are applied.
impl From<&Conclusion> for Exit {
    fn from(conclusion: &Conclusion) -> Self {
        match conclusion.answer() {
            _ if conclusion.finish == Finish::Interrupted => Self::Interrupted,
            Answer::Unknown
                if conclusion.totals.runs == 0
                    && conclusion.kept == 0
                    && conclusion.finish == Finish::Complete =>
            {
                Self::NothingRan
            }
            Answer::Invalid => Self::Invalid,
            _ if conclusion.is_nondeterministic() => Self::Nondeterministic,
            _ if conclusion.has_unexpected_panic() => Self::Internal,
            answer => answer.into(),
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// An error with its exit code. Errors without one are bugs of the tool.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    /// How the tool ends.
    pub exit: Exit,
    /// What is wrong, where, and what to do.
    pub message: String,
}

/// Set by the first Ctrl-C or SIGTERM, in a process that listens for them.
pub static INTERRUPTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

pub fn interrupted() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
}

impl From<LoadError> for Failure {
    fn from(error: LoadError) -> Self {
        if error.is_io() {
            Self::io(error)
        } else {
            Self::usage(error)
        }
    }
}

/// Cuts the middle out of a line that quotes a long input. Its place and its advice are at the ends.
fn excerpt(line: &str) -> String {
    const LINE_MAX: usize = 800;
    const KEPT: usize = 160;

    // An option that the user can copy has to be complete.
    let length = line.chars().count();
    if length <= LINE_MAX || line.starts_with("  --") {
        return line.to_owned();
    }
    let (start, end) = (line.chars().take(KEPT), line.chars().skip(length - KEPT));
    start.chain(['…']).chain(end).collect()
}

impl Failure {
    fn new(exit: Exit, message: impl ToString) -> Self {
        let message = tribunal_engine::util::secrets::hide(&message.to_string())
            .split_inclusive('\n')
            .map(excerpt)
            .collect();
        Self { exit, message }
    }

    /// Returns the failure for wrong arguments, a wrong configuration or a wrong file.
    pub fn usage(message: impl ToString) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// Returns the failure for an error while a file is read or written.
    pub fn io(message: impl ToString) -> Self {
        Self::new(Exit::Io, message)
    }

    /// Returns the failure for a system that cannot be started or reached.
    pub fn unavailable(message: impl ToString) -> Self {
        Self::new(Exit::Unavailable, message)
    }

    /// Returns a function that creates the failure for an error with a file or folder: `cannot read a.json: …`.
    pub fn cannot<E: Display>(act: &str, path: &Path) -> impl Fn(E) -> Self {
        move |error| Self::io(format!("cannot {act} {}: {error}", path.display()))
    }
}
