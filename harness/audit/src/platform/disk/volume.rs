//! The files of a disk, in a folder underneath.
//!
//! An open file may have lost its name, so it is used as it is open: after `rm log`, its writer continues to write.

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirEntryExt, PermissionsExt, fchown, lchown};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::SystemTime;

use fuser::{FileAttr, FileType, INodeNo, TimeOrNow};
use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW, UTIME_OMIT, futimens, utimensat};
use rustix::io::Errno;

use tribunal_virtual_time::nodes::{Disk, DiskCall};

use super::state::{DiskState, Entry};
use crate::platform::folder::Folder;

/// The files of a disk, which FUSE requests.
#[derive(Clone, Debug)]
pub(super) struct Volume {
    /// The folder underneath. The disk covers it, so no other process can reach it by its name.
    folder: Arc<File>,
    state: Arc<Mutex<DiskState>>,
}

/// Returns a path that leads to an open file.
pub(super) fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

impl Volume {
    pub(super) fn new(folder: File, trash: PathBuf) -> Self {
        let state = DiskState::new(Folder::new(path_of(&folder), trash));
        Self {
            folder: Arc::new(folder),
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Returns a path to the folder underneath.
    pub(super) fn root(&self) -> PathBuf {
        path_of(&self.folder)
    }

    pub(super) fn weak_state(&self) -> Weak<Mutex<DiskState>> {
        Arc::downgrade(&self.state)
    }

    /// Changes a file or some names, so that a power failure can undo that.
    pub(super) fn change(
        &self,
        call: DiskCall<'_>,
        make: &dyn Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let folder = &mut self.state().folder;
        folder.before(call)?;
        let made = make();
        folder.settle();
        made
    }

    pub(super) fn state(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn path(&self, number: INodeNo) -> io::Result<PathBuf> {
        Ok(self.root().join(self.state().path(number)?))
    }

    pub(super) fn child(&self, folder: INodeNo, name: &OsStr) -> io::Result<PathBuf> {
        Ok(self.path(folder)?.join(name))
    }

    /// Returns the attributes of a file, which may be open and have no name any more.
    pub(super) fn attributes(&self, ino: INodeNo) -> io::Result<FileAttr> {
        let last = self.state().gone.get(&ino).copied();
        let metadata = match (self.open_file(ino), last) {
            (Some(file), _) => file.metadata(),
            (None, Some(last)) => return Ok(last),
            (None, None) => fs::symlink_metadata(self.path(ino)?),
        };
        let file = FileAttr::try_from(&metadata?)?;
        Ok(FileAttr { ino, ..file })
    }

    /// Returns a file that is open, if it is.
    pub(super) fn open_file(&self, ino: INodeNo) -> Option<Arc<File>> {
        let state = self.state();
        state.open.get(&ino).map(|(file, _)| Arc::clone(file))
    }

    /// Opens a file for reading, and if possible for writing. A write needs to know the old content.
    pub(super) fn file(&self, ino: INodeNo) -> io::Result<Arc<File>> {
        if let Some(file) = self.open_file(ino) {
            return Ok(file);
        }
        let path = self.path(ino)?;
        let both = File::options().read(true).write(true).open(&path);
        both.or_else(|_| File::open(path)).map(Arc::new)
    }

    /// Sets the permissions of a file. An open file may have no name any more.
    pub(super) fn set_mode(&self, ino: INodeNo, mode: u32) -> io::Result<()> {
        match self.open_file(ino) {
            Some(file) => file.set_permissions(permissions(mode)),
            None => set_mode(&self.path(ino)?, mode),
        }
    }

    /// Changes the owner of a file. For a link, that is the owner of the link itself.
    pub(super) fn set_owner(
        &self,
        ino: INodeNo,
        uid: Option<u32>,
        gid: Option<u32>,
    ) -> io::Result<()> {
        match self.open_file(ino) {
            Some(file) => fchown(file, uid, gid),
            None => lchown(self.path(ino)?, uid, gid),
        }
    }

    /// Sets the times that are given, and leaves the others unchanged.
    pub(super) fn set_times(&self, ino: INodeNo, asked: [Option<TimeOrNow>; 2]) -> io::Result<()> {
        let nanoseconds = |tv_nsec| Timespec { tv_sec: 0, tv_nsec };
        let [last_access, last_modification] = asked.map(|asked| match asked {
            None => nanoseconds(UTIME_OMIT),
            Some(TimeOrNow::Now) => nanoseconds(UTIME_NOW),
            Some(TimeOrNow::SpecificTime(time)) => {
                let since = time.duration_since(SystemTime::UNIX_EPOCH);
                Timespec::try_from(since.unwrap_or_default()).unwrap_or_default()
            }
        });
        let times = Timestamps {
            last_access,
            last_modification,
        };

        // A file with a name must not be opened, because opening a pipe would wait for its other end.
        match self.open_file(ino) {
            Some(file) => futimens(file, &times)?,
            None => utimensat(CWD, self.path(ino)?, &times, AtFlags::SYMLINK_NOFOLLOW)?,
        }
        Ok(())
    }

    /// Returns the entries of a folder.
    pub(super) fn list(&self, folder: INodeNo) -> io::Result<Vec<Entry>> {
        let itself = |name: &str| (name.into(), folder, FileType::Directory);
        let mut entries = vec![itself("."), itself("..")];
        for entry in fs::read_dir(self.path(folder)?)? {
            let entry = entry?;
            let kind = FileType::from_std(entry.file_type()?).ok_or(Errno::INVAL)?;
            let number = self.state().number(entry.ino());
            entries.push((entry.file_name(), number, kind));
        }
        Ok(entries)
    }
}

fn permissions(mode: u32) -> Permissions {
    Permissions::from_mode(mode & 0o7777)
}

pub(super) fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, permissions(mode))
}
