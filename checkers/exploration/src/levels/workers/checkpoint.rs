//! The checkpoints of one worker, each from the beginning of a level.
//!
//! | file | content |
//! |---|---|
//! | `visited` | the fingerprints that the worker owns, level after level |
//! | `even/frontier`, `odd/frontier` | the routes that it has to visit in a level |
//! | `even/checkpoint`, `odd/checkpoint` | the manifest of that level, as for a single process |
//!
//! Two levels are kept, because a worker may die before it has saved level 8 and after its peers have. All of them then
//! have level 7: nobody saves level 9 until everybody has begun level 8.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::levels::files::{BLOCK, Extent, NumberFile, check_writable};
use crate::levels::store::{
    DAMAGED, Identity, MANIFEST, NOT_RESUMED, lock_folder, read_manifest, write_manifest,
};
use crate::route::Route;

const SLOTS: [&str; 2] = ["even", "odd"];
const VISITED: &str = "visited";
const FRONTIER: &str = "frontier";

const WORD_BYTES: usize = size_of::<u64>();

/// A level that was found in the folder.
struct SavedLevel {
    /// The worker's counters, the first of which is the level.
    counters: Vec<u64>,
    visited: NumberFile,
    frontier: NumberFile,
}

/// The state of a worker at the beginning of a level.
pub(super) struct Restored {
    pub(super) counters: Vec<u64>,
    pub(super) visited: Vec<u64>,
    pub(super) frontier: Vec<Route>,
}

pub(super) struct Checkpoints {
    folder: PathBuf,
    identity: Identity,
    saved: Vec<SavedLevel>,
    visited: Option<NumberFile>,
    _lock: File,
}

impl Checkpoints {
    /// Takes a folder. The error says why it cannot be used.
    pub(super) fn open(folder: &Path, identity: Identity, resume: bool) -> Result<Self, String> {
        let _lock = lock_folder(folder)?;

        let mut saved = Vec::new();
        for slot in SLOTS.map(|slot| folder.join(slot)) {
            let text = match fs::read_to_string(slot.join(MANIFEST)) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(format!("cannot read the checkpoint: {error}")),
                Ok(_) if !resume => return Err(NOT_RESUMED.to_owned()),
                Ok(text) => text,
            };

            let [counters, files] = read_manifest(&text, &identity)?;
            let open = |path: PathBuf, index: usize| {
                let &[length, sum] = files.as_chunks().0.get(index).ok_or(DAMAGED)?;
                NumberFile::open(&path, Extent { length, sum }).map_err(|_| DAMAGED)
            };
            saved.push(SavedLevel {
                counters,
                visited: open(folder.join(VISITED), 0)?,
                frontier: open(slot.join(FRONTIER), 1)?,
            });
        }

        Ok(Self {
            folder: folder.to_owned(),
            identity,
            saved,
            visited: None,
            _lock,
        })
    }

    pub(super) fn levels(&self) -> Vec<u64> {
        self.saved.iter().map(|it| it.counters[0]).collect()
    }

    /// Reads the level that all workers have, if there is one, and discards any other.
    pub(super) fn restore(&mut self, level: Option<u64>) -> io::Result<Option<Restored>> {
        let mut restored = None;
        for saved in std::mem::take(&mut self.saved) {
            if level != Some(saved.counters[0]) {
                self.clear_slot(saved.counters[0])?;
                continue;
            }

            restored = Some(Restored {
                counters: saved.counters,
                visited: read_all(&saved.visited)?,
                frontier: unpack(&read_all(&saved.frontier)?),
            });
            self.visited = Some(saved.visited);
        }
        Ok(restored)
    }

    /// Saves a level, given the fingerprints that are new since the last one. The first counter is the level.
    pub(super) fn save(
        &mut self,
        counters: &[u64],
        fingerprints: &[u64],
        routes: &[Route],
    ) -> io::Result<()> {
        let slot = self.clear_slot(counters[0])?;
        let mut frontier = NumberFile::create(&slot.join(FRONTIER))?;
        frontier.append(&mut routes.iter().flat_map(pack).map(Ok))?;

        let visited = match &mut self.visited {
            Some(visited) => visited,
            none => none.insert(NumberFile::create(&self.folder.join(VISITED))?),
        };
        visited.append(&mut fingerprints.iter().copied().map(Ok))?;

        let files = [visited.extent, frontier.extent].map(|it| [it.length, it.sum]);
        write_manifest(&slot, &self.identity, counters, files.as_flattened())
    }

    /// Removes the manifest in the slot of a level, and returns the slot's folder.
    fn clear_slot(&self, level: u64) -> io::Result<PathBuf> {
        let slot = self.folder.join(SLOTS[level as usize % SLOTS.len()]);
        let manifest = slot.join(MANIFEST);
        fs::create_dir_all(&slot)?;
        check_writable(&manifest)?;

        if manifest.exists() {
            fs::remove_file(manifest)?;
            // Not every system can sync a folder.
            let _ = File::open(&slot).and_then(|folder| folder.sync_all());
        }
        Ok(slot)
    }
}

fn read_all(file: &NumberFile) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::with_capacity(file.extent.length as usize);
    for block in 0..file.extent.length.div_ceil(BLOCK) {
        numbers.extend(file.block(block)?);
    }
    Ok(numbers)
}

/// Returns the length of a route, and then its bytes in words.
fn pack(Route(bytes): &Route) -> impl Iterator<Item = u64> {
    let word = |chunk: &[u8]| {
        u64::from_le_bytes(std::array::from_fn(|index| *chunk.get(index).unwrap_or(&0)))
    };
    [bytes.len() as u64]
        .into_iter()
        .chain(bytes.chunks(WORD_BYTES).map(word))
}

fn unpack(mut words: &[u64]) -> Vec<Route> {
    let mut routes = Vec::new();
    while let Some(&length) = words.split_off_first() {
        let (route, rest) = words.split_at((length as usize).div_ceil(WORD_BYTES));
        let bytes = route.iter().flat_map(|word| word.to_le_bytes());
        routes.push(Route(bytes.take(length as usize).collect()));
        words = rest;
    }
    routes
}
