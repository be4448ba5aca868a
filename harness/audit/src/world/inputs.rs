//! The files that a run depends on, each with a digest, so that a replay can say which of them have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use tribunal_histories::Digest;
use tribunal_virtual_time::file_digest;

use super::moved::Moved;

/// Files whose digests are known, by path, with their size and time. A hundred runs of a server open the same files.
static KNOWN: Mutex<BTreeMap<PathBuf, (u64, SystemTime, Digest)>> = Mutex::new(BTreeMap::new());

fn digest(path: &Path) -> io::Result<Digest> {
    let metadata = fs::metadata(path)?;
    let (size, changed) = (metadata.len(), metadata.modified()?);
    let known = || KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((known_size, known_changed, digest)) = known().get(path)
        && (*known_size, *known_changed) == (size, changed)
    {
        return Ok(*digest);
    }
    let digest = Digest(file_digest(path)?);
    known().insert(path.to_owned(), (size, changed, digest));
    Ok(digest)
}

/// Returns the digests of these files. Leaves out files that cannot be read.
pub(super) fn digests(files: &BTreeSet<PathBuf>) -> BTreeMap<PathBuf, Digest> {
    let digests = files
        .iter()
        .filter_map(|path| Some((path.clone(), digest(path).ok()?)));
    digests.collect()
}

/// Returns the recorded paths of the files that have changed.
pub(super) fn changed<'a>(then: &'a BTreeMap<PathBuf, Digest>, moved: &Moved) -> Vec<&'a PathBuf> {
    let is_other =
        |(path, then): &(&PathBuf, &Digest)| digest(&moved.now(path)).ok() != Some(**then);
    then.iter().filter(is_other).map(|(path, _)| path).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_and_deleted_files_are_listed() {
        let folder = tempfile::tempdir().unwrap();
        let files = ["same", "other", "gone"].map(|name| folder.path().join(name));
        files.iter().for_each(|path| fs::write(path, "1").unwrap());
        let then = digests(&files.iter().cloned().collect());
        assert!(changed(&then, &Moved::default()).is_empty());
        fs::write(&files[1], "12").unwrap();
        fs::remove_file(&files[2]).unwrap();
        assert_eq!(changed(&then, &Moved::default()), [&files[2], &files[1]]);
    }
}
