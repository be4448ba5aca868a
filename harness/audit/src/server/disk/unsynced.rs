//! Changes of files that were not synced yet, and what a power failure leaves of them.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use tribunal_engine::nemesis::DiskLoss;
use tribunal_protocols::draw::Draw;

/// The changes that a power failure may undo, in order.
#[derive(Debug, Default)]
pub(super) struct Unsynced {
    changes: Vec<FileChange>,
    /// The number of changes so far. A sync that begins now makes these durable.
    pub(super) made: u64,
}

/// How a change reached the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WrittenBy {
    /// By a write of the program.
    Call,
    /// By a change of mapped memory, which Linux writes to the disk at some time, or when the file is synced.
    Memory,
}

/// A change of a file's content, with what is needed to undo it.
#[derive(Debug)]
struct FileChange {
    /// Its number among all changes.
    number: u64,
    by: WrittenBy,
    inode: u64,
    file: Arc<File>,
    offset: u64,
    /// The bytes that were there before.
    before: Vec<u8>,
    length_before: u64,
    /// The number of bytes that were written. 0 if the change only set the file's length to the offset.
    written: usize,
}

impl Unsynced {
    /// Writes data to a file. Without data, sets the file's length to the offset.
    pub(super) fn change(
        &mut self,
        inode: u64,
        file: &Arc<File>,
        offset: u64,
        data: &[u8],
        by: WrittenBy,
    ) -> io::Result<()> {
        // Shortening a file changes everything after its new end.
        let replaced = match data.len() {
            0 => usize::MAX,
            length => length,
        };

        let change = FileChange {
            number: self.made + 1,
            by,
            inode,
            file: Arc::clone(file),
            offset,
            before: read(file, offset, replaced)?,
            length_before: file.metadata()?.len(),
            written: data.len(),
        };

        change.make(data)?;
        self.changes.push(change);
        self.made += 1;
        Ok(())
    }

    /// Makes the changes of a file durable, if they are among the first `made` changes of all files.
    pub(super) fn sync(&mut self, inode: u64, made: u64) {
        self.changes
            .retain(|change| change.inode != inode || change.number > made);
    }

    /// Undoes what a power failure loses, and returns how many changes that are. The rest is durable.
    ///
    /// Changes by mapped memory are always lost and not counted, because the seed does not decide when Linux writes
    /// them.
    pub(super) fn lose(&mut self, loss: DiskLoss, draw: &mut Draw) -> io::Result<usize> {
        let changes = std::mem::take(&mut self.changes);
        // For each change, how many of its bytes reached the disk.
        let mut kept = vec![0; changes.len()];
        let places = 0..changes.len();
        let places: Vec<usize> = places
            .filter(|place| changes[*place].by == WrittenBy::Call)
            .collect();
        match loss {
            DiskLoss::Nothing => places.iter().for_each(|place| kept[*place] = usize::MAX),
            DiskLoss::All | DiskLoss::Disk => {}
            DiskLoss::Suffix | DiskLoss::Torn => {
                let whole = draw.index(places.len() + 1);
                for place in &places[..whole] {
                    kept[*place] = usize::MAX;
                }
                if let (DiskLoss::Torn, Some(torn)) = (loss, places.get(whole)) {
                    kept[*torn] = draw.index(changes[*torn].written);
                }
            }
            DiskLoss::Reorder => {
                for place in &places {
                    kept[*place] = usize::from(draw.chance(500_000)) * usize::MAX;
                }
            }
        }

        // All changes are undone, beginning with the last. Then those that reached the disk are made again.
        let mut reached = Vec::new();
        for (change, kept) in changes.iter().zip(&kept).rev() {
            if *kept > 0 {
                let count = change.written.min(*kept);
                reached.push((change, read(&change.file, change.offset, count)?));
            }
            change.file.set_len(change.length_before)?;
            change.file.write_all_at(&change.before, change.offset)?;
        }

        for (change, data) in reached.iter().rev() {
            change.make(data)?;
        }
        let lost = places.iter().filter(|place| kept[**place] < usize::MAX);
        Ok(lost.count())
    }
}

impl FileChange {
    fn make(&self, data: &[u8]) -> io::Result<()> {
        match self.written {
            0 => self.file.set_len(self.offset),
            _ => self.file.write_all_at(data, self.offset),
        }
    }
}

/// Returns up to `count` bytes of a file, from an offset on.
pub(super) fn read(file: &File, offset: u64, count: usize) -> io::Result<Vec<u8>> {
    let there = file.metadata()?.len().saturating_sub(offset);
    let mut bytes = vec![0; count.min(usize::try_from(there).unwrap_or(usize::MAX))];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tribunal_protocols::draw::Domain;

    use super::*;

    /// Returns the text of a file after these steps: `ab` is written and synced, `X` is written over the `b`, `cd` is
    /// appended, the file is cut off after `aX`, and then the power fails.
    fn after(loss: DiskLoss, seed: u64) -> String {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let content = Arc::new(file.reopen().unwrap());
        let mut disk = Unsynced::default();
        let change = |disk: &mut Unsynced, offset, data, by| {
            disk.change(7, &content, offset, data, by).unwrap();
        };
        change(&mut disk, 0, b"ab", WrittenBy::Call);
        disk.sync(7, disk.made);
        change(&mut disk, 1, b"X", WrittenBy::Call);
        // This is the page as it was in memory at this moment, which differs between runs.
        change(&mut disk, 0, b"?X", WrittenBy::Memory);
        change(&mut disk, 2, b"cd", WrittenBy::Call);
        change(&mut disk, 2, b"", WrittenBy::Call);
        disk.sync(8, disk.made);
        let mut draw = Draw::keyed(seed, Domain::Disk, 0, 0);
        disk.lose(loss, &mut draw).unwrap();
        assert_eq!(disk.lose(DiskLoss::All, &mut draw).unwrap(), 0, "{loss}");
        io::read_to_string(&mut file).unwrap()
    }

    #[test]
    fn what_was_not_synced_can_be_lost() {
        for (loss, left) in [
            (DiskLoss::All, &["ab"][..]),
            (DiskLoss::Suffix, &["aX", "aXcd", "ab"]),
            (DiskLoss::Torn, &["aX", "aXc", "aXcd", "ab"]),
            (DiskLoss::Reorder, &["aX", "aXcd", "ab", "abcd"]),
        ] {
            let seen: BTreeSet<_> = (0..100).map(|seed| after(loss, seed)).collect();
            assert!(seen.iter().eq(left), "{loss}: {seen:?}");
        }
    }
}
