//! Linux on x86-64.

pub(crate) mod debug_registers;
pub(crate) mod decode;
mod effects;
pub(crate) mod feature_queries;
pub(crate) mod instructions;
mod layouts;
pub(crate) mod patches;
pub(crate) mod register_file;
mod registers;
pub(crate) mod superseded;

use nix::libc;
use seccompiler::TargetArch;
use syscalls::Sysno;

pub(crate) use effects::Reservation;
pub(crate) use layouts::{EpollEvent, Stat};
pub(crate) use registers::{LoopState, Registers, vector_registers};

/// The architecture, as `uname`, seccomp and ELF name it.
pub(crate) const MACHINE: &str = "x86_64";
pub(crate) const SECCOMP_ARCH: TargetArch = TargetArch::x86_64;
pub(crate) const ELF_MACHINE: u16 = libc::EM_X86_64;

/// The end of a program's address space.
pub(crate) const ADDRESS_MAX: u64 = 1 << 47;

pub(crate) const FSTATAT: Sysno = Sysno::newfstatat;

/// The `syscall` instruction.
pub(crate) const SYSCALL: [u8; 2] = [0x0f, 0x05];

/// Linux has no copy of a call's first argument that a tracer cannot change.
pub(crate) const KEEPS_FIRST_ARGUMENT: bool = false;

/// The `int3` instruction, the distance from it at which a thread stops, and the `si_code` of its signal.
pub(crate) const BREAKPOINT: [u8; 1] = [0xcc];
pub(crate) const BREAKPOINT_ADVANCE: u64 = 1;
pub(crate) const BREAKPOINT_CODE: i32 = libc::SI_KERNEL;

/// The further register sets of a snapshot: `NT_X86_XSTATE`, with floating point, vectors and masks.
pub(crate) const EXTENDED_REGISTERS: &[usize] = &[0x202];

/// The number of general registers in a core file.
pub(crate) const GENERAL_REGISTERS: usize = 27;

/// The dialect and the registers of unwind tables.
pub(crate) mod dwarf {
    use gimli::{Register, Vendor, X86_64};

    pub(crate) const VENDOR: Vendor = Vendor::Default;
    pub(crate) const STACK_POINTER: Register = X86_64::RSP;
    pub(crate) const FRAME_POINTER: Register = X86_64::RBP;
    pub(crate) const RETURN_ADDRESS: Register = X86_64::RA;
}
