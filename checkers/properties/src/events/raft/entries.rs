//! Log matching and state machine safety, over every entry that any node has reported.
//!
//! Log matching is checked by the induction of its proof. If entry 7 of term 3 has the same command and follows an
//! entry of the same term in all logs, and so does every other entry, then those logs are equal up to 7. So a node
//! that begins with a snapshot can be checked without its prefix.

use std::collections::BTreeMap;

use tribunal_histories::protocol_events::Payload;
use tribunal_histories::protocol_events::diagram::Cell;
use tribunal_histories::{NodeId, NodeSet};

use super::log::Entry;
use crate::DiagnosticOnly;
use crate::events::context::{Checked, Context, Origin, Problem, Witness, forget_below};
use crate::events::coverage::SkippedCheck;
use crate::events::index::Index;
use crate::raft::{log_matching, state_machine_safety};

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Entries {
    /// Every appended entry, by index and term.
    appended: BTreeMap<(Index, u64), Appended>,
    /// The term of the committed entry at each index.
    committed: BTreeMap<Index, (u64, Witness)>,
    /// Entries up to this index have been dropped from memory.
    forgotten: Index,
}

#[derive(Clone, Debug, Hash)]
struct Appended {
    value: Payload,
    witness: Witness,
    previous_term: Option<(u64, Witness)>,
    /// The nodes that have ever appended it.
    nodes: NodeSet,
}

impl Entries {
    pub(super) fn append(
        &mut self,
        cx: &mut Context,
        at: Origin,
        index: Index,
        entry: Entry,
        previous_term: Option<u64>,
    ) -> Checked {
        if index <= self.forgotten {
            cx.unchecked.count(SkippedCheck::ForgottenEntries);
            return Ok(());
        }

        let (Entry { term, value }, witness) = (entry, DiagnosticOnly(at));
        let known = self.appended.entry((index, term)).or_insert(Appended {
            value,
            witness,
            previous_term: None,
            nodes: NodeSet::EMPTY,
        });
        if !known.nodes.is_empty() {
            cx.checked(&log_matching::INFO);
        }
        known.nodes.insert(at.node);

        if known.value.conflicts_with(&value) {
            let (first, by) = (known.value, known.witness.0);
            let (node, other) = (cx.name(at.node), cx.name(by.node));
            let sentence = format!(
                "entry {index} of term {term} is {value:?} on {node}, but was {first:?} on {other}"
            );
            return Problem::violation(&log_matching::INFO, &[by, at], sentence)
                .at(index.position())
                .showing(by.node, Cell::new(term, first, false))
                .fail();
        }
        if known.value.is_unknown() {
            (known.value, known.witness) = (value, witness);
        }

        let Some(ours) = previous_term else {
            return Ok(());
        };
        let (theirs, DiagnosticOnly(by)) = *known.previous_term.get_or_insert((ours, witness));
        if ours == theirs {
            return Ok(());
        }

        let (first, ours, theirs) = self.first_difference(index.previous(), ours, theirs);
        let (node, other) = (cx.name(at.node), cx.name(by.node));
        let sentence = format!(
            "{node} and {other} both have entry {index} of term {term}, but entry {first} has term {ours} on {node} and \
             term {theirs} on {other}"
        );
        Problem::violation(&log_matching::INFO, &[by, at], sentence)
            .at(first.position())
            .showing(at.node, self.cell(first, ours, false))
            .showing(by.node, self.cell(first, theirs, false))
            .fail()
    }

    /// Follows two logs backwards from an index at which their terms differ, for as long as they do.
    fn first_difference(
        &self,
        mut index: Index,
        mut ours: u64,
        mut theirs: u64,
    ) -> (Index, u64, u64) {
        let previous = |index, term| Some(self.appended.get(&(index, term))?.previous_term?.0);
        while let Some((one, other)) = previous(index, ours).zip(previous(index, theirs))
            && one != other
        {
            (index, ours, theirs) = (index.previous(), one, other);
        }
        (index, ours, theirs)
    }

    pub(super) fn commit(
        &mut self,
        cx: &mut Context,
        at: Origin,
        index: Index,
        term: u64,
    ) -> Checked {
        if index <= self.forgotten {
            return Ok(());
        }
        let Some(&(first, DiagnosticOnly(by))) = self.committed.get(&index) else {
            self.committed.insert(index, (term, DiagnosticOnly(at)));
            return Ok(());
        };

        cx.checked(&state_machine_safety::INFO);
        if first == term {
            return Ok(());
        }
        let sentence = format!(
            "{} committed {} at index {index}, where {} committed {}",
            cx.name(at.node),
            self.get(index, term).describe(),
            cx.name(by.node),
            self.get(index, first).describe(),
        );
        Problem::violation(&state_machine_safety::INFO, &[by, at], sentence)
            .at(index.position())
            .rejecting(at.node, self.cell(index, term, true))
            .showing(by.node, self.cell(index, first, true))
            .fail()
    }

    /// Returns the nodes that have appended an entry, or `None` if that is forgotten.
    pub(super) fn holders(&self, index: Index, term: u64) -> Option<NodeSet> {
        self.appended.get(&(index, term)).map(|entry| entry.nodes)
    }

    /// Returns the nodes that have appended an entry at an index, with this term or any, unless that is forgotten.
    pub(super) fn holders_at(&self, index: Index, term: Option<u64>) -> Option<NodeSet> {
        let terms = (index, term.unwrap_or(0))..=(index, term.unwrap_or(u64::MAX));
        let holders = self
            .appended
            .range(terms)
            .flat_map(|(_, it)| it.nodes.iter());
        (index > self.forgotten).then(|| holders.collect())
    }

    /// Returns the nodes that have appended the first entry of a term after an index.
    pub(super) fn holders_of_term(&self, index: Index, term: u64) -> NodeSet {
        let first = self
            .appended
            .range((index, 0)..)
            .find(|((_, other), _)| *other == term);
        first.map(|(_, entry)| entry.nodes).unwrap_or_default()
    }

    fn get(&self, index: Index, term: u64) -> Entry {
        let value = self
            .appended
            .get(&(index, term))
            .map_or(Payload::UNKNOWN, |entry| entry.value);
        Entry { term, value }
    }

    pub(super) fn cell(&self, index: Index, term: u64, is_committed: bool) -> Cell {
        Cell::new(term, self.get(index, term).value, is_committed)
    }

    /// Returns the committed entry at an index, if this node has appended it.
    pub(super) fn committed_on(&self, node: NodeId, index: Index) -> Option<Entry> {
        let (term, _) = *self.committed.get(&index)?;
        self.holders(index, term)?
            .contains(node)
            .then(|| self.get(index, term))
    }

    pub(super) fn indexes(&self) -> impl Iterator<Item = Index> {
        self.appended.keys().map(|(index, _)| *index)
    }

    pub(super) fn forget_below(&mut self, floor: Index) {
        let appended = forget_below(&mut self.appended, &(floor, 0)).map(|(index, _)| index);
        let committed = forget_below(&mut self.committed, &floor);
        self.forgotten = self
            .forgotten
            .max(appended.max(committed).unwrap_or_default());
    }
}
