//! Everything that depends on the processor. The rest of the crate names no register and no instruction.
//!
//! The folders `x86_64` and `aarch64` both provide the items that are imported below. The other modules are shared.
//!
//! | module | job |
//! |---|---|
//! | `registers`, `register_file` | the registers of a thread, for system calls and for gdb |
//! | `debug_registers` | hardware breakpoints and watchpoints |
//! | `decode`, `effects` | where an instruction leads, and what it reads and writes |
//! | `instructions`, `feature_queries` | hide the processor's counter, random numbers and identity |
//! | `injected.s`, `patches` | the code that is mapped into programs, and the jumps to it |
//! | `layouts`, `superseded` | the structures and system calls that differ |

pub(crate) mod counting;
pub(crate) mod injected;
pub(crate) mod register_sets;
pub(crate) mod step;

#[cfg(target_arch = "aarch64")]
mod aarch64;
#[cfg(target_arch = "x86_64")]
mod x86_64;

#[cfg(target_arch = "aarch64")]
use aarch64 as target;
#[cfg(target_arch = "x86_64")]
use x86_64 as target;

pub(crate) use target::{
    ADDRESS_MAX, BREAKPOINT, BREAKPOINT_ADVANCE, BREAKPOINT_CODE, ELF_MACHINE, EXTENDED_REGISTERS,
    EpollEvent, FSTATAT, GENERAL_REGISTERS, KEEPS_FIRST_ARGUMENT, LoopState, MACHINE, Registers,
    Reservation, SECCOMP_ARCH, SYSCALL, Stat, debug_registers, decode, dwarf, feature_queries,
    instructions, patches, register_file, superseded, vector_registers,
};

/// The call number that makes Linux skip a call, and leave the result register alone.
pub(crate) const NO_CALL: u64 = u64::MAX;

/// The `libc` crate lacks this number on arm64.
pub(crate) const SYS_RENAMEAT: i64 = syscalls::Sysno::renameat.id() as i64;

/// The addresses at which a program may have code.
const CODE: std::ops::Range<u64> = 1 << 20..ADDRESS_MAX;

/// The instructions of a file that ask for the processor's features.
#[derive(Debug, Default)]
pub(crate) struct Sites {
    /// Their positions in the file.
    pub(crate) offsets: Vec<u64>,
    /// True if code without an unwind table seems to ask for the processor's random numbers, and the file uses them.
    pub(crate) may_leak: bool,
}

/// An instruction that may belong to a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Landmark {
    /// The addresses of an atomic compare-and-swap or addition.
    Atomic(std::ops::Range<u64>),
    /// A direct call, and its return address.
    Call { target: u64, next: u64 },
}

/// Returns the size of a page. On arm64, it is 4, 16 or 64 KiB, depending on the kernel.
pub(crate) fn page_size() -> u64 {
    rustix::param::page_size() as u64
}
