//! Cleans up after a run. What programs wrote is kept. The nodes' data is kept unless the run was valid, up to a limit.

use std::fs;
use std::path::{Path, PathBuf};

use tribunal_engine::util::quantity::size;
use tribunal_report::progress::note;

/// The most bytes that are kept of the nodes' data of a run.
const DATA_BYTES_MAX: u64 = 512 << 20;

/// Removes empty files, and the nodes' data unless it is evidence. If there is too much data, the largest folders are
/// removed first.
pub(crate) fn tidy(folder: &Path, is_evidence: bool) {
    let mut data: Vec<(u64, PathBuf)> = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        match path.metadata() {
            Ok(entry) if entry.is_dir() => data.push((bytes_in(&path), path)),
            // If a file cannot be removed, that does no harm.
            Ok(entry) if entry.len() == 0 => drop(fs::remove_file(&path)),
            _ => {}
        }
    }

    let kept_max = if is_evidence { DATA_BYTES_MAX } else { 0 };
    for (path, bytes) in excess(data, kept_max) {
        let _ = fs::remove_dir_all(&path);
        if is_evidence {
            note(&format!(
                "note: removed {} ({}); at most {} of node data is kept for a run",
                path.display(),
                size(bytes),
                size(DATA_BYTES_MAX)
            ));
        }
    }
    let _ = fs::remove_dir(folder);
}

/// Returns the largest of these folders, as many as must be removed so that the others are within the limit.
fn excess(mut data: Vec<(u64, PathBuf)>, kept_max: u64) -> Vec<(PathBuf, u64)> {
    data.sort();
    let mut kept = 0;
    data.retain(|(bytes, _)| {
        kept += bytes;
        kept_max == 0 || kept > kept_max
    });
    data.into_iter()
        .map(|(bytes, path)| (path, bytes))
        .collect()
}

/// Returns the total size of the files in a folder.
fn bytes_in(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_in(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    });
    sizes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_folders_go_first() {
        let data = [("n1", 70), ("n2", 200), ("n3", 30)];
        let data = data.map(|(name, bytes)| (bytes, PathBuf::from(name)));
        let gone = |kept_max| {
            let gone = excess(data.to_vec(), kept_max).into_iter();
            gone.map(|(path, _)| path.display().to_string())
                .collect::<Vec<_>>()
        };
        assert_eq!(gone(300), Vec::<String>::new());
        assert_eq!(gone(299), ["n2"]);
        assert_eq!(gone(50), ["n1", "n2"]);
        assert_eq!(gone(0), ["n3", "n1", "n2"]);
    }

    #[test]
    fn the_size_of_a_folder_is_that_of_all_its_files() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("wal")).unwrap();
        fs::write(folder.path().join("wal/1"), [0; 700]).unwrap();
        fs::write(folder.path().join("table"), [0; 50]).unwrap();
        assert_eq!(bytes_in(folder.path()), 750);
    }
}
