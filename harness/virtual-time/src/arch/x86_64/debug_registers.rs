//! Hardware breakpoints and watchpoints. Pre-emption and gdb share the four slots of a thread.
//!
//! Some machines have no debug registers. There, no thread is pre-empted, and gdb sees a change at the end of a turn.

use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

/// The number of registers for addresses.
pub(crate) const SLOTS: usize = 4;

/// The register that says which slot has fired, and the one that enables slots.
const STATUS: usize = 6;
const CONTROL: usize = 7;

/// The bits of the control register for writes to eight bytes.
const WRITES_TO_WORD: u64 = 0b1001;

/// The registers that a snapshot stores.
const SAVED: [usize; 5] = [0, 1, 2, 3, CONTROL];

fn offset(register: usize) -> ptrace::AddressType {
    std::ptr::without_provenance_mut(offset_of!(libc::user, u_debugreg) + 8 * register)
}

fn read(thread: i32, register: usize) -> Result<u64, Errno> {
    ptrace::read_user(Pid::from_raw(thread), offset(register)).map(i64::cast_unsigned)
}

fn write(thread: i32, register: usize, value: u64) -> Result<(), Errno> {
    ptrace::write_user(Pid::from_raw(thread), offset(register), value.cast_signed())
}

pub(crate) fn save(thread: i32) -> Result<Vec<u64>, Errno> {
    SAVED.iter().map(|it| read(thread, *it)).collect()
}

/// Gives a new thread the [saved](save) values.
pub(crate) fn restore(thread: i32, values: &[u64]) -> Result<(), Errno> {
    let mut used = SAVED.iter().zip(values).filter(|(_, value)| **value != 0);
    used.try_for_each(|(register, value)| write(thread, *register, *value))
}

/// Replaces the breakpoints of a thread. An address of 0 leaves its slot free.
pub(crate) fn set_breakpoints(thread: i32, addresses: [u64; SLOTS]) {
    let mut control = 0;
    for (slot, address) in addresses.into_iter().enumerate().filter(|it| it.1 != 0) {
        let _ = write(thread, slot, address);
        control |= 1 << (2 * slot);
    }
    let _ = write(thread, CONTROL, control);
}

/// The watchpoints that are set in a thread.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watchpoints {
    thread: i32,
    /// The control register without them.
    before: u64,
    /// One bit for each slot that they use.
    slots: u64,
}

impl Watchpoints {
    /// Watches writes to the aligned words at these addresses, as far as slots are free.
    pub(crate) fn insert(thread: i32, addresses: impl Iterator<Item = u64>) -> Self {
        let before = read(thread, CONTROL).unwrap_or(0);
        let free = (0..SLOTS).filter(|slot| before >> (2 * slot) & 3 == 0);
        let (mut control, mut slots) = (before, 0);
        for (slot, address) in free.zip(addresses) {
            let _ = write(thread, slot, address);
            control |= 1 << (2 * slot) | WRITES_TO_WORD << (16 + 4 * slot);
            slots |= 1 << slot;
        }

        let _ = write(thread, CONTROL, control);
        Self {
            thread,
            before,
            slots,
        }
    }

    /// Returns whether one of them caused the thread's last debug exception.
    pub(crate) fn has_fired(self) -> bool {
        read(self.thread, STATUS).unwrap_or(0) & self.slots != 0
    }

    /// Returns whether the write that made one fire still needs a single step. It never does.
    pub(crate) fn prepare_step(self) -> bool {
        false
    }

    pub(crate) fn remove(self) {
        let _ = write(self.thread, CONTROL, self.before);
    }
}
