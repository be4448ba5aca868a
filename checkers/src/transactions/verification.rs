//! Verifies an order by replaying it on simple tables. This code shares nothing with the graphs.
//!
//! For example, "T1 starts, T2 starts, T1 commits, T2 commits" explains two transactions that both read the initial x.
//! Under snapshot isolation they may not both write x, because T2 would overwrite a version that it did not see.

use super::graph::TxnId;
use super::precedence::Point;
use super::store::CommittedStore;
use crate::isolation::Level;

/// For each key, its last writer, and how many commits there had been by then.
type Keys = Vec<Option<(TxnId, u32)>>;

/// Returns whether no transaction starts before the commit of one that had returned when it was invoked.
pub(super) fn respects_real_time(store: &CommittedStore, order: &[Point]) -> bool {
    let mut last_invoked = 0;
    order.iter().all(|point| match *point {
        Point::Start(txn) => {
            last_invoked = last_invoked.max(store.txns[txn as usize].invoked());
            true
        }
        Point::Commit(txn) => {
            let returned = store.txns[txn as usize].returned();
            returned.is_none_or(|returned| returned > last_invoked)
        }
        Point::Moment(_) => true,
    })
}

/// Returns whether an order of starts and commits explains what every transaction read, at a level from prefix to
/// serializable. This does not check real time.
pub(super) fn explains(store: &CommittedStore, level: Level, order: &[Point]) -> bool {
    let mut reads = vec![&store.reads[..0]; store.txns.len()];
    for own in store.reads.chunk_by(|one, next| one.txn == next.txn) {
        let before = std::mem::replace(&mut reads[own[0].txn as usize], own);
        assert!(before.is_empty(), "a transaction's reads follow each other");
    }

    let mut keys: Keys = vec![None; store.keys.len()];
    let mut began = vec![None; store.txns.len()];
    let mut commits = 0;
    let start = |txn: TxnId, keys: &Keys| {
        reads[txn as usize].iter().all(|read| {
            let expected = store.keys[read.key as usize].writer(read.source);
            keys[read.key as usize].map(|(writer, _)| writer) == expected
        })
    };

    let is_serial = level == Level::Serializable;
    for point in order {
        let txn = match point {
            Point::Moment(_) => continue,
            Point::Start(txn) if !is_serial => {
                if !start(*txn, &keys) {
                    return false;
                }
                began[*txn as usize] = Some(commits);
                continue;
            }
            // In a serial order, a transaction has a single point, at which it reads and writes.
            Point::Start(txn) | Point::Commit(txn) => *txn,
        };

        if is_serial && !start(txn, &keys) {
            return false;
        }
        let since = began[txn as usize].replace(commits);
        if !is_serial && since.is_none() {
            return false;
        }

        commits += 1;
        for key in store.writes(txn) {
            let before = keys[*key as usize].replace((txn, commits));
            // Somebody else wrote the key after this transaction had taken its snapshot, so it must not commit.
            let overtaken = before.is_some_and(|(_, at)| since.is_some_and(|since| at > since));
            if level == Level::SnapshotIsolation && overtaken {
                return false;
            }
        }
    }
    commits as usize == store.txns.len()
}
