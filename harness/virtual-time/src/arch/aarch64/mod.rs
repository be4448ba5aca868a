//! Linux on arm64.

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
pub(crate) const MACHINE: &str = "aarch64";
pub(crate) const SECCOMP_ARCH: TargetArch = TargetArch::aarch64;
pub(crate) const ELF_MACHINE: u16 = libc::EM_AARCH64;

/// The end of a program's address space.
pub(crate) const ADDRESS_MAX: u64 = 1 << 48;

pub(crate) const FSTATAT: Sysno = Sysno::fstatat;

/// The `svc 0` instruction.
pub(crate) const SYSCALL: [u8; 4] = 0xd400_0001_u32.to_le_bytes();

/// Linux restarts and filters a call with its own copy of the first argument, which a tracer cannot change.
pub(crate) const KEEPS_FIRST_ARGUMENT: bool = true;

/// The `brk 0` instruction, the distance from it at which a thread stops, and the `si_code` of its signal.
pub(crate) const BREAKPOINT: [u8; 4] = 0xd420_0000_u32.to_le_bytes();
pub(crate) const BREAKPOINT_ADVANCE: u64 = 0;
pub(crate) const BREAKPOINT_CODE: i32 = libc::TRAP_BRKPT;

/// The further register sets of a snapshot. SVE and SME are hidden from programs.
pub(crate) const EXTENDED_REGISTERS: &[usize] = &[registers::NT_PRFPREG, registers::NT_ARM_TLS];

/// The number of general registers in a core file.
pub(crate) const GENERAL_REGISTERS: usize = 34;

/// The dialect and the registers of unwind tables.
pub(crate) mod dwarf {
    use gimli::{AArch64, Register, Vendor};

    pub(crate) const VENDOR: Vendor = Vendor::AArch64;
    pub(crate) const STACK_POINTER: Register = AArch64::SP;
    pub(crate) const FRAME_POINTER: Register = AArch64::X29;
    pub(crate) const RETURN_ADDRESS: Register = AArch64::X30;
}
