//! Checks the flags that name outputs, before a command runs.

use std::path::Path;

use tribunal_histories::file::Mark;
use tribunal_report::exit::Failure;
use tribunal_session::files::outputs::{CYCLE, EVIDENCE, JUNIT, PAGE, PLOT, check};

use crate::cli::Resolved;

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
