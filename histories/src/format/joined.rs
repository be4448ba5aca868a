//! Removes the byte-order marks that `cat` leaves at the beginnings of lines when it joins files.
//!
//! A mark anywhere else may be part of a value, and stays.

use std::io::{self, Read};

use memchr::memchr;

/// U+FEFF in UTF-8.
const MARK: &[u8] = "\u{feff}".as_bytes();

/// A text in UTF-8, without those marks. It must be read into buffers that have room for a mark.
pub(super) struct Joined<R> {
    input: R,
    /// True if the next byte begins a line.
    is_line_start: bool,
    /// The number of bytes at the end of the last read that may be the beginning of a mark.
    held: usize,
}

impl<R> Joined<R> {
    pub(super) fn new(input: R) -> Self {
        Self {
            input,
            is_line_start: true,
            held: 0,
        }
    }

    /// Removes the marks from the next part of the text, and returns its new length. A part without marks is not moved.
    fn strip(&mut self, text: &mut [u8]) -> usize {
        // The result so far is `text[..kept]` and `text[from..searched]`.
        let (mut kept, mut from, mut searched) = (0, 0, 0);
        while let Some(offset) = memchr(MARK[0], &text[searched..]) {
            let at = searched + offset;
            let end = text.len().min(at + MARK.len());
            let begins_line = text[from..at]
                .last()
                .map_or(self.is_line_start, |it| *it == b'\n');
            if !begins_line || !MARK.starts_with(&text[at..end]) {
                searched = at + 1;
                continue;
            }

            text.copy_within(from..at, kept);
            kept += at - from;
            (from, searched) = (end, end);
            (self.is_line_start, self.held) = (true, (end - at) % MARK.len());
        }

        if let Some(last) = text[from..].last() {
            self.is_line_start = *last == b'\n';
        }
        if from > kept {
            text.copy_within(from.., kept);
        }
        kept + text.len() - from
    }
}

impl<R: Read> Read for Joined<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let held = self.held;
            buffer[..held].copy_from_slice(&MARK[..held]);
            let count = self.input.read(&mut buffer[held..])?;
            self.held = 0;
            if count == 0 {
                return Ok(held);
            }

            let kept = self.strip(&mut buffer[..held + count]);
            if kept > 0 {
                return Ok(kept);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads all of a text into a buffer of this size.
    fn joined(text: &[u8], at_once: usize) -> Vec<u8> {
        let (mut input, mut buffer) = (Joined::new(text), vec![0; at_once]);
        let mut all = Vec::new();
        while let count @ 1.. = input.read(&mut buffer).unwrap() {
            all.extend_from_slice(&buffer[..count]);
        }
        all
    }

    #[test]
    fn only_marks_that_begin_a_line_are_removed() {
        // ^ is a mark. U+FEFC begins with the same two bytes.
        for (text, plain) in [
            ("^a\n^b\r\n^^c\n^", "a\nb\r\nc\n"),
            ("a^\n\"^^\"\n^\n^d^", "a^\n\"^^\"\n\nd^"),
            ("a\n\u{fefc}^\n^\u{fefc}", "a\n\u{fefc}^\n\u{fefc}"),
        ] {
            let [text, plain] = [text, plain].map(|it| it.replace('^', "\u{feff}").into_bytes());
            for at_once in MARK.len()..=text.len() {
                assert_eq!(joined(&text, at_once), plain, "{at_once}");
            }
        }
    }

    #[test]
    fn half_a_mark_is_not_dropped() {
        assert_eq!(joined(b"a\n\xef\xbb", 100), b"a\n\xef\xbb");
    }
}
