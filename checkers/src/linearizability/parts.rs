//! Splits an object into independent parts: the elements of a set that nobody reads as a whole, or registers that no
//! transaction connects.
//!
//! For example, three transactions are on x and y, on y and z, and on v and w. The first two are on one object, and the
//! third is on another. Each object is searched by itself, as if it had a key of its own (Horn and Kroening, FORTE
//! 2015).

use rustc_hash::FxHashMap;
use tribunal_histories::{SortByIndex, Value};

use crate::model::Calls;
use crate::model::any::{AnyModel, AnyOp};

/// Splits calls by part, in the order of first use. Parts that one operation uses together stay together. If an
/// operation uses the whole object, nothing is split.
pub(super) fn split(model: &AnyModel, calls: Calls<AnyOp>) -> Vec<Calls<AnyOp>> {
    let mut numbers: FxHashMap<&Value, usize> = FxHashMap::default();
    let mut joined = Joined::default();
    let mut is_whole = false;
    // One part of each operation.
    let mut ops: FxHashMap<u32, usize> = FxHashMap::default();
    for (op, call) in calls.iter() {
        if ops.contains_key(&call.op) {
            continue;
        }
        let parts = model.parts(op);
        let mut parts = parts.into_iter().map(|part| {
            let next = numbers.len();
            *numbers.entry(part).or_insert(next)
        });
        // This operation uses the whole object, as a read of all accounts does.
        let Some(first) = parts.next() else {
            is_whole = true;
            break;
        };
        parts.for_each(|part| joined.join(first, part));
        ops.insert(call.op, first);
    }
    if is_whole {
        return vec![calls];
    }

    // Transactions on `x y` and on `y z` belong together, and one on `w` is independent.
    let mut places: FxHashMap<usize, usize> = FxHashMap::default();
    let mut objects: Vec<Calls<AnyOp>> = Vec::new();
    let mut moved: FxHashMap<u32, (usize, u32)> = FxHashMap::default();
    for (op, call) in calls.iter() {
        let (object, op) = *moved.entry(call.op).or_insert_with(|| {
            let object = *places
                .entry(joined.root(ops[&call.op]))
                .or_insert(objects.len());
            if object == objects.len() {
                objects.push(Calls::default());
            }
            (object, objects[object].add_op(op.clone()))
        });
        objects[object].push(op, *call);
    }
    objects
}

/// A union-find: each number points to another one of its set, or to itself.
#[derive(Default)]
struct Joined(Vec<usize>);

impl Joined {
    fn root(&self, mut number: usize) -> usize {
        while let Some(above) = self.0.get(number).filter(|above| **above != number) {
            number = *above;
        }
        number
    }

    fn join(&mut self, one: usize, other: usize) {
        let known = self.0.len()..=one.max(other);
        self.0.extend(known);
        let [one, other] = [one, other].map(|number| self.root(number));
        // The smaller number becomes the root. That keeps paths short, because parts are mostly joined in ascending
        // order.
        self.0[one.max(other)] = one.min(other);
    }
}

/// Merges the orders of all parts into one order of all operations.
///
/// In each order, every operation takes effect when it begins, or right after the one before. That is before it
/// returns, because none before it began later than that. At these moments all operations take effect, whatever their
/// parts.
pub(super) fn merge(mut orders: Vec<Vec<u32>>) -> Vec<u32> {
    if orders.len() == 1 {
        return orders.swap_remove(0);
    }
    let mut moments: Vec<(u32, u32)> = Vec::new();
    for order in orders {
        let mut latest = 0;
        for operation in order {
            latest = operation.max(latest);
            moments.push((latest, operation));
        }
    }
    moments.order_fast_by_key(|(moment, _)| *moment);
    moments
        .into_iter()
        .map(|(_, operation)| operation)
        .collect()
}
