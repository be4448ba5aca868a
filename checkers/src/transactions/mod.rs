//! Judges transactions: which isolation levels hold, and why stronger ones do not.
//!
//! For example, T1 reads x and writes y while T2 reads y and writes x, and neither sees the other's write. That is
//! write skew: snapshot isolation holds, and serializable does not.
//!
//! [`store`] finds out which transactions committed, and what each one read. [`precedence`] has the order of sessions
//! and real time. The levels up to causal depend only on [what a reader must see](weak). From prefix on, the order of
//! writes matters as well. Where reads do not show it, it is [guessed and corrected](strong). [`levels`] decides
//! what is judged when, and with how much work.
//!
//! After Adya, *Weak Consistency* (1999), and Elle (Kingsbury and Alvaro, VLDB 2020).

mod anomaly;
mod budget;
mod clocks;
mod demands;
mod excerpt;
mod explanation;
mod graph;
mod guesses;
mod levels;
mod objects;
pub(crate) mod plain;
mod precedence;
mod ranks;
mod reach;
mod register_order;
mod report;
mod saturation;
mod serial;
mod store;
mod strong;
mod suspects;
#[cfg(test)]
mod tests;
mod verification;
mod weak;

use crate::entry::CheckerEntry;
use objects::{LIST_OPERATIONS, Objects, REGISTER_OPERATIONS};
pub use objects::{LISTS, REGISTERS};
pub(crate) use register_order::order_of_registers;
use report::check;
pub use report::strongest_levels;

/// Isolation levels: their names, which level implies which, and the order of transactions that must be kept.
pub mod level {
    pub use crate::isolation::*;
}

pub(crate) const OVER_LISTS: CheckerEntry = CheckerEntry::plain(
    LISTS,
    "Transactions that append to lists and read whole lists. Each element is appended only once. Finds the strongest \
     isolation level that holds, from read uncommitted to strict serializable (`--level`, `--order`).",
    LIST_OPERATIONS,
    |history, request, stop| check(Objects::Lists, history, request, stop),
);
pub(crate) const OVER_REGISTERS: CheckerEntry = CheckerEntry::plain(
    REGISTERS,
    "Transactions that write and read registers. Each value is written to a key only once. Finds the strongest \
     isolation level that holds for some order of the writes (`--level`, `--order`).",
    REGISTER_OPERATIONS,
    |history, request, stop| check(Objects::Registers, history, request, stop),
);
