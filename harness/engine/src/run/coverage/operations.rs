//! Counts operations by outcome.

use std::ops::AddAssign;

use tribunal_histories::{History, Kind, Outcome};

/// How many operations ended in which way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Operations {
    /// Operations that succeeded.
    pub ok: u64,
    /// Operations that failed, without an effect.
    pub fail: u64,
    /// Operations that may have had an effect or not.
    pub info: u64,
}

impl Operations {
    /// Counts one operation that ended like this, or none if it only began.
    pub(crate) fn one(kind: Kind) -> Self {
        let is = |other| u64::from(kind == other);
        Self {
            ok: is(Kind::Ok),
            fail: is(Kind::Fail),
            info: is(Kind::Info),
        }
    }

    /// Returns the number of operations, whatever their outcome.
    pub fn total(self) -> u64 {
        self.ok + self.fail + self.info
    }

    /// Counts the operations of a history.
    pub fn of(history: &History) -> Self {
        let mut count = Self::default();
        for operation in history.operations() {
            *match operation.outcome {
                Outcome::Ok => &mut count.ok,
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
    }
}
