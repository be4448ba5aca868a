//! Files of 64-bit numbers: the links of a search, and sorted runs of its fingerprints.

use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use tribunal_histories::file::{self, Mark};

/// The numbers that are read at a time: 16 kB.
pub(super) const BLOCK: u64 = 2_048;

/// Every file of a search begins with this.
pub(super) const SIGNATURE: &str = "tribunal-checkpoint";

const MARK: Mark = Mark {
    name: "part of a checkpoint",
    forms: &[(SIGNATURE, "")],
};

/// Returns whether a search has written this file.
pub(super) fn is_ours(path: &Path) -> bool {
    MARK.is_on(path)
}

/// Fails if a write to this path would destroy somebody else's data. A killed search may have left an empty file.
pub(super) fn check_writable(path: &Path) -> io::Result<()> {
    MARK.check(path).map_err(|_| {
        let name = path.file_name().unwrap_or_default().display();
        io::Error::other(format!(
            "`{name}` is not part of a checkpoint; move it, or choose another folder"
        ))
    })
}

/// Returns the position of a number in its file.
fn position(index: u64) -> SeekFrom {
    SeekFrom::Start(SIGNATURE.len() as u64 + index * 8)
}

/// The length of a file in numbers, and their sum, which reveals damage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) length: u64,
    pub(super) sum: u64,
}

impl Extent {
    fn add(&mut self, number: u64) {
        self.length += 1;
        self.sum = self.sum.rotate_left(1).wrapping_add(number);
    }
}

/// A file that only grows.
#[derive(Debug)]
pub(super) struct NumberFile {
    file: Mutex<File>,
    pub(super) path: PathBuf,
    pub(super) extent: Extent,
    /// The first number of each block.
    firsts: Vec<u64>,
}

impl NumberFile {
    fn with(path: &Path) -> io::Result<Self> {
        Ok(Self {
            file: Mutex::new(File::options().read(true).write(true).open(path)?),
            path: path.to_owned(),
            extent: Extent::default(),
            firsts: Vec::new(),
        })
    }

    pub(super) fn create(path: &Path) -> io::Result<Self> {
        check_writable(path)?;
        file::write(path, SIGNATURE)?;
        Self::with(path)
    }

    /// Opens a file, and checks its beginning. Whatever follows that was written after the checkpoint, and is ignored.
    pub(super) fn open(path: &Path, expected: Extent) -> io::Result<Self> {
        let mut file = Self::with(path)?;
        file.extent = expected;
        let mut found = Extent::default();
        for block in 0..expected.length.div_ceil(BLOCK) {
            let numbers = file.block(block)?;
            file.firsts.push(numbers[0]);
            numbers.into_iter().for_each(|number| found.add(number));
        }
        if found != expected {
            return Err(io::Error::other("its checksum is wrong"));
        }
        Ok(file)
    }

    /// Reads a block. The last one may be short.
    pub(super) fn block(&self, block: u64) -> io::Result<Vec<u64>> {
        let length = BLOCK.min(self.extent.length - block * BLOCK);
        let mut bytes = vec![0; length as usize * 8];
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(position(block * BLOCK))?;
        file.read_exact(&mut bytes)?;
        Ok(bytes
            .as_chunks()
            .0
            .iter()
            .map(|number| u64::from_le_bytes(*number))
            .collect())
    }

    /// Appends numbers, and waits until they are on the disk. After an error, the file must not be used any more.
    pub(super) fn append(
        &mut self,
        numbers: &mut dyn Iterator<Item = io::Result<u64>>,
    ) -> io::Result<()> {
        let file = self.file.get_mut().unwrap_or_else(PoisonError::into_inner);
        file.seek(position(self.extent.length))?;
        let mut out = BufWriter::with_capacity(1 << 20, &*file);
        for number in numbers {
            let number = number?;
            if self.extent.length.is_multiple_of(BLOCK) {
                self.firsts.push(number);
            }
            self.extent.add(number);
            out.write_all(&number.to_le_bytes())?;
        }
        out.flush()?;
        file.sync_data()
    }

    /// Calls `found` with each of these numbers that the file has. Both must be sorted. Only blocks that may have one of
    /// the numbers are read, and in order.
    pub(super) fn intersect(&self, numbers: &[u64], found: &mut dyn FnMut(u64)) -> io::Result<()> {
        let mut rest = numbers;
        while let Some(lowest) = rest.first() {
            let next = self.firsts.partition_point(|first| first <= lowest);
            let end = self.firsts.get(next);
            let (inside, after) =
                rest.split_at(rest.partition_point(|number| end.is_none_or(|end| number < end)));
            if let Some(block) = next.checked_sub(1) {
                let block = self.block(block as u64)?;
                let inside = inside
                    .iter()
                    .filter(|number| block.binary_search(number).is_ok());
                inside.for_each(|number| found(*number));
            }
            rest = after;
        }
        Ok(())
    }

    /// Writes a sorted file with the numbers of sorted files and of a sorted list. Removes it after an error.
    pub(super) fn merged(path: &Path, files: &[Self], numbers: Vec<u64>) -> io::Result<Self> {
        let mut sources = vec![Source {
            file: None,
            next_block: 0,
            numbers: numbers.into_iter(),
        }];
        for file in files {
            let mut source = Source {
                file: Some(file),
                next_block: 0,
                numbers: Vec::new().into_iter(),
            };
            source.refill()?;
            sources.push(source);
        }
        let mut lowest = std::iter::from_fn(|| {
            let left = sources.iter_mut().filter(|source| source.numbers.len() > 0);
            let source = left.min_by_key(|source| source.numbers.as_slice()[0])?;
            let number = source.numbers.next()?;
            Some(source.refill().map(|()| number))
        });

        let mut merged = Self::create(path)?;
        if let Err(error) = merged.append(&mut lowest) {
            // The first error is the one to report.
            let _ = fs::remove_file(path);
            return Err(error);
        }
        Ok(merged)
    }
}

/// The rest of a sorted file or list.
struct Source<'a> {
    file: Option<&'a NumberFile>,
    next_block: u64,
    numbers: std::vec::IntoIter<u64>,
}

impl Source<'_> {
    fn refill(&mut self) -> io::Result<()> {
        if self.numbers.len() == 0
            && let Some(file) = self.file
            && self.next_block * BLOCK < file.extent.length
        {
            self.numbers = file.block(self.next_block)?.into_iter();
            self.next_block += 1;
        }
        Ok(())
    }
}
