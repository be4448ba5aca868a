//! Reads the logs of etcd's nodes and checks them against the properties of Raft.
//!
//! Each member has a write-ahead log of frames: a length of eight bytes, a record of protocol buffers and some padding
//! (etcd: `server/wal/encoder.go`, `walpb/record.proto`, `raftpb/raft.proto`). The same monitor that watches our own
//! Raft sees its entries, votes and commits.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::PathBuf;

use tribunal_checkers::properties::raft::{
    log_matching, monotonic, state_machine_safety, vote_once,
};
use tribunal_histories::{Cause, Digest, LogRecord, NodeId, View};

use super::{JudgedLogs, WrittenLog, files};
use crate::protobuf::field;

// The types of records.
const ENTRY: u64 = 2;
const STATE: u64 = 3;
const SNAPSHOT: u64 = 5;

/// Reads the logs of all members, and judges them.
pub(crate) fn judge(folders: &[PathBuf]) -> io::Result<JudgedLogs> {
    let properties = [
        &log_matching::INFO,
        &state_machine_safety::INFO,
        &vote_once::INFO,
        &monotonic::INFO,
    ];
    let mut reader = EtcdLogReader {
        judged: JudgedLogs::new(&properties, folders.len()),
        state: None,
        voters: BTreeMap::new(),
        entries: BTreeMap::new(),
    };
    for (node, folder) in NodeId::all(folders.len()).zip(folders) {
        reader.state = Some(View::default());
        // Each log is shown as a node that starts empty and writes one entry after another. So the properties see what
        // a simulated node would show.
        reader.show(node, Cause::Boot);
        for file in files(folder, |name| name.ends_with(".wal"))? {
            let mut file = BufReader::new(File::open(file)?);
            while let Some(record) = next_record(&mut file)? {
                reader.take(node, &record);
            }
        }
        reader.show(node, Cause::Step);
    }

    let shared = reader.entries.values().filter(|(.., is_shared)| *is_shared);
    Ok(reader.judged.share(shared.count()))
}

struct EtcdLogReader {
    judged: JudgedLogs,
    /// The term, the vote and the commit index that the member last wrote. `None` after the member got a snapshot with
    /// entries that no log read so far has, because what follows cannot be compared.
    state: Option<View<'static>>,
    /// For each number that a member has in its cluster, its node.
    voters: BTreeMap<u64, NodeId>,
    /// For each index and term of an entry: the first node that has it, a digest of it and all before it, and whether
    /// another log has it too. If a log begins with a snapshot, another log may have the entries that the snapshot
    /// covers.
    entries: BTreeMap<(u64, u64), (NodeId, Digest, bool)>,
}

impl EtcdLogReader {
    fn show(&mut self, node: NodeId, cause: Cause) {
        if let Some(mut state) = self.state {
            let last = self.judged.logs.0[node.index()].view().last_index();
            state.commit_index = state.commit_index.min(last);
            self.judged.show(node, cause, state, &[]);
        }
    }

    fn take(&mut self, node: NodeId, record: &[u8]) {
        let (_, data) = field(record, 3);
        let number = |wanted| field(data, wanted).0;
        let log = &mut self.judged.logs.0[node.index()];

        match field(record, 1).0 {
            ENTRY => {
                let (term, index) = (number(2), number(3));
                let Some(place) = index.checked_sub(log.start + 1) else {
                    return;
                };
                // An entry that is written again replaces the old one and everything after it.
                log.records.truncate(place as usize);
                let before = log.view().last().prefix;
                let prefix = before.then(&(term, number(1), field(data, 4).1));
                log.records.push(LogRecord { term, prefix });
                let entry = self.entries.entry((index, term));
                let (first, _, is_shared) = entry.or_insert((node, prefix, false));
                *is_shared |= *first != node;
            }
            STATE => {
                let (vote, voters) = (number(2), self.voters.len());
                let candidate = || NodeId::from_index(voters);
                let voted_for =
                    (vote != 0).then(|| *self.voters.entry(vote).or_insert_with(candidate));
                self.state = self.state.map(|_| View {
                    term: number(1),
                    voted_for,
                    commit_index: number(3),
                    ..View::default()
                });
                self.show(node, Cause::Step);
            }
            // A snapshot from the leader replaces the log, unless the log has its last entry.
            SNAPSHOT if number(1) > log.start && !has_entry(log, number(1), number(2)) => {
                let (index, term) = (number(1), number(2));
                let prefix = self
                    .entries
                    .get(&(index, term))
                    .map(|(_, prefix, _)| *prefix);
                self.state = self.state.filter(|_| prefix.is_some());
                let prefix = prefix.unwrap_or_default();
                log.start = index;
                log.base = LogRecord { term, prefix };
                log.records.clear();
            }
            _ => {}
        }
    }
}

fn has_entry(log: &WrittenLog, index: u64, term: u64) -> bool {
    let record = log.records.get((index - log.start - 1) as usize);
    record.is_some_and(|record| record.term == term)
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
    use crate::config::tables::LogFormat;
    use crate::server::logs::format::tests::judged;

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
        let judged = judged(LogFormat::EtcdWal, &Vec::from_iter(files));
        assert_eq!(!judged.text.contains(": 0 entries"), logs.len() > 1);
        let mut exercised = judged.monitor.exercised();
        assert!(exercised.any(|exercise| exercise.count > 0));
        let violation = judged.monitor.violation();
        violation.map(|violation| violation.property)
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
