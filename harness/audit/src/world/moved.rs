//! Finds the files of a recorded run on the machine that replays it.
//!
//! For example, a run was recorded in `/builds/app`, and its folder was downloaded to `/home/me/app/target/tribunal`.
//! The files that the run had opened are found below `/home/me/app`, so the replay's world shows that folder at
//! `/builds/app`. Its programs then see the same paths as before.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;
use tribunal_histories::Digest;

use super::inputs;

/// The number of folders above the working directory that may have moved with it.
const LEVELS: usize = 4;

/// Recorded paths, each with its path now. A later one takes precedence.
#[derive(Clone, Debug, Default)]
pub(super) struct Moved(pub(super) Vec<(PathBuf, PathBuf)>);

impl Moved {
    /// Finds the recorded working `directory` among the `candidates` and the folders above them. It is where most of the
    /// recorded `files` are unchanged.
    pub(super) fn find(
        directory: &Path,
        files: &BTreeMap<PathBuf, Digest>,
        candidates: &[PathBuf],
    ) -> Self {
        let files = &inputs::only_files(files);
        let score = |moved: &Self| {
            let is_there = fs::read_dir(moved.now(directory)).is_ok();
            is_there.then(|| files.len() - inputs::changed(files, moved).len())
        };

        let mut best = Self::default();
        let mut places = Vec::from_iter(candidates.iter().flat_map(|it| it.ancestors()));
        places.retain(|place| !contains(place, directory));
        if let Some(copy) = copied_checkout(directory, files, candidates) {
            best.0.push((directory.to_owned(), copy.to_owned()));
            places = vec![copy];
        }

        let mut most = score(&best);
        for level in 0..LEVELS {
            for place in &places {
                let (Some(then), Some(now)) = (
                    directory.ancestors().nth(level),
                    place.ancestors().nth(level),
                ) else {
                    continue;
                };
                if most == Some(files.len())
                    || then == now
                    || then.parent().is_none()
                    || then.is_relative()
                {
                    continue;
                }
                let moved = Self(vec![(then.to_owned(), now.to_owned())]);
                let found = score(&moved);
                if found > most {
                    (best, most) = (moved, found);
                }
            }
        }
        best
    }

    /// Finds the folders of the recorded `PATH` that are gone, such as a virtual environment, among the `candidates`.
    pub(super) fn find_programs(
        &mut self,
        path: &str,
        files: &BTreeMap<PathBuf, Digest>,
        candidates: &[PathBuf],
    ) {
        let files = &inputs::only_files(files);
        for folder in std::env::split_paths(path).filter(|it| it.is_absolute()) {
            let then = installation(&folder);
            if self.now(&folder).exists() || !files.keys().any(|it| it.starts_with(then)) {
                continue;
            }

            // A new virtual environment may have only files that contain its own path.
            let score = |moved: &Self| {
                let present = files.keys().filter(|it| moved.now(it).exists()).count();
                (files.len() - inputs::changed(files, moved).len(), present)
            };
            let before = self.clone();
            for candidate in candidates.iter().filter_map(|it| fs::canonicalize(it).ok()) {
                let mut moved = before.clone();
                moved
                    .0
                    .push((then.to_owned(), installation(&candidate).to_owned()));
                // A folder must come before those inside it.
                moved.0.sort();
                if score(&moved) > score(self) {
                    *self = moved;
                }
            }
        }
    }

    /// Updates every path in a serialized plan.
    pub(super) fn relocate(&self, plan: &mut Json) {
        match plan {
            Json::String(text) => *text = self.text_now(text),
            Json::Array(items) => items.iter_mut().for_each(|it| self.relocate(it)),
            Json::Object(fields) => fields.values_mut().for_each(|it| self.relocate(it)),
            _ => {}
        }
    }

    /// Like [`Self::now`], for a text that may be a path.
    pub(super) fn text_now(&self, text: &str) -> String {
        self.now(Path::new(text)).display().to_string()
    }

    /// Returns where a recorded path is now.
    pub(super) fn now(&self, path: &Path) -> PathBuf {
        let moved = self.0.iter().rev().find_map(|(then, now)| {
            let rest = path.strip_prefix(then).ok()?;
            Some(now.components().chain(rest.components()).collect())
        });
        moved.unwrap_or_else(|| path.to_owned())
    }
}

/// Returns a copy of the working `directory` that contains all `candidates`, and most of its files. The user means this
/// copy, even if the original still exists and has changed less.
fn copied_checkout<'a>(
    directory: &Path,
    files: &BTreeMap<PathBuf, Digest>,
    candidates: &'a [PathBuf],
) -> Option<&'a Path> {
    let names = Vec::from_iter(
        files
            .keys()
            .filter_map(|it| it.strip_prefix(directory).ok()),
    );
    let has_files =
        |place: &Path| 2 * names.iter().filter(|it| place.join(it).exists()).count() > names.len();

    let mut places = candidates.first()?.ancestors();
    let place = places
        .find(|place| candidates.iter().all(|it| it.starts_with(place)) && has_files(place))?;
    (!contains(place, directory) && directory.is_absolute()).then_some(place)
}

/// Returns whether the recorded `directory` still exists in this place. Then it has not moved there, even if the place has
/// the same files, as a checkout has those of a work tree inside it.
fn contains(place: &Path, directory: &Path) -> bool {
    directory.starts_with(place) && directory.exists()
}

/// Returns the folder that moves together with one of the `PATH`: `/app/venv` for `/app/venv/bin`.
fn installation(folder: &Path) -> &Path {
    let parent = folder.parent().filter(|it| it.parent().is_some());
    parent.filter(|_| folder.ends_with("bin")).unwrap_or(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkout_is_found_with_the_files_beside_the_working_directory() {
        let folder = tempfile::tempdir().unwrap();
        let [then, now] = ["ci", "laptop"].map(|name| folder.path().join(name));
        fs::create_dir_all(then.join("tests/runs/0")).unwrap();
        fs::write(then.join("server"), "1").unwrap();
        let files = inputs::digests(&[then.join("server")].into());
        let find =
            |root: &Path| Moved::find(&then.join("tests"), &files, &[root.join("tests/runs/0")]);
        assert!(find(&then).0.is_empty());

        fs::rename(&then, &now).unwrap();
        assert_eq!(find(&now).0, [(then.clone(), now.clone())]);
    }

    #[test]
    fn a_copy_with_the_run_is_preferred_to_the_unchanged_original() {
        let folder = tempfile::tempdir().unwrap();
        let [original, copy] = ["original", "copy"].map(|name| {
            let root = folder.path().join(name);
            fs::create_dir(&root).unwrap();
            fs::write(root.join("server"), name).unwrap();
            root
        });
        let files = inputs::digests(&[original.join("server")].into());
        let find =
            |run: &Path| Moved::find(&original, &files, &[copy.clone(), run.join("runs/0")]).0;

        assert_eq!(find(&copy), [(original.clone(), copy.clone())]);
        assert_eq!(find(&original), []);
    }

    #[test]
    fn a_copy_in_the_folder_above_hides_no_change() {
        let outer = tempfile::tempdir().unwrap();
        let project = outer.path().join("project");
        let server = project.join("server");
        fs::create_dir(&project).unwrap();
        fs::write(&server, "1").unwrap();
        fs::copy(&server, outer.path().join("server")).unwrap();
        let files = inputs::digests(&[server.clone()].into());
        let find = || Moved::find(&project, &files, &[project.clone(), project.join("runs/0")]).0;

        fs::write(&server, "fixed").unwrap();
        assert_eq!(find(), []);
        fs::remove_file(&server).unwrap();
        assert_eq!(find(), []);
    }

    #[test]
    fn a_virtual_environment_that_is_gone_is_found_on_the_path() {
        let folder = tempfile::tempdir().unwrap();
        let [then, other, now] =
            [("ci", "1"), ("other", "2"), ("laptop", "1")].map(|(name, text)| {
                let root = folder.path().canonicalize().unwrap().join(name);
                fs::create_dir_all(root.join("bin")).unwrap();
                fs::write(root.join("library.py"), text).unwrap();
                root
            });
        let files = inputs::digests(&[then.join("library.py")].into());
        let find = || {
            let (mut moved, path) = (Moved::default(), format!("{}/bin", then.display()));
            moved.find_programs(&path, &files, &[other.join("bin"), now.join("bin")]);
            moved.0
        };

        // An old copy must not hide a change.
        fs::write(then.join("library.py"), "fixed").unwrap();
        assert!(find().is_empty());

        fs::remove_dir_all(&then).unwrap();
        assert_eq!(find(), [(then.clone(), now.clone())]);
    }
}
