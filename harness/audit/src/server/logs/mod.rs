//! Reads what servers have printed and stored.

pub(super) mod errors;
pub(super) mod etcd;
pub(super) mod lines;
pub(super) mod redis_cluster;
pub(super) mod reports;
pub(super) mod zookeeper;

use std::io;
use std::path::{Path, PathBuf};

/// Returns the files of a folder whose names meet a condition, sorted.
pub(super) fn files(folder: &Path, is_wanted: impl Fn(&str) -> bool) -> io::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder)
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", folder.display())))?;
    let mut files = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(&is_wanted) {
            files.push(entry.path());
        }
    }
    files.sort_by_key(|file| (file.as_os_str().len(), file.clone()));
    Ok(files)
}

#[cfg(test)]
mod testing {
    use std::fs;

    use tempfile::TempDir;
    use tribunal_checkers::properties::events::{EventChecker, EventReader};

    use super::*;

    /// Creates a folder for each node, with these files.
    pub(super) fn folders(nodes: &[Vec<(&str, Vec<u8>)>]) -> (TempDir, Vec<PathBuf>) {
        let (place, mut folders) = (tempfile::tempdir().unwrap(), Vec::new());
        for (node, files) in nodes.iter().enumerate() {
            let folder = place.path().join(node.to_string());
            fs::create_dir(&folder).unwrap();
            for (path, bytes) in files {
                fs::write(folder.join(path), bytes).unwrap();
            }
            folders.push(folder);
        }
        (place, folders)
    }

    /// Returns the property that dumps violate.
    pub(super) fn violated(dumps: &[String]) -> Option<&'static str> {
        let mut reader = EventReader::new(EventChecker::default());
        for node in 0..dumps.len() {
            reader.add_source("dump", node);
        }
        let mut files = Vec::from_iter(dumps.iter().map(String::as_bytes));
        reader.read_all(&mut files, &mut |_| true).unwrap();

        let monitor = reader.finish(|_, _| None);
        assert!(monitor.events().unwrap().error().is_none(), "{dumps:?}");
        assert!(monitor.exercised().count() > 0);
        monitor.violation().map(|violation| violation.property)
    }
}
