//! Makes sure that all runs of an audit test the same programs.
//!
//! For example, `./server` is built again in the tenth minute of a search. Half of the runs would describe one system,
//! and half another. So the first run that ends after the change is unknown, and ends the search. A failure that was
//! found before it still counts.

mod named;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::SystemTime;

use tribunal_checkers::Verdict;
use tribunal_engine::search::sweep::SAME_PROGRAMS;
use tribunal_engine::subject::Observed;
use tribunal_histories::Digest;

pub use self::named::{dependency, named_or_loaded_by};
use self::named::{is_executable, is_script, named_by};
use crate::digests::digest_of;

/// The files of an audit's programs, each with the digest that it had at first.
#[derive(Debug)]
pub struct ProgramWatch {
    began: SystemTime,
    digests: Mutex<BTreeMap<PathBuf, Digest>>,
    /// The first file that has changed.
    changed: OnceLock<PathBuf>,
}

#[expect(clippy::disallowed_methods, reason = "files change in real time")]
fn now() -> SystemTime {
    SystemTime::now()
}

impl ProgramWatch {
    /// Watches the programs that these commands name. Their runs will say what else they open.
    pub fn of_worlds(commands: &[Vec<String>]) -> Arc<Self> {
        Self::new(named_by(commands))
    }

    /// Watches the programs that these commands name or may load, for runs outside worlds.
    pub fn of_processes(commands: &[Vec<String>]) -> Arc<Self> {
        Self::new(named_or_loaded_by(commands))
    }

    fn new(files: impl IntoIterator<Item = PathBuf>) -> Arc<Self> {
        // Other arguments may name files that the programs write.
        let is_program = |it: &PathBuf| {
            is_executable(it) || is_script(it) || it.extension() == Some("jar".as_ref())
        };
        let programs = files.into_iter().filter(is_program);
        let digests = programs.filter_map(|it| Some((it.clone(), digest_of(&it)?)));

        Arc::new(Self {
            began: now(),
            digests: Mutex::new(digests.collect()),
            changed: OnceLock::new(),
        })
    }

    fn digests(&self) -> MutexGuard<'_, BTreeMap<PathBuf, Digest>> {
        self.digests.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Also watches the files that a run has opened. One that is younger than the audit has changed already.
    pub(crate) fn add_opened<'a>(&self, files: impl Iterator<Item = &'a PathBuf>) {
        let mut digests = self.digests();
        for path in files.filter_map(|it| dependency(it)) {
            if !digests.contains_key(&path)
                && let Ok(modified) = path.metadata().and_then(|it| it.modified())
                && let Some(digest) = digest_of(&path)
            {
                if (self.began..now()).contains(&modified) {
                    self.changed.get_or_init(|| path.clone());
                }
                digests.insert(path, digest);
            }
        }
    }

    fn changed(&self) -> Option<&Path> {
        let digests = self.digests();
        if let Some((path, _)) = digests.iter().find(|it| digest_of(it.0) != Some(*it.1)) {
            self.changed.get_or_init(|| path.clone());
        }
        self.changed.get().map(PathBuf::as_path)
    }

    /// Takes the verdict from a run that has just ended, if any program has changed.
    pub fn check(&self, mut run: Observed) -> Observed {
        if let Some(path) = self.changed() {
            let why = format!(
                "{} has changed during the audit, so its runs have not tested one system; run it again",
                path.display()
            );
            let undecided = vec!["the runs since then".to_owned()];
            run.outcomes.verdict = Verdict::unknown(SAME_PROGRAMS, why, undecided);
            run.outcomes.violated.clear();
            run.outcomes.trace = None;
        }
        run
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_program_or_an_opened_file_changes_only_with_its_content() {
        let folder = tempfile::tempdir().unwrap();
        let [script, log, library] = ["a.py", "a.log", "a.so"].map(|it| folder.path().join(it));
        let write = |path: &Path, text: &str| {
            fs::write(path, text).unwrap();
            let earlier = now() - Duration::from_secs(60);
            File::open(path).unwrap().set_modified(earlier).unwrap();
        };
        let command = [&script, &log].map(|it| it.display().to_string()).to_vec();

        for changed in [&script, &library] {
            for path in [&script, &log, &library] {
                write(path, "old");
            }
            let watch = ProgramWatch::of_worlds(std::slice::from_ref(&command));
            watch.add_opened([&library].into_iter());

            write(changed, "old");
            write(&log, "newer");
            assert_eq!(watch.changed(), None);
            write(changed, "newer");
            assert_eq!(watch.changed(), Some(&**changed));
        }
    }

    #[test]
    fn a_file_that_is_younger_than_the_audit_has_changed() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let watch = ProgramWatch::of_worlds(&[]);
        file.as_file().set_modified(watch.began).unwrap();

        watch.add_opened([&file.path().to_owned()].into_iter());
        assert_eq!(watch.changed(), Some(file.path()));
    }
}
