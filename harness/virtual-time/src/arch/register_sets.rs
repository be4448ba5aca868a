//! Reads and writes the register sets of a stopped thread.

#![expect(unsafe_code, reason = "nix supports only some register sets")]

use nix::errno::Errno;
use nix::libc;

/// Reads one of the register sets `NT_…` of a stopped thread, as far as it fits. Returns the number of bytes.
pub(crate) fn read_register_set(thread: i32, set: usize, bytes: &mut [u8]) -> Result<usize, Errno> {
    let mut room = libc::iovec {
        iov_base: bytes.as_mut_ptr().cast(),
        iov_len: bytes.len(),
    };
    // SAFETY: the call writes at most as many bytes as the slice has, and then their number.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_GETREGSET, thread, set, &raw mut room) })?;
    Ok(room.iov_len)
}

pub(crate) fn write_register_set(thread: i32, set: usize, bytes: &[u8]) -> Result<(), Errno> {
    let mut room = libc::iovec {
        iov_base: bytes.as_ptr().cast_mut().cast(),
        iov_len: bytes.len(),
    };
    // SAFETY: the call only reads the bytes.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_SETREGSET, thread, set, &raw mut room) })
        .map(drop)
}
