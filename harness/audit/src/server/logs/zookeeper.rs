//! Reads the transaction logs of ZooKeeper's servers and checks them against the properties of ZAB.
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

use tribunal_checkers::properties::zab::{agreement, global_primary_order, total_order};
use tribunal_histories::{Cause, Digest, Facet, LogRecord, NodeId, PrimariesView, View, Zxid};

use super::{JudgedLogs, files};

const HEAD: usize = 16;
/// The offset of the zxid in a transaction, after the session and the transaction's number in that session.
const ZXID: usize = 12;

/// A transaction: its name, and a digest of its content.
type Transaction = (Zxid, Digest);

/// Reads the logs of all servers, and judges the transactions that a majority of them has. It is not known whether the
/// others were delivered. Such a transaction is at the end of a file, and remains there if the server gets a snapshot
/// afterwards.
pub(crate) fn judge(folders: &[PathBuf]) -> io::Result<JudgedLogs> {
    let mut logs: Vec<(NodeId, Vec<Transaction>)> = Vec::new();
    let mut counts: BTreeMap<Zxid, usize> = BTreeMap::new();
    for (node, folder) in NodeId::all(folders.len()).zip(folders) {
        let mut log = Vec::new();
        for file in files(folder, |name| name.starts_with("log."))? {
            log.extend(transactions(&fs::read(file)?));
        }
        for (zxid, _) in &log {
            *counts.entry(*zxid).or_default() += 1;
        }
        logs.push((node, log));
    }

    counts.retain(|_, count| 2 * *count > folders.len());
    let places: BTreeMap<Zxid, u64> = counts.keys().copied().zip(1..).collect();
    let logs = logs
        .iter()
        .map(|(node, log)| (*node, since_snapshot(log, &places)));
    let mut logs: Vec<_> = logs.collect();

    // Logs that have everything come first. Then the transactions that others got in a snapshot are known.
    logs.sort_by_key(|(_, log)| log.first().map(|(place, _)| *place));
    let properties = [
        &total_order::INFO,
        &agreement::INFO,
        &global_primary_order::INFO,
    ];
    let mut judged = JudgedLogs::new(&properties, folders.len());

    // For each position, a digest of the transaction there and all before it.
    let mut prefixes = BTreeMap::from([(0, Digest::default())]);
    for (node, log) in &logs {
        show(&mut judged, *node, log, &mut prefixes);
    }
    Ok(judged.share(counts.len()))
}

/// Returns the transactions that were delivered after the last gap, each once and with its position. A server that
/// lacks transactions gets a snapshot, even while it has a file open, or is sent again what it already had.
fn since_snapshot(log: &[Transaction], places: &BTreeMap<Zxid, u64>) -> Vec<(u64, Transaction)> {
    let mut whole: Vec<(u64, Transaction)> = Vec::new();
    let mut seen = BTreeSet::new();
    for transaction in log {
        let Some(place) = places.get(&transaction.0) else {
            continue;
        };
        if whole.last().is_some_and(|(last, _)| *place > last + 1) {
            whole.clear();
        }
        if seen.insert(*transaction) {
            whole.push((*place, *transaction));
        }
    }
    whole
}

/// Shows the properties what a server has delivered, unless no log has the transactions in its snapshot.
fn show(
    judged: &mut JudgedLogs,
    node: NodeId,
    transactions: &[(u64, Transaction)],
    prefixes: &mut BTreeMap<u64, Digest>,
) {
    // 1. A server was brought up to date by a snapshot up to transaction 40, and logs from 41 on.
    // 2. Another server has transactions 1 to 40 in its log, so their digest is known.
    // 3. The first one is shown as a log that was compacted up to 40. If no other has them, it cannot be compared.
    let start = transactions.first().map(|(first, _)| first - 1);
    let base = start.and_then(|start| Some((start, *prefixes.get(&start)?)));
    let Some((start, mut prefix)) = base else {
        return;
    };
    let log = &mut judged.logs.0[node.index()];
    log.start = start;
    log.base.prefix = prefix;
    for (place, (zxid, digest)) in transactions {
        prefix = prefix.then(&(zxid, digest));
        let term = zxid.epoch;
        log.records.push(LogRecord { term, prefix });
        prefixes.entry(*place).or_insert(prefix);
    }

    let delivered = log.view().last_index();
    let zxids: Vec<_> = transactions.iter().map(|(_, (zxid, _))| *zxid).collect();
    let facet = Facet::Primaries(PrimariesView {
        deliveries: delivered,
        zxids: &zxids,
        ..PrimariesView::default()
    });
    let view = View {
        commit_index: delivered,
        applied_index: delivered,
        state: prefix,
        facet,
        ..View::default()
    };
    judged.show(node, Cause::Boot, view, &[]);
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
        Some((Zxid { epoch, counter }, Digest::default().then(bytes)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tables::LogFormat;
    use crate::server::logs::format::tests::judged;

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
        let judged = judged(LogFormat::Zookeeper, &servers);
        assert!(!judged.text.contains(": 0 entries"));
        let violation = judged.monitor.violation();
        violation.map(|violation| violation.property)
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
