//! The result for a file. Its history was either judged as a whole, or followed while it grew.

use std::path::Path;
use std::time::Duration;

use tribunal_checkers::{Answer, Verdict};
use tribunal_report::exit::{Exit, Failure, interrupted};
use tribunal_report::progress::Progress;
use tribunal_session::interrupt;

use super::checked::{self, CheckStopped, Checked};
use super::follow::{self, Followed};
use super::options::Options;

/// The result of checking a history.
pub enum Outcome {
    Judged(Box<Checked>),
    /// The history was followed, and is not available as a whole.
    Followed(Box<Followed>),
}

impl Outcome {
    /// Reads and judges a file, in the `time` that is left.
    pub fn of_file(
        path: &Path,
        options: &Options,
        time: Option<Duration>,
        is_quiet: bool,
    ) -> Result<Self, Failure> {
        if interrupted() {
            Err(interrupt::failure())
        } else if options.follow {
            follow::judge(path, options, Progress::without_end(is_quiet))
        } else {
            let checked = checked::judge(path, options, &options.allowance(time))?;
            Ok(Self::Judged(Box::new(checked)))
        }
    }

    /// Returns the verdict. Returns `None` if it is only known that one operation is wrong.
    pub fn verdict(&self) -> Option<&Verdict> {
        match self {
            Self::Judged(checked) => Some(&checked.verdict),
            Self::Followed(followed) => followed.ended.as_ref().ok(),
        }
    }

    pub fn answer(&self) -> Answer {
        self.verdict().map_or(Answer::Invalid, Verdict::answer)
    }

    pub fn exit(&self) -> Exit {
        let is_interrupted = match self {
            Self::Judged(checked) => checked.stopped == Some(CheckStopped::Interrupt),
            Self::Followed(followed) => followed.is_interrupted && followed.ended.is_ok(),
        };
        if is_interrupted {
            Exit::Interrupted
        } else {
            self.answer().into()
        }
    }
}

/// Returns the worst of the exit codes of several files.
pub fn worst(exits: impl Iterator<Item = Exit>) -> Exit {
    exits
        .max_by_key(|exit| severity(*exit))
        .unwrap_or(Exit::NothingRan)
}

/// Ranks exit codes, with the worst last. A counterexample counts whatever happened to other files. A file that could
/// not be judged is worse than one whose verdict is unknown.
fn severity(exit: Exit) -> u8 {
    match exit {
        Exit::Valid => 0,
        Exit::Unknown => 1,
        Exit::Invalid => 3,
        Exit::Interrupted => 4,
        _ => 2,
    }
}
