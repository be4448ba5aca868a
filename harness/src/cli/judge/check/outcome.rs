//! The result for a file. Its history was either judged as a whole, or followed while it grew.

use tribunal_checkers::{Answer, Verdict};
use tribunal_report::exit::Exit;

use super::checked::{CheckStopped, Checked};
use super::follow::Followed;

/// What is known about a history.
pub(super) enum Outcome {
    Judged(Box<Checked>),
    /// The history was followed, and is not available as a whole.
    Followed(Box<Followed>),
}

impl Outcome {
    /// Returns the verdict. Returns `None` if it is only known that one operation is wrong.
    pub(super) fn verdict(&self) -> Option<&Verdict> {
        match self {
            Self::Judged(checked) => Some(&checked.verdict),
            Self::Followed(followed) => followed.ended.as_ref().ok(),
        }
    }

    pub(super) fn answer(&self) -> Answer {
        self.verdict().map_or(Answer::Invalid, Verdict::answer)
    }

    pub(super) fn exit(&self) -> Exit {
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
