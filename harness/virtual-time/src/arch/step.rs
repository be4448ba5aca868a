//! Records what a single instruction of a thread reads and writes. Each processor has its own `Step::prepare`.

use super::Registers;
use crate::memory;

/// One execution of an instruction.
pub(crate) struct Step {
    /// The registers before it.
    pub(crate) registers: Registers,
    pub(crate) accesses: Vec<Access>,
    pub(crate) uses_vectors: bool,
    /// True if it could take a lock.
    pub(crate) is_atomic: bool,
    /// The values of the general registers that it reads.
    pub(super) inputs: Vec<u64>,
    /// The bytes of its result, if that is a linear function of its inputs.
    pub(super) linear_width: Option<usize>,
    /// Two numbers whose order decides the flags that it sets.
    pub(super) compared: Option<[u64; 2]>,
    pub(super) sets_flags: bool,
    pub(super) reads_flags: bool,
    /// True if it is a conditional branch.
    pub(super) is_branch: bool,
}

/// A read or a write of memory.
pub(crate) struct Access {
    pub(crate) address: u64,
    pub(crate) before: Vec<u8>,
    /// The bytes afterwards, if it is a write.
    pub(crate) after: Option<Vec<u8>>,
    pub(super) reads: bool,
}

/// Reads a little-endian integer.
pub(super) fn number(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .rev()
        .fold(0, |all, byte| all << 8 | u64::from(*byte))
}

impl Step {
    /// Records what the instruction has written, once the thread has executed it.
    pub(crate) fn complete(&mut self, thread: i32) {
        for Access {
            address,
            before,
            after,
            ..
        } in &mut self.accesses
        {
            if let Some(after) = after {
                *after = memory::read(thread, *address, before.len()).unwrap_or_default();
            }
        }
    }

    /// Returns the address of a word to which it has added a number, if any.
    pub(crate) fn adds(&self, increment: u64) -> Option<u64> {
        let is_sum = |it: &&Access| {
            let after = it.after.as_deref().filter(|it| it.len() == 8);
            after.is_some_and(|after| number(after) == number(&it.before).wrapping_add(increment))
        };
        self.accesses.iter().find(is_sum).map(|it| it.address)
    }

    /// Returns by how much it changes the sum of a measure over all bytes of memory, each with its address.
    pub(crate) fn change(&self, measure: impl Fn(u64, u8) -> u64) -> i128 {
        let sum = |address: u64, bytes: &[u8]| -> i128 {
            bytes
                .iter()
                .zip(address..)
                .map(|(byte, at)| i128::from(measure(at, *byte)))
                .sum()
        };
        self.accesses
            .iter()
            .filter_map(|it| {
                Some(sum(it.address, it.after.as_ref()?) - sum(it.address, &it.before))
            })
            .sum()
    }
}
