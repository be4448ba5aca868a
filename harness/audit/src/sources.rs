//! The files that describe a subject. An audit reads each of them once.
//!
//! For example, a search reads `store.toml` and its template `node.conf.in`. Its worlds, judges and built-in clients get
//! these texts, so an edit during the search changes nothing. The texts may hold secrets, and are never stored with a run.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{env, fmt};

use serde::{Deserialize, Serialize};
use tribunal_engine::util::quantity::size;
use tribunal_histories::Digest;
use tribunal_histories::format::decode;

use crate::digests::digest_of_bytes;

const FILE_BYTES_MAX: u64 = 16 << 20;

/// The files that were read so far, by their absolute paths. One that was looked for in vain has no content. Clones share
/// them.
#[derive(Clone, Default)]
pub struct Sources(Arc<Mutex<BTreeMap<PathBuf, Option<Content>>>>);

#[derive(Clone, Serialize, Deserialize)]
struct Content {
    text: String,
    digest: Digest,
}

impl Content {
    fn read(path: &Path) -> io::Result<Self> {
        let mut bytes = Vec::new();
        let mut file = File::open(path)?.take(FILE_BYTES_MAX + 1);
        if file.read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
            let limit = size(FILE_BYTES_MAX);
            return Err(io::Error::other(format!(
                "the files of a subject can have at most {limit}"
            )));
        }

        Ok(Self {
            text: io::read_to_string(decode::utf8(&bytes[..]))?,
            digest: digest_of_bytes(&bytes),
        })
    }
}

impl Sources {
    /// The name of the file in which an audit hands them to its processes.
    pub(crate) const FILE: &str = "sources.json";

    /// The variable that gives a built-in client the path of that file.
    pub(crate) const VARIABLE: &str = "TRIBUNAL_SOURCES";

    fn files(&self) -> MutexGuard<'_, BTreeMap<PathBuf, Option<Content>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn of(files: BTreeMap<PathBuf, Option<Content>>) -> Self {
        Self(Arc::new(Mutex::new(files)))
    }

    /// Returns the text that a file had when it was first read.
    pub(crate) fn read(&self, path: &Path) -> io::Result<String> {
        let (mut files, path) = (self.files(), absolute(path)?);
        if let Some(Some(content)) = files.get(&path) {
            return Ok(content.text.clone());
        }

        let content = Content::read(&path)?;
        files.insert(path, Some(content.clone()));
        Ok(content.text)
    }

    /// Returns whether an optional file existed when it was first looked for.
    pub(crate) fn is_file(&self, path: &Path) -> bool {
        let (mut files, path) = (self.files(), absolute(path).unwrap_or_default());
        match files.get(&path) {
            Some(content) => content.is_some(),
            None if path.is_file() => true,
            None => files.insert(path, None).is_some(),
        }
    }

    /// Returns whether a file was read.
    pub(crate) fn has(&self, path: &Path) -> bool {
        absolute(path).is_ok_and(|it| matches!(self.files().get(&it), Some(Some(_))))
    }

    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        self.files().keys().cloned().collect()
    }

    /// Lists the files with the digests of what was read.
    pub(crate) fn digests(&self) -> Vec<(PathBuf, Digest)> {
        let digest =
            |(path, it): (&PathBuf, &Option<Content>)| Some((path.clone(), it.as_ref()?.digest));
        self.files().iter().filter_map(digest).collect()
    }

    /// Reads the files of a recorded run afresh. `now` finds each on this machine. One that cannot be read is left out, so
    /// that whoever needs it reports why.
    pub(crate) fn read_again(paths: &[PathBuf], now: impl Fn(&Path) -> PathBuf) -> Self {
        let read = |path: &PathBuf| match now(path) {
            file if file.is_file() => Some((path.clone(), Some(Content::read(&file).ok()?))),
            _ => Some((path.clone(), None)),
        };
        Self::of(paths.iter().filter_map(read).collect())
    }

    /// Returns the same texts under other paths.
    pub(crate) fn moved(&self, now: impl Fn(&Path) -> PathBuf) -> Self {
        let files = self.files().clone().into_iter();
        Self::of(files.map(|(path, it)| (now(&path), it)).collect())
    }

    pub(crate) fn to_json(&self) -> Vec<u8> {
        let files = self.files();
        let files = files.iter().map(|(path, it)| (path.to_string_lossy(), it));
        serde_json::to_vec(&BTreeMap::from_iter(files)).expect("they are plain data")
    }

    pub(crate) fn from_json(json: &[u8]) -> io::Result<Self> {
        Ok(Self::of(serde_json::from_slice(json)?))
    }

    /// Returns those that an audit has given to this process, which is one of its built-in clients.
    pub fn of_client() -> io::Result<Self> {
        match env::var_os(Self::VARIABLE) {
            Some(path) => Self::from_json(&std::fs::read(path)?),
            None => Ok(Self::default()),
        }
    }
}

/// Writes only the paths.
impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.paths()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_a_replay_sees_an_edit() {
        let folder = tempfile::tempdir().unwrap();
        let [subject, optional] = ["a.toml", ".env"].map(|it| folder.path().join(it));
        fs::write(&subject, "\u{feff}old").unwrap();
        let sources = Sources::default();
        assert_eq!(sources.read(&subject).unwrap(), "old");
        assert!(!sources.is_file(&optional));

        fs::write(&subject, "new").unwrap();
        fs::write(&optional, "").unwrap();
        let handed = Sources::from_json(&sources.to_json()).unwrap();
        assert_eq!(handed.read(&subject).unwrap(), "old");
        assert!(!handed.is_file(&optional));

        let replayed = Sources::read_again(&sources.paths(), Path::to_owned);
        assert_eq!(replayed.read(&subject).unwrap(), "new");
        assert!(replayed.is_file(&optional));
    }
}
