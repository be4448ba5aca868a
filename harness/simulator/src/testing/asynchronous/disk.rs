//! The disk of a simulated node: what was written, what of that is durable, and what a crash leaves.
//!
//! ```text
//! create a, write a "1", sync a, write a "2"
//! ```
//!
//! If the power fails now, `a` is there and holds "1": the second write was pending. If only the process dies, it holds
//! "12", and the write is pending still.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use tribunal_engine::nemesis::DiskLoss;
use tribunal_protocols::draw::Draw;

/// Names a file's content, whatever its name.
pub(super) type Inode = u64;

/// See the [module](self).
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    /// What programs see.
    now: Image,
    /// What survives a power failure.
    durable: Image,
    /// The changes between the two, in their order.
    pending: Vec<Change>,
    inodes: Inode,
    /// The additional time of a sync.
    pub(super) delay_us: u64,
    pub(super) is_full: bool,
}

/// The content of a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Image {
    names: BTreeMap<PathBuf, Inode>,
    contents: BTreeMap<Inode, Vec<u8>>,
}

/// A change that a sync makes durable.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Change {
    Create(PathBuf, Inode),
    Write(Inode, usize, Vec<u8>),
    SetLength(Inode, usize),
    Rename(PathBuf, PathBuf),
    Remove(PathBuf),
}

impl Image {
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Create(path, inode) => {
                self.names.insert(path.clone(), *inode);
            }
            Change::Write(inode, at, bytes) => {
                let content = self.contents.entry(*inode).or_default();
                let end = at + bytes.len();
                content.resize(content.len().max(end), 0);
                content[*at..end].copy_from_slice(bytes);
            }
            Change::SetLength(inode, length) => {
                self.contents.entry(*inode).or_default().resize(*length, 0);
            }
            Change::Rename(from, to) => {
                if let Some(inode) = self.names.remove(from) {
                    self.names.insert(to.clone(), inode);
                }
            }
            Change::Remove(path) => {
                self.names.remove(path);
            }
        }
    }
}

impl Disk {
    fn change(&mut self, change: Change) {
        self.now.apply(&change);
        self.pending.push(change);
    }

    /// Returns whether anything was ever written.
    pub(super) fn is_used(&self) -> bool {
        self.inodes > 0
    }

    pub(super) fn find(&self, path: &Path) -> Option<Inode> {
        self.now.names.get(path).copied()
    }

    /// Returns whether files have names in this directory.
    pub(super) fn is_directory(&self, path: &Path) -> bool {
        let mut names = self.now.names.keys();
        names.any(|name| name != path && name.starts_with(path))
    }

    pub(super) fn content(&self, inode: Inode) -> &[u8] {
        self.now.contents.get(&inode).map_or(&[], Vec::as_slice)
    }

    pub(super) fn create(&mut self, path: &Path) -> Inode {
        self.inodes += 1;
        self.change(Change::Create(path.to_owned(), self.inodes));
        self.inodes
    }

    pub(super) fn write(&mut self, inode: Inode, at: usize, bytes: &[u8]) {
        self.change(Change::Write(inode, at, bytes.to_owned()));
    }

    pub(super) fn set_length(&mut self, inode: Inode, length: usize) {
        self.change(Change::SetLength(inode, length));
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) {
        self.change(Change::Rename(from.to_owned(), to.to_owned()));
    }

    pub(super) fn remove(&mut self, path: &Path) {
        self.change(Change::Remove(path.to_owned()));
    }

    /// Makes a file durable, with the name that it was created under.
    pub(super) fn sync(&mut self, synced: Inode) {
        self.make_durable(|change| match change {
            Change::Create(_, inode) | Change::Write(inode, ..) | Change::SetLength(inode, _) => {
                *inode == synced
            }
            Change::Rename(..) | Change::Remove(_) => false,
        });
    }

    /// Makes the names in a directory durable.
    pub(super) fn sync_directory(&mut self, synced: &Path) {
        self.make_durable(|change| match change {
            Change::Create(path, _) | Change::Rename(_, path) | Change::Remove(path) => {
                path.parent() == Some(synced)
            }
            Change::Write(..) | Change::SetLength(..) => false,
        });
    }

    fn make_durable(&mut self, is_synced: impl Fn(&Change) -> bool) {
        let (synced, pending) = std::mem::take(&mut self.pending)
            .into_iter()
            .partition(is_synced);
        self.pending = pending;
        let synced: Vec<Change> = synced;
        synced.iter().for_each(|change| self.durable.apply(change));
    }

    /// Loses what a crash loses.
    pub(super) fn crash(&mut self, loss: DiskLoss, mut draw: Draw) {
        let mut pending = std::mem::take(&mut self.pending);
        let some = draw.index(pending.len() + 1);
        match loss {
            // The process died, and the operating system still has everything.
            DiskLoss::Nothing => {
                self.pending = pending;
                return;
            }
            DiskLoss::Disk => {
                *self = Self::default();
                return;
            }
            DiskLoss::All => pending.clear(),
            DiskLoss::Suffix => pending.truncate(some),
            DiskLoss::Torn => {
                pending.truncate(some);
                if let Some(Change::Write(_, _, bytes)) = pending.last_mut() {
                    bytes.truncate(draw.index(bytes.len() + 1));
                }
            }
            DiskLoss::Reorder => pending.retain(|_| draw.chance(500_000)),
        }
        pending.iter().for_each(|change| self.durable.apply(change));
        self.now = self.durable.clone();
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::draw::Domain;

    use super::*;

    fn crashed(disk: &Disk, loss: DiskLoss, number: u64) -> Option<String> {
        let mut disk = disk.clone();
        disk.crash(loss, Draw::keyed(0, Domain::Disk, 0, number));
        let inode = disk.find(Path::new("a"))?;
        Some(String::from_utf8_lossy(disk.content(inode)).into_owned())
    }

    fn written() -> Disk {
        let mut disk = Disk::default();
        let file = disk.create(Path::new("a"));
        disk.write(file, 0, b"1");
        disk.sync(file);
        disk.write(file, 1, b"23");
        disk.write(file, 3, b"4");
        disk
    }

    #[test]
    fn a_crash_loses_what_was_not_synced() {
        let disk = written();
        let is = |loss, text: &str| assert_eq!(crashed(&disk, loss, 0).as_deref(), Some(text));
        is(DiskLoss::Nothing, "1234");
        is(DiskLoss::All, "1");
        assert_eq!(crashed(&disk, DiskLoss::Disk, 0), None);

        let seen = |loss| {
            let contents = (0..100).filter_map(|number| crashed(&disk, loss, number));
            contents.collect::<std::collections::BTreeSet<_>>()
        };
        assert!(seen(DiskLoss::Suffix).iter().eq(["1", "123", "1234"]));
        assert!(seen(DiskLoss::Torn).iter().eq(["1", "12", "123", "1234"]));
        assert!(
            seen(DiskLoss::Reorder)
                .iter()
                .eq(["1", "1\0\u{0}4", "123", "1234"])
        );
    }

    #[test]
    fn a_name_is_durable_when_its_directory_is() {
        let mut disk = written();
        disk.rename(Path::new("a"), Path::new("d/b"));
        assert_eq!(
            crashed(&disk, DiskLoss::All, 0).as_deref(),
            Some("1"),
            "the old name"
        );
        disk.sync_directory(Path::new("d"));
        assert_eq!(crashed(&disk, DiskLoss::All, 0), None);
    }
}
