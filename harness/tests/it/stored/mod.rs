//! What users have stored keeps its meaning: files, seeds and command lines. The samples are in `tests/stored`.

mod formats;
mod pinned;

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::invocation::Place;

fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/stored")
        .join(name)
}

/// Returns a place with a copy of each of these files or folders, under its last name.
fn place_with(samples: &[&str]) -> Place {
    let place = Place::new();
    for from in samples.iter().map(|name| sample(name)) {
        copy(&from, &place.path().join(from.file_name().unwrap()));
    }
    place
}

fn copy(from: &Path, to: &Path) {
    if !from.is_dir() {
        fs::copy(from, to).unwrap_or_else(|error| panic!("{}: {error}", from.display()));
        return;
    }

    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        copy(&entry.path(), &to.join(entry.file_name()));
    }
}
