//! The choices that consecutive seeds make in turn, so that a short search has each of them.
//!
//! | seed | 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 |
//! |---|---|---|---|---|---|---|---|---|---|
//! | is sequential | x | | | | | | | | x |
//! | sees call sites | | x | | x | | x | | x | |
//! | tests the installation | | x | | | x | | | x | |
//! | outlasts a stated timer | | x | | | | x | | | |
//! | idles after its faults | | | x | | | | | | |
//!
//! Periods with a common factor are correlated, so all of them are in this file. Independent choices use a
//! [stream](super::stream) instead. Stored runs name only their seed, so changing a period changes them.

use std::ops::Range;

use super::lineage::{DEPTHS, Depth, SEEDS_PER_BLOCK};

const SEQUENTIAL: Period = Period { every: 8, first: 0 };
/// The roots of warm runs, and the turns of the fault profile `race`, are among these seeds.
const CALL_SITES: Period = Period { every: 2, first: 1 };
/// Not the first run of a search, which is its longest already. These seeds have a fault profile with crashes.
const IDLING: Period = Period { every: 8, first: 2 };
/// The period is odd, so that runs of every fault profile test the installation.
const INSTALLATION: Period = Period { every: 3, first: 1 };
const STATED_TIMER: Period = Period { every: 4, first: 1 };
/// Counted within a block. The first runs of a search need not wait for the trial of sizes.
const LARGE_VALUES: Period = Period { every: 5, first: 3 };
/// Besides the runs of the fault profile `race`, which together makes about a quarter.
const LOCK_HOLDS: Period = Period { every: 5, first: 1 };
/// Counted among the rotations of a block. The first ones alternate with runs of single families, so they need all.
const NARROW_ROTATION: Period = Period { every: 4, first: 3 };
/// Counted among the runs of the fault profile `mixed`.
const NARROW_MIX: Period = Period { every: 2, first: 1 };
const FIXED_STATEMENTS: Period = Period { every: 3, first: 2 };
const INDEXED_VALUES: Period = Period { every: 2, first: 1 };
const EARLY_SABOTAGE: Period = Period { every: 2, first: 1 };
const NEW_WORLD_SEED: Period = Period { every: 4, first: 0 };
const NEW_LANES_BIT: u64 = 1 << 8;

/// Test commands skip a turn after this many seeds, so that each gets its share of sequential runs.
const COMMANDS_SKIP_EVERY: u64 = 3 * SEQUENTIAL.every;
const COMMAND_TURNS: u64 = 1 << 31;

/// The seeds `first`, `first + every`, and so on.
#[derive(Clone, Copy)]
struct Period {
    every: u64,
    first: u64,
}

impl Period {
    fn contains(self, seed: u64) -> bool {
        seed % self.every == self.first
    }
}

/// A position in a round robin over a list of any length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn(u64);

impl Turn {
    /// Returns the item whose turn it is, unless there are none.
    pub fn pick<I: IntoIterator<IntoIter: ExactSizeIterator>>(self, items: I) -> Option<I::Item> {
        let mut items = items.into_iter();
        let index = self.0.checked_rem(items.len() as u64)?;
        items.nth(index as usize)
    }

    /// Returns the turn in a further list, after one of `count` items. Both advance together, and in time meet in every
    /// combination.
    #[must_use]
    pub fn beside(self, count: usize) -> Self {
        Self(self.0.wrapping_add(self.within(count).0))
    }

    /// Returns the turn among the seeds that pick the same one of `count` items.
    #[must_use]
    pub fn within(self, count: usize) -> Self {
        Self(self.0 / count.max(1) as u64)
    }
}

/// What a seed chooses, if its plan allows it. The phase after a warm-up and each branch have a
/// [seed of their own](super::lineage).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SeedChoices {
    /// True if the run has a few long faults, one after another, as in real time.
    pub is_sequential: bool,
    /// True if virtual time can hold a thread at any system call, which is slower.
    pub sees_call_sites: bool,
    /// True if the files of the first start stay unsynced.
    pub tests_installation: bool,
    /// True if the run is reserved for a timer that the subject file states.
    pub outlasts_timer: bool,
    pub has_large_values: bool,
    /// True if threads are held at locks, whatever the fault profile.
    pub holds_locks: bool,
    /// True if the SQL client keeps to one form of each statement.
    pub has_fixed_statements: bool,
    /// True if the SQL client's table of registers has an index on its values.
    pub indexes_values: bool,
    /// True if a self-test crashes the nodes halfway, for workloads without final reads.
    pub sabotages_early: bool,
    /// True if a branch also changes the order of threads, the latencies and the random numbers.
    pub reseeds_world: bool,
    /// True if a branch replaces its lanes of faults.
    pub redraws_lanes: bool,
    /// The number of the run among those in which the healed system idles, if it is one of them.
    pub idle_turn: Option<u64>,
    pub warm_up_depth: Depth,
    /// The number of the run within its block. A search begins at 0.
    pub position: usize,
    pub fault_profile: Turn,
    pub stated_timer: Turn,
    pub test_commands: Turn,
    pub parameters: Turn,
}

impl SeedChoices {
    /// Returns the sequential seed that follows this many others.
    pub(super) fn sequential_seed(earlier: u64) -> u64 {
        earlier.wrapping_mul(SEQUENTIAL.every) + SEQUENTIAL.first
    }

    pub fn of(seed: u64) -> Self {
        Self {
            is_sequential: SEQUENTIAL.contains(seed),
            sees_call_sites: CALL_SITES.contains(seed),
            tests_installation: INSTALLATION.contains(seed),
            outlasts_timer: STATED_TIMER.contains(seed),
            has_large_values: LARGE_VALUES.contains(seed % SEEDS_PER_BLOCK),
            holds_locks: LOCK_HOLDS.contains(seed % SEEDS_PER_BLOCK),
            has_fixed_statements: FIXED_STATEMENTS.contains(seed),
            indexes_values: INDEXED_VALUES.contains(seed),
            sabotages_early: EARLY_SABOTAGE.contains(seed),
            reseeds_world: NEW_WORLD_SEED.contains(seed),
            redraws_lanes: seed & NEW_LANES_BIT != 0,
            idle_turn: IDLING.contains(seed).then_some(seed / IDLING.every),
            warm_up_depth: DEPTHS[(seed / CALL_SITES.every) as usize % DEPTHS.len()],
            position: (seed % SEEDS_PER_BLOCK) as usize,
            fault_profile: Turn(seed),
            stated_timer: Turn(seed / STATED_TIMER.every),
            test_commands: Turn(seed.wrapping_add(seed / COMMANDS_SKIP_EVERY) % COMMAND_TURNS),
            parameters: Turn(parameter_turn(seed)),
        }
    }
}

/// Returns the turn in the lists of parameters. The sequential seeds go through them, and so do the odd ones, among which
/// are the roots of warm runs. A turn is skipped now and then, so that each value meets each depth of a warm-up.
fn parameter_turn(seed: u64) -> u64 {
    let round = seed / SEQUENTIAL.every;
    if SEQUENTIAL.contains(seed) {
        round
    } else {
        1 + seed / CALL_SITES.every + round
    }
}

/// Returns the seeds before this one whose faults it avoids repeating.
pub(crate) fn earlier_in_block(seed: u64) -> Range<u64> {
    seed - seed % SEEDS_PER_BLOCK..seed
}

/// Returns whether the rotation after this many others has only one or two families, and no restart.
pub(crate) fn is_narrow_rotation(earlier: usize) -> bool {
    NARROW_ROTATION.contains(earlier as u64)
}

/// Returns whether the mixed run after this many others has only two or three families.
pub(crate) fn is_narrow_mix(earlier: usize) -> bool {
    NARROW_MIX.contains(earlier as u64)
}

/// Returns this seed or the next, whichever allows every fault: it sees call sites, and is not sequential.
pub fn unrestricted_seed(seed: u64) -> u64 {
    seed + u64::from(!CALL_SITES.contains(seed))
}

/// Where a seed runs a second time to check determinism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SecondRun {
    SameRuntime,
    OtherRuntime,
}

impl SecondRun {
    /// Selects one in `every` seeds, or none if that is 0. These alternate between the runtimes.
    pub fn of(seed: u64, every: u64) -> Option<Self> {
        if seed.checked_rem(every)? != 0 {
            None
        } else if (seed / every).is_multiple_of(2) {
            Some(Self::OtherRuntime)
        } else {
            Some(Self::SameRuntime)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_seeds_keep_their_choices() {
        let first = |has: fn(SeedChoices) -> bool| {
            Vec::from_iter((0..1_000).filter(|it| has(SeedChoices::of(*it))).take(3))
        };

        assert_eq!(first(|it| it.is_sequential), [0, 8, 16]);
        assert_eq!(first(|it| it.sees_call_sites), [1, 3, 5]);
        assert_eq!(first(|it| it.tests_installation), [1, 4, 7]);
        assert_eq!(first(|it| it.outlasts_timer), [1, 5, 9]);
        assert_eq!(first(|it| it.has_large_values), [3, 8, 13]);
        assert_eq!(first(|it| it.has_fixed_statements), [2, 5, 8]);
        assert_eq!(first(|it| it.sabotages_early), [1, 3, 5]);
        assert_eq!(first(|it| it.reseeds_world), [0, 4, 8]);
        assert_eq!(first(|it| it.redraws_lanes), [256, 257, 258]);
        assert_eq!(first(|it| it.warm_up_depth == DEPTHS[1]), [2, 3, 10]);
        assert_eq!(
            first(|it| it.fault_profile.pick(0..16) == Some(3)),
            [3, 19, 35]
        );
        assert_eq!(first(|it| it.stated_timer.pick(0..2) == Some(1)), [4, 5, 6]);
        assert_eq!(
            first(|it| it.test_commands.pick(0..16) == Some(0)),
            [0, 16, 31]
        );
    }
}
