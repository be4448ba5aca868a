//! The choices of a world that is given nothing but a seed, as by `virtual-time --seed 7`. An audit makes its own.

/// Returns whether the world of a seed [sees call sites](crate::World::call_sites) by default.
pub fn sees_call_sites(seed: u64) -> bool {
    seed % 2 == 1
}

/// Returns whether all threads are pre-empted, if no program watches that could order it.
#[cfg(has_worlds)]
pub(crate) fn preempts_all_threads(seed: u64) -> bool {
    seed % 4 == 2
}
