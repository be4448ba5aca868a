//! Keeps users' names and values on one line of a message.

use std::borrow::Cow;

/// Escapes line feeds as reports escape other control characters.
pub fn one_line(text: &str) -> Cow<'_, str> {
    if text.contains('\n') {
        text.replace('\n', "\\u000a").into()
    } else {
        text.into()
    }
}
