//! The configuration files that Tribunal fills in for nodes. They stay in the folder of a run, but their secrets do not.

use std::fs;
use std::path::Path;

use tribunal_engine::util::secrets;
use tribunal_histories::{NodeId, file};

const EXTENSION: &str = "files";

/// Returns the name of the folder with a node's files.
pub(crate) fn folder_name(node: NodeId) -> String {
    format!("{node}.{EXTENSION}")
}

/// Hides the secrets in the files of a run whose nodes have ended.
pub(crate) fn hide_secrets(run: &Path) {
    for entry in fs::read_dir(run).into_iter().flatten().flatten() {
        if entry.path().extension().is_some_and(|it| it == EXTENSION) {
            hide_below(&entry.path());
        }
    }
}

fn hide_below(path: &Path) {
    if path.is_symlink() {
        return;
    }
    for entry in fs::read_dir(path).into_iter().flatten().flatten() {
        hide_below(&entry.path());
    }

    if let Ok(text) = fs::read_to_string(path)
        && let hidden = secrets::hide_in_filled(&text)
        && hidden != text
        && file::write(path, hidden).is_err()
    {
        // The disk may be full, and nothing else can be done if this fails too.
        let _ = fs::remove_file(path);
    }
}
