//! The calls of Linux that snapshots need, and that have no safe interface.

#![expect(unsafe_code, reason = "system calls without a safe interface")]

use std::io;
use std::os::fd::{FromRawFd, OwnedFd, RawFd};

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::supervisor::system::{self, Until, checked};

/// Returns whether two descriptors, each with its process, share their offset and their locks.
pub(super) fn is_same_description(one: (i32, i32), other: (i32, i32)) -> io::Result<bool> {
    const KCMP_FILE: i32 = 0;
    // SAFETY: the call takes only numbers.
    let order = unsafe {
        libc::syscall(
            libc::SYS_kcmp,
            one.0,
            other.0,
            KCMP_FILE,
            i64::from(one.1),
            i64::from(other.1),
        )
    };
    Ok(checked(order)? == 0)
}

pub(super) fn signal_descriptor(mask: u64) -> io::Result<OwnedFd> {
    // SAFETY: the call reads 8 bytes, and returns a new descriptor that nothing else knows.
    unsafe {
        let descriptor = libc::syscall(
            libc::SYS_signalfd4,
            -1,
            &raw const mask,
            8_usize,
            libc::O_NONBLOCK | libc::O_CLOEXEC,
        );
        Ok(OwnedFd::from_raw_fd(checked(descriptor)? as RawFd))
    }
}

/// Creates a segment of System V shared memory, and returns its id.
pub(super) fn create_segment(key: i32, size: usize, mode: i32) -> io::Result<i64> {
    // SAFETY: the call takes only numbers.
    checked(unsafe { libc::shmget(key, size, libc::IPC_CREAT | mode) }.into())
}

/// Kills all programs of the world, and waits until they are gone.
pub(super) fn kill_all() {
    // This reaches only the namespace of which the supervisor is process 1.
    assert_eq!(std::process::id(), 1);
    let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
    loop {
        let mut status = 0;
        // SAFETY: the call writes the status to a variable that outlives it.
        let thread = unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL) };
        if thread < 0 {
            return;
        }
        let _ = system::resume(thread, Until::NextStop, 0);
    }
}
