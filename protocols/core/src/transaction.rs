//! Transactions: a few reads and writes of several objects, which take effect together or not at all.
//!
//! The node that receives a transaction from a client adds the [`Isolation`] and the current version of its store.
//! [`VersionedStore`](crate::versioned_store::VersionedStore) executes the transaction. Its steps are those of Elle's
//! histories: `r`, `append` and `w`.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_histories::Value;

use crate::listed::listed;

/// The most steps of a transaction, as in Jepsen's workloads.
pub const STEPS_MAX: usize = 4;

/// What a step does with its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Access {
    /// Returns its value.
    Read,
    /// Appends to a list.
    Append,
    /// Sets its value.
    Write,
}

impl Access {
    fn name(self) -> &'static str {
        match self {
            Self::Read => "r",
            Self::Append => "append",
            Self::Write => "w",
        }
    }

    fn named(name: &str) -> Option<Self> {
        let all = [Self::Read, Self::Append, Self::Write];
        all.into_iter().find(|access| access.name() == name)
    }
}

/// A step of a transaction. It is small, because every command in a log has room for some.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TransactionStep {
    /// What the step does.
    pub access: Access,
    /// The object, by its number.
    pub key: u16,
    /// The value to write or append; 0 for a read.
    pub value: i32,
}

impl TransactionStep {
    /// Returns whether the step changes its object.
    pub fn writes(self) -> bool {
        self.access != Access::Read
    }
}

impl fmt::Display for TransactionStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.access.name(), self.key)?;
        match self.writes() {
            true => write!(f, " {}", self.value),
            false => Ok(()),
        }
    }
}

/// How a transaction is isolated from others.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum Isolation {
    /// The whole transaction is executed at its place in the log.
    #[default]
    Serializable,
    /// The transaction reads the version that the receiving node had. It is aborted if somebody has written one of its
    /// objects since: the first committer wins (Berenson et al., *A Critique of ANSI SQL Isolation Levels*, SIGMOD
    /// 1995).
    Snapshot,
    /// With a planted bug. There is one that violates each isolation level.
    Broken(Flaw),
}

impl Isolation {
    /// Returns the isolation level that a configuration promises.
    pub fn promised(snapshot_isolation: bool) -> Self {
        match snapshot_isolation {
            true => Self::Snapshot,
            false => Self::Serializable,
        }
    }
}

/// How a store fails to isolate transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Flaw {
    /// Two transactions write the same two objects in opposite orders.
    WritesInterleave,
    /// An aborted transaction leaves its writes behind.
    AbortKeepsWrites,
    /// If a transaction writes an object twice, others can see the first of the two writes.
    ReadsUnfinishedWrites,
    /// The first read sees the newest version, the others the version of the beginning.
    LaterReadsAreOlder,
    /// The first read sees the version of the beginning, the others the newest, as if each statement had its own
    /// snapshot.
    StatementSnapshots,
    /// A reader misses the second-last transaction, even if the last one depends on it.
    MissesCause,
    /// If the last two transactions are independent, each reader misses one of them, and not all readers the same one.
    ReplicasDisagree,
    /// Reads use a snapshot, but nobody checks for conflicting writes, except to objects that are read again.
    NoConflictCheck,
    /// Readers see the state of some transactions ago.
    OldSnapshots,
}

/// A few reads and writes, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Transaction {
    steps: [Option<TransactionStep>; STEPS_MAX],
    /// The version that the receiving node's store had, if the isolation level needs it.
    pub(crate) began_at: u32,
    /// Its isolation.
    pub(crate) isolation: Isolation,
}

impl Transaction {
    /// Builds a transaction of these steps. Returns `None` if there are none, or too many.
    pub fn of(steps: impl IntoIterator<Item = TransactionStep>) -> Option<Self> {
        let mut all = [None; STEPS_MAX];
        let mut count = 0;
        for step in steps {
            *all.get_mut(count)? = Some(step);
            count += 1;
        }
        (count > 0).then_some(Self {
            steps: all,
            began_at: 0,
            isolation: Isolation::Serializable,
        })
    }

    /// Returns the steps, in order.
    pub fn steps(&self) -> impl Iterator<Item = TransactionStep> + Clone + '_ {
        self.steps.iter().flatten().copied()
    }

    /// Returns whether the transaction changes anything.
    pub fn writes(&self) -> bool {
        self.steps().any(TransactionStep::writes)
    }

    /// Returns the transaction with what the receiving node adds.
    #[must_use]
    pub fn begun(self, version: u32, isolation: Isolation) -> Self {
        let needs_version = isolation != Isolation::Serializable;
        Self {
            began_at: if needs_version { version } else { 0 },
            isolation,
            ..self
        }
    }

    /// Returns the steps as a history records them, each read with the value that it found, if that is known.
    pub fn record(&self, found: &[Value]) -> Value {
        let mut found = found.iter();
        Value::list(self.steps().map(|step| {
            let value = match step.writes() {
                true => Value::Int(step.value.into()),
                false => found.next().cloned().unwrap_or(Value::Nil),
            };
            let key = Value::Int(step.key.into());
            Value::list([Value::text(step.access.name()), key, value])
        }))
    }

    /// Returns the transaction that has this record in a history.
    pub fn from_record(steps: &Value) -> Option<Self> {
        let steps = steps.as_items()?.iter().map(|step| {
            let [access, key, value] = step.as_items()? else {
                return None;
            };
            let access = Access::named(access.as_name()?)?;
            let value = match access {
                Access::Read => 0,
                Access::Append | Access::Write => value.as_int()?,
            };
            Some(TransactionStep {
                access,
                key: u16::try_from(key.as_int()?).ok()?,
                value: i32::try_from(value).ok()?,
            })
        });
        Self::of(steps.collect::<Option<Vec<_>>>()?)
    }
}

/// Writes `append 0 5, r 1`, and then the version and the isolation: `at 17 Snapshot`.
impl fmt::Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        listed(self.steps()).fmt(f)?;
        match self.isolation {
            Isolation::Serializable => Ok(()),
            isolation => write!(f, " at {} {isolation:?}", self.began_at),
        }
    }
}

impl FromStr for Transaction {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let steps = text.split(',').map(|step| {
            let words: Vec<_> = step.split_whitespace().collect();
            let (access, key, value) = match words[..] {
                [access, key] => (access, key, None),
                [access, key, value] => (access, key, Some(value)),
                _ => return None,
            };
            let access = Access::named(access)?;
            let value = match (access, value) {
                (Access::Read, None) => 0,
                (Access::Append | Access::Write, Some(value)) => value.parse().ok()?,
                _ => return None,
            };
            let key = key.parse().ok()?;
            Some(TransactionStep { access, key, value })
        });

        let steps: Option<Vec<_>> = steps.collect();
        steps.and_then(Self::of).ok_or(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_read_back_as_they_print_and_as_they_are_recorded() {
        for text in ["r 3", "append 0 5, r 1", "w 1 2, w 1 3, r 1, r 2"] {
            let transaction: Transaction = text.parse().unwrap();
            assert_eq!(transaction.to_string(), text);
            let record = transaction.record(&[]);
            assert_eq!(Transaction::from_record(&record), Some(transaction));
        }
        for text in ["", "r", "r 1 2", "w 1", "x 1 2", "r 1, r 1, r 1, r 1, r 1"] {
            assert!(text.parse::<Transaction>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_record_has_what_reads_found() {
        let transaction: Transaction = "r 3, w 3 1, r 4".parse().unwrap();
        let found = [Value::Nil, Value::Int(7)];
        assert_eq!(
            transaction.record(&found).to_string(),
            r#"[["r" 3 nil] ["w" 3 1] ["r" 4 7]]"#
        );
    }
}
