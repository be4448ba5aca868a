//! The only two ways in which a symptom becomes a limit: the user declares it, or accepts its topic.
//!
//! For example, a node does not exit after its stop signal. It may hang, or it may wait for its clients on purpose. The
//! verdict is unknown until the subject file has `harmless = ["stop-timed-out"]`.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::kinds::{ACCEPTED, HARMLESS};
use super::{Limit, Note, Symptom};
use crate::run::coverage::Topic;

/// A value of `harmless` in a subject file. The sentences of the other symptoms name a more precise setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Harmless {
    StopTimedOut,
    OperationUnreliable,
    MismatchUnexplained,
    ValueMissing,
    ReplicaBehind,
    NoFreshCopy,
    NoFailover,
    WorkerIdle,
    LockNotRetaken,
    HolderIdle,
    OutputStopped,
    ExitUnexplained,
}

impl Harmless {
    pub const ALL: [Self; 12] = [
        Self::StopTimedOut,
        Self::OperationUnreliable,
        Self::MismatchUnexplained,
        Self::ValueMissing,
        Self::ReplicaBehind,
        Self::NoFreshCopy,
        Self::NoFailover,
        Self::WorkerIdle,
        Self::LockNotRetaken,
        Self::HolderIdle,
        Self::OutputStopped,
        Self::ExitUnexplained,
    ];

    /// Returns the value that is named like this kind of symptom.
    fn of_kind(kind: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| json!(it) == kind)
    }
}

impl Symptom {
    /// Returns the value of `harmless` that declares it, if there is one.
    pub fn declaration(&self) -> Option<Harmless> {
        Harmless::of_kind(&self.kind)
    }

    /// Returns the limit that it becomes if it is among the `declared` ones.
    pub(crate) fn as_harmless(&self, declared: &[Harmless]) -> Option<Limit> {
        let is_declared = self.declaration().is_some_and(|it| declared.contains(&it));
        is_declared.then(|| HARMLESS.case(&self.kind, format!("declared harmless: {}", self.text)))
    }

    /// Returns the limit that it becomes if its topic is among the `accepted` ones.
    pub(crate) fn as_accepted(&self, accepted: &[Topic]) -> Option<Limit> {
        let topic = Some(self.topic.filter(|it| accepted.contains(it))?);
        Some(Limit(Note {
            topic,
            ..ACCEPTED.case(&self.kind, &self.text).0
        }))
    }
}
