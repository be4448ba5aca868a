//! The files that users name as outputs. Such a file replaces only an earlier output of its kind, and never an input.
//!
//! For example, `check --html *.jsonl` takes the first history for its page. That is refused before anything runs.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use tribunal_engine::util::secrets;
use tribunal_histories::file::{self, Mark};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;

pub use tribunal_report::marks::*;

/// For each output of this process that could not be written, the reason.
static UNWRITTEN: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Checks that an output would destroy nothing.
pub fn check<'a>(
    path: &Path,
    mark: Mark,
    inputs: impl IntoIterator<Item = &'a Path>,
) -> Result<(), Failure> {
    let refused = |why| Failure::usage(format!("cannot write {}: {why}", path.display()));
    if !file::is_stream(path) && inputs.into_iter().any(|it| file::is_same_file(path, it)) {
        let why = "the command also uses it for something else; choose another name";
        return Err(refused(why.to_owned()));
    }
    mark.check(path).map_err(|error| refused(error.to_string()))
}

/// Writes a report to a file that the user has named.
pub fn write(path: &Path, mark: Mark, text: &str) -> Result<(), Failure> {
    check(path, mark, [])?;
    file::write(path, &*secrets::hide(text)).map_err(Failure::cannot("write", path))
}

/// Returns what was written to an output. An error must not cost the verdict, so it waits for [`require_written`].
pub fn defer_error<T>(written: Result<T, Failure>) -> Option<T> {
    let mut unwritten = UNWRITTEN.lock().unwrap_or_else(PoisonError::into_inner);
    written.map_err(|error| unwritten.push(error.message)).ok()
}

/// Reports the outputs that could not be written, at the end of a command. They turn its success into an error, and any
/// other result stays.
pub fn require_written(ended: anyhow::Result<Exit>) -> anyhow::Result<Exit> {
    let unwritten = std::mem::take(&mut *UNWRITTEN.lock().unwrap_or_else(PoisonError::into_inner));
    let reasons = Vec::from_iter(BTreeSet::from_iter(unwritten));
    if matches!(ended, Ok(Exit::Valid)) && !reasons.is_empty() {
        return Err(Failure::io(reasons.join("; ")).into());
    }

    for why in reasons {
        note(&format!("error: {why}"));
    }
    ended
}
