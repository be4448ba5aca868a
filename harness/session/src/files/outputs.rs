//! The files that users name as outputs. Such a file replaces only an earlier output of its kind, and never an input.
//!
//! For example, `check --html *.jsonl` takes the first history for its page. That is refused before anything runs.

use std::path::Path;

use tribunal_engine::util::secrets;
use tribunal_histories::file::{self, Mark};
use tribunal_report::exit::Failure;
use tribunal_report::progress::note;

pub use tribunal_report::marks::*;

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

/// Warns about such a file if it was not written. It may still have an earlier verdict, so no other warning covers it.
pub fn warn_unless_written<T>(written: Result<T, Failure>) -> Option<T> {
    written
        .map_err(|error| note(&format!("warning: {error}")))
        .ok()
}
