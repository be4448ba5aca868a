//! Files, polling and asynchronous I/O.

use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::time::Timespec;

/// `struct iovec`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct IoVec {
    pub(crate) address: u64,
    pub(crate) length: u64,
}

/// `struct pollfd`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct PollFd {
    pub(crate) descriptor: i32,
    pub(crate) wanted: u16,
    pub(crate) ready: u16,
}

/// The start of `struct statx`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Statx {
    pub(crate) _mask_to_links: [u32; 5],
    /// The user and the group.
    pub(crate) owner: [u32; 2],
    pub(crate) mode: u16,
    pub(crate) _padding: u16,
    pub(crate) inode: u64,
    pub(crate) size: u64,
    pub(crate) _blocks_and_attributes: [u64; 2],
    /// Access, birth, change and modification. The reserved upper half of the nanoseconds is zero.
    pub(crate) times: [Timespec; 4],
    pub(crate) _special_device: [u32; 2],
    pub(crate) device_major: u32,
    pub(crate) device_minor: u32,
    pub(crate) mount: u64,
}

/// The start of `struct statfs`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Statfs {
    pub(crate) kind: i64,
    pub(crate) block_size: u64,
    pub(crate) blocks: u64,
    pub(crate) free_blocks: u64,
    pub(crate) available_blocks: u64,
    pub(crate) inodes: u64,
    pub(crate) free_inodes: u64,
    pub(crate) id: u64,
}

/// `struct inotify_event`. The name follows it.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct InotifyEvent {
    pub(crate) watch: i32,
    pub(crate) mask: u32,
    pub(crate) cookie: u32,
    pub(crate) name_length: u32,
}

/// `struct iocb`, a request for asynchronous I/O.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Iocb {
    /// A value that the completion repeats.
    pub(crate) data: u64,
    pub(crate) _key: u32,
    pub(crate) rw_flags: i32,
    pub(crate) operation: u16,
    pub(crate) _priority: u16,
    pub(crate) descriptor: i32,
    pub(crate) buffer: u64,
    pub(crate) length: u64,
    pub(crate) offset: u64,
    pub(crate) _reserved: u64,
    pub(crate) flags: u32,
    pub(crate) eventfd: i32,
}

/// `struct io_event`, the completion of an [`Iocb`].
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct IoEvent {
    pub(crate) data: u64,
    pub(crate) request: u64,
    pub(crate) result: i64,
    pub(crate) _second_result: i64,
}
