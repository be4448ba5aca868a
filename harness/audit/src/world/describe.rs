//! Describes messages between nodes in words, if their protocol is known.
//!
//! | bytes | description |
//! |---|---|
//! | `{"type":"gossip","values":[3]}` | the message itself, because Maelstrom's programs and many others send text |
//! | `*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$1\r\n5\r\n` | `SET x 5`, as Redis sends it to its replicas |
//! | `RCmb…` | `FAILOVER_AUTH_REQUEST, epoch 4`: the bus of a Redis Cluster |
//! | `1a\r\n…` | `MsgApp, term 2, index 41, 1 entry, commit 40`: Raft as etcd speaks it |
//! | others | the number of bytes |

use tribunal_engine::quantity::counted;
use tribunal_virtual_time::hosts::Message;

use crate::output::shown;
use crate::protobuf;

/// The longest text that is shown.
const TEXT_MAX: usize = 90;

/// The Raft messages that are sent periodically, by number: `MsgHeartbeat` and `MsgHeartbeatResp`.
const RAFT_HEARTBEATS: [u64; 2] = [8, 9];

/// The same for the bus of a Redis Cluster: `PING` and `PONG`.
const REDIS_BUS_HEARTBEATS: [u64; 2] = [0, 1];

/// A message of a known protocol.
enum Decoded {
    /// Periodic traffic, which reports leave out.
    Heartbeat,
    Text(String),
}

/// The types of Raft messages, by number (etcd: `raftpb/raft.proto`).
const RAFT: [&str; 19] = [
    "MsgHup",
    "MsgBeat",
    "MsgProp",
    "MsgApp",
    "MsgAppResp",
    "MsgVote",
    "MsgVoteResp",
    "MsgSnap",
    "MsgHeartbeat",
    "MsgHeartbeatResp",
    "MsgUnreachable",
    "MsgSnapStatus",
    "MsgCheckQuorum",
    "MsgTransferLeader",
    "MsgTimeoutNow",
    "MsgReadIndex",
    "MsgReadIndexResp",
    "MsgPreVote",
    "MsgPreVoteResp",
];

/// The types of messages on the bus of a Redis Cluster, by number (Redis: `cluster.h`).
const REDIS_BUS: [&str; 9] = [
    "PING",
    "PONG",
    "MEET",
    "FAIL",
    "PUBLISH",
    "FAILOVER_AUTH_REQUEST",
    "FAILOVER_AUTH_ACK",
    "UPDATE",
    "MFSTART",
];

/// Describes a message. Returns `None` for heartbeats.
pub(super) fn describe(message: &Message) -> Option<String> {
    let bytes = &*message.bytes;
    let decoded = redis_command(bytes)
        .or_else(|| redis_bus(bytes))
        .or_else(|| raft(bytes))
        .or_else(|| text(bytes));
    match decoded {
        Some(Decoded::Heartbeat) => None,
        Some(Decoded::Text(text)) => Some(text),
        None => Some(counted(message.length as u64, "byte")),
    }
}

/// Decodes a command that consists of words.
fn command(words: &[&str]) -> Decoded {
    match words {
        [] | ["PING" | "PONG", ..] | ["REPLCONF", "ACK" | "GETACK", ..] => Decoded::Heartbeat,
        _ => Decoded::Text(shortened(&words.join(" "))),
    }
}

fn number(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at + length)?;
    Some(
        bytes
            .iter()
            .fold(0, |number, byte| number << 8 | u64::from(*byte)),
    )
}

/// Returns the first line of a text message.
fn text(bytes: &[u8]) -> Option<Decoded> {
    let line = bytes.split(|byte| matches!(byte, b'\r' | b'\n')).next()?;
    let line = str::from_utf8(line).ok()?;
    let is_text = line.len() >= 2 && !line.chars().any(char::is_control);
    is_text.then(|| command(&line.split(' ').collect::<Vec<_>>()))
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(TEXT_MAX) {
        Some((end, _)) => format!("{}…", shown(&text[..end])),
        None => shown(text),
    }
}

/// Returns a Redis command, which is an array of strings, each preceded by its length.
fn redis_command(bytes: &[u8]) -> Option<Decoded> {
    let text = str::from_utf8(bytes.strip_prefix(b"*")?).ok()?;
    let (count, text) = text.split_once("\r\n")?;
    let words = text
        .split("\r\n")
        .skip(1)
        .step_by(2)
        .take(count.parse().ok()?);
    Some(command(&words.collect::<Vec<_>>()))
}

/// Returns a message of the bus. Its header has the type at offset 12 and the epoch at offset 16.
fn redis_bus(bytes: &[u8]) -> Option<Decoded> {
    bytes.strip_prefix(b"RCmb")?;
    let (kind, epoch) = (number(bytes, 12, 2)?, number(bytes, 16, 8)?);
    if REDIS_BUS_HEARTBEATS.contains(&kind) {
        return Some(Decoded::Heartbeat);
    }
    let kind = REDIS_BUS.get(kind as usize)?;
    Some(Decoded::Text(format!("{kind}, epoch {epoch}")))
}

/// Returns a Raft message. etcd's peers stream them in HTTP chunks (etcd: `rafthttp/msg_codec.go` and
/// `msgappv2_codec.go`).
fn raft(bytes: &[u8]) -> Option<Decoded> {
    let chunk = bytes.iter().take(8).position(|byte| *byte == b'\r')?;
    let length = usize::from_str_radix(str::from_utf8(&bytes[..chunk]).ok()?, 16).ok()?;
    let frame = bytes.get(chunk + 2..)?;

    match frame {
        // A heartbeat of the connection.
        [0, b'\r', ..] if length == 1 => Some(Decoded::Heartbeat),
        // Entries that follow the previous ones, so the receiver knows their term and index.
        [1, rest @ ..] => Some(Decoded::Text(match number(rest, 0, 8)? {
            0 => format!("MsgApp, commit {}", number(rest, 8, 8)?),
            1 => "MsgApp, 1 entry".to_owned(),
            some => format!("MsgApp, {some} entries"),
        })),
        [2, rest @ ..] => raft_message(rest),
        _ if number(frame, 0, 8)? as usize + 8 == length => raft_message(frame),
        _ => None,
    }
}

/// Returns the message that follows its length.
fn raft_message(bytes: &[u8]) -> Option<Decoded> {
    let message = bytes.get(8..)?;
    let field = |wanted| protobuf::field(message, wanted).0;
    if RAFT_HEARTBEATS.contains(&field(1)) {
        return Some(Decoded::Heartbeat);
    }

    let kind = RAFT.get(field(1) as usize)?;
    let facts = [("term", 4), ("log term", 5), ("index", 6), ("commit", 8)];
    let facts = facts.map(|(name, wanted)| (name, field(wanted)));
    let facts = facts.iter().filter(|(_, value)| *value > 0);
    let facts: String = facts
        .map(|(name, value)| format!(", {name} {value}"))
        .collect();
    let rejected = if field(10) == 1 { ", rejected" } else { "" };
    Some(Decoded::Text(format!("{kind}{facts}{rejected}")))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn described(bytes: &[u8]) -> Option<String> {
        describe(&Message {
            at: Duration::ZERO,
            from: 1,
            to: 3,
            is_held: false,
            length: bytes.len(),
            bytes: bytes.to_owned(),
        })
    }

    #[test]
    fn messages_of_known_protocols_are_decoded() {
        let json = br#"{"type":"gossip","values":[3]}"#;
        let command = b"*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$1\r\n5\r\n";
        let mut bus = b"RCmb\0\0\x08\0\0\x01\x1b\x59\0\x05\0\0".to_vec();
        bus.extend([0, 0, 0, 0, 0, 0, 0, 4]);
        // A MsgVote of term 3, with a log that ends at entry 41 of term 2.
        let vote = b"12\r\n\0\0\0\0\0\0\0\x0a\x08\x05\x10\x01\x20\x03\x28\x02\x30\x29\r\n";
        let entries = b"2f\r\n\x01\0\0\0\0\0\0\0\x01\0\0";
        let told = [json, &command[..], &bus, vote, entries, &[0xff, 0xfe, 0xfd]].map(described);
        let told = told.map(Option::unwrap_or_default).join("\n");
        insta::assert_snapshot!(told, @r#"
        {"type":"gossip","values":[3]}
        SET x 5
        FAILOVER_AUTH_REQUEST, epoch 4
        MsgVote, term 3, log term 2, index 41
        MsgApp, 1 entry
        3 bytes
        "#);
    }

    #[test]
    fn heartbeats_are_left_out() {
        let heartbeat = b"0c\r\n\0\0\0\0\0\0\0\x04\x08\x08\x20\x02\r\n";
        for idle in [&b"PING\r\n"[..], b"1\r\n\0\r\n", heartbeat] {
            assert_eq!(described(idle), None);
        }
    }
}
