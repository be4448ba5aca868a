//! Finds out which changes are in the causal past of each operation, as far as clients can tell.
//!
//! A process knows its own earlier operations. When it reads a value, it also learns everything that the author knew
//! when writing it (Ahamad et al., *Causal memory*, 1995: program order and reads-from). If several changes wrote the
//! same value, its author is unknown.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::rc::Rc;

use rustc_hash::FxHashMap;
use tribunal_histories::{Process, Value};

use super::{ConvergenceOp, Op};

/// The changes that are known: the position of the latest one of each process, sorted by process. Operations share
/// this vector clock until they learn something.
#[derive(Clone, Debug, Default)]
pub(super) struct Past(Rc<[(u32, u32)]>);

/// Returns the entry that a change makes in a clock.
fn entry(change: &Op) -> (u32, u32) {
    let client = match change.operation.process {
        Process::Client(number) => number,
        Process::Nemesis => u32::MAX,
    };
    // A history has fewer than 2³² events.
    (client, change.operation.invoked as u32)
}

impl Past {
    /// Returns whether a change is known.
    pub(super) fn has(&self, change: &Op) -> bool {
        let (client, position) = entry(change);
        let found = self.0.binary_search_by_key(&client, |it| it.0);
        found.is_ok_and(|index| self.0[index].1 >= position)
    }

    /// Learns a change, and other changes with it.
    fn learn(&mut self, change: &Op, others: &Self) {
        // The sort merges the sorted parts in one pass.
        let mut all = [&self.0, &others.0, &[entry(change)][..]].concat();
        all.sort_by_key(|(client, position)| (*client, Reverse(*position)));
        all.dedup_by_key(|it| it.0);
        self.0 = all.into();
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
            && !mine.has(author)
        {
            mine.learn(author, past);
        }
        // Whoever reads this value later learns what its author knew at this point.
        if begins {
            pasts.insert(invoked, mine.clone());
        } else if op.gives().is_some() && op.happened() {
            mine.learn(op, &Past::default());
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
