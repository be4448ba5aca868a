//! Wraps text to the width of a terminal.

use textwrap::{Options, WordSplitter, WrapAlgorithm};

/// Splits a text into lines of at most `columns` columns. A longer word gets its own line.
pub fn wrapped(text: &str, columns: usize) -> Vec<String> {
    let options = Options::new(columns)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    Vec::from_iter(textwrap::wrap(&text, options).into_iter().map(String::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_wrapped_at_words() {
        assert_eq!(wrapped("one two three", 7), ["one two", "three"]);
        assert_eq!(wrapped("extraordinarily so", 4), ["extraordinarily", "so"]);
        assert_eq!(wrapped("use\n --out-dir", 10), ["use", "--out-dir"]);
        assert_eq!(wrapped("", 4), [""]);
    }
}
