//! The table of symptoms: things that the system did, and that a bug would explain. No pass can hold one.
//!
//! For example, a node does not exit after its stop signal. It may hang, or it may wait for its clients on purpose. The
//! verdict is unknown until the subject file has `harmless = ["stop-timed-out"]`, which makes it a [`Limit`].
//!
//! Before you add a row, look for an experiment that decides: a longer wait, one more read, or the fresh copy.

use serde::{Deserialize, Serialize};

use super::Limit;
use super::Scope::{self, EveryRun};
use super::table::table;
use super::text::{in_parentheses, not_recovered};
use crate::run::coverage::Topic::{self, Nodes, Operations};
use crate::util::quantity::{counted, grouped};

table! {
    /// Something that the system did, and that no experiment has cleared or proved to be a bug.
    Symptom() {
        StopTimedOut { node: String, timeout_ms: u64, at_us: u64 } => EveryRun, None,
            "{node} had not exited {} ms after its stop signal, and was killed: check its handler, or raise timeout_ms in [stop] or stop_grace_period", grouped(*timeout_ms);
        CommitsUnread { count: u64 } => EveryRun, Some(Operations),
            "{} may be lost: no final read of their keys succeeded at the primary", counted(*count, "acknowledged write");
        KeyNotCompared { key: String } => EveryRun, Some(Nodes),
            "no replica answered the last read of key {key}, so its value may be lost: see the logs";
        // `function` is set if it failed at all nodes.
        FinalOperationFailed { operation: String, function: Option<String>, #[serde(default)] error: Option<String> } => EveryRun, Some(Nodes),
            "at the end of a run, no client got an answer to `{operation}`{}: a final operation may fail only if it is declared `refusable` and another one succeeds", in_parentheses(error.as_deref());
        OperationNotRecovered { operation: String, node: Option<String>, error: String, #[serde(default)] has_never_worked: bool } => EveryRun, Some(Nodes),
            "`{operation}` {}", not_recovered(node.as_deref(), error, *has_never_worked);
        OperationBroken { operation: String, example: String, #[serde(default)] needs_no_fault: bool } => EveryRun, Some(Operations),
            "in a run, no `{operation}` succeeded: {example}";
        OperationRefused { operation: String, error: String } => EveryRun, None,
            "at the end of a run, `{operation}` was only refused ({error}), as after a leak: if it may run out, declare it with `refusable = true`";
        OperationUnreliable { operation: String, node: String, successes: u32, attempts: u32, error: String } => EveryRun, Some(Nodes),
            "at the end of a run, only {successes} of {attempts} `{operation}` succeeded at {node} ({error}), fewer than without faults";
        KeyNotRetried { key: String } => EveryRun, Some(Operations),
            "an update of key {key} failed at the end of a run, and the workload had no other: if it is your own, list more";
        ReplicaBehind { node: String } => EveryRun, Some(Nodes),
            "{node} stayed a few entries behind in a group that got no new ones";
        NoFreshCopy => EveryRun, Some(Nodes),
            "a copy without faults crashed or did not serve, so recovery was compared only with the beginning of each run: see the logs in nodes/fresh-*";
        FreshCopyFailed { absent: String } => EveryRun, Some(Nodes),
            "a fresh copy completed no update without {absent}, in spite of `tolerates`, but a run did: run more seeds, or raise faults.recovery_ms";
        NoFailover { absent: String } => EveryRun, None,
            "the nodes hold elections, but a fresh copy completed no update without {absent}: if failover is only slow, set `tolerates` in [faults]";
        WorkerIdle { node: String } => EveryRun, None,
            "{node} finished no job at the end of a run, but other workers left none waiting: see its log";
        LockNotRetaken { property: String } => EveryRun, None,
            "in a run, nobody took “{property}” at the end, so it may be stuck: see the logs";
        HolderIdle { node: String, property: String } => EveryRun, None,
            "in a run, {node} stopped taking “{property}”, so it had fewer holders than without faults: see its log";
        OutputStopped { property: String } => EveryRun, None,
            "in a run, no line matched “{property}” after the faults, unlike before them, so the work may have stopped: see the logs";
        ResultsExpired { checker: String, held_s: u64 } => EveryRun, None,
            "`{checker}` held for {held_s} s, and its results then disappeared: if they expire, set `stable_ms` to the time for which it must stay true";
        AbsenceUnchecked => EveryRun, Some(Operations),
            "a read got error 20 for a key that must have had a value, so a write may be lost: reply `read_ok` with a null value for an absent key, and error 11 for a refusal";
        ValueMissing { operation: String, error: String, entry: String } => EveryRun, None,
            "a read got '{error}' for a key that must have had a value, so a write may be lost: if that reply means no value, add `absent = [{entry}]` to [operation.{operation}]";
        MismatchUnexplained { operation: String, error: String } => EveryRun, Some(Operations),
            "`{operation}` got '{error}', although it expected the current value and overlapped no other update";
        LargeValueMishandled { bytes: u64, what: String } => EveryRun, None,
            "a value of {} bytes was neither stored nor refused ({what}): if clients never write such values, set `value_bytes_max` in [faults]", grouped(*bytes);

        // No run has these any more. Without them, the shards of older campaigns could not be read.
        QuorumUnconfirmed { absent: String } => EveryRun, Some(Nodes),
            "after the faults, no update succeeded without {absent}, so a follower may be stuck: if any minority may be down, say so with `tolerates` in [faults]";
        MembersUnconfirmed { expected: String, listed: Option<String>, seed: Option<u64> } => EveryRun, Some(Nodes),
            "the members after a run should be {expected}, but the cluster does not list these; see membership.log";
        MemberDisagrees { node: String, listed: String } => EveryRun, Some(Nodes),
            "after the faults, {node} kept listing the members {listed}, unlike the majority; see membership.log";
    }
}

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
}

impl Harmless {
    pub const ALL: [Self; 11] = [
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
    ];

    /// Returns its name in a subject file, in quotes.
    pub fn quoted(self) -> String {
        serde_json::json!(self).to_string()
    }
}

impl Symptom {
    /// Returns the value of `harmless` that declares it, if there is one.
    pub fn declaration(&self) -> Option<Harmless> {
        Some(match self {
            Self::StopTimedOut { .. } => Harmless::StopTimedOut,
            Self::OperationUnreliable { .. } => Harmless::OperationUnreliable,
            Self::MismatchUnexplained { .. } => Harmless::MismatchUnexplained,
            Self::ValueMissing { .. } => Harmless::ValueMissing,
            Self::ReplicaBehind { .. } => Harmless::ReplicaBehind,
            Self::NoFreshCopy => Harmless::NoFreshCopy,
            Self::NoFailover { .. } => Harmless::NoFailover,
            Self::WorkerIdle { .. } => Harmless::WorkerIdle,
            Self::LockNotRetaken { .. } => Harmless::LockNotRetaken,
            Self::HolderIdle { .. } => Harmless::HolderIdle,
            Self::OutputStopped { .. } => Harmless::OutputStopped,
            _ => return None,
        })
    }

    /// Returns the limit that it becomes if it is among the `declared` ones.
    pub(crate) fn as_harmless(&self, declared: &[Harmless]) -> Option<Limit> {
        let symptom = self.declaration().filter(|it| declared.contains(it))?;
        let what = self.sentence();
        Some(Limit::Harmless { symptom, what })
    }

    /// Returns the limit that it becomes if its topic is among the `accepted` ones.
    pub(crate) fn as_accepted(&self, accepted: &[Topic]) -> Option<Limit> {
        let topic = self.topic().filter(|it| accepted.contains(it))?;
        let what = self.sentence();
        Some(Limit::Accepted { topic, what })
    }
}
