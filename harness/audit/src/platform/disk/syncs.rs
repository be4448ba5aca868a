//! Tells the disks in real time when a node calls `sync` or `syncfs`, which Linux does not pass on to FUSE.
//!
//! A seccomp filter, which all programs of the audit inherit, makes these two calls wait for a thread of the audit.

#![expect(unsafe_code, reason = "seccomp's notifications have no safe interface")]

use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError, Weak};
use std::{fs, io};

use tribunal_virtual_time::nodes::{Disk, SyncScope};

use super::state::DiskState;
use crate::omissions::coarse_syncs;

/// Disks, each with the path at which it is mounted.
type Disks = Vec<(PathBuf, Weak<Mutex<DiskState>>)>;

static DISKS: Mutex<Disks> = Mutex::new(Vec::new());

/// Tells a disk of all syncs from now on. The error says why that is impossible.
pub(super) fn watch(folder: &Path, disk: Weak<Mutex<DiskState>>) -> Result<(), String> {
    static LISTENING: OnceLock<Result<(), String>> = OnceLock::new();
    let mut disks = DISKS.lock().unwrap_or_else(PoisonError::into_inner);
    disks.retain(|(_, disk)| disk.strong_count() > 0);
    disks.push((folder.to_owned(), disk));

    let listening = LISTENING.get_or_init(|| {
        let listener = install().map_err(|error| error.to_string())?;
        std::thread::spawn(move || while answer(&listener).is_ok() {});
        Ok(())
    });
    listening.clone()
}

/// Installs the filter in all threads, and returns the descriptor for its notifications.
fn install() -> io::Result<OwnedFd> {
    let step = |code: u32, k: u32, jt: u8| libc::sock_filter {
        code: code as u16,
        jt,
        jf: 0,
        k,
    };
    let is = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
    let mut steps = [
        // The first word is the number of the call.
        step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        step(is, libc::SYS_sync as u32, 2),
        step(is, libc::SYS_syncfs as u32, 1),
        step(libc::BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
        step(libc::BPF_RET, libc::SECCOMP_RET_USER_NOTIF, 0),
    ];
    let program = libc::sock_fprog {
        len: steps.len() as u16,
        filter: steps.as_mut_ptr(),
    };
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER
        | libc::SECCOMP_FILTER_FLAG_TSYNC
        | libc::SECCOMP_FILTER_FLAG_TSYNC_ESRCH
        | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;

    // SAFETY: the program outlives the call, which returns a new descriptor that nothing else knows.
    unsafe {
        match libc::syscall(
            libc::SYS_seccomp,
            libc::SECCOMP_SET_MODE_FILTER,
            flags,
            &raw const program,
        ) {
            -1 => Err(io::Error::last_os_error()),
            listener => Ok(OwnedFd::from_raw_fd(listener as i32)),
        }
    }
}

/// Keeps the disks that a `syncfs` of a descriptor covers: the one with its file, or else those whose folders are on the
/// file system of that file.
fn keep_file_system(disks: &mut Disks, descriptor: &Path) {
    let Ok(file) = fs::read_link(descriptor) else {
        return;
    };
    if disks.iter().any(|(folder, _)| file.starts_with(folder)) {
        disks.retain(|(folder, _)| file.starts_with(folder));
    } else {
        let device = |path: &Path| fs::metadata(path).map(|it| it.dev()).ok();
        disks.retain(|(folder, _)| folder.parent().and_then(device) == device(descriptor));
    }
}

/// Waits for a call, syncs the disks that it is about, and lets it continue.
fn answer(listener: &OwnedFd) -> io::Result<()> {
    // SAFETY: the structure has only numbers, and the call writes one such structure.
    let (received, call) = unsafe {
        let mut call: libc::seccomp_notif = std::mem::zeroed();
        (
            libc::ioctl(
                listener.as_raw_fd(),
                libc::SECCOMP_IOCTL_NOTIF_RECV,
                &raw mut call,
            ),
            call,
        )
    };
    if received == -1 {
        let error = io::Error::last_os_error();
        // The caller may have been killed in the meantime.
        let is_harmless = [libc::EINTR, libc::ENOENT].contains(&error.raw_os_error().unwrap_or(0));
        return if is_harmless { Ok(()) } else { Err(error) };
    }

    // The audit itself only flushes mapped memory before a power failure.
    if !Path::new(&format!("/proc/self/task/{}", call.pid)).exists() {
        let mut disks = DISKS.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if i64::from(call.data.nr) == libc::SYS_syncfs {
            let link = format!("/proc/{}/fd/{}", call.pid, call.data.args[0] as i32);
            keep_file_system(&mut disks, Path::new(&link));
        }
        for disk in disks.iter().filter_map(|(_, disk)| disk.upgrade()) {
            let folder = &mut disk.lock().unwrap_or_else(PoisonError::into_inner).folder;
            if disks.len() > 1 {
                folder.omit(coarse_syncs());
            }
            let last = folder.begin_sync(SyncScope::All);
            // Only the sync of a single file can fail.
            let _ = folder.end_sync(SyncScope::All, last);
        }
    }

    let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
    let reply = libc::seccomp_notif_resp {
        id: call.id,
        val: 0,
        error: 0,
        flags,
    };
    // SAFETY: the call reads one such structure, which outlives it. It fails only if the caller was killed.
    unsafe {
        libc::ioctl(
            listener.as_raw_fd(),
            libc::SECCOMP_IOCTL_NOTIF_SEND,
            &raw const reply,
        )
    };
    Ok(())
}
