//! Orders transactions over registers, for the linearizability of a multi-register.

use tribunal_histories::{History, Value};

use super::objects::{Objects, REGISTERS};
use super::{report, serial, store};
use crate::request::{CheckRequest, Stop};
use crate::verdict::{Evidence, Judgement};

/// Looks for an order of transactions over registers in which each finds what it read, in keeping with real time: the
/// positions of their invocations. `None` if a value is written twice, or if there is none.
pub(crate) fn order_of_registers(
    history: &History,
    initial: &Value,
    stop: Stop<'_>,
) -> Option<Vec<usize>> {
    let store = store::read(history, Objects::Registers, store::Start::of(initial), stop).ok()?;
    let found = serial::execute(&store, stop);
    if found.forced.is_empty() {
        return Some(
            found
                .order
                .into_iter()
                .map(|txn| store.txns[txn as usize].invoked())
                .collect(),
        );
    }

    // There is no obvious order, so the order of writes has to be searched.
    let verdict = report::judge(
        (REGISTERS, Objects::Registers),
        (history, store),
        &CheckRequest::new(REGISTERS),
        stop,
    );
    match verdict.judgement {
        Judgement::Valid {
            evidence: Evidence::Transactions { transactions, .. },
        } => Some(transactions),
        _ => None,
    }
}
