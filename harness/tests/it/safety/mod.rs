//! With default settings, Tribunal changes nothing that is not its own, and stores no secret.

mod confinement;
mod dates;
mod edits;
mod files;
mod limits;
mod sandbox;
mod secrets;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::invocation::{Ended, PATH, Place};

/// Returns the content of each file below a folder. That of a link is its target.
fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if let Ok(target) = fs::read_link(&path) {
            files.insert(path, target.into_os_string().into_encoded_bytes());
        } else if path.is_dir() {
            files.extend(contents(&path));
        } else if path.is_file() {
            files.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    files
}

/// Runs a command under the limits that a line of the shell sets.
fn run_limited(place: &Place, limits: &str, arguments: &str) -> Ended {
    let script = format!("trap '' XFSZ; {limits}; exec \"$0\" {arguments}");
    Command::new("sh")
        .args(["-c", &script, env!("CARGO_BIN_EXE_tribunal")])
        .current_dir(place.path())
        .env("PATH", &*PATH)
        .env("NO_COLOR", "1")
        .env_remove("TRIBUNAL_REGRESSIONS")
        .env_remove("GITHUB_STEP_SUMMARY")
        .output()
        .unwrap()
        .into()
}
