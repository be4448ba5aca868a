//! Removes what terminals, editors and issue trackers add to a text: colours, line numbers, and code fences.
//!
//! ```text
//! ␛[32mINFO␛[0m [2025-03-01 09:00:00,110] jepsen worker 0 - jepsen.util 0 :ok :read 3
//!      7  {:process 0, :type :ok, :f :read, :value 3}
//! 7:0 :ok :read 3
//! ```
//!
//! The first line was copied from a console, the second from `cat -n`, the third from `grep -n`. Text from an issue is
//! enclosed in lines of three backticks, and may have a remark above it. [`Undecorated`] returns the plain text.

use std::io::{self, BufRead, Read};

use memchr::memchr_iter;

use super::Format;
use super::error::NotGuessed;

const ESCAPE: u8 = 0x1b;

/// What was added to a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decoration {
    /// Colours, as the escape sequences of a terminal.
    Colours,
    /// A number before each line.
    Numbers,
    /// Lines that do not belong to the text: a fence, or remarks that the format does not have.
    Remarks,
}

/// How lines begin that do not belong to the text.
const REMARKS: [&[u8]; 3] = [b"```", b"//", b"# "];

impl Decoration {
    /// Detects what was added to a text, from its beginning.
    pub(super) fn of(beginning: &[u8]) -> Option<Self> {
        let begins_sequence = |place: usize| {
            let next = beginning.get(place + 1);
            next.is_some_and(|next| b"[](".contains(next))
        };
        if memchr_iter(ESCAPE, beginning).any(begins_sequence) {
            return Some(Self::Colours);
        }

        let first = beginning.trim_ascii_start();
        if first.starts_with(REMARKS[0]) {
            return Some(Self::Remarks);
        }

        // In a table of numbers, too, each line may begin with a number. So numbers are removed only if the text has no
        // known format with them, and has one without them.
        let is_unknown = || matches!(Format::guess(beginning), Err(NotGuessed::Unknown { .. }));
        let is_known_without = |decoration: &Self| {
            let (mut text, mut stripping) = (Vec::new(), Stripping::new(*decoration));
            stripping.strip(beginning, &mut text);
            stripping.end(&mut text);
            Format::guess(&text).is_ok()
        };
        let begins_with_remark = REMARKS.iter().any(|remark| first.starts_with(remark));
        let decoration = match begins_with_remark {
            true => Some(Self::Remarks),
            false => has_numbers(beginning).then_some(Self::Numbers),
        };
        decoration.filter(|decoration| is_unknown() && is_known_without(decoration))
    }
}

/// Returns whether each whole line begins with a number that is greater than the one before.
fn has_numbers(text: &[u8]) -> bool {
    let whole = text.rsplitn(2, |byte| *byte == b'\n').last();
    let lines = whole.unwrap_or(text).split(|byte| *byte == b'\n');
    let mut last = None;
    lines
        .map(<[u8]>::trim_ascii)
        .filter(|line| !line.is_empty())
        .all(|line| {
            let end = line.iter().position(|byte| !byte.is_ascii_digit());
            let digits = &line[..end.unwrap_or(line.len())];
            let number: Option<u64> = str::from_utf8(digits)
                .ok()
                .and_then(|digits| digits.parse().ok());
            let grows = number.is_some() && number > last;
            last = number;
            grows
        })
}

/// Where in the text the next byte is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TextPlace {
    Text,
    /// After the first byte of an escape sequence.
    Escape,
    /// In a sequence that ends with a letter: `␛[32m`.
    Control,
    /// In a sequence that ends with a bell or another escape: `␛]0;title␇`.
    Command,
    /// In a sequence with one byte left: `␛(B`.
    Last,
    /// At the beginning of a line, before its number.
    LineStart,
    Number,
    /// Between the number and the text of the line: blanks, and perhaps a colon or a bar.
    AfterNumber,
}

/// Removes what was added, byte by byte.
#[derive(Debug)]
struct Stripping {
    decoration: Decoration,
    place: TextPlace,
    /// The current line, if whole lines may have to be removed.
    line: Vec<u8>,
}

impl Stripping {
    fn new(decoration: Decoration) -> Self {
        let place = match decoration {
            Decoration::Colours | Decoration::Remarks => TextPlace::Text,
            Decoration::Numbers => TextPlace::LineStart,
        };
        Self {
            decoration,
            place,
            line: Vec::new(),
        }
    }

    fn strip(&mut self, bytes: &[u8], into: &mut Vec<u8>) {
        for byte in bytes {
            let is_text = match self.decoration {
                Decoration::Colours => self.is_visible(*byte),
                Decoration::Numbers => self.is_of_line(*byte),
                Decoration::Remarks => {
                    self.line.push(*byte);
                    if *byte == b'\n' {
                        self.end(into);
                    }
                    false
                }
            };
            if is_text {
                into.push(*byte);
            }
        }
    }

    /// Outputs the line that has ended. A remark becomes an empty line, so that later lines keep their numbers.
    fn end(&mut self, into: &mut Vec<u8>) {
        let line = self.line.trim_ascii_start();
        match REMARKS.iter().any(|remark| line.starts_with(remark)) {
            true => into.push(b'\n'),
            false => into.extend_from_slice(&self.line),
        }
        self.line.clear();
    }

    /// Returns whether a byte is outside of escape sequences.
    fn is_visible(&mut self, byte: u8) -> bool {
        let was = self.place;
        self.place = match (was, byte) {
            (TextPlace::Text | TextPlace::Command, ESCAPE) => TextPlace::Escape,
            (TextPlace::Escape, b'[') => TextPlace::Control,
            (TextPlace::Escape, b']' | b'P' | b'_' | b'^') => TextPlace::Command,
            (TextPlace::Escape, b'(' | b')' | b'#' | b'%') => TextPlace::Last,
            (TextPlace::Control, 0x20..=0x3f) => TextPlace::Control,
            (TextPlace::Command, other) if other != 0x07 => TextPlace::Command,
            _ => TextPlace::Text,
        };
        was == TextPlace::Text && byte != ESCAPE
    }

    /// Returns whether a byte belongs to the text of the line, and not to the number before it.
    fn is_of_line(&mut self, byte: u8) -> bool {
        let is_blank = byte == b' ' || byte == b'\t';
        // Some programs write `│` after the number. Its UTF-8 bytes are the last three.
        let is_bar = matches!(byte, b':' | b'|' | b'.' | b')' | 0xe2 | 0x94 | 0x82);
        self.place = match self.place {
            _ if byte == b'\n' => {
                self.place = TextPlace::LineStart;
                return true;
            }
            TextPlace::LineStart if is_blank => TextPlace::LineStart,
            TextPlace::LineStart | TextPlace::Number if byte.is_ascii_digit() => TextPlace::Number,
            TextPlace::Number | TextPlace::AfterNumber if is_blank || is_bar => {
                TextPlace::AfterNumber
            }
            _ => TextPlace::Text,
        };
        self.place == TextPlace::Text
    }
}

/// A text without its decoration.
#[derive(Debug)]
pub(super) struct Undecorated<R> {
    input: R,
    stripping: Stripping,
    text: Vec<u8>,
    /// How many bytes of the text the caller has consumed.
    taken: usize,
}

impl<R: BufRead> Undecorated<R> {
    pub(super) fn new(input: R, decoration: Decoration) -> Self {
        Self {
            input,
            stripping: Stripping::new(decoration),
            text: Vec::new(),
            taken: 0,
        }
    }
}

impl<R: BufRead> Read for Undecorated<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let taken = self.fill_buf()?.read(into)?;
        self.consume(taken);
        Ok(taken)
    }
}

impl<R: BufRead> BufRead for Undecorated<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.taken == self.text.len() {
            self.text.clear();
            self.taken = 0;
            let bytes = self.input.fill_buf()?;
            if bytes.is_empty() {
                self.stripping.end(&mut self.text);
                break;
            }
            self.stripping.strip(bytes, &mut self.text);
            let read = bytes.len();
            self.input.consume(read);
        }
        Ok(&self.text[self.taken..])
    }

    fn consume(&mut self, amount: usize) {
        self.taken += amount;
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    /// Strips a text that arrives in pieces of this size.
    fn undressed(text: &str, at_once: usize) -> Option<String> {
        let decoration = Decoration::of(text.as_bytes())?;
        let input = BufReader::with_capacity(at_once, text.as_bytes());
        let mut below = String::new();
        Undecorated::new(input, decoration)
            .read_to_string(&mut below)
            .unwrap();
        Some(below)
    }

    #[test]
    fn colours_and_numbers_are_no_text() {
        let event = "{:process 0, :type :ok, :f :read, :value 3}\n";
        let log = "0\t:invoke\t:read\tnil\n";
        for (decorated, text) in [
            (
                format!("\x1b[32m\x1b[1;39m{event}\x1b[0m"),
                event.to_owned(),
            ),
            (format!("\x1b]0;title\x07\x1b(B{event}"), event.to_owned()),
            (format!("     1\t{event}     2\t{event}"), event.repeat(2)),
            (
                format!("1:{event}\n3: {event}"),
                format!("{event}\n{event}"),
            ),
            (format!("   1   │ {event}   2   │ {event}"), event.repeat(2)),
            (format!("    9\t{log}   10\t{log}"), log.repeat(2)),
            ("7: {\"process\":0".to_owned(), "{\"process\":0".to_owned()),
            (format!("```clojure\n{event}```"), format!("\n{event}\n")),
            (
                "// May 2nd\n{\"process\":0".to_owned(),
                "\n{\"process\":0".to_owned(),
            ),
        ] {
            for at_once in [1, 5, 1000] {
                assert_eq!(
                    undressed(&decorated, at_once).as_ref(),
                    Some(&text),
                    "{decorated}"
                );
            }
        }
    }

    #[test]
    fn numbers_that_mean_something_stay() {
        for text in [
            "0\t:invoke\t:read\tnil\n1\t:invoke\t:read\tnil\n",
            "1 write 3 100 200\n2 write 4 100 200\n",
            "1 once upon a time\n2 there was\n",
            "{\"process\":0}\n",
        ] {
            assert_eq!(Decoration::of(text.as_bytes()), None, "{text}");
        }
    }
}
