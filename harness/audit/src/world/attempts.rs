//! Makes runs of a seed from which something was left out. The folder of each is kept until a smaller failing run is
//! found.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use tribunal_engine::experiment::Experiment;
use tribunal_engine::judge::Outcomes;

use super::InVirtualTime;
use super::script::Script;

/// See the [module](self).
pub(super) struct Attempts<'a, E> {
    runs: &'a InVirtualTime<E>,
    seed: u64,
    /// The folder that contains a folder for each run.
    folder: PathBuf,
    number: AtomicUsize,
}

/// A run that was made, and its folder.
pub(super) struct Attempt {
    pub(super) outcomes: Outcomes,
    pub(super) folder: PathBuf,
}

impl<'a, E: Experiment> Attempts<'a, E> {
    pub(super) fn new(runs: &'a InVirtualTime<E>, seed: u64) -> Self {
        Self {
            runs,
            seed,
            folder: runs.folder.join(format!("{seed}-tries")),
            number: AtomicUsize::new(0),
        }
    }

    /// Makes the run of a script.
    pub(super) fn run(&self, script: &Script, stop: &dyn Fn() -> bool) -> Option<Attempt> {
        let number = self.number.fetch_add(1, Ordering::Relaxed);
        let parent = self.folder.join(number.to_string());
        let outcomes = self
            .runs
            .live(self.seed, Some(script), &parent, stop)
            .ok()?;
        let folder = parent.join(self.seed.to_string());
        Some(Attempt { outcomes, folder })
    }

    /// Moves the folder of a run, and removes the folders of all others.
    pub(super) fn keep(self, folder: &Path) -> io::Result<PathBuf> {
        let kept = self.runs.folder.join(format!("{}-smaller", self.seed));
        fs::rename(folder, &kept)?;
        fs::remove_dir_all(&self.folder)?;
        Ok(kept)
    }
}
