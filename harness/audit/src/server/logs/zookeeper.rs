//! Turns the transaction logs of ZooKeeper's servers into ZAB events.
//!
//! Each server has a file for the transactions since a snapshot. It begins with a header of 16 bytes. Each transaction
//! has a checksum of eight bytes, a length of four, its content and the letter `B` (ZooKeeper: `FileTxnLog.java`). The
//! third field of a transaction is its zxid. If a server was far behind, it got a snapshot, and its log has a gap.
//! `append` then continues in the open file. If it gets a zxid that it has already written, it only logs a warning and
//! writes it again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::PathBuf;

use tribunal_histories::Zxid;
use tribunal_histories::protocol_events::{Payload, Protocol, ProtocolEvent, ZabEvent};

use super::files;

const HEAD: usize = 16;
/// The offset of the zxid in a transaction, after the session and the transaction's number in that session.
const ZXID: usize = 12;

/// A transaction: its name, and a digest of its content.
type Transaction = (Zxid, Payload);

/// Returns the lines of events of each server. A transaction counts as delivered if a majority has logged it. Any other
/// is at the end of a file, and remains there if the server gets a snapshot afterwards.
pub(crate) fn dump(folders: &[PathBuf]) -> io::Result<Vec<String>> {
    let mut logs = Vec::new();
    let mut counts: BTreeMap<Zxid, usize> = BTreeMap::new();
    for folder in folders {
        let (mut log, mut seen) = (Vec::new(), BTreeSet::new());
        for file in files(folder, |name| name.starts_with("log."))? {
            log.extend(transactions(&fs::read(file)?).filter(|it| seen.insert(*it)));
        }
        for (zxid, _) in &log {
            *counts.entry(*zxid).or_default() += 1;
        }
        logs.push(log);
    }

    counts.retain(|_, count| 2 * *count > folders.len());
    let delivered = counts.into_keys().collect();
    Ok(logs.iter().map(|log| lines(log, &delivered)).collect())
}

/// A gap in a log is taken for a snapshot.
fn lines(log: &[Transaction], delivered: &BTreeSet<Zxid>) -> String {
    let (mut events, mut last) = (Vec::new(), None);
    for &(zxid, value) in log.iter().filter(|(zxid, _)| delivered.contains(zxid)) {
        let previous = delivered
            .range(..zxid)
            .next_back()
            .copied()
            .unwrap_or_default();
        if last.replace(zxid) < Some(previous) {
            let Zxid { epoch, counter } = previous;
            events.push(ZabEvent::Snapshot { epoch, counter });
        }
        let Zxid { epoch, counter } = zxid;
        events.push(ZabEvent::Deliver {
            epoch,
            counter,
            value,
        });
    }

    events
        .into_iter()
        .map(|event| ProtocolEvent::Zab(event).to_json(Protocol::Zab) + "\n")
        .collect()
}

/// Returns the transactions of a file. The file may be longer than its content, and then ends with zeros.
fn transactions(file: &[u8]) -> impl Iterator<Item = Transaction> {
    let mut rest = file.get(HEAD..).unwrap_or_default();
    std::iter::from_fn(move || {
        let (length, after) = rest.get(8..)?.split_first_chunk::<4>()?;
        let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
        let (bytes, after) = after.split_at_checked(length)?;
        rest = after.strip_prefix(b"B")?;
        let zxid = u64::from_be_bytes(*bytes.get(ZXID..)?.first_chunk()?);
        let (epoch, counter) = (zxid >> 32, zxid & 0xffff_ffff);
        Some((Zxid { epoch, counter }, Payload::bytes(bytes)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::logs::testing::{folders, violated};

    /// Transactions, each with its epoch, counter and data.
    type Written = [(u64, u64, u8)];

    fn log(transactions: &Written) -> Vec<u8> {
        let mut file = vec![0; HEAD];
        for (epoch, counter, data) in transactions {
            let zxid = (epoch << 32 | counter).to_be_bytes();
            let bytes = [&[0; ZXID][..], &zxid, &[*data]].concat();
            file.extend([0; 8]);
            file.extend(u32::try_from(bytes.len()).unwrap().to_be_bytes());
            file.extend(bytes);
            file.push(b'B');
        }
        file.extend([0; 64]);
        file
    }

    /// Returns the property that servers with these files break.
    fn broken(servers: &[&[&Written]]) -> Option<&'static str> {
        let files = |files: &&[&Written]| {
            let files = files.iter().zip(["log.0", "log.1"]);
            files.map(|(file, name)| (name, log(file))).collect()
        };
        let servers: Vec<_> = servers.iter().map(files).collect();
        let (_place, folders) = folders(&servers);
        violated(&dump(&folders).unwrap())
    }

    #[test]
    fn logs_agree_or_break_a_property() {
        let all = &[(1, 1, 7), (1, 2, 8), (2, 1, 9)][..];
        let undelivered = &[all[0], all[1], (1, 3, 5)][..];
        let agreeing: [&[&[&Written]]; 5] = [
            &[&[all], &[&all[..2]], &[&all[..1], &all[1..]]],
            // Both servers got a snapshot, the second while a file was open. A transaction was also sent again.
            &[&[all], &[&all[..1], &all[2..]]],
            &[&[all], &[all], &[&[all[0], all[2]]]],
            &[&[all], &[all], &[&[all[0], all[1], all[1], all[2]]]],
            &[&[all], &[all], &[undelivered, &all[2..]]],
        ];
        for logs in agreeing {
            assert_eq!(broken(logs), None, "{logs:?}");
        }
        let swapped = &[all[0], all[2], all[1]][..];
        assert!(broken(&[&[all], &[all], &[swapped]]).is_some());
        let other = &[(1, 1, 7), (1, 2, 5), (2, 1, 9)][..];
        assert!(broken(&[&[all], &[other]]).is_some());
    }
}
