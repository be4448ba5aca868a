//! What `stat` and `statfs` report. The kernel answers, and the supervisor replaces what differs between runs.
//!
//! For example, a program writes `data` and asks when the file was changed. The real answer is today, which another run
//! would not repeat. So the program gets the [virtual time](super::modified) of its write. Files that are older than the run keep
//! their times, and so do files whose times a program has set.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;

use super::{Call, Reply, field};
use crate::kernel::{BEGINNING, FileId, Kind, ObjectId, SECOND, Time};
use crate::memory;
use crate::supervisor::{After, Supervisor};

/// The offsets of fields in a `stat` or `statx`.
struct Layout {
    length: usize,
    mode: usize,
    /// The user, who is followed by the group.
    owner: usize,
    inode: usize,
    /// The time of the last access comes first.
    times: &'static [usize],
}

const STAT: Layout = Layout {
    length: 144,
    mode: 24,
    owner: 28,
    inode: 8,
    times: &[72, 88, 104],
};
const STATX: Layout = Layout {
    length: 152,
    mode: 28,
    owner: 20,
    inode: 32,
    times: &[64, 80, 96, 112],
};
const STAT_DEVICE: usize = 0;
const STATX_DEVICE: usize = 136;
const STATX_MOUNT: usize = 144;

/// What the supervisor needs to know to give files the same status in every run.
#[derive(Debug, Default)]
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

pub(super) fn stat(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::KernelThen(After::FileStatus))
}

pub(super) fn statfs(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::KernelThen(After::DiskSpace))
}

/// Lets a file that reserves much space grow by a hole. The world's files are in memory, which would otherwise be cleared
/// for them, and searched for data at the end.
pub(super) fn fallocate(_: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [descriptor, _, offset, length, ..] = call.arguments;
    let end = offset.saturating_add(length);
    let grows = || {
        let file = std::fs::metadata(format!("/proc/{}/fd/{}", call.thread, call.int(0)));
        file.is_ok_and(|file| file.is_file() && file.len() < end)
    };
    if call.int(1) != 0 || length < 1 << 20 || end > i64::MAX as u64 || !grows() {
        return Ok(Reply::Kernel);
    }
    Ok(Reply::Instead {
        number: libc::SYS_ftruncate as u64,
        arguments: [descriptor, end, 0, 0, 0, 0],
        then: After::Nothing,
    })
}

/// Handles `utime` and its relatives.
pub(super) fn set_times(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let (address, unit) = match call.number as i64 {
        libc::SYS_utime => (call.arguments[1], 0),
        libc::SYS_utimes => (call.arguments[1], 1000),
        libc::SYS_futimesat => (call.arguments[2], 1000),
        _ => (call.arguments[2], 1),
    };
    match call.number as i64 {
        libc::SYS_utime | libc::SYS_utimes => {
            world.note_touched(call, libc::AT_FDCWD, call.arguments[0])
        }
        _ => world.note_touched(call, call.int(0), call.arguments[1]),
    }
    if address != 0 {
        let size = if unit == 0 { 1 } else { 2 };
        for time in memory::read_words(call.thread, address, 2 * size)?.chunks(size) {
            let nanoseconds = time[size - 1].wrapping_mul(unit) as u32;
            world
                .file_status
                .chosen
                .insert((time[0] as i64, nanoseconds));
        }
    }
    Ok(Reply::Kernel)
}

/// Makes every file system of the machine report 64 GiB, of which 48 GiB are free. Simulated disks report their own.
pub(crate) fn settle_space(call: &Call) -> Result<(), Errno> {
    let mut words = memory::read_words(call.thread, call.arguments[1], 8)?;
    if words[0] as i64 != libc::FUSE_SUPER_MAGIC && words[2] != 0 {
        let [all, free] = [64 << 30, 48 << 30].map(|bytes: u64| bytes / words[1].max(1));
        words[2..7].copy_from_slice(&[all, free, free, 4 << 20, 3 << 20]);
    }
    // The file system's id.
    words[7] = 0;
    memory::write_words(call.thread, call.arguments[1], &words)
}

impl Supervisor {
    /// Returns the simulated object whose status a call asks for.
    fn object_asked_for(&self, call: &Call) -> Option<ObjectId> {
        let path = match call.number as i64 {
            libc::SYS_fstat => return self.object_of(call, call.arguments[0]),
            libc::SYS_stat => call.arguments[0],
            libc::SYS_lstat => return None,
            _ => call.arguments[1],
        };
        let path = memory::read_text(call.thread, path).unwrap_or_default();
        if path.is_empty() {
            return self.object_of(call, call.arguments[0]);
        }
        let flags = call.int(if call.number == libc::SYS_statx as u64 {
            2
        } else {
            3
        });
        let follows =
            call.number == libc::SYS_stat as u64 || flags & libc::AT_SYMLINK_NOFOLLOW == 0;
        self.object_at(
            str::from_utf8(&path).ok().filter(|_| follows)?,
            call.process,
        )
    }

    /// Rewrites the status that the kernel has given a program.
    pub(crate) fn settle_status(&mut self, call: &Call) -> Result<(), Errno> {
        let is_statx = call.number == libc::SYS_statx as u64;
        let (address, layout) = match call.number as i64 {
            libc::SYS_statx => (call.arguments[4], STATX),
            libc::SYS_newfstatat => (call.arguments[2], STAT),
            _ => (call.arguments[1], STAT),
        };
        let mut bytes = memory::read(call.thread, address, layout.length)?;
        let real = bytes.clone();
        let word = |at| field(&real, at).map(u64::from_ne_bytes);
        let mut set = |at: usize, value: &[u8]| bytes[at..at + value.len()].copy_from_slice(value);

        // Every file seems to be the caller's. Which files really are depends on who has started the world.
        let owner = self.user_of(call.process).map(u32::to_ne_bytes);
        set(layout.owner, &owner.concat());

        // A stand-in has the type of an `eventfd`, and an inode that the whole machine counts.
        let mode = u32::from(u16::from_ne_bytes(field(&real, layout.mode)?)) & libc::S_IFMT;
        let may_stand_in = matches!(mode, 0 | libc::S_IFIFO | libc::S_IFSOCK)
            || word(if is_statx { 40 } else { 48 })? == 0 && mode == libc::S_IFREG;
        let id = may_stand_in.then(|| self.object_asked_for(call)).flatten();
        let object = id.and_then(|id| Some((id, self.kernel.find(id)?)));
        if let Some((id, object)) = object {
            let (mode, inode) = match object.kind {
                Kind::Pipe(end) => (libc::S_IFIFO | 0o600, end.pipe),
                Kind::Random => (libc::S_IFCHR | 0o666, 0),
                _ if object.socket.is_some() => (libc::S_IFSOCK | 0o777, id),
                _ => (0o600, 0),
            };
            set(layout.mode, &(mode as u16).to_ne_bytes());
            set(layout.inode, &u64::from(inode).to_ne_bytes());
        }

        let status = &mut self.file_status;
        let device = if is_statx {
            let device = word(STATX_DEVICE)?;
            libc::makedev(device as u32, (device >> 32) as u32)
        } else {
            word(STAT_DEVICE)?
        };
        let modified = status.modified.get(&(device, word(layout.inode)?)).copied();
        for (index, at) in layout.times.iter().enumerate() {
            let time = (word(*at)? as i64, word(at + 8)? as u32);
            let varies = index == 0 || object.is_some() || status.is_from_this_run(time);
            if varies && !status.chosen.contains(&time) {
                let date = modified.filter(|_| object.is_none()).unwrap_or(BEGINNING);
                set(*at, &(date / SECOND).to_ne_bytes());
                set(at + 8, &((date % SECOND) as u32).to_ne_bytes());
            }
        }

        // Devices of major number 0 and mounts are numbered in the order in which the machine created them.
        if is_statx {
            let device = word(STATX_DEVICE)?;
            if device as u32 == 0 {
                set(
                    STATX_DEVICE + 4,
                    &renumber(&mut status.devices, device >> 32).to_ne_bytes(),
                );
            }
            set(
                STATX_MOUNT,
                &u64::from(renumber(&mut status.mounts, word(STATX_MOUNT)?)).to_ne_bytes(),
            );
        } else if libc::major(word(STAT_DEVICE)?) == 0 {
            let minor = renumber(&mut status.devices, libc::minor(word(STAT_DEVICE)?).into());
            set(STAT_DEVICE, &libc::makedev(0, minor).to_ne_bytes());
        }
        memory::write(call.thread, address, &bytes)
    }
}
