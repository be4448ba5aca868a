//! Applies the [model of a disk](tribunal_engine::run::disk) to a real folder, in real and in virtual time.
//!
//! It is notified before each change, and records how to undo it. For example, `n1/log` is about to be
//! replaced. The old file gets a hard link in `n1.unsynced/`, from where a power failure can bring it back. Once the
//! folder is synced, the link is removed.

mod corruption;
mod mapped;
mod names;
mod orders;
#[cfg(test)]
mod tests;
mod tree;
mod values;

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use tribunal_core::draw::{Domain, Draw};
use tribunal_engine::judge::evidence::{Effect, Limit};
use tribunal_engine::plan::nemesis::DiskLoss;
use tribunal_engine::run::disk::{Change, Entry, FileId, Unsynced};
use tribunal_virtual_time::nodes::{
    Disk, DiskCall, DiskFolder, Followed, Holding, Loss, SyncScope,
};

use self::corruption::Corruption;
pub(crate) use self::corruption::CorruptionKind;
use self::mapped::{MappedFile, WHOLE};
pub(crate) use self::orders::{DiskOrder, DiskReport};
pub(crate) use self::tree::read;
use self::tree::{Ids, Tree, attribute, data_from};
use crate::omissions::{
    SHARED_MAPPING, SHARED_VOLUME_SPARED, TREATED_AS_SYNCED, change_not_tracked,
};

/// The folder of a node, and its changes that were not synced.
#[derive(Debug, Default)]
pub(crate) struct Folder {
    root: PathBuf,
    /// The folder for files that have lost a name, each under its id.
    trash: PathBuf,
    in_trash: Vec<FileId>,
    ids: Ids,
    unsynced: Unsynced,
    values: values::Values,
    /// The names that the last call may have changed, each with its entry as it was before.
    changing: Vec<(PathBuf, Entry)>,
    mapped: BTreeMap<FileId, MappedFile>,
    /// The mapped files that another host writes too. No power failure changes them.
    exempt: Vec<FileId>,
    /// For each file, up to where it has reserved space beyond its end.
    reserved: BTreeMap<FileId, u64>,
    pub(crate) is_full: bool,
    fails_next_sync: bool,
    ignores_syncs: bool,
    syncs_always: bool,
    /// Why the disk may not learn of all changes, if so.
    misses_changes: Option<String>,
    corruption: Option<Corruption>,
    report: DiskReport,
    /// The last change before the test began.
    installed: u64,
    /// The last change that the report has counted.
    counted: u64,
    /// The losses of power failures that the journal does not have yet.
    losses: Vec<(Loss, u64, PathBuf)>,
}

/// Returns the folder for the files that a node has removed.
pub(crate) fn trash_of(folder: &Path) -> PathBuf {
    folder.with_extension("unsynced")
}

/// Returns the disk of a node in a world.
pub(crate) fn open_disk(folder: &DiskFolder) -> io::Result<Box<dyn Disk>> {
    Ok(Box::new(Folder::new(
        folder.root.clone(),
        folder.trash.clone(),
    )))
}

impl Folder {
    /// `trash` must be an empty folder on the same mount.
    pub(crate) fn new(root: PathBuf, trash: PathBuf) -> Self {
        Self {
            root,
            trash,
            ..Self::default()
        }
    }

    pub(crate) fn omit(&mut self, omission: Limit) {
        self.report.evidence.omit(omission);
    }

    /// Makes everything durable after a change that cannot be undone. A real disk may do so at any time.
    fn give_up(&mut self, why: impl ToString) {
        self.changing.clear();
        self.unsynced.sync_all(self.unsynced.sequence());
        self.omit(change_not_tracked(&why.to_string()));
    }

    fn id_of(&self, path: &Path) -> Option<FileId> {
        Some(self.ids.of(&fs::metadata(path).ok()?))
    }

    fn ensure_space(&mut self, file: &Path, end: u64) -> io::Result<()> {
        if let Some(metadata) = self.is_full.then(|| fs::metadata(file).ok()).flatten() {
            let reserved = self.reserved.get(&self.ids.of(&metadata)).copied();
            if metadata.is_file() && end > metadata.len().max(reserved.unwrap_or(0)) {
                self.report.evidence.count(Effect::WritesRefused, 1);
                return Err(Errno::NOSPC.into());
            }
        }
        Ok(())
    }

    /// Notes how to undo a call.
    fn prepare(&mut self, call: DiskCall<'_>) -> io::Result<()> {
        let path = match call {
            DiskCall::Names { paths, removes } => return self.prepare_names(paths, removes),
            DiskCall::Attribute { file, name, count } => {
                return self.prepare_attribute(file, name, count);
            }
            DiskCall::Write { file, .. }
            | DiskCall::Resize { file, .. }
            | DiskCall::Reserve { file, .. }
            | DiskCall::Map { file } => file,
        };
        let metadata = fs::metadata(path)?;
        if !metadata.is_file() || self.exempt.contains(&self.ids.of(&metadata)) {
            return Ok(());
        }

        let (file, length) = (self.ids.of(&metadata), metadata.len());
        if let Some(corruption) = &mut self.corruption {
            corruption.observe(file, call);
        }
        self.report.writes += u64::from(matches!(call, DiskCall::Write { count: 1.., .. }));
        match call {
            // It is found by the next comparison.
            DiskCall::Write { .. } if self.mapped.contains_key(&file) => {}
            DiskCall::Write { offset, count, .. } => {
                let replaced = if offset < length && !self.syncs_always {
                    read(&File::open(path)?, offset, count)?
                } else {
                    Vec::new()
                };
                let change = Change::Write {
                    file,
                    offset,
                    count,
                    replaced,
                    length,
                };
                self.record(change, path);
            }
            DiskCall::Resize { length: to, .. } => {
                self.compare_mapped(file, path, to.min(length).saturating_sub(1)..WHOLE.end)?;
                let removed = data_from(&File::open(path)?, to)?;
                let change = Change::Resize {
                    file,
                    to,
                    removed,
                    length,
                };
                self.record(change, path);
                if let Some(known) = self.mapped.get_mut(&file) {
                    known.resize(to);
                }
            }
            DiskCall::Reserve { end, .. } => {
                let reserved = self.reserved.entry(file).or_default();
                *reserved = end.max(*reserved);
            }
            DiskCall::Map { .. } if !self.mapped.contains_key(&file) => {
                self.mapped
                    .insert(file, MappedFile::new(file, &File::open(path)?)?);
            }
            DiskCall::Map { .. } | DiskCall::Names { .. } | DiskCall::Attribute { .. } => {}
        }
        Ok(())
    }

    fn prepare_attribute(&mut self, path: &Path, name: &OsStr, count: u64) -> io::Result<()> {
        let metadata = fs::metadata(path)?;
        let before = match attribute(path, name) {
            Ok(before) if metadata.is_file() || metadata.is_dir() => before,
            // The call fails as well.
            Ok(_) | Err(Errno::NOTSUP | Errno::RANGE | Errno::INVAL) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        self.report.writes += 1;
        self.unsynced.record(Change::Attribute {
            file: self.ids.of(&metadata),
            name: name.to_owned(),
            count,
            before,
        });
        Ok(())
    }

    /// Records the changes in a range of a file, if it is mapped.
    fn compare_mapped(&mut self, file: FileId, path: &Path, bytes: Range<u64>) -> io::Result<()> {
        match self.mapped.get_mut(&file) {
            Some(mapped) => mapped.compare(&File::open(path)?, bytes, &mut |it| {
                self.report.writes += 1;
                self.values.note(self.unsynced.sequence() + 1, &it, path);
                self.unsynced.record(it);
            }),
            None => Ok(()),
        }
    }

    /// Gives up this node's changes to a file that another host is about to change, because undoing them would undo that
    /// too. Returns false if the file is exempt.
    fn release(&mut self, path: &Path, is_running: bool) -> bool {
        let Some(file) = self.id_of(path) else {
            return true;
        };
        let was_mapped = self.mapped.remove(&file).is_some();
        if was_mapped && is_running {
            self.exempt.push(file);
        } else if was_mapped || self.unsynced.is_dirty(file) {
            self.omit(TREATED_AS_SYNCED.case(
                "shared-file-synced",
                "writes to a shared file were treated as synced once another node changed it",
            ));
        }

        self.unsynced.sync(file, self.unsynced.sequence());
        self.unsynced.forget(file);
        !self.exempt.contains(&file)
    }

    fn tree(&self) -> io::Result<Tree> {
        Tree::read(&self.root, &self.trash, &self.ids)
    }

    /// Compares all mapped files.
    fn compare_all_mapped(&mut self) -> io::Result<()> {
        if !self.mapped.is_empty() {
            let tree = self.tree()?;
            for file in self.mapped.keys().copied().collect::<Vec<_>>() {
                let path = tree.path(file);
                // A file without a name is gone after a power failure.
                if path.exists() {
                    self.compare_mapped(file, &path, WHOLE)?;
                }
            }
        }
        Ok(())
    }

    /// Loses what was not synced, or some of it. No program uses the disk any more.
    fn power_failure(&mut self, loss: DiskLoss, seed: u64) -> io::Result<()> {
        self.compare_all_mapped()?;
        self.update_copies();
        let (mut tree, mut draw) = (self.tree()?, Draw::keyed(seed, Domain::Disk, 0, 0));
        let before = tree.clone();
        self.report.lost = self.unsynced.power_failure(&mut tree, loss, &mut draw)?;
        if loss != DiskLoss::Nothing {
            self.values
                .copies
                .recover(&tree.places.clone(), &mut tree)?;
        }
        self.losses = before.losses(&std::mem::take(&mut self.unsynced.lost));
        if self
            .unsynced
            .first_lost
            .is_some_and(|it| it <= self.installed)
        {
            self.report.evidence.count(Effect::InstallationsDamaged, 1);
        }

        (self.ignores_syncs, self.unsynced.is_unbounded) = (false, false);
        self.mapped.clear();
        self.in_trash.clear();
        clear(&self.trash)
    }

    /// Brings the report up to date.
    fn complete_report(&mut self) {
        let last = self.unsynced.sequence();
        let seen = last - std::mem::replace(&mut self.counted, last);
        self.report.evidence.count(Effect::ChangesSeen, seen);

        if std::mem::take(&mut self.unsynced.has_written_back) {
            self.omit(TREATED_AS_SYNCED.case(
                "written-back",
                "a node had thousands of unsynced writes, and the oldest were treated as synced",
            ));
        }
        if let Some(why) = self.misses_changes.clone() {
            self.omit(change_not_tracked(&why));
        }
        if !self.exempt.is_empty() {
            self.omit(SHARED_VOLUME_SPARED.case(
                SHARED_MAPPING,
                "power failures do not reach a shared file that one node maps and another writes",
            ));
        }
    }
}

impl Disk for Folder {
    fn before(&mut self, call: DiskCall<'_>) -> io::Result<()> {
        self.update_copies();
        match call {
            DiskCall::Write {
                file,
                offset,
                count,
            } => self.ensure_space(file, offset.saturating_add(count))?,
            DiskCall::Resize { file, length: end } | DiskCall::Reserve { file, end } => {
                self.ensure_space(file, end)?
            }
            DiskCall::Names { .. } | DiskCall::Attribute { .. } | DiskCall::Map { .. } => {}
        }

        if let Err(error) = self.prepare(call) {
            self.give_up(error);
        }
        Ok(())
    }

    fn begin_sync(&mut self, scope: SyncScope<'_>) -> u64 {
        self.settle();
        if !self.mapped.is_empty() && !self.ignores_syncs {
            let part =
                part_of(scope).and_then(|(path, bytes)| Some((self.id_of(path)?, path, bytes)));
            let compared = match part {
                Some((file, path, bytes)) => self.compare_mapped(file, path, bytes),
                None => self.compare_all_mapped(),
            };
            compared.unwrap_or_else(|error| self.give_up(error));
        }
        self.unsynced.sequence()
    }

    fn end_sync(&mut self, scope: SyncScope<'_>, last: u64) -> io::Result<()> {
        self.settle();
        if self.ignores_syncs {
            return Ok(());
        }
        self.values.has_synced = true;
        if let SyncScope::File(path) | SyncScope::Attributes(path) = scope
            && let Some(file) = self.id_of(path)
        {
            self.unsynced.sync_attributes(file, last);
        }

        match part_of(scope).map(|(path, bytes)| (fs::metadata(path), bytes)) {
            _ if matches!(scope, SyncScope::Attributes(_)) => {}
            Some((Ok(file), _)) if self.fails_next_sync && file.is_file() => {
                self.fails_next_sync = false;
                self.report.evidence.count(Effect::SyncsFailed, 1);
                self.unsynced.fail_sync(self.ids.of(&file));
                return Err(Errno::IO.into());
            }
            Some((Ok(file), WHOLE)) => self.unsynced.sync(self.ids.of(&file), last),
            Some((Ok(file), bytes)) => self.unsynced.sync_range(self.ids.of(&file), bytes, last),
            // Only `msync` can name a file that was removed. It may live on under another name.
            Some((Err(_), bytes)) => {
                for file in self.mapped.keys() {
                    self.unsynced.sync_range(*file, bytes.clone(), last);
                }
            }
            None => self.unsynced.sync_all(last),
        }
        self.empty_trash();
        Ok(())
    }

    fn is_mapped(&self, file: &Path) -> bool {
        !self.mapped.is_empty()
            && self
                .id_of(file)
                .is_some_and(|file| self.mapped.contains_key(&file))
    }

    fn before_foreign(&mut self, call: DiskCall<'_>, is_running: bool) -> bool {
        self.settle();
        match call {
            DiskCall::Names { paths, .. } => {
                paths.iter().for_each(|path| self.release_name(path));
                true
            }
            DiskCall::Reserve { .. } => true,
            DiskCall::Write { file, .. }
            | DiskCall::Resize { file, .. }
            | DiskCall::Map { file } => self.release(file, is_running),
            DiskCall::Attribute { file, .. } => {
                if let Some(file) = self.id_of(file) {
                    self.unsynced
                        .sync_attributes(file, self.unsynced.sequence());
                }
                true
            }
        }
    }

    fn miss_changes(&mut self, why: &str) {
        self.give_up(why);
        self.misses_changes = Some(why.to_owned());
    }

    fn obey(&mut self, order: &str) -> io::Result<String> {
        self.settle();
        match serde_json::from_str(order)? {
            DiskOrder::PowerFailure { loss, seed } => self.power_failure(loss, seed)?,
            DiskOrder::Sync => {
                let last = self.begin_sync(SyncScope::All);
                self.end_sync(SyncScope::All, last)?;
            }
            DiskOrder::IgnoreSyncs => {
                (self.ignores_syncs, self.unsynced.is_unbounded) = (true, true)
            }
            DiskOrder::SyncAlways => self.syncs_always = true,
            DiskOrder::Full(is_full) => self.is_full = is_full,
            DiskOrder::FailSync(fails) => self.fails_next_sync = fails,
            DiskOrder::Corrupt { kind, seed } => {
                self.corruption = Corruption::inject(&self.tree()?, &self.root, kind, seed)?;
                self.report.damaged = self.corruption.as_ref().map(|it| it.target.clone());
            }
            DiskOrder::Repair => {
                if let Some(corruption) = self.corruption.take()
                    && corruption.repair(&mut self.tree()?)?
                {
                    self.report.damaged = None;
                }
            }
            DiskOrder::Begin => {
                self.installed = self.begin_sync(SyncScope::All);
                self.complete_report();
                self.report = DiskReport::default();
            }
            DiskOrder::SyncInstallation => {
                self.report.was_dirty = self
                    .unsynced
                    .oldest()
                    .is_some_and(|it| it <= self.installed);
                self.unsynced.sync_all(self.installed);
                self.empty_trash();
            }
            DiskOrder::Trail(value) => self.report.trail = self.values.copies.trail(value).to_vec(),
            DiskOrder::Report => {}
        }

        self.complete_report();
        Ok(serde_json::to_string(&self.report)?)
    }

    fn take_losses(&mut self) -> Vec<(Loss, u64, PathBuf)> {
        std::mem::take(&mut self.losses)
    }

    fn follow(&mut self, followed: &Followed) {
        self.values.copies.follow(&followed.values);
        self.values.needs_sync = followed.needs_sync;
    }

    fn after(&mut self, now_us: u64, call: Option<&str>) -> Vec<u32> {
        self.update_copies();
        let values = &mut self.values;
        let changed = values.copies.note_steps(now_us, call).into_iter();
        let lost = changed.filter(|it| values.is_safe(it.1) && !values.is_safe(it.2));
        lost.map(|it| it.0).collect()
    }

    fn holding(&self, values: &[u32]) -> Holding {
        let copies = &self.values.copies;
        match values.iter().map(|it| copies.state(*it)).max() {
            Some(state) if self.values.is_safe(state) => Holding::Safe,
            Some(state) if state.is_present() => Holding::Unsynced,
            _ if copies.has_found_any => Holding::Absent,
            _ => Holding::Never,
        }
    }
}

/// Returns the file and the bytes that a sync covers, unless it covers everything.
fn part_of(scope: SyncScope<'_>) -> Option<(&Path, Range<u64>)> {
    match scope {
        SyncScope::All => None,
        SyncScope::File(file) | SyncScope::Data(file) => Some((file, WHOLE)),
        SyncScope::Attributes(file) => Some((file, 0..0)),
        SyncScope::Range { file, start, end } => Some((file, start..end)),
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
