//! A checker of histories, as the registry lists it.

use tribunal_histories::{Additions, History, ProcessReuse};

use crate::linearizability::follow::Follow;
use crate::meanings::Meanings;
use crate::model::Shape;
use crate::model::any::AnyModel;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Answer, Verdict};

pub(crate) type NewFollower =
    fn(&CheckRequest, ProcessReuse) -> Result<Box<dyn Follow>, CheckError>;

pub(crate) type CountMeanings = fn(&History, &CheckRequest) -> Meanings;

pub(crate) type FindAnswer = fn(&History, &CheckRequest, Stop<'_>) -> Result<Answer, CheckError>;

pub(crate) type Check = fn(&History, &CheckRequest, Stop<'_>) -> Result<Verdict, CheckError>;

/// A function that makes the model for a request.
pub(crate) type MakeObject = fn(&CheckRequest) -> Result<AnyModel, CheckError>;

/// The checkers that this process has added: one for each [`Spec`](crate::Spec) that a simulation or an audit uses.
pub(crate) static REGISTERED: Additions<&'static CheckerEntry> = Additions::new();

/// A checker of histories. `tribunal list models` prints its texts.
#[derive(Clone, Copy, Debug)]
pub struct CheckerEntry {
    /// Its name.
    pub name: &'static str,
    /// Other names for it.
    pub aliases: &'static [&'static str],
    /// A paragraph about it.
    pub about: &'static str,
    /// The operations that it knows.
    pub operations: &'static [Shape],
    /// The fields that it reads, besides those that every event has.
    pub fields: &'static [&'static str],
    /// True if it looks for a legal order of all operations. Plain checkers ask something else.
    pub is_linearizability: bool,
    /// False if the initial value of a request makes no difference to it.
    pub(crate) has_initial: bool,
    pub(crate) check: Check,
    /// Finds only the answer, if that is faster than a verdict.
    pub(crate) answer: Option<FindAnswer>,
    pub(crate) follow: Option<NewFollower>,
    pub(crate) meanings: Option<CountMeanings>,
    pub(crate) model: Option<MakeObject>,
}

impl CheckerEntry {
    /// Counts the operations in a history whose meaning depends on an option.
    pub fn meanings(&self, history: &History, request: &CheckRequest) -> Meanings {
        let count = self.meanings.map(|count| count(history, request));
        count.unwrap_or_default()
    }

    /// Makes the entry of a plain checker.
    pub(crate) const fn plain(
        name: &'static str,
        about: &'static str,
        operations: &'static [Shape],
        check: Check,
    ) -> Self {
        Self {
            name,
            aliases: &[],
            about,
            operations,
            fields: &[],
            is_linearizability: false,
            has_initial: true,
            check,
            answer: None,
            follow: None,
            meanings: None,
            model: None,
        }
    }

    /// Adds aliases.
    pub(crate) const fn also_named(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    pub(crate) const fn without_initial(self) -> Self {
        Self {
            has_initial: false,
            ..self
        }
    }

    /// Adds fields that the checker reads.
    pub(crate) const fn reading(self, fields: &'static [&'static str]) -> Self {
        Self { fields, ..self }
    }
}
