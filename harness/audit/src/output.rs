//! Prepares the output of audited programs for people: removes control characters, and shortens it.

use std::fmt;
use std::fs;
use std::path::Path;

use clap::ValueEnum;
use clap::builder::PossibleValue;

/// The most characters of a single line.
const LETTERS_MAX: usize = 400;

/// The most lines that are shown of the end of a log.
const LOG_LINES: usize = 8;

/// The number of bytes at the end of a log in which these lines are searched.
const LOG_BYTES: usize = 4_000;

/// Returns a single line in readable form.
pub(crate) fn shown(line: &str) -> String {
    let line = line.trim_end();
    let visible = |letter: char| match letter.is_control() {
        true => letter.escape_default().to_string(),
        false => letter.to_string(),
    };
    let text: String = line.chars().take(LETTERS_MAX).map(visible).collect();
    match line.chars().nth(LETTERS_MAX) {
        Some(_) => format!("{text}… ({} bytes)", line.len()),
        None => text,
    }
}

/// Writes an option's value as on the command line.
pub(crate) fn show_choice(choice: &impl ValueEnum, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let choice = choice.to_possible_value();
    f.write_str(choice.as_ref().map_or("", PossibleValue::get_name))
}

/// Returns a path as people type it: relative to the current directory, if the path is below it.
pub(crate) fn near(path: &Path) -> String {
    let current = std::env::current_dir().and_then(fs::canonicalize);
    let below = current
        .iter()
        .find_map(|current| path.strip_prefix(current).ok());
    below.unwrap_or(path).display().to_string()
}

/// Returns the last lines of a log, each after a line break. Returns an empty text if there are none.
pub(crate) fn end_of_log(log: &Path) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(LOG_BYTES)..]);
    let lines: Vec<_> = text.trim_end().lines().collect();
    let last = lines[lines.len().saturating_sub(LOG_LINES)..].iter();
    last.map(|line| format!("\n    {}", line.replace(char::is_control, "")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rubbish_is_shown_short_and_made_safe() {
        let text = shown(&format!("\u{1b}[31m{}\n", "x".repeat(1_000)));
        assert!(text.starts_with(r"\u{1b}[31mxxx"), "{text}");
        assert!(text.ends_with("… (1005 bytes)"), "{text}");
    }
}
