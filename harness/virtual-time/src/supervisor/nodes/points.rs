//! Names the context of a call, without knowing the program.
//!
//! | call | point |
//! |---|---|
//! | `fsync` of `wal/0000-002a.wal` | syncing `wal/#-#.wal` |
//! | `send` of `Ack term=3 ok=1` to a node | sending `Ack`, with the shape `Ack term # ok #` |
//! | `send` of `Ack term=4 ok=0` | the same, with the shape `Ack term # ok 0` |
//! | `send` of `{"from":1,"type":"vote"}` | sending `vote` |
//! | `send` of `POST /raft/vote HTTP/1.1` | sending `POST /raft/vote`, with the shape of its body |
//! | `send` of 40 binary bytes | sending up to 64 bytes, with the small values among the first bytes as its shape |
//! | `munmap`, 1,200 bytes deep in the stack | calling `munmap`, at that depth |

use std::path::Path;

use nix::libc;

use super::lock_sites::LockSite;
use crate::calls::{Buffers, Call};
use crate::draw::Digest;
use crate::hosts::{Host, NOWHERE};
use crate::kernel::ObjectId;
use crate::nodes::{CLIENT, DISK, LOCK, OTHER, PEER, TEAR};
use crate::supervisor::Supervisor;

/// The parts of a message that make its shape: the first bytes and words of a text, or the first bytes of anything else.
const TEXT_BYTES: usize = 512;
const WORDS: usize = 16;
const BINARY_BYTES: usize = 24;

/// The most names of messages, and the most shapes of each. Without limits, random bytes would make every message rare.
const NAMES_MAX: usize = 64;
const SHAPES_MAX: usize = 16;

/// The size of a program's first stack.
const FIRST_STACK: u64 = 8 << 20;

/// The stacks of threads and goroutines begin at multiples of this.
const STACK_ALIGNMENT: u64 = 2048;

/// The context of a call.
#[derive(Clone, Debug)]
pub(super) struct Point {
    pub(super) id: u64,
    pub(super) site: u8,
    pub(super) name: String,
    /// For a message: its socket, and the host that receives it if that is known.
    pub(super) socket: Option<ObjectId>,
    pub(super) peer: Host,
}

fn has_digit(word: &[u8]) -> bool {
    word.iter().any(u8::is_ascii_digit)
}

impl Point {
    fn new(site: u8, name: String, detail: u64) -> Self {
        let mut digest = Digest::default();
        digest.add_bytes(name.as_bytes());
        digest.add(detail);
        Self {
            id: digest.0,
            site,
            name,
            socket: None,
            peer: NOWHERE,
        }
    }

    /// Returns the point of a call about a file. The sync of a write that can be torn is a point of its own.
    pub(super) fn of_file(verb: &str, file: &Path, can_tear: bool) -> Self {
        let file = file.to_string_lossy();
        let mut name = format!("{verb} {}", if file.is_empty() { "its folder" } else { "" });
        let is_alphanumeric =
            |one: &u8, next: &u8| one.is_ascii_alphanumeric() == next.is_ascii_alphanumeric();
        for word in file.as_bytes().chunk_by(is_alphanumeric) {
            name += &String::from_utf8_lossy(if has_digit(word) { b"#" } else { word });
        }
        Self::new(
            if can_tear { DISK | TEAR } else { DISK },
            name,
            can_tear.into(),
        )
    }

    pub(super) fn of_lock(site: &LockSite) -> Self {
        Self {
            id: site.point,
            ..Self::new(LOCK, site.name.clone(), 0)
        }
    }

    /// Returns the point of a call by its call site, in a program whose stack began at `first_stack`. Most calls go through
    /// one function of libc, so the depth of the stack stands for the callers. The point gets its name only if it is hit.
    pub(super) fn of_call_site(call: &Call, first_stack: u64) -> Self {
        let depth = first_stack.wrapping_sub(call.stack);
        let depth = if depth < FIRST_STACK {
            depth
        } else {
            call.stack % STACK_ALIGNMENT
        };

        let mut site = Digest(call.number);
        site.add(call.at);
        site.add(depth);
        Self::new(OTHER, String::new(), site.0)
    }
}

/// The shapes of messages so far, by name.
#[derive(Debug, Default)]
pub(super) struct Shapes(Vec<(String, Vec<u64>)>);

impl Shapes {
    /// Returns the name and the shape of a message that begins with these bytes.
    fn of(&mut self, bytes: &[u8], length: usize) -> (String, u64) {
        let is_known = |name: &str| self.0.iter().any(|known| known.0 == name);
        let text = text_shape(bytes).filter(|(name, _)| self.0.len() < NAMES_MAX || is_known(name));
        let (name, shape) = text.unwrap_or_else(|| {
            let mut digest = Digest::default();
            for byte in bytes.iter().take(BINARY_BYTES) {
                digest.add(u64::from(*byte).min(32));
            }
            (
                format!("up to {} bytes", length.next_power_of_two()),
                digest.0,
            )
        });

        let index = self
            .0
            .iter()
            .position(|known| known.0 == name)
            .unwrap_or_else(|| {
                self.0.push((name.clone(), Vec::new()));
                self.0.len() - 1
            });
        let shapes = &mut self.0[index].1;
        if !shapes.contains(&shape) {
            if shapes.len() == SHAPES_MAX {
                return (name, 0);
            }
            shapes.push(shape);
        }
        (name, shape)
    }
}

/// The longest binary header before a text, such as its length.
const HEADER_BYTES_MAX: usize = 12;

/// The keys of JSON whose values usually name a message.
const TAGS: [&str; 8] = [
    "type", "kind", "method", "op", "cmd", "command", "action", "t",
];

/// Returns the text at the beginning of a message, after any short header.
fn text_of(bytes: &[u8]) -> Option<&str> {
    let is_text = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    let start = match bytes
        .iter()
        .take(HEADER_BYTES_MAX)
        .rposition(|it| !is_text(it))
    {
        Some(last) => {
            last + bytes[last..]
                .windows(2)
                .take(4)
                .position(|it| it == b"{\"")?
        }
        None => 0,
    };
    let length = bytes[start..].iter().take_while(|it| is_text(it)).count();
    let text = str::from_utf8(&bytes[start..][..length]).ok()?;
    (start + length == bytes.len() || text.contains(['{', '\n'])).then_some(text)
}

/// Names a JSON object by the value of its tag, or else by its first keys.
fn json_name(text: &str) -> String {
    // Every second piece is a string, and the next one begins with a colon if that is a key.
    let pieces: Vec<_> = text.split('"').skip(1).collect();
    let is_name = |text: &str| text.len() <= 32 && !text.is_empty();
    let mut keys = Vec::new();
    for (index, pair) in pieces.as_chunks::<2>().0.iter().enumerate() {
        let Some(rest) = pair[1].trim().strip_prefix(':').map(str::trim) else {
            continue;
        };

        let key = pair[0].to_ascii_lowercase();
        if TAGS.contains(&&*key) || key.ends_with("type") {
            let number = rest.trim_end_matches([',', '}']);
            match pieces.get(2 * index + 2) {
                Some(value) if rest.is_empty() && is_name(value) => return (*value).to_owned(),
                _ if key != "t" && number.parse::<u8>().is_ok() => {
                    return format!("{key} {number}");
                }
                _ => {}
            }
        }
        if is_name(pair[0]) && !has_digit(pair[0].as_bytes()) {
            keys.push(pair[0]);
        }
        // The fields of nested data say nothing about the message, unless they are its body.
        if rest.contains('[') {
            break;
        }
    }
    keys.truncate(3);
    keys.join(" ")
}

/// Returns the name of a message in HTTP or JSON, and the part of it that has its shape.
fn structured(text: &str) -> Option<(String, &str)> {
    let first_line = text.lines().next()?;
    if first_line.starts_with("{\"") {
        return Some((json_name(first_line), first_line));
    }

    let head = match first_line.split(' ').collect::<Vec<_>>()[..] {
        ["HTTP/1.1" | "HTTP/1.0", status, ..] => format!("HTTP {status}"),
        [method, target, "HTTP/1.1" | "HTTP/1.0"] => {
            let path = target.split('?').next()?.split('/');
            let path = path.map(|it| if has_digit(it.as_bytes()) { "#" } else { it });
            format!("{method} {}", Vec::from_iter(path.take(4)).join("/"))
        }
        _ => return None,
    };
    Some((head, text.split_once("\r\n\r\n").map_or("", |it| it.1)))
}

/// Returns the name of a text, which is usually its first word, and a digest of its first words without their numbers.
fn text_shape(bytes: &[u8]) -> Option<(String, u64)> {
    let text = text_of(bytes)?;
    let (name, body) = structured(text).unzip();
    let bytes = body.unwrap_or(text).as_bytes();

    let words = bytes.split(|byte| !byte.is_ascii_alphanumeric());
    let words = words.filter(|word| !word.is_empty()).take(WORDS);
    let words = words.map(|word| match word {
        b"0" => word,
        // A single letter is probably a key.
        _ if word.len() == 1 || has_digit(word) => b"#",
        _ => word,
    });
    let mut words: Vec<&[u8]> = words.collect();
    words.dedup();

    let mut digest = Digest::default();
    words.iter().for_each(|word| digest.add_bytes(word));
    let first = words.iter().find(|word| word.len() > 1);
    let name = name.or(first.map(|word| String::from_utf8_lossy(word).into_owned()));
    let name = name.map_or("text".into(), |name| format!("`{name}`"));
    Some((name, digest.0))
}

impl Supervisor {
    /// Returns the point of a call that sends a message to another node or to a client.
    pub(super) fn message_point(&mut self, call: &Call, host: Host) -> Option<Point> {
        // A write at an offset fails on a socket.
        if let libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2 = call.canonical {
            return None;
        }
        let socket = self.object_of(call, call.descriptor())?;
        let (site, peer) = match self.kernel.other_host(socket) {
            Some(peer) if peer == host || peer == NOWHERE => return None,
            Some(peer) if self.nodes.index_of(peer).is_some() => (PEER, peer),
            Some(peer) => (CLIENT, peer),
            None if self.kernel.datagrams(socket).is_some() => (PEER, NOWHERE),
            None => return None,
        };

        let buffers = Buffers::written_by(call)?;
        let bytes = buffers.gather(0, TEXT_BYTES).ok()?;
        let (what, shape) = self.nodes.shapes.of(&bytes, buffers.length());
        let verb = if site == PEER { "sending" } else { "replying" };
        Some(Point {
            socket: Some(socket),
            peer,
            ..Point::new(site, format!("{verb} {what}"), shape)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_make_no_difference_except_for_zero() {
        let mut shapes = Shapes::default();
        let mut shape = |text: &str| shapes.of(text.as_bytes(), text.len());
        let accepted = shape("Ack from=n1 term=3 ok=1");
        assert_eq!(accepted.0, "`Ack`");
        assert_eq!(shape("Ack from=n2 term=41 ok=1"), accepted);
        assert_ne!(shape("Ack from=n2 term=41 ok=0"), accepted);

        let file = Point::of_file("syncing", Path::new("wal/0000-002a.wal"), false);
        assert_eq!(file.name, "syncing wal/#-#.wal");
    }

    #[test]
    fn messages_are_named_by_what_distinguishes_them() {
        for (message, name) in [
            (r#"{"type":"promise","from":1}"#, "`promise`"),
            (r#"{"src": "n1", "body": {"msg_type": "vote"}}"#, "`vote`"),
            (r#"{"Type":3,"To":2}"#, "`type 3`"),
            (
                r#"{"Append":{"term":3,"entries":[{"op":"put"}]}}"#,
                "`Append term entries`",
            ),
            ("\0\0\0*{\"kind\":\"ping\"}", "`ping`"),
            (
                "POST /raft/7/vote?x=1 HTTP/1.1\r\nHost: n2\r\n\r\n\u{1}",
                "`POST /raft/#/vote`",
            ),
            ("HTTP/1.1 503 Busy\r\n\r\n", "`HTTP 503`"),
        ] {
            assert_eq!(text_shape(message.as_bytes()).unwrap().0, name);
        }
    }

    #[test]
    fn random_bytes_have_few_shapes() {
        let mut shapes = Shapes::default();
        let mut seen: Vec<u64> = (0..1000_u64)
            .map(|it| shapes.of(&it.to_le_bytes(), 8).1)
            .collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), SHAPES_MAX + 1);
    }
}
