//! Decides what else a wrong read could have returned.
//!
//! For example, a read returns 7 after `write 1`, and a `cas [12 15]` is still unanswered. 1 and 15 are the only recent
//! values. So the history up to that read is searched with each of them. Nothing wrote 12, so only 1 has an order.

use tribunal_histories::{BuildOptions, EventRecord, History, Operation, Process, Value};

use crate::linearizability::exact::{Outcome, search};
use crate::linearizability::partition::calls;
use crate::model::any::AnyModel;
use crate::request::{Limits, Stop};

/// The most operations on the read's key, and the most work of each search.
const OPERATIONS_MAX: usize = 2_000;
const WORK_MAX: u64 = 100_000;

/// Returns whether the history up to the return of a read would be linearizable on its key, had it returned this value.
/// Returns `None` if that is too expensive to decide.
pub(crate) fn could_return(
    model: &AnyModel,
    history: &History,
    read: &Operation,
    value: &Value,
    limits: Limits,
    stop: Stop<'_>,
) -> Option<bool> {
    let end = read.returned?;
    let begun = history.operations().take_while(|it| it.invoked < end);
    let begun = begun.filter(|it| it.key == read.key);
    let begun = Vec::from_iter(begun.take(OPERATIONS_MAX + 1));
    if begun.len() > OPERATIONS_MAX {
        return None;
    }

    // Each operation gets a process of its own, because the history may reuse one after an unknown outcome.
    let mut events = Vec::new();
    for (client, operation) in (0..).zip(&begun) {
        let completed = history.pair(operation.invoked).filter(|it| *it <= end);
        let positions = [Some(operation.invoked), completed].into_iter().flatten();
        events.extend(positions.map(|position| (position, client)));
    }
    events.sort_unstable();

    let records = events.into_iter().map(|(position, client)| {
        let mut record = EventRecord {
            process: Process::Client(client),
            time_ns: None,
            ..history.record(position)
        };
        if position == end {
            record.value = value.clone();
        }
        record
    });
    let changed = History::from_records(records, BuildOptions::default()).ok()?;

    let calls = calls(model, &changed, &Vec::from_iter(changed.invocations()));
    match search(model, calls, limits, WORK_MAX, stop).outcome {
        Outcome::Order(_) => Some(true),
        Outcome::Stuck(_) => Some(false),
        Outcome::GivenUp { .. } => None,
    }
}
