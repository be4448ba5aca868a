//! A workload that moves money between accounts, and reads all balances.

use tribunal_core::draw::Draw;
use tribunal_histories::Value;

use super::entry::{Entry, System, USUAL};
use super::probe;
use crate::plan::declarations::{Declarations, Returns, defaults};
use crate::plan::generator::{Call, calls};

pub(super) const ENTRY: Entry = Entry {
    name: "transfers",
    model: "linearizable-bank",
    about: "Eight accounts, each with 100 at the start. Clients transfer money between two of them, sometimes more \
            than there is, and read all accounts at once. The total must never change and no account may go below \
            zero, so a single read finds half a transfer. Amounts differ, so the balances show which transfers a read \
            saw. (After Jepsen's bank.)",
    probes: &[
        probe::succeeded("a transfer succeeded", "transfer"),
        probe::failed("a transfer failed", "transfer"),
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
        probe::ENDED_IN_INFO,
    ],
    evidence: &[&["transfer"], &["read"]],
    operations: |_| calls(operation),
    ..USUAL
};

/// Like `ENTRY`, for servers, whose reads need not be linearizable.
pub(super) const BANK: Entry = Entry {
    name: "bank",
    systems: &[System::Program],
    model: "bank",
    ..ENTRY
};

pub(super) const OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("read", Value::Nil, Value::Nil)),
    needs_transactions: true,
    ..Declarations::new(&[
        defaults::READ.returning(Returns::Balances),
        defaults::TRANSFER,
    ])
};

/// The names of the accounts.
pub const ACCOUNTS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];

/// The balance of each account at the start.
pub const OPENING_BALANCE: i64 = 100;

/// The largest amount of a transfer. A few such transfers empty an account.
const AMOUNT_MAX: u64 = 60;

fn operation(draw: &mut Draw) -> Call {
    if draw.chance(300_000) {
        return Call::new("read", Value::Nil, Value::Nil);
    }
    let from = draw.index(ACCOUNTS.len());
    let to = (from + 1 + draw.index(ACCOUNTS.len() - 1)) % ACCOUNTS.len();
    let amount = 1 + draw.below(AMOUNT_MAX).cast_signed();
    let fields = [
        ("from", Value::text(ACCOUNTS[from])),
        ("to", Value::text(ACCOUNTS[to])),
        ("amount", Value::Int(amount)),
    ];
    let fields = fields.map(|(name, value)| (Value::text(name), value));
    Call::new("transfer", Value::Nil, Value::map(fields))
}
