//! Agreement and total order of what nodes apply or deliver.
//!
//! A node may go from entry 4 to entry 6, because entry 5 can be a no-op that no state machine sees. So entry 6 only
//! records that it directly followed entry 4. That becomes a violation if any node applies entry 5, earlier or later.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use tribunal_histories::protocol_events::diagram::Cell;
use tribunal_histories::protocol_events::{Payload, Protocol};
use tribunal_histories::{ByNode, NodeId, NodeSet};

use super::context::{Checked, Context, Origin, Position, Problem, Witness, forget_below};
use super::coverage::SkippedCheck;
use super::cursor::{Cursor, Predecessor};
use super::rules::TOTAL_ORDER;
use crate::{DiagnosticOnly, PropertyInfo, paxos, raft, zab};

/// Everything that any node has applied.
#[derive(Clone, Debug, Hash)]
pub(super) struct Applied {
    protocol: Protocol,
    entries: BTreeMap<Position, Entry>,
    /// Entries up to here have been dropped from memory.
    forgotten: Option<Position>,
    nodes: ByNode<Cursor>,
    /// True if a node has begun after position 0 with no snapshot, or with one that includes only that position.
    has_begun_after_zero: bool,
}

#[derive(Clone, Debug, Hash)]
struct Entry {
    value: Payload,
    witness: Witness,
    nodes: NodeSet,
    /// The earliest position from which a node went directly to this one.
    follows: Option<(Position, Witness)>,
    /// The earliest position from which a node went to this one, unless its state machine on disk was further.
    resumes: Option<Position>,
    /// The earliest position from which a node that reports no snapshots went to this one, over a gap.
    jumps: Option<Position>,
}

fn has_gap(from: Position, to: Position) -> bool {
    from.epoch != to.epoch || to.counter.saturating_sub(from.counter) > 1
}

impl Applied {
    pub(super) fn new(protocol: Protocol) -> Self {
        Self {
            protocol,
            entries: BTreeMap::new(),
            forgotten: None,
            nodes: ByNode::default(),
            has_begun_after_zero: false,
        }
    }

    pub(super) fn resize(&mut self, nodes: usize) {
        self.nodes.resize_with(nodes, Cursor::default);
    }

    pub(super) fn cursor(&self, node: NodeId) -> &Cursor {
        &self.nodes[node.index()]
    }

    pub(super) fn cursor_mut(&mut self, node: NodeId) -> &mut Cursor {
        &mut self.nodes[node.index()]
    }

    /// Returns whether a node goes back to an entry that it has applied before.
    pub(super) fn is_repeated(&self, node: NodeId, position: Position) -> bool {
        let has_applied = || {
            self.entries
                .get(&position)
                .is_some_and(|entry| entry.nodes.contains(node))
        };
        self.cursor(node).goes_back(position).is_some()
            && (self.is_forgotten(position) || has_applied())
    }

    pub(super) fn is_forgotten(&self, position: Position) -> bool {
        Some(position) <= self.forgotten
    }

    /// Returns the value that was applied at a position.
    pub(super) fn get(&self, position: Position) -> Option<(Payload, Origin)> {
        self.entries
            .get(&position)
            .map(|entry| (entry.value, entry.witness.0))
    }

    /// Returns the first entry that any node has applied between two positions.
    pub(super) fn between(&self, from: Position, to: Position) -> Option<(Position, Origin)> {
        if !has_gap(from, to) {
            return None;
        }
        self.after(from)
            .filter(|(next, _)| **next < to)
            .map(|(next, entry)| (*next, entry.witness.0))
    }

    fn after(&self, position: Position) -> Option<(&Position, &Entry)> {
        self.entries.range((Excluded(position), Unbounded)).next()
    }

    pub(super) fn apply(
        &mut self,
        cx: &mut Context,
        at: Origin,
        position: Position,
        value: Payload,
    ) -> Checked {
        self.check_loaded(cx, at, position, value)?;
        self.check_order(cx, at, position, value)?;

        let cursor = self.cursor_mut(at.node);
        let (predecessor, reports_snapshots) =
            (cursor.predecessor(position), cursor.reports_snapshots);
        let begins_after_zero = cursor.last.is_none()
            && position > Position::default()
            && predecessor.known() == Some(Position::default());
        cursor.apply(at, position);
        self.has_begun_after_zero |= begins_after_zero;

        if self.is_forgotten(position) {
            cx.unchecked.count(SkippedCheck::ForgottenEntries);
            return Ok(());
        }
        let is_new = self.record(cx, at, position, value, predecessor)?;

        match predecessor {
            Predecessor::Known(from) => {
                if let Some(skipped) = self.between(from, position) {
                    return self.skipped(cx, (position, at), skipped);
                }
            }
            Predecessor::BeforeSnapshot(from) if self.between(from, position).is_some() => {
                cx.unchecked.count(SkippedCheck::SkippedEntries);
            }
            Predecessor::BeforeRestart(from) if self.between(from, position).is_some() => {
                cx.unchecked.count(SkippedCheck::ResumedEntries);
            }
            _ => {}
        }

        // A node whose events were read earlier may have skipped this entry.
        if is_new && let Some((next, entry)) = self.after(position) {
            match entry.follows {
                Some((from, by)) if from < position => {
                    return self.skipped(cx, (*next, by.0), (position, at));
                }
                _ if entry.jumps.is_some_and(|from| from < position) => {
                    cx.unchecked.count(SkippedCheck::SkippedEntries);
                }
                _ if entry.resumes.is_some_and(|from| from < position) => {
                    cx.unchecked.count(SkippedCheck::ResumedEntries);
                }
                None if !reports_snapshots => cx.unchecked.count(SkippedCheck::ResumedEntries),
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn finish(&self, cx: &mut Context) {
        if self.has_begun_after_zero && self.entries.contains_key(&Position::default()) {
            cx.unchecked.count(SkippedCheck::SkippedEntryZero);
        }
    }

    /// Compares a value with what others have applied. Returns whether it is the first at its position.
    fn record(
        &mut self,
        cx: &mut Context,
        at: Origin,
        position: Position,
        value: Payload,
        predecessor: Predecessor,
    ) -> Checked<bool> {
        let (agreement, order) = self.properties();
        let entry = self.entries.entry(position).or_insert(Entry {
            value,
            witness: DiagnosticOnly(at),
            nodes: NodeSet::EMPTY,
            follows: None,
            resumes: None,
            jumps: None,
        });
        let is_new = entry.nodes.is_empty();
        if !is_new {
            cx.checked_if(
                self.protocol != Protocol::Paxos || cx.values.has_several(),
                agreement,
            );
            cx.checked(order);
        }

        if entry.value.conflicts_with(&value) {
            let (first, by) = (entry.value, entry.witness.0);
            let (node, other, verb) = (cx.name(at.node), cx.name(by.node), self.verb());
            let sentence = format!(
                "{node} {verb} {value:?} at {}, where {other} {verb} {first:?}",
                self.describe(position)
            );
            return Problem::violation(agreement, &[by, at], sentence)
                .at(position)
                .rejecting(at.node, self.cell_of(position, value))
                .showing(by.node, self.cell_of(position, first))
                .fail();
        }

        entry.nodes.insert(at.node);
        match predecessor {
            Predecessor::Known(from) if entry.follows.is_none_or(|(known, _)| from < known) => {
                entry.follows = Some((from, DiagnosticOnly(at)));
            }
            Predecessor::BeforeSnapshot(from) if has_gap(from, position) => {
                entry.jumps = Some(entry.jumps.map_or(from, |known| known.min(from)));
            }
            Predecessor::BeforeRestart(from) if entry.resumes.is_none_or(|known| from < known) => {
                entry.resumes = Some(from);
            }
            _ => {}
        }
        Ok(is_new)
    }

    /// Fails if the snapshot with which a node started includes the entry.
    fn check_loaded(
        &self,
        cx: &Context,
        at: Origin,
        position: Position,
        value: Payload,
    ) -> Checked {
        let Some((loaded, DiagnosticOnly(by))) = self.cursor(at.node).has_loaded(position) else {
            return Ok(());
        };
        let sentence = format!(
            "{} {} {} again after it had loaded a snapshot up to {}",
            cx.name(at.node),
            self.verb(),
            self.describe(position),
            self.describe(loaded)
        );
        Problem::violation(self.properties().1, &[by, at], sentence)
            .at(position)
            .rejecting(at.node, self.cell_of(position, value))
            .fail()
    }

    fn check_order(
        &self,
        cx: &mut Context,
        at: Origin,
        position: Position,
        value: Payload,
    ) -> Checked {
        let Some((last, DiagnosticOnly(before))) = self.nodes[at.node.index()].last else {
            return Ok(());
        };
        let primary_order = if last.epoch == position.epoch {
            &zab::local_primary_order::INFO
        } else {
            &zab::global_primary_order::INFO
        };
        if self.protocol == Protocol::Zab {
            cx.checked(primary_order);
        }
        if self.cursor(at.node).goes_back(position).is_none() {
            return Ok(());
        }

        let (node, verb, place) = (cx.name(at.node), self.verb(), self.describe(position));
        if last == position
            && self
                .get(position)
                .is_some_and(|(first, _)| first.conflicts_with(&value))
        {
            let sentence = format!(
                "{node} reported two values in a row for {place}; report a batch as one event"
            );
            return Problem::error(&[at], sentence).fail();
        }

        // If no node has delivered in another order, only the primary's order is violated.
        let is_alone = self.protocol == Protocol::Zab && !self.entries.contains_key(&position);
        let property = if is_alone {
            primary_order
        } else {
            self.properties().1
        };
        let sentence = if last == position {
            format!("{node} {verb} {place} twice without a restart")
        } else {
            format!(
                "{node} {verb} {place} after {} without a restart",
                self.describe(last)
            )
        };
        Problem::violation(property, &[before, at], sentence)
            .at(position)
            .rejecting(at.node, self.cell_of(position, value))
            .fail()
    }

    fn skipped(
        &self,
        cx: &Context,
        (next, at): (Position, Origin),
        (skipped, by): (Position, Origin),
    ) -> Checked {
        let (node, other, verb) = (cx.name(at.node), cx.name(by.node), self.verb());
        let sentence = format!(
            "{node} {verb} {} without {}, which {other} {verb}",
            self.describe(next),
            self.describe(skipped)
        );
        Problem::violation(self.properties().1, &[by, at], sentence)
            .at(skipped)
            .fail()
    }

    /// Returns agreement and total order under their names in this protocol.
    fn properties(&self) -> (&'static PropertyInfo, &'static PropertyInfo) {
        match self.protocol {
            Protocol::Zab => (&zab::agreement::INFO, &zab::total_order::INFO),
            Protocol::Paxos => (&paxos::agreement::INFO, &TOTAL_ORDER),
            _ => (&raft::state_machine_safety::INFO, &TOTAL_ORDER),
        }
    }

    fn verb(&self) -> &'static str {
        if self.protocol == Protocol::Zab {
            "delivered"
        } else {
            "applied"
        }
    }

    fn describe(&self, position: Position) -> String {
        match self.protocol {
            Protocol::Zab => format!("zxid {position}"),
            Protocol::Paxos => format!("slot {}", position.counter),
            _ => format!("index {}", position.counter),
        }
    }

    fn cell_of(&self, position: Position, value: Payload) -> Cell {
        let epoch = (self.protocol == Protocol::Zab).then(|| position.epoch.to_string());
        Cell::new(epoch.unwrap_or_default(), value, true)
    }

    pub(super) fn cell(&self, node: NodeId, position: Position) -> Option<Cell> {
        let entry = self
            .entries
            .get(&position)
            .filter(|entry| entry.nodes.contains(node))?;
        Some(self.cell_of(position, entry.value))
    }

    pub(super) fn positions(&self) -> impl Iterator<Item = Position> {
        self.entries.keys().copied()
    }

    pub(super) fn forget_below(&mut self, floor: Position) {
        self.forgotten = self.forgotten.max(forget_below(&mut self.entries, &floor));
    }
}
