//! Notices when the machine does not let the supervisor see what a call does to files.
//!
//! For example, a security module denies access to `/proc/7/fd`. A `write` of process 7 then seems to change no file, and
//! no power failure would lose it. So its node's disks record an untracked change.

use std::fs::{self, File};
use std::io::{self, ErrorKind};

use nix::libc;

use super::Nodes;
use crate::arch::SYS_RENAMEAT;
use crate::calls::Call;
use crate::hosts::Host;
use crate::memory;
use crate::supervisor::Supervisor;

/// Says what this machine has refused, and what helps.
pub(super) fn refused(what: &str, error: &io::Error) -> String {
    format!(
        "this machine refuses {what}: {error}; allow it in the seccomp or AppArmor profile, or use --real-time"
    )
}

/// Looks at a thread in each of the ways in which the files of its calls are found.
fn check_sight(call: &Call) -> Result<(), String> {
    let entry = |name| format!("/proc/{}/{name}", call.thread);
    let looks = [
        ("to read /proc/PID/cwd", fs::read_link(entry("cwd")).err()),
        ("to read /proc/PID/fd", fs::read_link(entry("fd/2")).err()),
        (
            "to read /proc/PID/fdinfo",
            File::open(entry("fdinfo/2")).err(),
        ),
        ("to read /proc/PID/maps", File::open(entry("maps")).err()),
        ("process_vm_readv", memory::check_access(call.thread).err()),
    ];
    for (what, error) in looks {
        if let Some(error) = error.filter(|it| it.kind() != ErrorKind::NotFound) {
            return Err(refused(what, &error));
        }
    }
    Ok(())
}

impl Nodes {
    /// Tells the disks of a host that they miss changes.
    fn blind_disks(&mut self, host: Host, why: &str) {
        for state in self.nodes.iter_mut().filter(|it| it.node.host == host) {
            for disk in state.disk.iter_mut().chain(&mut state.shared) {
                disk.miss_changes(why);
            }
        }
    }
}

impl Supervisor {
    /// Returns whether a call may change or sync a file, as far as its registers show.
    fn may_change_file(&self, call: &Call) -> bool {
        let is_file = |descriptor: u64| self.object_of(call, descriptor as i32).is_none();
        match (call.canonical, call.arguments) {
            (libc::SYS_write | libc::SYS_writev | libc::SYS_sendfile, [file, ..])
            | (libc::SYS_splice, [_, _, file, ..]) => is_file(file),
            (libc::SYS_openat, [_, _, flags, ..]) => {
                flags as i32 & (libc::O_CREAT | libc::O_TRUNC) != 0
            }
            (libc::SYS_mmap, [.., flags, _, _]) => {
                flags as i32 & (libc::MAP_SHARED | libc::MAP_ANONYMOUS) == libc::MAP_SHARED
            }
            (number, _) => FILE_CALLS.contains(&number),
        }
    }

    /// Handles a call for which no change of a file was found. That must not be because the supervisor may not look.
    pub(super) fn confirm_no_change(&mut self, call: &Call) {
        let host = self.host_of(call);
        let mut nodes = self.nodes.nodes.iter();
        if nodes.any(|it| it.node.host == host && it.disk.is_some())
            && self.may_change_file(call)
            && let Err(why) = check_sight(call)
        {
            self.nodes.blind_disks(host, &why);
        }
    }
}

/// The calls that change or sync files, and nothing else.
const FILE_CALLS: [i64; 24] = [
    libc::SYS_pwrite64,
    libc::SYS_pwritev,
    libc::SYS_pwritev2,
    libc::SYS_copy_file_range,
    libc::SYS_io_submit,
    libc::SYS_truncate,
    libc::SYS_ftruncate,
    libc::SYS_fallocate,
    libc::SYS_fsync,
    libc::SYS_fdatasync,
    libc::SYS_syncfs,
    libc::SYS_msync,
    libc::SYS_mkdirat,
    libc::SYS_linkat,
    libc::SYS_symlinkat,
    libc::SYS_unlinkat,
    SYS_RENAMEAT,
    libc::SYS_renameat2,
    libc::SYS_setxattr,
    libc::SYS_lsetxattr,
    libc::SYS_fsetxattr,
    libc::SYS_removexattr,
    libc::SYS_lremovexattr,
    libc::SYS_fremovexattr,
];
