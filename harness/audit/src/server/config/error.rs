//! Texts of a subject's file, with their positions, and mistakes, which are reported with their lines.

use std::path::Path;

use toml::Spanned;

/// A text of the file, with its position.
pub(crate) type Text = Spanned<String>;

pub(crate) type CommandLine = Spanned<Vec<Text>>;

/// A position in the file, and what is wrong there.
pub(crate) type Mistake = (usize, String);

pub(crate) fn wrong<T>(place: &Spanned<T>, why: impl Into<String>) -> Mistake {
    (place.span().start, why.into())
}

/// Fails unless a condition holds.
pub(crate) fn ensure<T>(
    is_so: bool,
    place: &Spanned<T>,
    why: impl Into<String>,
) -> Result<(), Mistake> {
    is_so.then_some(()).ok_or_else(|| wrong(place, why))
}

/// Returns the text of a mistake, with the line that it is in.
pub(crate) fn with_line(path: &Path, text: &str, (place, why): Mistake) -> String {
    let line = 1 + text[..place].matches('\n').count();
    format!("{}, line {line}: {why}", path.display())
}

/// Returns the value with this name. If there is none, the error gives the reason and all known names.
pub(crate) fn named<T: Copy>(name: &Text, values: &[(&str, T)], why: String) -> Result<T, Mistake> {
    let found = values.iter().find(|(other, _)| other == name.get_ref());
    found.map(|(_, value)| *value).ok_or_else(|| {
        let names: Vec<_> = values.iter().map(|(name, _)| *name).collect();
        wrong(name, format!("{why}: {}", names.join(", ")))
    })
}

/// Returns a time in milliseconds that the file does not mention.
pub(crate) fn usual<const MS: u64>() -> Spanned<u64> {
    Spanned::new(0..0, MS)
}
