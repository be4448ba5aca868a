//! Removes what terminals add to a text: colours and line numbers.
//!
//! ```text
//! ␛[32mINFO␛[0m [2025-03-01 09:00:00,110] jepsen worker 0 - jepsen.util 0 :ok :read 3
//!      7  {:process 0, :type :ok, :f :read, :value 3}
//! 7:0 :ok :read 3
//! ```
//!
//! The first line was copied from a console, the second from `cat -n`, the third from `grep -n`. [`Undecorated`] returns
//! the plain text.

use std::io::{self, BufRead, Read};

use super::Format;
use super::error::NotGuessed;

/// What was added to a text, and how far its removal has got.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decoration {
    /// Colours, as the escape sequences of a terminal.
    #[cfg(feature = "colours")]
    Colours(anstream::adapter::StripBytes),
    /// A number before each line.
    Numbers(LinePlace),
}

impl Decoration {
    /// Detects what was added to a text, from its beginning.
    pub(super) fn of(beginning: &[u8]) -> Option<Self> {
        // Other control characters are removed too, so binary data must not pass for coloured text.
        #[cfg(feature = "colours")]
        if memchr::memchr(0x1b, beginning).is_some() && !beginning.contains(&0) {
            return Some(Self::Colours(anstream::adapter::StripBytes::new()));
        }

        // In a table of numbers, too, each line may begin with a number. So numbers are removed only if the text has no
        // known format with them, and has one without them.
        let numbers = || Self::Numbers(LinePlace::Start);
        let is_unknown = || matches!(Format::guess(beginning), Err(NotGuessed::Unknown { .. }));
        let is_known_without = || {
            let mut text = Vec::new();
            numbers().strip(beginning, &mut text);
            Format::guess(&text).is_ok()
        };
        (has_numbers(beginning) && is_unknown() && is_known_without()).then(numbers)
    }

    fn strip(&mut self, bytes: &[u8], into: &mut Vec<u8>) {
        match self {
            #[cfg(feature = "colours")]
            Self::Colours(colours) => {
                for text in colours.strip_next(bytes) {
                    into.extend_from_slice(text);
                }
            }
            Self::Numbers(place) => into.extend(bytes.iter().filter(|byte| place.is_text(**byte))),
        }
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

/// Where in a numbered line the next byte is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinePlace {
    /// At the beginning of a line, before its number.
    Start,
    Number,
    /// Between the number and the text of the line: blanks, and perhaps a colon or a bar.
    AfterNumber,
    Text,
}

impl LinePlace {
    /// Moves past a byte. Returns whether it belongs to the text of the line, and not to the number before it.
    fn is_text(&mut self, byte: u8) -> bool {
        let is_blank = byte == b' ' || byte == b'\t';
        // Some programs write `│` after the number. Its UTF-8 bytes are the last three.
        let is_bar = matches!(byte, b':' | b'|' | b'.' | b')' | 0xe2 | 0x94 | 0x82);
        *self = match *self {
            _ if byte == b'\n' => {
                *self = Self::Start;
                return true;
            }
            Self::Start if is_blank => Self::Start,
            Self::Start | Self::Number if byte.is_ascii_digit() => Self::Number,
            Self::Number | Self::AfterNumber if is_blank || is_bar => Self::AfterNumber,
            _ => Self::Text,
        };
        *self == Self::Text
    }
}

/// A text without its decoration.
#[derive(Debug)]
pub(super) struct Undecorated<R> {
    input: R,
    decoration: Decoration,
    text: Vec<u8>,
    /// How many bytes of the text the caller has consumed.
    taken: usize,
}

impl<R: BufRead> Undecorated<R> {
    pub(super) fn new(input: R, decoration: Decoration) -> Self {
        Self {
            input,
            decoration,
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
                break;
            }
            self.decoration.strip(bytes, &mut self.text);
            let read = bytes.len();
            self.input.consume(read);
        }
        Ok(&self.text[self.taken..])
    }

    fn consume(&mut self, amount: usize) {
        self.taken += amount;
    }
}

#[cfg(all(test, feature = "colours"))]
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
            ("\x1b[1mé😀\x1b[0m\t\r\n".to_owned(), "é😀\t\r\n".to_owned()),
            (format!("     1\t{event}     2\t{event}"), event.repeat(2)),
            (
                format!("1:{event}\n3: {event}"),
                format!("{event}\n{event}"),
            ),
            (format!("   1   │ {event}   2   │ {event}"), event.repeat(2)),
            (format!("    9\t{log}   10\t{log}"), log.repeat(2)),
            ("7: {\"process\":0".to_owned(), "{\"process\":0".to_owned()),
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
