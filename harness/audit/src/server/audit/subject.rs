//! Finds and reads the subject that the options name: a file, a built-in server or a URL.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use tribunal_engine::util::spelling;
use tribunal_report::exit::Failure;

use super::Audit;
use crate::config::database::running::write_subject;
use crate::server::cluster::offer_faults;
use crate::server::options::SUBJECT_EXTENSIONS;
use crate::server::{Options, Settings, built_in, is_url};

impl Options {
    /// Reads the subject file, only to find its mistakes.
    pub fn check_subject_file(&self) -> Result<(), Failure> {
        let mut settings = Settings::read(&self.file, &self.set, &self.sources)?;
        offer_faults(&mut settings).map_err(Failure::usage)
    }

    /// Reads the subject, and sets its parameters. The files of a built-in server or a URL are written beside the run folders.
    pub(super) fn settings(&self) -> Result<Settings, Failure> {
        let (path, preset) = self.subject(&self.verdict.report.out.join("subjects"))?;
        let mut settings = Settings::read(&path, &self.set, &self.sources)?;
        if let Some(test) = self.test {
            settings.workloads = vec![test.workload];
        }
        let given = self.set.iter().map(|(name, value)| (&**name, &**value));
        for (name, value) in preset.into_iter().chain(given) {
            settings.set(name, value).map_err(Failure::usage)?;
        }
        Ok(settings)
    }

    /// Reads a subject file and all that it refers to, which shows the parameters that are secrets. A mistake in it is
    /// reported later.
    pub fn learn_secrets(&self) {
        if self.file.is_file() {
            let _ = Settings::read(&self.file, &self.set, &self.sources);
        }
    }

    /// Returns the commands of the subject's programs, as far as they are known before a run, and its images.
    pub fn commands(&self) -> Vec<Vec<String>> {
        let of_subject = self.settings().map(|it| it.commands());
        let images = self.image.iter().map(|it| vec![String::new(), it.clone()]);
        of_subject.into_iter().flatten().chain(images).collect()
    }

    /// Returns the subject file. For a built-in server, unpacks it, and also returns the parameter that its name sets.
    fn subject(&self, folder: &Path) -> Result<(PathBuf, Option<built_in::Parameter>), Failure> {
        if self.sources.has(&self.file) {
            return Ok((self.file.clone(), None));
        }
        if let Some(path) = self.subject_of_url(folder)? {
            return Ok((path, None));
        }

        // `etcd`, `etdc` and `redis/failover` are names. `a.toml` and `dir/a` are paths.
        let is_name = |name: &&str| built_in::is_named(name) || !name.contains(['.', '/']);
        let name = self.file.to_str().filter(|_| !self.file.is_file());
        let Some(name) = name.filter(is_name) else {
            return match similar_file(&self.file) {
                Some(meant) => Err(Failure::cannot("read", &self.file)(format!(
                    "no such file; did you mean `{}`?",
                    meant.display()
                ))),
                None => Ok((self.file.clone(), None)),
            };
        };

        let unpacked = built_in::unpack(name, folder).map_err(|error| {
            Failure::io(format!(
                "cannot write the files of `{name}` to {}: {error}; choose another directory with `--out-dir DIR`",
                folder.display()
            ))
        })?;
        unpacked.ok_or_else(|| {
            let what = "subject file or built-in server ";
            Failure::usage(match similar_file(&self.file) {
                Some(meant) => format!(
                    "unknown {what}`{name}`; did you mean `{}`?",
                    meant.display()
                ),
                None => spelling::unknown(what, name, built_in::names().into_iter()),
            })
        })
    }

    /// Writes a subject file if the subject is a URL, and returns its path.
    fn subject_of_url(&self, folder: &Path) -> Result<Option<PathBuf>, Failure> {
        match self.file.to_str().filter(|it| is_url(it)) {
            Some(url) => write_subject(url, self.replica.as_deref(), folder).map(Some),
            None if self.replica.is_some() => Err(Failure::usage(
                "`--replica` needs a URL as the subject; in a subject file, set client.replica",
            )),
            None => Ok(None),
        }
    }
}

impl Audit {
    /// Checks that a built-in server is installed.
    pub fn check_installed(&self) -> Result<(), Failure> {
        let name = self
            .options
            .file
            .to_str()
            .filter(|_| !self.options.file.is_file());
        let path = std::env::var_os("PATH").unwrap_or_default();
        name.map_or(Ok(()), |name| built_in::check_installed(name, &path))
            .map_err(Failure::unavailable)
    }
}

/// Returns the subject file that was probably meant, if `path` does not exist: `store.toml` for `store` or `stor.toml`.
fn similar_file(path: &Path) -> Option<PathBuf> {
    if path.exists() {
        return None;
    }

    let entries = Path::new(".").join(path.parent()?).read_dir().ok()?;
    let files: BTreeSet<_> = entries
        .flatten()
        .map(|entry| path.with_file_name(entry.file_name()))
        .filter(|file| {
            SUBJECT_EXTENSIONS
                .iter()
                .any(|it| file.extension() == Some(it.as_ref()))
        })
        .collect();

    let stems = files.iter().filter_map(|file| file.file_stem()?.to_str());
    let meant = spelling::near(path.file_stem()?.to_str()?, stems)?;
    files
        .iter()
        .find(|file| file.file_stem() == Some(meant.as_ref()))
        .cloned()
}
