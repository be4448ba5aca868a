//! The checks of one protocol, behind one interface.

use std::collections::BTreeSet;

use tribunal_histories::protocol_events::diagram::{Cell, LogDiagram, Row};
use tribunal_histories::protocol_events::{
    PaxosEvent, Payload, Protocol, ProtocolEvent, RaftEvent, ZabEvent,
};
use tribunal_histories::{NodeId, NodeSet, Zxid};

use super::applied::Applied;
use super::bookkeeping::Bookkeeping;
use super::context::{Checked, Context, Origin, Position, Problem, position};
use super::paxos::Paxos;
use super::raft::Raft;
use super::zab::Zab;

/// How many columns a diagram has before the marked one, and in all.
const COLUMNS_BEFORE: usize = 4;
const COLUMNS: usize = 8;

#[derive(Clone, Debug, Hash)]
pub(super) struct Family {
    pub(super) protocol: Protocol,
    pub(super) applied: Applied,
    bookkeeping: Bookkeeping,
    specific: Specific,
}

#[derive(Clone, Debug, Hash)]
enum Specific {
    Raft(Raft),
    Paxos(Paxos),
    Zab(Zab),
}

/// What an event does to an entry, in any protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The node stored it under this term, round or epoch.
    Store(u64),
    Commit,
    Apply(Payload),
    Snapshot,
}

/// Returns the entry that an event is about, and what happens to it.
pub(super) fn action_of(event: &ProtocolEvent) -> Option<(Position, Action)> {
    use ProtocolEvent::{Paxos, Raft, Zab};

    Some(match *event {
        Raft(RaftEvent::Append { index, term, .. }) => (position(index), Action::Store(term)),
        Raft(RaftEvent::Commit { index }) => (position(index), Action::Commit),
        Raft(RaftEvent::Apply { index, value }) => (position(index), Action::Apply(value)),
        Raft(RaftEvent::Snapshot { index, .. }) => (position(index), Action::Snapshot),
        Paxos(PaxosEvent::Accept { slot, ballot, .. }) => (position(slot), Action::Store(ballot.0)),
        Paxos(PaxosEvent::Learn { slot, .. }) => (position(slot), Action::Commit),
        Paxos(PaxosEvent::Apply { slot, value }) => (position(slot), Action::Apply(value)),
        Paxos(PaxosEvent::Snapshot { slot }) => (position(slot), Action::Snapshot),
        Zab(ZabEvent::Propose { epoch, counter, .. } | ZabEvent::Ack { epoch, counter }) => {
            (Zxid { epoch, counter }, Action::Store(epoch))
        }
        Zab(ZabEvent::Deliver {
            epoch,
            counter,
            value,
        }) => (Zxid { epoch, counter }, Action::Apply(value)),
        // In ZAB, the order is that of the deliveries.
        Zab(ZabEvent::Apply { epoch, counter, .. }) => (Zxid { epoch, counter }, Action::Commit),
        Zab(ZabEvent::Snapshot { epoch, counter }) => (Zxid { epoch, counter }, Action::Snapshot),
        _ => return None,
    })
}

fn note_variety(cx: &mut Context, event: &ProtocolEvent) {
    let ProtocolEvent::Paxos(event) = *event else {
        return;
    };
    if let PaxosEvent::Promise { ballot, .. } | PaxosEvent::Accept { ballot, .. } = event {
        cx.seen_ballots.add(ballot);
    }
    if let PaxosEvent::Accept { value, .. }
    | PaxosEvent::Learn { value, .. }
    | PaxosEvent::Apply { value, .. } = event
        && !value.is_unknown()
    {
        cx.values.add(value);
    }
}

impl Family {
    pub(super) fn new(protocol: Protocol, nodes: usize) -> Self {
        let specific = match protocol {
            Protocol::Paxos => Specific::Paxos(Paxos::default()),
            Protocol::Zab => Specific::Zab(Zab::default()),
            _ => Specific::Raft(Raft::default()),
        };
        let mut family = Self {
            protocol,
            applied: Applied::new(protocol),
            bookkeeping: Bookkeeping::default(),
            specific,
        };
        family.resize(nodes);
        family
    }

    pub(super) fn resize(&mut self, nodes: usize) {
        self.applied.resize(nodes);
        match &mut self.specific {
            Specific::Raft(raft) => raft.resize(nodes),
            Specific::Paxos(paxos) => paxos.resize(nodes),
            Specific::Zab(zab) => zab.resize(nodes),
        }
    }

    pub(super) fn restart(&mut self, cx: &mut Context, node: NodeId, wiped: bool) {
        self.applied.cursor_mut(node).restart(wiped);
        self.bookkeeping.restart(node, wiped);
        match &mut self.specific {
            Specific::Raft(raft) => raft.restart(node, wiped),
            Specific::Paxos(paxos) => paxos.restart(cx, node, wiped),
            Specific::Zab(zab) => zab.restart(node, wiped),
        }
    }

    pub(super) fn observe(
        &mut self,
        cx: &mut Context,
        at: Origin,
        event: &ProtocolEvent,
    ) -> Checked {
        note_variety(cx, event);
        let mut voters = NodeSet::EMPTY;
        match (&mut self.specific, *event) {
            (Specific::Raft(raft), ProtocolEvent::Raft(event)) => {
                raft.observe(cx, &self.bookkeeping, at, event)?;
                voters = raft.voters(at.node);
            }
            (Specific::Paxos(paxos), ProtocolEvent::Paxos(event)) => {
                paxos.observe(cx, at, event)?
            }
            (Specific::Zab(zab), ProtocolEvent::Zab(event)) => {
                zab.observe(cx, &self.applied, at, event)?
            }
            _ => {
                let found = event.protocol().unwrap_or(self.protocol);
                let sentence = format!(
                    "this is an event of {found}, but the check is for {}",
                    self.protocol
                );
                return Problem::error(&[at], sentence).fail();
            }
        }
        self.bookkeeping.observe(cx, at, *event, voters)?;

        match action_of(event) {
            Some((position, Action::Apply(value))) => {
                let applied = self.applied.apply(cx, at, position, value);
                applied.map_err(|problem| Problem {
                    shows_applied: true,
                    ..*problem
                })?;
            }
            Some((position, Action::Snapshot)) => {
                self.applied.cursor_mut(at.node).snapshot(at, position)
            }
            Some((_, action)) => {
                let cursor = self.applied.cursor_mut(at.node);
                cursor.set_recovering(false);
                // A node that reports its log must report its snapshots too.
                cursor.reports_snapshots |=
                    self.protocol == Protocol::Raft && matches!(action, Action::Store(_));
            }
            None => {}
        }
        Ok(())
    }

    pub(super) fn settle(&mut self, cx: &mut Context, time: u64) -> Checked {
        if cx.has_clock {
            self.bookkeeping.settle(cx, time)?;
        }
        match &mut self.specific {
            Specific::Raft(raft) => raft.settle(cx, time),
            Specific::Paxos(paxos) => paxos.settle(cx, time),
            Specific::Zab(zab) => zab.settle(cx, time),
        }
    }

    /// Runs the checks that need all events of the run.
    pub(super) fn finish(&mut self, cx: &mut Context) -> Checked {
        self.bookkeeping.settle(cx, u64::MAX)?;
        self.applied.finish(cx);
        match &self.specific {
            Specific::Raft(raft) => raft.finish(cx),
            Specific::Paxos(_) | Specific::Zab(_) => Ok(()),
        }
    }

    pub(super) fn forget_below(&mut self, floor: Position) {
        self.applied.forget_below(floor);
        match &mut self.specific {
            Specific::Raft(raft) => raft.forget_below(floor.counter.into()),
            Specific::Paxos(paxos) => paxos.forget_below(floor.counter),
            Specific::Zab(zab) => zab.forget_below(floor),
        }
    }

    pub(super) fn is_leader(&self, node: NodeId) -> bool {
        match &self.specific {
            Specific::Raft(raft) => raft.is_leader(node),
            Specific::Paxos(paxos) => paxos.is_leader(node),
            Specific::Zab(zab) => zab.is_leader(node),
        }
    }

    /// Returns the positions of all entries in memory.
    pub(super) fn positions(&self) -> BTreeSet<Position> {
        let mut positions: BTreeSet<_> = self.applied.positions().collect();
        match &self.specific {
            Specific::Raft(raft) => positions.extend(raft.positions()),
            Specific::Paxos(paxos) => positions.extend(paxos.slots().map(position)),
            Specific::Zab(zab) => positions.extend(zab.zxids()),
        }
        positions
    }

    fn cell(&self, cx: &Context, node: NodeId, at: Position, shows_applied: bool) -> Option<Cell> {
        let applied = self.applied.cell(node, at);
        match &self.specific {
            _ if shows_applied => applied,
            Specific::Raft(raft) => raft.cell(node, at.counter.into()),
            Specific::Paxos(paxos) => paxos.cell(cx, node, at.counter),
            Specific::Zab(zab) => applied.or_else(|| zab.cell(node, at)),
        }
    }

    /// Returns the logs around a violation, or their ends if it is not about an entry.
    pub(super) fn diagram(
        &self,
        cx: &Context,
        nodes: NodeSet,
        problem: &Problem,
    ) -> Option<LogDiagram> {
        let mut positions = self.positions();
        positions.extend(problem.focus);
        let centre = problem.focus.or(positions.last().copied())?;
        let first = positions.range(..centre).rev().take(COLUMNS_BEFORE).last();
        let columns = Vec::from_iter(
            positions
                .range(first.unwrap_or(&centre)..)
                .take(COLUMNS)
                .copied(),
        );
        let focus = columns.iter().position(|it| Some(*it) == problem.focus);

        let mut rows = Vec::new();
        for node in nodes.iter() {
            let mut row = Row {
                node: cx.name(node),
                is_leader: self.is_leader(node),
                is_earlier: false,
                cells: columns
                    .iter()
                    .map(|at| self.cell(cx, node, *at, problem.shows_applied))
                    .collect(),
            };
            if let Some((column, (_, cell))) =
                focus.zip(problem.rejected.as_ref().filter(|it| it.0 == node))
            {
                row.cells[column] = Some(cell.clone());
            }
            let earlier = focus.and_then(|column| show_witnesses(&mut row, node, column, problem));
            rows.extend(earlier.into_iter().chain([row]));
        }
        rows.sort_by(|one, other| {
            (one.node.len(), &one.node).cmp(&(other.node.len(), &other.node))
        });

        let label = |at: &Position| {
            if self.protocol == Protocol::Zab {
                at.to_string()
            } else {
                at.counter.to_string()
            }
        };
        let has_entries = rows.iter().any(|row| row.cells.iter().any(Option::is_some));
        has_entries.then(|| LogDiagram {
            protocol: self.protocol,
            columns: columns.iter().map(label).collect(),
            focus,
            rows,
        })
    }
}

/// Puts the entries that a violation names into a node's row. If the node had two there, returns a row for the earlier.
fn show_witnesses(row: &mut Row, node: NodeId, column: usize, problem: &Problem) -> Option<Row> {
    let mut earlier = None;
    for (_, cell) in problem.cells.iter().filter(|(owner, _)| *owner == node) {
        let current = row.cells[column].get_or_insert_with(|| cell.clone());
        if current.conflicts_with(cell) {
            earlier = Some(cell.clone());
        } else {
            current.is_committed |= cell.is_committed;
        }
    }

    let mut cells = vec![None; row.cells.len()];
    cells[column] = Some(earlier?);
    Some(Row {
        node: row.node.clone(),
        is_leader: false,
        is_earlier: true,
        cells,
    })
}
