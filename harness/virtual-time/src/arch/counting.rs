//! Recognises loops that count while they wait for another thread.
//!
//! For example, `for (n = 0; n < 500000000 && !done; n++)` is interrupted at n = 81,234,567 in one run, and at
//! 79,001,002 in the next. A round does nothing but add 1 to a register, so rounds can be skipped by arithmetic. In both
//! runs, the thread is moved to the round that is 1,024 before the limit. A loop without a limit is moved to where its
//! first counter reaches the next multiple of 2³⁰.

use std::collections::BTreeMap;

use nix::errno::Errno;

use super::Registers;
use super::step::{Step, number};
use crate::memory;

/// The rounds that are left to a loop with a limit.
const RESERVE: u64 = 1 << 10;

/// The lowest limit of a loop that waits. A shorter loop might end before it is looked at, so it must never yield.
const LIMIT_MIN: u64 = 1 << 28;

const MULTIPLE: u64 = 1 << 30;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Register(usize),
    Memory(u64),
}

/// A loop whose rounds differ only in counters.
pub(crate) struct CountingLoop {
    /// The value of each counter at the start of the last round, and its increment.
    counters: BTreeMap<Place, (u64, i64)>,
    /// The bytes of a counter.
    width: usize,
    /// The rounds from then until a comparison of a counter changes, if one does.
    left: Option<u64>,
}

/// Subtracts two integers of `width` bytes.
fn difference(one: u64, other: u64, width: usize) -> i64 {
    let unused = 64 - 8 * width;
    (one.wrapping_sub(other) << unused).cast_signed() >> unused
}

impl Step {
    fn has_same_inputs(&self, other: &Self) -> bool {
        let mut pairs = self.accesses.iter().zip(&other.accesses);
        self.inputs == other.inputs
            && pairs.all(|(one, other)| !one.reads || one.before == other.before)
    }
}

/// Returns the rounds until a comparison changes, if its limit is high and still far away.
fn rounds_left(earlier: &Step, later: &Step, width: usize) -> Option<u64> {
    let (earlier, later) = (earlier.compared?, later.compared?);
    let [before, gap] =
        [earlier, later].map(|[one, other]| difference(one, other, width).unsigned_abs());
    let speed = before.checked_sub(gap).filter(|speed| *speed > 0)?;
    let limit = later
        .map(|it| difference(it, 0, width).unsigned_abs())
        .into_iter()
        .max()?;
    (limit / speed >= LIMIT_MIN && gap / speed > RESERVE).then_some(gap / speed)
}

impl CountingLoop {
    /// Analyses three consecutive rounds of the same instructions.
    pub(crate) fn of(rounds: [&[Step]; 3]) -> Option<Self> {
        let [_, earlier, later] = rounds;
        let varies = |index: usize| !earlier[index].has_same_inputs(&later[index]);
        let width = later[(0..later.len()).find(|index| varies(*index))?].linear_width?;
        let mut found = Self {
            counters: BTreeMap::new(),
            width,
            left: None,
        };

        let mut flags = later.iter().rposition(|step| step.sets_flags);
        let mut polls = false;
        for (index, step) in later.iter().enumerate() {
            if varies(index) && step.linear_width? != width {
                return None;
            }
            if step.reads_flags
                && let Some(flags) = flags.filter(|it| varies(*it))
            {
                if !step.is_branch {
                    return None;
                }
                let left = rounds_left(&earlier[flags], &later[flags], width)?;
                found.left = Some(found.left.map_or(left, |other| other.min(left)));
            } else {
                polls |= step.is_branch;
            }
            if step.sets_flags {
                flags = Some(index);
            }
        }

        let loads = (0..later.len())
            .any(|index| !varies(index) && later[index].accesses.iter().any(|it| it.reads));
        found.find_counters(rounds)?;
        (polls && loads && !found.counters.is_empty()).then_some(found)
    }

    /// Fails if anything changes by other than a constant, or if the rounds use different memory.
    fn find_counters(&mut self, rounds: [&[Step]; 3]) -> Option<()> {
        let mut values = BTreeMap::new();
        let mut registers = rounds[0][0].registers;
        for index in 0..registers.general().len() {
            let of = |round: &[Step]| *{ round[0].registers }.general()[index];
            values.insert(Place::Register(index), (rounds.map(of), self.width));
        }
        let [first, second, third] =
            rounds.map(|round| round.iter().flat_map(|step| &step.accesses));
        for ((first, second), third) in first.zip(second).zip(third) {
            if second.address != third.address {
                return None;
            }
            let numbers = [first, second, third].map(|it| number(&it.before));
            values
                .entry(Place::Memory(third.address))
                .or_insert((numbers, third.before.len()));
        }

        for (place, ([first, second, third], width)) in values {
            let increment = difference(third, second, self.width);
            if increment != difference(second, first, self.width)
                || second != third && width != self.width
            {
                return None;
            }
            if increment != 0 {
                self.counters.insert(place, (third, increment));
            }
        }
        Some(())
    }

    pub(crate) fn has_limit(&self) -> bool {
        self.left.is_some()
    }

    /// Moves a thread that is at the start of a round to the round at which it waits in every run.
    pub(crate) fn skip_rounds(&self, thread: i32) -> Result<(), Errno> {
        let &(first, increment) = self.counters.values().next().ok_or(Errno::EINVAL)?;
        let distance = if increment > 0 {
            MULTIPLE - first % MULTIPLE
        } else {
            first % MULTIPLE
        };
        let rounds = self
            .left
            .map_or(distance.div_ceil(increment.unsigned_abs()), |left| {
                left - RESERVE
            });

        let mut registers = Registers::read(thread)?;
        for (place, (value, increment)) in &self.counters {
            let bytes = value
                .wrapping_add(rounds.wrapping_mul(increment.cast_unsigned()))
                .to_le_bytes();
            let bytes = &bytes[..self.width];
            match *place {
                Place::Register(index) => *registers.general()[index] = number(bytes),
                Place::Memory(address) => memory::write(thread, address, bytes)?,
            }
        }
        registers.write(thread)
    }
}
