//! Finds the core of a refutation: the few operations that are enough to show that there is no order.
//!
//! For example, amid a million operations on a register `write 3` returned, then `write 5`, and a read that began after
//! both finds 3. These three are the core: without any one of them there is an order. The history up to the return of
//! the read is the shortest prefix that has none.

use tribunal_histories::Value;

use super::brute_force::{EveryOrder, try_every_order};
use super::minimal::{Disagreement, Minimizer, Prefix, brute_force_steps, confirm};
use crate::linearizability::exact::windows::{Window, Windows};
use crate::linearizability::exact::{Outcome, search};
use crate::linearizability::heuristics::pairing;
use crate::linearizability::heuristics::sums;
use crate::linearizability::monitors::growing;
use crate::linearizability::monitors::impossible_sums::WrongSum;
use crate::linearizability::monitors::{Conflict, MonitorAnswer, Question};
use crate::linearizability::object::{Method, Object};
use crate::linearizability::partition::{
    Partition, calls, calls_at, known_at, position_of, unreturned,
};
use crate::linearizability::record::{NEVER, OpRecords, RecordKind};
use crate::linearizability::{Found, Judge, Reason, Stuck};
use crate::model::any::AnyOp;
use crate::model::{Call, Calls};
use crate::verdict::Core;

/// The longest prefix, in operations, for which the search is asked if a monitor is undecided.
const LONG: usize = 10_000;

/// In objects with more operations than this, a core is looked for only in those parts that are known to have no order.
const FEW: usize = 2_000;

/// The most work of a search that tests whether an operation of a core is needed.
const FREED_WORK_MAX: u64 = 200_000;

/// How many states may be spent on finding out which object fails first.
const ASKED_STATES_MAX: u64 = 1_000_000;

/// The most work of the windows that look for a smaller core.
const WINDOWS_WORK_MAX: u64 = 1_500_000;

/// The maximum number of sum lookups when checking whether a wrong read is the first.
const LOOKUPS_MAX: u64 = 5_000_000;

impl Judge<'_> {
    /// Returns the core of the partition that fails first, as far as that can be found out, and the number of states
    /// that it took. No partition that was given up fails before the position `decided`.
    pub(crate) fn earliest_core(
        &self,
        mut stuck: Vec<Stuck<'_>>,
        decided: Option<usize>,
    ) -> (Result<Core, Disagreement>, u64) {
        // The partition whose failure was noticed first usually fails first.
        stuck.sort_by_key(|one| one.position);
        let mut stuck = stuck.into_iter();
        let first = stuck.next().expect("some partition is stuck");
        let parts = matches!(&first.reason, Reason::Search { operations, .. } | Reason::Bound(operations)
            if operations.len() < self.split.op_records(first.partition).len());
        let whole = parts.then_some(first.partition);
        let (core, mut states) = self.core(first);
        let mut core = match core {
            Ok(core) => core,
            disagreement => return (disagreement, states),
        };
        let mut is_sure = core.earliest;
        for other in stuck {
            match self.fails_before(other.partition, core.prefix - 1, &mut states) {
                Some(false) => {}
                None => is_sure = false,
                Some(true) => {
                    let (earlier, more) = self.core(other);
                    states += more;
                    match earlier {
                        Ok(earlier) if earlier.prefix < core.prefix => {
                            is_sure &= earlier.earliest;
                            core = earlier;
                        }
                        _ => is_sure = false,
                    }
                }
            }
        }

        // If a partition has several parts, only the part whose failure was noticed first has been examined.
        if let Some(whole) = whole {
            is_sure &= self.fails_before(whole, core.prefix - 1, &mut states) == Some(false);
        }

        is_sure &= decided.is_none_or(|decided| decided >= core.prefix - 1);
        core.earliest = is_sure;
        (Ok(core), states)
    }

    /// Returns whether a partition fails within the events before a position, or `None` if that cannot be found out.
    fn fails_before(&self, partition: &Partition, end: usize, states: &mut u64) -> Option<bool> {
        if let Some(object_kind) = &self.object_kind {
            let records = OpRecords {
                end: position_of(end),
                ..self.split.records(partition)
            };
            match pairing::ask(object_kind, records, Question::Existence) {
                MonitorAnswer::Order(_) => return Some(false),
                MonitorAnswer::Conflict(_) => return Some(true),
                MonitorAnswer::Undecided(_) => {}
            }
        }

        // It is worth some time to know which object fails first, but not as much as the verdict took.
        if *states > ASKED_STATES_MAX {
            return None;
        }
        let Self {
            model,
            history,
            request,
            ..
        } = self;
        let calls = self.calls(partition);
        let mut minimizer = Minimizer::new(model, history, request.limits, self.stop);
        let fails = minimizer.fails(&known_at(model, history, &calls, end));
        *states += minimizer.states;
        fails
    }

    /// Returns the core of a partition without a legal order, and the number of states that it took.
    fn core(&self, stuck: Stuck<'_>) -> (Result<Core, Disagreement>, u64) {
        let Stuck {
            partition,
            position: stuck,
            reason,
        } = stuck;
        let Self { model, history, .. } = self;
        let mut minimizer = Minimizer::new(model, history, self.request.limits, self.stop);
        let mut known = None;
        let mut is_stuck_exact = false;
        let mut positions: Vec<_> = Vec::new();
        match reason {
            Reason::Search {
                is_exact,
                operations,
            } => {
                is_stuck_exact = is_exact;
                positions = operations;
            }
            Reason::Bound(operations) => return self.core_of_bound(partition, &operations, stuck),
            Reason::Window(window) => return self.core_of_window(partition, &window, stuck),
            Reason::Sum(wrong) => return (Ok(self.core_of_sum(partition, wrong)), 0),
            Reason::Part(part, conflict) => {
                return self.core_on_part(partition, part, conflict, stuck);
            }
            Reason::Parts(parts) => {
                if self.split.op_records(partition).len() > FEW
                    && let Some(found) = self.core_within(partition, parts)
                {
                    return found;
                }
                positions = self.positions(partition).collect();
            }
            Reason::Conflict(conflict) => {
                let (earliest, is_exact) = self.earliest(partition, conflict);
                // For a hundred thousand operations, it takes too long to ask the search whether they fail earlier.
                let is_long = self.split.op_records(partition).len() > LONG;
                if is_exact || is_long {
                    let core = self.core_of(&mut minimizer, partition, earliest, is_exact);
                    return (core, minimizer.states);
                }
                known = Some(earliest);
            }
        }

        if known.is_some() {
            positions = self.positions(partition).collect();
        }
        let calls = calls(model, history, &positions);
        let stuck = match known {
            None => Some(stuck),
            // The monitor cannot tell about the prefix just before the conflict.
            Some(_) => minimizer.stuck(&calls),
        };
        let core = match (stuck, known) {
            (None, Some(earliest)) => self.core_of(&mut minimizer, partition, earliest, false),
            (stuck, _) => {
                let stuck = stuck.unwrap_or_default();
                let prefix = minimizer.earliest(&calls, stuck, is_stuck_exact);
                minimizer.core(&partition.key, &calls, prefix, &|_| true)
            }
        };

        // A search may refute a history of which it cannot afford to find a small core.
        let core = core.map(|core| {
            if core.minimal || core.confirmed {
                return core;
            }
            let position = stuck.unwrap_or(core.prefix);
            self.core_near(partition, position).unwrap_or(core)
        });
        (core, minimizer.states)
    }

    /// Looks for a confirmed core in the windows from shortly before a position on.
    fn core_near(&self, partition: &Partition, position: usize) -> Option<Core> {
        let mut object = Object::new(self, partition, &[]);
        object.decided = position;
        let Found::Stuck(stuck, Reason::Window(window)) =
            Windows.decide(&mut object, WINDOWS_WORK_MAX)?
        else {
            return None;
        };
        let (core, _) = self.core_of_window(partition, &window, stuck);
        core.ok().filter(|core| core.confirmed)
    }

    /// Finds the core among the operations on some parts of the object, and the number of states that it took. Returns
    /// `None` if these operations have an order after all.
    fn core_within(
        &self,
        partition: &Partition,
        mut parts: Vec<Value>,
    ) -> Option<(Result<Core, Disagreement>, u64)> {
        let Self {
            model,
            history,
            request,
            ..
        } = self;
        let all = self.calls(partition);
        loop {
            let within = model.within(&parts)?;
            let mut minimizer = Minimizer::new(&within, history, request.limits, self.stop);
            let calls = calls_at(&within, history, &mut self.positions(partition));
            let stuck = minimizer.stuck(&calls)?;
            let mut prefix = minimizer.earliest(&calls, stuck, false);

            // Other parts may fail earlier.
            let before = known_at(model, history, &all, prefix.end);
            match growing::judge(model, &before) {
                Some(Err(earlier)) => {
                    parts = earlier;
                    continue;
                }
                answer => prefix.is_earliest &= answer.is_some(),
            }

            let core = minimizer.core(&partition.key, &calls, prefix, &|_| true);
            let core = core.map(|mut core| {
                core.minimal &= self.is_minimal(&all, &core);
                core
            });
            return Some((core, minimizer.states));
        }
    }

    /// Finds the core of operations that contradict each other on one part of the object.
    fn core_on_part(
        &self,
        partition: &Partition,
        part: Value,
        conflict: Conflict,
        end: usize,
    ) -> (Result<Core, Disagreement>, u64) {
        let Self {
            model,
            history,
            request,
            ..
        } = self;

        // For example, the part is register `x`, and transactions use three registers. The model can judge that one
        // alone.
        let within = model.within(&[part]).expect("it was looked at alone");
        let mut minimizer = Minimizer::new(&within, history, request.limits, self.stop);
        let suspects = conflict.positions();
        let op_records = self.split.op_records(partition).iter();
        let in_flight = op_records.filter(|one| {
            (one.invoked as usize..one.returned as usize).contains(&end) && one.returned != NEVER
        });
        let mut positions = suspects.clone();
        positions.extend(in_flight.map(|one| one.invoked as usize));
        positions.sort_unstable();
        positions.dedup();
        let calls = calls(&within, history, &positions);
        let calls = calls.map(|call| call.required_if(suspects.contains(&call.invoked())));

        // A removal in flight may explain the conflict, until it returns that it has found nothing.
        let is_known = minimizer.fails(&known_at(&within, history, &calls, end + 1)) != Some(false);
        let returns = calls.as_slice().iter().filter_map(Call::returned);
        let prefix = Prefix {
            end: if is_known {
                end
            } else {
                returns.max().unwrap_or(end)
            },
            is_earliest: false,
        };
        let core = minimizer.core(&partition.key, &calls, prefix, &|_| true);
        // With its other parts, the object may have no order even without one of these operations.
        let core = core.map(|mut core| {
            core.minimal = core.minimal && self.is_minimal(&self.calls(partition), &core);
            core
        });
        (core, minimizer.states)
    }

    /// Finds the core of operations that violate a bound.
    fn core_of_bound(
        &self,
        partition: &Partition,
        operations: &[usize],
        stuck: usize,
    ) -> (Result<Core, Disagreement>, u64) {
        let calls = calls(&self.model, self.history, operations);
        let find = |may_search| {
            let mut minimizer =
                Minimizer::new(&self.model, self.history, self.request.limits, self.stop);
            minimizer.use_bounds(may_search);
            let prefix = minimizer.earliest(&calls, stuck, false);
            let core = minimizer.core(&partition.key, &calls, prefix, &|_| true);
            (core, minimizer.states)
        };

        // A search may find an earlier violation, of which it cannot afford to find a small core.
        match find(true) {
            (Ok(core), states) if !core.confirmed && core.prefix <= stuck => {
                (find(false).0, states)
            }
            found => found,
        }
    }

    /// Finds the core of a window, and adds its anchor.
    fn core_of_window(
        &self,
        partition: &Partition,
        window: &Window,
        stuck: usize,
    ) -> (Result<Core, Disagreement>, u64) {
        let mut minimizer =
            Minimizer::new(&window.model, self.history, self.request.limits, self.stop);
        let prefix = minimizer.earliest(&window.calls, stuck, false);
        let core = minimizer.core(&partition.key, &window.calls, prefix, &|_| true);
        let core = core.and_then(|mut core| {
            core.operations.push(window.anchor);
            core.operations.sort_unstable();
            (core.earliest, core.minimal) = (false, false);
            let calls = calls(&self.model, self.history, &core.operations);
            confirm(&self.model, &calls, core)
        });
        (core, minimizer.states)
    }

    /// Makes a core of a read that no order explains. It is the earliest failure if the operations before it have an
    /// order.
    fn core_of_sum(&self, partition: &Partition, wrong: WrongSum) -> Core {
        let Self { model, history, .. } = self;
        let WrongSum {
            position,
            operations,
        } = wrong;

        let all = self.calls(partition);
        let before = known_at(model, history, &all, position);
        let core = calls(model, history, &operations);
        let tried = try_every_order(model, &core, brute_force_steps(&core));
        Core {
            key: partition.key.clone(),
            impossible: history.pair(position).unwrap_or(position),
            operations,
            prefix: position + 1,
            // If the operations before the read have an order, the read is the first that cannot be explained.
            earliest: sums::search(model, &before, LOOKUPS_MAX, self.stop).is_some(),
            minimal: false,
            confirmed: tried == EveryOrder::None,
        }
    }

    /// Returns whether a legal order is known for every core that lacks one of the operations.
    fn is_minimal(&self, all: &Calls<AnyOp>, core: &Core) -> bool {
        let Self { model, history, .. } = self;
        let known = known_at(model, history, all, core.prefix);
        core.operations.iter().all(|freed| {
            let mut calls = known.with(Vec::new());
            for call in known.as_slice() {
                let is_freed = call.invoked() == *freed;
                // The last operation is freed by forgetting its result. Any other is freed by making it optional.
                if !is_freed || core.impossible != *freed {
                    let is_strict = core.operations.contains(&call.invoked()) && !is_freed;
                    calls.push(call.op, call.required_if(is_strict));
                } else if let Some((op, call)) = unreturned(model, history, call) {
                    let op = calls.add_op(op);
                    calls.push(op, call);
                }
            }
            let found = search(model, calls, self.request.limits, FREED_WORK_MAX, self.stop);
            matches!(found.outcome, Outcome::Order(_))
        })
    }

    /// Returns the core for a conflict at a position, and whether it is known to be the earliest.
    fn core_of(
        &self,
        minimizer: &mut Minimizer<'_>,
        partition: &Partition,
        (end, conflict): (u32, Conflict),
        is_earliest: bool,
    ) -> Result<Core, Disagreement> {
        let Conflict {
            mut operations,
            mut helpers,
        } = conflict;

        // Before it returned, this operation might have removed any element. Its result tells which one, and so the
        // operation that put it in belongs to the core.
        let records = self.split.records(partition);
        let last = records
            .op_records
            .iter()
            .find(|op_record| op_record.returned == end);
        if let Some(last) = last.filter(|last| !operations.contains(&last.invoked)) {
            operations.push(last.invoked);
            operations.sort_unstable();
            let puts = records.op_records.iter();
            let puts = puts
                .filter(|op_record| op_record.is(RecordKind::Put) && op_record.value == last.value);
            helpers.extend(puts.map(|put| put.invoked));
        }

        let conflict = Conflict {
            operations,
            helpers,
        };
        let calls = calls(&self.model, self.history, &conflict.positions());
        let is_suspect = |position: usize| {
            let is_it = |operation: &u32| (*operation as usize).cmp(&position);
            conflict.operations.binary_search_by(is_it).is_ok()
        };
        let prefix = Prefix {
            end: end as usize,
            is_earliest,
        };
        minimizer.core(&partition.key, &calls, prefix, &is_suspect)
    }
}
