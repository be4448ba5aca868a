//! Why a file cannot be read as a history: the line, what is wrong, and what to do.

use std::fmt;
use std::io;
use std::path::PathBuf;

use super::limits::{DEPTH_MAX, EVENT_BYTES_MAX};
use super::names::{Format, NOT_BUILT};
use crate::order::{NoOrder, NoOrderOrRule};
use crate::rule::RuleBroken;

/// An example of an event, for messages about something that is not one.
const EXAMPLE: &str = r#"an event looks like {"process":0,"type":"invoke","f":"write","value":1}"#;

/// Why the next event cannot be read. A reader ends after its first error.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The file could not be read.
    #[error("cannot read past line {line}: {source}")]
    Io {
        /// The line that was being read.
        line: u64,
        /// The reason.
        source: io::Error,
    },
    /// The text is not of the format.
    #[error("line {line}: this is not {format}: {problem} (for another format, use `--format`)")]
    Malformed {
        /// The number of the line, from 1.
        line: u64,
        /// The expected notation, for people: `EDN`, `JSON`, …
        format: &'static str,
        /// What is wrong.
        problem: String,
    },
    /// The text is well-formed, but not an event.
    #[error("line {line}: {problem}; {EXAMPLE}")]
    NotAnEvent {
        /// The place where the event begins.
        line: u64,
        /// What is missing or wrong.
        problem: String,
    },
    /// A record of a whole operation lacks a field, or has a wrong one.
    #[error("line {line}: {problem}")]
    NotAnOperation {
        /// The place where the operation begins.
        line: u64,
        /// What is missing or wrong.
        problem: String,
    },
    /// A table does not name its columns.
    #[error(
        "the table has no header; add one, such as `client,op,key,value,start,end` for operations or \
         `process,type,f,value,time` for events"
    )]
    NoColumns,
    /// The file ends inside something that needs an end, such as a list.
    #[error(
        "line {line}: the file is truncated inside the {what} that starts here; use the complete file"
    )]
    CutOff {
        /// The line where it begins.
        line: u64,
        /// What was cut off: `event` or `history`.
        what: &'static str,
    },
    /// The last line of a native history is incomplete, because its writer died. [`load`](super::load) keeps the lines
    /// before it.
    #[error("line {line}: the last line is incomplete (complete events before it: {events})")]
    TornLine {
        /// The number of the line, from 1.
        line: u64,
        /// The number of events before it.
        events: u64,
    },
    /// A value is nested so deeply that reading it would overflow the stack.
    #[error(
        "line {line}: values are nested more than {DEPTH_MAX} levels deep; is this file a history?"
    )]
    TooDeep {
        /// The line where the limit is exceeded.
        line: u64,
    },
    /// A single event is larger than any reader accepts.
    #[error(
        "line {line}: the event that starts here is longer than {} MiB; check for an unclosed quote or bracket",
        EVENT_BYTES_MAX >> 20
    )]
    TooLong {
        /// The line where the event begins.
        line: u64,
    },
    /// The format is optional, and this build does not have it.
    #[error("this build cannot read {format}; {NOT_BUILT}")]
    NotBuilt {
        /// The requested format.
        format: Format,
    },
    /// The history was written by a later version of this tool.
    #[error(
        "line 1: the history has format version {found}, but this build reads versions up to {known}; upgrade tribunal"
    )]
    NewerVersion {
        /// The version in the file.
        found: u64,
        /// The latest version that this build reads.
        known: u64,
    },
    /// The file was written by this tool, but is not a history.
    #[error("line 1: this file is a {kind}, not a history; use `tribunal replay`")]
    OtherKind {
        /// What its header says that it is.
        kind: String,
    },
}

/// Why a format cannot be guessed from the content.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotGuessed {
    /// The file is empty, or has only white space.
    #[error("the file is empty; a history needs at least one event")]
    Empty,
    /// The file is not text.
    #[error(
        "the file has binary data at byte {offset}, but histories are text; if it is compressed, decompress it first"
    )]
    Binary {
        /// The position of the first byte that is not text, from 0.
        offset: usize,
    },
    /// The text is in an encoding that cannot be detected.
    #[error(
        "line {line} is not valid UTF-8; save the file as UTF-8, or convert it (`iconv -f WINDOWS-1252 -t UTF-8`)"
    )]
    NotUtf8 {
        /// The line of the first such byte.
        line: usize,
    },
    /// The text begins with a line that its format does not have, as when it was copied from an issue.
    #[error(
        "the file starts with a code fence or a comment; remove the lines that are no part of the history"
    )]
    Remark,
    /// The text is not in a known format.
    #[error(
        "unknown history format (the file starts with `{beginning}`); use `--format` with one of {}",
        Format::names()
    )]
    Unknown {
        /// Its first characters.
        beginning: String,
    },
}

/// Why a history could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file could not be opened.
    #[error("cannot open {}: {source}", path.display())]
    Open {
        /// The path of the file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The format was not named, and cannot be guessed from the content.
    #[error(transparent)]
    NotGuessed(#[from] NotGuessed),
    /// An event could not be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The events break a rule of histories.
    #[error(transparent)]
    Rule(#[from] RuleBroken),
    /// The order of the lines contradicts the times of the events, and the times give no order either.
    #[error(transparent)]
    NoOrder(#[from] NoOrder),
    /// The history is empty.
    #[error("the file has no complete event, so there is nothing to check")]
    NoEvents,
}

impl From<NoOrderOrRule> for LoadError {
    fn from(error: NoOrderOrRule) -> Self {
        match error {
            NoOrderOrRule::Rule(rule) => rule.into(),
            NoOrderOrRule::NoOrder(error) => error.into(),
        }
    }
}

impl LoadError {
    /// Returns whether reading failed, and not the content. That has another exit code, and is worth another try.
    pub fn is_io(&self) -> bool {
        match self {
            Self::Open { .. } => true,
            Self::Read(ReadError::Io { source, .. }) => source.kind() != io::ErrorKind::InvalidData,
            _ => false,
        }
    }
}

/// The incomplete last line of a native history whose writer died. The events before it were kept.
///
/// A prefix of a history is a history, too. The verdict holds for the events that were kept, and operations in flight
/// count as unfinished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Truncation {
    /// The incomplete line.
    pub line: u64,
    /// The number of events before it.
    pub events: u64,
}

impl fmt::Display for Truncation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { line, events } = self;
        let plural = if *events == 1 { "" } else { "s" };
        write!(
            f,
            "the file is truncated in line {line}; kept the {events} event{plural} before it"
        )
    }
}
