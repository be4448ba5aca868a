//! Requests and replies in Redis's protocol (RESP2).

use std::io::{self, BufRead, BufReader};

use serde_json::Value as Json;

use super::request::Placeholders;
use crate::config::error::CommandLine;
use crate::config::reply::Reply;

pub(super) fn request(
    request: &CommandLine,
    placeholders: &Placeholders<'_>,
) -> Result<Vec<u8>, String> {
    let mut words = Vec::new();
    for word in request.get_ref() {
        words.push(resp::Value::Bulk(placeholders.fill(word.get_ref())?));
    }
    Ok(resp::Value::Array(words).encode())
}

/// Reads the reply to the only request in flight, so nothing is left in the buffer.
pub(super) fn receive(stream: &mut dyn BufRead) -> io::Result<Reply> {
    let value = resp::Decoder::new(BufReader::new(stream)).decode()?;
    Ok(match to_json(value) {
        Ok(body) => Reply::Success(body),
        Err(message) => Reply::Error(message),
    })
}

/// Converts a reply. Fails with the first error in it.
fn to_json(value: resp::Value) -> Result<Json, String> {
    Ok(match value {
        resp::Value::Error(message) => return Err(message),
        resp::Value::Null | resp::Value::NullArray => Json::Null,
        resp::Value::Integer(number) => number.into(),
        resp::Value::String(text) | resp::Value::Bulk(text) => text.into(),
        resp::Value::BufBulk(bytes) => String::from_utf8_lossy(&bytes).into(),
        resp::Value::Array(items) => items.into_iter().map(to_json).collect::<Result<_, _>>()?,
    })
}
