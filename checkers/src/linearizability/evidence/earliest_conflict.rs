//! Finds the earliest conflict. On the whole history, a monitor reports some conflict, not necessarily the first.
//!
//! For example, a register reads an overwritten value at event 400 and another one at event 9,000, and the monitor
//! names the second. It is asked again about the events before 9,000, then about shorter and shorter prefixes in
//! growing strides, until one has an order. The first conflict is in the last stride.

use crate::linearizability::Judge;
use crate::linearizability::heuristics::pairing;
use crate::linearizability::monitors::{self, Conflict, MonitorAnswer, Question};
use crate::linearizability::partition::Partition;
use crate::linearizability::record::{NEVER, OpRecord, OpRecords, RecordKind};
use crate::model::ObjectKind;

impl Judge<'_> {
    /// Returns the position of the return at which a monitor first finds a conflict, with that conflict, and whether it
    /// is known that there is none before.
    pub(crate) fn earliest(
        &self,
        partition: &Partition,
        conflict: Conflict,
    ) -> ((u32, Conflict), bool) {
        let (found, is_exact) = self.earliest_quickly(partition, conflict);

        // A queue whose values repeat gets more time if its monitor is asked for the order itself.
        let is_exact = is_exact || {
            let before = OpRecords {
                end: found.0,
                ..self.split.records(partition)
            };
            let ask = || pairing::ask(&ObjectKind::Fifo, before, Question::Order);
            let is_short = before.op_records.len() <= monitors::LONG;
            is_short
                && self.object_kind == Some(ObjectKind::Fifo)
                && monitors::of_single_values(before).is_some()
                && matches!(ask(), MonitorAnswer::Order(_))
        };
        (found, is_exact)
    }

    /// Looks first only at values that were in use shortly before the conflict, which is faster. To leave out the other
    /// values can only make more orders legal, so a conflict that is found is real.
    fn earliest_quickly(
        &self,
        partition: &Partition,
        conflict: Conflict,
    ) -> ((u32, Conflict), bool) {
        let all = self.split.records(partition);
        let Some(object_kind) = &self.object_kind else {
            return ((conflict.last_return(all), conflict), false);
        };

        let from = conflict.operations.first().copied().unwrap_or(0);

        // A conflict at event 90,000 is mostly about values that were written shortly before it.
        let Some((op_records, values)) = recent(all, from) else {
            return first(object_kind, all, conflict);
        };

        let few = OpRecords {
            op_records: &op_records,
            values,
            ..all
        };

        let (found, _) = first(object_kind, few, conflict.clone());
        let before = OpRecords {
            end: found.0,
            ..all
        };

        // With few values, the conflict may be noticed only at a later return. So the monitor is asked whether all
        // values together have an order just before it.
        match pairing::ask(object_kind, before, Question::Existence) {
            MonitorAnswer::Order(_) => (found, true),
            MonitorAnswer::Undecided(_) => (found, false),
            MonitorAnswer::Conflict(_) => first(object_kind, all, conflict),
        }
    }
}

/// Returns the operations on values that were in use at a position or later, and the number of those values. Returns
/// `None` if values depend on each other, or if hardly any can be left out.
fn recent(all: OpRecords<'_>, from: u32) -> Option<(Vec<OpRecord>, usize)> {
    let mut is_recent = vec![false; all.values];
    for op_record in all.op_records {
        if op_record.is(RecordKind::Cas) {
            return None;
        }
        if op_record.returned >= from && op_record.value != NEVER {
            is_recent[op_record.value as usize] = true;
        }
    }

    let is_kept = |op_record: &OpRecord| match op_record.value {
        NEVER => op_record.returned >= from,
        value => is_recent[value as usize],
    };
    let kept = all
        .op_records
        .iter()
        .filter(|op_record| is_kept(op_record))
        .copied();
    let mut op_records: Vec<_> = kept.collect();
    if op_records.len() >= all.op_records.len() / 4 {
        return None;
    }

    // The first value keeps its number. The others are numbered in their order.
    let mut values = is_recent.iter().skip(1);
    let gap = values.position(|is_recent| *is_recent).unwrap_or(0);
    for value in op_records.iter_mut().flat_map(OpRecord::values_mut) {
        *value = value.saturating_sub(u32::try_from(gap).unwrap_or(0));
    }
    Some((op_records, all.values - gap))
}

/// Returns the return at which a monitor first finds a conflict in these operations, that conflict, and whether it is
/// known to be the earliest.
fn first(
    object_kind: &ObjectKind,
    all: OpRecords<'_>,
    mut conflict: Conflict,
) -> ((u32, Conflict), bool) {
    // There is a conflict up to `last`. Up to `none`, there is not.
    let mut last = all.last_return();
    let mut none = 0;
    let mut is_exact = true;

    // The earliest conflict usually ends with the last return of its own operations. So the strides begin there.
    let mut ask_before = conflict.last_return(all) + 1;
    let mut stride = 1;
    while none < last {
        let records = OpRecords {
            end: ask_before,
            ..all
        };
        let answer = pairing::ask(object_kind, records, Question::Existence);
        if !matches!(answer, MonitorAnswer::Conflict(_)) {
            is_exact = matches!(answer, MonitorAnswer::Order(_));
        }
        if let MonitorAnswer::Conflict(earlier) = answer {
            // The last return of these operations belongs to the conflict, but others may matter too.
            last = ask_before - 1;
            conflict = earlier;
            ask_before = last.saturating_sub(stride - 1).max(none + 1);
        } else {
            none = ask_before;
            ask_before = none.saturating_add(stride).min(last);
        }
        stride *= 2;
        if stride > last - none {
            stride = 1;
            ask_before = none + (last - none).div_ceil(2);
        }
    }
    ((last, conflict), is_exact)
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Invalid, Synthesis, SyntheticModel};

    use super::*;
    use crate::linearizability::model_of;
    use crate::linearizability::partition::split;
    use crate::model::{FifoQueue, Model, PriorityQueue, Register, Stack};
    use crate::request::CheckRequest;

    /// Compares the result among recent values with the result among all. Returns whether there was something to
    /// compare.
    fn compare<M: Model + 'static>(seed: u64) -> bool {
        let request = CheckRequest::new(M::NAME);
        let model = model_of::<M>(&request).unwrap();
        let synthesis = Synthesis {
            concurrency: 2 + u32::try_from(seed % 9).unwrap(),
            crashed: seed % 3 * 4,
            invalid: Some(Invalid::Late),
            seed,
            ..Synthesis::new(SyntheticModel::named(M::NAME).unwrap(), 600)
        };
        let history = synthesis.history();
        let split = split(&model, &history).unwrap();
        let object_kind = model.discipline().unwrap();
        let partition = &split.partitions[0];
        let all = split.records(partition);
        let MonitorAnswer::Conflict(conflict) = pairing::ask(&object_kind, all, Question::Order)
        else {
            return false;
        };
        let judge = Judge {
            object_kind: Some(object_kind.clone()),
            model,
            history: &history,
            split: &split,
            request: &request,
            stop: &|| false,
        };
        let from = conflict.operations[0];
        let is_compared = recent(all, from).is_some();
        let ((end, _), is_exact) = judge.earliest(partition, conflict.clone());
        if is_exact {
            // Asked about all operations, the monitor may be undecided.
            let ((expected, _), is_known) = first(&object_kind, all, conflict);
            assert!(end <= expected, "{} {seed}", M::NAME);
            assert!(end == expected || !is_known, "{} {seed}", M::NAME);
            let before = pairing::ask(&object_kind, OpRecords { end, ..all }, Question::Order);
            assert!(
                matches!(before, MonitorAnswer::Order(_)),
                "{} {seed}",
                M::NAME
            );
        }

        let by = OpRecords {
            end: end + 1,
            ..all
        };
        let by = pairing::ask(&object_kind, by, Question::Existence);
        assert!(!matches!(by, MonitorAnswer::Order(_)), "{} {seed}", M::NAME);
        is_compared && is_exact
    }

    #[test]
    fn the_earliest_conflict_is_found_among_the_last_values() {
        let compared = |compare: fn(u64) -> bool| (0..40).filter(|seed| compare(*seed)).count();
        let counts = [
            compared(compare::<Register>),
            compared(compare::<FifoQueue>),
            compared(compare::<Stack>),
            compared(compare::<PriorityQueue>),
        ];
        assert!(counts.iter().all(|count| *count > 10), "{counts:?}");
    }
}
