//! Keeps what a [fresh copy](super::copies) has shown, for later audits of the same system.
//!
//! An entry is named by the plan, and lists the files that the copy has opened. A system may also depend on something else,
//! such as a file that did not exist. So a stale entry must not decide a verdict:
//!
//! - Only a copy in which nothing failed is kept, so it excuses no failure of a later system.
//! - If a run falls short of an entry, the audit [examines a new copy](BaselineCache::distrust).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tribunal_engine::recovery::Baseline;
use tribunal_histories::Digest;
use tribunal_report::directory::write_json;

use super::moved::Moved;
use super::recipe::Recipe;
use super::{copies, inputs};

/// Its folder beside the run folders.
const FOLDER: &str = ".fresh-copies";

#[derive(Clone, Debug)]
pub struct BaselineCache {
    folder: PathBuf,
    /// The entries that this audit has taken, and not checked.
    taken: Arc<Mutex<BTreeSet<PathBuf>>>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    files: BTreeMap<PathBuf, Digest>,
    baseline: Baseline,
}

impl BaselineCache {
    pub fn in_folder(out: &Path) -> Self {
        Self {
            folder: out.join(FOLDER),
            taken: Arc::default(),
        }
    }

    fn taken(&self) -> MutexGuard<'_, BTreeSet<PathBuf>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn path(&self, recipe: &Recipe) -> Option<PathBuf> {
        Some(
            self.folder
                .join(format!("{}.json", recipe.system_digest()?)),
        )
    }

    /// Returns the baseline of a run's system, if that has not changed since it was stored.
    pub(super) fn get(&self, recipe: &Recipe) -> Option<Baseline> {
        let path = self.path(recipe)?;
        let Entry { files, baseline } = copies::read(&path)?;
        if !inputs::changed(&files, &Moved::default()).is_empty() {
            return None;
        }

        self.taken().insert(path);
        Some(baseline)
    }

    /// Removes the entry of a run's system, if this audit relies on it. Returns whether it did.
    pub(super) fn distrust(&self, recipe: &Recipe) -> bool {
        let path = self.path(recipe).filter(|it| self.taken().remove(it));
        // Another audit may have removed it.
        path.map(fs::remove_file).is_some()
    }

    /// Stores a baseline that excuses nothing, with the files that its copies have opened. If that fails, the next audit only takes longer.
    pub(super) fn put(&self, recipe: &Recipe, opened: &BTreeSet<PathBuf>, baseline: Baseline) {
        let files = inputs::digests(opened);
        if let Some(path) = self.path(recipe)
            && baseline.excuses_nothing()
            && fs::create_dir_all(&self.folder).is_ok()
        {
            let _ = write_json(&path, &Entry { files, baseline });
        }
    }
}
