//! Turns the log of an etcd member into Raft events.
//!
//! Each member has a write-ahead log of frames: a length of eight bytes, a record of protocol buffers and some padding
//! (etcd: `server/wal/encoder.go`, `walpb/record.proto`, `raftpb/raft.proto`).

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use serde_json::json;
use tribunal_histories::protocol_events::Payload;

use super::files;
use crate::protobuf::field;

// The types of records.
const ENTRY: u64 = 2;
const STATE: u64 = 3;
const SNAPSHOT: u64 = 5;

/// Returns the lines of events for the log in a folder.
pub(crate) fn dump(folder: &Path) -> io::Result<String> {
    let mut dump = Dump::default();
    for file in files(folder, |name| name.ends_with(".wal"))? {
        let mut file = BufReader::new(File::open(file)?);
        while let Some(record) = next_record(&mut file)? {
            dump.add(&record);
        }
    }
    Ok(dump.lines)
}

#[derive(Default)]
struct Dump {
    lines: String,
    term: u64,
    vote: u64,
    last_index: u64,
}

impl Dump {
    fn emit(&mut self, mut event: serde_json::Value) {
        event["tribunal"] = "raft/1".into();
        self.lines += &format!("{event}\n");
    }

    fn add(&mut self, record: &[u8]) {
        let (_, data) = field(record, 3);
        let number = |wanted| field(data, wanted).0;

        match field(record, 1).0 {
            ENTRY if number(3) > 0 => {
                self.last_index = number(3);
                let value = Payload::bytes(&[&[number(1) as u8], field(data, 4).1].concat());
                self.emit(json!({"event": "append", "index": number(3), "term": number(2), "value": value}));
            }
            STATE => {
                let (term, vote, commit) = (number(1), number(2), number(3));
                if term != self.term {
                    self.emit(json!({"event": "term", "term": term}));
                }
                if vote != 0 && (term, vote) != (self.term, self.vote) {
                    self.emit(
                        json!({"event": "vote", "term": term, "candidate": format!("{vote:x}")}),
                    );
                }
                (self.term, self.vote) = (term, vote);

                // A commit index may be written before the snapshot that covers it.
                if commit <= self.last_index {
                    self.emit(json!({"event": "commit", "index": commit}));
                }
            }
            SNAPSHOT => {
                self.emit(json!({"event": "snapshot", "index": number(1), "term": number(2)}))
            }
            _ => {}
        }
    }
}

/// Reads the next record. Returns `None` at a torn frame, and at the zeros with which etcd preallocates 64 MB.
fn next_record(file: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    let mut head = [0; 8];
    match file.read_exact(&mut head) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        result => result?,
    }
    let head = u64::from_le_bytes(head);
    let length = head & 0x00ff_ffff_ffff_ffff;
    let padding = if head >> 63 == 1 { head >> 56 & 7 } else { 0 };

    let mut record = Vec::new();
    let read = file.take(length + padding).read_to_end(&mut record)?;
    if length == 0 || (read as u64) < length {
        return Ok(None);
    }
    record.truncate(length as usize);
    Ok(Some(record))
}

#[cfg(test)]
mod tests {
    use crate::server::logs::testing::{folders, violated};

    fn number(number: u8, value: u8) -> [u8; 2] {
        [number << 3, value]
    }

    fn bytes(number: u8, value: &[u8]) -> Vec<u8> {
        let length = u8::try_from(value.len()).unwrap();
        [&[number << 3 | 2, length], value].concat()
    }

    fn record(kind: u8, data: &[u8]) -> Vec<u8> {
        let record = [&number(1, kind)[..], &bytes(3, data)].concat();
        let padding = (8 - record.len() % 8) % 8;
        let head = record.len() as u64 | (0x80 | padding as u64) << 56;
        [&head.to_le_bytes()[..], &record, &vec![0; padding]].concat()
    }

    fn entry(term: u8, index: u8, data: &str) -> Vec<u8> {
        let fields = [number(1, 0), number(2, term), number(3, index)].concat();
        record(2, &[fields, bytes(4, data.as_bytes())].concat())
    }

    fn state(term: u8, vote: u8, commit: u8) -> Vec<u8> {
        let fields = [number(1, term), number(2, vote), number(3, commit)];
        record(3, &fields.concat())
    }

    /// Returns the property that logs with these records break.
    fn broken(logs: &[&[Vec<u8>]]) -> Option<&'static str> {
        let files = logs
            .iter()
            .map(|log| vec![("0.wal", [log.concat(), vec![0; 64]].concat())]);
        let (_place, folders) = folders(&Vec::from_iter(files));
        violated(&Vec::from_iter(
            folders.iter().map(|it| super::dump(it).unwrap()),
        ))
    }

    #[test]
    fn logs_agree_or_break_a_property() {
        let first = [entry(1, 1, "a"), entry(1, 2, "b"), state(1, 7, 2)];
        let overwritten = [
            entry(1, 1, "a"),
            entry(2, 2, "x"),
            state(2, 8, 1),
            entry(1, 2, "b"),
            state(2, 8, 2),
        ];
        assert_eq!(broken(&[&first, &overwritten]), None);
        let other = [entry(1, 1, "a"), entry(1, 2, "c"), state(1, 7, 1)];
        assert_eq!(broken(&[&first, &other]), Some("RI4"));
        let committed = [entry(1, 1, "a"), entry(2, 2, "c"), state(2, 7, 2)];
        assert_eq!(broken(&[&first, &committed]), Some("RI6"));
        // A snapshot replaces a longer log of an earlier term.
        let later = [entry(1, 1, "a"), entry(2, 2, "x"), state(2, 8, 2)];
        let snapshot = record(5, &[number(1, 2), number(2, 2)].concat());
        let replaced = [
            entry(1, 1, "a"),
            entry(1, 2, "b"),
            entry(1, 3, "c"),
            snapshot,
            state(2, 0, 2),
        ];
        assert_eq!(broken(&[&later, &replaced]), None);

        let twice = [entry(1, 1, "a"), state(1, 7, 0), state(1, 8, 0)];
        assert_eq!(broken(&[&twice]), Some("RI2"));
    }
}
