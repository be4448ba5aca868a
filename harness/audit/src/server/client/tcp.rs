//! Requests and replies as lines of text or JSON over TCP.
//!
//! Each request has a connection of its own. Nothing says whether the server will close it, or send a second line,
//! which would be taken for the next reply.

use std::io::{self, BufRead};

use serde::de::IgnoredAny;

use super::http::{After, REPLY_BYTES_MAX, incomplete, too_long};
use super::request::{Placeholders, Template};
use crate::config::reply::{Reply, parse_body};

pub(super) fn request(
    template: &Template<'_>,
    placeholders: &Placeholders<'_>,
    line_end: &str,
) -> Result<Vec<u8>, String> {
    let line = template.line(placeholders)?;
    if line.contains(['\r', '\n']) {
        return Err("the request would contain a line break; use `as base64`".to_owned());
    }
    Ok((line + line_end).into_bytes())
}

/// Reads one reply.
pub(super) fn receive(stream: &mut dyn BufRead) -> io::Result<(Reply, After)> {
    let mut bytes = Vec::new();
    let after = loop {
        let more = stream.fill_buf()?;
        let count = more.len();
        bytes.extend_from_slice(more);
        stream.consume(count);

        if let Some(length) = reply_length(&bytes) {
            bytes.truncate(length);
            break After::Closes;
        }
        match count {
            0 if bytes.is_empty() || begins_json(&bytes) => return Err(incomplete()),
            0 => break After::Unframed,
            _ if bytes.len() as u64 > REPLY_BYTES_MAX => return Err(too_long()),
            _ => {}
        }
    };

    let body = parse_body(String::from_utf8_lossy(&bytes).trim());
    Ok((Reply::Success(body), after))
}

fn begins_json(bytes: &[u8]) -> bool {
    matches!(bytes.first(), Some(b'{' | b'['))
}

/// Returns the length of the reply, once it is complete. A JSON object or list may span lines, and needs no line end.
fn reply_length(bytes: &[u8]) -> Option<usize> {
    if begins_json(bytes) {
        let mut values = serde_json::Deserializer::from_slice(bytes).into_iter::<IgnoredAny>();
        match values.next()? {
            Ok(_) => return Some(values.byte_offset()),
            Err(error) if error.is_eof() => return None,
            Err(_) => {}
        }
    }
    bytes.iter().position(|byte| *byte == b'\n')
}
