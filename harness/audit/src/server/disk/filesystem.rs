//! Serves the files of a disk to Linux through FUSE. Each request is carried out in the folder underneath.
//!
//! Names are durable at once, as on a disk that was mounted with `dirsync`. Content and length are durable once the
//! file was synced.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use fuser::{
    BsdFileFlags, FileAttr, FileHandle, Filesystem, FopenFlags, Generation, INodeNo, LockOwner,
    OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry,
    ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, Request, TimeOrNow, WriteFlags,
};
use rustix::fs::{CWD, FileType as Kind, Mode, RawMode, renameat_with};
use rustix::io::Errno;

use super::orders::ORDER;
use super::unsynced::{WrittenBy, read};
use super::volume::{Volume, set_mode};

/// The kernel must ask again each time, because a power failure changes files without its knowledge.
const TTL: Duration = Duration::ZERO;

/// What every disk reports about itself, so that servers behave the same everywhere: 64 GiB in blocks, the number of
/// files, and the longest name.
const BLOCK: u32 = 4096;
const BLOCKS: u64 = (64 << 30) / BLOCK as u64;
const FILES: u64 = 1 << 24;
const NAME_MAX: u32 = 255;

/// Answers a request with its result or its error.
macro_rules! answer {
    ($reply:ident, $result:expr, $good:pat => $answer:expr) => {
        match $result {
            Ok($good) => $answer,
            Err(error) => $reply.error(io::Error::from(error).into()),
        }
    };
}

impl Volume {
    /// Answers with the file at a path, after `make` has created it if necessary.
    fn answer_with(
        &self,
        folder: INodeNo,
        name: &OsStr,
        reply: ReplyEntry,
        make: impl FnOnce(&Path) -> io::Result<()>,
    ) {
        let found = self.child(folder, name).and_then(|path| {
            make(&path)?;
            let metadata = fs::symlink_metadata(path)?;
            let mut state = self.state();
            let ino = state.number(metadata.ino());
            state.places.insert(ino, (folder, name.to_owned()));
            Ok(FileAttr {
                ino,
                ..FileAttr::try_from(&metadata)?
            })
        });
        answer!(reply, found, file => reply.entry(&TTL, &file, Generation(0)));
    }

    /// Removes a file from its path. Programs that have it open can still use it.
    fn remove(
        &self,
        folder: INodeNo,
        name: &OsStr,
        reply: ReplyEmpty,
        remove: fn(PathBuf) -> io::Result<()>,
    ) {
        let removed = self.child(folder, name).and_then(|path| {
            let file = fs::symlink_metadata(&path)?;
            remove(path)?;
            self.state().lost_name(&file, folder, name);
            Ok(())
        });
        answer!(reply, removed, () => reply.ok());
    }
}

// There is no `create`: to create a file, the kernel calls `mknod` and then opens the file.
impl Filesystem for Volume {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.answer_with(parent, name, reply, |_| Ok(()));
    }

    fn forget(&self, _: &Request, ino: INodeNo, _: u64) {
        self.state().gone.remove(&ino);
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        answer!(reply, self.attributes(ino), file => reply.attr(&TTL, &file));
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        mode: Option<u32>,
        uid: Option<u32>,
        gid: Option<u32>,
        size: Option<u64>,
        atime: Option<TimeOrNow>,
        mtime: Option<TimeOrNow>,
        _: Option<SystemTime>,
        _: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let set = || {
            if let Some(length) = size {
                let file = self.file(ino)?;
                self.state().set_length(ino, &file, length)?;
            }
            if let Some(mode) = mode {
                self.set_mode(ino, mode)?;
            }
            if uid.is_some() || gid.is_some() {
                self.set_owner(ino, uid, gid)?;
            }
            if atime.is_some() || mtime.is_some() {
                self.set_times(ino, [atime, mtime])?;
            }
            self.attributes(ino)
        };
        answer!(reply, set(), file => reply.attr(&TTL, &file));
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        let target = self.path(ino).and_then(fs::read_link);
        answer!(reply, target, target => reply.data(target.as_os_str().as_encoded_bytes()));
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _umask: u32,
        _rdev: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        self.answer_with(parent, name, reply, |path| {
            let kind = Kind::from_raw_mode(mode as RawMode);
            rustix::fs::mknodat(CWD, path, kind, Mode::from_raw_mode(mode as RawMode), 0)?;
            set_mode(path, mode)
        });
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _umask: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        self.answer_with(parent, name, reply, |path| {
            fs::create_dir(path)?;
            set_mode(path, mode)
        });
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.remove(parent, name, reply, fs::remove_file);
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.remove(parent, name, reply, fs::remove_dir);
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        _: Owner,
        reply: ReplyEntry,
    ) {
        self.answer_with(parent, name, reply, |path| symlink(target, path));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        newparent: INodeNo,
        newname: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let rename = || -> io::Result<()> {
            let (from, to) = (self.child(parent, name)?, self.child(newparent, newname)?);
            let moved = fs::symlink_metadata(&from)?.ino();
            let there = fs::symlink_metadata(&to).ok();
            let flags = rustix::fs::RenameFlags::from_bits_retain(flags.bits());
            renameat_with(CWD, from, CWD, to, flags)?;

            let mut state = self.state();
            // If both names belong to the same file, both remain.
            if let Some(other) = there.filter(|other| other.ino() != moved) {
                if flags.contains(rustix::fs::RenameFlags::EXCHANGE) {
                    let other = state.number(other.ino());
                    state.places.insert(other, (parent, name.to_owned()));
                } else {
                    state.lost_name(&other, newparent, newname);
                }
            }
            let (moved, place) = (state.number(moved), (newparent, newname.to_owned()));
            state.places.insert(moved, place);
            Ok(())
        };
        answer!(reply, rename(), () => reply.ok());
    }

    fn link(
        &self,
        _: &Request,
        ino: INodeNo,
        newparent: INodeNo,
        newname: &OsStr,
        reply: ReplyEntry,
    ) {
        self.answer_with(newparent, newname, reply, |path| {
            fs::hard_link(self.path(ino)?, path)
        });
    }

    fn open(&self, _: &Request, ino: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        answer!(reply, self.file(ino), file => {
            self.state().hold(ino, file);
            reply.opened(FileHandle(0), FopenFlags::empty());
        });
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let file = self.file(ino);
        let data = file.and_then(|file| read(&file, offset, size as usize));
        answer!(reply, data, data => reply.data(&data));
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        flags: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let file = self.file(ino);
        let by = if flags.contains(WriteFlags::FUSE_WRITE_CACHE) {
            WrittenBy::Memory
        } else {
            WrittenBy::Call
        };
        let written = file.and_then(|file| self.state().change(ino, &file, offset, data, by));
        answer!(reply, written, () => reply.written(data.len() as u32));
    }

    fn release(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.state().release(ino);
        reply.ok();
    }

    fn fsync(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        let (volume, state) = (self.clone(), self.state());
        let (made, delay) = (state.unsynced.made, state.delay);
        drop(state);
        let sync = move || {
            std::thread::sleep(delay);
            volume.state().unsynced.sync(ino.0, made);
            reply.ok();
        };
        if delay.is_zero() {
            sync()
        } else {
            // Other requests need not wait for this one.
            drop(std::thread::spawn(sync))
        }
    }

    fn opendir(&self, _: &Request, ino: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        answer!(reply, self.file(ino), folder => {
            let mut state = self.state();
            state.hold(ino, folder);
            state.listed += 1;
            reply.opened(FileHandle(state.listed), FopenFlags::empty());
        });
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        reader: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        // A reader that begins, or begins again (rewinddir(3)), sees the current entries.
        if offset == 0 {
            match self.list(ino) {
                Ok(entries) => self.state().listings.insert(reader.0, entries),
                Err(error) => return reply.error(error.into()),
            };
        }

        let state = self.state();
        let entries = state.listings.get(&reader.0).into_iter().flatten();
        let skipped = usize::try_from(offset).unwrap_or(usize::MAX);
        for (place, (name, number, kind)) in (1..).zip(entries).skip(skipped) {
            if reply.add(*number, place, *kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(
        &self,
        _: &Request,
        ino: INodeNo,
        reader: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        let mut state = self.state();
        state.listings.remove(&reader.0);
        state.release(ino);
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let free = if self.state().is_full { 0 } else { BLOCKS };
        reply.statfs(BLOCKS, free, free, FILES, FILES, BLOCK, NAME_MAX, BLOCK);
    }

    fn setxattr(
        &self,
        _: &Request,
        ino: INodeNo,
        name: &OsStr,
        value: &[u8],
        _: i32,
        _: u32,
        reply: ReplyEmpty,
    ) {
        let is_order = ino == INodeNo::ROOT && name == ORDER;
        let set = || {
            if is_order {
                self.state().obey(value)
            } else {
                Err(Errno::OPNOTSUPP.into())
            }
        };
        answer!(reply, set(), () => reply.ok());
    }

    fn listxattr(&self, _: &Request, ino: INodeNo, size: u32, reply: ReplyXattr) {
        let list = match ino {
            INodeNo::ROOT => self.state().report.as_name(),
            _ => Vec::new(),
        };
        match size {
            0 => reply.size(list.len() as u32),
            _ if list.len() > size as usize => reply.error(fuser::Errno::ERANGE),
            _ => reply.data(&list),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: i32,
        reply: ReplyEmpty,
    ) {
        let allocate = || {
            let (file, end) = (self.file(ino)?, offset + length);
            let mut state = self.state();
            state.has_space(&file, end)?;
            match mode {
                0 if file.metadata()?.len() < end => state.set_length(ino, &file, end),
                // Reserved space that does not change the length is always available.
                0 | 1 => Ok(()),
                _ => Err(Errno::OPNOTSUPP.into()),
            }
        };
        answer!(reply, allocate(), () => reply.ok());
    }
}
