//! Keeps users' text from acting on a terminal or breaking a document.
//!
//! For example, a value that contains the escape character is shown as `\u001b`. That form is also valid inside a JSON
//! string.

use std::borrow::Cow;
use std::fmt::Write;

/// Escapes control characters, except line feeds and tabs.
pub fn text(text: &str) -> Cow<'_, str> {
    escaped(text, |letter| {
        is_unsafe(letter) && !matches!(letter, '\n' | '\t')
    })
}

/// Escapes all control characters, so that the text stays on one line.
pub fn line(text: &str) -> Cow<'_, str> {
    escaped(text, is_unsafe)
}

/// Returns whether a character controls a terminal, reorders text, or is forbidden in XML.
fn is_unsafe(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
}

fn escaped(text: &str, must_escape: fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(must_escape) {
        return Cow::Borrowed(text);
    }

    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        if must_escape(letter) {
            // Writing to a string cannot fail.
            let _ = write!(escaped, "\\u{:04x}", u32::from(letter));
        } else {
            escaped.push(letter);
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_become_visible() {
        assert_eq!(
            text("a\u{1b}]0;b\u{7}\r\n\u{9b}\u{202e}é"),
            "a\\u001b]0;b\\u0007\\u000d\n\\u009b\\u202eé"
        );
        assert_eq!(line("a\nb"), "a\\u000ab");
    }
}
