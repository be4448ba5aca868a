//! The states of a search by levels: the newest in memory, and the others on disk.
//!
//! | file | content |
//! |---|---|
//! | `links` | the [`Link`] of each state, in the order in which states were found; its end is the frontier |
//! | `visited-7` | sorted fingerprints; a new run swallows those that are not much larger, so there are few |
//! | `checkpoint` | a line for each fact: the format, the search, the position, the counters, the files |
//!
//! `checkpoint` is replaced by a rename, after the files that it names are on the disk and before others are removed.
//! So whenever the process dies or a write fails, it describes a state in which the search once was.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use tribunal_histories::file::Draft;
use tribunal_histories::fingerprint;

use super::files::{BLOCK, Extent, NumberFile, SIGNATURE, check_writable, is_ours};
use crate::identity::BUILD;

/// The first line of a checkpoint. The number increases when other builds can no longer read how far it got.
const FORMAT: (&str, &str) = (SIGNATURE, "1");

pub(super) const MANIFEST: &str = "checkpoint";
const LINKS: &str = "links";
const RUN: &str = "visited-";

/// The action by which a state was reached first: the number of the state before, and the index of the action among the
/// actions of that state.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Link(u64);

impl Link {
    const ACTION_BITS: u32 = 24;

    pub(super) fn new(parent: u64, action: usize) -> Self {
        assert!(
            action >> Self::ACTION_BITS == 0,
            "a state has fewer than 2^24 actions"
        );
        Self(parent << Self::ACTION_BITS | action as u64)
    }

    pub(super) fn parent(self) -> u64 {
        self.0 >> Self::ACTION_BITS
    }

    pub(super) fn action(self) -> usize {
        (self.0 % (1 << Self::ACTION_BITS)) as usize
    }
}

/// The block of links that was read last.
#[derive(Default)]
pub(super) struct Window(Option<(u64, Vec<u64>)>);

/// Named facts that must be equal for a search to continue another one.
pub(super) type Identity = Vec<(&'static str, String)>;

/// See the [module](self).
#[derive(Default)]
pub(super) struct Store {
    links: Option<NumberFile>,
    /// The links that follow those in the file.
    pub(super) new_links: Vec<Link>,
    /// The runs of fingerprints, largest first.
    runs: Vec<NumberFile>,
    /// The number of each run.
    run_numbers: Vec<u64>,
    /// Held while a search uses a folder of checkpoints.
    lock: Option<File>,
}

impl Store {
    /// Returns the number of states on disk.
    pub(super) fn saved(&self) -> u64 {
        self.links.as_ref().map_or(0, |links| links.extent.length)
    }

    pub(super) fn len(&self) -> u64 {
        self.saved() + self.new_links.len() as u64
    }

    pub(super) fn link(&self, index: u64, window: &mut Window) -> io::Result<Link> {
        let Some(links) = self.links.as_ref().filter(|_| index < self.saved()) else {
            return Ok(self.new_links[(index - self.saved()) as usize]);
        };
        let (_, numbers) = match &mut window.0 {
            Some(known) if known.0 == index / BLOCK => known,
            other => other.insert((index / BLOCK, links.block(index / BLOCK)?)),
        };
        Ok(Link(numbers[(index % BLOCK) as usize]))
    }

    /// Calls `found` with each of these sorted fingerprints that is on disk.
    pub(super) fn find_saved(
        &self,
        fingerprints: &[u64],
        found: &mut dyn FnMut(u64),
    ) -> io::Result<()> {
        self.runs
            .iter()
            .try_for_each(|run| run.intersect(fingerprints, found))
    }

    /// Moves the new links and their sorted fingerprints to the disk, and writes a checkpoint with these counters.
    pub(super) fn save(
        &mut self,
        folder: &Path,
        fingerprints: Vec<u64>,
        identity: &Identity,
        counters: &[u64],
    ) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        let links = match &mut self.links {
            Some(links) => links,
            none => none.insert(NumberFile::create(&folder.join(LINKS))?),
        };
        links.append(&mut self.new_links.drain(..).map(|link| Ok(link.0)))?;
        let mut files = vec![links.extent.length, links.extent.sum];

        let (mut kept, mut length) = (self.runs.len(), fingerprints.len() as u64);
        while kept > 0 && self.runs[kept - 1].extent.length <= 2 * length {
            kept -= 1;
            length += self.runs[kept].extent.length;
        }
        let mut swallowed = Vec::new();
        if length > 0 {
            let path = |number| folder.join(format!("{RUN}{number}"));
            let mut number = self.run_numbers.last().map_or(0, |last| last + 1);
            while check_writable(&path(number)).is_err() {
                number += 1;
            }
            let run = NumberFile::merged(&path(number), &self.runs[kept..], fingerprints)?;
            swallowed = self.runs.split_off(kept);
            self.runs.push(run);
            self.run_numbers.truncate(kept);
            self.run_numbers.push(number);
        }

        for (number, run) in self.run_numbers.iter().zip(&self.runs) {
            files.extend([*number, run.extent.length, run.extent.sum]);
        }
        write_manifest(folder, identity, counters, &files)?;
        swallowed
            .iter()
            .try_for_each(|run| fs::remove_file(&run.path))
    }

    /// Takes a folder for checkpoints. Returns the counters of the checkpoint that it has, if it has one.
    ///
    /// # Errors
    /// Says why the folder or its checkpoint cannot be used.
    pub(super) fn open(
        folder: &Path,
        identity: &Identity,
        resume: bool,
    ) -> Result<(Self, Option<Vec<u64>>), String> {
        let check = |name| check_writable(&folder.join(name)).map_err(|error| error.to_string());
        check(MANIFEST)?;

        let mut store = Self {
            lock: Some(lock_folder(folder)?),
            ..Self::default()
        };

        let text = match fs::read_to_string(folder.join(MANIFEST)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return check(LINKS).map(|()| (store, None));
            }
            Ok(_) if !resume => {
                return Err(NOT_RESUMED.to_owned());
            }
            text => text.map_err(|error| format!("cannot read the checkpoint: {error}"))?,
        };
        let [counters, files] = read_manifest(&text, identity)?;
        let (&[length, sum], runs) = files.split_first_chunk().ok_or(DAMAGED)?;
        let open = |name: &str, length, sum| {
            let file = NumberFile::open(&folder.join(name), Extent { length, sum });
            file.map_err(|error| {
                format!("cannot use `{name}`: {error}; remove the folder to start again")
            })
        };
        store.links = Some(open(LINKS, length, sum)?);
        for &[number, length, sum] in runs.as_chunks().0 {
            store
                .runs
                .push(open(&format!("{RUN}{number}"), length, sum)?);
            store.run_numbers.push(number);
        }

        store.remove_leftovers(folder);
        Ok((store, Some(counters)))
    }

    /// Removes runs that a process wrote or should have removed just before it died. If that fails, they only take space.
    fn remove_leftovers(&self, folder: &Path) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let name = entry.file_name();
            let number = name
                .to_str()
                .and_then(|name| name.strip_prefix(RUN)?.parse().ok());
            if number.is_some_and(|number| !self.run_numbers.contains(&number))
                && is_ours(&entry.path())
            {
                let _ = fs::remove_file(entry.path());
            }
        }
    }

    /// Removes the files of a search without checkpoints. If that fails, they only take space.
    pub(super) fn remove(self, folder: &Path) {
        for file in self.links.iter().chain(&self.runs) {
            let _ = fs::remove_file(&file.path);
        }
        if self.links.is_some() && is_ours(&folder.join(MANIFEST)) {
            let _ = fs::remove_file(folder.join(MANIFEST));
        }
        let _ = fs::remove_dir(folder);
    }

    pub(super) fn has_checkpoints(&self) -> bool {
        self.lock.is_some()
    }
}

pub(super) const NOT_RESUMED: &str =
    "there is a checkpoint already; resume it, or choose another folder";
pub(super) const DAMAGED: &str = "the checkpoint is damaged; remove the folder to start again";

/// Creates a folder of checkpoints, and keeps other searches out while the returned file is open.
pub(super) fn lock_folder(folder: &Path) -> Result<File, String> {
    let lock = fs::create_dir_all(folder).and_then(|()| {
        File::options()
            .append(true)
            .create(true)
            .open(folder.join("lock"))
    });
    let lock = lock.map_err(|error| format!("cannot write checkpoints here: {error}"))?;
    // Some network file systems have no locks.
    if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
        return Err(
            "another search is using this folder; wait for it, or choose another".to_owned(),
        );
    }
    Ok(lock)
}

pub(super) fn write_manifest(
    folder: &Path,
    identity: &Identity,
    counters: &[u64],
    files: &[u64],
) -> io::Result<()> {
    let listed = |numbers: &[u64]| {
        numbers
            .iter()
            .map(u64::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let mut text = format!("{}\t{}\n", FORMAT.0, FORMAT.1);
    for (name, value) in identity {
        text += &format!("{name}\t{value}\n");
    }
    text += &format!("counters\t{}\nfiles\t{}\n", listed(counters), listed(files));
    text += &format!("checksum\t{}\n", fingerprint(&(counters, files)));

    let path = folder.join(MANIFEST);
    check_writable(&path)?;
    let mut draft = Draft::new(&path)?;
    draft.write_all(text.as_bytes())?;
    draft.finish_durably()
}

/// Returns the counters and the files of a checkpoint, if it belongs to this search.
pub(super) fn read_manifest(text: &str, identity: &Identity) -> Result<[Vec<u64>; 2], String> {
    let value = |name: &str| {
        let mut lines = text.lines().filter_map(|line| line.split_once('\t'));
        lines
            .find_map(|(key, value)| (key == name).then_some(value))
            .ok_or(DAMAGED)
    };
    let version = value(FORMAT.0)?;
    if version != FORMAT.1 {
        return Err(format!(
            "the checkpoint has format version {version}, but this build reads version {}; use the build that wrote it",
            FORMAT.1
        ));
    }

    let numbers = |name: &str| {
        let numbers = value(name)?
            .split(' ')
            .map(|number| number.parse().map_err(|_| DAMAGED));
        numbers.collect::<Result<Vec<u64>, _>>()
    };
    let (counters, files) = (numbers("counters")?, numbers("files")?);
    if numbers("checksum")? != [fingerprint(&(&counters[..], &files[..]))] {
        return Err(DAMAGED.to_owned());
    }

    if !identity.contains(&(BUILD, value(BUILD)?.to_owned())) {
        let (level, states) = counters.first().zip(files.first()).ok_or(DAMAGED)?;
        return Err(format!(
            "a different build wrote this checkpoint, and reached {states} states at depth {}. That proves nothing about this build; resume it with that executable, or choose another folder",
            level + 1
        ));
    }
    for (name, own) in identity {
        if value(name)? != own {
            return Err(format!(
                "the checkpoint belongs to a search with a different {name}; repeat the command that wrote it, or choose another folder"
            ));
        }
    }
    Ok([counters, files])
}
