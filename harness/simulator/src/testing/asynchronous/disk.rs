//! The disk of a simulated node: what was written, what is durable, and what a crash leaves.
//!
//! ```text
//! create a, write a "1", sync a, write a "2"
//! ```
//!
//! If the power fails now, `a` exists and holds "1", because the second write was pending. If only the process dies, it
//! holds "12", and the write is still pending.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use tribunal_engine::nemesis::DiskLoss;
use tribunal_histories::SortedMap;
use tribunal_protocols::draw::Draw;

/// Identifies the content of a file, whatever its name.
pub(super) type Inode = u64;

/// Numbers the changes of a disk in their order.
pub(super) type Sequence = u64;

/// The files of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    /// What programs see.
    now: Image,
    /// What survives a power failure.
    durable: Image,
    /// The changes between the two.
    pending: Vec<(Sequence, Change)>,
    /// The directories that were created. They are durable at once.
    directories: BTreeSet<PathBuf>,
    changes: Sequence,
    inodes: Inode,
    /// The additional time of a sync.
    pub(super) delay_us: u64,
    pub(super) is_full: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Image {
    names: SortedMap<PathBuf, Inode>,
    contents: SortedMap<Inode, Vec<u8>>,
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

impl Change {
    /// Returns the names that it changes.
    fn paths(&self) -> Vec<&Path> {
        match self {
            Self::Create(path, _) | Self::Remove(path) => vec![path],
            Self::Rename(from, to) => vec![from, to],
            Self::Write(..) | Self::SetLength(..) => Vec::new(),
        }
    }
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
        self.changes += 1;
        self.pending.push((self.changes, change));
    }

    /// Returns the number of the last change.
    pub(super) fn sequence(&self) -> Sequence {
        self.changes
    }

    /// Returns whether anything was ever written.
    pub(super) fn is_used(&self) -> bool {
        self.inodes > 0
    }

    pub(super) fn find(&self, path: &Path) -> Option<Inode> {
        self.now.names.get(path).copied()
    }

    /// Returns whether a directory was created, or has something in it. The working directory is the empty path.
    pub(super) fn is_directory(&self, path: &Path) -> bool {
        path.parent().is_none() || self.directories.contains(path) || !self.entries(path).is_empty()
    }

    /// Lists the files and directories directly in a directory.
    pub(super) fn entries(&self, directory: &Path) -> BTreeSet<PathBuf> {
        let paths = self.now.names.keys().chain(&self.directories);
        let first = |path: &PathBuf| {
            Some(directory.join(path.strip_prefix(directory).ok()?.iter().next()?))
        };
        paths.filter_map(first).collect()
    }

    pub(super) fn create_directory(&mut self, path: &Path) {
        self.directories
            .extend(path.ancestors().map(Path::to_owned));
    }

    /// Removes a directory with everything in it.
    pub(super) fn remove_directory(&mut self, directory: &Path) {
        self.directories.retain(|path| !path.starts_with(directory));
        let files = self
            .now
            .names
            .keys()
            .filter(|path| path.starts_with(directory));
        for file in files.cloned().collect::<Vec<_>>() {
            self.remove(&file);
        }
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

    /// Makes the changes of a file up to `last` durable, with the name that it was created under.
    pub(super) fn sync(&mut self, synced: Inode, last: Sequence) {
        self.make_durable(|sequence, change| match change {
            Change::Create(_, inode) | Change::Write(inode, ..) | Change::SetLength(inode, _) => {
                sequence <= last && *inode == synced
            }
            Change::Rename(..) | Change::Remove(_) => false,
        });
    }

    /// Makes the changes of the names in a directory up to `last` durable.
    pub(super) fn sync_directory(&mut self, synced: &Path, last: Sequence) {
        self.make_durable(|sequence, change| {
            sequence <= last
                && change
                    .paths()
                    .last()
                    .is_some_and(|path| path.parent() == Some(synced))
        });
    }

    /// Makes the selected changes durable. A change of a name needs the earlier changes of that name: a new `log` cannot
    /// be on disk while the old one has not been renamed there.
    fn make_durable(&mut self, mut is_selected: impl FnMut(Sequence, &Change) -> bool) {
        let mut selected: Vec<_> = self
            .pending
            .iter()
            .map(|(sequence, change)| is_selected(*sequence, change))
            .collect();
        let mut names = BTreeSet::new();
        for ((_, change), is_selected) in self.pending.iter().zip(&mut selected).rev() {
            *is_selected |= change.paths().iter().any(|path| names.contains(path));
            if *is_selected {
                names.extend(change.paths());
            }
        }

        for (pending, is_selected) in std::mem::take(&mut self.pending).into_iter().zip(selected) {
            if is_selected {
                self.durable.apply(&pending.1);
            } else {
                self.pending.push(pending);
            }
        }
    }

    /// Discards what a crash loses.
    pub(super) fn crash(&mut self, loss: DiskLoss, mut draw: Draw) {
        let kept = draw.index(self.pending.len() + 1);
        match loss {
            // The process died, and the operating system still has everything.
            DiskLoss::Nothing => return,
            DiskLoss::Disk => *self = Self::default(),
            DiskLoss::All => self.pending.clear(),
            DiskLoss::Suffix => self.pending.truncate(kept),
            DiskLoss::Torn => {
                self.pending.truncate(kept);
                if let Some((_, Change::Write(_, _, bytes))) = self.pending.last_mut() {
                    bytes.truncate(draw.index(bytes.len() + 1));
                }
            }
            DiskLoss::Reorder => {
                self.make_durable(|_, _| draw.chance(500_000));
                self.pending.clear();
            }
        }

        self.make_durable(|_, _| true);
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
        disk.sync(file, disk.sequence());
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
            contents.collect::<BTreeSet<_>>()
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
        disk.sync_directory(Path::new("d"), disk.sequence());
        assert_eq!(crashed(&disk, DiskLoss::All, 0), None);
    }

    #[test]
    fn a_rotated_log_keeps_both_files() {
        let mut disk = written();
        disk.rename(Path::new("a"), Path::new("a.1"));
        let new = disk.create(Path::new("a"));
        disk.write(new, 0, b"new");
        disk.sync(new, disk.sequence());
        disk.sync_directory(Path::new(""), disk.sequence());

        disk.crash(DiskLoss::All, Draw::keyed(0, Domain::Disk, 0, 0));

        let content = |name: &str| disk.content(disk.find(Path::new(name)).unwrap());
        assert_eq!((content("a"), content("a.1")), (&b"new"[..], &b"1"[..]));
    }

    #[test]
    fn a_sync_does_not_cover_what_is_written_while_it_waits() {
        let mut disk = written();
        let (file, began) = (disk.find(Path::new("a")).unwrap(), disk.sequence());
        disk.write(file, 4, b"5");

        disk.sync(file, began);

        assert_eq!(crashed(&disk, DiskLoss::All, 0).as_deref(), Some("1234"));
    }
}
