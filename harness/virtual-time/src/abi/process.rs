//! Processes, signals and resource usage.

use zerocopy::{FromBytes, Immutable, IntoBytes};

/// A set of signals, with one [bit](signal_bit) for each.
pub(crate) type SigSet = u64;

pub(crate) fn signal_bit(signal: i32) -> SigSet {
    1 << (signal - 1)
}

/// `struct rusage` and `struct tms`, which are always zero in a world.
pub(crate) type Rusage = [u64; 18];
pub(crate) type Tms = [u64; 4];

/// The start of `struct sigevent`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Sigevent {
    pub(crate) value: u64,
    pub(crate) signal: i32,
    pub(crate) notify: i32,
    pub(crate) thread: i32,
    pub(crate) _padding: u32,
}

/// `siginfo_t`, for the signal of a timer.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct TimerSiginfo {
    pub(crate) signal: i32,
    pub(crate) _error: i32,
    pub(crate) code: i32,
    pub(crate) _padding: u32,
    pub(crate) timer: i32,
    pub(crate) overruns: i32,
    pub(crate) value: u64,
    pub(crate) _rest: [u64; 12],
}

/// The start of `struct clone_args`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct CloneArgs {
    pub(crate) flags: u64,
    pub(crate) _pidfd: u64,
    pub(crate) child_tid: u64,
}

/// `struct sysinfo`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Sysinfo {
    pub(crate) uptime: u64,
    pub(crate) _loads: [u64; 3],
    pub(crate) total_memory: u64,
    pub(crate) free_memory: u64,
    pub(crate) _buffers_and_swap: [u64; 4],
    pub(crate) processes: u16,
    pub(crate) _high_memory: [u16; 11],
    pub(crate) memory_unit: u32,
    pub(crate) _padding: u32,
}

/// The kernel's `struct sigaction`.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Sigaction {
    pub(crate) handler: usize,
    pub(crate) flags: u64,
    pub(crate) _restorer: u64,
    pub(crate) _mask: SigSet,
}

/// The start of `siginfo_t`, for a change of a child's state.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct ChildSiginfo {
    pub(crate) signal: i32,
    pub(crate) _error: i32,
    pub(crate) code: i32,
    pub(crate) _padding: u32,
    pub(crate) process: i32,
    pub(crate) user: u32,
    pub(crate) status: i32,
}

/// `struct sembuf`.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct SemBuf {
    pub(crate) index: u16,
    pub(crate) amount: i16,
    flags: i16,
}

impl SemBuf {
    pub(crate) fn has(self, flag: i32) -> bool {
        i32::from(self.flags) & flag != 0
    }
}
