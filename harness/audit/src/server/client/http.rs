//! Requests and replies in HTTP/1.1. A complete HTTP client would follow redirects and repeat requests, and so could
//! perform an operation twice.

use std::io::{self, BufRead, BufReader, Read};
use std::net::TcpStream;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tribunal_histories::Value;

use super::request::Placeholders;
use crate::config::error::CommandLine;
use crate::config::placeholders::{is_of_operation, replace_placeholders};
use crate::config::reply::Reply;
use crate::config::tables::client::ClientTable;

const HEADERS_MAX: usize = 100;

/// The longest reply that is read.
const REPLY_BYTES_MAX: u64 = 16 << 20;

/// The characters that are escaped when a key or value is inserted into a path.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

pub(super) fn request(
    address: &str,
    client: &ClientTable,
    (request, body): (&CommandLine, &Value),
    placeholders: &Placeholders<'_>,
) -> Result<Vec<u8>, String> {
    let words = request.get_ref();
    let method = placeholders.fill(words[0].get_ref())?;
    let path = replace_placeholders(words[1].get_ref(), &mut |name| {
        let text = placeholders.text(name)?;
        Ok(if is_of_operation(name)? {
            utf8_percent_encode(&text, RESERVED).to_string()
        } else {
            text
        })
    })?;
    let body = match body {
        body if body.is_nil() => String::new(),
        body => placeholders.fill_json(body)?.to_string(),
    };

    let mut head = format!("{method} {path} HTTP/1.1\r\n");
    for (name, value) in &client.headers {
        head += &format!("{name}: {}\r\n", placeholders.fill(value.get_ref())?);
    }
    for (name, default) in [("Host", address), ("Content-Type", "application/json")] {
        if !client
            .headers
            .keys()
            .any(|own| own.eq_ignore_ascii_case(name))
        {
            head += &format!("{name}: {default}\r\n");
        }
    }
    Ok(format!("{head}Content-Length: {}\r\n\r\n{body}", body.len()).into_bytes())
}

/// What follows a reply on its connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum After {
    StaysOpen,
    Closes,
    /// The reply had no length, and ended with the connection. A server that dies ends it in the same way.
    Unframed,
}

/// Reads the reply to the only request in flight.
pub(super) fn receive(stream: &TcpStream) -> io::Result<(Reply, After)> {
    let mut reader = BufReader::new(stream.take(REPLY_BYTES_MAX));
    let head = loop {
        let head = Head::read(&mut reader)?;
        // An interim response, such as 103, is followed by the real one.
        if head.status >= 200 {
            break head;
        }
    };

    let mut body = Vec::new();
    let mut after = if head.stays_open {
        After::StaysOpen
    } else {
        After::Closes
    };
    match head.length {
        _ if matches!(head.status, 204 | 304) => {}
        _ if head.is_chunked => loop {
            let line = read_line(&mut reader)?;
            let Ok(httparse::Status::Complete((_, size))) = httparse::parse_chunk_size(&line)
            else {
                return Err(io::Error::other("the reply has an invalid chunk"));
            };
            if size == 0 {
                read_section(&mut reader)?;
                break;
            }
            read_exactly(&mut reader, size, &mut body)?;
            read_line(&mut reader)?;
        },
        Some(length) => read_exactly(&mut reader, length, &mut body)?,
        None => {
            reader.read_to_end(&mut body)?;
            if reader.get_ref().limit() == 0 {
                return Err(io::Error::other("the reply is longer than 16 MiB"));
            }
            after = After::Unframed;
        }
    }

    let text = String::from_utf8_lossy(&body).trim().to_owned();
    let reply = match head.status {
        200..300 if text.is_empty() => Reply::Success(serde_json::Value::Null),
        200..300 => Reply::Success(serde_json::from_str(&text).unwrap_or_else(|_| text.into())),
        status => Reply::Error {
            status: Some(status.into()),
            message: text,
        },
    };
    Ok((reply, after))
}

/// What the status line and the headers say about a response.
struct Head {
    status: u16,
    length: Option<u64>,
    is_chunked: bool,
    stays_open: bool,
}

impl Head {
    fn read(reader: &mut dyn BufRead) -> io::Result<Self> {
        let bytes = read_section(reader)?;
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut response = httparse::Response::new(&mut headers);
        let parsed = response.parse(&bytes);
        parsed.map_err(|error| io::Error::other(format!("the reply is not HTTP: {error}")))?;

        let header = |name: &str| {
            let mut headers = response.headers.iter();
            let found = headers.find(|header| header.name.eq_ignore_ascii_case(name));
            String::from_utf8_lossy(found.map_or(&[], |header| header.value)).to_lowercase()
        };
        Ok(Self {
            status: response.code.ok_or(io::ErrorKind::InvalidData)?,
            length: header("content-length").parse().ok(),
            is_chunked: header("transfer-encoding").contains("chunked"),
            stays_open: response.version == Some(1) && !header("connection").contains("close"),
        })
    }
}

/// Reads up to and including the next empty line.
fn read_section(reader: &mut dyn BufRead) -> io::Result<Vec<u8>> {
    let mut section = Vec::new();
    loop {
        let line = read_line(reader)?;
        section.extend_from_slice(&line);
        if line.trim_ascii().is_empty() {
            return Ok(section);
        }
    }
}

fn read_line(reader: &mut dyn BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    reader.read_until(b'\n', &mut line)?;
    line.ends_with(b"\n").then_some(line).ok_or_else(incomplete)
}

fn read_exactly(reader: &mut dyn BufRead, length: u64, body: &mut Vec<u8>) -> io::Result<()> {
    let read = reader.take(length).read_to_end(body)?;
    (read as u64 == length).then_some(()).ok_or_else(incomplete)
}

fn incomplete() -> io::Error {
    io::Error::other("the connection ended before the reply was complete")
}
