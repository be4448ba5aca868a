//! Applies `--column NAME=ROLE`: gives a field the name that the readers know for a role.
//!
//! For example, with `who=client` and `took=duration_us`, the header `who,op,start_ns,took` becomes
//! `process,op,start_ns,duration_us`. In JSON and EDN, the field is renamed in every record.

use std::io::{BufRead, Read};
use std::str::FromStr;

use super::decode::Utf8;
use super::error::ReadError;
use crate::outcome_flags::IGNORED;
use crate::role::FieldRole;

/// A field with the role that the user has given to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    name: String,
    /// A name that has the role.
    new_name: String,
}

impl FromStr for Column {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, role) = text
            .rsplit_once('=')
            .filter(|(name, _)| !name.is_empty())
            .ok_or("expected NAME=ROLE, as in took=duration_us")?;
        let new_name = match (role, FieldRole::of(role)) {
            ("ignore", _) => format!("{IGNORED}{name}"),
            ("unknown" | "failed", _) => role.to_owned(),
            _ if FieldRole::unit(role).is_some() => role.to_owned(),
            (_, Some((role, _))) => role.best_name().to_owned(),
            (_, None) => {
                return Err(format!(
                    "unknown role `{role}`; the roles are client, op, key, value, input, output, old, new, start, end, \
                     duration, time (these four with an optional unit, as in start_ms), type, status, ok, error, \
                     unknown, failed and ignore"
                ));
            }
        };
        let name = name.to_owned();
        Ok(Self { name, new_name })
    }
}

/// Returns the text of a history with these fields renamed.
///
/// # Errors
/// If the input cannot be read, or has no such field.
pub fn with_columns(input: impl BufRead, columns: &[Column]) -> Result<Vec<u8>, ReadError> {
    let failed = |source| ReadError::Io { line: 1, source };
    let mut text = String::new();
    Utf8::new(input)
        .map_err(failed)?
        .read_to_string(&mut text)
        .map_err(failed)?;

    // All fields are found before any is renamed, so that two can swap their roles.
    let is_table =
        !text.trim_start().starts_with(['{', '[', '(', ';']) && !text.starts_with("#jepsen");
    let mut places = Vec::new();
    for column in columns {
        let name = &column.name;
        let all = text
            .match_indices(name)
            .map(|(start, _)| (start, start + name.len()));
        let is_field = |(start, end): &(usize, usize)| {
            let (before, after) = (&text[..*start], &text[*end..]);
            if is_table {
                is_cell(before, after)
            } else {
                is_key(before, after)
            }
        };
        // A table names a column once, in its header.
        let found = all
            .filter(is_field)
            .take(if is_table { 1 } else { usize::MAX });
        let known = places.len();
        places.extend(found.map(|(start, end)| (start, end, &column.new_name)));
        if places.len() == known {
            let problem = format!("there is no field `{name}`; check the name in `--column`");
            return Err(ReadError::NotAnOperation { line: 1, problem });
        }
    }
    places.sort_unstable();

    let (mut renamed, mut copied) = (String::with_capacity(text.len()), 0);
    for (start, end, new_name) in places {
        let Some(between) = text.get(copied..start) else {
            let problem = format!(
                "`--column` gives `{}` two roles; choose one",
                &text[start..end]
            );
            return Err(ReadError::NotAnOperation { line: 1, problem });
        };
        renamed.extend([between, new_name]);
        copied = end;
    }
    renamed.push_str(&text[copied..]);
    Ok(renamed.into_bytes())
}

/// Returns whether a name between these texts is a whole cell.
fn is_cell(before: &str, after: &str) -> bool {
    let is_edge = |next: Option<char>| {
        next.is_none_or(|next| next.is_whitespace() || ",;|\"#".contains(next))
    };
    is_edge(before.chars().next_back()) && is_edge(after.chars().next())
}

/// Returns whether a name between these texts is the key of a JSON object, or of an EDN map as Clojure prints it.
fn is_key(before: &str, after: &str) -> bool {
    let after_quote = after.strip_prefix('"').filter(|_| before.ends_with('"'));
    let is_json = after_quote.is_some_and(|rest| rest.trim_start().starts_with(':'));
    let before_colon = before.strip_suffix(':').filter(|_| after.starts_with(' '));
    is_json || before_colon.is_some_and(|rest| rest.ends_with(['{', ' ', ',', '\n']))
}
