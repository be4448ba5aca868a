//! Linux on x86-64.

pub(crate) mod counting;
pub(crate) mod cpuid_sites;
pub(crate) mod debug_registers;
pub(crate) mod decode;
pub(crate) mod injected;
pub(crate) mod instructions;
mod layouts;
pub(crate) mod legacy;
pub(crate) mod register_file;
mod registers;
pub(crate) mod step;

use seccompiler::TargetArch;

pub(crate) use layouts::{EpollEvent, PrStatus, Stat};
pub(crate) use registers::{LoopState, NO_CALL, Registers, vector_registers};

/// The architecture, as `uname`, seccomp and ELF name it.
pub(crate) const MACHINE: &str = "x86_64";
pub(crate) const SECCOMP_ARCH: TargetArch = TargetArch::x86_64;
pub(crate) const ELF_MACHINE: u16 = nix::libc::EM_X86_64;

pub(crate) const PAGE_SIZE: usize = 4096;

/// The end of a program's address space.
pub(crate) const ADDRESS_MAX: u64 = 1 << 47;

/// The `syscall` instruction.
pub(crate) const SYSCALL: [u8; 2] = [0x0f, 0x05];

/// The `int3` instruction. A thread stops after it.
pub(crate) const BREAKPOINT: [u8; 1] = [0xcc];

/// `NT_X86_XSTATE`, the register set that `xsave` stores: floating point, vectors and masks.
pub(crate) const EXTENDED_REGISTERS: usize = 0x202;
