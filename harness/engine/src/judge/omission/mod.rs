//! The two things besides its verdict that a run can leave: a [`Limit`] of the test, or a [`Symptom`] of the system.
//!
//! A limit is something that the test did not try. One without a topic may stand beside a pass. A symptom is something that
//! the system did, and that a bug would explain. No pass can hold one. Both are a [`Note`] of some [`Kind`], which is
//! declared in the crate that raises it:
//!
//! ```
//! use tribunal_engine::judge::evidence::{Evidence, Limit};
//! use tribunal_engine::run::coverage::Topic;
//!
//! tribunal_engine::kinds! {
//!     LIMITS: Limit;
//!
//!     /// Files that disk faults do not reach.
//!     FILE_IN_MEMORY = "file-in-memory", Some(Topic::Faults);
//! }
//!
//! let mut evidence = Evidence::default();
//! evidence.omit(FILE_IN_MEMORY.with("n1 keeps its log in /dev/shm: move it into {data}"));
//! assert!(evidence.has(&FILE_IN_MEMORY));
//! ```
//!
//! Before you add a symptom, look for an experiment that decides: a longer wait, one more read, or the fresh copy.

mod harmless;
pub mod kinds;
mod stored;

use std::marker::PhantomData;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

pub use self::harmless::Harmless;
use self::stored::Stored;
use super::advice::Advice;
use crate::run::coverage::Topic;

/// The content of a limit or a symptom.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Note {
    /// The name of its [`Kind`].
    pub kind: String,
    /// Tells apart the notes of one kind. A report shows one example of each case.
    pub case: String,
    /// The value of `--accept-untested` that accepts it. A limit with a topic prevents a pass until then.
    pub topic: Option<Topic>,
    /// Says what is missing, and what to do about it.
    pub text: String,
    /// The change of the subject file with which its text ends.
    pub advice: Option<Box<Advice>>,
    /// For a symptom, the seed of the run that has shown it.
    pub seed: Option<u64>,
}

impl Note {
    fn advising(self, advice: Advice) -> Self {
        Self {
            text: format!("{}, {advice}", self.text),
            advice: Some(Box::new(advice)),
            ..self
        }
    }

    pub fn is<T>(&self, kind: &Kind<T>) -> bool {
        self.kind == kind.name
    }

    /// Returns whether one of the two can stand for both in a report.
    pub fn is_like(&self, other: &Self) -> bool {
        (&self.kind, &self.case, self.topic) == (&other.kind, &other.case, other.topic)
    }
}

/// Something that a run has exempted, truncated, approximated, or replaced by a fallback.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "Omission", try_from = "Omission")]
pub struct Limit(Note);

/// Something that the system did, and that no experiment has cleared or proved to be a bug.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Symptom(Note);

/// An entry of the list `omissions` in reports and stored files.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub enum Omission {
    Symptom(Symptom),
    Limit(Limit),
}

/// A kind of [`Limit`] or of [`Symptom`]. [`kinds!`](crate::kinds) declares them.
#[derive(Debug)]
pub struct Kind<T> {
    pub name: &'static str,
    pub topic: Option<Topic>,
    /// Its description in the reference.
    pub about: &'static str,
    class: PhantomData<T>,
}

impl<T> Kind<T> {
    pub const fn new(name: &'static str, topic: Option<Topic>, about: &'static str) -> Self {
        Self {
            name,
            topic,
            about,
            class: PhantomData,
        }
    }

    fn note(&self, text: String) -> Note {
        assert!(!text.is_empty(), "`{}` needs a sentence", self.name);
        Note {
            kind: self.name.to_owned(),
            case: String::new(),
            topic: self.topic,
            text,
            advice: None,
            seed: None,
        }
    }
}

impl Kind<Limit> {
    pub fn with(&self, text: impl Into<String>) -> Limit {
        Limit(self.note(text.into()))
    }

    /// Returns a limit that reports list beside the other [cases](Note::case) of this kind.
    pub fn case(&self, case: impl Into<String>, text: impl Into<String>) -> Limit {
        Limit(Note {
            case: case.into(),
            ..self.note(text.into())
        })
    }
}

impl Kind<Symptom> {
    pub fn with(&self, text: impl Into<String>) -> Symptom {
        Symptom(self.note(text.into()))
    }

    /// Returns a symptom that reports list beside the other [cases](Note::case) of this kind.
    pub fn case(&self, case: impl Into<String>, text: impl Into<String>) -> Symptom {
        Symptom(Note {
            case: case.into(),
            ..self.note(text.into())
        })
    }
}

/// Declares kinds of limits or of symptoms, and their list for the reference. The [module](self) has an example.
#[macro_export]
macro_rules! kinds {
    ($list:ident: $class:ty; $(#[doc = $about:literal] $constant:ident = $name:literal, $topic:expr;)*) => {
        $(
            #[doc = $about]
            pub const $constant: $crate::judge::omission::Kind<$class> =
                $crate::judge::omission::Kind::new($name, $topic, $about);
        )*

        /// The kinds above.
        pub const $list: &[$crate::judge::omission::Kind<$class>] = &[$($constant),*];
    };
}

impl Limit {
    /// Continues its text, which ends with a condition, with a change of the subject file.
    #[must_use]
    pub fn advising(self, advice: Advice) -> Self {
        Self(self.0.advising(advice))
    }

    /// Removes its topic, so that it may stand beside a pass.
    #[must_use]
    pub fn minor(self) -> Self {
        Self(Note {
            topic: None,
            ..self.0
        })
    }

    #[must_use]
    pub fn minor_unless(self, is_major: bool) -> Self {
        if is_major { self } else { self.minor() }
    }
}

impl Symptom {
    /// Continues its text, which ends with a condition, with a change of the subject file.
    #[must_use]
    pub fn advising(self, advice: Advice) -> Self {
        Self(self.0.advising(advice))
    }

    pub(super) fn in_run(self, seed: u64) -> Self {
        Self(Note {
            seed: Some(seed),
            ..self.0
        })
    }

    /// Puts a clause before its text.
    pub(super) fn after(self, clause: &str) -> Self {
        Self(Note {
            text: format!("{clause}, {}", self.text),
            ..self.0
        })
    }
}

impl Omission {
    /// Returns whether one of the two can stand for both in a report. A limit never stands for a symptom.
    pub fn is_like(&self, other: &Self) -> bool {
        matches!(self, Self::Limit(_)) == matches!(other, Self::Limit(_))
            && Note::is_like(self, other)
    }
}

impl Deref for Limit {
    type Target = Note;

    fn deref(&self) -> &Note {
        &self.0
    }
}

impl Deref for Symptom {
    type Target = Note;

    fn deref(&self) -> &Note {
        &self.0
    }
}

impl Deref for Omission {
    type Target = Note;

    fn deref(&self) -> &Note {
        match self {
            Self::Symptom(it) => it,
            Self::Limit(it) => it,
        }
    }
}

impl From<Limit> for Omission {
    fn from(limit: Limit) -> Self {
        Self::Limit(limit)
    }
}

impl From<Symptom> for Omission {
    fn from(symptom: Symptom) -> Self {
        Self::Symptom(symptom)
    }
}

impl TryFrom<Omission> for Limit {
    type Error = String;

    fn try_from(omission: Omission) -> Result<Self, String> {
        match omission {
            Omission::Limit(limit) => Ok(limit),
            Omission::Symptom(it) => Err(format!("`{}` is a symptom, and no limit", it.kind)),
        }
    }
}
