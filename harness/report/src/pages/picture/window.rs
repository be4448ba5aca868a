//! Selects the part of a history that is drawn, and computes the positions of its bars and points.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::states_along;
use tribunal_engine::run::fault_spans::fault_spans;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{History, Operation, Process};

use super::columns::{column_of, events_of};
use super::{
    Drawn, DrawnObject, JudgedHistory, MarkedOperations, PictureData, VALUE_MAX, facts_of,
};
use crate::explain::{plain, shortened, whole};

/// The most earlier operations that are drawn because they had not ended. Crashed ones never end.
const OPEN_MAX: usize = 100;

/// The number of bars in the overview.
const BUCKETS: usize = 200;

/// The operations that are drawn, sorted by invocation.
pub(super) struct Window {
    operations: Vec<Operation>,
    /// The range in which all operations are shown.
    from: usize,
    to: usize,
}

impl Window {
    /// Selects `most` operations around the error, or the first ones if there is no error. Operations that show the
    /// error are always included.
    pub(super) fn around(
        operations: &[Operation],
        marked: &MarkedOperations<'_>,
        most: usize,
    ) -> Self {
        let at = |position: usize| operations.partition_point(|other| other.invoked < position);
        let impossible = marked.core.map(|core| core.impossible);
        let center = impossible.or(marked.positions.last().copied());
        let latest_from = operations.len().saturating_sub(most);

        // Show more of what came before the error than of what came after it.
        let from = center.map_or(0, |center| at(center).saturating_sub(most * 3 / 4));
        let from = from.min(latest_from);
        let to = operations.len().min(from + most);
        let begins = operations.get(from).map_or(0, |first| first.invoked);
        let is_open = |operation: &&Operation| operation.returned.is_none_or(|end| end > begins);
        let mut drawn: BTreeSet<usize> = (from..to).collect();
        let before = operations[..from].iter().rev();
        let open = before.filter(is_open).take(OPEN_MAX);
        drawn.extend(open.map(|operation| at(operation.invoked)));
        let marked = marked.positions.iter().map(|position| at(*position));
        drawn.extend(marked.filter(|index| *index < operations.len()));
        Self {
            operations: drawn.into_iter().map(|index| operations[index]).collect(),
            from,
            to,
        }
    }

    /// Says which operations are drawn.
    pub(super) fn sentence(&self, subject: &JudgedHistory<'_>, object: &DrawnObject) -> String {
        let all = object.operations.len();
        let [from, to, number] = [self.from + 1, self.to, all].map(|count| grouped(count as u64));
        let key = object.key.as_ref().filter(|key| !key.is_nil());
        let key = key.map(|key| format!(" on key {}", shortened(&plain(key), VALUE_MAX)));
        let which = format!("{} in {}", key.unwrap_or_default(), subject.name);

        if self.operations.len() == all {
            format!("All {}{which}.", counted(all as u64, "operation"))
        } else {
            format!(
                "Operations {from} to {to} of {number}{which}, with earlier ones that are wrong or still open."
            )
        }
    }

    pub(super) fn data(
        &self,
        subject: &JudgedHistory<'_>,
        object: &DrawnObject,
        marked: &MarkedOperations<'_>,
        order: &[usize],
    ) -> PictureData {
        let history = subject.history;
        let columns = events_of(&self.operations);
        let lanes = self.lanes();
        let lane_of: BTreeMap<Process, usize> = lanes.iter().copied().zip(0..).collect();
        let is_drawn = |invoked: usize| self.place_of(invoked).is_some();
        let states = states_along(history, &subject.request, order, &is_drawn);
        let states: BTreeMap<usize, String> = states.into_iter().collect();
        let or_none = |number: Option<usize>| number.map_or(-1, |number| number as i64);
        let bar = |operation: &Operation| {
            let mut facts = facts_of(subject, operation);
            let state = states.get(&operation.invoked);
            facts.extend(state.map(|state| ("state", shortened(state, VALUE_MAX))));
            Drawn {
                lane: lane_of[&operation.process],
                from: column_of(&columns, operation.invoked),
                to: or_none(operation.returned.map(|end| column_of(&columns, end))),
                outcome: operation.outcome as u8,
                what: whole(history, operation),
                core: marked.positions.contains(&operation.invoked),
                impossible: marked
                    .core
                    .is_some_and(|core| core.impossible == operation.invoked),
                at: [operation.invoked as i64, or_none(operation.returned)],
                facts,
            }
        };

        // The event after which no order was possible.
        let failed_at = marked.core.and_then(|core| core.prefix.checked_sub(1));
        let fraction = |at: usize| at as f64 / history.len().max(1) as f64;
        let shown = |index: usize| {
            let first = object.operations.get(index);
            first.map_or(1.0, |one| fraction(one.invoked))
        };
        PictureData {
            processes: lanes.iter().map(Process::to_string).collect(),
            operations: self.operations.iter().map(bar).collect(),
            breaks: breaks(&columns, &object.operations),
            faults: faults(history, &columns),
            order: self.points(&columns, order),
            order_length: order.len(),
            failed_at: or_none(failed_at.map(|at| column_of(&columns, at))),
            failed_fraction: failed_at.map_or(-1.0, fraction),
            density: density(&object.operations, history.len()),
            shown: [shown(self.from), shown(self.to)],
            columns: columns.len(),
        }
    }

    /// Returns the position of an operation among those that are drawn.
    fn place_of(&self, invoked: usize) -> Option<usize> {
        let found = self
            .operations
            .binary_search_by_key(&invoked, |one| one.invoked);
        found.ok()
    }

    /// Returns the processes in the order of their lanes. Processes with only crashed operations come last.
    fn lanes(&self) -> Vec<Process> {
        let returned = self.operations.iter().filter(|one| one.returned.is_some());
        let first: BTreeSet<Process> = returned.map(|one| one.process).collect();
        let all: BTreeSet<Process> = self.operations.iter().map(|one| one.process).collect();
        let last = all.difference(&first);
        first.iter().chain(last).copied().collect()
    }

    /// Returns the points of the order. An operation takes effect as early as possible, but after those before it in
    /// the order. Points between the same two events are evenly spaced.
    fn points(&self, columns: &[usize], order: &[usize]) -> Vec<(usize, f64, usize)> {
        let mut last = 0;
        let mut points: Vec<(usize, usize, usize)> = Vec::new();
        for (index, invoked) in order.iter().enumerate() {
            last = last.max(*invoked);
            if let Some(operation) = self.place_of(*invoked) {
                // The column of the last event that is not after this operation.
                let column = column_of(columns, last + 1).saturating_sub(1);
                points.push((operation, column, index));
            }
        }

        let gaps = points.chunk_by(|one, other| one.1 == other.1);
        let spread = gaps.flat_map(|gap| {
            let share = 1.0 / (gap.len() + 1) as f64;
            let points = gap.iter().zip(1..);
            points.map(move |((operation, column, index), nth)| {
                let column = *column as f64 + share * f64::from(nth);
                (*operation, (column * 1e3).round() / 1e3, *index)
            })
        });
        spread.collect()
    }
}

/// Returns the faults that were active while operations are shown.
fn faults(history: &History, columns: &[usize]) -> Vec<(usize, i64, String)> {
    let spans = fault_spans(history).into_iter().map(|span| {
        let from = column_of(columns, span.began);
        let to = span.ended.map_or(-1, |end| column_of(columns, end) as i64);
        (from, to, span.what)
    });
    spans
        .filter(|(from, to, _)| *from < columns.len() && *to != 0)
        .collect()
}

/// Returns the columns before which events of the object are missing, and how many.
fn breaks(columns: &[usize], operations: &[Operation]) -> Vec<(usize, usize)> {
    let all = events_of(operations);
    let pairs = columns.windows(2).zip(1..);
    let missing = pairs.map(|(pair, column)| {
        let between = column_of(&all, pair[1]) - column_of(&all, pair[0]) - 1;
        (column, between)
    });
    missing.filter(|(_, missing)| *missing > 0).collect()
}

/// Returns the number of operations that begin in each part of the history.
fn density(operations: &[Operation], events: usize) -> Vec<usize> {
    let mut density = vec![0; BUCKETS.min(events.max(1))];
    let buckets = density.len();
    for operation in operations {
        density[operation.invoked * buckets / events] += 1;
    }
    density
}
