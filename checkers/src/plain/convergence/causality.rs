//! Finds out which changes are in the causal past of each operation, as far as clients can tell.
//!
//! A process knows its own earlier operations. When it reads a value, it also learns everything that the author knew
//! when writing it (Ahamad et al., *Causal memory*, 1995: program order and reads-from). If several changes wrote the
//! same value, its author is unknown.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use tribunal_histories::{Process, SortedMap, Value};

use super::{ConvergenceOp, Op};

/// The changes that are known: for each process, the position of the latest one. Each operation has a copy
/// of this vector clock, so it is a flat map.
#[derive(Clone, Debug, Default)]
pub(super) struct Past(SortedMap<Process, usize>);

impl Past {
    /// Returns whether a change is known.
    pub(super) fn has(&self, change: &Op) -> bool {
        let process = change.operation.process;
        self.0
            .get(&process)
            .is_some_and(|latest| *latest >= change.operation.invoked)
    }

    fn add(&mut self, change: &Op) {
        let latest = self.0.entry(change.operation.process).or_default();
        *latest = change.operation.invoked.max(*latest);
    }

    fn join(&mut self, other: &Self) {
        for (process, position) in &other.0 {
            let latest = self.0.entry(*process).or_default();
            *latest = (*position).max(*latest);
        }
    }
}

/// For each operation, finds out what its process knew when it began. For a compare-and-set, this includes what it
/// found.
pub(super) fn pasts<'a>(ops: impl Iterator<Item = &'a Op> + Clone) -> BTreeMap<usize, Past> {
    let mut moments: Vec<(usize, &Op)> = Vec::new();
    for op in ops.clone() {
        moments.push((op.operation.invoked, op));
        moments.extend(op.operation.returned.map(|returned| (returned, op)));
    }

    moments.sort_by_key(|(position, _)| *position);
    let authors = authors(ops);
    let mut known: BTreeMap<Process, Past> = BTreeMap::new();
    let mut pasts: BTreeMap<usize, Past> = BTreeMap::new();
    for (position, op) in moments {
        let (process, invoked) = (op.operation.process, op.operation.invoked);
        // A compare-and-set knows what it found when it takes effect. A read knows its result only when it returns.
        let begins = position == invoked;
        let mine = known.entry(process).or_default();
        let saw = match &op.what {
            ConvergenceOp::Cas(from, _) if op.happened() => Some(from),
            ConvergenceOp::Read(value) if !begins => Some(value),
            _ => None,
        };
        let author = saw.and_then(|value| authors.get(&(&op.key, value)).copied().flatten());
        if let Some(author) = author
            && let Some(past) = pasts.get(&author.operation.invoked)
        {
            mine.join(past);
            mine.add(author);
        }
        // Whoever reads this value later learns what its author knew at this point.
        if begins {
            pasts.insert(invoked, mine.clone());
        } else if op.gives().is_some() && op.happened() {
            mine.add(op);
        }
    }
    pasts
}

/// For each key and value, finds the only change that wrote it, or `None` if there are several.
fn authors<'a>(
    ops: impl Iterator<Item = &'a Op>,
) -> FxHashMap<(&'a Value, &'a Value), Option<&'a Op>> {
    let mut authors = FxHashMap::default();
    for op in ops {
        if let Some(value) = op.gives().filter(|value| !value.is_nil()) {
            authors
                .entry((&op.key, value))
                .and_modify(|author| *author = None)
                .or_insert(Some(op));
        }
    }
    authors
}
