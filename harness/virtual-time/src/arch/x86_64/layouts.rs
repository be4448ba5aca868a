//! The structures of Linux whose layout is specific to x86-64.

use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::abi::Timespec;

/// `struct stat`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Stat {
    pub(crate) device: u64,
    pub(crate) inode: u64,
    pub(crate) _links: u64,
    pub(crate) mode: u32,
    /// The user and the group.
    pub(crate) owner: [u32; 2],
    pub(crate) _padding: u32,
    pub(crate) _special_device: u64,
    pub(crate) size: u64,
    pub(crate) _blocks: [u64; 2],
    /// Access, modification and change.
    pub(crate) times: [Timespec; 3],
    pub(crate) _reserved: [u64; 3],
}

/// `struct epoll_event`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C, packed)]
pub(crate) struct EpollEvent {
    pub(crate) events: u32,
    pub(crate) data: u64,
}

/// `struct elf_prstatus`, the note about a thread in a core file.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct PrStatus {
    pub(crate) _signal_information: [u32; 3],
    pub(crate) signal: u16,
    pub(crate) _signal_sets: [u16; 9],
    pub(crate) thread: i32,
    pub(crate) _ids_and_times: [u32; 19],
    pub(crate) registers: [u64; 27],
    pub(crate) _has_float_registers: u64,
}
