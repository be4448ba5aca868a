//! The disk of a library: a write-ahead log of numbered changes to a state.
//!
//! An application of such a library keeps a log of records with checksums. After a crash, it reads the log up to the
//! first record that is missing or incomplete, and continues from there. So a change counts only if the previous one
//! exists.

use std::fmt;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tribunal_histories::{LogView, View};
use tribunal_protocols::contract::{Datum, Durable};

/// The state that a library wants to keep on disk.
pub(crate) trait State: Datum + Default {
    /// A change of the state.
    type Change: Datum;

    /// Applies a change.
    fn change(&mut self, change: &Self::Change);

    /// Returns the log that is part of the state. A library that emits protocol events need not show it.
    fn log(&self) -> LogView<'_> {
        LogView::default()
    }

    /// Returns what a node with this disk shows while it is down.
    fn view(&self) -> View<'_> {
        View::default()
    }
}

/// A state, and the number of changes that led to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "S: Serialize + DeserializeOwned")]
pub(crate) struct Journal<S> {
    pub(crate) changes: u64,
    pub(crate) state: S,
}

/// A change with its number, from 1.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "C: Serialize + DeserializeOwned")]
pub(crate) struct Record<C> {
    pub(crate) number: u64,
    pub(crate) change: C,
}

impl<C: fmt::Debug> fmt::Display for Record<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "record {}: {:?}", self.number, self.change)
    }
}

impl<S: State> Durable for Journal<S> {
    type Write = Record<S::Change>;

    fn apply(&mut self, write: &Self::Write) {
        if write.number == self.changes + 1 {
            self.changes = write.number;
            self.state.change(&write.change);
        }
    }

    fn torn(_write: &Self::Write) -> Option<Self::Write> {
        None
    }

    fn log(&self) -> LogView<'_> {
        self.state.log()
    }

    fn view(&self) -> View<'_> {
        self.state.view()
    }
}
