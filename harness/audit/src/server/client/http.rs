//! Requests and replies in HTTP/1.1. A complete HTTP client would repeat requests by itself, and so could
//! perform an operation twice.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read};

use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value as Json;
use tribunal_histories::Value;

use super::redirect::Target;
use super::request::{Placeholders, Template};
use crate::config::placeholders::{is_of_operation, replace_placeholders};
use crate::config::reply::{Reply, parse_body};
use crate::config::tables::client::ClientTable;

/// The longest reply that is read.
pub(super) const REPLY_BYTES_MAX: u64 = 16 << 20;

/// The characters that are escaped when a key or value is inserted into a path or a form.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

const FORM: &str = "application/x-www-form-urlencoded";

/// A request that can be sent to any node.
pub(super) struct Request {
    pub(super) method: String,
    pub(super) path: String,
    /// The lines of all headers, apart from a default for `Host`.
    headers: String,
    has_host: bool,
    body: String,
}

impl Request {
    pub(super) fn new(
        client: &ClientTable,
        template: &Template<'_>,
        placeholders: &Placeholders<'_>,
    ) -> Result<Self, String> {
        let (mut headers, mut has_host, mut content_type) = (String::new(), false, None);
        for (name, value) in fill_headers(client, template, placeholders)? {
            has_host |= name.eq_ignore_ascii_case("host");
            if name.eq_ignore_ascii_case("content-type") {
                content_type = Some(value);
            } else {
                headers += &format!("{name}: {value}\r\n");
            }
        }
        if template.is_form {
            content_type = Some(FORM.to_owned());
        }

        let is_form = content_type
            .as_ref()
            .is_some_and(|it| it.to_lowercase().starts_with(FORM));
        let body = match template.body {
            body if body.is_nil() => String::new(),
            Value::Text(text) if is_form => fill_escaped(text, placeholders)?,
            body => match placeholders.fill_json(body)? {
                Json::Object(fields) if is_form => form(&fields),
                json => json.to_string(),
            },
        };
        // Some servers refuse an empty body that is announced as JSON.
        let usual = (!body.is_empty()).then_some("application/json");
        if let Some(content_type) = content_type.as_deref().or(usual) {
            headers += &format!("Content-Type: {content_type}\r\n");
        }
        headers += &format!("Content-Length: {}\r\n", body.len());

        let words = template.words.get_ref();
        Ok(Self {
            method: placeholders.fill(words[0].get_ref())?,
            path: fill_escaped(words[1].get_ref(), placeholders)?,
            headers,
            has_host,
            body,
        })
    }

    /// Returns a request whose headers include `Host`. Its path is that of its target.
    pub(super) fn plain(method: &str, headers: &[(String, String)], body: &str) -> Self {
        let lines = headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"));
        Self {
            method: method.to_owned(),
            path: String::new(),
            headers: lines
                .chain([format!("content-length: {}\r\n", body.len())])
                .collect(),
            has_host: true,
            body: body.to_owned(),
        }
    }

    /// Asks for a reply without a content coding, unless the subject file names the codings.
    pub(super) fn refuse_codings(&mut self) {
        let is_given = |line: &str| line.to_lowercase().starts_with("accept-encoding:");
        if !self.headers.lines().any(is_given) {
            self.headers += "Accept-Encoding: identity\r\n";
        }
    }

    pub(super) fn encode(&self, Target { host, path, .. }: &Target) -> Vec<u8> {
        let mut start = format!("{} {path} HTTP/1.1\r\n", self.method);
        if !self.has_host {
            start += &format!("Host: {host}\r\n");
        }
        [&start, &self.headers, "\r\n", &self.body]
            .concat()
            .into_bytes()
    }
}

/// Returns the headers of a request. One of the client's is left out if it needs a part that this operation lacks.
fn fill_headers<'a>(
    client: &'a ClientTable,
    template: &Template<'a>,
    placeholders: &Placeholders<'_>,
) -> Result<Vec<(&'a String, String)>, String> {
    let common = client.headers.iter();
    let mut headers: Vec<_> = common
        .filter_map(|(name, text)| Some((name, placeholders.fill(text.get_ref()).ok()?)))
        .collect();
    for (name, text) in template.headers {
        headers.retain(|(other, _)| !other.eq_ignore_ascii_case(name));
        headers.push((name, placeholders.fill(text.get_ref())?));
    }

    match headers
        .iter()
        .find(|(_, value)| value.contains(['\r', '\n']))
    {
        Some((name, _)) => Err(format!(
            "the header {name} would contain a line break; use `as base64`"
        )),
        None => Ok(headers),
    }
}

pub(super) fn escaped(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Fills in a text, and escapes the parts of the operation in it.
fn fill_escaped(text: &str, placeholders: &Placeholders<'_>) -> Result<String, String> {
    replace_placeholders(text, &mut |name| {
        let text = placeholders.text(name)?;
        Ok(if is_of_operation(name)? {
            escaped(&text)
        } else {
            text
        })
    })
}

/// Encodes a form. Values other than strings are written as JSON.
fn form(fields: &serde_json::Map<String, Json>) -> String {
    let pairs = fields.iter().map(|(name, value)| {
        let value = value
            .as_str()
            .map_or_else(|| escaped(&value.to_string()), escaped);
        format!("{}={value}", escaped(name))
    });
    pairs.collect::<Vec<_>>().join("&")
}

/// The first value of each header that is not empty, by its name in lower case.
pub(super) type Headers = BTreeMap<String, String>;

pub(super) struct Response {
    pub(super) status: u16,
    pub(super) headers: Headers,
    pub(super) text: String,
}

impl Response {
    pub(super) fn reply(&self) -> Reply {
        let text = self.text.trim();
        match self.status {
            200..300 if text.is_empty() => Reply::Success(Json::Null),
            200..300 => Reply::Success(parse_body(text)),
            _ => Reply::Error(text.to_owned()),
        }
    }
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
pub(super) fn receive(stream: &mut dyn BufRead, method: &str) -> io::Result<(Response, After)> {
    let mut reader = stream.take(REPLY_BYTES_MAX);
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
        _ if matches!(head.status, 204 | 304) || method == "HEAD" => {}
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
            if reader.limit() == 0 {
                return Err(too_long());
            }
            after = After::Unframed;
        }
    }

    let body = head
        .codings
        .iter()
        .rev()
        .try_fold(body, |body, coding| decode(body, coding))?;
    let text = String::from_utf8_lossy(&body).into_owned();
    let Head {
        status, headers, ..
    } = head;
    Ok((
        Response {
            status,
            headers,
            text,
        },
        after,
    ))
}

/// Undoes a coding. An unknown one is an error of the kind `Unsupported`.
fn decode(body: Vec<u8>, coding: &str) -> io::Result<Vec<u8>> {
    let decompress = |decoder: &mut dyn Read| {
        let (mut decoder, mut plain) = (decoder.take(REPLY_BYTES_MAX), Vec::new());
        let read = decoder.read_to_end(&mut plain);
        read.map_err(|error| {
            io::Error::other(format!("the reply is not valid {coding}: {error}"))
        })?;
        (decoder.limit() > 0).then_some(plain).ok_or_else(too_long)
    };

    match coding {
        _ if body.is_empty() => Ok(body),
        "" | "identity" | "chunked" => Ok(body),
        "gzip" | "x-gzip" => decompress(&mut MultiGzDecoder::new(&*body)),
        "deflate" if has_zlib_header(&body) => decompress(&mut ZlibDecoder::new(&*body)),
        // Some servers leave out the wrapper (RFC 9110, section 8.4.1.2).
        "deflate" => decompress(&mut DeflateDecoder::new(&*body)),
        _ => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            format!("the reply is encoded with {coding}; only gzip and deflate are supported"),
        )),
    }
}

/// Returns whether data begins with the method "deflate" and a valid check number (RFC 1950).
fn has_zlib_header(data: &[u8]) -> bool {
    data.first_chunk()
        .is_some_and(|head| head[0] & 0x0f == 8 && u16::from_be_bytes(*head).is_multiple_of(31))
}

pub(super) fn too_long() -> io::Error {
    io::Error::other("the reply is longer than 16 MiB")
}

/// What the status line and the headers say about a response.
struct Head {
    status: u16,
    length: Option<u64>,
    is_chunked: bool,
    stays_open: bool,
    /// The encodings of the body, in the order in which they were applied.
    codings: Vec<String>,
    headers: Headers,
}

impl Head {
    fn read(reader: &mut dyn BufRead) -> io::Result<Self> {
        let bytes = read_section(reader)?;
        let mut headers = vec![httparse::EMPTY_HEADER; bytes.split(|byte| *byte == b'\n').count()];
        let mut response = httparse::Response::new(&mut headers);
        let parsed = response.parse(&bytes);
        parsed.map_err(|error| io::Error::other(format!("the reply is not HTTP: {error}")))?;

        let lines = |name: &str| {
            let found = response
                .headers
                .iter()
                .filter(|header| header.name.eq_ignore_ascii_case(name));
            Vec::from_iter(found.map(|header| String::from_utf8_lossy(header.value).into_owned()))
        };
        // Several lines of a header mean the same as one list.
        let header = |name: &str| lines(name).join(",").to_lowercase();
        let is_chunked = header("transfer-encoding").contains("chunked");
        let codings = ["content-encoding", "transfer-encoding"]
            .map(header)
            .join(",");
        let named = response
            .headers
            .iter()
            .rev()
            .filter(|it| !it.value.is_empty());
        Ok(Self {
            codings: codings.split(',').map(|it| it.trim().to_owned()).collect(),
            headers: named
                .map(|it| {
                    (
                        it.name.to_lowercase(),
                        String::from_utf8_lossy(it.value).into_owned(),
                    )
                })
                .collect(),
            status: response.code.ok_or(io::ErrorKind::InvalidData)?,
            length: if is_chunked {
                None
            } else {
                content_length(&header("content-length"))?
            },
            is_chunked,
            stays_open: response.version == Some(1) && !header("connection").contains("close"),
        })
    }
}

/// Reads `Content-Length`, which a proxy may have repeated: `4, 4`.
fn content_length(header: &str) -> io::Result<Option<u64>> {
    if header.is_empty() {
        return Ok(None);
    }

    let mut lengths = header
        .split(',')
        .map(|length| length.trim().parse::<u64>().ok());
    match lengths.next().flatten() {
        Some(first) if lengths.all(|other| other == Some(first)) => Ok(Some(first)),
        _ => Err(io::Error::other(format!(
            "the reply has an invalid Content-Length: {header:.40}"
        ))),
    }
}

/// Reads up to and including the next empty line. A line that begins with white space is joined to the one before.
fn read_section(reader: &mut dyn BufRead) -> io::Result<Vec<u8>> {
    let mut section = Vec::new();
    loop {
        let line = read_line(reader)?;
        let is_empty = line.trim_ascii().is_empty();
        if !is_empty && matches!(line[0], b' ' | b'\t') {
            section.truncate(section.trim_ascii_end().len());
        }
        section.extend_from_slice(&line);
        if is_empty {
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

pub(super) fn incomplete() -> io::Error {
    io::Error::other("the connection ended before the reply was complete")
}
