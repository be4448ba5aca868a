//! The files of the programs that a shard has tested, so that its verdict does not stand for a later build.
//!
//! For example, shard 0 stores the digests of `./server`, which its subject file names, and of `./lib/log.py`, which a run
//! has opened. If either changes, `campaign run` repeats the shard.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_audit::programs::{dependency, named_or_loaded_by};
use tribunal_audit::world::{digest_of, opened_files};
use tribunal_histories::Digest;
use tribunal_session::files::{WORLD_FILE, subfolders};

use super::test::Test;

/// A digest for each file. The paths of those in the project are relative, so that it can be moved.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Programs(BTreeMap<PathBuf, Digest>);

fn in_project(path: &Path) -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here).unwrap_or(path).to_owned()
}

impl Programs {
    /// Takes the digests of the files that an audit names, before it runs.
    pub(super) fn of(test: &Test, arguments: &[String]) -> Self {
        let tail = arguments.iter().skip_while(|it| *it != "--").skip(1);
        let commands = match test {
            Test::Server(options) => options.commands(),
            Test::Program(command) => vec![command.clone()],
            _ => vec![tail.cloned().collect()],
        };

        let mut programs = Self::default();
        programs.add(named_or_loaded_by(&commands));
        programs
    }

    fn add(&mut self, files: impl IntoIterator<Item = PathBuf>) {
        for path in files
            .into_iter()
            .filter(|it| it.is_file() && !it.starts_with("/proc"))
        {
            if let Some(digest) = digest_of(&path) {
                self.0.entry(in_project(&path)).or_insert(digest);
            }
        }
    }

    /// Adds the files that the worlds in a folder have opened, apart from those of the system.
    pub(super) fn add_opened(&mut self, folder: &Path) {
        if !folder.join(WORLD_FILE).is_file() {
            return subfolders(folder).iter().for_each(|it| self.add_opened(it));
        }

        self.add(opened_files(folder).iter().filter_map(|it| dependency(it)));
    }

    /// Returns a file that this machine has with another content. Other machines may have other versions of the programs
    /// outside the project, so those count only `if_installed`.
    pub(super) fn changed(&self, if_installed: bool) -> Option<&Path> {
        let files = self
            .0
            .iter()
            .filter(|(path, _)| if_installed || path.is_relative());
        let mut changed =
            files.filter(|(path, then)| digest_of(path).is_some_and(|now| now != **then));
        changed.next().map(|it| &**it.0)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
