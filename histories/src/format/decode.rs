//! Converts text to UTF-8. Windows programs write a byte-order mark, and some of them UTF-16.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use memchr::{memchr, memchr2};

use super::joined::Joined;

const BUFFER_BYTES: usize = 64 << 10;

/// Returns an input in UTF-8, without its byte-order mark. An input without a mark stays as it is, and invalid UTF-16
/// becomes U+FFFD.
#[cfg(feature = "encodings")]
pub fn utf8<R: Read>(input: R) -> impl Read + use<R> {
    encoding_rs_io::DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build(input)
}

/// Returns an input as it is. Byte-order marks need the feature `encodings`.
#[cfg(not(feature = "encodings"))]
pub fn utf8<R: Read>(input: R) -> impl Read + use<R> {
    input
}

/// Reads all of a file through [`utf8`].
///
/// # Errors
/// When it cannot be read, or has another encoding.
pub fn read_to_string(path: &Path) -> io::Result<String> {
    io::read_to_string(utf8(File::open(path)?))
}

/// Like [`utf8`], for a history or a log, which is read line by line. It may have been joined from several files,
/// each with its own mark.
///
/// # Errors
/// When it cannot be read, or its beginning shows that a reader would not find its lines.
pub fn log<R: BufRead>(mut input: R) -> io::Result<impl BufRead + use<R>> {
    match why_unreadable(input.fill_buf()?) {
        Some(why) => Err(io::Error::new(io::ErrorKind::InvalidData, why)),
        None => Ok(BufReader::with_capacity(
            BUFFER_BYTES,
            Joined::new(utf8(input)),
        )),
    }
}

fn why_unreadable(beginning: &[u8]) -> Option<&'static str> {
    match beginning {
        [1..=127, 0, 1..=127, 0, ..] => Some(
            "the file is UTF-16 without a byte-order mark; convert it (`iconv -f UTF-16LE -t UTF-8`)",
        ),
        [0, 1..=127, 0, 1..=127, ..] => Some(
            "the file is UTF-16 without a byte-order mark; convert it (`iconv -f UTF-16BE -t UTF-8`)",
        ),
        // The last byte may be half of a Windows line end. Among zeros, 13 need not be a character.
        [inner @ .., _]
            if memchr2(b'\n', 0, beginning).is_none() && memchr(b'\r', inner).is_some() =>
        {
            Some(r"the lines end with a carriage return alone; convert them (`tr '\r' '\n'`)")
        }
        _ => None,
    }
}

#[cfg(all(test, feature = "encodings"))]
mod tests {
    use super::*;

    /// Reads these bytes in pieces of this size.
    fn text(bytes: &[u8], at_once: usize) -> io::Result<String> {
        io::read_to_string(log(BufReader::with_capacity(at_once, bytes))?)
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        // In UTF-16, č has the byte of a carriage return.
        for plain in ["{\"value\":\"é😀\"}\r\n", "{\"value\":\"č\"}", "a\r", ""] {
            let marked = format!("\u{feff}{plain}");
            for bytes in [
                plain.as_bytes().to_vec(),
                marked.as_bytes().to_vec(),
                utf16(&marked, u16::to_le_bytes),
                utf16(&marked, u16::to_be_bytes),
            ] {
                for at_once in [1, 4, 5, 7, 1000] {
                    assert_eq!(text(&bytes, at_once).unwrap(), plain, "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn joined_files_give_the_text_of_one() {
        let marked = "\u{feff}a\r\n\u{feff}b\r\n";
        for bytes in [marked.as_bytes().to_vec(), utf16(marked, u16::to_le_bytes)] {
            assert_eq!(text(&bytes, 1000).unwrap(), "a\r\nb\r\n");
        }
    }

    #[test]
    fn what_is_not_read_names_its_cause() {
        for (bytes, cause) in [
            (utf16("ab\n", u16::to_le_bytes), "UTF-16LE"),
            (utf16("ab\n", u16::to_be_bytes), "UTF-16BE"),
            (b"a\rb\r".to_vec(), "carriage return"),
            (b"\xef\xbb\xbfa\rb".to_vec(), "carriage return"),
        ] {
            let error = text(&bytes, 1000).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }

    #[test]
    fn half_a_character_is_not_dropped() {
        for cut in [b"\xff\xfea\0b".as_slice(), b"\xff\xfea\0\x3d\xd8"] {
            assert_eq!(text(cut, 1000).unwrap(), "a\u{fffd}");
        }
    }
}
