//! The states of an object, in the constants of `poll` and `epoll`.

pub(crate) const READ: u32 = 0x1;
pub(crate) const WRITE: u32 = 0x4;
pub(crate) const ERROR: u32 = 0x8;
pub(crate) const HANG_UP: u32 = 0x10;
pub(crate) const INVALID: u32 = 0x20;
pub(crate) const READ_HANG_UP: u32 = 0x2000;
const READ_NORMAL: u32 = 0x40;
const WRITE_NORMAL: u32 = 0x100;

pub(crate) fn when(condition: bool, states: u32) -> u32 {
    if condition { states } else { 0 }
}

/// Adds `POLLRDNORM` and `POLLWRNORM`, which are other names for the same states.
pub(crate) fn with_synonyms(states: u32) -> u32 {
    states | when(states & READ != 0, READ_NORMAL) | when(states & WRITE != 0, WRITE_NORMAL)
}
