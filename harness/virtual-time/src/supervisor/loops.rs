//! Finds out by single steps whether a thread is in a loop that only another thread can end.
//!
//! For example, `while (!done) {}` has the same registers and memory after every third step, so it would continue
//! forever. Where in the loop the thread was interrupted depends on the machine. So it is left at the smallest state of
//! the loop, which is the same in each run. A loop may also [count](crate::arch::counting).
//!
//! Go's `select` draws random numbers, so a loop around it never repeats. If nothing else changes, the state of the
//! generator is frozen, and then it does.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use nix::libc;
use zerocopy::IntoBytes;

use super::system::{self, Status, Until};
use crate::abi::signal_bit;
use crate::arch::counting::CountingLoop;
use crate::arch::step::Step;
use crate::arch::{Registers, Reservation, vector_registers};
use crate::draw::{Digest, Domain, KeyedRng};
use crate::memory;

/// Go's generator adds this to its state for each number.
const WYRAND_INCREMENT: u64 = 0xa076_1d64_78bd_642f;

/// The random numbers that a loop must draw without any effect beyond its stack.
const IDLE_DRAWS: usize = 4;

/// The distance from the stack pointer within which an address counts as part of the stack.
const STACK_REACH: u64 = 4096;

/// Limit on the steps of a loop whose generator is frozen.
const FROZEN_STEPS_MAX: usize = 40_000;

/// A loop in which a thread waits.
#[derive(Clone, Debug)]
pub(super) struct Loop {
    pub(super) steps: usize,
    /// The memory that it uses.
    pub(super) memory: Vec<Range<u64>>,
    /// True if it has atomic instructions.
    pub(super) may_lock: bool,
    /// True if it gives up after a number of rounds.
    pub(super) has_limit: bool,
}

/// The reason why a thread is not known to wait.
#[derive(Clone, Copy, Debug)]
pub(super) enum NoLoop {
    Works,
    /// It has stopped for another reason than a step.
    Stopped(Status),
}

/// An error means that the thread was killed, which its next stop reports.
impl<E: std::error::Error> From<E> for NoLoop {
    fn from(_: E) -> Self {
        Self::Works
    }
}

impl Loop {
    fn new(round: &[Step], has_limit: bool) -> Self {
        let accesses = round.iter().flat_map(|step| &step.accesses);
        let places: BTreeSet<_> = accesses
            .map(|it| (it.address, it.before.len() as u64))
            .collect();
        let mut memory: Vec<Range<u64>> = Vec::new();
        for (start, length) in places {
            match memory.last_mut() {
                Some(last) if start <= last.end => last.end = last.end.max(start + length),
                _ => memory.push(start..start + length),
            }
        }
        Self {
            steps: round.len(),
            memory,
            may_lock: round.iter().any(|step| step.is_atomic),
            has_limit,
        }
    }
}

/// Runs a function that takes steps. If SIGTRAP were blocked at one, Linux would unblock it and remove its handler.
fn stepping<T>(
    id: i32,
    work: impl FnOnce(&mut Reservation) -> Result<T, NoLoop>,
) -> Result<T, NoLoop> {
    let mask = system::signal_mask(id)?;
    system::set_signal_mask(id, mask & !signal_bit(libc::SIGTRAP))?;
    let result = work(&mut Reservation::default());
    // This fails if the thread was killed in the meantime.
    let _ = system::set_signal_mask(id, mask);
    result
}

fn take_steps(id: i32, reservation: &mut Reservation, count: usize) -> Result<(), NoLoop> {
    for _ in 0..count {
        if reservation.emulate(id)? {
            continue;
        }
        system::resume(id, Until::NextInstruction, 0)?;
        let status = system::wait_for(id)?;
        if status != Status::Signal(libc::SIGTRAP) || system::is_at_breakpoint(id) {
            return Err(NoLoop::Stopped(status));
        }
    }
    Ok(())
}

fn next_step(id: i32) -> Result<Step, NoLoop> {
    Step::prepare(id, Registers::read(id)?).ok_or(NoLoop::Works)
}

fn vector_digest(id: i32) -> Result<u64, NoLoop> {
    let mut digest = Digest::default();
    digest.add_bytes(vector_registers(id)?.as_bytes());
    Ok(digest.0)
}

/// Follows a thread for up to `most` steps. If it waits in a loop, leaves it at a point that is the same in each run.
pub(super) fn find(id: i32, most: usize) -> Result<Loop, NoLoop> {
    stepping(id, |reservation| follow(id, reservation, most, None))
}

/// Watches the draws of Go's generator in a thread's steps.
#[derive(Default)]
struct Generator {
    /// The address of its state.
    address: Option<u64>,
    /// The sum of all changes outside the stack, and the number of draws in a row at which that was the same.
    heap: i128,
    last_heap: i128,
    idle_draws: usize,
}

impl Generator {
    /// Returns whether the step has drawn a number.
    fn note(&mut self, step: &Step, hash: KeyedRng) -> bool {
        let Some(address) = step.adds(WYRAND_INCREMENT) else {
            let is_heap =
                |address: u64| address.abs_diff(step.registers.stack_pointer()) > STACK_REACH;
            self.heap += step.change(|at, byte| u64::from(is_heap(at)) * hash.of(at, byte.into()));
            return false;
        };

        self.idle_draws = if self.heap == self.last_heap {
            self.idle_draws + 1
        } else {
            0
        };
        (self.address, self.last_heap) = (Some(address), self.heap);
        true
    }
}

/// Does the work of [`find`]. `frozen` is the address of a generator that stays at 0.
fn follow(
    id: i32,
    reservation: &mut Reservation,
    most: usize,
    frozen: Option<u64>,
) -> Result<Loop, NoLoop> {
    let hash = KeyedRng::new(0, Domain::Schedule);
    let (mut steps, mut states, mut seen) = (Vec::new(), Vec::new(), BTreeMap::new());
    let mut generator = Generator::default();
    let freeze = || frozen.map_or(Ok(()), |address| memory::write(id, address, &[0; 8]));

    // Memory is a sum of hashes, so the order of two states does not depend on where the steps began.
    let (mut memory, mut vectors) = (0, vector_digest(id)?);
    for index in 0..most {
        freeze()?;
        let mut step = next_step(id)?;
        let state = (step.registers.loop_state(), vectors, memory, *reservation);
        let start = seen.insert(state, index);
        match (start, generator.address.filter(|_| frozen.is_none())) {
            (Some(start), None) => {
                for _ in 0..resting_point(&steps[start..], &states[start..]) {
                    take_steps(id, reservation, 1)?;
                    freeze()?;
                }
                return Ok(Loop::new(&steps[start..], false));
            }
            (Some(_), Some(address)) if generator.idle_draws >= IDLE_DRAWS => {
                return follow(id, reservation, FROZEN_STEPS_MAX, Some(address));
            }
            _ => {}
        }

        take_steps(id, reservation, 1)?;
        step.complete(id);
        if !generator.note(&step, hash) {
            memory += step.change(|address, byte| hash.of(address, byte.into()));
        }
        if step.uses_vectors {
            vectors = vector_digest(id)?;
        }
        steps.push(step);
        states.push(state);
    }

    let vectors: Vec<u64> = states.iter().map(|(_, vectors, ..)| *vectors).collect();
    skip_counting(id, reservation, &steps, &vectors)
}

/// Moves a thread to the end of a counting loop, if its last steps show one.
fn skip_counting(
    id: i32,
    reservation: &mut Reservation,
    steps: &[Step],
    vectors: &[u64],
) -> Result<Loop, NoLoop> {
    let (start, length) = last_rounds(steps, vectors).ok_or(NoLoop::Works)?;
    let rounds = [0, 1, 2].map(|round| &steps[start + round * length..][..length]);
    let counting = CountingLoop::of(rounds).ok_or(NoLoop::Works)?;
    take_steps(id, reservation, start + 4 * length - steps.len())?;
    counting.skip_rounds(id)?;
    // Another round makes the flags fit the counters.
    take_steps(id, reservation, length)?;
    Ok(Loop::new(rounds[2], counting.has_limit()))
}

/// Returns the step of a round before which the thread waits. Most locks are zero while they are free, so that is one at
/// which the fewest bits are set in the targets of atomic instructions.
fn resting_point(round: &[Step], states: &[impl Ord]) -> usize {
    let atomic = round
        .iter()
        .filter(|step| step.is_atomic)
        .flat_map(|step| &step.accesses);
    let locks: BTreeSet<u64> = atomic
        .flat_map(|it| (it.address..).take(it.before.len()))
        .collect();
    let bits = round.iter().scan(0, |bits, step| {
        let before = *bits;
        *bits += step.change(|address, byte| {
            u64::from(locks.contains(&address)) * u64::from(byte.count_ones())
        });
        Some(before)
    });
    bits.zip(states)
        .zip(0..)
        .min()
        .map_or(0, |(_, index)| index)
}

/// Finds the last three complete rounds, if the second half of the steps repeats its instructions and vector registers.
/// Returns their start and the length of one. A round begins at the lowest instruction that it has only once.
fn last_rounds(steps: &[Step], vectors: &[u64]) -> Option<(usize, usize)> {
    let path: Vec<_> = steps
        .iter()
        .map(|step| step.registers.program_counter())
        .zip(vectors)
        .collect();
    let end = path.len();
    let length = (1..=end / 4).find(|length| {
        let start = (end - 4 * length).min(end / 2);
        path[start..end - length] == path[start + length..]
    })?;

    let round = &path[end - length..];
    let is_unique = |index: &usize| round.iter().filter(|it| **it == round[*index]).count() == 1;
    let first = (0..length)
        .filter(is_unique)
        .min_by_key(|index| round[*index])?;
    Some((end - 4 * length + first, length))
}

/// Moves a thread on in its loop, until it is before the next atomic instruction.
pub(super) fn advance_to_lock(id: i32, found: &Loop) -> Result<(), NoLoop> {
    stepping(id, |reservation| {
        for _ in 0..found.steps {
            take_steps(id, reservation, 1)?;
            if next_step(id)?.is_atomic {
                break;
            }
        }
        Ok(())
    })
}
