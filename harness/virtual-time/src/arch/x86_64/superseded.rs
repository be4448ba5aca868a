//! The system calls that x86-64 has kept, and that newer architectures lack.
//!
//! Most are special cases of a newer call: `open(path, flags)` is `openat(AT_FDCWD, path, flags)`. Handlers and disks see
//! only that *canonical* form, while digests and traces name the call that the program made. The other legacy calls have
//! handlers in `calls/superseded.rs`.

use nix::libc;

const CWD: u64 = libc::AT_FDCWD as u64;
const NOFOLLOW: u64 = libc::AT_SYMLINK_NOFOLLOW as u64;
const REMOVEDIR: u64 = libc::AT_REMOVEDIR as u64;
const CREATE: u64 = (libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC) as u64;

/// The legacy calls that change the owner of a file.
pub(crate) const CHOWN: &[i64] = &[libc::SYS_chown, libc::SYS_lchown];

/// The legacy calls without a canonical form that wait for several descriptors.
pub(crate) const POLL: &[i64] = &[libc::SYS_poll, libc::SYS_select];

/// Returns the number and the arguments of a call's canonical form.
pub(crate) fn canonical(number: i64, arguments: [u64; 6]) -> (i64, [u64; 6]) {
    let [a, b, c, d, ..] = arguments;
    match number {
        libc::SYS_open => (libc::SYS_openat, [CWD, a, b, c, 0, 0]),
        libc::SYS_creat => (libc::SYS_openat, [CWD, a, CREATE, b, 0, 0]),
        libc::SYS_stat => (libc::SYS_newfstatat, [CWD, a, b, 0, 0, 0]),
        libc::SYS_lstat => (libc::SYS_newfstatat, [CWD, a, b, NOFOLLOW, 0, 0]),
        libc::SYS_readlink => (libc::SYS_readlinkat, [CWD, a, b, c, 0, 0]),
        libc::SYS_mkdir => (libc::SYS_mkdirat, [CWD, a, b, 0, 0, 0]),
        libc::SYS_rmdir => (libc::SYS_unlinkat, [CWD, a, REMOVEDIR, 0, 0, 0]),
        libc::SYS_unlink => (libc::SYS_unlinkat, [CWD, a, 0, 0, 0, 0]),
        libc::SYS_rename => (libc::SYS_renameat, [CWD, a, CWD, b, 0, 0]),
        libc::SYS_link => (libc::SYS_linkat, [CWD, a, CWD, b, 0, 0]),
        libc::SYS_symlink => (libc::SYS_symlinkat, [a, CWD, b, 0, 0, 0]),
        libc::SYS_chown => (libc::SYS_fchownat, [CWD, a, b, c, 0, 0]),
        libc::SYS_lchown => (libc::SYS_fchownat, [CWD, a, b, c, NOFOLLOW, 0]),
        libc::SYS_utimes => (libc::SYS_futimesat, [CWD, a, b, 0, 0, 0]),
        libc::SYS_dup2 => (libc::SYS_dup3, [a, b, 0, 0, 0, 0]),
        libc::SYS_pipe => (libc::SYS_pipe2, [a, 0, 0, 0, 0, 0]),
        libc::SYS_eventfd => (libc::SYS_eventfd2, [a, 0, 0, 0, 0, 0]),
        libc::SYS_signalfd => (libc::SYS_signalfd4, [a, b, c, 0, 0, 0]),
        libc::SYS_inotify_init => (libc::SYS_inotify_init1, [0, 0, 0, 0, 0, 0]),
        libc::SYS_epoll_wait => (libc::SYS_epoll_pwait, [a, b, c, d, 0, 0]),
        _ => (number, arguments),
    }
}
