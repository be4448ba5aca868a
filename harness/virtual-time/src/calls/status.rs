//! `stat` and `statfs`. The kernel answers, and the supervisor replaces what differs between runs.
//!
//! For example, a program writes `data` and asks when the file was changed. The real answer is today, which another run
//! would not repeat. So the program gets the [virtual time](super::modified) of its write. Files that are older than the run keep
//! their times, and so do files whose times a program has set.

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::RawFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::{Call, CallResult, Handler, Reply};
use crate::abi::{Statfs, Statx, Timespec};
use crate::arch::Stat;
use crate::kernel::{FileId, Kind, ObjectId, Time};
use crate::memory::Ptr;
use crate::supervisor::{After, Supervisor};

/// The fields that `stat` and `statx` share, and that may differ between runs.
struct Varying<'a> {
    mode: &'a mut u32,
    owner: &'a mut [u32; 2],
    device: &'a mut u64,
    inode: &'a mut u64,
    /// The time of the last access comes first.
    times: &'a mut [Timespec],
}

/// The state that gives files the same status in every run.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileStatus {
    /// The real time when the world began, since 1970. Files that were changed later were changed by this run.
    started: Duration,
    /// The times that programs have given to files, in seconds and nanoseconds.
    chosen: BTreeSet<(i64, u32)>,
    /// The virtual dates at which programs have last modified files.
    pub(super) modified: BTreeMap<FileId, Time>,
    /// Our numbers for devices and mounts, in the order in which programs first saw them.
    devices: BTreeMap<u64, u32>,
    mounts: BTreeMap<u64, u32>,
}

impl FileStatus {
    pub(crate) fn new(started: Duration) -> Self {
        Self {
            started,
            ..Self::default()
        }
    }

    /// Records that a file system has been replaced by a copy, which has another device.
    pub(crate) fn move_device(&mut self, old: u64, new: u64) {
        let moved = self.modified.extract_if(.., |file, _| file.0 == old);
        let moved: Vec<_> = moved.map(|(file, date)| ((new, file.1), date)).collect();
        self.modified.extend(moved);
        if libc::major(old) == 0
            && let Some(number) = self.devices.remove(&libc::minor(old).into())
        {
            self.devices.insert(libc::minor(new).into(), number);
        }
    }

    /// Records that files were created again, each with its old and its new id.
    pub(crate) fn move_files(&mut self, moved: &[(FileId, FileId)]) {
        for (old, new) in moved {
            let date = self.modified.remove(old);
            self.modified.extend(date.map(|date| (*new, date)));
        }
    }

    fn is_from_this_run(&self, (seconds, nanoseconds): (i64, u32)) -> bool {
        // Some file systems keep only seconds.
        let least = if nanoseconds == 0 {
            0
        } else {
            self.started.subsec_nanos()
        };
        (seconds, nanoseconds) >= (self.started.as_secs().cast_signed(), least)
    }
}

fn renumber(numbers: &mut BTreeMap<u64, u32>, real: u64) -> u32 {
    let next = numbers.len() as u32 + 1;
    *numbers.entry(real).or_insert(next)
}

/// Handles `fstat`, `newfstatat` and `statx`, whose results are then [normalized](Supervisor::normalize_status).
pub(super) fn stat(_: &mut Supervisor, _: &Call) -> CallResult {
    Ok(Reply::KernelThen(After::FileStatus))
}

/// Handles `statfs` and `fstatfs`.
pub(super) fn statfs(_: &mut Supervisor, _: &Call, _file: u64, result: Ptr<Statfs>) -> CallResult {
    Ok(Reply::KernelThen(After::DiskSpace(result)))
}

/// Leaves a hole where a file reserves much space. The world's files are in memory, which would otherwise be cleared
/// for them, and searched for data at the end.
pub(super) fn fallocate(
    _: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    mode: i32,
    offset: u64,
    length: u64,
) -> CallResult {
    let end = offset.saturating_add(length);
    if mode != 0 || length < 1 << 20 || end > i64::MAX as u64 {
        return Ok(Reply::Kernel);
    }

    // The mode of this link is that of the descriptor.
    let link = format!("/proc/{}/fd/{descriptor}", call.thread);
    let is_writable = std::fs::symlink_metadata(&link).is_ok_and(|it| !it.permissions().readonly());
    let size = match std::fs::metadata(link) {
        Ok(file) if file.is_file() && is_writable => file.len().max(end),
        _ => return Ok(Reply::Kernel),
    };
    Ok(Reply::instead(
        libc::SYS_ftruncate,
        &[descriptor as u64, size],
        After::Nothing,
    ))
}

pub(super) fn utimensat(
    supervisor: &mut Supervisor,
    call: &Call,
    folder: RawFd,
    path: Ptr,
    times: Ptr<[Timespec; 2]>,
) -> CallResult {
    supervisor.set_times(call, folder, path, times, |it| (it.seconds, it.nanoseconds))
}

/// Makes every file system of the machine report 64 GiB, of which 48 GiB are free. Simulated disks report their own.
pub(crate) fn normalize_space(disk: &mut Statfs) {
    if disk.kind != libc::FUSE_SUPER_MAGIC && disk.blocks != 0 {
        let [all, free] = [64 << 30, 48 << 30].map(|bytes: u64| bytes / disk.block_size.max(1));
        (disk.blocks, disk.free_blocks, disk.available_blocks) = (all, free, free);
        (disk.inodes, disk.free_inodes) = (4 << 20, 3 << 20);
    }
    disk.id = 0;
}

/// Returns whether a status may be that of a stand-in, such as an `eventfd`.
fn may_stand_in(mode: u32, size: u64) -> bool {
    matches!(
        (mode & libc::S_IFMT, size),
        (0 | libc::S_IFIFO | libc::S_IFSOCK, _) | (libc::S_IFREG, 0)
    )
}

impl Supervisor {
    /// Records the times that a program gives to a file. `split` returns the seconds and nanoseconds of one.
    pub(super) fn set_times<T: FromBytes + IntoBytes + Immutable + Copy>(
        &mut self,
        call: &Call,
        folder: RawFd,
        path: Ptr,
        times: Ptr<[T; 2]>,
        split: fn(T) -> (u64, u64),
    ) -> CallResult {
        self.note_touched(call, folder, path);
        for (seconds, nanoseconds) in times.read_optional()?.into_iter().flatten().map(split) {
            let time = (seconds as i64, nanoseconds as u32);
            self.file_status.chosen.insert(time);
        }
        Ok(Reply::Kernel)
    }

    /// Rewrites the status that the kernel has given a program.
    pub(crate) fn normalize_status(&mut self, call: &Call) -> Result<(), Errno> {
        match call.canonical {
            libc::SYS_fstat => Self::after_fstat.handle(self, call),
            libc::SYS_statx => Self::after_statx.handle(self, call),
            _ => Self::after_fstatat.handle(self, call),
        }
    }

    fn after_fstat(&mut self, call: &Call, file: RawFd, result: Ptr<Stat>) -> Result<(), Errno> {
        self.after_fstatat(call, file, call.pointer(0), result, 0)
    }

    fn after_fstatat(
        &mut self,
        call: &Call,
        folder: RawFd,
        path: Ptr,
        result: Ptr<Stat>,
        flags: i32,
    ) -> Result<(), Errno> {
        result.update(|stat| {
            let object = may_stand_in(stat.mode, stat.size)
                .then(|| self.object_named(call, folder, path, flags));
            let fields = Varying {
                mode: &mut stat.mode,
                owner: &mut stat.owner,
                device: &mut stat.device,
                inode: &mut stat.inode,
                times: &mut stat.times,
            };
            self.normalize(call, object.flatten(), fields);
        })
    }

    fn after_statx(
        &mut self,
        call: &Call,
        folder: RawFd,
        path: Ptr,
        flags: i32,
        _mask: u32,
        result: Ptr<Statx>,
    ) -> Result<(), Errno> {
        result.update(|stat| {
            let mut mode = stat.mode.into();
            let mut device = libc::makedev(stat.device_major, stat.device_minor);
            let object =
                may_stand_in(mode, stat.size).then(|| self.object_named(call, folder, path, flags));
            let fields = Varying {
                mode: &mut mode,
                owner: &mut stat.owner,
                device: &mut device,
                inode: &mut stat.inode,
                times: &mut stat.times,
            };
            self.normalize(call, object.flatten(), fields);

            (stat.mode, stat.device_minor) = (mode as u16, libc::minor(device));
            stat.mount = renumber(&mut self.file_status.mounts, stat.mount).into();
        })
    }

    /// Returns the simulated object at a path. Without a path, that is the object of `folder`.
    fn object_named(&self, call: &Call, folder: RawFd, path: Ptr, flags: i32) -> Option<ObjectId> {
        let path = path.read_string().unwrap_or_default();
        if path.is_empty() {
            return self.object_of(call, folder);
        }
        let follows = flags & libc::AT_SYMLINK_NOFOLLOW == 0;
        let path = str::from_utf8(&path).ok().filter(|_| follows)?;
        self.object_at(path, call.process)
    }

    fn normalize(&mut self, call: &Call, id: Option<ObjectId>, file: Varying<'_>) {
        // Every file seems to be the caller's. Which files really are depends on who has started the world.
        *file.owner = self.user_of(call.process);

        // A stand-in has the wrong type, and an inode that the whole machine counts.
        let object = id.and_then(|id| Some((id, self.kernel.find(id)?)));
        if let Some((id, object)) = object {
            (*file.mode, *file.inode) = match object.kind {
                Kind::Pipe(end) => (libc::S_IFIFO | 0o600, end.pipe.into()),
                Kind::Random => (libc::S_IFCHR | 0o666, 0),
                _ if object.socket.is_some() => (libc::S_IFSOCK | 0o777, id.into()),
                _ => (0o600, 0),
            };
        }

        let status = &mut self.file_status;
        let modified = status.modified.get(&(*file.device, *file.inode)).copied();
        let date = modified
            .filter(|_| object.is_none())
            .unwrap_or(self.kernel.clocks.beginning);
        for (index, time) in file.times.iter_mut().enumerate() {
            let real = (time.seconds as i64, time.nanoseconds as u32);
            let varies = index == 0 || object.is_some() || status.is_from_this_run(real);
            if varies && !status.chosen.contains(&real) {
                *time = Timespec::new(date);
            }
        }

        // Devices of major number 0 are numbered in the order in which the machine created them.
        if libc::major(*file.device) == 0 {
            let minor = renumber(&mut status.devices, libc::minor(*file.device).into());
            *file.device = libc::makedev(0, minor);
        }
    }
}
