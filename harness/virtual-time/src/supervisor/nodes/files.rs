//! Finds out what a call does to the folder of a node, and tells the node's disk.
//!
//! Writes that the supervisor does not see are durable at once, which a real disk may do too. Syncs must never be missed.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Seek;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;

use super::points::Point;
use super::{MICROSECOND, NodeState, errno};
use crate::calls::{Buffers, Call, seen_by};
use crate::journal::Kind;
use crate::kernel::Time;
use crate::nodes::DiskCall;
use crate::supervisor::{Supervisor, memory, system};

const SECTOR: u64 = 512;

/// `RWF_DSYNC` and `RWF_SYNC`.
const DURABLE: u64 = 0x6;

/// A call about the folder of a node.
#[derive(Debug)]
pub(super) struct FileCall {
    /// The index of the node.
    pub(super) node: usize,
    /// The path of the file, without links. It may have been removed.
    name: PathBuf,
    /// A path that leads to the file.
    file: PathBuf,
    action: Action,
}

#[derive(Debug)]
enum Action {
    /// Without an offset, it writes at the position of the descriptor.
    Write {
        descriptor: i32,
        offset: Option<u64>,
        count: u64,
        /// True if the call itself asks for a sync.
        syncs: bool,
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
    Map,
    Sync,
    SyncAll,
}

impl FileCall {
    /// Returns the point of the call, if it is one at which faults are aimed.
    pub(super) fn point(&self, state: &NodeState) -> Option<Point> {
        let verb = match self.action {
            Action::Write { .. } => "writing",
            Action::Resize(_) | Action::Allocate { .. } => "resizing",
            Action::Names { verb, .. } => verb,
            Action::Map => return None,
            Action::Sync | Action::SyncAll => "syncing",
        };
        let name = self.name.strip_prefix(&state.node.folder).ok()?;
        Some(Point::of_file(verb, name, self.is_sync() && state.can_tear))
    }

    fn is_sync(&self) -> bool {
        matches!(self.action, Action::Sync | Action::SyncAll)
    }

    /// Returns the file that a sync is for, or `None` if it is for all.
    fn synced(&self) -> Option<&Path> {
        (!matches!(self.action, Action::SyncAll)).then_some(&self.file)
    }
}

/// Returns the path in an argument, with the links in its folder resolved.
fn named(call: &Call, folder: i32, argument: usize) -> Option<PathBuf> {
    let text = memory::read_text(call.thread, call.arguments[argument]).ok()?;
    let path = seen_by(call, folder, &text);
    Some(
        fs::canonicalize(path.parent()?)
            .ok()?
            .join(path.file_name()?),
    )
}

/// Returns the file that is mapped at an address.
fn mapped_at(thread: i32, address: u64) -> Option<PathBuf> {
    let maps = fs::read(format!("/proc/{thread}/maps")).ok()?;
    maps.split(|byte| *byte == b'\n').find_map(|line| {
        let range = line.split(|byte| *byte == b' ').next()?;
        let (start, end) = str::from_utf8(range).ok()?.split_once('-')?;
        let [start, end] = [start, end].map(|text| u64::from_str_radix(text, 16).ok());
        let path = &line[line.iter().position(|byte| *byte == b'/')?..];
        (start?..end?)
            .contains(&address)
            .then(|| OsStr::from_bytes(path).into())
    })
}

/// Returns the descriptor that a call changes or syncs, and what it does.
fn on_descriptor(call: &Call) -> Option<(i32, Action)> {
    let [_, second, third, fourth, fifth, sixth] = call.arguments;
    let write = |descriptor, offset, count, syncs| {
        let action = Action::Write {
            descriptor,
            offset,
            count,
            syncs,
        };
        (descriptor, action)
    };
    let listed = || Some(Buffers::listed(call, second, third).ok()?.length() as u64);
    let pointed = || {
        memory::read_u64(call.thread, fourth)
            .ok()
            .filter(|_| fourth != 0)
    };
    let first = call.int(0);

    Some(match call.number as i64 {
        libc::SYS_write => write(first, None, third, false),
        libc::SYS_writev => write(first, None, listed()?, false),
        libc::SYS_pwrite64 => write(first, Some(fourth), third, false),
        libc::SYS_pwritev => write(first, Some(fourth), listed()?, false),
        libc::SYS_pwritev2 => {
            let offset = Some(fourth).filter(|offset| *offset != u64::MAX);
            write(first, offset, listed()?, sixth & DURABLE != 0)
        }
        libc::SYS_sendfile => write(first, None, fourth, false),
        libc::SYS_splice | libc::SYS_copy_file_range => write(call.int(2), pointed(), fifth, false),
        libc::SYS_ftruncate => (first, Action::Resize(second)),
        libc::SYS_fallocate if call.int(1) & !libc::FALLOC_FL_KEEP_SIZE != 0 => {
            write(first, Some(third), fourth, false)
        }
        libc::SYS_fallocate => {
            let (end, grows) = (third.saturating_add(fourth), call.int(1) == 0);
            (first, Action::Allocate { end, grows })
        }
        libc::SYS_fsync | libc::SYS_fdatasync => (first, Action::Sync),
        libc::SYS_mmap
            if call.int(2) & libc::PROT_WRITE != 0
                && call.int(3) & (libc::MAP_SHARED | libc::MAP_ANONYMOUS) == libc::MAP_SHARED =>
        {
            (call.int(4), Action::Map)
        }
        _ => return None,
    })
}

/// Returns the path that a call changes or syncs, and what it does.
fn on_path(call: &Call) -> Option<(PathBuf, Action)> {
    let here = |argument| named(call, libc::AT_FDCWD, argument);
    let at = |argument: usize| named(call, call.int(argument - 1), argument);
    let names = |verb, from, removes| Action::Names {
        verb,
        from,
        removes,
    };
    let open = |flags: i32, path: &dyn Fn() -> Option<PathBuf>| {
        let path = (flags & (libc::O_CREAT | libc::O_TRUNC) != 0).then(path)??;
        match fs::canonicalize(&path) {
            Ok(path) => (flags & libc::O_TRUNC != 0).then_some((path, Action::Resize(0))),
            Err(_) => Some((path, names("creating", None, false))),
        }
    };

    Some(match call.number as i64 {
        libc::SYS_open => open(call.int(1), &|| here(0))?,
        libc::SYS_openat => open(call.int(2), &|| at(1))?,
        libc::SYS_creat => open(libc::O_CREAT | libc::O_TRUNC, &|| here(0))?,
        libc::SYS_truncate => (
            fs::canonicalize(here(0)?).ok()?,
            Action::Resize(call.arguments[1]),
        ),
        libc::SYS_mkdir => (here(0)?, names("creating", None, false)),
        libc::SYS_mkdirat => (at(1)?, names("creating", None, false)),
        libc::SYS_link | libc::SYS_symlink => (here(1)?, names("linking", None, false)),
        libc::SYS_linkat => (at(3)?, names("linking", None, false)),
        libc::SYS_symlinkat => (at(2)?, names("linking", None, false)),
        libc::SYS_unlink | libc::SYS_rmdir => (here(0)?, names("removing", None, true)),
        libc::SYS_unlinkat => (at(1)?, names("removing", None, true)),
        libc::SYS_rename => (here(1)?, names("renaming to", here(0), true)),
        libc::SYS_renameat | libc::SYS_renameat2 => (at(3)?, names("renaming to", at(1), true)),
        libc::SYS_msync if call.int(2) & libc::MS_SYNC != 0 => {
            (mapped_at(call.thread, call.arguments[0])?, Action::Sync)
        }
        _ => return None,
    })
}

impl Supervisor {
    /// Returns what a call does to the folder of a node, if anything.
    pub(super) fn file_call(&self, call: &Call) -> Option<FileCall> {
        if self.nodes.nodes.is_empty() {
            return None;
        }

        // Asynchronous requests are complete when they are submitted, and any of them may be a sync.
        if [libc::SYS_sync, libc::SYS_syncfs, libc::SYS_io_submit].contains(&(call.number as i64)) {
            let node = self
                .nodes
                .index_of(self.processes.get(&call.process)?.host)?;
            let folder = &self.nodes.nodes[node].node.folder;
            let (name, file, action) = (folder.clone(), folder.clone(), Action::SyncAll);
            return Some(FileCall {
                node,
                name,
                file,
                action,
            });
        }

        let (name, file, action) = match on_descriptor(call) {
            Some((descriptor, _)) if self.object_of(call, descriptor as u64).is_some() => {
                return None;
            }
            Some((descriptor, action)) => {
                let file = PathBuf::from(format!("/proc/{}/fd/{descriptor}", call.thread));
                (fs::read_link(&file).ok()?, file, action)
            }
            None => on_path(call).map(|(path, action)| (path.clone(), path, action))?,
        };
        let (name, file, action) = self.behind_mounts(name, file, action);
        let mut nodes = self.nodes.nodes.iter();
        let node = nodes.position(|state| name.starts_with(&state.node.folder))?;
        Some(FileCall {
            node,
            name,
            file,
            action,
        })
    }

    /// Adds a call that is made now to the journal.
    pub(super) fn journal_disk(&mut self, call: &Call, file_call: &FileCall) {
        if !self.kernel.journal.is_on {
            return;
        }

        let folder = &self.nodes.nodes[file_call.node].node.folder;
        let name = |path: &Path| {
            let path = path.strip_prefix(folder).unwrap_or(path);
            path.as_os_str().as_bytes().to_vec()
        };
        let mut bytes = name(&file_call.name);
        let (kind, length) = match &file_call.action {
            Action::Write { count, .. } => (Kind::Write, *count),
            Action::Resize(end) | Action::Allocate { end, .. } => (Kind::Resize, *end),
            Action::Sync | Action::SyncAll => (Kind::Sync, 0),
            Action::Names {
                from: Some(from), ..
            } => {
                bytes = [name(from), bytes].join(&0);
                (Kind::Rename, 0)
            }
            Action::Names { removes: true, .. } => (Kind::Remove, 0),
            Action::Names { .. } => (Kind::Create, 0),
            Action::Map => return,
        };
        self.journal(call.process, kind, length, &bytes);
    }

    /// Replaces the paths of a call in a container by those at which its changes are stored.
    fn behind_mounts(
        &self,
        name: PathBuf,
        file: PathBuf,
        mut action: Action,
    ) -> (PathBuf, PathBuf, Action) {
        let is_name = matches!(action, Action::Names { .. });
        let Some(upper) = self.containers.upper(&name, is_name) else {
            return (name, file, action);
        };
        if let Action::Names { from, .. } = &mut action {
            *from = from
                .take()
                .and_then(|from| self.containers.upper(&from, true));
        }

        // Only its descriptor leads to a file that was removed.
        let is_there = is_name || upper.exists();
        (upper.clone(), if is_there { upper } else { file }, action)
    }

    /// Returns how long a call takes. A sync with nothing to write takes no time.
    pub(super) fn duration_of(&self, call: &FileCall) -> Time {
        let (timing, state) = (self.nodes.timing, &self.nodes.nodes[call.node]);
        let mean_us = match call.action {
            Action::Write { .. } => timing.write_us,
            Action::Sync | Action::SyncAll if state.synced < state.changes => timing.sync_us,
            _ => 0,
        };
        let mean = mean_us * MICROSECOND;
        mean / 2
            + self
                .nodes
                .draws
                .below(mean, state.node.host.into(), state.changes)
    }

    /// Returns the last change that a call covers if it is a sync, as counted by the disk and by the node.
    pub(super) fn begin_sync(&mut self, call: &FileCall) -> (u64, u64) {
        let state = &mut self.nodes.nodes[call.node];
        let disk = state.disk.as_mut().filter(|_| call.is_sync());
        (
            disk.map_or(0, |disk| disk.begin_sync(call.synced())),
            state.changes,
        )
    }

    /// Tells a disk of a call that is made now. After an error, the call fails.
    pub(super) fn tell_disk(
        &mut self,
        call: &Call,
        file_call: &FileCall,
        covers: (u64, u64),
    ) -> Result<(), Errno> {
        let state = &mut self.nodes.nodes[file_call.node];
        if file_call.is_sync() {
            (state.synced, state.can_tear) = (state.synced.max(covers.1), false);
        } else {
            state.changes += 1;
        }
        let Some(disk) = &mut state.disk else {
            return Ok(());
        };

        let file = &*file_call.file;
        let length = || fs::metadata(file).map_or(0, |metadata| metadata.len());
        let told = match file_call.action {
            Action::Write {
                descriptor,
                offset,
                count,
                syncs,
            } => {
                let Some((flags, position)) = status_of(call.process, descriptor) else {
                    return Ok(());
                };
                let appends =
                    flags & libc::O_APPEND != 0 && call.number != libc::SYS_fallocate as u64;
                let offset = if appends {
                    length()
                } else {
                    offset.unwrap_or(position)
                };
                state.can_tear |= count > SECTOR - offset % SECTOR;

                disk.before(DiskCall::Write {
                    file,
                    offset,
                    count,
                })
                .map_err(errno)?;
                if !syncs && flags & libc::O_DSYNC == 0 {
                    return Ok(());
                }
                let last = disk.begin_sync(Some(file));
                disk.end_sync(Some(file), last)
            }
            Action::Resize(length) => disk.before(DiskCall::Resize { file, length }),
            Action::Allocate { end, grows: true } if end > length() => {
                disk.before(DiskCall::Resize { file, length: end })
            }
            Action::Allocate { end, .. } => disk.before(DiskCall::Reserve { file, end }),
            Action::Names {
                ref from, removes, ..
            } => {
                let from = from
                    .iter()
                    .filter(|from| from.starts_with(&state.node.folder));
                let paths: Vec<PathBuf> = from.chain([&file_call.name]).cloned().collect();
                disk.before(DiskCall::Names {
                    paths: &paths,
                    removes,
                })
            }
            Action::Map => disk.before(DiskCall::Map { file }),
            Action::Sync | Action::SyncAll => disk.end_sync(file_call.synced(), covers.0),
        };
        told.map_err(errno)
    }
}

/// Returns the flags and the position of an open file.
fn status_of(process: i32, descriptor: i32) -> Option<(i32, u64)> {
    let mut file = File::from(system::copy_descriptor(process, descriptor).ok()?);
    Some((
        fcntl(&file, FcntlArg::F_GETFL).ok()?,
        file.stream_position().ok()?,
    ))
}
