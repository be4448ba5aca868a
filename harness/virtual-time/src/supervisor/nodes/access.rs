//! Finds out which file a call changes or syncs, and how.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Read};
use std::ops::Range;
use std::os::fd::RawFd;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::libc;

use crate::FOLDER;
use crate::arch::{SYS_RENAMEAT, page_size};
use crate::calls::{Buffers, Call, aio, resolve_path};
use crate::nodes::SyncScope;
use crate::supervisor::Supervisor;

/// The flags with which a single write asks for a sync.
pub(crate) const DURABLE: i32 = libc::RWF_DSYNC | libc::RWF_SYNC;

/// A change or a sync of a file.
#[derive(Debug)]
pub(super) struct Access {
    /// The path of the file, without links. It may have been removed.
    pub(super) name: PathBuf,
    /// A path that leads to the file.
    pub(super) file: PathBuf,
    pub(super) action: Action,
}

#[derive(Debug)]
pub(crate) enum Action {
    /// Without an offset, it writes at the position of the descriptor.
    Write {
        descriptor: i32,
        offset: Option<u64>,
        count: u64,
        /// The `RWF_` flags of the call itself.
        flags: i32,
    },
    Resize(u64),
    Allocate {
        end: u64,
        grows: bool,
    },
    Names {
        verb: &'static str,
        /// The old name, for a rename.
        from: Option<PathBuf>,
        removes: bool,
    },
    /// Sets an extended attribute to `count` bytes, or removes it.
    Attribute {
        name: OsString,
        count: u64,
    },
    Map,
    Sync,
    SyncData,
    SyncRange(Range<u64>),
    /// Syncs the disk that has the file.
    SyncDisk,
    /// Syncs all disks of the caller's machine.
    SyncMachine,
}

impl Access {
    /// Returns what it covers, if it is a sync.
    pub(super) fn scope(&self) -> Option<SyncScope<'_>> {
        let file = &self.file;
        match self.action {
            Action::Sync => Some(SyncScope::File(file)),
            Action::SyncRange(Range { start, end }) => Some(SyncScope::Range { file, start, end }),
            Action::SyncData => Some(SyncScope::Data(file)),
            Action::SyncDisk | Action::SyncMachine => Some(SyncScope::All),
            _ => None,
        }
    }
}

/// Returns the path in an argument, with the links in its folder resolved.
pub(super) fn named(call: &Call, folder: u64, path: u64) -> Option<PathBuf> {
    let text = call.pointer(path).read_string().ok()?;
    let path = resolve_path(call, folder as RawFd, &text);
    Some(
        fs::canonicalize(path.parent()?)
            .ok()?
            .join(path.file_name()?),
    )
}

/// Returns the file that the path in an argument leads to.
fn followed(call: &Call, path: u64) -> Option<PathBuf> {
    let text = call.pointer(path).read_string().ok()?;
    fs::canonicalize(resolve_path(call, libc::AT_FDCWD, &text)).ok()
}

/// Returns the file of a line of `/proc/PID/maps` and its bytes at some addresses, if they are in a shared mapping.
fn mapped_part<'a>(line: &'a [u8], addresses: &Range<u64>) -> Option<(&'a [u8], Range<u64>)> {
    let (head, path) = line.split_at(line.iter().position(|byte| *byte == b'/')?);
    let mut fields = str::from_utf8(head).ok()?.split(' ');
    let (start, end) = fields.next()?.split_once('-')?;
    let is_shared = fields.next()?.ends_with('s');
    let number = |text| u64::from_str_radix(text, 16).ok();
    let (start, end, offset) = (number(start)?, number(end)?, number(fields.next()?)?);

    let (from, to) = (addresses.start.max(start), addresses.end.min(end));
    (is_shared && from < to).then(|| (path, from - start + offset..to - start + offset))
}

/// Returns the whole pages that an `msync` covers. If it spans the mappings of several files, that is everything.
fn synced_memory(call: &Call, address: u64, length: u64) -> Option<(PathBuf, Action)> {
    let length = length.checked_next_multiple_of(page_size())?;
    let maps = fs::read(format!("/proc/{}/maps", call.thread)).ok()?;
    let lines = maps.split(|byte| *byte == b'\n');
    let mut parts =
        lines.filter_map(|line| mapped_part(line, &(address..address.saturating_add(length))));

    let (path, first) = parts.next()?;
    let range = parts.try_fold(first, |all, (other, part)| {
        (other == path).then(|| all.start.min(part.start)..all.end.max(part.end))
    });
    Some((
        OsStr::from_bytes(path).into(),
        range.map_or(Action::SyncMachine, Action::SyncRange),
    ))
}

/// Returns what a call does to an extended attribute. Only those of users hold data; the others are like modes.
fn attribute(call: &Call) -> Option<Action> {
    let name = call.pointer(call.arguments[1]).read_string().ok()?;
    let count = match (call.canonical, call.arguments) {
        (libc::SYS_setxattr | libc::SYS_lsetxattr | libc::SYS_fsetxattr, [.., count, _, _]) => {
            count
        }
        _ => 0,
    };
    name.starts_with(b"user.").then(|| Action::Attribute {
        name: OsString::from_vec(name),
        count,
    })
}

/// Returns the descriptor that a call changes or syncs, and what it does.
fn on_descriptor(call: &Call) -> Option<(i32, Action)> {
    let write = |descriptor, offset, count, flags| {
        let action = Action::Write {
            descriptor,
            offset,
            count,
            flags,
        };
        (descriptor, action)
    };
    let vectored = || Some(Buffers::written_by(call)?.length() as u64);
    let file = call.descriptor();

    Some(match (call.canonical, call.arguments) {
        (libc::SYS_write, [_, _, count, ..]) => write(file, None, count, 0),
        (libc::SYS_writev, _) => write(file, None, vectored()?, 0),
        (libc::SYS_pwrite64, [_, _, count, offset, ..]) => write(file, Some(offset), count, 0),
        (libc::SYS_pwritev, [_, _, _, offset, ..]) => write(file, Some(offset), vectored()?, 0),
        (libc::SYS_pwritev2, [_, _, _, offset, _, flags]) => {
            let offset = Some(offset).filter(|offset| *offset != u64::MAX);
            write(file, offset, vectored()?, flags as i32)
        }
        (libc::SYS_sendfile, [_, _, _, count, ..]) => write(file, None, count, 0),
        (libc::SYS_splice | libc::SYS_copy_file_range, [_, _, output, offset, count, _]) => {
            let offset = call.pointer(offset).read_optional().ok().flatten();
            write(output as RawFd, offset, count, 0)
        }
        (libc::SYS_ftruncate, [_, length, ..]) => (file, Action::Resize(length)),
        (libc::SYS_fallocate, [_, mode, offset, length, ..]) => {
            let (end, grows) = (offset.saturating_add(length), mode as i32 == 0);
            match mode as i32 {
                0 | libc::FALLOC_FL_KEEP_SIZE => (file, Action::Allocate { end, grows }),
                _ => write(file, Some(offset), length, 0),
            }
        }
        (libc::SYS_fsync, _) => (file, Action::Sync),
        (libc::SYS_fdatasync, _) => (file, Action::SyncData),
        (libc::SYS_syncfs, _) => (file, Action::SyncDisk),
        (libc::SYS_fsetxattr | libc::SYS_fremovexattr, _) => (file, attribute(call)?),
        (libc::SYS_mmap, [.., flags, file, _])
            if flags as i32 & (libc::MAP_SHARED | libc::MAP_ANONYMOUS) == libc::MAP_SHARED =>
        {
            // The protection does not matter, because `mprotect` can change it unseen.
            let (flags, _) = status_of(call.thread, file as RawFd).ok()?;
            (flags & libc::O_ACCMODE == libc::O_RDWR).then_some((file as RawFd, Action::Map))?
        }
        (libc::SYS_io_submit, [_, count, list, ..]) => {
            aio::last_change(call, call.pointer(list), count)?
        }
        _ => return None,
    })
}

/// Returns the path that a call changes or syncs, and what it does.
fn on_path(call: &Call) -> Option<(PathBuf, Action)> {
    let at = |folder, path| named(call, folder, path);
    let names = |verb, from, removes| Action::Names {
        verb,
        from,
        removes,
    };

    Some(match (call.canonical, call.arguments) {
        (libc::SYS_openat, [folder, path, flags, ..])
            if flags as i32 & (libc::O_CREAT | libc::O_TRUNC) != 0 =>
        {
            let path = at(folder, path)?;
            match fs::canonicalize(&path) {
                Ok(path) if flags as i32 & libc::O_TRUNC != 0 => (path, Action::Resize(0)),
                Ok(_) => return None,
                Err(_) => (path, names("creating", None, false)),
            }
        }
        (libc::SYS_truncate, [path, length, ..]) => (followed(call, path)?, Action::Resize(length)),
        (libc::SYS_setxattr | libc::SYS_removexattr, [path, ..]) => {
            (followed(call, path)?, attribute(call)?)
        }
        // A link cannot have such an attribute.
        (libc::SYS_lsetxattr | libc::SYS_lremovexattr, [path, ..]) => {
            if at(libc::AT_FDCWD as u64, path).is_some_and(|it| it.is_symlink()) {
                return None;
            }
            (followed(call, path)?, attribute(call)?)
        }
        (libc::SYS_mkdirat, [folder, path, ..]) => {
            (at(folder, path)?, names("creating", None, false))
        }
        (libc::SYS_linkat, [_, _, folder, path, ..])
        | (libc::SYS_symlinkat, [_, folder, path, ..]) => {
            (at(folder, path)?, names("linking", None, false))
        }
        (libc::SYS_unlinkat, [folder, path, ..]) => {
            (at(folder, path)?, names("removing", None, true))
        }
        (SYS_RENAMEAT | libc::SYS_renameat2, [old_folder, old_path, folder, path, ..]) => (
            at(folder, path)?,
            names("renaming to", at(old_folder, old_path), true),
        ),
        (libc::SYS_msync, [address, length, flags, ..]) if flags as i32 & libc::MS_SYNC != 0 => {
            synced_memory(call, address, length)?
        }
        _ => return None,
    })
}

impl Supervisor {
    /// Returns what a call does to a file, if anything. Of several asynchronous requests, that is the last.
    pub(super) fn access_of(&self, call: &Call) -> Option<Access> {
        if self.nodes.nodes.is_empty() && self.containers.is_empty() {
            return None;
        }
        if let Some((descriptor, action)) = on_descriptor(call) {
            let access = self.access_through(call, descriptor, action)?;
            if !self.syncs_around_disks(call, &access) {
                return Some(access);
            }
        } else if call.canonical != libc::SYS_sync {
            let (name, action) = on_path(call)?;
            return Some(self.behind_mounts(name.clone(), name, action));
        }

        let folder = self.folder_of(self.host_of(call)).unwrap_or(FOLDER.into());
        Some(Access {
            name: folder.clone(),
            file: folder,
            action: Action::SyncMachine,
        })
    }

    /// Returns whether an access is a `syncfs` of a file that is on no disk, but has the same device as the nodes' folders.
    /// A program may conclude from that that they are one file system.
    fn syncs_around_disks(&self, call: &Call, access: &Access) -> bool {
        let device = |path: &Path| fs::metadata(path).map(|it| it.dev()).ok();
        matches!(access.action, Action::SyncDisk)
            && self.root_of(call).is_none()
            && self.place_of(call, access).is_none()
            && device(&access.file) == device(Path::new(FOLDER))
    }

    /// Returns the access to the file of a descriptor, unless that is a socket or another object.
    pub(super) fn access_through(
        &self,
        call: &Call,
        descriptor: i32,
        action: Action,
    ) -> Option<Access> {
        if self.object_of(call, descriptor).is_some() {
            return None;
        }
        let file = PathBuf::from(format!("/proc/{}/fd/{descriptor}", call.thread));
        Some(self.behind_mounts(self.open_paths.get(call, descriptor)?, file, action))
    }

    /// Replaces the paths of a call in a container by those at which its changes are stored.
    fn behind_mounts(&self, name: PathBuf, file: PathBuf, mut action: Action) -> Access {
        let is_name = matches!(action, Action::Names { .. });
        let Some(upper) = self.containers.upper(&name, is_name) else {
            return Access { name, file, action };
        };
        if let Action::Names { from, .. } = &mut action {
            let _ = from.as_ref().map(|from| self.containers.detach(from));
            *from = from
                .take()
                .and_then(|from| self.containers.upper(&from, true));
        }

        // Only its descriptor leads to a file that was removed.
        let is_there = is_name || upper.exists();
        let file = if is_there { upper.clone() } else { file };
        Access {
            name: upper,
            file,
            action,
        }
    }
}

/// Returns the flags and the position of an open file.
pub(super) fn status_of(thread: i32, descriptor: i32) -> io::Result<(i32, u64)> {
    // Unlike `pidfd_getfd`, this is allowed in containers. The text begins with `pos:\t512\nflags:\t0100002\n`.
    let mut head = [0; 64];
    let length = File::open(format!("/proc/{thread}/fdinfo/{descriptor}"))?.read(&mut head)?;
    let text = String::from_utf8_lossy(&head[..length]);
    let field = |name: &str, radix| {
        let value = text.lines().find_map(|line| line.strip_prefix(name))?;
        u64::from_str_radix(value.trim(), radix).ok()
    };
    let (flags, position) = field("flags:", 8)
        .zip(field("pos:", 10))
        .ok_or(io::ErrorKind::InvalidData)?;
    Ok((flags as i32, position))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_become_offsets_in_a_shared_file() {
        let shared = b"7000-a000 rw-s 00020000 00:2b 17     /my data/db";
        let part = |line, addresses| mapped_part(line, &addresses);
        assert_eq!(
            part(shared, 0x8000..0xf000),
            Some((&b"/my data/db"[..], 0x21000..0x23000))
        );
        assert_eq!(part(shared, 0xa000..0xb000), None);
        assert_eq!(
            part(b"7000-a000 rw-p 00000000 00:2b 17 /db", 0x7000..0x8000),
            None
        );
    }
}
