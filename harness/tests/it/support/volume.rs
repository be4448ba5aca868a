//! The number of seeds and cases in tests that repeat the same assertions. The nightly script runs all of them.

/// Each push runs one in this many.
const PUSH_DIVISOR: u64 = 5;

/// Returns the full number if `FULL_VOLUME` is set, and a part of it otherwise.
pub(crate) fn scaled(full: u64) -> u64 {
    match std::env::var_os("FULL_VOLUME") {
        Some(_) => full,
        None => full.div_ceil(PUSH_DIVISOR),
    }
}
