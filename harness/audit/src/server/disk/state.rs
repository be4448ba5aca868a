//! What a disk knows about its files beside their content, and how it fails.
//!
//! Linux identifies a file by its number, and may continue to use it after the file has lost its name. We use the
//! numbers of the files underneath. But those are reused at once: `rmdir wal; mkdir wal` may give the new folder the
//! number of the old one, for example 17. The new folder then gets another number here ([`DiskState::number`]), because
//! Linux would otherwise take it for the old one.

use std::ffi::{OsStr, OsString};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use fuser::{FileAttr, FileType, INodeNo};
use rustix::io::Errno;
use tribunal_histories::SortedMap;
use tribunal_protocols::draw::{Domain, Draw};

use super::orders::{DiskOrder, DiskReport};
use super::unsynced::{Unsynced, WrittenBy};

/// An entry of a folder.
pub(super) type Entry = (OsString, INodeNo, FileType);

/// The first number for files whose number underneath was already used by another file.
const RENUMBERED: u64 = 1 << 62;

/// The state of a disk, including its faults.
#[derive(Debug, Default)]
pub(super) struct DiskState {
    /// For each number, the number of the file's folder, and its name there.
    pub(super) places: SortedMap<INodeNo, (INodeNo, OsString)>,
    /// For files whose number here differs from the one underneath, the number here, by the number underneath.
    renumbered: SortedMap<u64, INodeNo>,
    /// The number of files that have lost their last name.
    removed: u64,
    /// The attributes of removed files that Linux still knows. For example, a program may still be in a removed folder.
    pub(super) gone: SortedMap<INodeNo, FileAttr>,
    /// The open files, and how often each is open. They may have lost their names.
    pub(super) open: SortedMap<INodeNo, (Arc<File>, usize)>,
    /// For each open folder, its entries when its reader began. They keep their positions while files are removed.
    pub(super) listings: SortedMap<u64, Vec<Entry>>,
    /// The number of folders that were opened so far.
    pub(super) listed: u64,
    pub(super) unsynced: Unsynced,
    /// How much longer each sync takes.
    pub(super) delay: Duration,
    /// True if no file can grow.
    pub(super) is_full: bool,
    /// True if the power is off, so that everything that the kernel still writes is lost.
    is_off: bool,
    pub(super) report: DiskReport,
}

impl DiskState {
    /// Returns the path of a file, relative to the top folder.
    pub(super) fn path(&self, number: INodeNo) -> io::Result<PathBuf> {
        if number == INodeNo::ROOT {
            return Ok(PathBuf::new());
        }
        let (folder, name) = self.places.get(&number).ok_or(Errno::NOENT)?;
        Ok(self.path(*folder)?.join(name))
    }

    /// Returns our number for a file, given its number underneath.
    pub(super) fn number(&self, underneath: u64) -> INodeNo {
        let other = self.renumbered.get(&underneath);
        other.copied().unwrap_or(INodeNo(underneath))
    }

    /// Records that a file has lost a name. If that was the last one, the next file with the same number underneath is
    /// another file.
    pub(super) fn lost_name(&mut self, file: &Metadata, folder: INodeNo, name: &OsStr) {
        let number = self.number(file.ino());
        let is_gone = file.is_dir() || file.nlink() == 1;
        if is_gone || self.places.get(&number) == Some(&(folder, name.to_owned())) {
            self.places.remove(&number);
        }
        if is_gone {
            let next = INodeNo(RENUMBERED + self.removed);
            self.renumbered.insert(file.ino(), next);
            self.removed += 1;
            let last = FileAttr::try_from(file).map(|file| FileAttr {
                ino: number,
                nlink: 0,
                ..file
            });
            self.gone.extend(last.ok().map(|last| (number, last)));
        }
    }

    /// Keeps a file open for one more user.
    pub(super) fn hold(&mut self, number: INodeNo, file: Arc<File>) {
        self.open.entry(number).or_insert((file, 0)).1 += 1;
    }

    pub(super) fn release(&mut self, number: INodeNo) {
        self.open.retain(|other, (_, times)| {
            *times -= usize::from(*other == number);
            *times > 0
        });
    }

    pub(super) fn has_space(&mut self, file: &File, length: u64) -> io::Result<()> {
        if self.is_full && file.metadata()?.len() < length {
            self.report.has_refused = true;
            return Err(Errno::NOSPC.into());
        }
        Ok(())
    }

    /// Writes data to a file, if there is space for it. Without data, sets the file's length to the offset.
    pub(super) fn change(
        &mut self,
        ino: INodeNo,
        file: &Arc<File>,
        at: u64,
        data: &[u8],
        by: WrittenBy,
    ) -> io::Result<()> {
        if self.is_off {
            return Ok(());
        }
        self.has_space(file, at + data.len() as u64)?;
        self.unsynced.change(ino.0, file, at, data, by)
    }

    /// Shortens or extends a file.
    pub(super) fn set_length(
        &mut self,
        ino: INodeNo,
        file: &Arc<File>,
        length: u64,
    ) -> io::Result<()> {
        self.change(ino, file, length, &[], WrittenBy::Call)
    }

    /// Changes how the disk behaves, as ordered.
    pub(super) fn obey(&mut self, order: &[u8]) -> io::Result<()> {
        match serde_json::from_slice(order)? {
            DiskOrder::PowerOff => self.is_off = true,
            DiskOrder::PowerOn { loss, seed } => {
                self.is_off = false;
                let mut draw = Draw::keyed(seed, Domain::Disk, 0, 0);
                self.report.lost = self.unsynced.lose(loss, &mut draw)?;
            }
            DiskOrder::Full(is_full) => self.is_full = is_full,
            DiskOrder::Slow(delay) => self.delay = delay,
        }
        Ok(())
    }
}
