//! Reads RESP, the protocol of Redis, in both of its versions.
//!
//! A write may end in the middle of a value. The decoder of `redis-protocol` then returns nothing, but a timeline should
//! still show `SET x …`.

use tribunal_engine::util::quantity::counted;

/// Arrays that are nested deeper than this are not read.
const DEPTH_MAX: usize = 8;

/// Stands for what could not be read, usually because it is in the next write.
const REST: &str = "…";

/// Returns each command or reply as text, or `None` if the bytes do not begin with one.
pub(super) fn values(mut bytes: &[u8]) -> Option<Vec<String>> {
    let mut values = vec![value(&mut bytes, 0)?];
    while !bytes.is_empty() {
        values.push(value_or_rest(&mut bytes, 0));
    }
    Some(values)
}

/// Returns whether client libraries exchange this value whenever they connect.
pub(super) fn is_handshake(value: &str) -> bool {
    const BEGINNINGS: [&str; 5] = [
        "client set",
        "hello ",
        "info ",
        "# server",
        "-err unknown subcommand 'setinfo'",
    ];

    let value = value.to_ascii_lowercase() + " ";
    BEGINNINGS.iter().any(|it| value.starts_with(it))
}

fn value_or_rest(bytes: &mut &[u8], depth: usize) -> String {
    value(bytes, depth).unwrap_or_else(|| {
        *bytes = &[];
        REST.to_owned()
    })
}

fn value(bytes: &mut &[u8], depth: usize) -> Option<String> {
    let end = bytes.windows(2).position(|it| it == b"\r\n")?;
    let line = str::from_utf8(bytes.split_off(..end + 2)?).ok()?.trim_end();

    match line.split_at_checked(1)? {
        ("$" | "*", "-1") | ("_", "") => Some("nil".to_owned()),
        ("+", text) => Some(text.to_owned()),
        (":" | "," | "(", number) => number.parse::<f64>().is_ok().then(|| number.to_owned()),
        ("-", error) => error
            .starts_with(char::is_uppercase)
            .then(|| line.to_owned()),
        ("$" | "=" | "!", length) => Some(string(bytes, length.parse().ok()?)),
        ("*" | "~" | ">", count) => array(bytes, count.parse().ok()?, depth),
        ("%", pairs) => array(bytes, pairs.parse::<usize>().ok()?.checked_mul(2)?, depth),
        _ => None,
    }
}

fn string(bytes: &mut &[u8], length: usize) -> String {
    let (content, rest) = bytes.split_at(length.min(bytes.len()));
    *bytes = rest.get(2..).unwrap_or_default();

    let is_binary = |letter: char| letter.is_control() && !letter.is_whitespace();
    match str::from_utf8(content)
        .ok()
        .filter(|it| !it.contains(is_binary))
    {
        Some(text) if content.len() < length => format!("{text}{REST}"),
        Some(text) if text.trim().is_empty() => format!("{text:?}"),
        Some(text) => text.to_owned(),
        None => format!("({})", counted(length as u64, "byte")),
    }
}

fn array(bytes: &mut &[u8], count: usize, depth: usize) -> Option<String> {
    if depth == DEPTH_MAX {
        return None;
    }

    let may_be_command = depth == 0 && count > 0 && bytes.starts_with(b"$");
    let mut items = Vec::new();
    while items.len() < count && !bytes.is_empty() {
        items.push(value_or_rest(bytes, depth + 1));
    }
    items.extend((items.len() < count).then(|| REST.to_owned()));

    let text = items.join(" ");
    Some(if may_be_command {
        text
    } else {
        format!("[{text}]")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_and_binary_or_incomplete_commands_are_read() {
        for (bytes, expected) in [
            (
                &b"+OK\r\n*3\r\n:1\r\n*0\r\n$-1\r\n-ERR no\r\n"[..],
                "OK; [1 [] nil]; -ERR no",
            ),
            (
                b"*2\r\n$3\r\nGET\r\n$3\r\n\xff\r\n\r\n*1\r\n$4\r\nEXEC\r\n",
                "GET (3 bytes); EXEC",
            ),
            (b"*2\r\n$3\r\nGET\r\n$900\r\nab", "GET ab…"),
            (b"*99999999999\r\n$3\r\nDEL\r\n", "DEL …"),
        ] {
            assert_eq!(values(bytes).unwrap().join("; "), expected);
        }

        assert_eq!(values(b"* OK ready\r\n"), None);
    }
}
