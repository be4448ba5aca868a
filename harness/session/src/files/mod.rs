//! The files of run folders, and the others that tests read and write.

pub mod corpus;
pub mod keepable;
pub mod outputs;
pub mod scratch;
pub mod status;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;

/// The file that says how a run in virtual time is repeated.
pub const WORLD_FILE: &str = "world.json";

pub const TRACE_FILE: &str = "trace.jsonl";

/// The file with a failure's entry for a regression file.
pub const REGRESSION_FILE: &str = "regression.txt";

/// The beginning of the name of the folder in which a kept failure has run.
pub const KEPT: &str = "kept-";

/// Lists the subfolders of a folder, numbers in numerical order.
pub fn subfolders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<_> = entries
        .map(|entry| entry.path())
        .filter(|path| path.is_dir())
        .collect();
    paths.sort_by_key(|path| (path.as_os_str().len(), path.clone()));
    paths
}

/// Reads a JSON file. One that is missing or damaged is `null`.
pub fn read_json(path: &Path) -> Json {
    serde_json::from_slice(&fs::read(path).unwrap_or_default()).unwrap_or_default()
}
