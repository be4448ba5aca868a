//! The columns of a drawing: one for each event that it shows.

use tribunal_histories::Operation;

/// Returns the events of the operations, in order. Each has a column.
pub fn events_of(operations: &[Operation]) -> Vec<usize> {
    let ends = |operation: &Operation| [Some(operation.invoked), operation.returned];
    let mut events: Vec<_> = operations.iter().flat_map(ends).flatten().collect();
    events.sort_unstable();
    events
}

/// Returns the column of an event, or of the next event that has one.
pub fn column_of(events: &[usize], position: usize) -> usize {
    events.partition_point(|other| *other < position)
}
