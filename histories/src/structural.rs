//! Tells the hasher of [`symmetry`](crate::symmetry) which numbers are not plain data.

use std::cell::Cell;

thread_local! {
    /// True while a node, a set of nodes or a mark is written. A tag among the hashed bytes would change the digests in
    /// stored traces, and a hasher has no other channel.
    pub(crate) static IS_STRUCTURAL: Cell<bool> = const { Cell::new(false) };
}

/// Writes a number that stands for a node, a set of nodes or a mark.
#[inline]
pub(crate) fn structural(write: impl FnOnce()) {
    IS_STRUCTURAL.set(true);
    write();
    IS_STRUCTURAL.set(false);
}
