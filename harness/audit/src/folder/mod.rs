//! Applies the [model of a disk](tribunal_engine::disk) to a real folder, in real and in virtual time.
//!
//! It is notified before each change, and records how to undo it. For example, `n1/log` is about to be
//! replaced. The old file gets a hard link in `n1.unsynced/`, from where a power failure can bring it back. Once the
//! folder is synced, the link is removed.

mod corruption;
mod orders;
mod tree;

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use tribunal_engine::disk::{BLOCK, Change, Entry, FileId, Unsynced};
use tribunal_engine::nemesis::DiskLoss;
use tribunal_histories::SortedMap;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_virtual_time::nodes::{Disk, DiskCall, Loss};

use self::corruption::Corruption;
pub(crate) use self::orders::{DiskOrder, DiskReport};
pub(crate) use self::tree::read;
use self::tree::{Ids, Tree, data_from};

/// The length of the longest file whose changes through mapped memory can be lost. Each sync compares all of it.
const MAPPED_MAX: u64 = 16 << 20;

/// The folder of a node, and its changes that were not synced.
#[derive(Debug)]
pub(crate) struct Folder {
    root: PathBuf,
    /// The folder for files that have lost a name, each under its id.
    trash: PathBuf,
    in_trash: Vec<FileId>,
    ids: Ids,
    unsynced: Unsynced,
    /// The names that the last call may have changed, each with its entry as it was before.
    changing: Vec<(PathBuf, Entry)>,
    /// For each file that is mapped into memory, its content when it was last looked at.
    mapped: SortedMap<FileId, Vec<u8>>,
    /// For each file, up to where it has reserved space beyond its end.
    reserved: SortedMap<FileId, u64>,
    pub(crate) is_full: bool,
    fails_next_sync: bool,
    corruption: Option<Corruption>,
    report: DiskReport,
    /// The losses of power failures that the journal does not have yet.
    losses: Vec<(Loss, u64, PathBuf)>,
}

/// Returns the folder for the files that a node has removed.
pub(crate) fn trash_of(folder: &Path) -> PathBuf {
    folder.with_extension("unsynced")
}

/// Returns the disk of a node in a world.
pub(crate) fn open_disk(folder: &Path) -> io::Result<Box<dyn Disk>> {
    Ok(Box::new(Folder::new(folder.to_owned(), trash_of(folder))))
}

impl Folder {
    /// `trash` must be an empty folder on the same mount.
    pub(crate) fn new(root: PathBuf, trash: PathBuf) -> Self {
        Self {
            root,
            trash,
            in_trash: Vec::new(),
            ids: Ids::default(),
            unsynced: Unsynced::default(),
            changing: Vec::new(),
            mapped: SortedMap::new(),
            reserved: SortedMap::new(),
            is_full: false,
            fails_next_sync: false,
            corruption: None,
            report: DiskReport::default(),
            losses: Vec::new(),
        }
    }

    fn trashed(&self, file: FileId) -> PathBuf {
        self.trash.join(file.to_string())
    }

    /// Makes everything durable. That is always a possible behaviour, so it is also the way out after an error.
    fn sync_all(&mut self) {
        self.unsynced.sync_all(self.unsynced.sequence());
    }

    fn ensure_space(&mut self, file: &Path, end: u64) -> io::Result<()> {
        if let Some(metadata) = self.is_full.then(|| fs::metadata(file).ok()).flatten() {
            let reserved = self.reserved.get(&self.ids.of(&metadata)).copied();
            if metadata.is_file() && end > metadata.len().max(reserved.unwrap_or(0)) {
                self.report.has_refused = true;
                return Err(Errno::NOSPC.into());
            }
        }
        Ok(())
    }

    /// Notes how to undo a call.
    fn prepare(&mut self, call: DiskCall<'_>) -> io::Result<()> {
        let path = match call {
            DiskCall::Names { paths, removes } => return self.prepare_names(paths, removes),
            DiskCall::Write { file, .. }
            | DiskCall::Resize { file, .. }
            | DiskCall::Reserve { file, .. }
            | DiskCall::Map { file } => file,
        };
        let metadata = fs::metadata(path)?;
        if !metadata.is_file() {
            return Ok(());
        }

        let (file, length) = (self.ids.of(&metadata), metadata.len());
        match call {
            // It is found by the next comparison.
            DiskCall::Write { .. } if self.mapped.contains_key(&file) => {}
            DiskCall::Write { offset, count, .. } => {
                let replaced = if offset < length {
                    read(&File::open(path)?, offset, count)?
                } else {
                    Vec::new()
                };
                self.unsynced.record(Change::Write {
                    file,
                    offset,
                    count,
                    replaced,
                    length,
                });
            }
            DiskCall::Resize { length: to, .. } => {
                self.compare_mapped(file, path)?;
                let removed = data_from(&File::open(path)?, to)?;
                self.unsynced.record(Change::Resize {
                    file,
                    to,
                    removed,
                    length,
                });
                if let Some(known) = self.mapped.get_mut(&file) {
                    known.resize(to.min(MAPPED_MAX) as usize, 0);
                }
            }
            DiskCall::Reserve { end, .. } => {
                let reserved = self.reserved.entry(file).or_default();
                *reserved = end.max(*reserved);
            }
            DiskCall::Map { .. } if length <= MAPPED_MAX && !self.mapped.contains_key(&file) => {
                self.mapped.insert(file, fs::read(path)?);
            }
            DiskCall::Map { .. } | DiskCall::Names { .. } => {}
        }
        Ok(())
    }

    /// Records the blocks of a mapped file that have changed since it was last looked at.
    fn compare_mapped(&mut self, file: FileId, path: &Path) -> io::Result<()> {
        let Some(known) = self.mapped.remove(&file) else {
            return Ok(());
        };
        if fs::metadata(path)?.len() > MAPPED_MAX {
            self.unsynced.sync(file, self.unsynced.sequence());
            return Ok(());
        }

        let content = fs::read(path)?;
        let (mut old, mut length) = (known.chunks(BLOCK as usize), known.len() as u64);
        for (block, offset) in content
            .chunks(BLOCK as usize)
            .zip((0..).step_by(BLOCK as usize))
        {
            let (replaced, count) = (old.next().unwrap_or_default(), block.len() as u64);
            if block != replaced {
                let replaced = replaced.to_vec();
                self.unsynced.record(Change::Write {
                    file,
                    offset,
                    count,
                    replaced,
                    length,
                });
                length = length.max(offset + count);
            }
        }
        self.mapped.insert(file, content);
        Ok(())
    }

    fn prepare_names(&mut self, paths: &[PathBuf], removes: bool) -> io::Result<()> {
        let mut last = None;
        for path in paths.iter().filter(|path| **path != self.root) {
            last = fs::symlink_metadata(path)
                .ok()
                .map(|metadata| (path, metadata));
            let entry = Entry {
                folder: self
                    .ids
                    .of(&fs::metadata(path.parent().ok_or(Errno::INVAL)?)?),
                name: path.file_name().ok_or(Errno::INVAL)?.to_owned(),
                before: last.as_ref().map(|(_, metadata)| self.ids.of(metadata)),
                after: None,
            };
            self.changing.push((path.clone(), entry));
        }

        match last.filter(|_| removes) {
            Some((path, metadata)) => self.put_in_trash(path, &metadata),
            None => Ok(()),
        }
    }

    /// Keeps a file that may lose its name. Only an empty folder can, so that gets an empty copy.
    fn put_in_trash(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        let file = self.ids.of(metadata);
        if self.in_trash.contains(&file) {
            return Ok(());
        }

        let trashed = self.trashed(file);
        if metadata.is_dir() {
            fs::create_dir(&trashed)?;
            fs::set_permissions(&trashed, metadata.permissions())?;
            chown(&trashed, Some(metadata.uid()), Some(metadata.gid()))?;
        } else {
            fs::hard_link(path, trashed)?;
        }
        self.in_trash.push(file);
        Ok(())
    }

    /// Records what the last call has done to names. It may have failed.
    pub(crate) fn settle(&mut self) {
        let mut entries = Vec::new();
        let changing = std::mem::take(&mut self.changing);
        if changing.is_empty() {
            return;
        }
        let last = changing.last().and_then(|(_, entry)| entry.before);
        for (path, entry) in changing {
            let after = fs::symlink_metadata(path).ok().map(|it| self.ids.of(&it));
            if after != entry.before {
                entries.push(Entry { after, ..entry });
            }
        }

        let is_removed = |file: &FileId| !entries.iter().any(|entry| entry.after == Some(*file));
        let removed = entries
            .iter()
            .filter_map(|entry| entry.before)
            .find(is_removed);
        match removed {
            // It was moved out of the node's folder.
            Some(file) if !self.in_trash.contains(&file) => return self.sync_all(),
            Some(file) if self.trashed(file).is_dir() => self.ids.retire(file),
            _ => {}
        }
        if !entries.is_empty() {
            self.unsynced.record(Change::Names(entries));
        }
        if let Some(file) =
            last.filter(|file| removed != Some(*file) && self.in_trash.contains(file))
            && (self.trashed(file).is_dir() || !self.unsynced.may_restore(file))
        {
            self.take_from_trash(file);
        }
    }

    fn take_from_trash(&mut self, file: FileId) {
        let path = self.trashed(file);
        if fs::symlink_metadata(&path).is_ok_and(|it| !it.is_dir() && it.nlink() == 1) {
            self.unsynced.forget(file);
            self.mapped.remove(&file);
            self.reserved.remove(&file);
        }
        // What remains is removed at the end of the run.
        let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir(&path));
        self.in_trash.retain(|other| *other != file);
    }

    /// Removes the files that no power failure can bring back any more.
    fn empty_trash(&mut self) {
        for file in self.in_trash.clone() {
            if !self.unsynced.may_restore(file) {
                self.take_from_trash(file);
            }
        }
    }

    fn tree(&self) -> io::Result<Tree> {
        Tree::read(&self.root, &self.trash, &self.ids)
    }

    /// Compares all mapped files.
    fn compare_all_mapped(&mut self) -> io::Result<()> {
        if !self.mapped.is_empty() {
            let tree = self.tree()?;
            for file in self.mapped.keys().copied().collect::<Vec<_>>() {
                // It may have been moved away.
                let _ = self.compare_mapped(file, &tree.path(file));
            }
        }
        Ok(())
    }

    /// Loses what was not synced, or some of it. No program uses the disk any more.
    fn power_failure(&mut self, loss: DiskLoss, seed: u64) -> io::Result<()> {
        self.compare_all_mapped()?;
        let (mut tree, mut draw) = (self.tree()?, Draw::keyed(seed, Domain::Disk, 0, 0));
        let before = tree.clone();
        self.report.lost = self.unsynced.power_failure(&mut tree, loss, &mut draw)?;
        self.losses = before.losses(&std::mem::take(&mut self.unsynced.lost));

        self.mapped.clear();
        self.in_trash.clear();
        clear(&self.trash)
    }
}

impl Disk for Folder {
    fn before(&mut self, call: DiskCall<'_>) -> io::Result<()> {
        self.settle();
        match call {
            DiskCall::Write {
                file,
                offset,
                count,
            } => self.ensure_space(file, offset.saturating_add(count))?,
            DiskCall::Resize { file, length: end } | DiskCall::Reserve { file, end } => {
                self.ensure_space(file, end)?
            }
            DiskCall::Names { .. } | DiskCall::Map { .. } => {}
        }

        if self.prepare(call).is_err() {
            self.changing.clear();
            self.sync_all();
        }
        Ok(())
    }

    fn begin_sync(&mut self, file: Option<&Path>) -> u64 {
        self.settle();
        let compared = match file {
            _ if self.mapped.is_empty() => Ok(()),
            Some(path) => {
                fs::metadata(path).and_then(|it| self.compare_mapped(self.ids.of(&it), path))
            }
            None => self.compare_all_mapped(),
        };
        if compared.is_err() {
            self.sync_all();
        }
        self.unsynced.sequence()
    }

    fn end_sync(&mut self, file: Option<&Path>, last: u64) -> io::Result<()> {
        self.settle();
        match file.and_then(|path| fs::metadata(path).ok()) {
            Some(metadata) if self.fails_next_sync && metadata.is_file() => {
                self.fails_next_sync = false;
                self.unsynced.fail_sync(self.ids.of(&metadata));
                return Err(Errno::IO.into());
            }
            Some(metadata) => self.unsynced.sync(self.ids.of(&metadata), last),
            None => self.unsynced.sync_all(last),
        }
        self.empty_trash();
        Ok(())
    }

    fn obey(&mut self, order: &str) -> io::Result<String> {
        self.settle();
        match serde_json::from_str(order)? {
            DiskOrder::PowerFailure { loss, seed } => self.power_failure(loss, seed)?,
            DiskOrder::Sync => {
                let last = self.begin_sync(None);
                self.end_sync(None, last)?;
            }
            DiskOrder::Full(is_full) => self.is_full = is_full,
            DiskOrder::FailSync(fails) => self.fails_next_sync = fails,
            DiskOrder::Corrupt { seed } => {
                self.corruption = Corruption::inject(&self.tree()?, seed)?
            }
            DiskOrder::Repair => {
                if let Some(corruption) = self.corruption.take() {
                    corruption.repair(&mut self.tree()?)?;
                }
            }
            DiskOrder::Report => {}
        }
        Ok(serde_json::to_string(&self.report)?)
    }

    fn take_losses(&mut self) -> Vec<(Loss, u64, PathBuf)> {
        std::mem::take(&mut self.losses)
    }
}

/// Removes the content of a folder.
pub(crate) fn clear(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?
        } else {
            fs::remove_file(entry.path())?
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs commands on a disk, and returns the files after a power failure.
    fn left_after(commands: &str) -> String {
        let place = tempfile::tempdir().unwrap();
        let root = place.path().join("n1");
        for folder in [&root, &trash_of(&root)] {
            fs::create_dir(folder).unwrap();
        }
        let mut disk = open_disk(&root).unwrap();

        for command in commands.split(", ") {
            let words: Vec<_> = command.split(' ').collect();
            let paths: Vec<_> = words[1..].iter().map(|name| root.join(name)).collect();
            let mut names = |removes| {
                disk.before(DiskCall::Names {
                    paths: &paths,
                    removes,
                })
            };
            let file = &paths[0];
            let done = match words[0] {
                "create" => names(false).and_then(|()| fs::write(file, "")),
                "mkdir" => names(false).and_then(|()| fs::create_dir(file)),
                "rename" => names(true).and_then(|()| fs::rename(file, &paths[1])),
                "remove" => names(true)
                    .and_then(|()| fs::remove_file(file).or_else(|_| fs::remove_dir(file))),
                "map" => disk.before(DiskCall::Map { file }),
                "store" => fs::write(file, words[2]),
                "write" => {
                    let told = disk.before(DiskCall::Write {
                        file,
                        offset: 0,
                        count: 1,
                    });
                    told.and_then(|()| fs::write(file, words[2]))
                }
                _ => {
                    let last = disk.begin_sync(Some(file));
                    disk.end_sync(Some(file), last)
                }
            };
            done.unwrap();
        }

        let order = DiskOrder::PowerFailure {
            loss: DiskLoss::All,
            seed: 0,
        };
        disk.obey(&serde_json::to_string(&order).unwrap()).unwrap();
        let tree = Tree::read(&root, &trash_of(&root), &Ids::default()).unwrap();
        let files = tree.files().into_iter().map(|(path, _)| {
            let name = path.strip_prefix(&root).unwrap().display();
            format!("{name}={}", fs::read_to_string(&path).unwrap())
        });
        files.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_power_failure_restores_names_and_content() {
        let log = "mkdir d, create d/log, write d/log 1, sync d/log";
        let replaced = "create d/new, write d/new 2, sync d/new, rename d/new d/log";
        for (more, left) in [
            ("write d/log 2", "d/log=1"),
            (replaced, "d/log=1 d/new=2"),
            (&format!("{replaced}, sync d"), "d/log=2"),
            (
                "write d/log 2, remove d/log, remove d, mkdir d, create d/log",
                "d/log=1",
            ),
            ("rename d e, create e/more, sync e/more", "d/log=1 d/more="),
            (
                "map d/log, store d/log 2, sync d/log, store d/log 3",
                "d/log=2",
            ),
        ] {
            assert_eq!(left_after(&format!("{log}, {more}")), left, "{more}");
        }
    }
}
