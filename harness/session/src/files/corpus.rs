//! The file in which a search keeps what it has learned.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use tribunal_engine::search::guide::{CORPUS_VERSION, Corpus};
use tribunal_histories::file;
use tribunal_report::directory::refuse_newer;
use tribunal_report::exit::Failure;

/// Reads a corpus. It is empty if the file does not exist.
pub fn read(path: &Path) -> Result<Corpus, Failure> {
    refuse_newer::<CORPUS_VERSION>(path)?;

    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Corpus::default()),
        bytes => bytes.map_err(Failure::cannot("read", path))?,
    };
    serde_json::from_slice(&bytes).map_err(|error| {
        Failure::usage(format!(
            "{} is not a corpus ({error}); remove it, or choose another file",
            path.display()
        ))
    })
}

pub fn write(path: &Path, corpus: &Corpus) -> Result<(), Failure> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))?;
    }
    // Only a corpus may be replaced.
    read(path)?;
    file::write_with(path, |out| Ok(serde_json::to_writer(out, corpus)?))
        .map_err(Failure::cannot("write", path))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    #[test]
    fn each_version_is_read_whole() {
        for version in [1, 2] {
            let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/stored/corpora");
            let path = samples.join(format!("{version}.json"));
            let stored: Json = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();

            let corpus = json!(read(&path).unwrap());

            for field in ["next_seed", "runs", "situations", "goals", "roots", "tried"] {
                assert_eq!(corpus[field], stored[field], "{field} of version {version}");
            }
        }
    }
}
