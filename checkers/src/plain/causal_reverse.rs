//! Checks for causal reversals: somebody sees a write, but not an earlier one that was acknowledged before the first
//! began.
//!
//! For example, a client writes 1, gets its answer, and then writes 2. A reader sees 2 and not 1.
//!
//! After Jepsen's `causal-reverse`. If the clocks of a database differ, two writes to different shards can get
//! timestamps in the wrong order. In the workload, each value is written only once, and readers read everything.

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::{History, Operation, Outcome, Value, ValueId};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape, items};
use crate::plain::by_key::walk;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::all;

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).without_initial();
const NAME: &str = "causal-reverse";
const ABOUT: &str = "Values that are written once and read together. A read that sees a write must see every write \
                     that was acknowledged before that one began. (After Jepsen's causal-reverse.)";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["write", "insert", "add"], "value", ""),
    Shape::new(&["read"], "", "values"),
];

/// The writes and reads of values that are read together.
#[derive(Default)]
struct Group {
    writes: Vec<(Value, Operation)>,
    reads: Vec<(Operation, FxHashSet<Value>)>,
}

/// Compares every read with the writes that it must have seen.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut groups: FxHashMap<ValueId, Group> = FxHashMap::default();
    let mut order = Vec::new();
    let mut statistics = Statistics::default();
    let stopped = walk((NAME, OPERATIONS), history, stop, |operation| {
        let function = history.function(operation.function);
        let is_write = OPERATIONS[0].names.contains(&function);
        if !is_write && function != "read" {
            return Err(Misfit::Function);
        }
        statistics.operations += 1;
        let group = groups.entry(operation.key).or_insert_with(|| {
            // Groups are judged in the order of their first operations, so the answer is always the same.
            order.push(operation.key);
            Group::default()
        });
        if is_write {
            let value = history.value(operation.input);
            group.writes.push((value, operation));
        } else if operation.outcome == Outcome::Ok {
            let output = history.value(operation.output);
            let seen = items(&output).ok_or(Misfit::Output)?.iter().cloned();
            group.reads.push((operation, seen.collect()));
        }
        Ok(None)
    })?;
    if let Some(verdict) = stopped {
        return Ok(verdict);
    }

    statistics.partitions = order.len() as u64;
    let reads = groups.values().map(|group| group.reads.len()).sum();
    let broken = order.iter().find_map(|key| reversed(&groups[key]));
    let verdict = broken.unwrap_or_else(|| match reads {
        0 => {
            let left = vec!["the visibility of writes".to_owned()];
            Verdict::unknown(NAME, "no read succeeded", left)
        }
        _ => {
            let sentence = format!(
                "no write is visible before an earlier one in {}",
                all(reads, "read")
            );
            Verdict::observed(NAME, reads, vec![sentence])
        }
    });
    Ok(verdict.with_statistics(statistics))
}

/// Finds a read that has a write, but not another one that was acknowledged before the first began.
fn reversed(group: &Group) -> Option<Verdict> {
    let returned = |write: &Operation| write.returned.unwrap_or(usize::MAX);
    let acknowledged = group
        .writes
        .iter()
        .filter(|(_, write)| write.outcome == Outcome::Ok);
    let mut acknowledged: Vec<_> = acknowledged.collect();
    acknowledged.sort_by_key(|(_, write)| returned(write));

    group.reads.iter().find_map(|(read, seen)| {
        let seen_writes = group.writes.iter().filter(|(value, _)| seen.contains(value));
        // Of all writes in a read, the one that began last requires the most: the read must also have all writes that
        // had returned before that.
        let (later, last) = seen_writes.max_by_key(|(_, write)| write.invoked)?;
        let before = acknowledged.partition_point(|(_, write)| returned(write) < last.invoked);
        let (missed, first) = { acknowledged[..before].iter() }.find(|(value, _)| !seen.contains(value))?;
        let process = read.process;
        let sentences = vec![
            format!("client {process} saw {later} but not the earlier write of {missed}"),
            format!(
                "Client {}'s write of {missed} completed before client {}'s write of {later} began, so a read that \
                 sees {later} must see {missed}.",
                first.process, last.process
            ),
        ];
        let mut operations = vec![first.invoked, last.invoked, read.invoked];
        operations.sort_unstable();
        Some(Verdict::contradiction(NAME, Value::Nil, operations, sentences))
    })
}
