//! Programs learn the features of an arm64 processor from the auxiliary vector, so no instruction has to be replaced.

use crate::arch::Sites;

pub(crate) const TRAP: &[u8] = &[];

pub(crate) fn need_patches() -> bool {
    false
}

pub(crate) fn find(_file: &[u8]) -> Option<Sites> {
    None
}
