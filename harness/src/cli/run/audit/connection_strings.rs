//! Keeps the passwords of connection strings out of the parser's errors.

use std::ffi::OsString;
use std::path::Path;

use tribunal_audit::server::is_connection_string;
use tribunal_report::exit::Failure;

/// Refuses an audit of a connection string, such as `host=db password=abcd`, without quoting it.
pub(crate) fn refuse_connection_strings(arguments: &[OsString]) -> Result<(), Failure> {
    let words = Vec::from_iter(arguments.iter().map(|it| it.to_string_lossy()));
    let has = |name: &str| words.iter().any(|it| it == name);
    let is_audit = has("audit") || words.iter().take(3).any(|it| is_connection_string(it));
    if !is_audit || has("maelstrom") {
        return Ok(());
    }

    for pair in words.windows(2) {
        let (previous, word) = (&*pair[0], &*pair[1]);
        let text = word.strip_prefix("--replica=").unwrap_or(word);
        let is_value = previous.starts_with("--") && previous != "--replica";
        let is_parameter =
            ["--set", "--grid"].contains(&previous) || is_value && !text.contains(' ');
        if !is_parameter && is_connection_string(text) && !Path::new(text).exists() {
            return Err(Failure::usage(
                "connection strings are not supported; write a URL, such as postgres://USER@HOST:PORT/DATABASE",
            ));
        }
    }
    Ok(())
}
