//! The objects of transactions: lists that are read as a whole, or registers.

use crate::model::Shape;

/// The name of the checker for lists.
pub const LISTS: &str = "txn-list-append";

/// The name of the checker for registers.
pub const REGISTERS: &str = "txn-rw-register";

pub(super) const LIST_OPERATIONS: &[Shape] = &[Shape::new(
    &["txn"],
    "[[append key element] [r key nil] …]",
    "the same, with the lists read",
)];
pub(super) const REGISTER_OPERATIONS: &[Shape] = &[Shape::new(
    &["txn"],
    "[[w key value] [r key nil] …]",
    "the same, with the values read",
)];

/// The kind of objects that transactions read and write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Objects {
    Lists,
    Registers,
}
