//! The files that users name as outputs. Such a file replaces only an earlier output of its kind, and never an input.
//!
//! For example, `check --html *.jsonl` takes the first history for its page. That is refused before anything runs.

use std::path::Path;

use tribunal_engine::util::secrets;
use tribunal_histories::file::{self, Mark};
pub(crate) use tribunal_report::marks::*;
use tribunal_report::progress::note;

use crate::cli::{Failure, Resolved};

/// The flags that name the same kind of output in all commands.
const FLAGS: [(&str, Mark); 5] = [
    ("cycle", CYCLE),
    ("evidence", EVIDENCE),
    ("html", PAGE),
    ("junit", JUNIT),
    ("plot", PLOT),
];

/// Checks the outputs of a command, before it runs. `main` is the flag of its main output, if it has one.
pub(crate) fn check_all(resolved: &Resolved, main: Option<(&str, Mark)>) -> Result<(), Failure> {
    let words = resolved.arguments.iter().skip(1);
    let named = Vec::from_iter(words.map(|word| {
        let value = word.split_once('=').filter(|_| word.starts_with('-'));
        value.map_or(&**word, |(_, value)| value)
    }));

    for (flag, mark) in FLAGS.into_iter().chain(main) {
        let Some(given) = resolved.flags.get(flag).filter(|it| it.value != "-") else {
            continue;
        };

        let mut others = named.clone();
        if let Some(own) = others.iter().position(|it| *it == given.value) {
            others.remove(own);
        }
        let others = others
            .into_iter()
            .map(|it| if it == "-" { "/dev/stdin" } else { it });
        check(Path::new(&given.value), mark, others.map(Path::new))?;
    }
    Ok(())
}

/// Checks that an output would destroy nothing.
pub(crate) fn check<'a>(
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
pub(crate) fn write(path: &Path, mark: Mark, text: &str) -> Result<(), Failure> {
    check(path, mark, [])?;
    file::write(path, &*secrets::hide(text)).map_err(Failure::cannot("write", path))
}

/// Warns about such a file if it was not written. It may still have an earlier verdict, so no other warning covers it.
pub(crate) fn warn_unless_written<T>(written: Result<T, Failure>) -> Option<T> {
    written
        .map_err(|error| note(&format!("warning: {error}")))
        .ok()
}
