//! A cluster of gossip nodes that tests of properties control step by step.

use std::str::FromStr;

use tribunal_histories::{Cause, Claim, Digest, Facet, NodeId, TableEntry, View};

use crate::Monitor;
use crate::script::{Acted, Script};
use crate::sequence::{Directed, Words};

/// Creates a record of a register.
pub(super) fn wrote(key: u32, time: u64, author: NodeId, value: char) -> TableEntry {
    TableEntry {
        key,
        owner: None,
        time,
        author,
        value: Some(Digest::default().then(&value)),
    }
}

/// Creates a tombstone of a register.
pub(super) fn deleted(key: u32, time: u64, author: NodeId) -> TableEntry {
    TableEntry {
        value: None,
        ..wrote(key, time, author, ' ')
    }
}

/// Creates a record of a node's own share of a counter.
pub(super) fn share(key: u32, time: u64, author: NodeId, value: char) -> TableEntry {
    TableEntry {
        owner: Some(author),
        ..wrote(key, time, author, value)
    }
}

/// A cluster whose nodes show their tables.
pub(super) type GossipScript = Script<Vec<TableEntry>>;

impl Acted for Vec<TableEntry> {
    fn view(&self, _cause: Cause) -> View<'_> {
        let state = match &self[..] {
            [] => Digest::default(),
            some => Digest::default().then(some),
        };
        View {
            state,
            facet: Facet::Table(self),
            ..View::default()
        }
    }
}

impl GossipScript {
    /// Boots a cluster whose tables are empty.
    pub(super) fn empty(nodes: usize) -> Self {
        Self::boot(Monitor::of("gossip").unwrap(), vec![Vec::new(); nodes])
    }

    /// Makes a node take a step, after which it holds this table.
    pub(super) fn holds(&mut self, node: NodeId, table: &[TableEntry]) {
        self.step(node, |held| *held = table.to_vec());
    }

    /// Crashes a node and starts it again with this table.
    pub(super) fn crashes(&mut self, node: NodeId, table: &[TableEntry]) {
        self.crash(node, |held| *held = table.to_vec());
    }
}

/// A record written as one word: `x=a:5@n1` is a value of the register x that n1 wrote at time 5, `x:5@n1` a tombstone,
/// and `+x=a:5@n1` n1's share of the counter x.
struct RecordWord(TableEntry);

impl FromStr for RecordWord {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (written, stamp) = text.split_once(':').ok_or(())?;
        let (time, author) = stamp.split_once('@').ok_or(())?;
        let time = time.parse().map_err(|_| ())?;
        let author = author.parse().map_err(|_| ())?;
        let name = written.trim_start_matches('+');
        let key = u32::from(name.starts_with('y'));
        let value = name
            .split_once('=')
            .and_then(|(_, value)| value.chars().next());
        Ok(Self(match value {
            None => deleted(key, time, author),
            Some(value) if written.starts_with('+') => share(key, time, author, value),
            Some(value) => wrote(key, time, author, value),
        }))
    }
}

impl Directed for Vec<TableEntry> {
    fn boot(kind: &str, words: &mut Words<'_>) -> Option<GossipScript> {
        (kind == "tables").then(|| Script::empty(words.take()))
    }

    fn act(script: &mut GossipScript, verb: &str, words: &mut Words<'_>) -> Option<()> {
        let node = words.take();
        let table = words.list().into_iter().map(|RecordWord(record)| record);
        let table: Self = table.collect();
        match verb {
            "holds" => script.holds(node, &table),
            "restarts-with" => script.crashes(node, &table),
            "lists" => {
                let (tombstone, holders) = (*table.first()?, words.take());
                script.send(node, node, Claim::KnowsHolders { tombstone, holders });
            }
            _ => return None,
        }
        Some(())
    }
}
