//! Strings of a subject file with their positions, and errors that point to a line.

use std::path::Path;

use toml::Spanned;

/// A text of the file, with its position.
pub(crate) type Text = Spanned<String>;

pub(crate) type CommandLine = Spanned<Vec<Text>>;

/// A position in the file, and what is wrong there.
pub(crate) type ConfigError = (usize, String);

pub(crate) fn wrong<T>(place: &Spanned<T>, why: impl Into<String>) -> ConfigError {
    (place.span().start, why.into())
}

/// Fails unless a condition holds.
pub(crate) fn ensure<T>(
    condition: bool,
    place: &Spanned<T>,
    why: impl Into<String>,
) -> Result<(), ConfigError> {
    condition.then_some(()).ok_or_else(|| wrong(place, why))
}

/// Returns the text of a mistake, with the line that it is in.
pub(crate) fn with_line(path: &Path, text: &str, (place, why): ConfigError) -> String {
    let line = 1 + text[..place].matches('\n').count();
    format!("{}, line {line}: {why}", path.display())
}

/// Looks up a name. `what` says what kind of name it is, for the error.
pub(crate) fn named<T: Copy>(
    what: &str,
    name: &Text,
    values: &[(&str, T)],
) -> Result<T, ConfigError> {
    let found = values.iter().find(|(other, _)| other == name.get_ref());
    found.map(|(_, value)| *value).ok_or_else(|| {
        let names: Vec<_> = values.iter().map(|(name, _)| *name).collect();
        let names = names.join(", ");
        wrong(
            name,
            format!("unknown {what} `{name}`; expected one of: {names}"),
        )
    })
}

/// Returns the default for a timeout that the file omits.
pub(crate) fn default_ms<const MS: u64>() -> Spanned<u64> {
    Spanned::new(0..0, MS)
}
