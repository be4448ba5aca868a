//! Applies `--column NAME=ROLE` to events in Jepsen's style, whose readers know fields by their names.
//!
//! For example, with `who=client`, the header `who,type,f` becomes `process,type,f`. In JSON and EDN, the field is
//! renamed in every record.

use std::io::BufRead;

use super::error::ReadError;
use super::layout::Column;

/// Returns the text of a history with these fields renamed.
///
/// # Errors
/// If the input cannot be read, or has no such field.
pub(super) fn with_columns(
    mut input: impl BufRead,
    columns: &[Column],
) -> Result<Vec<u8>, ReadError> {
    let failed = |source| ReadError::Io { line: 1, source };
    let mut text = String::new();
    input.read_to_string(&mut text).map_err(failed)?;

    // All fields are found before any is renamed, so that two can swap their roles.
    let is_table =
        !text.trim_start().starts_with(['{', '[', '(', ';']) && !text.starts_with("#jepsen");
    let mut places = Vec::new();
    for column in columns {
        let name = &column.path;
        let new_name = column.event_name().ok_or_else(|| ReadError::NotAnOperation { line: 1,
problem: format!("`--column {column}` needs JSON or a table that begins with a call; this file's fields can only be renamed"),
})?;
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
        places.extend(found.map(|(start, end)| (start, end, new_name.clone())));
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
        renamed.extend([between, &new_name]);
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
