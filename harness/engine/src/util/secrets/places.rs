//! Finds the parameters and variables that a file puts where a secret belongs.
//!
//! ```text
//! environment.PASSWORD = "{login}"      login
//! url: mysql://app:${WORD}@db/shop      WORD
//! ```

use std::path::Path;

use super::names::Secrecy;

/// The names and extensions of files that hold only secrets, besides those that [`Secrecy::of`] knows.
const KEY_FILES: [&str; 3] = ["key", "keyfile", "pem"];

/// The words that may stand between the name of a secret and its value.
const FILLERS: [&str; 4] = ["basic", "bearer", "by", "value"];

/// The longest default of a variable that is skipped, as in `${NAME:-default}`.
const DEFAULT_BYTES_MAX: usize = 256;

/// Lists the names in `{name}`, `${NAME:-default}` and `$NAME`.
fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    let names = text.split(['{', '$']).skip(1).filter_map(|rest| {
        rest.split(|it: char| !it.is_alphanumeric() && it != '_')
            .next()
    });
    names.filter(|it| !it.is_empty())
}

/// Returns what the text in front of a placeholder says about it. That begins after the previous placeholder.
fn secrecy_after(before: &str) -> Secrecy {
    // A value may have a line of its own, and a part that is no placeholder.
    let line = before
        .trim_end_matches(is_in_name)
        .trim_end_matches(|it| !is_in_name(it));
    let mut names = line
        .rsplit(|it| !is_in_name(it))
        .filter(|it| it.contains(char::is_alphabetic));
    let name = names.find(|name| !FILLERS.iter().any(|it| name.eq_ignore_ascii_case(it)));

    match name.unwrap_or_default() {
        "KEY-----" => Secrecy::Certain,
        name if name.eq_ignore_ascii_case("identified") => Secrecy::Certain,
        // A user of Redis: `on >password`.
        "on" if before.ends_with(" >") => Secrecy::Certain,
        name => Secrecy::of(name),
    }
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_-.".contains(letter)
}

/// Lists the placeholders of a text that follow the name of a secret, or are the password of a URL.
pub(super) fn in_text(text: &str) -> Vec<(&str, Secrecy)> {
    let (mut found, mut done) = (Vec::new(), 0);
    for (at, _) in text.match_indices(['{', '$']) {
        let rest = text[at..].strip_prefix("${").unwrap_or(&text[at + 1..]);
        let name = rest
            .split(|it: char| !it.is_alphanumeric() && it != '_')
            .next();
        let name = name.unwrap_or_default();
        let after = &rest[name.len()..];
        let is_variable = text[at..].starts_with('$');
        if at < done || name.is_empty() || !is_variable && !after.starts_with(['}', ' ']) {
            continue;
        }
        // The first key of a table, as in `{password = …}`, is no placeholder.
        if !is_variable && after.starts_with(' ') && !after.starts_with(" as ") {
            continue;
        }

        let before = &text[done..at];
        let end = if text[at..].starts_with("${") {
            after
                .bytes()
                .take(DEFAULT_BYTES_MAX)
                .position(|it| it == b'}')
                .map_or(0, |it| it + 1)
        } else {
            usize::from(after.starts_with('}'))
        };
        let is_in_login = before.ends_with(':') && after[end..].starts_with('@');
        let secrecy = if is_in_login {
            Secrecy::Certain
        } else {
            secrecy_after(before)
        };

        found.push((name, secrecy));
        done = text.len() - after.len() + end;
    }
    found
}

/// Lists the last placeholder of each line, if a file with this path holds secrets, as `.pgpass` and `tls.key` do.
pub(super) fn in_file<'a>(path: &str, text: &'a str) -> Vec<(&'a str, Secrecy)> {
    let path = Path::new(path);
    let parts = [path.file_stem(), path.extension()].into_iter().flatten();
    let of_parts = parts.map(|it| match &*it.to_string_lossy() {
        part if KEY_FILES.contains(&part) => Secrecy::Likely,
        part => Secrecy::of(part).min(Secrecy::Likely),
    });
    let secrecy = of_parts.max().unwrap_or(Secrecy::Ordinary);

    // The lines of a configuration file have names of their own.
    let lines = text.lines().filter(|it| !it.trim().contains([' ', '=']));
    let last = lines.filter_map(|it| placeholders(it).last());
    last.map(|it| (it, secrecy)).collect()
}
