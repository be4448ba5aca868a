//! Renumbers values that are put into a container more than once, so that every element has a value of its own.

use rustc_hash::FxHashMap;

use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};

/// When a crashed removal "returns", once it is decided which element it took: after all events.
const LAST: u32 = NEVER - 1;

/// An element that was put in and taken out, named by the invocations of the two operations.
pub(super) type Element = (u32, u32);

/// Gives each element a value of its own, and returns the number of values. `taken` has the elements that were taken
/// out. An order of the result is also an order of the original operations. Crashed operations that have nothing to do
/// with these elements are left out.
pub(super) fn told_apart(records: OpRecords<'_>, taken: &[Element]) -> (Vec<OpRecord>, usize) {
    let both = (0..).zip(taken);
    let mut values: FxHashMap<u32, u32> = both
        .flat_map(|(value, (put, take))| [(*put, value), (*take, value)])
        .collect();
    let mut next = u32::try_from(taken.len()).expect("fewer than events");

    let mut apart = Vec::new();
    for op_record in records.iter() {
        let known = values.remove(&op_record.invoked);
        let has_crashed = op_record.returned == NEVER;
        let (kind, value) = match (op_record.kind(), known) {
            (RecordKind::TakeNone, _) => (RecordKind::TakeNone, NEVER),
            (RecordKind::Put, Some(value)) => (RecordKind::Put, value),
            (_, Some(value)) => {
                let returned = op_record.returned.min(LAST);
                let take = OpRecord::new(RecordKind::Take, value);
                apart.push(take.between(op_record.invoked, returned));
                continue;
            }
            (_, None) if has_crashed => continue,
            // The element stays in the container.
            (kind, None) => {
                next += 1;
                (kind, next - 1)
            }
        };
        apart.push(OpRecord::new(kind, value).between(op_record.invoked, op_record.returned));
    }
    (apart, next as usize)
}
