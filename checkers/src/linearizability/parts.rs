//! Splits an object into independent parts: the elements of a set that nobody reads as a whole, or registers that no
//! transaction connects.
//!
//! For example, three transactions are on x and y, on y and z, and on v and w. The first two are on one object, and the
//! third is on another. Each object is searched by itself, as if it had a key of its own (Horn and Kroening, FORTE
//! 2015).

use rustc_hash::FxHashMap;
use tribunal_histories::Value;

use super::Found;
use super::object::{Method, Object};
use super::radix_sort::by_key;
use crate::model::Calls;
use crate::model::any::{AnyModel, AnyOp};

/// Judges each part by the remaining methods.
pub(super) struct Parts;

impl Method for Parts {
    fn name(&self) -> &'static str {
        "parts"
    }

    fn decide(&self, object: &mut Object<'_>, _: u64) -> Option<Found> {
        let parts = split(object.model(), object.calls()).filter(|parts| parts.len() > 1)?;
        drop(object.take_calls());

        let (mut orders, mut given_up) = (Vec::new(), None);
        let mut stuck = None;
        for part in parts {
            let (found, method, states) = object.part(part).decide();
            object.states += states;
            if stuck.is_none() {
                object.method = method;
            }
            match found {
                Found::Order(order) => orders.push(order),
                // The part that fails first explains the object's failure.
                Found::Stuck(position, reason) => {
                    if stuck.as_ref().is_none_or(|(first, _)| position < *first) {
                        (stuck, object.method) = (Some((position, reason)), method);
                    }
                }
                Found::GivenUp { .. } => _ = given_up.get_or_insert(found),
            }
        }

        // If one part has no order, the others do not matter.
        let stuck = stuck.map(|(position, reason)| Found::Stuck(position, reason));
        Some(
            stuck
                .or(given_up)
                .unwrap_or_else(|| Found::Order(merge(orders))),
        )
    }
}

/// Splits calls by part, in the order of first use. Parts that one operation uses together stay together. Returns
/// `None` if an operation uses the whole object.
pub(super) fn split(model: &AnyModel, calls: &Calls<AnyOp>) -> Option<Vec<Calls<AnyOp>>> {
    let mut numbers: FxHashMap<&Value, usize> = FxHashMap::default();
    let mut joined = Joined::default();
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
        // Without a part, the operation uses the whole object, as a read of all accounts does.
        let first = parts.next()?;
        parts.for_each(|part| joined.join(first, part));
        ops.insert(call.op, first);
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
    Some(objects)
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
fn merge(orders: Vec<Vec<u32>>) -> Vec<u32> {
    let mut moments: Vec<(u32, u32)> = Vec::new();
    for order in orders {
        let mut latest = 0;
        for operation in order {
            latest = operation.max(latest);
            moments.push((latest, operation));
        }
    }
    let sorted = by_key(moments.len(), |index| moments[index].0).into_iter();
    sorted.map(|index| moments[index as usize].1).collect()
}
