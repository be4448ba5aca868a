//! The body of an object. Some values are padded, so that a store which cuts or mixes large objects is noticed.
//!
//! For example, 3 in 9,000 bytes is `3 9000 0;3 9000 0;…3 9000 576;…`: the value, the size, and the offset of the block.

use serde_json::{Value as Json, json};

use crate::server::client::results::Defect;

/// The number of equal entries in a block.
const BLOCK_ENTRIES: usize = 64;

/// Returns the body of a number with this many bytes.
pub(super) fn padded(number: i64, bytes: usize) -> String {
    let mut body = String::with_capacity(bytes);
    while body.len() < bytes {
        body += &format!("{number} {bytes} {};", body.len()).repeat(BLOCK_ENTRIES);
    }
    body.truncate(bytes);
    body
}

/// Returns the value in a body.
pub(super) fn parse(body: &str) -> Json {
    let mut words = body.splitn(3, ' ');
    let header = words
        .next()
        .and_then(|it| it.parse::<i64>().ok())
        .zip(words.next().and_then(|it| it.parse::<usize>().ok()));

    match header {
        Some((number, bytes)) if bytes == body.len() && body == padded(number, bytes) => {
            number.into()
        }
        Some((number, bytes)) => json!(Defect::DamagedObject(format!(
            "of {} bytes, which was written as {number} in {bytes} bytes",
            body.len()
        ))),
        None if body.is_empty() => json!(Defect::DamagedObject("without any bytes".to_owned())),
        None => serde_json::from_str(body).unwrap_or_else(|_| body.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::client::http;

    #[test]
    fn only_an_intact_body_has_its_value() {
        let body = padded(3, 9_000);
        assert_eq!(parse(&body), 3);
        for damaged in ["", &body[..4_096], &body[..4_500].repeat(2)] {
            assert!(Defect::find(&parse(damaged)).is_some());
        }
    }

    #[test]
    fn a_body_that_ends_with_a_space_survives_http() {
        let body = padded(20_000, 70_000);
        assert!(body.ends_with(' '));

        let reply = format!("HTTP/1.1 200 OK\r\nContent-Length: 70000\r\n\r\n{body}");
        let (response, _) = http::receive(&mut reply.as_bytes(), "GET").unwrap();
        assert_eq!(parse(&response.text), 20_000);
    }
}
