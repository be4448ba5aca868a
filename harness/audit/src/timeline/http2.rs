//! Follows one direction of an HTTP/2 connection, to name the methods of gRPC (RFC 9113 and RFC 7541).
//!
//! Only the first call of a method has its path. Later ones have an index into a table that both ends keep.

use super::describe::printable;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The length of a frame's header, and the types of frames.
const HEADER: usize = 9;
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;

/// The flags of a frame of headers that put something before them.
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;

/// The number of headers in the static table.
const STATIC: usize = 61;

/// The characters of HPACK's Huffman code, by the length of their codes. The code is canonical, so that defines it.
const HUFFMAN: [(u32, &[u8]); 10] = [
    (5, b"012aceiost"),
    (6, b" %-./3456789=A_bdfghlmnpru"),
    (7, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, b"&*,;XZ"),
    (10, b"!\"()?"),
    (11, b"'+|"),
    (12, b"#>"),
    (13, b"\0$@[]~"),
    (14, b"^}"),
    (15, b"<`{"),
];

type Header = (String, String);

#[derive(Debug, Default)]
pub(super) struct Connection {
    /// The bytes of the current frame that are still to come.
    rest: usize,
    /// The dynamic table, oldest first. Dropping old headers would not change the indexes of the others.
    table: Vec<Header>,
}

impl Connection {
    /// Returns whether these are the first bytes of a client or a server.
    pub(super) fn begins_with(bytes: &[u8]) -> bool {
        bytes.starts_with(PREFACE)
            || matches!(bytes, [0, 0, length, SETTINGS, 0, 0, 0, 0, 0, ..] if length % 6 == 0)
    }

    /// Describes a write of this length, given its first bytes. Returns `None` if it only maintains the connection.
    pub(super) fn describe(&mut self, bytes: &[u8], length: usize) -> Option<String> {
        let mut at = if bytes.starts_with(PREFACE) {
            PREFACE.len()
        } else {
            self.rest
        };
        let mut words = Vec::from_iter((self.rest > 0).then(|| "continued data".to_owned()));
        while let Some(&[high, middle, low, kind, flags, ..]) = bytes.get(at..at + HEADER) {
            let end = at + HEADER + u32::from_be_bytes([0, high, middle, low]) as usize;
            let payload = &bytes[at + HEADER..end.min(bytes.len())];
            match kind {
                DATA if !payload.is_empty() => words.push(printable(payload, end - at - HEADER)),
                HEADERS => words.extend(self.headers(payload, flags)),
                RESET => words.push("stream reset".to_owned()),
                _ => {}
            }
            at = end;
        }

        self.rest = at.saturating_sub(length);
        (!words.is_empty()).then(|| words.join(", "))
    }

    /// Returns the method or the status in a frame of headers.
    fn headers(&mut self, mut payload: &[u8], flags: u8) -> Option<String> {
        if flags & PADDED != 0 {
            let padding = usize::from(*payload.split_off_first()?);
            payload = &payload[..payload.len().checked_sub(padding)?];
        }
        if flags & PRIORITY != 0 {
            payload = payload.get(5..)?;
        }

        let headers: Vec<Header> = std::iter::from_fn(|| self.header(&mut payload)).collect();
        let value = |name: &str| headers.iter().find(|it| it.0 == name).map(|it| &*it.1);
        let is_grpc = value("content-type").is_some_and(|it| it.starts_with("application/grpc"));
        Some(match (value(":path"), value("grpc-status")) {
            (Some(path), _) if is_grpc => format!("gRPC {}", path.trim_start_matches('/')),
            (Some(path), _) => format!("{} {path}", value(":method")?),
            (None, Some("0")) => "gRPC OK".to_owned(),
            (None, Some(status)) => format!(
                "gRPC status {status}: {}",
                value("grpc-message").unwrap_or_default()
            ),
            (None, None) if is_grpc => "gRPC response".to_owned(),
            (None, None) => format!("HTTP {}", value(":status")?),
        })
    }

    fn header(&mut self, bytes: &mut &[u8]) -> Option<Header> {
        let first = *bytes.first()?;
        let is_added = match first {
            0x80.. => return Some(self.indexed(integer(bytes, 7)?)),
            0x40.. => true,
            // The size of the table changes.
            0x20.. => return integer(bytes, 5).map(|_| Header::default()),
            _ => false,
        };

        let name = match integer(bytes, if is_added { 6 } else { 4 })? {
            0 => string(bytes)?,
            index => self.indexed(index).0,
        };
        let header = (name, string(bytes)?);
        self.table.extend(is_added.then(|| header.clone()));
        Some(header)
    }

    fn indexed(&self, index: usize) -> Header {
        let (name, value) = match index {
            2..=3 => (":method", ["GET", "POST"][index - 2]),
            4..=5 => (":path", ["/", "/index.html"][index - 4]),
            8..=14 => (
                ":status",
                ["200", "204", "206", "304", "400", "404", "500"][index - 8],
            ),
            31 => ("content-type", ""),
            ..=STATIC => ("", ""),
            _ => {
                return self
                    .table
                    .iter()
                    .nth_back(index - STATIC - 1)
                    .cloned()
                    .unwrap_or_default();
            }
        };
        (name.to_owned(), value.to_owned())
    }
}

/// Reads an integer that begins in the last `bits` bits of the first byte.
fn integer(bytes: &mut &[u8], bits: u32) -> Option<usize> {
    let most = (1 << bits) - 1;
    let mut value = usize::from(*bytes.split_off_first()?) & most;
    if value < most {
        return Some(value);
    }
    for shift in [0, 7, 14, 21] {
        let byte = *bytes.split_off_first()?;
        value += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

fn string(bytes: &mut &[u8]) -> Option<String> {
    let is_coded = *bytes.first()? >= 0x80;
    let length = integer(bytes, 7)?;
    let text = bytes.split_off(..length)?;
    Some(if is_coded {
        huffman(text)
    } else {
        String::from_utf8_lossy(text).into_owned()
    })
}

/// Decodes a text up to its first character that is not printable.
fn huffman(bytes: &[u8]) -> String {
    let (mut text, mut code, mut length) = (String::new(), 0_usize, 0);
    for bit in bytes
        .iter()
        .flat_map(|byte| (0..8).rev().map(move |shift| byte >> shift & 1))
    {
        (code, length) = (code << 1 | usize::from(bit), length + 1);
        // `code` is counted from the first code of its length.
        match HUFFMAN.iter().find(|it| it.0 == length) {
            Some((_, letters)) if code < letters.len() => {
                text.push(letters[code].into());
                (code, length) = (0, 0);
            }
            Some((_, letters)) => code -= letters.len(),
            None if length > 15 => break,
            None => {}
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_the_standard_is_decoded() {
        let coded = 0xf1e3_c2e5_f23a_6ba0_ab90_f4ff_u128.to_be_bytes();
        assert_eq!(huffman(&coded[4..]), "www.example.com");
    }

    #[test]
    fn a_second_call_is_named_from_the_table() {
        let frame =
            |block: &[u8]| [&[0, 0, block.len() as u8, HEADERS, 4, 0, 0, 0, 1], block].concat();
        let first = [
            PREFACE,
            &frame(b"\x83\x44\x07/KV/Put\x5f\x10application/grpc"),
        ]
        .concat();
        let mut connection = Connection::default();

        for bytes in [first, frame(b"\x83\xbf\xbe")] {
            assert_eq!(
                connection.describe(&bytes, bytes.len()).unwrap(),
                "gRPC KV/Put"
            );
        }
        assert_eq!(connection.describe(b"\0\0\0\x04\x01\0\0\0\0", 9), None);
    }
}
