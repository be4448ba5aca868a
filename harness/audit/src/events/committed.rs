//! Compares the committed entries of dumps from different moments of a run.
//!
//! ```text
//! n2 after a crash   append 1 a, append 2 X, append 3 c, commit 2     committed: 1 a, 2 X
//! n1 at the end      append 1 a, append 2 b, append 3 d, commit 3     committed: 1 a, 2 b, 3 d
//! ```
//!
//! Entry 2 is a violation. Entry 3 is none, because n2 may still drop it. A crash can also interrupt a vote or the
//! installation of a snapshot, so nothing else is compared: the checker gets each entry alone, after a `start`.

use std::collections::BTreeMap;

use tribunal_checkers::properties::Monitor;
use tribunal_checkers::properties::events::{EventChecker, Origin};
use tribunal_histories::NodeId;
use tribunal_histories::protocol_events::{
    LineError, NodeNames, PaxosEvent, Protocol, ProtocolEvent, RaftEvent, ZabEvent, next_event,
};

/// An event, and the number of its line.
type Numbered = (ProtocolEvent, u64);

/// The committed entries in the dump of a node.
pub(crate) struct Committed {
    node: NodeId,
    groups: BTreeMap<Option<String>, Log>,
}

/// The entries of one consensus group.
#[derive(Default)]
struct Log {
    committed: Vec<Numbered>,
    /// Raft's `append` events that no commit covers yet, by index.
    uncommitted: BTreeMap<u64, Numbered>,
    snapshot_index: Option<u64>,
    /// The last event of each name.
    last: BTreeMap<&'static str, Numbered>,
}

impl Committed {
    /// Reads a dump. Returns `None` if an event is malformed, or has a `seq` and so may be out of order.
    pub(crate) fn read(node: NodeId, protocol: Protocol, dump: &str) -> Option<Self> {
        let mut groups: BTreeMap<_, Log> = BTreeMap::new();
        for (text, number) in dump.split_inclusive('\n').zip(1..) {
            let mut rest = text;
            while let Some(parsed) = next_event(&mut rest, &mut NodeNames::default()) {
                let line = match parsed {
                    Ok(line) if line.protocol == protocol && line.seq.is_none() => line,
                    Err(LineError::Syntax(_)) if !text.ends_with('\n') => break,
                    _ => return None,
                };

                if matches!(line.event, ProtocolEvent::Start { .. }) && line.group.is_none() {
                    groups.values_mut().for_each(Log::restart);
                }
                let log = groups.entry(line.group.map(String::from)).or_default();
                log.add(line.event, number);
            }
        }
        Some(Self { node, groups })
    }

    /// Drops the last event of each name, because a crash may have interrupted the writing of its entry.
    pub(crate) fn drop_newest(&mut self) {
        for log in self.groups.values_mut() {
            log.committed
                .retain(|it| log.last.get(it.0.name()) != Some(it));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.groups.values().all(|log| log.committed.is_empty())
    }
}

impl Log {
    fn add(&mut self, event: ProtocolEvent, line: u64) {
        use ProtocolEvent::{Paxos, Raft, Start, Zab};

        self.last.insert(event.name(), (event, line));
        match event {
            Start { .. } => self.restart(),
            // The entries that a snapshot has replaced may still be in their file.
            Raft(RaftEvent::Append { index, .. }) if Some(index) > self.snapshot_index => {
                self.uncommitted.split_off(&index);
                self.uncommitted.insert(index, (event, line));
            }
            Raft(RaftEvent::Truncate { index }) => {
                self.uncommitted.split_off(&index);
            }
            Raft(RaftEvent::Commit { index }) => self.commit(index),
            Raft(RaftEvent::Apply { index, .. }) => {
                self.commit(index);
                self.committed.push((event, line));
            }
            Raft(RaftEvent::Snapshot { index, .. }) if index > 0 => {
                self.snapshot_index = self.snapshot_index.max(Some(index));
                self.uncommitted = self.uncommitted.split_off(&index.saturating_add(1));
            }
            Paxos(PaxosEvent::Learn { .. } | PaxosEvent::Apply { .. })
            | Zab(ZabEvent::Deliver { .. } | ZabEvent::Apply { .. }) => {
                self.committed.push((event, line));
            }
            _ => {}
        }
    }

    fn restart(&mut self) {
        self.uncommitted.clear();
        self.snapshot_index = None;
    }

    /// Commits the entries up to an index. One beyond the log belongs to a snapshot that is yet to replace them.
    fn commit(&mut self, index: u64) {
        if !self.uncommitted.contains_key(&index) {
            return;
        }
        while let Some(first) = self
            .uncommitted
            .first_entry()
            .filter(|it| *it.key() <= index)
        {
            self.committed.push(first.remove());
        }
    }
}

/// Returns the first consensus group in which dumps contradict each other, with its monitor. The sources of its
/// violation are positions among the `dumps`.
pub(crate) fn conflict<'a>(
    protocol: Protocol,
    nodes: usize,
    dumps: impl IntoIterator<Item = &'a Committed>,
) -> Option<(Option<&'a str>, Monitor)> {
    let checker = EventChecker::of_cluster(nodes)
        .with_protocol(protocol)
        .without_clock()
        .keeping_all_entries();
    let mut monitors = BTreeMap::new();

    for (dump, source) in dumps.into_iter().zip(0..) {
        for (group, log) in &dump.groups {
            let monitor = monitors
                .entry(group.as_deref())
                .or_insert_with(|| Monitor::default().with_events(checker.clone()));

            for &(event, line) in &log.committed {
                let at = Origin {
                    source: Some(source),
                    line,
                    ..Origin::of(dump.node)
                };
                monitor.observe_event(at, &ProtocolEvent::Start { wiped: false });
                monitor.observe_event(at, &event);
                if let ProtocolEvent::Raft(RaftEvent::Append { index, .. }) = event {
                    monitor.observe_event(at, &RaftEvent::Commit { index }.into());
                }
            }
        }
    }
    monitors
        .into_iter()
        .find(|(_, monitor)| monitor.violation().is_some())
}
