//! Serves the files of a disk to Linux through FUSE. Each request is carried out in the folder underneath.

use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io, slice};

use fuser::{
    FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyData, ReplyDirectory,
    ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, SecurityContext, SetAttr,
    WriteFlags,
};
use rustix::fs::{CWD, FallocateFlags, FileType as Kind, Mode, RawMode, renameat_with};
use rustix::io::Errno;

use tribunal_virtual_time::nodes::{Disk, DiskCall, SyncScope};

use super::volume::{Volume, path_of, set_mode};
use crate::omissions::coarse_syncs;
use crate::platform::folder::read;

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

    /// Creates, removes or renames the files at these paths. `removes` is true if the last may lose its name.
    fn change_names(
        &self,
        paths: &[PathBuf],
        removes: bool,
        make: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        self.change(DiskCall::Names { paths, removes }, make)
    }

    /// Creates a file, and answers with it.
    fn create_with(
        &self,
        (folder, name): (INodeNo, &OsStr),
        owner: Option<Owner>,
        reply: ReplyEntry,
        make: &dyn Fn(&Path) -> io::Result<()>,
    ) {
        self.answer_with(folder, name, reply, |path| {
            self.change_names(&[path.to_owned()], false, &|| make(path))?;

            // In a folder with the setgid bit, a new file has the folder's group already.
            let inherits = fs::metadata(self.path(folder)?)?.mode() & 0o2000 != 0;
            owner.map_or(Ok(()), |owner| {
                lchown(path, Some(owner.uid), (!inherits).then_some(owner.gid))
            })
        });
    }

    fn resize(&self, ino: INodeNo, length: u64) -> io::Result<()> {
        let opened = self.file(ino)?;
        let file = &path_of(&opened);
        self.change(DiskCall::Resize { file, length }, &|| {
            opened.set_len(length)
        })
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
            self.change_names(slice::from_ref(&path), true, &|| remove(path.clone()))?;
            self.state().lost_name(&file, folder, name);
            Ok(())
        });
        answer!(reply, removed, () => reply.ok());
    }
}

/// Returns the scope of a sync of some bytes of a file, or of all.
fn scope_of(file: &Path, bytes: Option<Range<u64>>) -> SyncScope<'_> {
    bytes.map_or(SyncScope::File(file), |Range { start, end }| {
        SyncScope::Range { file, start, end }
    })
}

// There is no `create`: to create a file, the kernel calls `mknod` and then opens the file.
impl Filesystem for Volume {
    /// With asynchronous direct I/O, the parts of a write could arrive in any order, and a short write would fail.
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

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
        changes: SetAttr,
        _: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let set = || {
            if let Some(length) = changes.size {
                self.resize(ino, length)?;
            }
            if let Some(mode) = changes.mode {
                self.set_mode(ino, mode.bits().into())?;
            }
            if changes.uid.is_some() || changes.gid.is_some() {
                self.set_owner(ino, changes.uid, changes.gid)?;
            }
            if changes.atime.is_some() || changes.mtime.is_some() {
                self.set_times(ino, [changes.atime, changes.mtime])?;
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
        kind: FileType,
        mode: fuser::Mode,
        _umask: fuser::Mode,
        _rdev: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = match kind {
            FileType::RegularFile => Kind::RegularFile,
            FileType::NamedPipe => Kind::Fifo,
            FileType::Socket => Kind::Socket,
            FileType::CharDevice => Kind::CharacterDevice,
            FileType::BlockDevice => Kind::BlockDevice,
            FileType::Directory => Kind::Directory,
            FileType::Symlink => Kind::Symlink,
        };

        let mode = u32::from(mode.bits());
        self.create_with((parent, name), Some(owner), reply, &|path| {
            rustix::fs::mknodat(CWD, path, kind, Mode::from_raw_mode(mode as RawMode), 0)?;
            set_mode(path, mode)
        });
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: fuser::Mode,
        _umask: fuser::Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.create_with((parent, name), Some(owner), reply, &|path| {
            fs::create_dir(path)?;
            set_mode(path, mode.bits().into())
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
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        self.create_with((parent, name), Some(owner), reply, &|path| {
            symlink(target, path)
        });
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
            let paths = &[from, to];
            let rename = || Ok(renameat_with(CWD, &paths[0], CWD, &paths[1], flags)?);
            self.change_names(paths, true, &rename)?;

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
        match self.path(ino) {
            Ok(old) => self.create_with((newparent, newname), None, reply, &|path| {
                fs::hard_link(&old, path)
            }),
            Err(error) => reply.error(error.into()),
        }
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
        let data = file.and_then(|file| read(&file, offset, size.into()));
        answer!(reply, data, data => reply.data(&data));
    }

    fn write(
        &self,
        request: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        origin: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let written = self.file(ino).and_then(|opened| {
            let (file, count) = (&path_of(&opened), data.len() as u64);
            self.change(
                DiskCall::Write {
                    file,
                    offset,
                    count,
                },
                &|| opened.write_all_at(data, offset),
            )
        });

        if origin.contains(WriteFlags::FUSE_WRITE_CACHE) {
            self.state().folder.omit(coarse_syncs());
        } else if flags.0 & libc::O_DSYNC != 0 && written.is_ok() {
            // A large write arrives in pieces.
            let (mut state, end) = (self.state(), offset + data.len() as u64);
            let bytes = state
                .durable_writes
                .entry((request.pid(), ino))
                .or_insert(offset..end);
            *bytes = bytes.start.min(offset)..bytes.end.max(end);
        }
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

    fn fsync(&self, request: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        let file = match self.file(ino) {
            Ok(file) => file,
            Err(error) => return reply.error(error.into()),
        };
        let (volume, mut state) = (self.clone(), self.state());
        let bytes = state.durable_writes.remove(&(request.pid(), ino));
        let (last, delay) = (
            state
                .folder
                .begin_sync(scope_of(&path_of(&file), bytes.clone())),
            state.delay,
        );
        drop(state);

        let sync = move || {
            std::thread::sleep(delay);
            let synced = volume
                .state()
                .folder
                .end_sync(scope_of(&path_of(&file), bytes), last);
            answer!(reply, synced, () => reply.ok());
        };
        if delay.is_zero() {
            sync()
        } else {
            // Other requests need not wait for this one.
            drop(std::thread::spawn(sync))
        }
    }

    fn fsyncdir(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        only_data: bool,
        reply: ReplyEmpty,
    ) {
        self.fsync(request, ino, handle, only_data, reply);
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
        let free = if self.state().folder.is_full {
            0
        } else {
            BLOCKS
        };
        reply.statfs(BLOCKS, free, free, FILES, FILES, BLOCK, NAME_MAX, BLOCK);
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: fuser::FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let mode = mode.bits();
        let allocate = || {
            let (opened, end) = (self.file(ino)?, offset + length);
            let file = &path_of(&opened);
            match mode {
                0 if opened.metadata()?.len() < end => self.resize(ino, end),
                // Space runs out only under the full-disk fault, so nothing has to be allocated underneath.
                0 | 1 => self.change(DiskCall::Reserve { file, end }, &|| Ok(())),
                _ => {
                    let flags = FallocateFlags::from_bits_retain(mode as _);
                    let zero = || Ok(rustix::fs::fallocate(&*opened, flags, offset, length)?);
                    if !flags.intersects(FallocateFlags::PUNCH_HOLE | FallocateFlags::ZERO_RANGE) {
                        return Err(Errno::OPNOTSUPP.into());
                    }
                    self.change(
                        DiskCall::Write {
                            file,
                            offset,
                            count: length,
                        },
                        &zero,
                    )
                }
            }
        };
        answer!(reply, allocate(), () => reply.ok());
    }
}
