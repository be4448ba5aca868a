//! Counts operations by outcome.

use std::ops::AddAssign;

use tribunal_histories::{History, Kind, Outcome};

use crate::plan::unsent::was_sent;

/// How many operations ended in which way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Operations {
    /// Operations that succeeded.
    pub ok: u64,
    /// Operations that failed, without an effect.
    pub fail: u64,
    /// Operations that may have had an effect or not.
    pub info: u64,
    /// Operations that were [never sent](was_sent). They are not part of the total.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unsent: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Operations {
    /// Counts one operation that ended like this, or none if it only began.
    pub(crate) fn one(kind: Kind) -> Self {
        let is = |other| u64::from(kind == other);
        Self {
            ok: is(Kind::Ok),
            fail: is(Kind::Fail),
            info: is(Kind::Info),
            unsent: 0,
        }
    }

    /// Returns the number of operations that were sent, whatever their outcome.
    pub fn total(self) -> u64 {
        self.ok + self.fail + self.info
    }

    /// Returns whether the client has said each time that it does not have the operation.
    pub fn is_lacking(self) -> bool {
        self.unsent > 0 && self.total() == 0
    }

    /// Counts the operations of a history.
    pub fn of(history: &History) -> Self {
        let mut count = Self::default();
        for operation in history.operations() {
            *match operation.outcome {
                Outcome::Ok => &mut count.ok,
                Outcome::Fail if !was_sent(history, &operation) => &mut count.unsent,
                Outcome::Fail => &mut count.fail,
                Outcome::Info => &mut count.info,
            } += 1;
        }
        count
    }
}

impl AddAssign for Operations {
    fn add_assign(&mut self, other: Self) {
        self.ok += other.ok;
        self.fail += other.fail;
        self.info += other.info;
        self.unsent += other.unsent;
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{EventRecord, Process, Value};

    use super::*;
    use crate::judge::history_of;
    use crate::plan::unsent::NO_TABLE;

    #[test]
    fn an_operation_without_a_request_has_not_failed() {
        let event = |kind, error: &str| EventRecord {
            error: Value::text(error),
            ..EventRecord::new(Process::Client(0), kind, "cas", Value::Nil, Value::Nil)
        };
        let errors = [&format!("{NO_TABLE}cas]"), "mismatch"];
        let events = errors.map(|error| [event(Kind::Invoke, ""), event(Kind::Fail, error)]);

        let counts = Operations::of(&history_of(events.concat()));

        assert_eq!((counts.fail, counts.unsent, counts.total()), (1, 1, 1));
    }
}
