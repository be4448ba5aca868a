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

impl EpollEvent {
    pub(crate) fn new(events: u32, data: u64) -> Self {
        Self { events, data }
    }
}
