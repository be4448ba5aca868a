//! The files that a run depends on, each with a digest, so that a replay can say which of them have changed.
//!
//! A program may also depend on the names in a folder, as Python does on those beside its script. So `/app/server.py`
//! comes with `/app/*`, whose digest is that of these names.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use tribunal_histories::Digest;

use super::moved::Moved;
pub(super) use crate::digests::LISTING;
use crate::digests::{CRC_TAG, digest_of};

/// Returns the digests of these files, and of the names in their folders. Leaves out what cannot be read.
pub(super) fn digests(files: &BTreeSet<PathBuf>) -> BTreeMap<PathBuf, Digest> {
    let listings: BTreeSet<_> = files.iter().map(|it| it.with_file_name(LISTING)).collect();
    let paths = files.iter().chain(&listings);
    let digests = paths.filter_map(|path| Some((path.clone(), digest_of(path)?)));
    digests.collect()
}

/// Leaves out the names in folders.
pub(super) fn only_files(all: &BTreeMap<PathBuf, Digest>) -> BTreeMap<PathBuf, Digest> {
    let mut files = all.clone();
    files.retain(|path, _| !path.ends_with(LISTING));
    files
}

/// Returns the recorded paths of the files that have changed. Old worlds have digests of another kind, so of their files
/// it is only known whether they are gone.
pub(super) fn changed<'a>(then: &'a BTreeMap<PathBuf, Digest>, moved: &Moved) -> Vec<&'a PathBuf> {
    let is_other = |(path, then): &(&PathBuf, &Digest)| {
        let is_comparable = path.ends_with(LISTING) || then.0 >> 32 == u64::from(CRC_TAG);
        digest_of(&moved.now(path)).is_none_or(|now| is_comparable && now != **then)
    };
    then.iter().filter(is_other).map(|(path, _)| path).collect()
}

/// Names a file, or the listing of a folder, in a report.
pub(super) fn describe(path: &Path) -> String {
    match path.parent() {
        Some(folder) if path.ends_with(LISTING) => {
            format!("the file names in {}", folder.display())
        }
        _ => path.display().to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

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
        let then = only_files(&then);
        assert_eq!(changed(&then, &Moved::default()), [&files[2], &files[1]]);
    }

    #[test]
    fn a_file_of_an_old_world_is_listed_only_if_it_is_gone() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("server");
        fs::write(&file, "1").unwrap();
        let then = [(file.clone(), Digest(7))].into();
        assert!(changed(&then, &Moved::default()).is_empty());

        fs::remove_file(&file).unwrap();
        assert_eq!(changed(&then, &Moved::default()), [&file]);
    }

    #[test]
    fn a_listing_is_not_named_like_a_pattern_of_files() {
        assert_eq!(describe(Path::new("/app/*")), "the file names in /app");
        assert_eq!(describe(Path::new("/app/server.py")), "/app/server.py");
    }
}
