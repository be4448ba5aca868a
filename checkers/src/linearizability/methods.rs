//! The methods that can judge an object, in the order in which they are tried.
//!
//! For example, a queue has repeated values. The monitor cannot decide, and no bound is violated. Then the pairing
//! guesses which dequeue belongs to which enqueue, and finds an order. No later row of the table is asked.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use super::exact::windows::Windows;
use super::exact::{DepthFirst, EXACT, Frontier};
use super::heuristics::pairing::Pairing;
use super::heuristics::{Annealing, LikelyOrders, SerialOrder, SumBranches};
use super::monitors::{
    AppendMonitor, Bounds, EarlyBounds, GrowingSetMonitor, ImpossibleSums, Monitor, ZonesOfParts,
    ZonesOfUnique,
};
use super::object::{Method, Object, Row};
use super::partition::Partition;
use super::parts::Parts;
use super::{Found, Judge, Judged};
use crate::model::ObjectKind;

const fn row(method: &'static dyn Method, calls_min: usize, work: u64, work_per_call: u64) -> Row {
    Row {
        method,
        calls_min,
        work,
        work_per_call,
    }
}

/// With fewer calls than this, the exact search is always fast.
pub(crate) const NONTRIVIAL: usize = 41;

/// Cheap methods come first, and refutations before long attempts to find an order.
#[rustfmt::skip]
pub(crate) static METHODS: &[Row] = &[
    row(&Monitor,                          0,           0,      0),
    row(&GrowingSetMonitor,                0,           0,      0),
    row(&AppendMonitor,                    0,           0,      0),
    row(&ZonesOfParts,            NONTRIVIAL,           0,      0),
    row(&EarlyBounds,             NONTRIVIAL,      20_000,      0),
    row(&ImpossibleSums,          NONTRIVIAL,  50_000_000,    500),
    row(&Pairing(ObjectKind::Fifo),        0,           0,      0),
    row(&Pairing(ObjectKind::Lifo),        0,           0,      0),
    row(&Pairing(ObjectKind::Priority),    0,           0,      0),
    row(&SumBranches,             NONTRIVIAL,     500_000,     50),
    row(&Parts,                            0,           0,      0),
    row(&ZonesOfUnique::IfCrashed,    20_000,           0,      0),
    row(&Frontier,                         0,      60_000,     28),
    row(&ZonesOfUnique::Always,            0,           0,      0),
    row(&Bounds,                           0,           0,      0),
    row(&SerialOrder,                      0,           0,      0),
    row(&Annealing,                        0,   5_000_000,  2_000),
    row(&LikelyOrders::IfManyCrashed,      0,     100_000,  2_000),
    row(&DepthFirst,                       0,     300_000,     40),
    row(&Windows,                          0,   1_500_000,    100),
    row(&Annealing,                        0, 200_000_000, 15_000),
    row(&Frontier,                         0,   1_000_000,     32),
    row(&SumBranches,                      0, 100_000_000,      0),
    row(&LikelyOrders::Always,             0,   2_000_000,    500),
    row(&DepthFirst,                       0,   5_000_000,    200),
    row(&Windows,                          0,   8_000_000,    100),
    row(&Frontier,                         0,    u64::MAX,      0),
];

const SKIP_VARIABLE: &str = "TRIBUNAL_SKIP_METHODS";

/// The table without the methods that [`SKIP_VARIABLE`] switches off, for ablation studies.
static ENABLED: LazyLock<Result<Vec<Row>, String>> = LazyLock::new(|| {
    let names = std::env::var_os(SKIP_VARIABLE).unwrap_or_default();
    without(&names.to_string_lossy())
});

/// Returns the table without the methods in a comma-separated list.
fn without(names: &str) -> Result<Vec<Row>, String> {
    let mut optional: BTreeSet<_> = METHODS.iter().map(|row| row.method.name()).collect();
    optional.remove(EXACT);

    let mut rows = METHODS.to_vec();
    for name in names.split(',').filter(|name| !name.is_empty()) {
        if !optional.contains(name) {
            let choices = Vec::from_iter(optional).join(", ");
            return Err(format!(
                "{SKIP_VARIABLE}: cannot skip `{name}`; choose from {choices}"
            ));
        }
        rows.retain(|row| row.method.name() != name);
    }
    Ok(rows)
}

/// Validates `TRIBUNAL_SKIP_METHODS`, so that a program can refuse it before any work is done.
///
/// # Errors
/// When it names anything but an optional method. Checks of linearizability are then unknown, with the same message.
pub fn validate_skipped_methods() -> Result<(), String> {
    ENABLED.clone().map(drop)
}

impl Judge<'_> {
    /// Judges a partition by the first method that decides it.
    pub(super) fn decide(&self, partition: &Partition) -> Judged {
        match &*ENABLED {
            Ok(rows) => Object::new(self, partition, rows).decide(),
            Err(why) => {
                let why = why.clone();
                (Found::GivenUp { why, decided: 0 }, EXACT, 0)
            }
        }
    }
}
