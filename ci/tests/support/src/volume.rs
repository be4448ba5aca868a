//! The number of seeds and cases in tests that repeat the same assertions. The nightly script runs all of them.

/// Each push runs one in this many.
const PUSH_DIVISOR: usize = 5;

/// Returns the distance between the cases that run: 1 if `FULL_VOLUME` is set.
pub fn stride() -> usize {
    match std::env::var_os("FULL_VOLUME") {
        Some(_) => 1,
        None => PUSH_DIVISOR,
    }
}

/// Returns the full number if `FULL_VOLUME` is set, and a part of it otherwise.
pub fn scaled(full: u64) -> u64 {
    full.div_ceil(stride() as u64)
}
