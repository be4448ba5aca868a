//! Hardware breakpoints and watchpoints. A processor has 2 to 16 slots for each, but a hypervisor may offer none.

use nix::errno::Errno;
use zerocopy::IntoBytes;

use super::registers::read_set;
use super::{Registers, Reservation};
use crate::arch::register_sets::write_register_set;

/// The number of slots that are used.
pub(crate) const SLOTS: usize = 4;

const NT_ARM_HW_BREAK: usize = 0x402;
const NT_ARM_HW_WATCH: usize = 0x403;

/// The control words of slots: a mask of bytes, the kind of access, and the privilege level of programs.
const EXECUTION: u64 = 0xf << 5 | 2 << 1;
const WRITES_TO_WORD: u64 = 0xff << 5 | 2 << 3 | 2 << 1;
const ENABLED: u64 = 1;

/// Fills the slots of a set. An address of 0 leaves its slot free.
fn write(thread: i32, set: usize, control: u64, addresses: &[u64]) {
    let mut words = vec![0];
    for &address in addresses {
        words.extend([address, control | if address == 0 { 0 } else { ENABLED }]);
    }
    // Linux fills the slots that the processor has, and fails at the next one.
    let _ = write_register_set(thread, set, words.as_bytes());
}

/// Returns the addresses of a thread's breakpoints.
pub(crate) fn save(thread: i32) -> Result<Vec<u64>, Errno> {
    // A kernel may lack the register set.
    let words: [u64; 1 + 2 * SLOTS] = read_set(thread, NT_ARM_HW_BREAK).unwrap_or_default();
    Ok(words.into_iter().skip(1).step_by(2).collect())
}

/// Gives a new thread the [saved](save) values.
pub(crate) fn restore(thread: i32, addresses: &[u64]) -> Result<(), Errno> {
    if addresses.iter().any(|address| *address != 0) {
        write(thread, NT_ARM_HW_BREAK, EXECUTION, addresses);
    }
    Ok(())
}

/// Replaces the breakpoints of a thread. An address of 0 leaves its slot free.
pub(crate) fn set_breakpoints(thread: i32, addresses: [u64; SLOTS]) {
    write(thread, NT_ARM_HW_BREAK, EXECUTION, &addresses);
}

/// The watchpoints that are set in a thread.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watchpoints {
    thread: i32,
}

impl Watchpoints {
    /// Watches writes to the aligned words at these addresses, as far as slots are free.
    pub(crate) fn insert(thread: i32, addresses: impl Iterator<Item = u64>) -> Self {
        write(
            thread,
            NT_ARM_HW_WATCH,
            WRITES_TO_WORD,
            &Vec::from_iter(addresses.take(SLOTS)),
        );
        Self { thread }
    }

    /// Returns whether one of them caused the thread's last debug exception. A breakpoint would have come first.
    pub(crate) fn has_fired(self) -> bool {
        let breakpoints = save(self.thread).unwrap_or_default();
        Registers::read(self.thread).is_ok_and(|it| !breakpoints.contains(&it.program_counter()))
    }

    /// Returns whether the write that made one fire still needs a single step. An exclusive store would fail in that
    /// step, so it is made here.
    pub(crate) fn prepare_step(self) -> bool {
        Reservation { is_held: true }.emulate(self.thread) == Ok(false)
    }

    pub(crate) fn remove(self) {
        write(self.thread, NT_ARM_HW_WATCH, WRITES_TO_WORD, &[0; SLOTS]);
    }
}
